package lead

import (
	"context"
	"fmt"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/placement"
)

// drainSnapshots takes the local snapshots off a drained node. Each goes to the node of its volume
// if that takes it, so it waits for a volume that is about to leave.
func (l *Leader) drainSnapshots(ctx context.Context, view *cluster.View, node cluster.NodeID) {
	moving := 0
	for n := range view.SnapshotsOn(node) {
		if present(view, n.File.Next) {
			moving++
		}
	}
	for n := range view.SnapshotsOn(node) {
		if moving >= volumesAtOnce || ctx.Err() != nil {
			return
		}
		if !n.Movable() || present(view, n.File.Next) || view.SnapshotAwaitsVolume(n) {
			continue
		}
		l.attempt(ctx, newTask("move snapshot off a draining node", "snapshot", n.ID), func() error {
			err := l.moveSnapshot(ctx, view, n)
			if err == nil {
				moving++
			}
			return err
		})
	}
}

func (l *Leader) moveSnapshot(ctx context.Context, view *cluster.View, n *cluster.VolumeSnapshot) error {
	if home := view.SnapshotHome(n); home != "" && !l.Hints()[home].Silent {
		if err := l.propose(ctx, &cluster.MoveSnapshot{ID: n.ID, Node: home}); cluster.CodeOf(err) != cluster.NoRoom {
			return err
		}
	}
	to, why, release := l.Chooser.placeVolume(placement.ForVolume(view.SnapshotAsVolume(n)))
	defer release()
	if to == "" {
		return fmt.Errorf("%w: %s", errNoCapacity, why)
	}
	return l.propose(ctx, &cluster.MoveSnapshot{ID: n.ID, Node: to})
}
