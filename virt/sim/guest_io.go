package sim

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// GuestDisks lists, sorted, the disks of a guest that is up on which GuestWriteAt stores bytes. It
// omits read-only volumes, and those that are not raw files. Of an encrypted one, the guest sees the container.
func (d *Driver) GuestDisks(id cluster.InstanceID) []virt.DiskID {
	d.mu.Lock()
	defer d.mu.Unlock()
	r := d.records[id]
	if !r.up() {
		return nil
	}
	var disks []virt.DiskID
	for _, f := range r.Storage.Files {
		if r.Storage.uses(f) && f.ID != virt.DiskRescue {
			disks = append(disks, f.ID)
		}
	}
	for _, v := range r.Storage.Volumes {
		if v.isFile() && !v.ReadOnly {
			disks = append(disks, v.ID)
		}
	}
	slices.Sort(disks)
	return disks
}

// GuestReadAt simulates a read by a guest whose CPUs run.
func (d *Driver) GuestReadAt(id cluster.InstanceID, disk virt.DiskID, p []byte, off int64) error {
	return d.guestIO(id, disk, func(o *openDisk) error { return o.read(p, off) })
}

// GuestWriteAt simulates a write by a guest whose CPUs run. It returns when the disk's mirror, if
// there is one, has answered. After an error, the data may or may not have been written.
//
// As in QEMU, a full file system pauses the guest, and the write is repeated when it resumes. Any
// other I/O error is returned, and shows in FailedDisks.
func (d *Driver) GuestWriteAt(id cluster.InstanceID, disk virt.DiskID, p []byte, off int64) error {
	return d.guestWrite(id, disk, func(o *openDisk) error {
		return d.write(id, disk, o, piece{off, slices.Clone(p)}, o.volatile)
	})
}

// GuestDiscard is GuestWriteAt for zeros that leave a hole in the disk's file.
func (d *Driver) GuestDiscard(id cluster.InstanceID, disk virt.DiskID, e virt.Extent) error {
	return d.guestWrite(id, disk, func(o *openDisk) error {
		if err := d.write(id, disk, o, piece{e.Offset, make([]byte, e.Length)}, o.volatile); err != nil {
			return err
		}
		return o.zero(e.Offset, e.Length)
	})
}

// guestWrite carries out a request that changes a disk, and waits for the disk's mirror.
func (d *Driver) guestWrite(id cluster.InstanceID, disk virt.DiskID, request func(*openDisk) error) error {
	var answered func() bool
	var written *openDisk
	err := d.guestIO(id, disk, func(o *openDisk) error {
		if err := request(o); err != nil {
			return err
		}
		written, answered = o, d.mirrors[id][disk].settled()
		return nil
	})
	if err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.await(context.Background(), answered); err != nil {
		return err
	}
	if r := d.records[id]; d.open[id][disk] != written || r.Frozen {
		return fmt.Errorf("guest %s: stopped before its write was acknowledged", id)
	}
	return nil
}

// GuestFlush simulates a flush by a guest whose CPUs run. PowerCut undoes the writes to local disks
// since the last one. A pause flushes, too.
func (d *Driver) GuestFlush(id cluster.InstanceID, disk virt.DiskID) error {
	if err := d.guestIO(id, disk, (*openDisk).flush); err != nil {
		return err
	}
	return d.flushReplica(id, disk)
}

// guestIO carries out one request of a guest, with the lock held.
func (d *Driver) guestIO(id cluster.InstanceID, disk virt.DiskID, request func(*openDisk) error) error {
	_, err := locked(d, "guest I/O", func() (none struct{}, err error) {
		if r := d.records[id]; !r.executes() {
			return none, virt.ErrNotRunning
		}
		o, err := d.guestDisk(id, disk)
		if err != nil {
			return none, err
		}
		for {
			err := d.await(context.Background(), func() bool {
				r := d.records[id]
				return d.open[id][disk] != o || r.executes() && !d.hangs(o.path) && !d.quiet[id]
			})
			if err != nil || d.open[id][disk] != o {
				return none, errors.Join(err, virt.ErrNotRunning)
			}
			if err = request(o); err == nil || errors.Is(err, errRange) {
				return none, err
			}
			r := d.records[id]
			if r.Failed = true; !isFull(err) {
				o.failed = true
				return none, errors.Join(err, d.put(id, r))
			}
			r.halt(d.cfg.Now())
			r.Power, r.Reason, r.Halted = virt.PowerPaused, "ioerror", true
			if err := d.put(id, r); err != nil {
				return none, err
			}
		}
	})
	if err != nil {
		return fmt.Errorf("guest %s: disk %s: %w", id, disk, err)
	}
	return nil
}

func isFull(err error) bool { return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) }

// guestDisk returns a disk of a guest that is up. The lock is held.
func (d *Driver) guestDisk(id cluster.InstanceID, disk virt.DiskID) (*openDisk, error) {
	if _, err := d.ownFile(id, d.records[id].Storage.Epoch, disk); err != nil {
		return nil, err
	}
	if o := d.open[id][disk]; o != nil {
		return o, nil
	}
	return nil, virt.ErrNotFound
}

// write takes a guest's write through QEMU's layers: the record, the local disk, the mirror. The lock is held.
func (d *Driver) write(id cluster.InstanceID, disk virt.DiskID, o *openDisk, w piece, volatile bool) error {
	if _, err := o.stat(w.Offset, int64(len(w.Data))); err != nil {
		return err
	}
	m := d.mirrors[id][disk]
	if m != nil {
		if err := d.markWrite(id, disk, w.extent()); err != nil {
			return err
		}
		m.sendAhead(w)
	}
	o.changed = true
	if err := o.write(w.Data, w.Offset, volatile); err != nil {
		return err
	}
	if m != nil {
		m.writes = append(m.writes, w)
		d.notify()
	}
	return nil
}

// executes reports whether the guest's CPUs run.
func (r *record) executes() bool { return r.Power == virt.PowerRunning && !r.Frozen }

// FailedDisks implements virt.DiskKeeper.
func (d *Driver) FailedDisks(_ context.Context, id cluster.InstanceID, _ bool) (failed []virt.DiskID, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for disk, o := range d.open[id] {
		if o.failed {
			failed = append(failed, disk)
		}
	}
	slices.Sort(failed)
	return failed, nil
}

// await returns when done returns true, which is called after each call of notify. The lock is held,
// except while it waits.
func (d *Driver) await(ctx context.Context, done func() bool) error {
	for !done() {
		if d.notified == nil {
			d.notified = make(chan struct{})
		}
		notified := d.notified
		d.mu.Unlock()
		var err error
		select {
		case <-notified:
		case <-ctx.Done():
			err = ctx.Err()
		case <-d.done:
			err = errors.New("the driver is closed")
		}
		if d.mu.Lock(); err != nil {
			return fmt.Errorf("%w: %w", virt.ErrUnavailable, err)
		}
	}
	return nil
}

// notify wakes the callers of await. The lock is held.
func (d *Driver) notify() {
	if d.notified != nil {
		close(d.notified)
		d.notified = nil
	}
}

// holdWrites keeps a guest from its disks until release is called. The lock is not held.
func (d *Driver) holdWrites(ctx context.Context, id cluster.InstanceID) (release func(), err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.await(ctx, func() bool { return !d.quiet[id] }); err != nil {
		return nil, err
	}
	d.quiet[id] = true
	return func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		delete(d.quiet, id)
		d.notify()
	}, nil
}
