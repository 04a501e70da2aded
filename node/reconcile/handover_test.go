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
		w.offered()
		w.made()
		way := w.detoured(&balky{Driver: w.sim})
		w.settle(time.Minute)
		if !has() {
			t.Fatal("the node has not tried again")
		}
		w.stop()
		w.must((<-way.held).Op)
		view, _ := w.Latest()
		if v, _ := view.Volume("v"); len(v.Attachments) == 0 {
			t.Fatalf("the guest has the volume, which is %s", v.Status)
		}
		w.works(time.Minute)
		if has() {
			t.Error("the guest keeps a volume that is being taken back")
		}
	})
}
