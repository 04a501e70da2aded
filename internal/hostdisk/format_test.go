package hostdisk

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/kilonova/kilonova/internal/testenv"
)

// loopHost has only the test's loop devices, and a directory for its root. It mounts nothing.
type loopHost struct {
	*Host
	t         *testing.T
	writes    []string // the programs that were called to change something
	failAfter string
}

func newLoopHost(t *testing.T) *loopHost {
	testenv.NeedRoot(t)
	testenv.NeedPrograms(t, "losetup", "lsblk", "wipefs", "mkfs.xfs", "mkswap", "sfdisk")
	h := &loopHost{t: t, Host: &Host{Managed: true, root: t.TempDir(), find: installed}}
	h.shell("mkdir -p $0", h.root+unitDir)
	h.run = func(ctx context.Context, program string, args ...string) (out []byte, err error) {
		if program == "lsblk" || program == "wipefs" {
			return run(ctx, program, args...)
		}
		if h.writes = append(h.writes, program); program == "mkfs.xfs" {
			out, err = run(ctx, program, args...)
		}
		if program == h.failAfter {
			err = errors.New("interrupted")
		}
		return out, err
	}
	return h
}

func (h *loopHost) shell(script, arg string) string {
	h.t.Helper()
	out, err := exec.Command("sh", "-ec", script, arg).CombinedOutput()
	if err != nil {
		h.t.Fatalf("%s: %v: %s", script, err, out)
	}
	return strings.TrimSpace(string(out))
}

// disk returns a new loop device on the file that a script has prepared.
func (h *loopHost) disk(script string) string {
	file := filepath.Join(h.t.TempDir(), "disk")
	h.shell("truncate -s 1G $0; "+script, file)
	device := h.shell("losetup --find --show $0", file)
	h.t.Cleanup(func() { h.shell("losetup --detach $0", device) })
	h.only = append(h.only, device)
	return device
}

func (h *loopHost) refuses(want, pool string, devices ...string) {
	h.t.Helper()
	h.writes = nil
	if err := h.Format(h.t.Context(), pool, devices); err == nil || !strings.Contains(err.Error(), want) || h.writes != nil {
		h.t.Errorf("Format(%s, %v) ran %v and returned %v, want only the refusal %q", pool, devices, h.writes, err, want)
	}
}

func TestFormat_RefusesBeforeItWrites(t *testing.T) {
	h := newLoopHost(t)
	empty := h.disk("")
	h.refuses("one device, or two", "fast")
	h.refuses("cannot name a mount point", "a/b", empty)
	h.refuses("given twice", "fast", empty, empty)
	h.refuses("not the path of a whole disk", "fast", h.root)
	h.refuses("(swap)", "fast", empty, h.disk("mkswap $0"))
	h.refuses("(gpt)", "fast", h.disk("echo label: gpt | sfdisk --no-tell-kernel $0"))
	h.refuses("(gpt)", "fast", h.disk("echo label: gpt | sfdisk --no-tell-kernel $0; fallocate -p -l 1M $0")) // only its backup
	h.refuses("smaller than", "fast", h.disk("truncate -s 10M $0"))
	h.shell("mkdir -p $0/data", h.root+MountPoint("taken"))
	h.refuses("not empty", "taken", empty)
	for _, mode := range []int{os.O_RDWR, syscall.O_EXCL} {
		f, err := os.OpenFile(empty, mode, 0)
		if err != nil {
			t.Fatal(err)
		}
		h.refuses("is in use", "fast", empty)
		f.Close()
	}
	h.Managed = false
	h.refuses("not a systemd service", "fast", empty)
	if units := h.shell("ls $0", h.root+unitDir); units != "" {
		t.Errorf("the refusals left %s", units)
	}
}

// A call fails while it formats, and the next while it mounts. The third must keep the file system.
func TestFormat_FinishesAnInterruptedCall(t *testing.T) {
	h := newLoopHost(t)
	disk := h.disk("")
	for _, failAfter := range []string{"mkfs.xfs", "systemctl", ""} {
		h.writes, h.failAfter = nil, failAfter
		err, last := h.Format(t.Context(), "fast-1", []string{disk}), failAfter == ""
		if (err == nil) != last || slices.Contains(h.writes, "mkfs.xfs") == last {
			t.Fatalf("with a failure after %q, Format ran %v and returned %v", failAfter, h.writes, err)
		}
		h.refuses("(xfs)", "other", disk)
	}
	id, err := readUnit(h.root + unitDir + `srv-kilonova\x2dpools-fast\x2d1.mount`)
	if want := h.shell("blkid -p -s UUID -o value $0", disk); err != nil || id.String() != want {
		t.Errorf("the unit mounts %s (%v), want %s", id, err, want)
	}
	if sector := h.shell("blkid -p -s BLOCK_SIZE -o value $0", disk); sector != "4096" {
		t.Errorf("its sectors have %s bytes, so it would not mount on a 4Kn disk", sector)
	}
}
