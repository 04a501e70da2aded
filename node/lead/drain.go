package lead

import (
	"context"
	"strings"
	"time"

	"github.com/google/uuid"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/placement"
)

// How a node is drained: how often the leader looks, how many instances leave one node at the same time, and how soon one is tried
// again that came back, doubled each time.
const (
	drainEvery       = time.Second
	drainAtOnce      = 2
	drainRetry       = 30 * time.Second
	drainRetryAtMost = 10 * time.Minute
)

// drainTry is an instance that was to leave a node.
type drainTry struct {
	wait time.Duration
	next time.Time // not before
	seen time.Time // on a node that is drained

	mayCold bool // the drain allowed cold moves at the time
	live    bool // it was a live migration
}

// drain begins the moves that are due on the nodes that are drained. It looks at every node, so not at
// each change. Replicas and the copies of standbys also leave for other reasons, and have their own loops.
func (l *Leader) drain(ctx context.Context, view *cluster.View) {
	if view.Shutdown() != nil || !l.drainTurns.beginScan(view, isLeaving) {
		return
	}
	now := time.Now()
	for n := range view.Nodes() {
		if n.Service.Draining {
			latest, _ := l.Cluster.Latest() // with what has begun to leave other nodes
			l.drainNode(ctx, latest, n)
		}
	}
	for id, try := range l.drains {
		if now.Sub(try.seen) > drainRetryAtMost {
			delete(l.drains, id)
		}
	}
}

// isLeaving reports whether an instance counts among those that move off their node.
func isLeaving(in *cluster.Instance) bool {
	return in.Op != nil && in.Op.Move != nil && !in.Leftover(in.Op.Move.From) && !in.Arrived()
}

// drainNode lets only a few items of each kind move at a time. One that is refused holds up no other.
func (l *Leader) drainNode(ctx context.Context, view *cluster.View, n *cluster.Node) {
	options := cluster.DrainOptions{Cold: n.Service.DrainCold, Reboot: !n.Emptied(), KeepReplicas: true}
	items := view.DrainItems(n.ID, options, cluster.DrainConditions{Down: l.Hints()[n.ID].Silent})
	free := map[string]int{cluster.DrainServer: drainAtOnce, cluster.DrainVolume: volumesAtOnce, cluster.DrainSnapshot: volumesAtOnce}
	for _, it := range items {
		if it.Moving && (it.Server == nil || isLeaving(it.Server)) {
			l.takeTurn(it, free)
		}
	}
	for _, it := range items {
		if ctx.Err() != nil {
			return
		}
		if !it.Due || free[it.Kind] <= 0 {
			continue
		}
		if it.Server != nil {
			if it.Move = l.pacedMove(view, it, options.Cold); it.Move == "" {
				continue
			}
		}
		l.attempt(ctx, newTask("begin a move off a draining node", it.Kind, it.ID), func() error {
			_, err := l.Chooser.beginLeaving(view, it, func(op cluster.Op) error { return l.propose(ctx, op) })
			if err == nil || loop.Unknown(err) {
				if l.takeTurn(it, free); it.Alone {
					free[it.Kind] = 0
				}
			}
			return err
		})
	}
}

func (l *Leader) takeTurn(it cluster.DrainItem, free map[string]int) {
	if free[it.Kind]--; it.Server != nil {
		l.drainTurns.take(it.Server)
	}
}

// beginLeaving proposes the move of a server, a volume, a volume's replica or a snapshot that is due, to
// the cluster or to a fork. It returns the destination, except for a server, which gets it from placeMove.
func (c *Chooser) beginLeaving(view *cluster.View, it cluster.DrainItem, propose func(cluster.Op) error) (cluster.NodeID, error) {
	switch it.Kind {
	case cluster.DrainServer:
		return "", propose(&cluster.BeginMove{ID: it.Server.ID, Operation: cluster.OperationID(uuid.NewString()), What: it.Move, Drain: true,
			By: cluster.By{Request: "req-" + uuid.NewString()}}) // nobody's own: its owner did not ask for it
	case cluster.DrainVolume:
		return c.moveVolume(view, it.Volume, propose)
	case cluster.DrainVolumeReplica:
		return c.copyVolume(view, it.Volume, propose)
	}
	return c.moveSnapshot(view, it.Snapshot, propose)
}

// moveVolume sends a volume to a node without a copy of it, or else to the node of its replica.
func (c *Chooser) moveVolume(view *cluster.View, v *cluster.Volume, propose func(cluster.Op) error) (cluster.NodeID, error) {
	to, why, release := c.placeVolume(placement.ForVolume(v).PreferringOutside(view.ZoneToAvoid(v.File.Copy.Node)))
	defer release()
	if to == "" && v.File.Copy.Serves() {
		to = v.File.Copy.Node
	}
	if to == "" {
		return "", noOtherNodeError(why)
	}
	return to, propose(&cluster.MoveVolume{ID: v.ID, Node: to})
}

// moveSnapshot sends a snapshot to the node of its volume, or else to any that has capacity.
func (c *Chooser) moveSnapshot(view *cluster.View, n *cluster.VolumeSnapshot, propose func(cluster.Op) error) (cluster.NodeID, error) {
	if home := view.SnapshotHome(n); home != "" && !c.hints()[home].Silent {
		if err := propose(&cluster.MoveSnapshot{ID: n.ID, Node: home}); cluster.CodeOf(err) != cluster.NoRoom {
			return home, err
		}
	}
	to, why, release := c.placeVolume(placement.ForVolume(view.SnapshotAsVolume(n)))
	defer release()
	if to == "" {
		return "", noOtherNodeError(why)
	}
	return to, propose(&cluster.MoveSnapshot{ID: n.ID, Node: to})
}

// noOtherNodeError has the reasons why placement has found no node.
type noOtherNodeError string

func (e noOtherNodeError) Error() string { return noOtherNode(string(e)) }

func noOtherNode(reasons ...string) string {
	return "no other node can take it: " + strings.Join(reasons, ", ")
}

// pacedMove returns the kind of move for a server that is due and counts it as begun, or returns "" during
// the pause after a failure. If the operator allows it, a cold move follows a failed live one at once.
func (l *Leader) pacedMove(view *cluster.View, it cluster.DrainItem, cold bool) cluster.OperationKind {
	in, kind := it.Server, it.Move
	if l.drains[in.ID].mayCold != cold {
		delete(l.drains, in.ID) // the operator has just changed the drain, and should not wait for a retry
	}
	if kind == cluster.OpLive && l.drains[in.ID].live && view.MayDrainCold(in) {
		kind = cluster.OpMigrate
	} else if !l.tries(in.ID) {
		return ""
	}
	try := l.drains[in.ID]
	try.mayCold, try.live = cold, kind == cluster.OpLive
	l.drains[in.ID] = try
	return kind
}

// tries tells whether an instance may be moved now, and then counts that as done: one that is still there later has come back, because
// there is no room elsewhere, say.
func (l *Leader) tries(id cluster.InstanceID) bool {
	now := time.Now()
	try, known := l.drains[id]
	try.seen = now
	due := !known || !now.Before(try.next)
	if due {
		try.wait = min(max(2*try.wait, drainRetry), drainRetryAtMost)
		try.next = now.Add(try.wait)
	}
	if l.drains == nil {
		l.drains = map[cluster.InstanceID]drainTry{}
	}
	l.drains[id] = try
	return due
}
