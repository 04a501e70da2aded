package sim

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// The operations of virt.DiskMover that can be made to fail.
const (
	OpCopyDisk    Op = "copy-disk"
	OpPivotDisk   Op = "pivot-disk"
	OpEndDiskMove Op = "end-disk-move"
)

var _ virt.DiskMover = (*Driver)(nil)

var errSwitching = fmt.Errorf("one of its disks is moving to another pool: %w", virt.ErrUnavailable)

// diskMove is the move of a disk. Its data is copied at the pivot.
type diskMove struct {
	ID    string      `json:"id"`
	Disk  virt.DiskID `json:"disk"`
	To    volume      `json:"to"`
	Bytes int64       `json:"bytes"`

	Mirrored bool `json:"mirrored,omitempty"` // until the guest goes off
	Pivoted  bool `json:"pivoted,omitempty"`
	Resume   bool `json:"resume,omitempty"`

	Replicated bool `json:"replicated,omitempty"` // the disk keeps its mirror until the pivot
	InSync     int  `json:"in_sync,omitempty"`
}

// CopyDisk implements virt.DiskMover. With a speed limit, it takes as long as a full disk would.
func (d *Driver) CopyDisk(ctx context.Context, id cluster.InstanceID, m virt.DiskMove) error {
	var kept bool
	var err error
	if m.Mirror != nil {
		if kept, err = m.Mirror.Restart(ctx, func(string) error { return nil }); err != nil {
			return err
		}
	}
	_, err = locked(d, OpCopyDisk, func() (none struct{}, err error) {
		r := d.records[id]
		switch {
		case !r.up():
			return none, virt.ErrNotRunning
		case r.Move.Pivoted || r.Move.ID != "" && r.Move.ID != m.ID:
			return none, errSwitching
		case m.To.RBD != nil:
			return none, fmt.Errorf("%w: a simulated guest cannot write to Ceph", virt.ErrUnsupported)
		}
		r.Move = diskMove{ID: m.ID, Disk: m.Disk, To: volumeOf(m.To), Bytes: m.Bytes, Mirrored: true}
		if r.Move.Replicated = kept; !r.Move.Replicated {
			r.unmirror(m.Disk)
		}
		d.diskChanged(id, m.Disk, "moved")
		return none, d.put(id, r)
	})
	if err == nil {
		err = m.Create(ctx, m.Bytes)
	}
	if err != nil {
		return answer(OpCopyDisk, id, false, err)
	}
	fault := d.nextFault(OpCopyDisk)
	if m.BytesPerSecond > 0 {
		fault.slow += time.Duration(m.Bytes/m.BytesPerSecond) * time.Second
	}
	return answer(OpCopyDisk, id, fault.lose, d.runSteps(ctx, OpCopyDisk, fault, func(percent int) error {
		m.Progress(m.Bytes*int64(percent)/100, m.Bytes)
		return nil
	}))
}

// PivotDisk implements virt.DiskMover.
func (d *Driver) PivotDisk(ctx context.Context, id cluster.InstanceID) error {
	release, err := d.holdWrites(ctx, id)
	if err != nil {
		return err
	}
	defer release()
	inSync := false
	if d.moveOf(id).Replicated {
		if inSync, err = d.CatchUp(ctx, id); err != nil {
			return err
		}
	}
	return d.change(ctx, OpPivotDisk, id, func(r *record, now time.Time) (bool, error) {
		switch {
		case !r.Move.Mirrored || !r.up():
			return false, virt.ErrNotRunning
		case r.Frozen:
			return false, virt.ErrFrozen
		case r.Move.Pivoted:
			return false, nil
		}
		r.Move.Pivoted, r.Move.Resume, r.NeedsBuild = true, r.Power == virt.PowerRunning, true
		if r.Move.Replicated {
			if inSync {
				r.Move.InSync = len(r.Mirrors)
			}
			r.Mirrors = nil
		}
		if r.Move.Resume {
			r.Power = virt.PowerPaused
			r.halt(now)
		}
		return true, d.pivot(id, &r.Storage, r.Move)
	})
}

// MirrorsInSync implements virt.MirroredMover.
func (d *Driver) MirrorsInSync(id cluster.InstanceID) int { return d.moveOf(id).InSync }

func (d *Driver) moveOf(id cluster.InstanceID) diskMove {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.records[id].Move
}

// pivot writes a disk's data to its target, which takes its place.
func (d *Driver) pivot(id cluster.InstanceID, s *storage, m diskMove) error {
	s.Volumes = slices.Clone(s.Volumes)
	if i := s.volume(m.Disk); i >= 0 {
		info, statErr := os.Stat(s.Volumes[i].Path)
		data, err := d.pack(id, m.Disk, s.Volumes[i].Path)
		if err != nil || statErr != nil {
			return errors.Join(err, statErr)
		}
		s.Volumes[i].Path, s.Volumes[i].Remote = m.To.Path, m.To.Remote
		return errors.Join(os.Truncate(m.To.Path, 0), os.Truncate(m.To.Path, info.Size()), unpack(m.To.Path, data))
	}
	f := s.own(m.Disk)
	if f == nil {
		return fmt.Errorf("disk %s: %w", m.Disk, virt.ErrNotFound)
	}
	data, err := d.packOwn(id, f)
	if err != nil {
		return err
	}
	m.To.Boot, f.Detached = m.Disk == virt.DiskRoot, true
	s.Volumes = append(s.Volumes, m.To)
	return unpack(m.To.Path, data)
}

// EndDiskMove implements virt.DiskMover.
func (d *Driver) EndDiskMove(ctx context.Context, id cluster.InstanceID, switched bool) error {
	return d.do(ctx, OpEndDiskMove, func() error {
		r := d.records[id]
		switch m := r.Move; {
		case m.ID == "":
			return nil
		case r.Frozen:
			return virt.ErrFrozen
		case r.up() && m.Pivoted && !switched:
			r.powerOff("destroyed", d.cfg.Now())
		case r.up() && m.Resume:
			r.Power = virt.PowerRunning
			r.goOn(d.cfg.Now())
		}
		r.Move = diskMove{}
		return d.put(id, r)
	})
}

// DiskMoves implements virt.DiskMover.
func (d *Driver) DiskMoves(context.Context) (map[cluster.InstanceID]string, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	moves := map[cluster.InstanceID]string{}
	for id, r := range d.records {
		if r.Move.ID != "" {
			moves[id] = r.Move.ID
		}
	}
	return moves, nil
}

// RemoveMovedDisk implements virt.DiskMover.
func (d *Driver) RemoveMovedDisk(ctx context.Context, id cluster.InstanceID, epoch uint64, disk virt.DiskID) error {
	return d.do(ctx, OpRemoveDisks, func() error {
		r := d.records[id]
		i := r.Storage.index(epoch, disk)
		if i < 0 {
			return nil
		}
		r.Storage.Files = slices.Delete(slices.Clone(r.Storage.Files), i, i+1)
		return d.put(id, r)
	})
}

// checkMove refuses the operations that PivotDisk rules out.
func (r *record) checkMove(op Op) error {
	if r.Move.Pivoted && slices.Contains([]Op{OpStart, OpPause, OpUnpause, OpSave, OpBuild}, op) ||
		op == OpStart && r.NeedsBuild && !r.up() && !r.Saved {
		return errSwitching
	}
	return nil
}

// withMove adjusts a domain's description as virt.DiskMover requires.
func (r *record) withMove(d virt.Domain) virt.Domain {
	if r.Move.Resume && r.up() {
		d.Power = virt.PowerRunning
	} else if r.NeedsBuild && !r.up() && !r.Saved {
		d.Stamp.Generation = 0
	}
	return d
}
