package disks

import (
	"errors"
	"os"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/node/failpoint"
	"github.com/kilonova/kilonova/virt/sim"
)

// surroundings are the faults that concern all hosts: the storage server's, the speed of copies, and days without power.
type surroundings struct {
	sharedUnplugged, targetUnplugged atomic.Bool
	sharedFull, copiesAreSlow        atomic.Bool

	skipped   time.Duration
	skipUntil atomic.Pointer[time.Time]
}

// mountRemote mounts a device of the storage server where the hosts expect it, and where the checks read it.
func mountRemote(dir, files string) error {
	return errors.Join(mountDevice(files), os.Mkdir(dir, 0o755), unix.Mount(files, dir, "", unix.MS_BIND, ""))
}

// unplug leaves all hosts with the empty directory below a mount.
func (w *world) unplug(dir string, unplugged *atomic.Bool) bool {
	if unplugged.Swap(true) {
		return false
	}
	w.must(mountDevice(dir))
	return true
}

// storageServerFails reports whether the shared pool or the backup target has a fault.
func (w *world) storageServerFails() bool {
	return w.sharedUnplugged.Load() || w.targetUnplugged.Load() || w.sharedFull.Load() ||
		w.hostWhere(func(h *host) bool { return h.sharedHung.Load() }) != nil
}

// hangSharedPool stalls the mount of one host, or of all. It stays so when they boot again.
func hangSharedPool(s *step) (did bool) {
	for _, h := range s.w.hosts {
		if s.host() == nil || s.host() == h {
			did = h.setSharedHung(true) || did
		}
	}
	return did
}

func (h *host) setSharedHung(hung bool) (changed bool) {
	changed = h.sharedHung.Swap(hung) != hung
	if driver := h.driver.Load(); driver != nil {
		driver.SetHung(sharedDir, hung)
	}
	return changed
}

func fillSharedPool(s *step) bool {
	return !s.w.sharedFull.Swap(true) && fillDevice(sharedFiles) == nil
}

// plugIn ends the storage server's faults. Mounting its devices again hides whatever was written in their place.
func (w *world) plugIn() (did bool) {
	if did = w.sharedFull.Swap(false); did {
		w.must(unix.Mount("", sharedFiles, "", unix.MS_REMOUNT, deviceSize))
	}
	for _, h := range w.hosts {
		did = h.setSharedHung(false) || did
	}
	for dir, unplugged := range map[string]*atomic.Bool{sharedDir: &w.sharedUnplugged, backupDir: &w.targetUnplugged} {
		if unplugged.Swap(false) {
			w.must(unix.Unmount(dir, unix.MNT_DETACH))
			did = true
		}
	}
	if did {
		w.lastFault = time.Now()
	}
	return did
}

func sharedPoolIsUsed(c *choice) bool { return len(c.w.model.scan([]string{sharedDir})) > 0 }

// skippedFile tells the test's process how much time the run has skipped.
const skippedFile = scratchDir + "/skipped"

// skip lets time pass while all hosts are off, which costs no CPU time.
func (w *world) skip(d time.Duration) {
	w.skipped += d
	w.must(os.WriteFile(skippedFile, []byte(w.skipped.String()), 0o600))
	w.skipUntil.Store(new(time.Now().Add(d)))
	time.Sleep(d)
}

// sleep is for loops, which must rest while time is skipped.
func (w *world) sleep(d time.Duration) {
	if until := w.skipUntil.Load(); until != nil {
		d = max(d, time.Until(*until))
	}
	time.Sleep(d)
}

// copyPoints are the failpoints at which a daemon has copied some data, or is about to delete some.
var copyPoints = []string{
	"operate/copying/block", "operate/copying/after-volume", "volumes/copy/started", "volumes/copy/written",
	"disk-move/created", "disk-move/copied", "volumes/take-volume/after", "volumes/copy-volume/after",
	"backups/take/disk", "backups/take/stored", "backups/delete/after", "backups/collect/confirm",
	"restores/instant/copied", "restores/snapshot/written", "snapshots/written", "set-aside/linked",
}

// slowCopies makes each copy of a disk take seconds for the rest of the run, so that other steps fall into it.
func slowCopies(s *step) bool {
	if s.w.copiesAreSlow.Swap(true) {
		return false
	}
	spec := ""
	for _, name := range copyPoints {
		spec += name + "=sleep:1s;"
	}
	s.w.must(failpoint.Set(spec))
	for _, h := range s.w.hosts {
		h.paceCopies()
	}
	return true
}

// paceCopies slows down the copies that a host's hypervisor makes, if the run asks for that.
func (h *host) paceCopies() {
	if driver := h.driver.Load(); driver != nil && h.w.copiesAreSlow.Load() {
		for _, op := range []sim.Op{sim.OpCopyDisk, sim.OpImport, sim.OpCapture, sim.OpMigrate, sim.OpMergeOverlay} {
			driver.SetFault(op, sim.Fault{Slow: 4 * time.Second})
		}
	}
}
