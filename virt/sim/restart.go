package sim

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/nbdstream"
)

// farewellWithin is how long the mirror of a guest that has ended may take to send its last writes.
const farewellWithin = time.Second

// Farewell reports whether a mirror disconnected cleanly.
func (d *Driver) Farewell(last []byte) bool { return nbdstream.IsDisconnect(last) }

// Backlog implements virt.Mirrors.
func (d *Driver) Backlog() virt.Backlog { return nbdstream.NewBacklog() }

// Marks gives the marks of some of a domain's disks.
func (d *Driver) Marks(ctx context.Context, id cluster.InstanceID, disks []virt.DiskID) (map[virt.DiskID]virt.DiskMark, error) {
	return act(ctx, d, OpMirrored, func() (map[virt.DiskID]virt.DiskMark, error) {
		if d.records[id].Failed {
			return nil, fmt.Errorf("inspect the disks of %s: a disk had an I/O error when the guest last ran", id)
		}
		marks := map[virt.DiskID]virt.DiskMark{}
		for _, disk := range disks {
			var mark virt.DiskMark
			path, err := d.domainFile(id, disk)
			if err == nil {
				mark, err = markOf(path)
			}
			if err != nil {
				return nil, fmt.Errorf("inspect disk %s of %s: %w", disk, id, err)
			}
			if isFuture(mark.Written) {
				mark.Written = time.Time{}
			}
			marks[disk] = mark
		}
		return marks, nil
	})
}

// errIsOn says that somebody else has started a guest, or let it go on. It may have written before it was mirrored, and is left to run.
var errIsOn = errors.New("the guest is already running")

// goOnPaused lets a guest go on that has to stand still until then.
func (d *Driver) goOnPaused(ctx context.Context, id cluster.InstanceID) error {
	return d.change(ctx, OpUnpause, id, func(r *record, now time.Time) (bool, error) {
		if r.Power == virt.PowerRunning {
			return false, errIsOn
		}
		return r.unpause(now)
	})
}

// StartMirrored powers a domain on with its disks mirrored from the first write on.
func (d *Driver) StartMirrored(ctx context.Context, id cluster.InstanceID, sockets map[virt.DiskID]string) error {
	return d.startMirrored(ctx, id, sockets, func() {})
}

// startMirrored calls mirrored when the mirrors are in place, before the guest runs.
func (d *Driver) startMirrored(ctx context.Context, id cluster.InstanceID, sockets map[virt.DiskID]string, mirrored func()) error {
	if _, err := d.Mirrored(ctx, id); !errors.Is(err, virt.ErrNotRunning) {
		return fmt.Errorf("start %s with its mirrors: %w", id, errors.Join(err, errors.New("the guest may already be running")))
	}
	d.mu.Lock()
	restores := d.records[id].Saved
	d.mu.Unlock()
	err := d.start(ctx, id, true)
	if err == nil {
		err = d.TrackWrites(ctx, id, sockets)
	}
	if err == nil {
		mirrored()
		err = d.goOnPaused(ctx, id)
	}
	if errors.Is(err, errIsOn) || err != nil && restores {
		return fmt.Errorf("start %s with its mirrors: %w", id, err)
	}
	if err != nil {
		undo, cancel := context.WithTimeout(context.WithoutCancel(ctx), farewellWithin)
		defer cancel()
		return fmt.Errorf("start %s with its mirrors: %w", id, errors.Join(err, d.Stop(undo, id, virt.Destroy)))
	}
	return nil
}
