package sim

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

var _ virt.CopyReader = (*Driver)(nil)

// device is a disk's file as qemu-nbd would serve it. It implements resync.Device and virt.DiskCopy.
type device struct {
	driver *Driver
	file   *openDisk
	size   int64
	ctx    context.Context // once it has ended, every request fails
	cancel context.CancelFunc
}

// openDevice opens a file. The lock is held.
func (d *Driver) openDevice(ctx context.Context, path string, flag int) (*device, error) {
	o := openFile(path, flag)
	info, err := o.stat(0, 0)
	if err != nil {
		return nil, errors.Join(err, o.Close())
	}
	v := &device{driver: d, file: o, size: info.Size()}
	v.ctx, v.cancel = context.WithCancel(ctx)
	return v, nil
}

func (d *Driver) openDomainDisk(ctx context.Context, id cluster.InstanceID, disk virt.DiskID, flag int) (*device, error) {
	return locked(d, OpMirror, func() (*device, error) {
		path, err := d.domainFile(id, disk)
		if err != nil {
			return nil, fmt.Errorf("open disk %s of %s: %w", disk, id, err)
		}
		return d.openDevice(ctx, path, flag)
	})
}

// use calls f with the lock held, once the storage does not hang.
func (v *device) use(f func(*openDisk) error) error {
	d := v.driver
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := errors.Join(d.await(v.ctx, func() bool { return !d.hangs(v.file.path) }), v.ctx.Err()); err != nil {
		return err
	}
	if d.closed {
		return net.ErrClosed
	}
	if err := f(v.file); err != nil {
		return fmt.Errorf("%w: %w", virt.ErrDamaged, err)
	}
	return nil
}

func (v *device) Size() int64 { return v.size }
func (v *device) Sync() error { return v.use((*openDisk).check) }

func (v *device) ReadAt(p []byte, offset int64) (int, error) {
	if err := v.use(func(o *openDisk) error { return o.read(p, offset) }); err != nil {
		return 0, err
	}
	return len(p), nil
}

func (v *device) WriteAt(p []byte, offset int64) (int, error) {
	if err := v.use(func(o *openDisk) error { return o.writeSparse(p, offset) }); err != nil {
		return 0, err
	}
	return len(p), nil
}

func (v *device) WriteZeroes(offset, length int64) error {
	return v.use(func(o *openDisk) error { return o.zero(offset, length) })
}

func (v *device) DataWithin(_ context.Context, within virt.Extent) (data []virt.Extent, err error) {
	err = v.use(func(o *openDisk) (err error) {
		data, err = o.data(within)
		return err
	})
	return data, err
}

func (v *device) Data(ctx context.Context, within virt.Extent) ([]virt.Extent, error) {
	return v.DataWithin(ctx, within)
}

// Close may be called more than once.
func (v *device) Close() error {
	v.cancel()
	v.driver.mu.Lock()
	defer v.driver.mu.Unlock()
	v.file.Close()
	return nil
}

// OpenCopy implements virt.CopyReader.
func (d *Driver) OpenCopy(ctx context.Context, id cluster.InstanceID, one virt.ReplicaDisk, replica bool) (virt.DiskCopy, error) {
	return act(ctx, d, OpMirrored, func() (virt.DiskCopy, error) {
		var path string
		var err error
		if replica {
			path, err = d.replicaFile(id, one)
		} else {
			path, err = d.domainFile(id, one.ID)
		}
		if err != nil {
			return nil, fmt.Errorf("open disk %s of %s: %w", one.ID, id, err)
		}
		v, err := d.openDevice(ctx, path, os.O_RDONLY)
		if err != nil {
			return nil, err
		}
		return v, nil
	})
}

// WhileInSync implements virt.CopyReader.
func (d *Driver) WhileInSync(ctx context.Context, id cluster.InstanceID, disks []virt.DiskID, do func() error) error {
	release, err := d.holdWrites(ctx, id)
	if err != nil {
		return err
	}
	defer release()
	if err := d.do(ctx, OpMirrored, func() error { return d.awaitInSync(ctx, id, disks) }); err != nil {
		return err
	}
	return do()
}

// awaitInSync returns nil when every write so far is durably on both sides. The lock is held, except
// while it waits.
func (d *Driver) awaitInSync(ctx context.Context, id cluster.InstanceID, disks []virt.DiskID) error {
	if err := d.await(ctx, d.allSettled(id)); err != nil {
		return err
	}
	r := d.records[id]
	if !r.up() {
		return virt.ErrNotRunning
	} else if r.Frozen {
		return virt.ErrFrozen
	}
	for _, disk := range disks {
		m, o := d.mirrors[id][disk], d.open[id][disk]
		if !m.inSync() || o == nil || o.failed || r.Halted || d.hangs(o.path) || o.flush() != nil {
			return fmt.Errorf("%w: a write to disk %s is not on both sides", virt.ErrUnavailable, disk)
		}
	}
	return nil
}
