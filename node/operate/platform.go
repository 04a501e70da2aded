package operate

import (
	"context"
	"errors"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/virt"
)

const (
	pinEvery    = 10 * time.Second // how often instances without a machine type are looked for
	pinsAtOnce  = 256              // in one command
	describeFor = 10 * time.Second // limit of one description; the leader waits for it
)

// reportPlatforms tells the cluster on which platforms this node's guests run, until ctx ends: what
// a guest needs whose live migration waits for a destination, and machine types that are not pinned.
func (l *Loop) reportPlatforms(ctx context.Context, driver virt.PlatformReporter) {
	pins := time.NewTicker(pinEvery)
	defer pins.Stop()
	for {
		view, changed := l.Cluster.Latest()
		var retry <-chan time.Time
		if err := l.describeGuests(ctx, view, driver); err != nil && ctx.Err() == nil {
			l.Log.Warn("failed to describe guest for its live migration, will retry", "err", err)
			changed, retry = nil, time.After(retryAfter)
		}
		select {
		case <-changed:
		case <-retry:
		case <-pins.C:
			if err := l.pinMachineTypes(ctx, view, driver); err != nil && ctx.Err() == nil {
				l.Log.Warn("failed to record machine types of instances, will retry", "err", err)
			}
		case <-ctx.Done():
			return
		}
	}
}

func (l *Loop) describeGuests(ctx context.Context, view *cluster.View, driver virt.PlatformReporter) error {
	var errs []error
	for in := range view.UnderWay() {
		if in.Node == l.Node && view.AwaitsDescription(in) {
			errs = append(errs, l.describeGuest(ctx, in, driver))
		}
	}
	return errors.Join(errs...)
}

func (l *Loop) describeGuest(ctx context.Context, in *cluster.Instance, driver virt.PlatformReporter) error {
	ctx, cancel := context.WithTimeout(ctx, describeFor)
	defer cancel()
	guest, err := driver.GuestPlatform(ctx, in.ID)
	// A guest that is gone gets an empty description, so that its migration goes on and fails for that reason.
	if err != nil && !errors.Is(err, virt.ErrNotRunning) && !errors.Is(err, virt.ErrNotFound) {
		return err
	}
	op := &cluster.DescribeGuest{ID: in.ID, Operation: in.Op.ID, Guest: guest}
	return loop.Propose(ctx, l.Cluster, op)
}

// pinMachineTypes records the machine type of each domain whose instance has none that this node
// has: it is from an earlier release, was rebuilt, or failed over from a node with a newer QEMU.
func (l *Loop) pinMachineTypes(ctx context.Context, view *cluster.View, driver virt.PlatformReporter) error {
	n, ok := view.Node(l.Node)
	if !ok || !n.Host.Ready || !n.Host.Platform.Known() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, describeFor)
	defer cancel()
	op := &cluster.PinMachineTypes{Node: l.Node}
	for in := range view.InstancesOn(l.Node) {
		if in.Op != nil || in.Wanted == cluster.WantDeleted || n.Host.Platform.Machines.Has(in.MachineType()) {
			continue
		}
		machine, stamp, err := driver.MachineType(ctx, in.ID)
		if errors.Is(err, virt.ErrUnavailable) {
			return err
		}
		// Any other error says that the instance has no domain of its own here yet.
		if err == nil && stamp.Epoch == in.Epoch && machine != "" && machine != in.MachineType() {
			op.Pins = append(op.Pins, cluster.MachineTypePin{ID: in.ID, Epoch: in.Epoch, Machine: machine})
		}
		if len(op.Pins) == pinsAtOnce {
			break
		}
	}
	if len(op.Pins) == 0 {
		return nil
	}
	return loop.Propose(ctx, l.Cluster, op)
}
