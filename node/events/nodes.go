package events

import (
	"context"
	"math"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/loop"
)

const (
	actionNodeDown = "node.down"
	actionNodeUp   = "node.up"

	// watchEvery is how often the leader compares gossip with the log.
	watchEvery = time.Second
)

// WatchNodes records when nodes stop and resume answering, until ctx ends. Run it on the leader.
// alive says for each node whether it answers, and omits the nodes of which that is not known yet.
// The log itself tells a new leader what its predecessors have recorded.
func WatchNodes(ctx context.Context, c loop.Replica, alive func() map[cluster.NodeID]bool) {
	var down map[cluster.NodeID]bool
	for backoff.Sleep(ctx, watchEvery) {
		view, _ := c.Latest()
		if down == nil {
			down = recordedAsDown(view)
		}
		changes := livenessChanges(view, down, alive())
		if len(changes) == 0 {
			continue
		}
		// Whatever the outcome, the next round reads it from the log and repeats what is missing.
		_ = loop.Propose(ctx, c, &cluster.RecordEvents{Events: changes})
		down = nil
	}
}

// recordedAsDown says for each node whether the newest of its events node.down and node.up is the former.
func recordedAsDown(view *cluster.View) map[cluster.NodeID]bool {
	down := map[cluster.NodeID]bool{}
	for e := range view.EventsBefore("", math.MaxUint64) {
		if e.Action != actionNodeDown && e.Action != actionNodeUp {
			continue
		}
		if _, newer := down[cluster.NodeID(e.Object)]; !newer {
			down[cluster.NodeID(e.Object)] = e.Action == actionNodeDown
		}
	}
	return down
}

func livenessChanges(view *cluster.View, down, alive map[cluster.NodeID]bool) []cluster.ReportedEvent {
	var changes []cluster.ReportedEvent
	for n := range view.Nodes() {
		up, known := alive[n.ID]
		if !known || up != down[n.ID] || len(changes) == cluster.MaxReportedEvents {
			continue
		}
		if restarts := n.Roll.Active() && n.Roll.Fault == "" && n.Roll.Step == cluster.RollRunning && n.Lost == nil; !up && (restarts || n.ExpectedAway()) {
			continue // If it does not return, the roll stops, and the event follows.
		}
		e := cluster.ReportedEvent{Audit: cluster.Audit{Action: actionNodeUp, ObjectType: "node", Object: string(n.ID), Admin: true, Node: n.Name}}
		if !up {
			e.Audit.Action, e.Failed, e.Message = actionNodeDown, true, "The node does not answer."
		}
		changes = append(changes, e)
	}
	return changes
}
