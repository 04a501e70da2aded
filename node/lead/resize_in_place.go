package lead

import (
	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/placement"
)

// decideInPlace claims what a resize adds to an instance on its own node. It returns no decision if the instance
// has to move, because that node or the node of its replica lacks the capacity.
func (c *Chooser) decideInPlace(view *cluster.View, in *cluster.Instance) ([]placement.Request, []placement.Decision) {
	m := in.Op.Move
	n, ok := view.Node(in.Node)
	if !ok || m.Host != "" && m.Host != n.Name || !view.MayResizeInPlace(in) {
		return nil, nil
	}
	request := placement.ForMove(view, in, &m.Flavor, nil, n.Name, false)
	request.Resources, request.Otherwise = request.Resources.Beyond(in.Resources()), nil
	requests, r := []placement.Request{request}, c.reserve
	r.follow(view)
	decisions := c.decide(requests)
	if decisions[0].Node == "" {
		return nil, nil
	}
	if r.nodes == 0 || request.Resources == (cluster.Resources{}) {
		return requests, decisions
	}
	if in.HA() {
		resized := *in
		resized.Spec.Flavor = m.Flavor
		r.count(in.ID, onceReplicated(&resized))
	}
	if r.enough() && !r.crowded(in.Node) && (in.Replica == nil || !r.crowded(in.Replica.Node)) {
		return requests, decisions
	}
	c.release(requests, decisions)
	r.look(view, in.ID)
	return nil, nil
}
