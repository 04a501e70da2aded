package cluster

import (
	"iter"
	"slices"
)

// MoveRouters gives routers other gateway nodes. It changes all of them or none.
type MoveRouters struct {
	Moves []RouterMove `json:"moves"`
}

// RouterMove is the move of one router. It is Stale unless the router still has the given epoch.
type RouterMove struct {
	Router RouterID `json:"router"`
	Epoch  uint64   `json:"epoch,omitempty"`
	To     NodeID   `json:"to"`
}

// Kind implements Op.
func (*MoveRouters) Kind() Kind { return 325 }

// Networks returns the router's external network and the networks of its interfaces.
func (r *Router) Networks() []NetworkID {
	ids := make([]NetworkID, 0, len(r.Interfaces)+1)
	if r.Gateway.Network != "" {
		ids = append(ids, r.Gateway.Network)
	}
	for _, i := range r.Interfaces {
		ids = append(ids, i.Network)
	}
	return ids
}

// RoutersAt yields the routers whose gateway node is the given one, by ID.
func (v *View) RoutersAt(id NodeID) iter.Seq[*Router] {
	return resolved(&tablesOf(v).routersAt, &tablesOf(v).routers, string(id)+sep)
}

// SuitsRouter reports whether a node can be the router's gateway node.
func (v *View) SuitsRouter(id NodeID, r *Router) bool {
	return tablesOf(v).suitsNetworkNode(id, r.Networks())
}

// BestRouterNode returns the best gateway node for a router that is not in avoid, or "". planned
// counts the routers that the caller is about to move to each node.
func (v *View) BestRouterNode(r *Router, planned map[NodeID]int, avoid []NodeID) NodeID {
	return tablesOf(v).bestNetworkNode(r.Networks(), func(id NodeID) int { return tablesOf(v).routerCount(id) + planned[id] }, avoid)
}

func (t *tables) routerCount(id NodeID) int {
	n, _ := t.routerCounts.Get(id)
	return n
}

func (s networkState) countRouter(id NodeID, more int) {
	if n := s.t.routerCount(id) + more; n > 0 {
		s.t.routerCounts.Set(id, n)
	} else {
		s.t.routerCounts.Delete(id)
	}
}

// placeRouter gives a gateway node to a router that is new or whose networks changed. The router
// stays where it is if it can, because a move breaks the connections that pass its source NAT. A
// change is refused if it would leave a working router without a node.
func (s networkState) placeRouter(r *Router, before []NetworkID) *Error {
	networks := r.Networks()
	if s.t.suitsNetworkNode(r.Node, networks) {
		return nil
	}
	if to := s.chooseNetworkNode(networks, s.t.routerCount); to != "" {
		r.Node, r.Epoch = to, s.t.meta.Index
		return nil
	}
	if s.chooseNetworkNode(before, s.t.routerCount) != "" {
		return Errorf(Conflict, "No available node reaches all the provider networks that router %s would be attached to.", r.ID)
	}
	return nil
}

// moveRoutersOff finds other gateway nodes for the routers of a node that is lost or removed. If
// there is none, a lost node keeps its routers, because its kernel may still forward for them.
func (s networkState) moveRoutersOff(id NodeID) {
	_, removed := s.t.removed.Get(id)
	for _, r := range collect(resolved(&s.t.routersAt, &s.t.routers, string(id)+sep)) {
		if to := s.chooseNetworkNode(r.Networks(), s.t.routerCount); to != "" || removed {
			s.moveRouter(r, to)
		}
	}
}

// moveRouter leaves the revision alone, since nothing changes that the router's owner can see.
func (s networkState) moveRouter(old *Router, to NodeID) {
	r := old.Clone()
	r.Node, r.Epoch = to, s.t.meta.Index
	s.putRouter(r)
}

func (s networkState) moveRouters(o *MoveRouters) ([]string, *Error) {
	for _, m := range o.Moves {
		r, ok := s.t.routers.Get(m.Router)
		switch {
		case !ok:
			return nil, missingRouter(m.Router)
		case r.Epoch != m.Epoch:
			return nil, Errorf(Stale, "Router %s was moved in the meantime", r.ID)
		case !s.t.suitsNetworkNode(m.To, r.Networks()):
			return nil, Errorf(Conflict, "Node %.64s cannot be the gateway of router %s: it is unavailable or does not reach "+
				"all the router's networks.", m.To, r.ID)
		}
	}
	var ids []string
	for _, m := range o.Moves {
		if r, _ := s.t.routers.Get(m.Router); r.Node != m.To {
			s.moveRouter(r, m.To)
		}
		ids = append(ids, string(m.Router))
	}
	return slices.Compact(ids), nil
}
