package cluster

import (
	"cmp"
	"slices"
	"strings"
)

func missingFloatingIP(id FloatingIPID) *Error {
	return Errorf(NotFound, "Floating IP %.64s could not be found", id)
}

func badFloatingIPRequest(format string, args ...any) *Error {
	return Errorf(Invalid, format+".", args...).WithLabel("Bad floatingip request: ").WithReason("BadRequest")
}

func (s networkState) saveFloatingIP(o *PutFloatingIP) ([]string, *Error) {
	in := &o.FloatingIP
	old, exists := lookup(&s.t.floatingIPs, in.ID)
	if err := firstOf(
		checkID("Floating IP", in.ID),
		checkLines("The floating IP's description", in.Description, maxText),
		checkNetworkTags("The floating IP's tags", in.Tags, true),
		checkDNSLabel("dns_name", in.DNSName),
		revised("Floating IP", string(in.ID), in.Revision, old.Revision, exists),
	); err != nil {
		return nil, err
	}
	f := old.Clone()
	if !exists {
		f.ID, f.Project, f.Network, f.Port, f.Address, f.Created = in.ID, in.Project, in.Network, in.Port, in.Address, s.t.meta.Time
		if err := s.allocateFloatingIP(f, o.Subnet, o.MAC); err != nil {
			return nil, err
		}
	}
	f.Description, f.Tags, f.DNSName = in.Description, in.Tags, in.DNSName
	if s.t.allKnow(commandSet15) {
		f.QoSPolicy = in.QoSPolicy
	}
	if err := s.t.checkQoSPolicyExists(f.QoSPolicy); err != nil {
		return nil, err
	}
	if in.Target != f.Target || in.FixedAddress != f.FixedAddress {
		if err := s.associate(f, in.Target, in.FixedAddress); err != nil {
			return nil, err
		}
	}
	s.storeFloatingIP(f)
	return []string{string(f.ID)}, nil
}

func (s networkState) storeFloatingIP(f *FloatingIP) {
	if f.Target == "" && len(f.Forwardings) == 0 {
		f.Router = ""
	}
	f.Revision, f.Updated = s.t.meta.Index, s.t.meta.Time
	s.putFloatingIP(f)
}

// allocateFloatingIP creates the port that holds the address of a new floating IP.
func (s networkState) allocateFloatingIP(f *FloatingIP, subnet SubnetID, mac string) *Error {
	n, ok := s.t.networks.Get(f.Network)
	if !ok {
		return missing("Network", string(f.Network))
	}
	if !n.External {
		return badFloatingIPRequest("Network %s is not a valid external network", n.ID)
	}
	u, _ := s.t.usage.Get(f.Project)
	if err := firstOf(s.identity().checkProjectIs(f.Project), s.quota().checkNetworkQuota(f.Project, QuotaFloatingIP, u.FloatingIPs)); err != nil {
		return err
	}
	ip := FixedIP{Subnet: subnet, Address: f.Address}
	if ip == (FixedIP{}) {
		pools := slices.DeleteFunc(s.subnetsOf(n.ID), func(sub *Subnet) bool { return s.poolsOf(sub).cidr.Addr().Is6() })
		if len(pools) == 0 {
			return badFloatingIPRequest("Network %s does not contain any IPv4 subnet", n.ID)
		}
		i := slices.IndexFunc(pools, func(sub *Subnet) bool { _, free := s.freeAddress(sub); return free })
		if i < 0 {
			return noAddress(n.ID)
		}
		ip.Subnet = pools[i].ID
	}
	p := &Port{ID: f.Port, MAC: mac, Network: n.ID, Device: string(f.ID), DeviceOwner: ownerFloatingIP, FixedIPs: []FixedIP{ip}}
	if err := s.makeServicePort(p); err != nil {
		return err
	}
	if !isIPv4(p.FixedIPs[0]) {
		return badFloatingIPRequest("A floating IP must be an IPv4 address")
	}
	f.Address = p.FixedIPs[0].Address
	return s.checkExternalAddresses(p.ID)
}

// associate points a floating IP at an address of a port, or at nothing if target is empty.
func (s networkState) associate(f *FloatingIP, target PortID, address string) *Error {
	if target == "" {
		if address != "" {
			return badFloatingIPRequest("fixed_ip_address cannot be specified without a port_id")
		}
		f.Target, f.FixedAddress = "", ""
		return nil
	}
	if len(f.Forwardings) > 0 {
		return Errorf(Conflict, "Floating IP %s in use by Port Forwarding resources.", f.ID).WithReason("FipInUseByPortForwarding")
	}
	ip, err := s.floatingTarget(target, address)
	if err != nil {
		return err
	}
	router, err := s.routerBetween(f.Project, f.Network, target, ip.Subnet)
	if err != nil {
		return err
	}
	for other := range resolved(&s.t.floatingIPsTo, &s.t.floatingIPs, string(target)+sep) {
		if slices.ContainsFunc(other.Forwardings, func(x PortForwarding) bool { return x.Target == target && x.FixedAddress == ip.Address }) {
			return Errorf(Invalid, "Cannot associate floating IP to port %s because it already has a Port Forwarding binding.", target).
				WithReason("PortHasPortForwarding").Plainly("That address already gets forwarded ports.")
		}
		if other.ID != f.ID && other.Network == f.Network && other.FixedAddress == ip.Address {
			return Errorf(Conflict, "Cannot associate floating IP %s (%s) with port %s using fixed IP %s, as that fixed IP already "+
				"has a floating IP on external network %s.", f.Address, f.ID, target, ip.Address, f.Network).
				WithReason("FloatingIPPortAlreadyAssociated")
		}
	}
	f.Router, f.Target, f.FixedAddress = router, target, ip.Address
	return nil
}

// reassociate points a project's unused floating IP at the port of a restored server.
func (s networkState) reassociate(project ProjectID, saved SavedFloatingIP, target PortID) *Error {
	old, ok := s.t.floatingIPs.Get(saved.ID)
	if !ok || old.Project != project || old.Target != "" {
		return Errorf(Stale, "Floating IP %.64s was changed in the meantime.", saved.Address)
	}
	f := old.Clone()
	if err := s.associate(f, target, saved.FixedAddress); err != nil {
		return err
	}
	s.storeFloatingIP(f)
	return nil
}

// floatingTarget finds the given IPv4 address of a port, or its only one if address is empty.
func (s networkState) floatingTarget(id PortID, address string) (FixedIP, *Error) {
	p, ok := s.t.ports.Get(id)
	if !ok {
		return FixedIP{}, missing("Port", string(id))
	}
	ips := slices.DeleteFunc(slices.Clone(p.FixedIPs), func(ip FixedIP) bool {
		return !isIPv4(ip) || address != "" && ip.Address != address
	})
	switch {
	case s.t.isServicePort(p) && (p.DeviceOwner != OwnerRouterInterface || !s.t.allKnow(commandSet15)):
		return FixedIP{}, badFloatingIPRequest("Port %s is unable to be assigned a floating IP", id)
	case strings.Contains(address, ":"):
		return FixedIP{}, badFloatingIPRequest("Cannot process floating IP association with %.80s, since that is not an IPv4 address", address)
	case len(ips) == 0 && address != "":
		return FixedIP{}, badFloatingIPRequest("Port %s does not have fixed ip %.80s", id, address)
	case len(ips) == 0:
		return FixedIP{}, badFloatingIPRequest("Cannot add floating IP to port %s that has no fixed IPv4 addresses", id)
	case len(ips) > 1:
		return FixedIP{}, badFloatingIPRequest("Port %s has multiple fixed IPv4 addresses. Must provide a specific IPv4 address "+
			"when assigning a floating IP", id)
	}
	return ips[0], nil
}

// routerBetween finds a router that connects a subnet with an external network. It prefers the one
// that has the subnet's gateway address, since guests send their answers there. Failing that, it
// takes one of the project or of the subnet's owner, because a router's owner sees its traffic.
func (s networkState) routerBetween(project ProjectID, external NetworkID, target PortID, subnet SubnetID) (RouterID, *Error) {
	n, _ := s.t.subnets.Get(subnet)
	var own, owners RouterID
	for r := range resolved(&s.t.routersOn, &s.t.routers, string(n.Network)+sep) {
		p, attached := s.t.interfaceWhere(r, func(p *Port) bool { return hasSubnet(p, subnet) })
		if !attached || r.Gateway.Network != external {
			continue
		}
		if slices.Contains(p.FixedIPs, FixedIP{Subnet: subnet, Address: n.Gateway}) {
			return r.ID, nil
		}
		if r.Project == project {
			own = cmp.Or(own, r.ID)
		} else if r.Project == n.Project {
			owners = cmp.Or(owners, r.ID)
		}
	}
	found := cmp.Or(own, owners)
	if found == "" {
		return "", Errorf(NotFound, "External network %s is not reachable from subnet %s. Therefore, cannot associate Port %s "+
			"with a Floating IP.", external, subnet, target).WithReason("ExternalGatewayForFloatingIPNotFound").
			Plainly("No router connects that address to the external network %s.", external)
	}
	return found, nil
}

func (s networkState) deleteFloatingIP(o *DeleteFloatingIP) ([]string, *Error) {
	f, ok := s.t.floatingIPs.Get(o.ID)
	if !ok {
		return nil, missingFloatingIP(o.ID)
	}
	if err := revised("Floating IP", string(f.ID), cmp.Or(o.Revision, f.Revision), f.Revision, true); err != nil {
		return nil, err
	}
	s.dropServicePort(f.Port)
	s.dropFloatingIP(f)
	return []string{string(f.ID)}, nil
}

// settleFloatingIPs removes the associations and forwardings whose fixed address a port has lost.
func (s networkState) settleFloatingIPs(id PortID) {
	p, _ := lookup(&s.t.ports, id)
	gone := func(target PortID, address string) bool {
		return target == id && !slices.ContainsFunc(p.FixedIPs, func(ip FixedIP) bool { return ip.Address == address })
	}
	for _, old := range collect(resolved(&s.t.floatingIPsTo, &s.t.floatingIPs, string(id)+sep)) {
		f := old.Clone()
		f.Forwardings = slices.DeleteFunc(f.Forwardings, func(x PortForwarding) bool { return gone(x.Target, x.FixedAddress) })
		if gone(f.Target, f.FixedAddress) {
			f.Target, f.FixedAddress = "", ""
		}
		if f.Target != old.Target || len(f.Forwardings) != len(old.Forwardings) {
			s.storeFloatingIP(f)
		}
	}
}
