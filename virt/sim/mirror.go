package sim

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/writerecord"
)

var (
	_ virt.Mirrors      = (*Driver)(nil)
	_ virt.MirrorEnder  = (*Driver)(nil)
	_ virt.MirrorJoiner = (*Driver)(nil)
)

// Mirror begins to copy disks of a running guest.
func (d *Driver) Mirror(ctx context.Context, id cluster.InstanceID, sockets map[virt.DiskID]string) error {
	return d.mirrorDisks(ctx, id, sockets, true)
}

// MirrorUnwritten implements virt.MirrorJoiner.
func (d *Driver) MirrorUnwritten(ctx context.Context, id cluster.InstanceID, disk virt.DiskID, socket string) (bool, error) {
	release, err := d.holdWrites(ctx, id)
	if err != nil {
		return false, err
	}
	defer release()
	unwritten, err := locked(d, OpMirror, func() (bool, error) {
		o := d.open[id][disk]
		return o != nil && !o.changed, nil
	})
	if !unwritten {
		return false, err
	}
	err = d.mirrorDisk(ctx, id, disk, socket, false)
	return err == nil, err
}

// mirrorDisks starts mirrors, which with full also copy what the disks have.
func (d *Driver) mirrorDisks(ctx context.Context, id cluster.InstanceID, sockets map[virt.DiskID]string, full bool) error {
	for _, disk := range slices.Sorted(maps.Keys(sockets)) {
		if err := d.mirrorDisk(ctx, id, disk, sockets[disk], full); err != nil {
			return fmt.Errorf("mirror disk %s of %s: %w", disk, id, err)
		}
	}
	return nil
}

func (d *Driver) mirrorDisk(ctx context.Context, id cluster.InstanceID, disk virt.DiskID, socket string, full bool) error {
	local, err := act(ctx, d, OpMirror, func() (*openDisk, error) {
		r, ok := d.records[id]
		if err := onlyUp(OpMirror, id, r, ok); err != nil || d.mirrors[id][disk] != nil {
			return nil, err
		}
		return d.guestDisk(id, disk)
	})
	if local == nil {
		return err
	}
	to, err := d.dialTarget(ctx, socket)
	if err != nil {
		return err
	}
	_, err = locked(d, OpMirror, func() (none struct{}, err error) {
		r, one := d.records[id], mirroring{Disk: disk, Socket: socket, Synced: !full}
		if d.open[id][disk] != local {
			return none, virt.ErrNotRunning
		}
		switch info, err := local.stat(0, 0); {
		case err != nil:
			return none, err
		case d.mirrors[id][disk] != nil:
			return none, errors.New("another mirror was started in the meantime")
		case to.Size() != info.Size() && to.Size() != anySize:
			return none, fmt.Errorf("the disk has %d bytes, and its target %d", info.Size(), to.Size())
		}
		r.Mirrors = append(slices.Clone(r.Mirrors), one)
		if err := errors.Join(d.recent.Restart(id, disk), d.put(id, r)); err != nil {
			return none, err
		}
		d.beginMirror(id, one, to, full)
		return none, nil
	})
	if err != nil {
		to.Close()
	}
	return err
}

// beginMirror lets a mirror run, on a connection if there is one already. The lock is held.
func (d *Driver) beginMirror(id cluster.InstanceID, one mirroring, to *target, full bool) {
	m := &mirror{driver: d, guest: id, disk: one.Disk, socket: one.Socket, unscanned: full, ready: one.Synced}
	m.ctx, m.cancel = context.WithCancel(context.Background())
	if d.mirrors[id] == nil {
		d.mirrors[id] = map[virt.DiskID]*mirror{}
	}
	d.mirrors[id][one.Disk], d.held[m] = m, struct{}{}
	d.loop.Go(func() {
		defer d.release(m)
		m.run(to)
	})
}

// CatchUp resumes the mirrors whose writes were refused, and reports whether the targets have all data.
func (d *Driver) CatchUp(ctx context.Context, id cluster.InstanceID) (bool, error) {
	return act(ctx, d, OpCatchUp, func() (bool, error) {
		r, ok := d.records[id]
		if err := onlyUp(OpCatchUp, id, r, ok); err != nil {
			return false, err
		}
		inSync := func() (all bool) {
			all = len(d.mirrors[id]) > 0
			for _, m := range d.mirrors[id] {
				all = all && m.inSync()
			}
			return all
		}
		if !inSync() {
			for _, m := range d.mirrors[id] {
				m.stands = false
			}
			d.notify()
			return false, nil
		}
		err := d.await(ctx, d.allSettled(id)) // A refusal may be on its way.
		return err == nil && inSync(), err
	})
}

// Mirrored returns the state of each mirrored disk.
func (d *Driver) Mirrored(ctx context.Context, id cluster.InstanceID) (map[virt.DiskID]virt.MirrorState, error) {
	return act(ctx, d, OpMirrored, func() (map[virt.DiskID]virt.MirrorState, error) {
		if r := d.records[id]; !r.Defined || !r.up() {
			return nil, fmt.Errorf("get mirror status of %s: %w", id, virt.ErrNotRunning)
		}
		states := map[virt.DiskID]virt.MirrorState{}
		for disk, m := range d.mirrors[id] {
			states[disk] = m.state()
		}
		return states, nil
	})
}

// EndMirror ends the mirrors, and lets the guest write without the targets.
func (d *Driver) EndMirror(ctx context.Context, id cluster.InstanceID) error {
	return d.do(ctx, OpEndMirror, func() error {
		r := d.records[id]
		return d.endMirror(id, &r)
	})
}

// endMirror ends the mirrors of a guest, and records it. The lock is held.
func (d *Driver) endMirror(id cluster.InstanceID, r *record) error {
	if len(r.Mirrors) == 0 {
		return nil
	}
	r.Mirrors = nil
	return d.put(id, *r)
}

// EndDiskMirror implements virt.MirrorEnder.
func (d *Driver) EndDiskMirror(ctx context.Context, id cluster.InstanceID, disk virt.DiskID) error {
	return d.do(ctx, OpEndMirror, func() error {
		r, ok := d.records[id]
		if !ok {
			return nil
		}
		r.unmirror(disk)
		return d.put(id, r)
	})
}

// unmirror ends the mirror of one disk.
func (r *record) unmirror(disk virt.DiskID) {
	r.Mirrors = slices.DeleteFunc(slices.Clone(r.Mirrors), func(m mirroring) bool { return m.Disk == disk })
}

// followMirrors ends the mirrors that a guest's record no longer has. The lock is held.
func (d *Driver) followMirrors(id cluster.InstanceID, old, r *record) {
	for disk, m := range d.mirrors[id] {
		if slices.ContainsFunc(r.Mirrors, func(one mirroring) bool { return one.Disk == disk && one.Socket == m.socket }) {
			continue
		}
		delete(d.mirrors[id], disk)
		if m.over = true; r.up() || r.Saved { // Later writes would not be marked.
			_ = d.recent.Remove(writerecord.NameOf(id, disk)) // They make a record that stays fail its check.
		}
		if r.up() || old.Frozen || r.Reason == killed || r.Reason == lostPower {
			m.cancel()
		} else {
			time.AfterFunc(farewellWithin, m.cancel)
		}
	}
	if len(d.mirrors[id]) == 0 {
		delete(d.mirrors, id)
	}
}

// allSettled is mirror.settled for all disks of a guest.
func (d *Driver) allSettled(id cluster.InstanceID) func() bool {
	var all []func() bool
	for _, m := range d.mirrors[id] {
		all = append(all, m.settled())
	}
	return func() bool { return !slices.ContainsFunc(all, func(settled func() bool) bool { return !settled() }) }
}

// awaitMirrors returns when a guest may be told that its writes so far are done.
func (d *Driver) awaitMirrors(id cluster.InstanceID) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	err := d.await(context.Background(), d.allSettled(id))
	if r := d.records[id]; err == nil && !r.up() {
		err = fmt.Errorf("guest %s: powered off before its write was acknowledged", id)
	}
	return err
}
