package sim

import (
	"context"
	"fmt"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// change makes one call that changes a domain that is built. f changes a copy of its record and tells whether
// there is anything to keep.
func (d *Driver) change(ctx context.Context, op Op, id cluster.InstanceID, f func(r *record, now time.Time) (bool, error)) error {
	return d.do(ctx, op, func() error {
		r, ok := d.records[id]
		if !ok || !r.Defined {
			return fmt.Errorf("%s %s: %w", op, id, virt.ErrNotFound)
		}
		if err := r.checkMove(op); err != nil {
			return fmt.Errorf("%s %s: %w", op, id, err)
		}
		keep, err := f(&r, d.cfg.Now())
		if err != nil {
			return fmt.Errorf("%s %s: %w", op, id, err)
		}
		if !keep {
			return nil
		}
		return d.put(id, r)
	})
}

// Start powers the domain on. The guest takes Config.Boot to boot, or resumes immediately from
// saved memory.
func (d *Driver) Start(ctx context.Context, id cluster.InstanceID) error {
	return d.start(ctx, id, false)
}

// start powers a domain on, with its guest standing still if that is wanted.
func (d *Driver) start(ctx context.Context, id cluster.InstanceID, paused bool) error {
	return d.change(ctx, OpStart, id, func(r *record, now time.Time) (bool, error) {
		switch {
		case r.up() && paused:
			return false, errIsOn
		case r.up():
			return false, nil
		case r.Power != virt.PowerOff:
			return false, fmt.Errorf("it is %s, not off", powerName(r.Power))
		}
		if err := d.checkDevices(r); err != nil {
			return false, err
		}
		if err := d.beforeStart(id, r); err != nil {
			return false, err
		}
		if r.Saved {
			r.Power, r.Reason, r.Saved = virt.PowerRunning, "restored", false
			r.goOn(now)
			r.say(now, "sim: resumed from saved memory, boot %d", r.lastBoot().Count)
		} else {
			r.powerOn(now)
			r.Platform.Running = d.bootPlatform(r.Platform.Defined)
		}
		if f := d.faults[OpStart]; f != nil && f.GuestCrash > 0 {
			r.plan(now, f.GuestCrash, virt.PowerCrashed, "panicked")
		}
		if paused {
			r.Power, r.Reason = virt.PowerPaused, startedPaused
			r.halt(now)
		}
		return true, nil
	})
}

// Stop powers the domain off, at once or, for virt.Shutdown, after Config.Shutdown.
func (d *Driver) Stop(ctx context.Context, id cluster.InstanceID, how virt.StopMode) error {
	return d.change(ctx, OpStop, id, func(r *record, now time.Time) (bool, error) {
		switch {
		case how == virt.Destroy && r.Saved:
			r.end(virt.PowerOff, "saved memory was dropped", now)
		case r.Power == virt.PowerOff:
			return false, nil
		case how == virt.Destroy:
			r.powerOff("destroyed", now)
		case r.Power != virt.PowerRunning || d.cfg.Shutdown < 0 || !r.Due.IsZero():
			return false, nil // the guest does not hear the button, ignores it, or was told already
		default:
			r.plan(now, d.cfg.Shutdown, virt.PowerOff, "shutdown")
		}
		return true, nil
	})
}

// Pause halts the guest's processors.
func (d *Driver) Pause(ctx context.Context, id cluster.InstanceID) error {
	return d.change(ctx, OpPause, id, func(r *record, now time.Time) (bool, error) {
		switch r.Power {
		case virt.PowerPaused:
			return false, nil
		case virt.PowerRunning:
			r.Power, r.Reason = virt.PowerPaused, "user"
			r.halt(now)
			return true, nil
		}
		return false, fmt.Errorf("it is %s: %w", powerName(r.Power), virt.ErrNotRunning)
	})
}

// Unpause resumes a paused guest.
func (d *Driver) Unpause(ctx context.Context, id cluster.InstanceID) error {
	return d.change(ctx, OpUnpause, id, func(r *record, now time.Time) (bool, error) {
		if r.Power == virt.PowerRunning {
			return false, nil
		}
		return r.unpause(now)
	})
}

func (r *record) unpause(now time.Time) (bool, error) {
	if r.Power != virt.PowerPaused || r.Torn {
		return false, fmt.Errorf("it is %s: %w", powerName(r.Power), virt.ErrNotRunning)
	}
	r.Power, r.Reason, r.Leaving = virt.PowerRunning, "unpaused", virt.PowerUnknown
	r.goOn(now)
	r.say(now, "sim: unpaused")
	return true, nil
}

// Save keeps the guest's memory in the record and powers the domain off.
func (d *Driver) Save(ctx context.Context, id cluster.InstanceID) error {
	return d.change(ctx, OpSave, id, func(r *record, now time.Time) (bool, error) {
		switch {
		case r.Saved:
			return false, nil
		case !r.up():
			return false, fmt.Errorf("it is %s: %w", powerName(r.Power), virt.ErrNotRunning)
		}
		r.say(now, "sim: memory saved")
		r.halt(now)
		r.Power, r.Reason, r.Saved = virt.PowerOff, "saved", true
		r.Mirrors = nil
		return true, nil
	})
}

// Stamp replaces the stamp of a domain, and changes nothing else.
func (d *Driver) Stamp(ctx context.Context, s virt.Stamp) error {
	return d.change(ctx, OpStamp, s.Instance, func(r *record, _ time.Time) (bool, error) {
		if r.Stamp.Cluster != s.Cluster {
			return false, fmt.Errorf("the domain does not belong to this cluster")
		}
		changed := r.Stamp != s
		r.Stamp = s
		return changed, nil
	})
}

// Remove powers the domain off and forgets its definition.
func (d *Driver) Remove(ctx context.Context, id cluster.InstanceID) error {
	return d.do(ctx, OpRemove, func() error {
		r, ok := d.records[id]
		if !ok || !r.Defined && r.Arriving == nil {
			return nil
		}
		r.powerOff("destroyed", d.cfg.Now())
		r.Arriving, r.Torn, r.Failed = nil, false, false
		r.Defined, r.Storage.Volumes, r.NICs = false, nil, nil
		return d.put(id, r)
	})
}

// RemoveDisks forgets disks that no defined domain uses, and with the last ones the console.
func (d *Driver) RemoveDisks(ctx context.Context, id cluster.InstanceID, through, keep uint64) error {
	return d.do(ctx, OpRemoveDisks, func() error {
		r, ok := d.records[id]
		if !ok {
			return nil
		}
		left, used := r.Storage.without(through, keep)
		switch {
		case r.Defined && used:
			return fmt.Errorf("remove disks of %s: its domain is still defined and uses them", id)
		case len(left.Files) == 0 && !r.Defined:
			return d.drop(id)
		case len(left.Files) == len(r.Storage.Files):
			return nil
		}
		r.Storage = left
		return d.put(id, r)
	})
}
