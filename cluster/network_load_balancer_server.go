package cluster

import "slices"

// MemberServer ties a member that was given as a server to the port that has its address. The member is
// removed before another server can get that address. A successor that takes over the port inherits it.
type MemberServer struct {
	ID   InstanceID `json:"id"`
	Port PortID     `json:"port"`
}

// MemberServer finds the port on which a server has an address.
func (v *View) MemberServer(id InstanceID, address string) (MemberServer, bool) {
	for p := range v.PortsOfDevice(string(id)) {
		if p.hasAddress(address) {
			return MemberServer{id, p.ID}, true
		}
	}
	return MemberServer{}, false
}

func (p *Port) hasAddress(address string) bool {
	return slices.ContainsFunc(p.FixedIPs, func(ip FixedIP) bool { return ip.Address == address })
}

// checkMemberServers refuses members whose ports have lost their addresses since the request was read.
func (t *tables) checkMemberServers(members []BalancerMember) *Error {
	for _, m := range members {
		if p, ok := t.ports.Get(m.Server.Port); m.Server.Port != "" && (!ok || !p.hasAddress(m.Address)) {
			return Errorf(Conflict, "Server %.64s no longer has the address %.64s.", m.Server.ID, m.Address)
		}
	}
	return nil
}

// balancersWithMemberOn returns the load balancers with a member that is tied to a port.
func (t *tables) balancersWithMemberOn(id PortID) []*LoadBalancer {
	return chosen(&t.loadBalancers, func(b *LoadBalancer) bool {
		return slices.ContainsFunc(b.Members, func(m BalancerMember) bool { return m.Server.Port == id })
	})
}

// settleMembers adjusts the members that are tied to a port which has been changed or deleted.
func (s networkState) settleMembers(id PortID) {
	p, exists := s.t.ports.Get(id)
	for _, old := range s.t.balancersWithMemberOn(id) {
		b, changed := old.Clone(), false
		b.Members = nil
		for _, m := range old.Members {
			in, lives := s.t.instances.Get(m.Server.ID)
			switch {
			case m.Server.Port != id:
			case !exists || !p.hasAddress(m.Address) || p.Device == "" && (!lives || in.Wanted == WantDeleted):
				changed = true
				continue
			case p.Device != "" && p.Device != string(m.Server.ID):
				m.Server.ID, changed = InstanceID(p.Device), true
			}
			b.Members = append(b.Members, m)
		}
		if changed {
			b.Failed = b.Monitored(b.Failed)
			s.saveLoadBalancer(b)
		}
	}
}
