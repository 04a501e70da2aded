package operate

import (
	"context"
	"errors"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/virt"
)

const (
	slotsEvery      = 500 * time.Millisecond // how often changed instances are looked for
	slotsAgainAfter = 5 * time.Minute        // a domain can also change without a report
)

// slotCheck is a comparison of an instance's recorded slots with its domain.
type slotCheck struct {
	revisions uint64 // the sum of those of the instance and its volumes
	at        time.Time
}

// reportSlots records where the devices of this node's domains are, until ctx ends.
func (l *Loop) reportSlots(ctx context.Context, driver virt.SlotReporter) {
	var checked map[cluster.InstanceID]slotCheck
	for wait := slotsEvery; backoff.SleepOrWake(ctx, wait, nil); {
		view, _ := l.Cluster.Latest()
		if n, ok := view.Node(l.Node); !ok || !n.Host.Ready {
			continue
		}
		var failure error
		next := make(map[cluster.InstanceID]slotCheck, len(checked))
		for in := range view.InstancesOn(l.Node) {
			now := slotCheck{in.Revision, time.Now()}
			for v := range view.VolumesOf(in.ID) {
				now.revisions += v.Revision
			}
			if last := checked[in.ID]; last.revisions == now.revisions && now.at.Sub(last.at) < slotsAgainAfter {
				next[in.ID] = last
			} else if err := l.recordSlots(ctx, view, in, driver); err == nil {
				next[in.ID] = now
			} else {
				failure = err
			}
		}
		if checked, wait = next, slotsEvery; failure != nil && ctx.Err() == nil {
			l.Log.Warn("failed to record the slots of a guest's devices, will retry", "err", failure)
			wait = pinEvery
		}
	}
}

func (l *Loop) recordSlots(ctx context.Context, view *cluster.View, in *cluster.Instance, driver virt.SlotReporter) error {
	if in.Wanted == cluster.WantDeleted || in.Op != nil && in.Op.Kind == cluster.OpLive {
		return nil // A live migration takes the addresses along.
	}
	ctx, cancel := context.WithTimeout(ctx, describeFor)
	defer cancel()
	slots, stamp, err := driver.Slots(ctx, in.ID)
	if errors.Is(err, virt.ErrNotFound) {
		return nil
	}
	if err != nil || stamp.Epoch != in.Epoch || slots == "" || slots == in.Platform.Slots {
		return err
	}
	for _, id := range in.Ports {
		if p, ok := view.Port(id); ok && virt.NICSlot(slots, p.MAC) == "" && virt.NICSlot(in.Platform.Slots, p.MAC) != "" {
			return nil // The NIC is being replaced, and needs its recorded slot.
		}
	}
	return loop.Propose(ctx, l.Cluster, &cluster.RecordSlots{ID: in.ID, Node: l.Node, Epoch: in.Epoch, Slots: slots})
}
