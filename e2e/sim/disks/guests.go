package disks

import (
	"fmt"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/sim"
)

// writeEvery is how often a guest reads each of its disks and writes a record to it.
const writeEvery = 1500 * time.Millisecond

// guestDisk is a disk as one guest has it.
type guestDisk struct {
	driver *sim.Driver
	guest  cluster.InstanceID
	id     virt.DiskID
	start  int64 // of its data, after the header of a container
}

// ReadAt reads as the guest.
func (g guestDisk) ReadAt(p []byte, offset int64) (int, error) {
	if err := g.driver.GuestReadAt(g.guest, g.id, p, g.start+offset); err != nil {
		return 0, err
	}
	return len(p), nil
}

func runs(g sim.Held) bool { return g.Domain.Power == virt.PowerRunning && !g.Frozen }

// eachGuest calls do for every guest whose processors run.
func (w *world) eachGuest(do func(h *host, driver *sim.Driver, id cluster.InstanceID)) {
	for _, h := range w.hosts {
		if driver := h.driver.Load(); driver != nil {
			for _, g := range driver.LookAll() {
				if runs(g) {
					do(h, driver, g.Domain.ID)
				}
			}
		}
	}
}

// runGuests makes all running guests use their disks. A write may block for a long time.
func (w *world) runGuests() {
	var busy sync.Map
	for range time.Tick(writeEvery) {
		w.sleep(0)
		w.eachGuest(func(h *host, driver *sim.Driver, id cluster.InstanceID) {
			for _, one := range driver.GuestDisks(id) {
				g := guestDisk{driver, id, one, 0}
				if _, waits := busy.LoadOrStore(g, true); !waits {
					go func() {
						defer busy.Delete(g)
						time.Sleep(time.Duration(draw(uint64(writeEvery/2/time.Millisecond))) * time.Millisecond)
						w.use(h, g)
					}()
				}
			}
		})
	}
}

// diskOf returns nil for a disk that holds no records, such as a rescue disk or that of a restore test.
func (w *world) diskOf(g guestDisk) *disk {
	view := w.view()
	in, ok := view.Instance(g.guest)
	switch {
	case !ok || in.Project == cluster.RestoreTestProject:
		return nil
	case g.id == virt.DiskRoot:
		return w.model.root(in)
	}
	if v, ok := view.Volume(cluster.VolumeID(g.id)); ok {
		return w.model.volume(view, v)
	}
	return nil
}

func (w *world) isMultiattach(id virt.DiskID) bool {
	v, ok := w.view().Volume(cluster.VolumeID(id))
	return ok && v.Traits.Multiattach
}

// use reads a disk, flushes it, and writes one record, which it flushes half of the time. A discard may
// follow that flush. So at most one change is ever unflushed, and every state that a crash can leave is one
// that the model knows. The guests of a multi-attach volume take turns, and leave nothing unflushed, as
// under a cluster file system.
func (w *world) use(h *host, g guestDisk) {
	d := w.diskOf(g)
	if d == nil {
		return
	}
	shared := w.isMultiattach(g.id)
	if shared {
		if !d.turn.TryLock() {
			return
		}
		defer d.turn.Unlock()
	}
	base, readable := h.overlays.readBackup(g)
	promised, began := w.model.promised(d), time.Now()
	g, err := g.unlocked()
	if !readable || err != nil {
		return
	}
	var read content
	sector := make([]byte, recordBytes)
	for slot := range read {
		if _, err := g.ReadAt(sector, slotOffset(slot)); err != nil {
			return
		}
		base.showThrough(sector, slot)
		serial, intact := decodeRecord(sector)
		if read[slot] = w.model.find(serial); read[slot] != nil && !intact && !read[slot].flipped {
			w.report(&violation{checkMixed, fmt.Sprintf("record %d of %s is damaged", serial, d.name)})
		}
	}
	if time.Since(began) > 0 { // The device hung, so these reads are not of one moment.
		return
	}
	w.report(w.model.judge(d, promised, read))
	w.model.update(func() { w.model.noteReturn(d, began, read.newest()) })
	if base != nil {
		w.count(countBackupReads, 1)
	}
	if g.driver.GuestFlush(g.guest, g.id) != nil {
		return
	}
	w.model.flush(d, promised, read.newest())
	if time.Since(began) > time.Second { // The guest may have rebooted meanwhile.
		return
	}
	if shared && d.lastWriter != g.guest {
		w.count(countSharedWrites, min(1, len(d.lastWriter)))
		d.lastWriter = g.guest
	}
	w.write(g, d, promised, read, shared)
}

// write adds one record to what a guest has just read and flushed.
func (w *world) write(g guestDisk, d *disk, promised promise, read content, shared bool) {
	began, r := time.Now(), w.model.newRecord(d, read, draw(slots-coldSlots))
	if slot := coldSlots + int(draw(3*(slots-coldSlots))); slot < slots && slot != r.slot && read[slot] != nil && !shared {
		w.model.update(func() { r.discards = slot })
	}
	if g.driver.GuestWriteAt(g.guest, g.id, r.encode(), g.start+slotOffset(r.slot)) != nil {
		return
	}
	if r.discards == 0 && !shared && draw(2) == 0 || g.driver.GuestFlush(g.guest, g.id) != nil {
		return
	}
	w.model.flush(d, promised, r)
	if r.discards != 0 && time.Since(began) <= time.Second &&
		g.driver.GuestDiscard(g.guest, g.id, virt.Extent{Offset: g.start + slotOffset(r.discards), Length: discardBytes}) == nil {
		w.count(countDiscards, 1)
	}
}

// watchGuests looks for guests that run twice and disks with two writers whenever a domain changes.
func (w *world) watchGuests() {
	for range w.changed {
		time.Sleep(time.Nanosecond) // Every other goroutine has come to rest by then.
		w.report(w.doubleRun())
	}
}

func (w *world) doubleRun() (found *violation) {
	hosts, writers := map[cluster.InstanceID]*host{}, map[virt.DiskID]*host{}
	w.eachGuest(func(h *host, driver *sim.Driver, id cluster.InstanceID) {
		if other := hosts[id]; other != nil {
			found = &violation{checkTwice, fmt.Sprintf("%s runs on %s and %s", serverName(w.view(), id), other.name, h.name)}
		}
		hosts[id] = h
		for _, one := range driver.GuestDisks(id) {
			v, isVolume := w.view().Volume(cluster.VolumeID(one))
			if other := writers[one]; other != nil && isVolume && !v.Traits.Multiattach && found == nil {
				found = &violation{checkWriters, fmt.Sprintf("guests on %s and %s have %s", other.name, h.name, volumeName(v))}
			}
			writers[one] = h
		}
	})
	return found
}
