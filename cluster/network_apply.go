package cluster

import (
	"net/netip"
	"slices"
	"strings"
)

func (s networkState) saveNetwork(o *PutNetwork) ([]string, *Error) {
	if o.Subnet == nil {
		return s.saveOnlyNetwork(o)
	}
	return transactional(networkState.saveNetworkWithSubnet)(s, o)
}

func (s networkState) saveNetworkWithSubnet(o *PutNetwork) ([]string, *Error) {
	ids, err := s.saveOnlyNetwork(o)
	if err == nil {
		_, err = s.saveSubnet(o.Subnet)
	}
	return ids, err
}

func (s networkState) saveOnlyNetwork(o *PutNetwork) ([]string, *Error) {
	n := o.Network
	old, exists := lookup(&s.t.networks, n.ID)
	if !s.t.allKnow(commandSet12) { // earlier builds do not read these fields
		n.Type, n.Segment, n.DNSDomain, n.Default = old.Type, old.Segment, old.DNSDomain, old.Default
		n.NoDHCP = old.NoDHCP
	}
	if !s.t.allKnow(commandSet15) {
		n.ZoneHints = nil
	}
	if !s.t.allKnow(commandSet15) {
		n.QoSPolicy = ""
	} else if !exists && n.QoSPolicy == "" {
		n.QoSPolicy = s.t.defaultQoSPolicy(n.Project)
	}
	n.ExternalByPolicy = old.ExternalByPolicy && n.External
	if err := firstOf(
		s.t.checkQoSPolicyExists(n.QoSPolicy),
		s.t.checkNetwork(&n), checkZoneHints(n.ZoneHints), revised("Network", string(n.ID), n.Revision, old.Revision, exists),
	); err != nil {
		return nil, err
	}
	if exists {
		if n.Project != old.Project {
			return nil, Errorf(Invalid, "The project of a network cannot be changed")
		}
		if n.Physical != old.Physical && (s.portsOn(n.ID) != nil || s.subnetsOf(n.ID) != nil) {
			return nil, Errorf(Conflict,
				"The physical network of network %s cannot be changed while it has subnets or ports", n.ID)
		}
		if old.Shared && !n.Shared && s.othersOn(old) {
			return nil, Errorf(Conflict, "Unable to reconfigure sharing settings for network %s. Multiple tenants are using it.", n.ID).
				WithReason("InvalidSharedSetting")
		}
	} else {
		u, _ := s.t.usage.Get(n.Project)
		if err := firstOf(s.identity().checkProjectIs(n.Project), s.quota().checkNetworkQuota(n.Project, QuotaNetworks, u.Networks)); err != nil {
			return nil, err
		}
	}
	if err := firstOf(
		s.t.checkSegment(&n, old), s.checkStaysExternal(old, &n), s.t.checkDefaultNetwork(&n), checkIPv6MTU(&n, s.subnetsOf(n.ID)...),
		s.t.checkUnmanaged(&n, old),
	); err != nil {
		return nil, err
	}
	if n.Type == NetworkVXLAN && n.Segment == 0 {
		var err *Error
		if n.Segment, err = s.nextVNI(); err != nil {
			return nil, err
		}
	}
	n.Revision, n.Created, n.Updated = s.t.meta.Index, firstTime(old.Created, s.t.meta.Time), s.t.meta.Time
	s.putNetwork(&n)
	s.followAttributes(&n)
	return []string{string(n.ID)}, nil
}

// othersOn tells whether a project has a port or a subnet on another one's network, and would lose access to it
// if the network were not shared with all.
func (s networkState) othersOn(n *Network) bool {
	loses := func(project ProjectID) bool {
		_, named := s.t.grants.Get(key(string(n.ID), string(AccessAsShared), string(project)))
		return project != n.Project && project != "" && !named
	}
	for p := range s.t.portsOn(n.ID) {
		if loses(p.Project) {
			return true
		}
	}
	return slices.ContainsFunc(s.subnetsOf(n.ID), func(sub *Subnet) bool { return loses(sub.Project) })
}

// portsOn gives the IDs of the ports of a network.
func (s networkState) portsOn(id NetworkID) []string {
	var ids []string
	for p := range s.t.portsOn(id) {
		ids = append(ids, string(p.ID))
	}
	return ids
}

func (s networkState) deleteNetwork(o *DeleteNetwork) ([]string, *Error) {
	n, ok := s.t.networks.Get(o.ID)
	if !ok {
		return nil, missing("Network", string(o.ID))
	}
	s.dropIdleFloatingIPs(o.ID)
	if ports := s.portsOn(o.ID); ports != nil {
		ports = ports[:min(len(ports), maxReasons)]
		return nil, Errorf(Conflict, "Unable to complete operation on network %s. There are one or more ports still in use on the network, "+
			"id for these ports is: %s.", o.ID, strings.Join(ports, ",")).
			Plainly("The network %s still has these ports: %s.", o.ID, strings.Join(ports, ", "))
	}
	for _, sub := range s.subnetsOf(o.ID) {
		s.dropSubnet(sub)
		s.dropGrants(string(sub.ID))
	}
	s.dropNetwork(n)
	s.dropRBACPolicies(string(n.ID))
	return []string{string(o.ID)}, nil
}

func (s networkState) subnetsOf(id NetworkID) []*Subnet {
	var list []*Subnet
	for sub := range resolved(&s.t.subnetOf, &s.t.subnets, string(id)+sep) {
		list = append(list, sub)
	}
	return list
}

func (t *tables) checkNetwork(n *Network) *Error {
	return firstOf(
		checkID("Network", n.ID),
		checkText("The network's name", n.Name),
		checkLines("The network's description", n.Description, maxText),
		checkText("The physical network", n.Physical),
		checkDNSName("dns_domain", n.DNSDomain),
		checkTexts("The nodes without DHCP", n.NoDHCP, maxListed, maxID),
		checkAmount("mtu", int64(n.MTU), 0, maxMTU),
		checkNetworkTags("The network's tags", n.Tags, t.allKnow(commandSet11)),
	)
}

// checkNetworkTags applies Neutron's limits on tags. They may be long since command set 11.
func checkNetworkTags(what string, tags []string, long bool) *Error {
	if long {
		return checkTexts(what, tags, maxTags, maxText)
	}
	return checkTexts(what, tags, maxTags, maxTagLength)
}

func (s networkState) saveSubnet(o *PutSubnet) ([]string, *Error) {
	n := o.Subnet
	old, exists := lookup(&s.t.subnets, n.ID)
	if exists || !s.t.allKnow(commandSet12) { // they cannot change, and earlier builds do not read them
		n.AddressMode, n.RAMode, n.Pool = old.AddressMode, old.RAMode, old.Pool
	}
	if !s.t.allKnow(commandSet15) || !slices.EqualFunc(n.WrittenDNS, n.DNS, isSpellingOf) {
		n.WrittenDNS = nil
	}
	if !exists && n.Pool != "" && n.CIDR == "" {
		if err := s.t.allocateSubnet(&n, o.Request); err != nil {
			return nil, err
		}
	}
	if err := firstOf(s.t.checkSubnet(&n), revised("Subnet", string(n.ID), n.Revision, old.Revision, exists)); err != nil {
		return nil, err
	}
	if err := firstOf(s.checkGateway(&n), s.checkGatewayNotRouted(old, &n), checkIPv6Modes(&n), o.Grants.check(GrantRoutable)); err != nil {
		return nil, err
	}
	if exists {
		if n.Network != old.Network || n.CIDR != old.CIDR || n.Project != old.Project {
			return nil, Errorf(Invalid, "The network, CIDR and project of a subnet cannot be changed")
		}
	} else if err := s.checkNewSubnet(&n); err != nil {
		return nil, err
	}
	n.Revision, n.Created, n.Updated = s.t.meta.Index, firstTime(old.Created, s.t.meta.Time), s.t.meta.Time
	s.putSubnet(&n)
	if len(n.Nameservers()) > 0 {
		s.dropGrant(GrantHostDNS, string(n.ID))
	}
	s.changeGrants(string(n.ID), o.Grants)
	if !exists {
		s.addEUI64(&n)
		s.extendGateways(&n)
	}
	s.touchNetwork(n.Network)
	return []string{string(n.ID)}, nil
}

func (s networkState) checkNewSubnet(n *Subnet) *Error {
	network, ok := s.t.networks.Get(n.Network)
	if !ok {
		return missing("Network", string(n.Network))
	}
	if network.Unmanaged {
		return Errorf(Invalid, "Network %s is unmanaged, so it cannot have a subnet.", n.Network)
	}
	u, _ := s.t.usage.Get(n.Project)
	if err := firstOf(s.identity().checkProjectIs(n.Project), s.quota().checkNetworkQuota(n.Project, QuotaSubnets, u.Subnets)); err != nil {
		return err
	}
	if s.t.sharesAddresses(n) {
		return Errorf(Conflict, "Invalid input for operation: Requested subnet with cidr: %s for network: %s overlaps with another subnet.",
			n.CIDR, n.Network).WithReason("InvalidInput").Plainly("The range %s overlaps with another subnet.", n.CIDR)
	}
	return firstOf(s.t.checkFromPool(n), checkIPv6MTU(network, n))
}

// sharesAddresses tells whether a new subnet, which checkSubnet accepted, has addresses of another on the same wire:
// of its network, or of another project's network on the same provider network. Such networks are one segment, where
// whoever may choose a range could otherwise take the gateway's address, or that of somebody else's guest. One
// project's networks may overlap, and their ports get different addresses. A private network or a VLAN is a segment of its own.
func (t *tables) sharesAddresses(n *Subnet) bool {
	cidr := netip.MustParsePrefix(n.CIDR)
	home, ok := t.networks.Get(n.Network)
	if !ok {
		return false
	}
	others := values(&t.subnets)
	if home.Type != NetworkFlat {
		others = resolved(&t.subnetOf, &t.subnets, string(home.ID)+sep)
	}
	for other := range others {
		if !netip.MustParsePrefix(other.CIDR).Overlaps(cidr) {
			continue
		}
		if other.Network == n.Network {
			return true
		}
		there, ok := t.networks.Get(other.Network)
		if ok && there.Type == NetworkFlat && there.Physical == home.Physical && there.Project != home.Project {
			return true
		}
	}
	return false
}

func (s networkState) deleteSubnet(o *DeleteSubnet) ([]string, *Error) {
	n, ok := s.t.subnets.Get(o.ID)
	if !ok {
		return nil, missing("Subnet", string(o.ID))
	}
	s.removeEUI64(n)
	for range prefixed(&s.t.addresses, string(o.ID)+sep) {
		return nil, Errorf(Conflict, "Unable to complete operation on subnet %s: One or more ports have an IP allocation from this subnet.", o.ID)
	}
	s.dropSubnet(n)
	s.dropGrants(string(n.ID))
	s.touchNetwork(n.Network)
	return []string{string(o.ID)}, nil
}

func (t *tables) checkSubnet(n *Subnet) *Error {
	if err := firstOf(
		checkID("Subnet", n.ID),
		checkText("The subnet's name", n.Name),
		checkLines("The subnet's description", n.Description, maxText),
		checkNetworkTags("The subnet's tags", n.Tags, t.allKnow(commandSet11)),
		checkAmount("The number of pools", int64(len(n.Pools)), 0, maxPools),
		checkAmount("The number of name servers", int64(len(n.DNS)), 0, maxDNS),
		checkAmount("The number of routes", int64(len(n.Routes)), 0, maxRoutes),
		checkOptionalAddress("The gateway", n.Gateway),
	); err != nil {
		return err
	}
	cidr, err := netip.ParsePrefix(n.CIDR)
	if err != nil || cidr.Masked() != cidr || cidr.Addr().Is4In6() || cidr.String() != n.CIDR {
		return InvalidOperation("'%.80s' is not a valid IP subnet in canonical form.", n.CIDR).
			WithReason("InvalidInput")
	}
	for _, d := range n.DNS {
		if err := checkAddress("The name server", d); err != nil {
			return err
		}
	}
	for _, r := range n.Routes {
		if _, err := netip.ParsePrefix(r.Destination); err != nil {
			return InvalidOperation("'%.80s' is not a valid IP subnet.", r.Destination).WithReason("InvalidInput")
		}
		if err := checkAddress("The next hop", r.NextHop); err != nil {
			return err
		}
	}
	return checkPools(n.Pools, cidr)
}

// checkGateway takes, as Neutron does, a gateway beyond the range of a subnet that checkSubnet has looked at: most routers of IPv6 are known by a link-local address.
// Earlier builds refuse that.
func (s networkState) checkGateway(n *Subnet) *Error {
	if n.Gateway == "" {
		return nil
	}
	cidr, g := netip.MustParsePrefix(n.CIDR), netip.MustParseAddr(n.Gateway)
	if cidr.Contains(g) || g.BitLen() == cidr.Addr().BitLen() {
		return nil
	}
	return InvalidOperation("Gateway is not valid on subnet.").WithReason("InvalidInput")
}

// checkPools takes ranges that lie inside the subnet and do not overlap.
func checkPools(pools []AddressPool, cidr netip.Prefix) *Error {
	type span struct{ start, end netip.Addr }
	var spans []span
	for _, p := range pools {
		if err := firstOf(checkAddress("The start of a pool", p.Start), checkAddress("The end of a pool", p.End)); err != nil {
			return err
		}
		one := span{netip.MustParseAddr(p.Start), netip.MustParseAddr(p.End)}
		if !cidr.Contains(one.start) || !cidr.Contains(one.end) {
			return Errorf(Invalid, "The allocation pool %s-%s spans beyond the subnet cidr %s.", p.Start, p.End, cidr).
				Plainly("The allocation pool %s-%s is not within %s.", p.Start, p.End, cidr)
		}
		if one.end.Less(one.start) {
			return Errorf(Invalid, "The allocation pool %s-%s is not valid.", p.Start, p.End)
		}
		for _, other := range spans {
			if !one.end.Less(other.start) && !other.end.Less(one.start) {
				return Errorf(Conflict, "Found overlapping allocation pools: %s-%s and %s-%s for subnet %s.",
					p.Start, p.End, other.start, other.end, cidr)
			}
		}
		spans = append(spans, one)
	}
	return nil
}
