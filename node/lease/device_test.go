package lease

import (
	"bytes"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// hardware is a watchdog's driver: it notes what it is told.
type hardware struct {
	path    string
	refuses error
	seconds int
}

func newHardware(t *testing.T) *hardware {
	h := &hardware{path: filepath.Join(t.TempDir(), "watchdog")}
	if err := os.WriteFile(h.path, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	return h
}

func (h *hardware) setTimeout(_ *os.File, seconds int) error {
	h.seconds = seconds
	return h.refuses
}

func (h *hardware) heard(t *testing.T) string {
	t.Helper()
	b, err := os.ReadFile(h.path)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// The device has the time of a lease, is fed, and is disarmed when nothing is to be guarded any more: closed without that word, it would restart the machine.
func TestDevice_IsFedAndDisarmed(t *testing.T) {
	h := newHardware(t)
	d := device{timeout: h.setTimeout}
	for range 2 {
		if err := d.feed(h.path, 12*time.Second); err != nil {
			t.Fatal(err)
		}
	}
	if got := h.heard(t); got != "\x00\x00" || h.seconds != 12 {
		t.Errorf("it has %d s and heard %q", h.seconds, got)
	}
	if err := d.feed(h.path, 4*time.Second); err != nil || h.seconds != 4 { // leases are shorter now
		t.Errorf("it has %d s, %v", h.seconds, err)
	}
	for range 2 { // the second has nothing to close
		if err := d.feed("", 12*time.Second); err != nil {
			t.Fatal(err)
		}
	}
	if got := h.heard(t); got != "\x00\x00\x00V" {
		t.Errorf("in the end it heard %q", got)
	}
}

// A driver that does not take the time would restart the machine at its own: it is disarmed at once, and the error is told each time.
func TestDevice_ThatTakesNoTimeIsDisarmed(t *testing.T) {
	h := newHardware(t)
	h.refuses = errors.New("not supported")
	d := device{timeout: h.setTimeout}
	if err := d.feed(h.path, time.Second); !errors.Is(err, h.refuses) || h.seconds != 1 {
		t.Errorf("asked for %d s, it says %v", h.seconds, err)
	}
	if got := h.heard(t); got != "V" {
		t.Errorf("it heard %q", got)
	}
	if err := d.feed(filepath.Join(h.path, "none"), time.Second); err == nil {
		t.Error("a device that is not there is fed")
	}
}

// The watchdog feeds the device while the lease lasts, stops early enough that a machine which hangs is restarted before its guests run elsewhere, and goes on when none is left.
func TestWatch_FeedsTheDeviceWhileItMay(t *testing.T) {
	h := newHardware(t)
	b, err := OpenStore(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	now := time.Duration(0)
	w := &watchdog{
		store: b, proc: filepath.Join(t.TempDir(), "none"), // where guests cannot be looked for they count as running
		clock: func() time.Duration { return now }, log: slog.New(slog.DiscardHandler), async: newAsyncLogger(), device: device{timeout: h.setTimeout},
	}
	defer w.async.close()
	n := Notice{Device: h.path, Until: 20 * time.Second, Stop: 12 * time.Second, Kill: 5 * time.Second, Grace: time.Second, Instances: []cluster.InstanceID{"a"}}
	for _, c := range []struct {
		now  time.Duration
		fed  int
		none bool // no guest is left
	}{{0, 1, false}, {19 * time.Second, 2, false}, {20 * time.Second, 2, false}, {20 * time.Second, 3, true}} {
		if now = c.now; c.none {
			n.Instances = nil
		}
		if w.look(n); len(h.heard(t)) != c.fed {
			t.Errorf("after %v it was fed %d times instead of %d", c.now, len(h.heard(t)), c.fed)
		}
	}
}

// Another program may have the device for good. The log, which lies on the disk of the data, says so once, and once when it is fed again.
func TestWatch_TellsOnceThatTheDeviceCannotBeFed(t *testing.T) {
	h := newHardware(t)
	h.refuses = errors.New("busy")
	var log bytes.Buffer
	b, err := OpenStore(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	w := &watchdog{store: b, clock: func() time.Duration { return 0 }, log: slog.New(slog.NewTextHandler(&log, nil)), async: newAsyncLogger(), device: device{timeout: h.setTimeout}}
	n := Notice{Device: h.path, Until: 20 * time.Second, Stop: 12 * time.Second, Kill: 5 * time.Second, Grace: time.Second}
	for i := range 40 {
		if i == 20 {
			h.refuses = nil
		}
		w.look(n)
		if b.Unfed() != (i < 20) {
			t.Fatalf("look %d: the board says %t", i, b.Unfed())
		}
	}
	w.async.close()
	if lines := strings.Split(strings.TrimSpace(log.String()), "\n"); len(lines) != 2 || !strings.Contains(lines[0], "busy") || !strings.Contains(lines[1], "again") {
		t.Errorf("it says %q", lines)
	}
}

// A QEMU that waits for a disk that hangs stays after it was killed. The watchdog looks ten times a second, and may not fill the disk with that.
func TestWatch_TellsOnceOfAGuestThatStays(t *testing.T) {
	b, err := OpenStore(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	const beyond = "4194305" // no process ever has this number (proc(5), pid_max)
	proc := t.TempDir()
	dir := filepath.Join(proc, beyond)
	if err := errors.Join(os.Mkdir(dir, 0o700), os.WriteFile(filepath.Join(dir, "comm"), []byte("qemu-system-x86\n"), 0o600),
		os.WriteFile(filepath.Join(dir, "cmdline"), []byte("qemu-system-x86_64\x00-uuid\x00"+string(vm)+"\x00"), 0o600)); err != nil {
		t.Fatal(err)
	}
	var log bytes.Buffer
	w := &watchdog{store: b, proc: proc, clock: func() time.Duration { return time.Minute }, log: slog.New(slog.NewTextHandler(&log, nil)), async: newAsyncLogger(), told: map[process]bool{}}
	for range 40 {
		w.look(Notice{Instances: []cluster.InstanceID{vm}})
	}
	w.async.close()
	fenced, err := os.ReadFile(filepath.Join(b.Dir(), fencedFile))
	if err != nil || strings.Count(string(fenced), "\n") != 1 || strings.Count(log.String(), "\n") != 1 {
		t.Errorf("%d lines on the board, %v; it says %s", strings.Count(string(fenced), "\n"), err, log.String())
	}
}

// A driver rounds the timeout up. The device is fed and stays armed, but does not count as a fence.
func TestDevice_ReportsARaisedTimeout(t *testing.T) {
	h := newHardware(t)
	h.refuses = errSlowDevice
	d := device{timeout: h.setTimeout}
	defer d.close()
	for range 2 {
		if err := d.feed(h.path, 6*time.Second); !errors.Is(err, errSlowDevice) {
			t.Errorf("feeding gives %v", err)
		}
	}
	if got := h.heard(t); got != "\x00\x00" {
		t.Errorf("the device has read %q", got)
	}
}

// The file that says whether the watchdog is fed cannot be read, so the node does not count on it.
func TestUnfed_IsTrueIfUnknown(t *testing.T) {
	dir := t.TempDir()
	if err := os.Symlink(unfedFile, filepath.Join(dir, unfedFile)); err != nil {
		t.Fatal(err)
	}
	if !(&Store{dir: dir}).Unfed() {
		t.Error("the watchdog counts as fed")
	}
}
