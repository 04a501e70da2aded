package hostsystem

import (
	"bufio"
	"bytes"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/kilonova/kilonova/internal/hostsystem/hostsystemtest"
)

func newHost(t *testing.T) *Host {
	t.Parallel()
	h := &Host{Root: t.TempDir(), Staging: t.TempDir()}
	hostsystemtest.Run(t, h.Root, "create")
	return h
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Updates are installed although another program holds dpkg's lock at first, and although a
// configuration file was changed. Only the kernel asks for a reboot.
func TestCommand_InstallsAllUpdates(t *testing.T) {
	h := newHost(t)
	hostsystemtest.Run(t, h.Root, "publish", "ssl", "1.1", "Depends: zlib")
	hostsystemtest.Run(t, h.Root, "publish", "zlib", "3")
	hostsystemtest.Run(t, h.Root, "publish", "linux-image", "2.0")
	if s := h.Describe(t.Context()); s.ListsFrom != nil || len(s.Updates)+len(s.RebootReasons) > 0 || s.Kernel != "1.0" {
		t.Fatalf("at first the system is %+v", s)
	}
	must(t, h.Refresh(t.Context()))
	want := []Update{{"linux-image", "1.0", "2.0", true}, {"ssl", "1.0", "1.1", true}, {"zlib", "", "3", true}}
	if s := h.Describe(t.Context()); s.ListsFrom == nil || !slices.Equal(s.Updates, want) {
		t.Fatalf("with new lists the system is %+v", s)
	}
	must(t, os.WriteFile(h.Root+"/etc/ssl.conf", []byte("mine"), 0o644))
	lock, err := os.OpenFile(h.Root+"/var/lib/dpkg/lock-frontend", os.O_RDWR|os.O_CREATE, 0o600)
	must(t, err)
	must(t, syscall.FcntlFlock(lock.Fd(), syscall.F_SETLK, &syscall.Flock_t{Type: syscall.F_WRLCK}))

	argv := h.Command("update", "")
	cmd := exec.Command(argv[0], argv[1:]...)
	pipe, err := cmd.StdoutPipe()
	must(t, err)
	must(t, cmd.Start())
	var output strings.Builder
	for lines := bufio.NewScanner(io.TeeReader(pipe, &output)); lines.Scan(); {
		if strings.HasPrefix(lines.Text(), "Waiting for another program") {
			lock.Close()
		}
	}
	if err := cmd.Wait(); err != nil || lock.Close() == nil {
		t.Fatalf("the update has failed (%v), or has not waited:\n%s", err, &output)
	}
	s := h.Describe(t.Context())
	if len(s.Updates) > 0 || len(s.RebootReasons) != 1 || h.read("/etc/ssl.conf") != "mine" || h.Installed(t.Context())["ssl"] != "1.1" {
		t.Errorf("afterwards the system is %+v:\n%s", s, &output)
	}
	hostsystemtest.Run(t, h.Root, "boot")
	if s := h.Describe(t.Context()); len(s.RebootReasons) > 0 || s.Kernel != "2.0" {
		t.Errorf("after a boot the system is %+v", s)
	}
	must(t, os.RemoveAll(h.Root+"/repository"))
	if out, err := exec.Command(argv[0], argv[1:]...).CombinedOutput(); err == nil || !strings.Contains(Complaint(string(out)), "repository") {
		t.Errorf("without its repository the update gives %v:\n%s", err, out)
	}
}

// Each kernel is a package of its own, on which the next version of a metapackage no longer depends.
func TestCommand_RemovesUnneededKernelsOnly(t *testing.T) {
	h := newHost(t)
	hostsystemtest.Run(t, h.Root, "publish", "zlib", "3")
	for _, step := range [][3]string{{"2", "linux-image-6.1", ", zlib"}, {"3", "linux-image-6.2", ""}, {"4", "linux-image-6.10", ""}} {
		hostsystemtest.Run(t, h.Root, "publish", step[1], "1")
		hostsystemtest.Run(t, h.Root, "publish", "linux-image", step[0], "Depends: "+step[1]+step[2])
		argv := h.Command("update", "")
		if out, err := exec.Command(argv[0], argv[1:]...).CombinedOutput(); err != nil {
			t.Fatalf("%v:\n%s", err, out)
		}
	}
	left, _ := filepath.Glob(h.Root + "/var/cache/apt/archives/*.deb")
	if got := h.Installed(t.Context()); got["linux-image-6.1"] != "" || got["linux-image-6.2"] == "" || got["linux-image-6.10"] == "" || got["zlib"] == "" || len(left) > 0 {
		t.Errorf("the packages are %v, and the downloads %v", got, left)
	}
}

func TestDescribe_NamesWhatRunsReplacedCode(t *testing.T) {
	const (
		id       = "00112233-4455-6677-8899-aabbccddeef"
		replaced = "7f00-7f10 r-xp 00028000 fd:01 12   /usr/lib/x86_64-linux-gnu/libssl.so.3 (deleted)\n"
		current  = "7f00-7f10 r-xp 00028000 fd:01 13   /usr/lib/x86_64-linux-gnu/libc.so.6\n" +
			"7f10-7f20 rw-s 00000000 00:01 14   /memfd:pc.ram (deleted)\n7f20-7f30 r--p 00000000 fd:01 15   /usr/lib/locale/locale-archive (deleted)\n"
	)
	h := &Host{Root: t.TempDir()}
	for pid, files := range map[string][3]string{
		"1": {"qemu-system-x86", "qemu -uuid " + id + "1 -S ", current + replaced},
		"2": {"qemu-system-x86", "qemu -uuid " + id + "2 -S ", current},
		"3": {"haproxy", "haproxy -D -C /run/kilonova/haproxy/knl-" + id + "3 -f next ", replaced},
		"4": {"haproxy", "haproxy -f /etc/haproxy/haproxy.cfg ", replaced},
	} {
		must(t, os.MkdirAll(h.Root+"/proc/"+pid, 0o700))
		files[1] = strings.ReplaceAll(files[1], " ", "\x00")
		for i, name := range []string{"comm", "cmdline", "maps"} {
			must(t, os.WriteFile(filepath.Join(h.Root, "proc", pid, name), []byte(files[i]), 0o600))
		}
	}
	old := h.outdated()
	if !slices.Equal(old.Servers, []string{id + "1"}) || !slices.Equal(old.LoadBalancers, []string{id + "3"}) || len(h.RebootReasons()) != 2 {
		t.Errorf("%+v is outdated, with the reasons %q", old, h.RebootReasons())
	}
}

func TestStage_KeepsOnlyWhatCanBeInstalled(t *testing.T) {
	h := newHost(t)
	build := func(args ...string) []byte {
		data, err := os.ReadFile(hostsystemtest.Run(t, h.Root, append([]string{"build"}, args...)...))
		must(t, err)
		return data
	}
	good := build("kilonova", "1.1")
	for want, data := range map[string][]byte{
		"not a Debian package":         []byte("hello"),
		"damaged":                      good[:len(good)-60],
		"not kilonova":                 build("ssl", "2"),
		"it is for s390x":              build("kilonova", "2", "Architecture: s390x"),
		"older than the installed 1.0": build("kilonova", "1.0~dev.5"),
		"Depends: qemu":                build("kilonova", "3", "Depends: qemu"),
	} {
		if _, err := h.Stage(t.Context(), "bad", bytes.NewReader(data), true); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	h.Consent = h.Root + "/allow"
	if _, err := h.Stage(t.Context(), "good", bytes.NewReader(good), false); err == nil || !strings.Contains(err.Error(), h.Consent) {
		t.Errorf("without root's consent: %v", err)
	}
	must(t, os.WriteFile(h.Consent, nil, 0o600))
	version, err := h.Stage(t.Context(), "good", bytes.NewReader(good), false)
	if kept, _ := filepath.Glob(h.Staging + "/*"); err != nil || version != "1.1" || len(kept) != 1 {
		t.Fatalf("got %q, %v, and the files %v", version, err, kept)
	}
	argv := h.Command("upgrade", h.Staged("good"))
	if out, err := exec.Command(argv[0], argv[1:]...).CombinedOutput(); err != nil || h.Installed(t.Context())["kilonova"] != "1.1" {
		t.Errorf("the package is not installed (%v):\n%s", err, out)
	}
}

func TestLog_OmitsOtherServicesAndSecrets(t *testing.T) {
	h := &Host{Root: t.TempDir()}
	const at = "2027-01-02T10:00:00Z n1 "
	must(t, os.MkdirAll(h.Root+"/var/log", 0o700))
	must(t, os.WriteFile(h.Root+"/var/log/syslog", []byte(at+"sshd[1]: hello\n"+at+"kernel: Command line: iscsi_password=hunter2 quiet\n"), 0o600))
	lines, err := h.Log(t.Context(), 10, true)
	if want := []string{at + "kernel: Command line: iscsi_password=REDACTED quiet"}; err != nil || !slices.Equal(lines, want) {
		t.Errorf("got %q, %v", lines, err)
	}
}
