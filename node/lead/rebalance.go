package lead

import (
	"context"
	"maps"
	"time"

	"github.com/google/uuid"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/loop"
)

const (
	sampleEvery  = 30 * time.Second
	imbalanceFor = 5 * time.Minute  // before automatic rebalancing acts
	modelLife    = 10 * time.Minute // for which the same measurements guide a run
	stepEvery    = 2 * time.Second
)

// rebalancer measures the hosts and begins one move at a time, for one term of a leader.
//
// A run plans each move from the loads that were measured before its first, because a migration
// itself loads both of its hosts. What must outlast a term is in the state: an operator's request,
// and when each instance was last moved.
type rebalancer struct {
	*Config
	failed map[route]time.Time // when a move last failed on each route
}

// run is the loop. It returns when ctx ends.
func (r *rebalancer) run(ctx context.Context) {
	r.failed = map[route]time.Time{}
	var (
		sampled   time.Time
		seen      *imbalance
		suggested bool
	)
	for backoff.Sleep(ctx, stepEvery) {
		view, changed := r.Cluster.Latest()
		mode := view.Settings().Rebalance
		switch {
		case mode == "" && !view.Rebalancing(), view.Shutdown() != nil:
			seen = nil
			backoff.SleepOrWake(ctx, time.Hour, changed)
			continue
		case moving(view):
			continue
		case view.Rebalancing():
			if seen = nil; r.balance(ctx, newLoadModel().add(view, r.Measure(ctx)), (*cluster.View).Rebalancing) {
				r.propose(ctx, &cluster.ControlRebalancing{})
			}
			continue
		case time.Since(sampled) < sampleEvery:
			continue
		case time.Since(sampled) > imbalanceFor:
			seen = nil // Its samples are out of date.
		}
		sample := r.Measure(ctx)
		sampled = time.Now()
		now := newLoadModel().add(view, sample)
		next := r.plan(now, startGap)
		if next == nil {
			seen, suggested = nil, false
			continue
		}
		if seen == nil || !seen.lasts(view, now) {
			seen = &imbalance{first: next, model: newLoadModel()}
		}
		seen.model.add(view, sample)
		if seen.samples++; seen.samples <= int(imbalanceFor/sampleEvery) {
			continue
		}
		switch next = r.plan(seen.model, startGap); {
		case next == nil:
		case mode == cluster.RebalanceAuto:
			r.balance(ctx, seen.model, func(v *cluster.View) bool {
				return v.Settings().Rebalance == cluster.RebalanceAuto && !v.FailoverPaused() && v.ColdStart() == nil
			})
		case !suggested:
			suggested = r.propose(ctx, &cluster.ControlRebalancing{Suggestion: next})
		}
		seen = nil
	}
}

// imbalance is a difference between two hosts that consecutive samples have shown. It must be the same
// two hosts each time, because under noisy load some two differ in almost every sample.
type imbalance struct {
	first   *cluster.RebalanceMove // that its first sample called for
	model   *loadModel             // of all its samples
	samples int
}

// lasts reports whether the model of a new sample still shows the difference.
func (i *imbalance) lasts(view *cluster.View, now *loadModel) bool {
	if i.first.Kind != cluster.MoveServer {
		return true // Counts have no noise.
	}
	from, measured := now.shares(view, i.first.From)
	to, also := now.shares(view, i.first.To)
	return measured && also && max(from[cpu]-to[cpu], from[memory]-to[memory]) >= startGap
}

// plan returns the next move, or nil.
func (r *rebalancer) plan(model *loadModel, gap float64) *cluster.RebalanceMove {
	maps.DeleteFunc(r.failed, func(_ route, at time.Time) bool { return time.Since(at) > cluster.RebalanceCooldown })
	if moves := r.Chooser.planMoves(model, gap, r.failed, 1); len(moves) > 0 {
		return &moves[0]
	}
	return nil
}

// balance makes moves while they are wanted and the model is recent. It reports whether none is left.
func (r *rebalancer) balance(ctx context.Context, model *loadModel, wanted func(*cluster.View) bool) (done bool) {
	var last *cluster.RebalanceMove
	for began := time.Now(); ; {
		view, _ := r.Cluster.Latest()
		if !moving(view) {
			if last != nil && !arrived(view, last) {
				r.failed[route{last.From, last.To}] = time.Now()
			}
			if !wanted(view) || time.Since(began) > modelLife {
				return false
			}
			if last = r.plan(model, stopGap); last == nil {
				return true
			}
			r.propose(ctx, &cluster.Rebalance{Move: *last, Operation: cluster.OperationID(uuid.NewString())})
		}
		if !backoff.Sleep(ctx, stepEvery) {
			return false
		}
	}
}

func (r *rebalancer) propose(ctx context.Context, op cluster.Op) bool {
	err := loop.Propose(ctx, r.Cluster, op)
	if err != nil && !loop.Superseded(err) && ctx.Err() == nil {
		r.Log.Warn("failed to rebalance the cluster, will plan again", "err", err)
	}
	return err == nil
}

// arrived reports whether a move has had its effect.
func arrived(view *cluster.View, m *cluster.RebalanceMove) bool {
	switch m.Kind {
	case cluster.MoveRouter:
		r, ok := view.Router(cluster.RouterID(m.ID))
		return !ok || r.Node == m.To
	case cluster.MoveLoadBalancer:
		b, ok := view.LoadBalancer(cluster.LoadBalancerID(m.ID))
		return !ok || b.Node == m.To
	}
	in, ok := view.Instance(cluster.InstanceID(m.ID))
	return !ok || in.Node == m.To || m.Kind == cluster.MoveReplica && in.ReplicaOn(m.To) != nil
}

// moving reports whether rebalancing has to wait: for any migration or failover, for a roll, or for a
// replica that its own last move has left out of date.
func moving(view *cluster.View) bool {
	for in := range view.UnderWay() {
		// A failover that waits for capacity can wait for days.
		if in.OnItsWay() && (in.Op.Step != cluster.StepPlacing || !in.Op.Move.Auto) {
			return true
		}
	}
	for n := range view.Nodes() {
		if n.Roll != nil && n.Roll.Unfinished() {
			return true
		}
	}
	for in := range view.InstancesWithReplica() {
		if at := in.Mode.Rebalanced; at != 0 && isBuilding(in) && time.Since(at.Std()) < cluster.RebalanceCooldown {
			return true
		}
	}
	return view.Restored().Held()
}

// isBuilding reports whether an instance's replica, or the copy that is to replace it, is being built.
func isBuilding(in *cluster.Instance) bool {
	return in.Replica.State == cluster.ReplicaBuilding || in.Third != nil && in.Third.Third.Replaces
}
