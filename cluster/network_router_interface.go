package cluster

import (
	"net/netip"
	"slices"
	"strings"
)

func isIPv4(ip FixedIP) bool { return !strings.Contains(ip.Address, ":") }

func hasIPv6(p *Port) bool {
	return slices.ContainsFunc(p.FixedIPs, func(ip FixedIP) bool { return !isIPv4(ip) })
}

func hasSubnet(p *Port, id SubnetID) bool {
	return slices.ContainsFunc(p.FixedIPs, func(ip FixedIP) bool { return ip.Subnet == id })
}

// interfaceResult returns the IDs that AddRouterInterface describes.
func interfaceResult(p *Port, ips []FixedIP) []string {
	ids := []string{string(p.ID), string(p.Project), string(p.Network)}
	for _, ip := range ips {
		ids = append(ids, string(ip.Subnet))
	}
	return ids
}

// interfaceWhere finds the port of the router's first interface that matches.
func (t *tables) interfaceWhere(r *Router, match func(*Port) bool) (*Port, bool) {
	for _, i := range r.Interfaces {
		if p, _ := t.ports.Get(i.Port); match(p) {
			return p, true
		}
	}
	return nil, false
}

func (s networkState) addRouterInterface(o *AddRouterInterface) (ids []string, err *Error) {
	old, ok := s.t.routers.Get(o.Router)
	if !ok {
		return nil, missingRouter(o.Router)
	}
	r := old.Clone()
	if o.Port != "" {
		ids, err = s.attachRouterPort(r, o.Port)
	} else {
		ids, err = s.attachRouterSubnet(r, o.Subnet, o.NewPort)
	}
	if err != nil {
		return nil, err
	}
	if len(r.Interfaces) > maxRouterInterfaces {
		return nil, badRouterRequest("A router can have at most %d interfaces", maxRouterInterfaces)
	}
	return ids, firstOf(s.checkRouterSubnets(r), s.storeRouter(r, old.Networks()))
}

// attachRouterSubnet gives the router the subnet's gateway address. As in Neutron, the IPv6 subnets
// of one network share a port.
func (s networkState) attachRouterSubnet(r *Router, id SubnetID, identity PortIdentity) ([]string, *Error) {
	n, ok := s.t.subnets.Get(id)
	switch {
	case !ok:
		return nil, missing("Subnet", string(id))
	case n.Gateway == "":
		return nil, badRouterRequest("Subnet for router interface must have a gateway IP")
	case n.Network == r.Gateway.Network:
		return nil, badRouterRequest("Router already has a port on subnet %s", id)
	}
	if _, attached := s.t.interfaceWhere(r, func(p *Port) bool { return hasSubnet(p, id) }); attached {
		return nil, badRouterRequest("Router already has a port on subnet %s", id)
	}
	if err := checkRoutable(n); err != nil {
		return nil, err
	}
	added := []FixedIP{{Subnet: id, Address: n.Gateway}}
	shared, ok := s.t.interfaceWhere(r, func(p *Port) bool { return p.Network == n.Network && hasIPv6(p) })
	if ok && !isIPv4(added[0]) {
		return interfaceResult(shared, added), s.readdressServicePort(shared, slices.Concat(shared.FixedIPs, added))
	}
	u, _ := s.t.usage.Get(r.Project)
	if err := s.quota().checkNetworkQuota(r.Project, QuotaPorts, u.Ports); err != nil {
		return nil, err
	}
	p := &Port{ID: identity.ID, MAC: identity.MAC, Project: r.Project, Network: n.Network, Device: string(r.ID),
		DeviceOwner: OwnerRouterInterface, FixedIPs: added}
	r.Interfaces = append(r.Interfaces, RouterInterface{Port: p.ID, Network: p.Network})
	return interfaceResult(p, added), s.makeServicePort(p)
}

// checkRoutable refuses a range that cannot be routed, and an IPv6 subnet whose guests follow the
// advertisements of another router.
func checkRoutable(n *Subnet) *Error {
	if a := netip.MustParsePrefix(n.CIDR).Addr(); a.IsLinkLocalUnicast() || a.IsMulticast() || a.IsLoopback() {
		return badRouterRequest("Subnet %s is link-local, multicast or loopback, so it cannot be routed", n.ID)
	}
	if n.RAMode == "" && n.AddressMode != "" {
		return badRouterRequest("IPv6 subnet %s configured to receive RAs from an external router cannot be added to Neutron Router", n.ID)
	}
	return nil
}

func (s networkState) attachRouterPort(r *Router, id PortID) ([]string, *Error) {
	old, ok := s.t.ports.Get(id)
	if !ok {
		return nil, missing("Port", string(id))
	}
	if old.Device != "" {
		return nil, Errorf(Conflict, "Unable to complete operation on port %s for network %s. Port already has an attached device %s.",
			id, old.Network, strings.TrimSuffix(old.Device, "/")).WithReason("PortInUse")
	}
	for range prefixed(&s.t.floatingIPsTo, string(id)+sep) {
		return nil, Errorf(Conflict, "Unable to complete the operation on port %s because the port still has an associated floating IP.", id).
			WithReason("FipAssociated")
	}
	p := old.Clone()
	p.Device, p.DeviceOwner, p.Binding.Host = string(r.ID), OwnerRouterInterface, ""
	p.PortSecurity, p.Groups, p.NoGroups, p.AddressPairs, p.QoSPolicy = false, nil, false, nil, ""
	p.Revision, p.Updated = s.t.meta.Index, s.t.meta.Time
	s.putPort(p)
	r.Interfaces = append(r.Interfaces, RouterInterface{Port: id, Network: p.Network})
	return interfaceResult(p, p.FixedIPs), s.checkInterface(r, p)
}

// checkInterface applies Neutron's rules to the addresses of an interface that a user has chosen.
func (s networkState) checkInterface(r *Router, p *Port) *Error {
	if len(p.FixedIPs) == 0 {
		return badRouterRequest("Router port must have at least one fixed IP")
	}
	ipv4 := 0
	for _, ip := range p.FixedIPs {
		n, _ := s.t.subnets.Get(ip.Subnet)
		if err := checkRoutable(n); err != nil {
			return err
		}
		if isIPv4(ip) {
			ipv4++
		}
	}
	if ipv4 > 1 {
		return badRouterRequest("Cannot have multiple IPv4 subnets on router port")
	}
	other, ok := s.t.interfaceWhere(r, func(o *Port) bool { return o.ID != p.ID && o.Network == p.Network && hasIPv6(o) })
	if ok && hasIPv6(p) {
		return badRouterRequest("Router already contains IPv6 port %s belonging to network id %s", other.ID, p.Network)
	}
	return nil
}

func (s networkState) removeRouterInterface(o *RemoveRouterInterface) ([]string, *Error) {
	old, ok := s.t.routers.Get(o.Router)
	if !ok {
		return nil, missingRouter(o.Router)
	}
	p, ok := s.t.interfaceWhere(old, func(p *Port) bool { return p.ID == o.Port || o.Port == "" && hasSubnet(p, o.Subnet) })
	switch {
	case !ok && o.Port != "":
		return nil, Errorf(NotFound, "Router %s does not have an interface with id %.64s", old.ID, o.Port).WithReason("RouterInterfaceNotFound")
	case !ok:
		return nil, Errorf(NotFound, "Router %s has no interface on subnet %.64s", old.ID, o.Subnet).
			WithReason("RouterInterfaceNotFoundForSubnet")
	case o.Subnet != "" && !hasSubnet(p, o.Subnet):
		return nil, Errorf(Invalid, "Subnet on port %s does not match the requested subnet %.64s.", p.ID, o.Subnet).
			WithReason("SubnetMismatchForPort")
	}
	var kept, removed []FixedIP
	for _, ip := range p.FixedIPs {
		if o.Port == "" && ip.Subnet != o.Subnet {
			kept = append(kept, ip)
			continue
		}
		if err := s.checkInterfaceUnused(old, ip.Subnet); err != nil {
			return nil, err
		}
		removed = append(removed, ip)
	}
	r := old.Clone()
	if kept == nil {
		s.dropPort(p)
		r.Interfaces = slices.DeleteFunc(r.Interfaces, func(i RouterInterface) bool { return i.Port == p.ID })
	} else if err := s.readdressServicePort(p, kept); err != nil {
		return nil, err
	}
	r.Revision, r.Updated = s.t.meta.Index, s.t.meta.Time
	s.putRouter(r)
	return interfaceResult(p, removed), nil
}

// checkInterfaceUnused refuses to detach a router from a subnet that its floating IPs or routes need.
func (s networkState) checkInterfaceUnused(r *Router, id SubnetID) *Error {
	const inUse = "Router interface for subnet %s on router %s cannot be deleted, as it is required by one or more %s."
	n, _ := s.t.subnets.Get(id)
	for f := range resolved(&s.t.floatingIPsVia, &s.t.floatingIPs, string(r.ID)+sep) {
		forwards := func(x PortForwarding) bool { return inSubnet(n, x.FixedAddress) }
		if inSubnet(n, f.FixedAddress) || slices.ContainsFunc(f.Forwardings, forwards) {
			return Errorf(Conflict, inUse, id, r.ID, "floating IPs").WithReason("RouterInterfaceInUseByFloatingIP")
		}
	}
	if slices.ContainsFunc(r.Routes, func(route Route) bool { return inSubnet(n, route.NextHop) }) {
		return Errorf(Conflict, inUse, id, r.ID, "routes").WithReason("RouterInterfaceInUseByRoute")
	}
	return nil
}
