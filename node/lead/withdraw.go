package lead

import (
	"context"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/placement"
)

// withdrawEvery is the shortest interval between two searches for instances to withdraw.
const withdrawEvery = 200 * time.Millisecond

// withdrawUnclaimed takes new instances away from nodes that are silent or have no hypervisor, so
// that placeWaiting gives them to others. Apply refuses that for an instance that its node has
// claimed, so a wrong guess about a node costs only time.
func (l *Leader) withdrawUnclaimed(ctx context.Context, view *cluster.View) {
	if time.Since(l.withdrawn) < withdrawEvery {
		return
	}
	l.withdrawn = time.Now()
	hints := l.Chooser.hints()
	for n := range view.Nodes() {
		if !hints[n.ID].Silent && n.Lost == nil && n.Host.Ready {
			continue
		}
		var unclaimed []*cluster.Instance
		for in := range view.InstancesInTransitionOn(n.ID) {
			if len(unclaimed) < cluster.MaxWithdrawals && view.Withdrawable(in) {
				unclaimed = append(unclaimed, in)
			}
		}
		if len(unclaimed) == 0 {
			continue
		}
		if ids := l.Chooser.placeableElsewhere(n, unclaimed); len(ids) > 0 {
			l.attempt(ctx, newTask("withdraw new instances from an unavailable node", "node", n.ID), func() error {
				return l.propose(ctx, &cluster.WithdrawInstances{Node: n.ID, Instances: ids})
			})
		}
	}
}

// placeableElsewhere selects the instances for which other nodes have capacity now. The rest are
// better off waiting for their node, which may only be restarting. Instances that must stay
// together keep each other on the node, so they are all selected once it is declared dead.
func (c *Chooser) placeableElsewhere(from *cluster.Node, instances []*cluster.Instance) []cluster.InstanceID {
	c.hint()
	c.mu.Lock()
	defer c.mu.Unlock()
	view := c.refresh()
	requests := make([]placement.Request, len(instances))
	for i, in := range instances {
		requests[i] = placement.ForWithdrawal(view, in)
	}
	var ids []cluster.InstanceID
	for i, d := range c.index.ChooseMany(requests) {
		if d.Node != "" {
			c.index.ReleaseRequest(d.Node, &requests[i])
		}
		g, grouped := view.GroupOf(instances[i])
		together := grouped && g.Policy == cluster.Affinity
		if d.Node != "" && d.Node != from.ID || together && from.Lost != nil {
			ids = append(ids, instances[i].ID)
		}
	}
	return ids
}
