package disks

import (
	"context"
	"fmt"
	"os"
	"sync"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// This file makes a guest read from its backup during an instant restore. The simulated driver fills each overlay in
// advance, so the guest takes what it has not written itself from the reader that the daemon serves instead.

// overlayID identifies a disk that its guest reads from a backup.
type overlayID struct {
	guest cluster.InstanceID
	epoch uint64
	disk  virt.DiskID
}

// overlays are those of one host. They outlive its boots.
type overlays struct {
	unmerged sync.Map // by overlayID, the serial number of the first record that can be the guest's own
	served   sync.Map // by overlayID, a *virt.Overlay while a daemon serves it
}

func (d lastingDriver) CreateOverlays(ctx context.Context, id cluster.InstanceID, epoch uint64, disks []virt.Overlay) error {
	for _, o := range disks {
		d.host.overlays.unmerged.LoadOrStore(overlayID{id, epoch, o.Disk}, d.host.w.model.nextSerial())
	}
	return d.Driver.CreateOverlays(ctx, id, epoch, disks)
}

func (d lastingDriver) ServeOverlays(_ context.Context, id cluster.InstanceID, epoch uint64, disks []virt.Overlay) (stop func(), err error) {
	for i, o := range disks {
		d.host.overlays.served.Store(overlayID{id, epoch, o.Disk}, &disks[i])
	}
	return func() {
		for i, o := range disks {
			d.host.overlays.served.CompareAndDelete(overlayID{id, epoch, o.Disk}, &disks[i])
		}
	}, nil
}

// CompleteDisk also checks the volume that the daemon writes, because the simulated merge replaces all its data.
func (d lastingDriver) CompleteDisk(ctx context.Context, id cluster.InstanceID, epoch uint64, c virt.Completion) error {
	key, write := overlayID{id, epoch, c.Disk.ID}, c.Write
	c.Write = func(ctx context.Context, again bool) error {
		err := write(ctx, again)
		if served, ok := d.host.overlays.served.Load(key); ok && err == nil {
			d.host.w.compareRestored(c.Disk.Path, served.(*virt.Overlay).Backup)
		}
		return err
	}
	err := d.Driver.CompleteDisk(ctx, id, epoch, c)
	if err == nil {
		d.host.overlays.unmerged.Delete(key)
	}
	return err
}

func (w *world) compareRestored(path string, backup virt.BackupReader) {
	want, wantErr := w.model.readRecords(backup)
	f, err := os.Open(path)
	if err != nil || wantErr != nil {
		return // A fault has taken the pool or the target.
	}
	defer f.Close()
	if got, err := w.model.readRecords(f); err == nil && !got.newest().follows(want.newest()) || err == nil && !got.whole() {
		w.report(&violation{checkMixed, fmt.Sprintf("%s was restored with the records %v, and its backup has %v", path, serials(got), serials(want))})
	}
}

// A backedDisk is what a guest has read from the backup below its overlay.
type backedDisk struct {
	sectors [slots][recordBytes]byte
	next    uint64
}

// readBackup returns nil for a disk without an overlay. It reports false if the guest has to wait for its backup.
func (s *overlays) readBackup(g guestDisk) (base *backedDisk, readable bool) {
	held, _ := g.driver.Look(g.guest)
	key := overlayID{g.guest, held.DiskEpoch, g.id}
	next, isOverlay := s.unmerged.Load(key)
	if !isOverlay {
		return nil, true
	}
	served, ok := s.served.Load(key)
	if !ok {
		return nil, false
	}
	base = &backedDisk{next: next.(uint64)}
	for slot := range base.sectors {
		if _, err := served.(*virt.Overlay).Backup.ReadAt(base.sectors[slot][:], slotOffset(slot)); err != nil {
			return nil, false
		}
	}
	return base, true
}

// showThrough replaces a record that the driver has copied in advance.
func (b *backedDisk) showThrough(sector []byte, slot int) {
	if serial, _ := decodeRecord(sector); b != nil && serial != 0 && serial < b.next {
		copy(sector, b.sectors[slot][:])
	}
}
