package cluster

// PlaceLoadBalancers moves those of the given load balancers that need another node, if there is
// one. Apply chooses the nodes. The result names the load balancers that moved.
type PlaceLoadBalancers struct {
	IDs []LoadBalancerID `json:"ids"`
}

// FailOverLoadBalancer moves a load balancer to another node. It is refused if there is none.
type FailOverLoadBalancer struct {
	ID LoadBalancerID `json:"id"`
}

// ReportBalancerFault says why a node cannot apply a revision of a load balancer, or with an empty
// Fault that it has. It changes nothing if the load balancer has changed or moved since.
type ReportBalancerFault struct {
	ID       LoadBalancerID `json:"id"`
	Node     NodeID         `json:"node"`
	Revision uint64         `json:"revision"`
	Fault    string         `json:"fault,omitempty"`
}

// Kind implements Op.
func (*PlaceLoadBalancers) Kind() Kind   { return 344 }
func (*FailOverLoadBalancer) Kind() Kind { return 560 }
func (*ReportBalancerFault) Kind() Kind  { return 561 }

// BalancerNode returns the node on which a load balancer should run. That is its present one unless
// it is unsuitable or draining, because a move ends all connections. If there is no better node,
// even a lost one keeps the load balancer: its kernel may still forward.
func (v *View) BalancerNode(b *LoadBalancer) NodeID { return tablesOf(v).balancerNode(b) }

func (t *tables) balancerNode(b *LoadBalancer) NodeID {
	networks := []NetworkID{b.Network}
	present, exists := lookup(&t.nodes, b.Node)
	var avoid []NodeID
	if t.suitsNetworkNode(b.Node, networks) && !t.lacksProxyFor(b.Node, b) {
		if !present.Service.Draining {
			return b.Node
		}
		for n := range values(&t.nodes) {
			if n.Service.Draining {
				avoid = append(avoid, n.ID)
			}
		}
	}
	if best := t.bestBalancerNode(b, avoid); best != "" {
		return best
	}
	if _, removed := t.removed.Get(b.Node); removed || !exists {
		return ""
	}
	return b.Node
}

// bestBalancerNode chooses among the nodes that can run a load balancer and are not in avoid.
func (t *tables) bestBalancerNode(b *LoadBalancer, avoid []NodeID) NodeID {
	if b.NeedsProxy() {
		for n := range values(&t.nodes) {
			if !n.Host.Network.HAProxy {
				avoid = append(avoid, n.ID)
			}
		}
	}
	return t.bestNetworkNode([]NetworkID{b.Network}, t.balancerCount, avoid)
}

// lacksProxyFor reports whether a load balancer needs HAProxy and a node does not have it.
func (t *tables) lacksProxyFor(id NodeID, b *LoadBalancer) bool {
	n, _ := lookup(&t.nodes, id)
	return !n.Host.Network.HAProxy && b.NeedsProxy()
}

// checkProxyAvailable refuses a change that makes a load balancer need HAProxy while no node could
// run it then. old is nil for a new load balancer.
func (t *tables) checkProxyAvailable(old, b *LoadBalancer) *Error {
	if !t.lacksProxyFor(b.Node, b) || old != nil && old.NeedsProxy() || t.bestBalancerNode(b, nil) != "" {
		return nil
	}
	return Errorf(Conflict, "This configuration needs HAProxy, and no available node on the load balancer's network has it. "+
		"An administrator must install the package haproxy on the hosts.")
}

func (t *tables) balancerCount(id NodeID) (n int) {
	for range prefixed(&t.loadBalancersAt, string(id)+sep) {
		n++
	}
	return n
}

func (s networkState) placeLoadBalancers(o *PlaceLoadBalancers) ([]string, *Error) {
	var moved []string
	for _, id := range o.IDs {
		if b, ok := s.t.loadBalancers.Get(id); ok && s.placeLoadBalancer(b) {
			moved = append(moved, string(id))
		}
	}
	return moved, nil
}

// moveBalancersOff finds other nodes for the load balancers of a node that is lost or removed.
func (s networkState) moveBalancersOff(id NodeID) {
	for _, b := range collect(resolved(&s.t.loadBalancersAt, &s.t.loadBalancers, string(id)+sep)) {
		s.placeLoadBalancer(b)
	}
}

// placeLoadBalancer reports whether the load balancer moved. It leaves the revision alone.
func (s networkState) placeLoadBalancer(old *LoadBalancer) bool {
	b := *old
	if b.Node = s.t.balancerNode(old); b.Node == old.Node {
		return false
	}
	b.Fault = ""
	s.putLoadBalancer(&b)
	return true
}

func (s networkState) failOverLoadBalancer(o *FailOverLoadBalancer) ([]string, *Error) {
	if err := s.t.checkLayer7(); err != nil {
		return nil, err
	}
	old, ok := s.t.loadBalancers.Get(o.ID)
	if !ok {
		return nil, missingBalancer(o.ID)
	}
	avoid := []NodeID{old.Node}
	for n := range values(&s.t.nodes) {
		if n.Service.Draining {
			avoid = append(avoid, n.ID)
		}
	}
	b := *old
	if b.Node, b.Fault = s.t.bestBalancerNode(old, avoid), ""; b.Node == "" {
		return nil, Errorf(Conflict, "No other node can run load balancer %s.", b.ID)
	}
	s.putLoadBalancer(&b)
	return []string{string(b.ID)}, nil
}

func (s networkState) reportBalancerFault(o *ReportBalancerFault) ([]string, *Error) {
	if err := s.t.checkLayer7(); err != nil {
		return nil, err
	}
	old, ok := s.t.loadBalancers.Get(o.ID)
	if !ok || old.Node != o.Node || old.Revision != o.Revision || old.Fault == OneLine(o.Fault) {
		return nil, nil
	}
	b := *old
	b.Fault = OneLine(o.Fault)
	s.t.loadBalancers.Set(b.ID, &b) // no index and no plan depends on the fault
	e := &LogEvent{Action: "load_balancer.recovered", Message: b.Fault, ObjectType: "load_balancer", Object: string(b.ID), ObjectName: b.Name}
	if b.Fault != "" {
		e.Action, e.Failed = "load_balancer.failed", true
	}
	s.event().setEventProject(e, b.Project)
	s.event().announce(e)
	return []string{string(b.ID)}, nil
}
