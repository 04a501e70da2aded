package cluster

import "iter"

// NetworksChanged is like InstancesChanged, for networks. A network changes with its record, its
// subnets, its ports, the nodes of those ports, its routers' interfaces and its load balancers.
func (v *View) NetworksChanged(since uint64) (ids iter.Seq[NetworkID], ok bool) {
	return tablesOf(v).networkFeed.after(since)
}

// RoutersChanged is like InstancesChanged, for routers. A router changes with its record, its
// floating IPs, its gateway port, and its external network and the subnets there.
func (v *View) RoutersChanged(since uint64) (ids iter.Seq[RouterID], ok bool) {
	return tablesOf(v).routerFeed.after(since)
}

func (s networkState) networkChanged(id NetworkID) { s.t.networkFeed.note(s.t.meta.Index, id) }

// segmentChanged records a change of a network's own record or of one of its subnets.
func (s networkState) segmentChanged(id NetworkID) {
	s.networkChanged(id)
	for router := range prefixed(&s.t.routersThrough, string(id)+sep) {
		s.t.routerFeed.note(s.t.meta.Index, router)
	}
}

func (s networkState) portChanged(p *Port) {
	s.networkChanged(p.Network)
	s.subportsChanged(p.ID)
	if p.DeviceOwner == ownerRouterGateway {
		s.t.routerFeed.note(s.t.meta.Index, RouterID(p.Device))
	}
	if f, ok := s.t.floatingIPOfPort(p); ok {
		s.floatingIPChanged(f)
	}
}

func (s networkState) routerChanged(r *Router) {
	s.t.routerFeed.note(s.t.meta.Index, r.ID)
	for _, i := range r.Interfaces {
		s.networkChanged(i.Network)
	}
}

func (s networkState) floatingIPChanged(f *FloatingIP) {
	if f.Router != "" {
		s.t.routerFeed.note(s.t.meta.Index, f.Router)
	}
}

// portsMoved records the networks of an instance whose ports are on other nodes than before, or
// whose DNS name, bandwidth limits or NIC queues may have changed.
func (s networkState) portsMoved(old, in *Instance) {
	if old != nil && old.Node == in.Node && old.LiveDestination() == in.LiveDestination() &&
		old.Epoch == in.Epoch && old.Generation == in.Generation && old.Spec.Hostname == in.Spec.Hostname {
		return
	}
	for _, id := range in.Ports {
		if p, ok := s.t.ports.Get(id); ok {
			s.networkChanged(p.Network)
			s.subportsChanged(id)
		}
	}
}

// LiveDestination returns the node that the instance is being live-migrated to, or "".
func (i *Instance) LiveDestination() NodeID {
	if i.Op == nil || i.Op.Kind != OpLive || i.Op.Move == nil || i.Op.Move.To == i.Node {
		return ""
	}
	return i.Op.Move.To
}
