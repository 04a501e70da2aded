package libvirt

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	rpc "github.com/digitalocean/go-libvirt"
	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/abandon"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/libvirt/changes"
)

var _ virt.ChangeMover = (*Driver)(nil)

// handOverReadTimeout limits how long a paused guest waits for its bitmaps to be read.
const handOverReadTimeout = 2 * time.Second

// takeChanges replaces a guest's bitmaps with records that only the caller has, and one bitmap that
// continues them. So if a migration fails, nothing vouches for a disk that the destination may have
// written to. It also leaves only one small bitmap for each disk to be read while the guest is paused.
func (d *Driver) takeChanges(ctx context.Context, dom rpc.Domain) (changes.Set, error) {
	id, name := instanceID(dom.UUID), newContinuation()
	disks, err := d.trackedDisks(ctx, dom)
	for _, t := range disks {
		err = errors.Join(err, d.addBitmap(ctx, dom, t.base, name))
	}
	var set changes.Set
	if err == nil && len(disks) > 0 {
		set, err = d.readChanges(ctx, dom, d.loadChanges(id))
	}
	d.warnOfLostChanges(id, err)
	for disk, r := range set {
		r.Bitmap = name
		set[disk] = r
	}
	if err := d.cleanUpBackup(ctx, id, nil); err != nil {
		return nil, err
	}
	return set, d.removeBitmaps(ctx, dom, everyDisk, name)
}

// sendChanges completes the records of a guest that will never run here again, and passes them on.
func (w *stepwiseMigration) sendChanges(ctx context.Context) {
	if len(w.changes) == 0 || w.options.SendChanges == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, handOverReadTimeout)
	defer cancel()
	var set changes.Set
	err := abandon.On(ctx, func() (err error) {
		set, err = w.d.readChanges(ctx, w.dom, w.changes)
		return err
	})
	if err == nil {
		err = w.options.SendChanges(set.Encode())
	}
	w.d.warnOfLostChanges(w.id, err)
}

// ReceiveChanges implements virt.ChangeMover.
func (d *Driver) ReceiveChanges(ctx context.Context, id cluster.InstanceID, data []byte) error {
	if err := d.receiveChanges(ctx, id, data); err != nil {
		return fmt.Errorf("receive the changed blocks of %s: %w", id, err)
	}
	return nil
}

func (d *Driver) receiveChanges(ctx context.Context, id cluster.InstanceID, data []byte) error {
	set, err := changes.Decode(data)
	if err != nil {
		return err
	}
	dom, err := d.find(ctx, id)
	if err != nil {
		return err
	}
	unlock, err := d.takeOverPause(ctx, dom)
	if err != nil {
		return err
	}
	defer unlock()
	if _, waiting := d.pauses.arriving.LoadAndDelete(id); !waiting {
		return errors.New("the guest may have run here already")
	}
	if err := d.needPaused(ctx, dom); err != nil {
		return err
	}
	return d.continueChanges(ctx, dom, set, func(diskView, changes.Record) bool { return true })
}

// ExportChanges implements virt.ChangeMover.
func (d *Driver) ExportChanges(ctx context.Context, id cluster.InstanceID) ([]byte, error) {
	if s := d.backups.session(id); s != nil && s.shutdown != nil {
		select {
		case <-s.released:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	set := d.sealedChanges(ctx, id)
	maps.DeleteFunc(set, func(_ virt.DiskID, r changes.Record) bool { return !r.Seal.ByGuest })
	if len(set) == 0 {
		return nil, nil
	}
	return set.Encode(), nil
}

// ImportChanges implements virt.ChangeMover.
func (d *Driver) ImportChanges(ctx context.Context, id cluster.InstanceID, epoch uint64, volumes map[virt.DiskID]string, data []byte) error {
	at, idErr := d.store.at(id)
	set, err := changes.Decode(data)
	if err := errors.Join(idErr, err); err != nil {
		return fmt.Errorf("import the changed blocks of %s: %w", id, err)
	}
	for disk, r := range set {
		path, copied := volumes[disk]
		if madePattern.MatchString(string(disk)) {
			path, copied = at.disk(epoch, disk), true
		}
		if !copied { // Both hosts see the same file, so its seal stays.
			continue
		}
		delete(set, disk)
		var stat unix.Stat_t
		if mark, err := syncedMark(ctx, path); err == nil && unix.Stat(path, &stat) == nil {
			r.Seal = &changes.Seal{Path: path, Mark: mark, ByGuest: true, Linked: stat.Nlink > 1}
			set[disk] = r
		}
	}
	if err := at.make(epoch); err != nil {
		return err
	}
	return d.storeChanges(id, set)
}
