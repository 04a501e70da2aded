package reconcile

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/sim"
)

// balky is a hypervisor that refuses the first disk that it is given.
type balky struct {
	*sim.Driver
	refused atomic.Bool
}

func (b *balky) AttachDisk(ctx context.Context, id cluster.InstanceID, d virt.Disk) error {
	if !b.refused.Swap(true) {
		return errors.New("no slot")
	}
	return b.Driver.AttachDisk(ctx, id, d)
}

// A guest refuses a volume, and the node's word of that is held up on its way. The node tries again, with success; then the word arrives. As long as the guest has the
// volume, it is nobody else's.
func TestLoop_ALateRefusalFreesNoVolumeThatTheGuestHas(t *testing.T) {
	in(t, func(t *testing.T, w *world) {
		has := func() bool {
			h, _ := w.sim.Look(one)
			return h.Domain.Disks != ""
		}
		w.restart(&balky{Driver: w.sim}, attached{}, "boot-1", "boot-1")
		w.create(one, here)
		w.settle(5 * time.Second)
		w.must(&cluster.CreateVolume{Volume: cluster.Volume{ID: "v", Project: "p1", User: "u1", Name: "v", SizeGiB: 1, Type: cluster.DefaultVolumeType}})
		late := w.holdUp(cluster.KindReportVolumes)
		w.must(&cluster.AttachVolume{Volume: "v", Attachment: cluster.Attachment{ID: "a", Instance: one}})
		w.settle(time.Minute)
		if !has() {
			t.Fatal("the node has not tried again")
		}
		w.stop()
		w.must(<-late)
		view, _ := w.Latest()
		if v, _ := view.Volume("v"); len(v.Attachments) == 0 {
			t.Fatalf("the guest has the volume, which is %s", v.Status)
		}
		w.restart(w.sim, attached{}, "boot-1", "boot-1")
		w.settle(time.Minute)
		if has() {
			t.Error("the guest keeps a volume that is being taken back")
		}
	})
}

// holdUp has the next command of a kind get no answer, and gives it to the caller instead of the state.
func (c *cloud) holdUp(k cluster.Kind) <-chan cluster.Op {
	c.mu.Lock()
	defer c.mu.Unlock()
	held := make(chan cluster.Op, 1)
	c.swallows = func(op cluster.Op) bool {
		if op.Kind() != k {
			return false
		}
		c.swallows = nil
		held <- op
		return true
	}
	return held
}
