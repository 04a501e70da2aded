package lead

import (
	"context"
	"fmt"
	"time"

	"github.com/google/uuid"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
)

// returnEvery is how often the leader looks for servers that can return while the state does not change.
const returnEvery = time.Minute

// returnServers migrates the servers that have failed over to another zone back, one at a time, until ctx ends. It
// copies no disk: a server with local disks waits until its replica is in its home zone, and swaps with it.
func (r *rebalancer) returnServers(ctx context.Context) {
	for backoff.Sleep(ctx, stepEvery) {
		view, changed := r.Cluster.Latest()
		var next []cluster.RebalanceMove
		if view.Settings().SurviveZone && view.Shutdown() == nil && view.ColdStart() == nil && !view.FailoverPaused() && !moving(view) {
			next = r.Chooser.planReturn(view)
		}
		if len(next) == 0 {
			backoff.SleepOrWake(ctx, returnEvery, changed)
		} else if !r.propose(ctx, &cluster.Rebalance{Move: next[0], Operation: cluster.OperationID(uuid.NewString())}) {
			backoff.Sleep(ctx, returnEvery)
		}
	}
}

// planReturn returns the first such migration that is possible, if there is one.
func (c *Chooser) planReturn(view *cluster.View) []cluster.RebalanceMove {
	var away []cluster.InstanceID
	now := cluster.At(time.Now())
	for n := range view.Nodes() {
		for in := range view.ProtectedOn(n.ID) {
			if home := in.Mode.HomeZone; home != "" && home != view.ZoneOf(n) && in.MayRebalance(now) {
				away = append(away, in.ID)
			}
		}
	}
	if len(away) == 0 {
		return nil
	}
	return c.withPlanner(nil, func(p *planner) {
		open := map[string][]*cluster.Node{} // by zone
		for n := range p.view.Hypervisors() {
			if _, takes := p.index.Room(n.ID); takes {
				open[p.view.ZoneOf(n)] = append(open[p.view.ZoneOf(n)], n)
			}
		}
		for _, id := range away {
			if in, ok := p.view.Instance(id); ok && p.tries < maxTries && p.returnHome(in, open[in.Mode.HomeZone]) {
				return
			}
		}
	})
}

// returnHome plans an instance's return to the emptiest of the hosts of its home zone that it can reach without a copy.
func (p *planner) returnHome(in *cluster.Instance, home []*cluster.Node) bool {
	var best *cluster.Node
	var bestFree int64
	local, replica := p.hasLocalDisks(in), in.CurrentReplica()
	for _, n := range home {
		if local && (replica == nil || replica.Node != n.ID) {
			continue
		}
		if free, _ := p.index.Room(n.ID); best == nil || free.MemoryMiB > bestFree {
			best, bestFree = n, free.MemoryMiB
		}
	}
	if best == nil || !p.mayMigrate(in) {
		return false
	}
	if p.tries++; !p.claim(in, &plannedHost{Node: best}) {
		return false
	}
	p.moves = append(p.moves, cluster.RebalanceMove{Kind: cluster.MoveServer, ID: string(in.ID), Name: in.Spec.Name, From: in.Node, To: best.ID,
		Reason: fmt.Sprintf("It had failed over from the zone %s.", in.Mode.HomeZone)})
	return true
}
