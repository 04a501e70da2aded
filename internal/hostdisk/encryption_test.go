package hostdisk

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/internal/testenv"
)

// encryptedDevices has LVM on LUKS in dm-1, and in dm-2 a volume that is half on a plain disk.
const encryptedDevices = `cd $0; b=sys/class/block
	mkdir -p proc/self dev/mapper etc/kilonova $b/dm-0/dm $b/dm-1/slaves/dm-0 $b/dm-2/slaves/dm-0 $b/dm-2/slaves/sdb
	touch dev/dm-1; ln -s ../dm-1 dev/mapper/data; echo CRYPT-LUKS2-1 >$b/dm-0/dm/uuid
	printf '%s\n' '/dev/sda2 / ext4' "/dev/mapper/data $0 xfs" '/dev/dm-0 /my\040pool xfs' '/dev/dm-2 /half xfs' \
		'/dev/dm-0 /hidden xfs' 'nas:/x /hidden nfs' 'none /memory tmpfs' >proc/self/mounts`

func TestIsEncrypted_NeedsDMCryptBelowAllOfAFileSystem(t *testing.T) {
	h := &loopHost{t: t, Host: &Host{root: t.TempDir()}}
	h.shell(encryptedDevices, h.root)
	for path, want := range map[string]bool{h.root + "/x": true, "/my pool/x": true, "/my pools": false, "/half": false, "/hidden/x": false, "/": false} {
		if h.IsEncrypted(path) != want || h.IsPlain(path) == want {
			t.Errorf("%s is encrypted: %t", path, !want)
		}
	}
	if h.IsEncrypted("/memory") || h.IsPlain("/memory") {
		t.Error("a file system in memory counts as a disk")
	}
	for swap, want := range map[string]bool{"/dev/dm-1 partition": false, "/dev/zram0 partition": false, "/dev/sda3 partition": true, "/swap file": true} {
		if h.shell(`printf 'Filename Type\n`+swap+` 1 0 -2\n' >$0/proc/swaps`, h.root); h.HasPlainSwap() != want {
			t.Errorf("%s is plain: %t", swap, !want)
		}
	}
}

// The device mapper is left out: the file system is made on another disk than the container.
func TestFormat_EncryptsWithTheHostsKey(t *testing.T) {
	h := newLoopHost(t)
	testenv.NeedPrograms(t, "cryptsetup")
	disk, early, inner := h.disk(""), h.disk(""), h.run
	if err := h.Format(t.Context(), "early", []string{early}); err != nil {
		t.Fatal(err)
	}
	h.shell(encryptedDevices+"; echo short >etc/kilonova/recovery-key", h.root)
	h.refuses("32 to 200 characters", "fast", disk)
	key := strings.Repeat("cbdefghi-", 5)
	h.shell(`printf '`+key+`\r\n' >$0`, h.root+keyFile)
	formats := 0
	h.run = func(ctx context.Context, program string, args ...string) ([]byte, error) {
		if program == "cryptsetup" && args[0] == "luksFormat" {
			formats++
			return run(ctx, program, args...)
		} else if last := len(args) - 1; program == "mkfs.xfs" && strings.HasPrefix(args[last], "/dev/mapper/") {
			args[last] = h.disk("")
			h.only = slices.DeleteFunc(h.only, func(d string) bool { return d == args[last] })
		}
		return inner(ctx, program, args...)
	}
	for _, failAfter := range []string{"mkfs.xfs", "systemctl", ""} {
		if h.failAfter = failAfter; (h.Format(t.Context(), "fast", []string{disk}) == nil) != (failAfter == "") {
			t.Fatalf("with a failure after %q, Format has run %v", failAfter, h.writes)
		}
	}
	if err := h.Format(t.Context(), "early", []string{early}); err != nil || formats != 2 {
		t.Errorf("containers were made %d times, want one for each unfinished call: %v", formats, err)
	}
	h.shell("printf "+key+" | cryptsetup open --test-passphrase --key-file - $0 && cryptsetup luksDump $0 | grep 'sector: 512'", disk)
	h.shell("echo '/dev/sda2 / ext4' >$0/proc/self/mounts", h.root)
	h.refuses("not on an encrypted disk", "other", h.disk(""))
}
