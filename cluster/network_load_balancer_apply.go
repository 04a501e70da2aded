package cluster

import "slices"

// CreateLoadBalancer creates a load balancer with all its parts. With KeepPort it takes over the
// existing Port. Otherwise it creates that port with the given MAC, on Subnet, with Address or any
// free address.
type CreateLoadBalancer struct {
	Balancer LoadBalancer `json:"balancer"`
	MAC      string       `json:"mac,omitempty"`

	Groups []SecurityGroupID `json:"groups,omitempty"` // of the port that it creates

	VIPPolicy *QoSPolicyID `json:"vip_policy,omitempty"` // if set, its port gets this QoS policy, or none
}

// ChangeLoadBalancer changes a load balancer and its parts in one step. Each part has a revision of
// its own, so changes of different parts do not conflict. The result names the first part that was
// created, or else the load balancer.
type ChangeLoadBalancer struct {
	ID         LoadBalancerID      `json:"id"`
	Revision   uint64              `json:"revision,omitempty"` // if set, the load balancer must still have it
	Attributes *BalancerAttributes `json:"attributes,omitempty"`
	Put        BalancerParts       `json:"put,omitzero"`     // parts with revision 0 are created
	Remove     []string            `json:"remove,omitempty"` // a part takes its members, monitor, policies or rules with it

	VIPPolicy *QoSPolicyID `json:"vip_policy,omitempty"` // if set, its port gets this QoS policy, or none
}

// DeleteLoadBalancer removes a load balancer and the port that was created for it. Without Cascade
// it is refused while there are listeners or pools.
type DeleteLoadBalancer struct {
	ID      LoadBalancerID `json:"id"`
	Cascade bool           `json:"cascade,omitempty"`
}

// ReportMemberHealth replaces the list of a load balancer's failed members. It changes nothing if
// the load balancer is gone or runs on another node.
type ReportMemberHealth struct {
	ID     LoadBalancerID `json:"id"`
	Node   NodeID         `json:"node"`
	Failed []string       `json:"failed,omitempty"`
}

// Kind implements Op.
func (*CreateLoadBalancer) Kind() Kind { return 340 }
func (*ChangeLoadBalancer) Kind() Kind { return 341 }
func (*DeleteLoadBalancer) Kind() Kind { return 342 }
func (*ReportMemberHealth) Kind() Kind { return 343 }

func missingBalancer(id LoadBalancerID) *Error {
	return Errorf(NotFound, "Load Balancer %.64s not found.", id)
}

func (s networkState) createLoadBalancer(o *CreateLoadBalancer) ([]string, *Error) {
	b := o.Balancer.Clone()
	_, exists := s.t.loadBalancers.Get(b.ID)
	if err := firstOf(
		checkID("Load balancer", b.ID),
		checkText("The provider", b.Provider),
		revised("Load balancer", string(b.ID), 0, 0, exists),
		s.identity().checkProjectIs(b.Project),
		s.t.checkBalancerFlavor(b.Flavor),
	); err != nil {
		return nil, err
	}
	subnet, ok := s.t.subnets.Get(b.Subnet)
	if !ok || subnet.Network != b.Network {
		return nil, Errorf(Invalid, "Subnet %.64s not found.", b.Subnet)
	}
	b.BalancerParts, b.Failed, b.Node, b.Created = BalancerParts{}, nil, "", s.t.meta.Time
	if err := s.putBalancerParts(b, &o.Balancer.BalancerParts); err != nil {
		return nil, err
	}
	var err *Error
	if b.KeepPort {
		err = s.adoptBalancerPort(b)
	} else {
		err = s.makeBalancerPort(b, o.MAC, o.Groups)
	}
	if err := firstOf(err, s.t.checkBalancer(b, subnet), s.checkBalancerQuota(nil, b), s.t.checkProxyAvailable(nil, b),
		s.t.checkVIPPolicy(b, o.VIPPolicy)); err != nil {
		return nil, err
	}
	if err := s.claimSecondAddress(b); err != nil {
		return nil, err
	}
	s.setVIPPolicy(b, o.VIPPolicy)
	b.Node = s.t.balancerNode(b)
	s.saveLoadBalancer(b)
	return []string{string(b.ID)}, nil
}

func (s networkState) saveLoadBalancer(b *LoadBalancer) {
	b.Revision, b.Updated, b.Fault = s.t.meta.Index, s.t.meta.Time, ""
	s.putLoadBalancer(b)
}

// makeBalancerPort creates the port of a new load balancer, and sets its Address.
func (s networkState) makeBalancerPort(b *LoadBalancer, mac string, groups []SecurityGroupID) *Error {
	network, _ := lookup(&s.t.networks, b.Network)
	p := &Port{
		ID: b.Port, Project: b.Project, Network: b.Network, Name: "octavia-lb-" + string(b.ID), MAC: mac,
		FixedIPs: []FixedIP{{Subnet: b.Subnet, Address: b.Address}},
		Device:   balancerDevicePrefix + string(b.ID), DeviceOwner: ownerLoadBalancer,
		PortSecurity: network.PortSecurity || len(groups) > 0,
	}
	if p.PortSecurity {
		p.SetSecurityGroups(groups)
	}
	_, exists := s.t.ports.Get(p.ID)
	if err := firstOf(checkPort(p), revised("Port", string(p.ID), 0, 0, exists)); err != nil {
		return err
	}
	if err := s.makePort(p, false); err != nil {
		return err
	}
	b.Address = p.FixedIPs[slices.IndexFunc(p.FixedIPs, func(ip FixedIP) bool { return ip.Subnet == b.Subnet })].Address
	return nil
}

func (s networkState) adoptBalancerPort(b *LoadBalancer) *Error {
	old, ok := s.t.ports.Get(b.Port)
	switch {
	case !ok || old.Project != b.Project:
		return Errorf(Invalid, "Port %.64s not found.", b.Port)
	case old.Device != "":
		return Errorf(Conflict, "Port %s is still in use.", b.Port)
	case !slices.Contains(old.FixedIPs, FixedIP{Subnet: b.Subnet, Address: b.Address}):
		return InvalidBalancer("Port %s does not have the address %.64s.", b.Port, b.Address)
	}
	s.setBalancerDevice(old, balancerDevicePrefix+string(b.ID), ownerLoadBalancer)
	return nil
}

func (s networkState) setBalancerDevice(old *Port, device, owner string) {
	p := old.Clone()
	p.Device, p.DeviceOwner = device, owner
	p.Revision, p.Updated = s.t.meta.Index, s.t.meta.Time
	s.putPort(p)
}

// checkBalancerPort refuses to delete the port of a load balancer (next is nil), or to take the
// virtual IP from it.
func (s networkState) checkBalancerPort(old, next *Port) *Error {
	b, ok := s.t.loadBalancerOfPort(old)
	if ok && next != nil && b.NeedsSecondAddress() {
		if second, has := b.SecondAddress(old); has && !slices.ContainsFunc(next.FixedIPs, func(ip FixedIP) bool { return ip.Address == second.Address }) {
			return Errorf(Conflict, "Load balancer %s reaches members from the address %s of port %s.", b.ID, second.Address, old.ID)
		}
	}
	if !ok || next != nil && next.Device == old.Device && next.DeviceOwner == old.DeviceOwner && next.MAC == old.MAC &&
		slices.ContainsFunc(next.FixedIPs, func(ip FixedIP) bool { return ip.Address == b.Address }) {
		return nil
	}
	return Errorf(Conflict, "Port %s holds the virtual IP of load balancer %s. Delete the load balancer first.", old.ID, b.ID)
}

func (s networkState) changeLoadBalancer(o *ChangeLoadBalancer) ([]string, *Error) {
	old, ok := s.t.loadBalancers.Get(o.ID)
	if !ok {
		return nil, missingBalancer(o.ID)
	}
	if o.Revision != 0 && o.Revision != old.Revision {
		return nil, Errorf(Stale, "Load balancer %s was changed in the meantime", o.ID)
	}
	b := old.Clone()
	if o.Attributes != nil {
		b.BalancerAttributes = *o.Attributes
		b.Created = old.Created
	}
	if err := firstOf(s.removeBalancerParts(b, o.Remove), s.putBalancerParts(b, &o.Put)); err != nil {
		return nil, err
	}
	subnet, _ := lookup(&s.t.subnets, b.Subnet)
	if err := firstOf(s.t.checkBalancer(b, subnet), s.checkBalancerQuota(old, b), s.t.checkProxyAvailable(old, b),
		s.t.checkVIPPolicy(b, o.VIPPolicy)); err != nil {
		return nil, err
	}
	if err := s.claimSecondAddress(b); err != nil {
		return nil, err
	}
	s.setVIPPolicy(b, o.VIPPolicy)
	b.Failed = b.Monitored(b.Failed)
	s.saveLoadBalancer(b)
	for _, p := range o.Put.All() {
		if p.Revision == 0 {
			return []string{p.ID}, nil
		}
	}
	return []string{string(b.ID)}, nil
}

func (s networkState) removeBalancerParts(b *LoadBalancer, ids []string) *Error {
	gone := map[string]bool{}
	for _, id := range ids {
		if owner, _ := s.t.loadBalancersWith.Get(id); owner != b.ID {
			return Errorf(NotFound, "%.64s is not a part of load balancer %s.", id, b.ID)
		}
		gone[id] = true
	}
	b.removePolicies(gone)
	if i := slices.IndexFunc(b.Policies, func(p BalancerPolicy) bool { return gone[p.Pool] }); i >= 0 {
		return Errorf(Conflict, "Pool %s is in use by L7 policy %s", b.Policies[i].Pool, b.Policies[i].ID)
	}
	b.Listeners = slices.DeleteFunc(b.Listeners, func(l BalancerListener) bool { return gone[l.ID] })
	b.Pools = slices.DeleteFunc(b.Pools, func(p BalancerPool) bool { return gone[p.ID] })
	b.Members = slices.DeleteFunc(b.Members, func(m BalancerMember) bool { return gone[m.ID] || gone[m.Pool] })
	b.Monitors = slices.DeleteFunc(b.Monitors, func(m BalancerMonitor) bool { return gone[m.ID] || gone[m.Pool] })
	for i := range b.Listeners {
		if l := &b.Listeners[i]; gone[l.Pool] {
			l.Pool, l.Revision, l.Updated = "", s.t.meta.Index, s.t.meta.Time
		}
	}
	return nil
}

// putBalancerParts adds parts to a load balancer that is not stored yet, or replaces them.
func (s networkState) putBalancerParts(b *LoadBalancer, put *BalancerParts) *Error {
	if err := s.t.checkLayer7(); err != nil && put.UsesLayer7() {
		return err
	}
	if err := s.t.checkBalancerOptions(put.needsOptionCommands()); err != nil {
		return err
	}
	seen := map[string]bool{}
	for _, p := range put.All() {
		if _, taken := s.t.loadBalancersWith.Get(p.ID); seen[p.ID] || taken && p.Revision == 0 {
			return Errorf(Conflict, "The ID %.64s is already in use.", p.ID)
		}
		seen[p.ID] = true
	}
	return firstOf(
		s.t.checkMemberServers(put.Members),
		putParts(&s.t.meta, "Listener", &b.Listeners, put.Listeners),
		putParts(&s.t.meta, "Pool", &b.Pools, put.Pools),
		putParts(&s.t.meta, "Member", &b.Members, s.t.withValidSpellings(put.Members)),
		putParts(&s.t.meta, "Health monitor", &b.Monitors, put.Monitors),
		putParts(&s.t.meta, "L7 policy", &b.Policies, put.Policies),
		putParts(&s.t.meta, "L7 rule", &b.Rules, put.Rules),
		b.movePolicies(put.Policies),
	)
}

func putParts[T any, P balancerPartOf[T]](now *meta, what string, list *[]T, put []T) *Error {
	position := map[string]int{}
	for i, p := range appendParts[T, P](nil, *list) {
		position[p.ID] = i
	}
	for _, next := range put {
		p, old := P(&next).part(), &BalancerPart{}
		i, exists := position[p.ID]
		if exists {
			old = P(&(*list)[i]).part()
		}
		if err := firstOf(checkID(what, p.ID), revised(what, p.ID, p.Revision, old.Revision, exists)); err != nil {
			return err
		}
		p.Revision, p.Created, p.Updated = now.Index, firstTime(old.Created, now.Time), now.Time
		if exists {
			(*list)[i] = next
		} else {
			*list = append(*list, next)
		}
	}
	return nil
}

// Monitored returns, sorted, those of the given members whose health is being checked.
func (b *LoadBalancer) Monitored(members []string) []string {
	given := idsOf(members, func(id string) string { return id })
	checked := map[string]bool{}
	for _, m := range b.Monitors {
		pool, _ := b.Pool(m.Pool)
		checked[m.Pool] = !b.Down && !pool.Down && !m.Down
	}
	var ids []string
	for _, m := range b.Members {
		if given[m.ID] && checked[m.Pool] && !m.Down {
			ids = append(ids, m.ID)
		}
	}
	slices.Sort(ids)
	return ids
}

func (s networkState) deleteLoadBalancer(o *DeleteLoadBalancer) ([]string, *Error) {
	b, ok := s.t.loadBalancers.Get(o.ID)
	if !ok {
		return nil, missingBalancer(o.ID)
	}
	if !o.Cascade && len(b.Listeners)+len(b.Pools) > 0 {
		return nil, InvalidBalancer("Cannot delete Load Balancer %s with children", b.ID)
	}
	s.dropLoadBalancer(b)
	if p, ok := s.t.ports.Get(b.Port); ok {
		s.setBalancerDevice(p, "", "")
		if !b.KeepPort {
			if _, err := s.deletePort(&DeletePort{ID: p.ID}); err != nil {
				return nil, err
			}
		}
	}
	return []string{string(b.ID)}, nil
}

func (s networkState) reportMemberHealth(o *ReportMemberHealth) ([]string, *Error) {
	old, ok := s.t.loadBalancers.Get(o.ID)
	if !ok || old.Node != o.Node {
		return nil, nil
	}
	if failed := old.Monitored(o.Failed); !slices.Equal(failed, old.Failed) {
		b := *old
		b.Failed = failed
		s.t.loadBalancers.Set(b.ID, &b) // no index depends on the health
		s.networkChanged(b.Network)
	}
	return []string{string(o.ID)}, nil
}

// The limits of the load balancer service.
const (
	QuotaLoadBalancers  QuotaName = "loadbalancer"
	QuotaListeners      QuotaName = "listener"
	QuotaPools          QuotaName = "pool"
	QuotaMembers        QuotaName = "member"
	QuotaHealthMonitors QuotaName = "healthmonitor"
	QuotaL7Policies     QuotaName = "l7policy"
	QuotaL7Rules        QuotaName = "l7rule"
)

// checkBalancerQuota refuses a change that adds something beyond the project's quota. old is nil
// for a new load balancer.
func (s networkState) checkBalancerQuota(old, b *LoadBalancer) *Error {
	names := [...]QuotaName{QuotaLoadBalancers, QuotaListeners, QuotaPools, QuotaMembers, QuotaHealthMonitors, QuotaL7Policies, QuotaL7Rules}
	counts := func(b *LoadBalancer) (n [len(names)]int) {
		if b == nil {
			return n
		}
		return [...]int{1, len(b.Listeners), len(b.Pools), len(b.Members), len(b.Monitors), len(b.Policies), len(b.Rules)}
	}
	var used [len(names)]int
	for other := range resolved(&s.t.loadBalancersOf, &s.t.loadBalancers, string(b.Project)+sep) {
		for i, n := range counts(other) {
			used[i] += n
		}
	}
	before, after := counts(old), counts(b)
	for i, name := range names {
		if more := after[i] - before[i]; more > 0 && s.quota().exceeds(b.Project, name, int64(used[i]), int64(more)) {
			return Errorf(OverQuota, "Quota has been met for resources: %s", name)
		}
	}
	return nil
}
