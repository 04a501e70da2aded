package sim

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
	"github.com/kilonova/kilonova/virt/nbd"
)

// The operations of a backup that can be made to fail.
const (
	OpOpenBackup Op = "open-backup"
	OpReadBackup Op = "read-backup" // each read of an open backup
)

var _ virt.Backups = (*Driver)(nil)

// backups is the driver's state of backups. Driver.mu protects it.
type backups struct {
	open        map[cluster.InstanceID]*openBackup
	checkpoints map[cluster.InstanceID]map[checkpointKey]blockSums
}

// openBackup holds copies of the disks, so its data stays correct whatever the guest does.
type openBackup struct {
	ctx       context.Context // its cause says why the backup can no longer be read
	interrupt context.CancelCauseFunc
	disks     []virt.BackupDisk
	copies    []*nbd.Disk
	closed    chan struct{}
	snapshot  bool
}

// OpenBackup implements virt.Backups. The data of a volume is what its file holds.
func (d *Driver) OpenBackup(ctx context.Context, id cluster.InstanceID, r virt.BackupRequest) (*virt.Backup, error) {
	if r.Snapshot && len(r.Disks) == 0 {
		out := &virt.Backup{Close: func() error { return nil }}
		return out, d.copyDisks(ctx, id, r, nil, out)
	}
	b, err := d.claimBackup(ctx, id, r)
	if err != nil {
		return nil, fmt.Errorf("open disks of %s for a backup: %w", id, err)
	}
	out := &virt.Backup{Close: sync.OnceValue(func() error {
		b.interrupt(errors.New("the backup is closed"))
		for _, c := range b.copies {
			c.Close()
		}
		d.mu.Lock()
		defer d.mu.Unlock()
		if d.backups.open[id] == b {
			delete(d.backups.open, id)
		}
		close(b.closed)
		return nil
	})}
	err = d.copyDisks(ctx, id, r, b, out)
	for i := 0; err == nil && i < len(out.Disks); i++ {
		err = d.trackChanges(id, r, b, &out.Disks[i], r.Disks[i].Since)
		out.Disks[i].ReaderAt = backupReader{d, b, out.Disks[i].ReaderAt}
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("open disks of %s for a backup: %w", id, err), out.Close())
	}
	return out, nil
}

// claimBackup waits until the instance has no open backup, and registers a new one.
func (d *Driver) claimBackup(ctx context.Context, id cluster.InstanceID, r virt.BackupRequest) (*openBackup, error) {
	if _, err := d.injectFault(ctx, OpOpenBackup); err != nil {
		return nil, err
	}
	for {
		d.mu.Lock()
		if r.Snapshot {
			d.yieldToSnapshot(id)
		}
		b, taken := d.backups.open[id]
		if !taken {
			b = &openBackup{disks: r.Disks, snapshot: r.Snapshot, closed: make(chan struct{})}
			b.ctx, b.interrupt = context.WithCancelCause(context.Background())
			if d.backups.open == nil {
				d.backups.open = map[cluster.InstanceID]*openBackup{}
			}
			d.backups.open[id] = b
		}
		d.mu.Unlock()
		if !taken {
			return b, nil
		}
		select {
		case <-b.closed:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// copyDisks copies the disks while no guest writes to any.
func (d *Driver) copyDisks(ctx context.Context, id cluster.InstanceID, req virt.BackupRequest, b *openBackup, out *virt.Backup) error {
	release, err := d.holdWrites(ctx, id)
	if err != nil {
		return err
	}
	defer release()
	r, err := locked(d, OpOpenBackup, func() (record, error) {
		r := d.records[id]
		running := r.Power == virt.PowerRunning
		out.Quiesced = (req.Quiesce || req.RequireQuiesce) && running && r.Machine.Agent
		switch {
		case !r.Defined:
			return r, virt.ErrNotFound
		case d.jobs[id] != nil && b != nil:
			return r, fmt.Errorf("%w: the server is being migrated", virt.ErrBackupInterrupted)
		case req.RequireQuiesce && r.up() && !out.Quiesced:
			return r, fmt.Errorf("no guest agent is responding: %w", virt.ErrUnsupported)
		case out.Quiesced:
			r.say(d.cfg.Now(), "sim: file systems frozen and thawed")
			return r, d.put(id, r)
		}
		return r, nil
	})
	if err != nil {
		return err
	}
	for _, want := range req.Disks {
		reader, err := d.copyDisk(ctx, id, &r, want, b)
		if err == nil && req.Snapshot && want.Secret != nil {
			err = disk.DescribeContainer(r.Storage.Volumes[r.Storage.volume(want.ID)].Path, &reader)
		}
		if err != nil {
			return fmt.Errorf("disk %s: %w", want.ID, err)
		}
		out.Disks = append(out.Disks, reader)
	}
	if req.AtMoment != nil {
		return req.AtMoment(ctx)
	}
	return nil
}

// copyDisk copies a disk into memory, or else to a file that has no name.
func (d *Driver) copyDisk(ctx context.Context, id cluster.InstanceID, r *record, want virt.BackupDisk, b *openBackup) (virt.DiskReader, error) {
	reader, format := virt.DiskReader{ID: want.ID}, formatRaw
	if i := r.Storage.volume(want.ID); i >= 0 {
		format = r.Storage.Volumes[i].Format
	}
	from, err := locked(d, OpOpenBackup, func() (virt.ExportedDisk, error) { return d.openContent(id, r, want.ID) })
	if err != nil {
		return reader, err
	}
	defer from.Close()
	if format == formatRaw && want.Secret == nil && disk.Length(from.Extents) <= maxImport {
		data, err := readPieces(from.File, from.Extents)
		c := exported(data, from.Bytes)
		reader.ReaderAt, reader.Size, reader.Data = c.File, c.Bytes, c.Extents
		return reader, err
	}
	dir, err := os.MkdirTemp("", "kilonova-sim-")
	if err != nil {
		return reader, err
	}
	defer os.RemoveAll(dir)
	path := filepath.Join(dir, "copy")
	if err := copyDisk(ctx, from, path, true); err != nil {
		return reader, err
	}
	c, err := nbd.Open(ctx, nbd.Source{Path: path, Format: format, Secret: want.Secret})
	if err == nil {
		b.copies = append(b.copies, c)
		reader.ReaderAt, reader.Size, reader.Data = c, c.Size, c.Data
	}
	return reader, err
}

// backupReader fails once its backup is interrupted.
type backupReader struct {
	driver *Driver
	backup *openBackup
	disk   io.ReaderAt
}

func (r backupReader) ReadAt(p []byte, offset int64) (int, error) {
	_, err := r.driver.injectFault(r.backup.ctx, OpReadBackup)
	if cause := context.Cause(r.backup.ctx); cause != nil {
		err = cause
	}
	if err != nil {
		return 0, err
	}
	return r.disk.ReadAt(p, offset)
}

// interruptBackup makes the reads of the instance's open backup fail. The lock is held.
func (d *Driver) interruptBackup(id cluster.InstanceID, why string) {
	if b := d.backups.open[id]; b != nil {
		b.interrupt(fmt.Errorf("%w: %s", virt.ErrBackupInterrupted, why))
	}
}

// yieldToSnapshot interrupts an open backup that is not a snapshot itself. The lock is held.
func (d *Driver) yieldToSnapshot(id cluster.InstanceID) {
	if b := d.backups.open[id]; b != nil && !b.snapshot {
		d.interruptBackup(id, "a snapshot of the server was started")
		delete(d.backups.open, id)
	}
}

// followBackup interrupts a backup and forgets checkpoints as a change of the record requires. The
// lock is held.
func (d *Driver) followBackup(id cluster.InstanceID, old, r *record) {
	switch {
	case !r.Defined || old.up() && !r.up():
		d.interruptBackup(id, "the server was stopped")
		delete(d.backups.checkpoints, id)
	case !old.up() && r.up():
		d.interruptBackup(id, "the server was started")
	case len(r.Mirrors) > len(old.Mirrors):
		d.interruptBackup(id, "a new replica of the server's disks was started")
	}
	for _, v := range old.Storage.Volumes {
		if r.Storage.volume(v.ID) < 0 {
			d.diskChanged(id, v.ID, "detached")
		}
	}
}

// diskChanged forgets the checkpoints of a disk, and interrupts a backup of it. The lock is held.
func (d *Driver) diskChanged(id cluster.InstanceID, which virt.DiskID, how string) {
	b := d.backups.open[id]
	if b != nil && slices.ContainsFunc(b.disks, func(o virt.BackupDisk) bool { return o.ID == which }) {
		d.interruptBackup(id, fmt.Sprintf("disk %s was %s", which, how))
	}
	for key := range d.backups.checkpoints[id] {
		if key.disk == which {
			delete(d.backups.checkpoints[id], key)
		}
	}
}
