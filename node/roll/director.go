package roll

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/loop"
)

const (
	decideEvery = time.Second

	// settleTime is how long a state may last before it counts: a server that cannot leave, a replica
	// that is not being built, or a node that does not answer.
	settleTime = time.Minute

	// reportTime is how long a rebooted node takes to report on its pools and links. Until then the
	// state has the reports from before the reboot.
	reportTime = 30 * time.Second
)

// Director takes a roll from step to step. It serves one term of leadership.
type Director struct {
	Self    cluster.NodeID
	Cluster loop.Replica
	Silent  func(cluster.NodeID) bool
	Spare   func(cluster.NodeID) bool // reports whether the cluster keeps its quorum without a node

	// NoPlaceForCopy says why no other node can take an instance's replica, or returns "".
	NoPlaceForCopy func(*cluster.Instance) string

	decided  time.Time
	obstacle string
	since    time.Time // when the obstacle was first seen

	tried map[cluster.InstanceID]bool // the servers that were sent back to the present node
}

// Attend is a lead.Duty.
func (d *Director) Attend(ctx context.Context, view *cluster.View, attempt func(what string, do func() error)) {
	if time.Since(d.decided) < decideEvery {
		return
	}
	d.decided = time.Now()
	n := d.current(view)
	if n == nil || view.Shutdown() != nil || n.Roll.Fault != "" || n.Roll.Paused && !n.Roll.Active() || n.Roll.Paused && n.Roll.Step == cluster.RollDraining {
		d.obstacle = ""
		return
	}
	ready, obstacle := d.check(view, n)
	if n.Roll.Step != cluster.RollRecovering || d.tried == nil {
		d.tried = map[cluster.InstanceID]bool{}
	}
	if ready && n.Roll.Step == cluster.RollRecovering && n.Roll.Restores {
		var move *cluster.BeginMove
		if move, ready = d.nextReturn(view, n); move != nil {
			attempt("move a server back after a roll", func() error {
				err := loop.Propose(ctx, d.Cluster, move)
				d.tried[move.ID] = !loop.Unknown(err)
				return err
			})
		}
	}
	if obstacle != d.obstacle {
		d.obstacle, d.since = obstacle, time.Now()
	}
	op := &cluster.AdvanceRoll{Node: n.ID, ID: n.Roll.ID, From: n.Roll.Step, Attempt: n.Roll.Attempt}
	away := n.Roll.Step == cluster.RollRunning || n.Roll.Step == cluster.RollReturning
	switch {
	case ready:
		op.Outcome = outcomeOfStep(view, n)
	case obstacle != "" && time.Since(d.since) > settleTime:
		op.Fault = obstacle
	case away && time.Since(n.Roll.Since.Std()) > n.Roll.Timeout:
		op.Fault = fmt.Sprintf("The node is not back after %v.", n.Roll.Timeout)
		if problems := view.NewProblems(n); len(problems) > 0 && n.Roll.Step == cluster.RollReturning {
			op.Fault = cluster.OneLine(fmt.Sprintf("The node is not ready after %v: %s.", n.Roll.Timeout, strings.Join(problems, "; ")))
		}
	default:
		return
	}
	attempt("advance the roll", func() error {
		if err := hit(ctx, n.Roll, pointDecided); err != nil {
			return err
		}
		return loop.Propose(ctx, d.Cluster, op)
	})
}

// outcomeOfStep returns what the leader knows when a node's step is complete.
func outcomeOfStep(view *cluster.View, n *cluster.Node) *cluster.RollOutcome {
	o := &cluster.RollOutcome{}
	switch r := n.Roll; {
	case !r.Restores:
		return nil
	case r.Step == cluster.RollWaiting:
		if o.Problems = view.HostProblems(n); r.Reboot {
			o.Servers = runningOn(view, n.ID)
		}
	case r.Step == cluster.RollRecovering:
		o.Servers = away(view, n)
	}
	return o
}

// current returns the node whose turn it is or comes next, or nil. The leader comes last, which
// saves elections.
func (d *Director) current(view *cluster.View) (next *cluster.Node) {
	for n := range view.Nodes() {
		switch {
		case n.Roll.Active(), n.Roll.Unfinished() && (n.Roll.Fault != "" || n.Roll.Attempt > 0):
			return n
		case n.Roll.Unfinished() && (next == nil || next.ID == d.Self):
			next = n
		}
	}
	return next
}

// check reports whether a node's step is complete. An obstacle is a reason why it may never be.
func (d *Director) check(view *cluster.View, n *cluster.Node) (ready bool, obstacle string) {
	switch n.Roll.Step {
	case cluster.RollWaiting:
		obstacle = d.othersAway(view, n)
		return obstacle == "" && replicasRest(view, n.Roll), obstacle
	case cluster.RollDraining:
		empty, obstacle := drained(view, n)
		if empty {
			empty, obstacle = d.replicasLeft(view, n)
		}
		if obstacle == "" {
			obstacle = d.othersAway(view, n)
		}
		return empty && obstacle == "", obstacle
	case cluster.RollReturning:
		reported := !n.Roll.Reboot || !n.Roll.Restores || time.Since(n.Roll.Since.Std()) > min(reportTime, n.Roll.Timeout/2)
		return d.isUp(n) && reported && len(view.NewProblems(n)) == 0, ""
	case cluster.RollRecovering:
		obstacle = d.othersAway(view, n)
		return obstacle == "" && replicasRest(view, n.Roll), obstacle
	}
	return false, "" // The node reports the end of its hook.
}

func (d *Director) isUp(n *cluster.Node) bool {
	return !d.Silent(n.ID) && n.Lost == nil && (n.Witness || n.Host.Ready)
}

// othersAway says why the cluster cannot do without a node now.
func (d *Director) othersAway(view *cluster.View, next *cluster.Node) string {
	for n := range view.Nodes() {
		// A failed upgrade may have left a node in a state that only its repetition repairs.
		repeats := n.ID == next.ID && n.Roll.Step == cluster.RollWaiting && n.Roll.Attempt > 0
		if !d.isUp(n) && !repeats {
			return fmt.Sprintf("The node %s is down or not ready.", n.Name)
		}
	}
	if next.Roll.Reboot && !d.Spare(next.ID) {
		return fmt.Sprintf("The cluster would lose its quorum without the node %s.", next.Name)
	}
	return ""
}

// replicasRest reports whether no running server is about to get a current replica.
func replicasRest(view *cluster.View, r *cluster.NodeRoll) bool {
	for in := range view.InstancesLackingReplica() {
		building := in.Replica != nil && in.Replica.State == cluster.ReplicaBuilding && in.Status.Power == cluster.PowerRunning
		since := r.Since
		if in.Replica != nil {
			since = max(since, in.Replica.Since)
		}
		if building || view.MayPlaceReplica(in) && time.Since(since.Std()) < settleTime {
			return false
		}
	}
	return true
}

// replicasLeft reports whether a reboot of a node would take no running server's replica. If the roll leaves the
// replicas where they are, they must have caught up, so that the node has every write until it goes down.
func (d *Director) replicasLeft(view *cluster.View, n *cluster.Node) (left bool, obstacle string) {
	left = replicasRest(view, n.Roll)
	for in := range view.InstancesWithReplica() {
		if !n.Roll.MovesReplicas || !in.KeepsHostUp() || !view.CopyLeaves(in, n.ID) {
			continue
		}
		if left = false; in.OnItsWay() || in.Busy() {
			continue
		}
		if why := cmp.Or(view.CopyStays(in), d.NoPlaceForCopy(in)); why != "" {
			return false, fmt.Sprintf("The replica of the server %s cannot leave: %s.", in.Spec.Name, why)
		}
	}
	return left, ""
}

// drained reports whether a reboot of a node would interrupt no server.
func drained(view *cluster.View, n *cluster.Node) (empty bool, obstacle string) {
	if !n.Service.Draining {
		return false, "An operator has ended the node's drain. Drain it again, and resume."
	}
	empty = true
	for in := range view.InstancesOn(n.ID) {
		if !in.KeepsHostUp() {
			continue
		}
		empty = false
		kind, why := view.WayOut(in)
		if kind != "" {
			if why = view.CameBack(in.ID); view.MayDrainCold(in) {
				why = ""
			}
		}
		if why != "" && !in.OnItsWay() && !in.Busy() {
			return false, fmt.Sprintf("The server %s cannot leave: %s.", in.Spec.Name, why)
		}
	}
	for in := range view.UnderWay() {
		if m := in.Op.Move; m != nil && in.Op.Step != cluster.StepWaiting && (m.From == n.ID || m.To == n.ID) {
			empty = false
		}
	}
	return empty, ""
}
