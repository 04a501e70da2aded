package libvirt

import (
	"context"
	"errors"
	"time"

	rpc "github.com/digitalocean/go-libvirt"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/libvirt/changes"
)

// timestampTick exceeds the step of a file's timestamps. Two writes within one step leave the same mark.
const timestampTick = 20 * time.Millisecond

// sealChanges stores the records of a guest that is off. complete describes each file at a time when
// its record had every write. One that was written to since then loses its record.
func (d *Driver) sealChanges(ctx context.Context, id cluster.InstanceID, set changes.Set, complete map[virt.DiskID]changes.Seal) error {
	backoff.Sleep(ctx, timestampTick)
	sealed := changes.Set{}
	for disk, r := range set {
		was := complete[disk]
		if mark, err := syncedMark(ctx, was.Path); err == nil && changes.SameContent(was.Mark, mark) {
			r.Seal = &changes.Seal{Path: was.Path, Mark: mark, ByGuest: true}
			sealed[disk] = r
		}
	}
	return d.storeChanges(id, sealed)
}

// takeSealedChanges returns the valid records of a domain that is about to start, and removes the
// file. A power loss can undo the new timestamps of a disk and keep the data, so no seal may remain.
func (d *Driver) takeSealedChanges(ctx context.Context, dom rpc.Domain) (changes.Set, error) {
	id := instanceID(dom.UUID)
	at, err := d.store.at(id)
	if err != nil {
		return nil, err
	}
	if there, err := exists(at.changes()); err != nil || !there || d.cfg.mock() {
		return nil, err
	}
	if on, err := d.active(ctx, dom); err != nil || on {
		return nil, err
	}
	set := d.sealedChanges(ctx, id)
	return set, d.storeChanges(id, nil)
}

// resumeChanges continues sealed records in a QEMU that was started paused. Each file is checked
// again once it has its bitmap, so no write falls between the two.
func (d *Driver) resumeChanges(ctx context.Context, dom rpc.Domain, set changes.Set) {
	d.warnOfLostChanges(instanceID(dom.UUID), d.continueChanges(ctx, dom, set, func(v diskView, r changes.Record) bool {
		mark, err := syncedMark(ctx, v.Source.File)
		return err == nil && changes.SameContent(r.Seal.Mark, mark)
	}))
}

// saveWithChanges calls save, which ends the guest's QEMU, and seals its records. A guest that has
// any is paused first, and resumed if it is still there afterwards.
func (d *Driver) saveWithChanges(ctx context.Context, dom rpc.Domain, save func() error) error {
	id := instanceID(dom.UUID)
	disks, err := d.trackedDisks(ctx, dom)
	if err != nil || len(disks) == 0 {
		return save()
	}
	unlock, err := d.takeOverPause(ctx, dom)
	if err != nil {
		return err
	}
	defer func() {
		if d.cleanUpBackup(ctx, id, nil) != nil && d.lifetime.Err() == nil {
			d.wg.Go(func() { d.retryBackupCleanup(id) })
		}
	}()
	defer unlock()
	readAndSave := func() error {
		complete := map[virt.DiskID]changes.Seal{}
		for _, t := range disks {
			mark, _ := syncedMark(ctx, t.view.Source.File) // An empty mark equals none.
			complete[t.view.id()] = changes.Seal{Path: t.view.Source.File, Mark: mark}
		}
		set, readErr := d.readChanges(ctx, dom, d.loadChanges(id))
		if err := save(); err != nil {
			return err
		}
		if _, failed := d.crash.failed.Load(id); !failed {
			d.warnOfLostChanges(id, errors.Join(readErr, d.sealChanges(ctx, id, set, complete)))
		}
		return nil
	}
	power, err := d.power(ctx, dom)
	switch {
	case err != nil:
	case power == virt.PowerRunning:
		_, err = d.pauseBriefly(ctx, dom, readAndSave)
	default:
		err = readAndSave()
	}
	return err
}
