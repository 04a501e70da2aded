package reconcile

import (
	"context"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/virt"
)

// turnEvery is how often a guest that may not start yet is considered again.
const turnEvery = 250 * time.Millisecond

// Power keeps guests off while their host or the cluster shuts down, and orders their starts after it.
type Power interface {
	// Pending reports whether a guest that is off waits for its start, and has not powered itself off.
	Pending(id cluster.InstanceID) bool

	// MayStart reports whether it is the guest's turn. If not, the guest is pending.
	MayStart(view *cluster.View, in *cluster.Instance) bool

	// BeginStart comes right before a start, whose result is given to finish. It returns false if a
	// shutdown has begun.
	BeginStart(in *cluster.Instance) (finish func(error), ok bool)
}

// untilItsTurn leaves out a start that has to wait, and every action after it.
func (l *Loop) untilItsTurn(view *cluster.View, in *cluster.Instance, actions []virt.Action) []virt.Action {
	start := slices.IndexFunc(actions, func(a virt.Action) bool { return a.Kind == virt.ActionStart })
	if start < 0 || in == nil || (l.Power == nil || l.Power.MayStart(view, in)) && !view.AwaitsTakeoverCheck(in) {
		return actions
	}
	now := time.Now()
	l.alarms[in.ID] = now.Add(turnEvery - now.Sub(l.surveyed)%turnEvery) // All that wait share a pass.
	return actions[:start]
}

// startUnlessShuttingDown starts the guest, unless a shutdown has begun since that was decided.
func (j *job) startUnlessShuttingDown(ctx context.Context, a virt.Action, o *outcome) error {
	if j.loop.Power == nil || a.Kind != virt.ActionStart {
		return j.switchOn(ctx, a, o)
	}
	finish, ok := j.loop.Power.BeginStart(j.in)
	if !ok {
		return errNotOurs
	}
	err := j.switchOn(ctx, a, o)
	finish(err)
	return err
}

// keepsPower reports whether the action would cut the power of a guest whose stop is to fail instead.
func (j *job) keepsPower(a virt.Action) bool {
	return a.Stop == virt.Destroy && a.Observed == virt.PowerRunning && j.in != nil &&
		j.in.KeepsPower() && j.in.MayDeclineStop()
}

// declineStop fails the action for which the guest was to shut down.
func (j *job) declineStop(ctx context.Context, o *outcome) error {
	j.loop.Log.Warn("guest did not shut down in time, leaving it running", "instance", j.id)
	if err := loop.Propose(ctx, j.loop.Cluster, &cluster.DeclineStop{Node: j.loop.Node, ID: j.id, Generation: j.in.Generation}); err != nil {
		return err
	}
	o.stopFailed = j.in.Wanted == cluster.WantOff
	return errNotOurs
}
