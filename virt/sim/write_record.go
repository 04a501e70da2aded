package sim

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/resync"
	"github.com/kilonova/kilonova/virt/writerecord"
)

const (
	recordsDir = "recent-writes"
	coverSpan  = 2 * time.Second // a record covers its disk for so long after a write
)

var _ virt.WriteRecorder = (*Driver)(nil)

// openRecords starts with what the files of the records have, as a new process does.
func (g *guestDisks) openRecords() {
	g.recent = writerecord.NewStore(filepath.Join(g.dir, recordsDir), func() string { return "" }, slog.New(slog.DiscardHandler))
}

// markWrite is called before a write to a mirrored disk. The lock is held.
func (d *Driver) markWrite(id cluster.InstanceID, disk virt.DiskID, e virt.Extent) error {
	name := writerecord.NameOf(id, disk)
	if r, err := d.recent.Get(name); err == nil {
		_ = r.Cover(coverSpan) // An error makes the record fail its check.
	}
	return d.recent.Mark(name, e.Offset, e.Length)
}

// SweepRecords implements virt.WriteRecorder.
func (d *Driver) SweepRecords(_ context.Context, keep func(cluster.InstanceID) bool) error {
	d.mu.Lock()
	records := d.recent
	d.mu.Unlock()
	return records.Sweep(keep)
}

// StopRecording implements virt.WriteRecorder.
func (d *Driver) StopRecording(ctx context.Context, id cluster.InstanceID) error {
	return d.do(ctx, OpMirror, func() error {
		if r := d.records[id]; !r.up() {
			return virt.ErrNotRunning
		}
		return d.recent.RemoveAll(id)
	})
}

// RecordWrites implements virt.WriteRecorder.
func (d *Driver) RecordWrites(ctx context.Context, p virt.CopyPair, disks []virt.DiskID) error {
	return d.do(ctx, OpMirror, func() error {
		due := slices.DeleteFunc(slices.Clone(disks), func(disk virt.DiskID) bool {
			r, err := d.recent.Get(writerecord.NameOf(p.Instance, disk))
			return err == nil && !r.Activity().CheckpointDue()
		})
		switch r := d.records[p.Instance]; {
		case len(due) == 0:
			return nil
		case !r.up():
			return virt.ErrNotRunning
		case !r.executes() || d.jobs[p.Instance] != nil:
			return fmt.Errorf("%w: the guest is paused or being migrated", virt.ErrUnavailable)
		}
		records, err := d.ageRecords(p, due)
		if err == nil {
			err = d.awaitInSync(ctx, p.Instance, due)
		}
		if err != nil {
			return err
		}
		for _, r := range records {
			r.ClearOlder()
			err = errors.Join(err, r.Complete())
		}
		return err
	})
}

// ageRecords gives disks records if they have none. The marks so far become older ones. The lock is held.
func (d *Driver) ageRecords(p virt.CopyPair, disks []virt.DiskID) (map[virt.DiskID]*writerecord.Record, error) {
	records, s := map[virt.DiskID]*writerecord.Record{}, d.records[p.Instance].Storage
	for _, disk := range disks {
		o := d.open[p.Instance][disk]
		if i := s.volume(disk); i >= 0 && s.Volumes[i].Encrypted {
			return nil, fmt.Errorf("%w: disk %s is encrypted", virt.ErrUnsupported, disk)
		} else if o == nil || d.mirrors[p.Instance][disk] == nil {
			return nil, fmt.Errorf("%w: disk %s is not mirrored", virt.ErrUnavailable, disk)
		}
		mark, err := markOf(o.path)
		if err == nil && isFuture(mark.Written) {
			mark.Written = time.Now()
			err = os.Chtimes(o.path, time.Time{}, mark.Written)
		}
		if err = errors.Join(err, os.MkdirAll(filepath.Join(d.dir, recordsDir), 0o700)); err != nil {
			return nil, err
		}
		r, err := d.recent.Find(p, disk, mark)
		if err != nil {
			if r, err = d.recent.Create(writerecord.NameOf(p.Instance, disk), writerecord.Label(p, disk, mark), mark.Size); err != nil {
				return nil, err
			}
		}
		r.Age()
		r.SetWritten(mark.Written)
		records[disk] = r
	}
	return records, nil
}

// StartRecorded implements virt.WriteRecorder.
func (d *Driver) StartRecorded(ctx context.Context, p virt.CopyPair, sockets map[virt.DiskID]string, owed map[virt.DiskID][]virt.Extent) error {
	return d.startMirrored(ctx, p.Instance, sockets, func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		records, _ := d.ageRecords(p, slices.Sorted(maps.Keys(sockets))) // Without a complete one, the replica is compared in full.
		for disk, r := range records {
			if d.records[p.Instance].Power == virt.PowerPaused && r.MarkOlder(owed[disk]) == nil {
				_ = r.Complete()
			}
		}
	})
}

// findRecord returns the record of a disk in a file, if it can be trusted. The lock is held.
func (d *Driver) findRecord(p virt.CopyPair, disk virt.DiskID, path string) (*writerecord.Record, error) {
	mark, err := markOf(path)
	if err != nil {
		return nil, fmt.Errorf("recent writes to disk %s: %w: %w", disk, virt.ErrNotFound, err)
	}
	return d.recent.Find(p, disk, mark)
}

// domainRecord is findRecord for a disk of a domain. It takes the lock.
func (d *Driver) domainRecord(ctx context.Context, p virt.CopyPair, disk virt.DiskID) (*writerecord.Record, error) {
	return act(ctx, d, OpMirrored, func() (*writerecord.Record, error) {
		path, err := d.domainFile(p.Instance, disk)
		if err != nil {
			return nil, err
		}
		return d.findRecord(p, disk, path)
	})
}

// RecentWrites implements virt.WriteRecorder.
func (d *Driver) RecentWrites(ctx context.Context, p virt.CopyPair, disk virt.DiskID) ([]virt.Extent, error) {
	r, err := d.domainRecord(ctx, p, disk)
	if err != nil {
		return nil, err
	}
	return r.Ranges(true), nil
}

// FormerWrites implements virt.WriteRecorder.
func (d *Driver) FormerWrites(ctx context.Context, p virt.CopyPair, former virt.ReplicaDisk) ([]virt.Extent, error) {
	return act(ctx, d, OpMirrored, func() ([]virt.Extent, error) {
		path, err := d.replicaFile(p.Instance, former)
		if err != nil {
			return nil, err
		}
		r, err := d.findRecord(p, former.ID, path)
		if err != nil {
			return nil, err
		}
		return r.Ranges(true), nil
	})
}

// Owe implements virt.WriteRecorder.
func (d *Driver) Owe(ctx context.Context, p virt.CopyPair, disk virt.DiskID, regions []virt.Extent) error {
	r, err := d.domainRecord(ctx, p, disk)
	if err != nil {
		return err
	}
	return r.MarkOlder(regions)
}

// FetchRecent implements virt.WriteRecorder.
func (d *Driver) FetchRecent(ctx context.Context, p virt.CopyPair, disk virt.DiskID, replica net.Conn) error {
	return d.withMarked(ctx, p, disk, true, func(local *device, marked []virt.Extent) error {
		return resync.Fetch(ctx, local, marked, inTurns(replica))
	})
}

// SendOwed implements virt.WriteRecorder.
func (d *Driver) SendOwed(ctx context.Context, p virt.CopyPair, disk virt.DiskID, replica, differences net.Conn) error {
	return d.withMarked(ctx, p, disk, false, func(local *device, owed []virt.Extent) error {
		return resync.Send(ctx, local, owed, inTurns(replica), differences)
	})
}

// ReadOwed implements virt.WriteRecorder.
func (d *Driver) ReadOwed(ctx context.Context, p virt.CopyPair, disk virt.DiskID) error {
	return d.withMarked(ctx, p, disk, false, func(local *device, owed []virt.Extent) error { return resync.Read(ctx, local, owed) })
}

// withMarked calls f with a disk and its owed regions, or, if the guest is off, with the writable disk
// and all marked regions.
func (d *Driver) withMarked(ctx context.Context, p virt.CopyPair, disk virt.DiskID, off bool, f func(*device, []virt.Extent) error) error {
	r, err := d.domainRecord(ctx, p, disk)
	if err != nil {
		return err
	}
	flag := os.O_RDONLY
	if h, _ := d.Look(p.Instance); off && (h.Domain.Power == virt.PowerRunning || h.Domain.Power == virt.PowerPaused) {
		return fmt.Errorf("write to disk %s: %w", disk, errIsOn)
	} else if off {
		if flag, err = os.O_RDWR, r.Cover(writerecord.CoverSpan); err != nil {
			return err
		}
	}
	local, err := d.openDomainDisk(ctx, p.Instance, disk, flag)
	if err != nil {
		return err
	}
	defer local.Close()
	if local.Size() != r.Size() {
		return fmt.Errorf("%w: disk %s does not have the size that its record says", virt.ErrNotFound, disk)
	}
	return f(local, r.Ranges(off))
}
