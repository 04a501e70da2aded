package reconcile

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// overtaken lets the leader's withdrawal reach the log just before each claim.
type overtaken struct{ *cloud }

func (c overtaken) Propose(ctx context.Context, cmd cluster.Command) (cluster.Result, error) {
	for _, r := range cmd.Op.(*cluster.ReportInstances).Reports {
		if r.Claim {
			c.must(&cluster.WithdrawInstances{Node: here, Instances: []cluster.InstanceID{r.ID}})
		}
	}
	return c.cloud.Propose(ctx, cmd)
}

// A node has built a new server and loses the race for it. It never starts the guest, and removes the domain.
func TestLoop_DoesNotStartWhatWasWithdrawn(t *testing.T) {
	in(t, func(t *testing.T, w *world) {
		w.stop()
		loop := New(Config{Node: here, Cluster: overtaken{w.cloud}, Driver: w.sim, Images: w.images, Log: slog.New(slog.DiscardHandler)})
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		w.create(one, here)
		loop.Run(ctx)
		if got := w.instance(one); got.Node != "" || got.Times.Launched != 0 || w.power(one) != virt.PowerUnknown {
			t.Errorf("the instance is %s on %q, and its domain is %v", got.Status.VM, got.Node, w.power(one))
		}
	})
}

// An administrator resets a new server to active before its node has built it. The guest still starts.
func TestLoop_StartsAServerThatWasResetBeforeItsClaim(t *testing.T) {
	in(t, func(t *testing.T, w *world) {
		w.stop()
		w.create(one, here)
		w.must(&cluster.ResetInstance{ID: one, State: cluster.VMActive})
		w.runWith(w.sim)
		w.settle(time.Minute)
		if got := w.instance(one); got.Unclaimed() || got.Status.Power != cluster.PowerRunning || w.power(one) != virt.PowerRunning {
			t.Errorf("the instance is %+v, and its domain is %v", got.Status, w.power(one))
		}
	})
}
