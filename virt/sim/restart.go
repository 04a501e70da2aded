package sim

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// farewellWithin is how long a mirror that is over may take to say so, and startedPoll how often it is looked whether the mirrors of a guest that is being started are in place.
const (
	farewellWithin = time.Second
	startedPoll    = 10 * time.Millisecond
)

var farewell = diskWrite{Farewell: true}

// Farewell reports whether a mirror disconnected cleanly.
func (d *Driver) Farewell(last []byte) bool {
	text, err := json.Marshal(farewell)
	return err == nil && bytes.Equal(bytes.TrimSpace(last), text)
}

// Backlog follows a mirror, which sends one write at a time.
func (d *Driver) Backlog() virt.Backlog { return virt.Lockstep{} }

// takeLeave says farewell at the end of a mirror, if the guest has ended, and the other side has what is on the disk.
func (d *Driver) takeLeave(m *mirror, s *stream) {
	select {
	case <-m.quit:
	default:
		return
	}
	now, err := d.content(m, true)
	if err != nil {
		return
	}
	d.mu.Lock()
	equal := m.has != nil && m.has.same(&now)
	d.mu.Unlock()
	if equal {
		_ = s.out.Encode(farewell) // or nobody hears it
	}
}

// Marks gives the marks of some of a domain's disks. No write fails here.
func (d *Driver) Marks(ctx context.Context, id cluster.InstanceID, disks []virt.DiskID) (map[virt.DiskID]virt.DiskMark, error) {
	return act(ctx, d, OpMirrored, func() (map[virt.DiskID]virt.DiskMark, error) {
		r := d.records[id]
		marks := map[virt.DiskID]virt.DiskMark{}
		for _, disk := range disks {
			if f := r.Storage.own(disk); f != nil {
				marks[disk] = virt.DiskMark{File: fmt.Sprint(f.Epoch), Size: f.Bytes + int64(f.Notes.Boots+len(f.Notes.Text))}
				continue
			}
			i := r.Storage.volume(disk)
			if i < 0 {
				return nil, fmt.Errorf("inspect disk %s of %s: %w", disk, id, virt.ErrNotFound)
			}
			at, err := os.Stat(r.Storage.Volumes[i].Path)
			if err != nil {
				return nil, fmt.Errorf("inspect disk %s of %s: %w", disk, id, err)
			}
			marks[disk] = virt.DiskMark{File: r.Storage.Volumes[i].Path, Size: at.Size(), Changed: at.ModTime()}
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
	if _, err := d.Mirrored(ctx, id); !errors.Is(err, virt.ErrNotRunning) {
		return fmt.Errorf("start %s with its mirrors: %w", id, errors.Join(err, errors.New("the guest may already be running")))
	}
	d.mu.Lock()
	restores := d.records[id].Saved
	d.mu.Unlock()
	err := d.start(ctx, id, true)
	if err == nil {
		err = d.Mirror(ctx, id, sockets)
	}
	for all := false; err == nil && !all; {
		if all, err = d.CatchUp(ctx, id); err == nil && !all {
			select {
			case <-ctx.Done():
				err = ctx.Err()
			case <-time.After(startedPoll):
			}
		}
	}
	if err == nil {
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
