package reconcile

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/sim"
)

// clearing is a hypervisor that takes 70 seconds to clear a guest's memory.
type clearing struct {
	*sim.Driver
	interrupted *atomic.Int32
}

func (d clearing) Start(ctx context.Context, id cluster.InstanceID) error {
	if !backoff.Sleep(ctx, 70*time.Second) {
		d.interrupted.Add(1)
		return virt.ErrUnavailable
	}
	return d.Driver.Start(ctx, id)
}

// An interrupted start would cost a replicated guest its replica.
func TestLoop_GivesALargeGuestTimeToStart(t *testing.T) {
	in(t, func(t *testing.T, w *world) {
		d := clearing{w.sim, &atomic.Int32{}}
		w.restart(d, nil, "boot-1", "boot-1")
		n, _ := w.Local().Node(here)
		n = n.Clone()
		n.Capacity.MemoryMiB = 1 << 20
		w.must(&cluster.UpdateNode{Node: *n})
		w.must(&cluster.CreateInstances{Request: "req-1", Project: "p1", User: "u1",
			Spec:  cluster.Spec{Image: "33333333-3333-4333-8333-333333333333", Flavor: cluster.Flavor{ID: "1", Name: "large", VCPUs: 1, MemoryMiB: 32 << 10, DiskGiB: 1}},
			Items: []cluster.NewInstance{{ID: one, Name: "db", Hostname: "db", Node: here, Explanation: &cluster.Explanation{Node: here}}}})
		w.settle(80 * time.Second)
		if w.power(one) != virt.PowerRunning || d.interrupted.Load() > 0 {
			t.Errorf("the guest is %v after %d interrupted starts", w.power(one), d.interrupted.Load())
		}
	})
}
