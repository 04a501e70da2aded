package libvirt

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"path/filepath"
	"slices"

	rpc "github.com/digitalocean/go-libvirt"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
	"github.com/kilonova/kilonova/virt/nbd"
	"github.com/kilonova/kilonova/virt/resync"
	"github.com/kilonova/kilonova/virt/writerecord"
)

// recordsDir is beside instancesDir.
const recordsDir = "recent-writes"

var _ virt.WriteRecorder = (*Driver)(nil)

// RelayWriteRecords keeps the records of recent writes from when the Driver with this data directory
// is closed until the next one takes them over. It calls ready when that Driver may be closed.
func RelayWriteRecords(ctx context.Context, dataDir string, log *slog.Logger, ready func()) error {
	return writerecord.NewStore(filepath.Join(dataDir, recordsDir), func() string { return migrationDir }, log).Relay(ctx, ready)
}

// SweepRecords implements virt.WriteRecorder.
func (d *Driver) SweepRecords(ctx context.Context, keep func(cluster.InstanceID) bool) error {
	if d.cfg.mock() {
		return nil
	}
	if err := d.records.Open(ctx); err != nil {
		return err
	}
	return d.records.Sweep(keep)
}

// StopRecording implements virt.WriteRecorder.
func (d *Driver) StopRecording(ctx context.Context, id cluster.InstanceID) error {
	return d.withMirrors(ctx, id, func(dom rpc.Domain) error { return d.stopRecording(ctx, dom, everyDisk) })
}

// withMirrors calls f for a running guest, with mirrorEnds held. It does not wait for a migration.
func (d *Driver) withMirrors(ctx context.Context, id cluster.InstanceID, f func(rpc.Domain) error) error {
	brief, cancel := context.WithTimeout(ctx, jobPoll)
	defer cancel()
	done, err := d.mirrorEnds.take(brief, id)
	if err != nil {
		return fmt.Errorf("%w: the mirrors of %s are busy", virt.ErrUnavailable, id)
	}
	defer done()
	dom, err := d.needRunning(ctx, id)
	if err != nil {
		return err
	}
	return f(dom)
}

// RecordWrites implements virt.WriteRecorder.
func (d *Driver) RecordWrites(ctx context.Context, p virt.CopyPair, disks []virt.DiskID) error {
	if err := d.records.Open(ctx); err != nil {
		return err
	}
	var due []virt.DiskID
	for _, disk := range disks {
		r, err := d.records.Get(writerecord.NameOf(p.Instance, disk))
		if err != nil || r.Activity().CheckpointDue() {
			due = append(due, disk)
		} else if r.Activity().Marked > writerecord.FloodMarked {
			return errors.Join(fmt.Errorf("%w: disk %s is changing too fast", virt.ErrUnsupported, disk), d.StopRecording(ctx, p.Instance))
		}
	}
	if len(due) == 0 {
		return nil
	}
	return d.withMirrors(ctx, p.Instance, func(dom rpc.Domain) error { return d.checkpoint(ctx, dom, p, due) })
}

func (d *Driver) checkpoint(ctx context.Context, dom rpc.Domain, p virt.CopyPair, disks []virt.DiskID) error {
	if power, err := d.power(ctx, dom); err != nil || power != virt.PowerRunning { // Its disks may be inactive.
		return errors.Join(err, fmt.Errorf("%w: the guest is paused", virt.ErrUnavailable))
	}
	records, err := d.renewFilters(ctx, dom, p, disks)
	if err == nil {
		err = d.checkMirrored(ctx, dom, disks)
	}
	if err != nil {
		return err
	}
	for _, r := range records {
		r.ClearOlder()
		err = errors.Join(err, r.Complete())
	}
	return err
}

// renewFilters gives disks new filters, and records if they have none. The marks from before become older ones.
func (d *Driver) renewFilters(ctx context.Context, dom rpc.Domain, p virt.CopyPair, disks []virt.DiskID) (map[virt.DiskID]*writerecord.Record, error) {
	view, err := d.look(ctx, dom, 0)
	if err != nil {
		return nil, err
	}
	for _, disk := range disks {
		if v, _ := view.disk(disk); v.Source.Encryption.Secret.UUID != "" { // Its copies have different ciphertext.
			return nil, fmt.Errorf("%w: disk %s is encrypted", virt.ErrUnsupported, disk)
		}
	}
	nodes, err := d.namedNodes(ctx, dom)
	if err != nil {
		return nil, err
	}
	records := map[virt.DiskID]*writerecord.Record{}
	for _, disk := range disks {
		g := recordGraph{d, dom, disk, nodes}
		v, _ := view.disk(disk)
		r, err := d.recordOf(ctx, p, disk, v.Source.File)
		if err != nil || !g.has(recordTarget) {
			r, err = d.newRecord(ctx, dom, p, v)
		}
		if err == nil {
			r.Age()
			records[disk], err = r, g.renew(ctx)
		}
		if err == nil {
			err = noteWritten(r, v.Source.File)
		}
		if err != nil {
			return nil, fmt.Errorf("disk %s: %w", disk, err)
		}
		if err := g.renewWatch(ctx, r); err != nil {
			d.log.Info("failed to read what the guest has discarded, its space stays in use", "instance", p.Instance, "disk", disk, "err", err)
		}
	}
	return records, nil
}

// noteWritten stores the modification time of a disk that QEMU has just flushed. That flush does not make
// the time durable.
func noteWritten(r *writerecord.Record, path string) error {
	mark, err := markOf(path)
	if err == nil {
		err = syncMarked(path)
	}
	if err == nil {
		r.SetWritten(mark.Written)
	}
	return err
}

func (d *Driver) newRecord(ctx context.Context, dom rpc.Domain, p virt.CopyPair, v diskView) (*writerecord.Record, error) {
	size, err := d.capacity(ctx, dom, v.Target.Dev)
	mark, markErr := markOf(v.Source.File)
	if err := errors.Join(err, markErr, d.records.Open(ctx), openToQEMU(d.seen(migrationDir), d.seen(qemuOwned))); err != nil {
		return nil, err
	}
	return d.records.Create(writerecord.NameOf(p.Instance, v.id()), writerecord.Label(p, v.id(), mark), int64(size))
}

// recordOf returns the record of the disk in a file, if it can be trusted.
func (d *Driver) recordOf(ctx context.Context, p virt.CopyPair, disk virt.DiskID, path string) (*writerecord.Record, error) {
	if err := d.records.Open(ctx); err != nil {
		return nil, err
	}
	mark, err := markOf(path)
	if err != nil {
		return nil, fmt.Errorf("recent writes to disk %s: %w: %w", disk, virt.ErrNotFound, err)
	}
	return d.records.Find(p, disk, mark)
}

// checkMirrored returns an error unless every write that has ended is on both sides. One that failed,
// or waits for free space, may be partly on the local disk alone.
func (d *Driver) checkMirrored(ctx context.Context, dom rpc.Domain, disks []virt.DiskID) error {
	devices, devicesErr := d.blockDevices(ctx, dom)
	failed, failedErr := d.failedDisks(ctx, dom)
	lacks, markedErr := d.marked(ctx, dom)
	states, err := d.mirrorStates(ctx, dom)
	if err := errors.Join(devicesErr, failedErr, markedErr, err); err != nil {
		return err
	}
	for _, disk := range disks {
		if lacks || states[disk] != virt.MirrorReady || devices[disk].stopped || slices.Contains(failed, disk) && !devices[disk].readOnly {
			return fmt.Errorf("%w: a write to disk %s is not on both sides", virt.ErrUnavailable, disk)
		}
	}
	return nil
}

// StartRecorded implements virt.WriteRecorder.
func (d *Driver) StartRecorded(ctx context.Context, p virt.CopyPair, sockets map[virt.DiskID]string, owed map[virt.DiskID][]virt.Extent) error {
	record := func(dom rpc.Domain) error {
		records, err := d.renewFilters(ctx, dom, p, slices.Sorted(maps.Keys(sockets)))
		if err == nil {
			err = d.needPaused(ctx, dom)
		}
		for disk, r := range records {
			if err == nil {
				err = r.MarkOlder(owed[disk])
			}
			if err == nil {
				err = r.Complete()
			}
		}
		return err
	}
	return d.startMirrored(ctx, p.Instance, sockets, func() {
		if err := d.withMirrors(ctx, p.Instance, record); err != nil {
			d.log.Warn("failed to record the guest's writes, its replica will be compared in full", "instance", p.Instance, "err", err)
		}
	})
}

// domainRecord is recordOf for a disk of a domain.
func (d *Driver) domainRecord(ctx context.Context, p virt.CopyPair, which virt.DiskID) (r *writerecord.Record, path string, err error) {
	if path, err = d.DiskFile(ctx, p.Instance, which); err == nil {
		r, err = d.recordOf(ctx, p, which, path)
	}
	return r, path, err
}

// RecentWrites implements virt.WriteRecorder.
func (d *Driver) RecentWrites(ctx context.Context, p virt.CopyPair, which virt.DiskID) ([]virt.Extent, error) {
	r, _, err := d.domainRecord(ctx, p, which)
	if err != nil {
		return nil, err
	}
	return r.Ranges(true), nil
}

// FormerWrites implements virt.WriteRecorder.
func (d *Driver) FormerWrites(ctx context.Context, p virt.CopyPair, former virt.ReplicaDisk) ([]virt.Extent, error) {
	path, err := d.replicaPath(ctx, p.Instance, former)
	if err != nil {
		return nil, err
	}
	r, err := d.recordOf(ctx, p, former.ID, path)
	if err != nil {
		return nil, err
	}
	if why, err := disk.FindDamage(ctx, path, disk.Format(formatOf(former.ID)), 0); err != nil {
		return nil, err
	} else if why != "" { // The record says nothing about what the crash did to qcow2's tables.
		return nil, fmt.Errorf("%w: disk %s is damaged: %s", virt.ErrNotFound, former.ID, why)
	}
	return r.Ranges(true), nil
}

// Owe implements virt.WriteRecorder.
func (d *Driver) Owe(ctx context.Context, p virt.CopyPair, which virt.DiskID, regions []virt.Extent) error {
	r, _, err := d.domainRecord(ctx, p, which)
	if err != nil {
		return err
	}
	return r.MarkOlder(regions)
}

// FetchRecent implements virt.WriteRecorder. The copies differ only in writes that the guest has not
// flushed, so the disk stays consistent if this is interrupted.
func (d *Driver) FetchRecent(ctx context.Context, p virt.CopyPair, which virt.DiskID, replica net.Conn) error {
	return d.withMarked(ctx, p, which, true, func(local localDisk, marked []virt.Extent) error {
		return resync.Fetch(ctx, local, marked, replica)
	})
}

// SendOwed implements virt.WriteRecorder. It reads the file beside the guest's QEMU. What the file
// says about a block that the guest has not written since its start is always right.
func (d *Driver) SendOwed(ctx context.Context, p virt.CopyPair, which virt.DiskID, replica, differences net.Conn) error {
	return d.withMarked(ctx, p, which, false, func(local localDisk, owed []virt.Extent) error {
		return resync.Send(ctx, local, owed, replica, differences)
	})
}

// ReadOwed implements virt.WriteRecorder.
func (d *Driver) ReadOwed(ctx context.Context, p virt.CopyPair, which virt.DiskID) error {
	return d.withMarked(ctx, p, which, false, func(local localDisk, owed []virt.Extent) error { return resync.Read(ctx, local, owed) })
}

// withMarked calls f with a disk and its owed regions, or, if the guest is off, with the writable disk
// and all marked regions.
func (d *Driver) withMarked(ctx context.Context, p virt.CopyPair, which virt.DiskID, off bool, f func(localDisk, []virt.Extent) error) error {
	r, path, err := d.domainRecord(ctx, p, which)
	if err != nil {
		return err
	}
	args := unlocked(which, path, d.store.cacheOf(path))
	if off {
		args = []string{"--cache=writeback", "--image-opts", "--", fmt.Sprintf("driver=%s,%s", formatOf(which), nbd.FileOptions(path))}
		if err := r.Cover(writerecord.CoverSpan); err != nil {
			return err
		}
	}
	local, err := d.openLocal(ctx, which, path, args)
	if err != nil {
		return err
	}
	defer local.Close()
	if local.Size() != r.Size() {
		return fmt.Errorf("%w: disk %s does not have the size that its record says", virt.ErrNotFound, which)
	}
	return f(local, r.Ranges(off))
}
