package lead

import (
	"context"
	"time"

	"github.com/google/uuid"

	"github.com/kilonova/kilonova/cluster"
)

// poolMovesAtOnce is how many servers and volumes one drain moves at a time, each on another node.
const poolMovesAtOnce = 4

// drainPools starts the next moves of each pool's drain, and ends a drain that has none left.
func (l *Leader) drainPools(ctx context.Context, view *cluster.View) {
	if time.Since(l.poolsDrained) < leadEvery {
		return
	}
	l.poolsDrained = time.Now()
	for d := range view.PoolDrains() {
		if d.Finished != 0 {
			continue
		}
		items := view.PlanPoolDrain(d)
		if len(items) == 0 && !deletesOldFiles(view, d.Pool) && !l.awaitsProtection(view, d) {
			l.attempt(ctx, newTask("finish draining pool", "pool", d.Pool), func() error {
				return l.propose(ctx, &cluster.EndPoolDrain{ID: d.ID, Emptied: true})
			})
		}
		l.startPoolMoves(ctx, items)
	}
}

// awaitsProtection reports whether a server that a pool's drain has moved is about to get its replica back, or a
// replica is about to leave the pool.
func (l *Leader) awaitsProtection(view *cluster.View, d *cluster.PoolDrain) bool {
	for m := range view.DiskMoves() {
		if in, ok := view.Instance(m.Instance); ok && m.Drain == d.ID {
			if pending, _ := l.Chooser.Recovers(in); pending {
				return true
			}
		}
	}
	for in := range view.InstancesWithReplica() {
		if r := in.CurrentReplica(); r != nil && r.Node == d.Node && view.ReplicaInDrainedPool(r) && view.MayPlaceThird(in) &&
			l.Chooser.NoPlaceForCopy(in) == "" {
			return true
		}
	}
	return false
}

// deletesOldFiles reports whether a node is about to delete a file in a pool. A drain waits up to a
// minute for that, so that the pool can be removed as soon as the drain has ended.
func deletesOldFiles(view *cluster.View, pool string) bool {
	for n := range view.Nodes() {
		for f := range view.OrphanedFiles(n.ID) {
			if f.Backend().Name() == pool && time.Since(f.Created.Std()).Abs() < time.Minute {
				return true
			}
		}
	}
	return false
}

func (l *Leader) startPoolMoves(ctx context.Context, items []cluster.PoolDrainItem) {
	busy, hints := map[cluster.NodeID]bool{}, l.Hints()
	for _, item := range items {
		if item.Moving != nil {
			busy[item.Moving.Run.Node] = true
		}
	}
	for _, item := range items {
		if item.Next == nil || busy[item.Node] || len(busy) >= poolMovesAtOnce || hints[item.Node].Silent {
			continue
		}
		l.attempt(ctx, newTask("move disks out of a draining pool", "instance", item.Instance, "disk", item.Disks[0]), func() error {
			item.Next.ID = uuid.NewString()
			err := l.propose(ctx, item.Next)
			if err == nil && item.Node != "" {
				busy[item.Node] = true
			}
			return err
		})
	}
}
