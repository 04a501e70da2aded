package backups

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/guest"
	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/e2e/internal/lab"
	"github.com/kilonova/kilonova/internal/testenv"
)

// makeDisks makes two disks from the folder "tree". The VM that fills them is killed while ext4 and
// XFS are mounted, so their journals are dirty. NTFS is hibernated, and the logical volume spans both
// disks. Of two more ext4, one has a damaged folder and one has damaged group descriptors.
const makeDisks = `truncate -s 1G a.raw b.raw; truncate -s 8M luks
echo secret | cryptsetup luksFormat -q --type luks1 --pbkdf-force-iterations 1000 luks
mkdir -p damaged/bad damaged/many; echo good >damaged/good; echo lost >damaged/bad/file; (cd damaged/many; seq 10001 | xargs touch)
mke2fs -q -t ext4 -L holes -N 12000 -d damaged holes 16M; debugfs -w -R 'zap_block -f bad -p 85 0' holes
mke2fs -q -t ext4 -L broken -b 1024 broken 8M; debugfs -w -R 'zap_block -p 85 2' broken
printf hibr >hiberfil.sys; truncate -s 8K hiberfil.sys
tar -C tree -cf tree.tar .
guestfish --no-sync --format=raw -a a.raw -a b.raw <<END
run
part-init /dev/sda gpt
$(for range in '2048 100000' '102400 800000' '802816 900000' '901120 1000000' '1001472 1040000' '1040384 1060000' '1060864 1080000'; do
	echo "part-add /dev/sda p $range"; done)
upload holes /dev/sda5
upload broken /dev/sda6
upload luks /dev/sda7
pvcreate /dev/sda4
pvcreate /dev/sdb
vgcreate vg "/dev/sda4 /dev/sdb"
lvcreate-free data vg 100
mkfs ntfs /dev/sda3 label:ntfs
mkfs ext4 /dev/sda1 label:ext4
mkfs xfs /dev/sda2 label:xfs
mkfs ext4 /dev/vg/data label:lvm
mount /dev/sda3 /
copy-in tree/data /
mkdir /windows
write /windows/plain plain
touch /windows/deduplicated
debug sh "setfattr -n system.ntfs_reparse_data -v 0x130000800400000000000000 /sysroot/windows/deduplicated"
upload hiberfil.sys /hiberfil.sys
umount-all
$(for device in sda1 sda2 vg/data; do at=/${device#*/}; printf '%s\n' "mkmountpoint $at" "mount /dev/$device $at" "tar-in tree.tar $at"; done)
sync
kill-subprocess
END`

// oddNames are files in the folder "odd", with the names that listings give them.
var oddNames = map[string]string{
	"<img src=x onerror=alert(1)>": "<img src=x onerror=alert(1)>", "a\n!touch b": `a\x0a!touch b`, "caf\xe9": `caf\xe9`,
	`it's "\`: `it's "\x5c`, "größe 100%": "größe 100%", "-": "-",
}

type filesFixture struct {
	*harness.Cluster
	content []byte            // of data/sub/big
	paths   map[string]string // of the file systems, by label, or else by type
}

// newFilesFixture backs up a running server that has the two disks as volumes.
func newFilesFixture(t *testing.T) *filesFixture {
	small := harness.BuildSmall(t)
	env, err := guest.LibguestfsEnv(lab.CacheDir())
	if err != nil {
		t.Fatal(err)
	}
	kernel := filepath.Join(t.TempDir(), "vmlinuz") // As on Ubuntu, only root can read it.
	if out, err := exec.Command("install", "-m", "600", strings.TrimPrefix(env[0], "SUPERMIN_KERNEL="), kernel).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	env[0] = "SUPERMIN_KERNEL=" + kernel
	s := harness.NewLongCluster(t, cloud.Options{Nodes: 1, Env: func(string) []string { return env }}, 30*time.Minute)
	f := &filesFixture{Cluster: s, content: make([]byte, 3<<20+17), paths: map[string]string{}}
	_, _ = rand.Read(f.content)
	dir := t.TempDir()
	tree := filepath.Join(dir, "tree")
	s.Must(os.MkdirAll(tree+"/data/sub", 0o755))
	s.Must(os.Mkdir(tree+"/odd", 0o755))
	s.Must(os.WriteFile(tree+"/data/sub/big", f.content, 0o644))
	s.Must(os.Symlink("/data/sub/big", tree+"/odd/absolute"))
	s.Must(os.Symlink("../../../../etc", tree+"/escape"))
	for name := range oddNames {
		s.Must(os.WriteFile(tree+"/odd/"+name, []byte(name), 0o644))
	}
	cmd := exec.CommandContext(s.Ctx, "sh", "-ec", makeDisks)
	cmd.Dir, cmd.Env = dir, slices.Concat(os.Environ(), env, []string{"LIBGUESTFS_BACKEND=direct", "LIBGUESTFS_CACHEDIR=" + lab.CacheDir()})
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("make the disks (scripts/deps files installs the tools): %v: %s", err, out)
	}
	s.CreateGuestResources(small)
	n := s.Nodes[0]
	server := s.AwaitGuest(n, s.WaitStatus(n, s.CreateServer(n, s.PlainServer("files")), "ACTIVE", harness.ActLimit))
	for _, disk := range []string{"a.raw", "b.raw"} {
		volume := s.MakeVolume(disk, nil)
		server.Attach(volume) // This creates the volume's file. The guest does not use it.
		s.AwaitVolume(volume, "in-use")
		_, err := n.Host.Run(s.Ctx, "sh", "-ec", `dd if="$0" of="$(echo "$1"*/disk)" bs=1M conv=sparse,notrunc,fsync`,
			filepath.Join(dir, disk), n.Host.DataDir()+"/volumes/"+volume)
		s.Must(err)
	}
	s.Kilonova(n, "backup", "target", "add", "disk", "--dir", t.TempDir())
	s.Kilonova(n, "backup", "create", "--server", "files", "--name", "saved")
	return f
}

// files runs "kilonova backup files" over the API port.
func (f *filesFixture) files(args ...string) ([]byte, error) {
	var stderr bytes.Buffer
	cmd := f.Nodes[0].KilonovaOutside(f.Ctx, append([]string{"backup", "files", "saved"}, args...)...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("backup files %q: %w: %s", args, err, &stderr)
	}
	return out, err
}

type listedFile struct{ Name, Path, Type, Label string }

func (f *filesFixture) list(path string) (all []listedFile) {
	f.T.Helper()
	out, err := f.files(path, "--output", "json")
	f.Must(err)
	f.Must(json.Unmarshal(out, &all))
	return all
}

func (f *filesFixture) wantError(text string, args ...string) {
	f.T.Helper()
	if _, err := f.files(args...); err == nil || !strings.Contains(err.Error(), text) {
		f.T.Errorf("%q: got %v, want an error with %q", args, err, text)
	} else {
		f.T.Log(err)
	}
}

func (f *filesFixture) wantFile(path string, want []byte) {
	f.T.Helper()
	if got, err := os.ReadFile(path); err != nil || !bytes.Equal(got, want) {
		f.T.Errorf("%q has %d bytes that differ from the %d saved: %v", path, len(got), len(want), err)
	}
}

// Files come back from each kind of file system in the backup of a running server. Damage and
// encryption give clear errors, and do not affect the other file systems.
func TestFiles_ComeBackFromRealFileSystems(t *testing.T) {
	testenv.OnlyLong(t)
	f := newFilesFixture(t)
	began := time.Now()
	for _, system := range f.list("/") {
		f.paths[system.Label], f.paths[system.Type+" type"] = system.Path, system.Path
		t.Logf("%+v", system)
	}
	f.LogDuration("the first listing", began)
	f.checkDamage()
	for _, label := range []string{"ext4", "xfs", "ntfs", "lvm"} {
		at, to := f.paths[label], t.TempDir()
		if got := f.list(at + "/data"); len(got) != 1 || got[0].Name != "sub" || got[0].Type != "folder" {
			t.Errorf("%s lists %+v", label, got)
		}
		for _, path := range []string{"/data", "/data/sub/big"} {
			_, err := f.files(at+path, "--to", to)
			f.Must(err)
		}
		f.wantFile(to+"/data/sub/big", f.content)
		f.wantFile(to+"/big", f.content)
	}
	f.checkOddNames()
	f.checkPlaceholders()
	f.checkConfinement()
}

func (f *filesFixture) checkDamage() {
	to, holes := f.T.TempDir(), f.paths["holes"]
	f.wantError("LUKS", f.paths["crypto_LUKS type"])
	f.wantError("damaged", f.paths["broken"])
	f.wantError("damaged", holes+"/bad")
	f.wantError("more than 10000 entries", holes+"/many")
	f.wantError("broke off", holes, "--to", to)
	f.wantError("no file or folder", holes+"/missing")
	if left, _ := os.ReadDir(to); len(left) > 0 {
		f.T.Errorf("a failed download left %v", left)
	}
	if out, err := f.files(holes+"/good", "--to", "-"); string(out) != "good\n" {
		f.T.Errorf("the intact file holds %q: %v", out, err)
	}
}

func (f *filesFixture) checkPlaceholders() {
	to, windows := f.T.TempDir(), f.paths["ntfs"]+"/windows"
	f.wantError("restore the whole backup", windows+"/deduplicated", "--to", to)
	f.wantError("restore the whole backup", windows, "--to", to)
	f.wantError("restore the whole backup", windows, "--to", "-")
	f.wantFile(to+"/windows/plain", []byte("plain"))
}

func (f *filesFixture) checkOddNames() {
	to, odd := f.T.TempDir(), f.paths["xfs"]+"/odd"
	f.wantError(`"absolute" is a symbolic link to "/data/sub/big"`, odd, "--to", to)
	f.wantError("exists already", odd, "--to", to)
	f.wantError("no file or folder", f.paths["xfs"]+"/escape", "--to", to)
	listed := f.list(odd)
	for name, shown := range oddNames {
		f.wantFile(to+"/odd/"+name, []byte(name))
		if out, err := f.files(odd+"/"+shown, "--to", "-"); string(out) != name || !slices.Contains(listed, listedFile{Name: shown, Type: "file"}) {
			f.T.Errorf("%q holds %q (%v), and the listing is %q", name, out, err, listed)
		}
	}
	if out, err := f.files(odd+"/absolute", "--to", "-"); !bytes.Equal(out, f.content) {
		f.T.Errorf("the link leads to %d other bytes: %v", len(out), err)
	}
}

// checkConfinement checks that the VM runs without root and without a network, and ends with the daemon.
func (f *filesFixture) checkConfinement() {
	n := f.Nodes[0]
	const script = `for pid in $(pgrep -f '^(guestfish|[^ ]*qemu[^ ]* .*guestfs)'); do
	echo "$(stat -c %u /proc/$pid) $(grep -c : /proc/$pid/net/dev)"; done`
	out, err := n.Host.Run(f.Ctx, "sh", "-c", script)
	f.Must(err)
	lines := strings.Split(strings.TrimSpace(out), "\n")
	if len(lines) < 2 || slices.ContainsFunc(lines, func(l string) bool { return !strings.HasPrefix(l, "19") || !strings.HasSuffix(l, " 1") }) {
		f.T.Errorf("the users and the numbers of network interfaces of guestfish and QEMU are %q", lines)
	}
	f.Must(n.Daemon.Kill())
	f.Eventually("the VM ends with the daemon", harness.ActLimit, func() error {
		out, err := n.Host.Run(f.Ctx, "sh", "-c", script)
		if out != "" {
			return fmt.Errorf("these processes are left: %q", out)
		}
		return err
	})
}
