package cluster

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"
)

// The functions of this file, and those for interfaces and floating IPs, run in a transaction. They
// make a change first and check its outcome afterwards.

func missingRouter(id RouterID) *Error {
	return Errorf(NotFound, "Router %.64s could not be found", id)
}

func badRouterRequest(format string, args ...any) *Error {
	return Errorf(Invalid, format+".", args...).WithLabel("Bad router request: ").WithReason("BadRequest")
}

func (s networkState) saveRouter(o *PutRouter) ([]string, *Error) {
	in := &o.Router
	old, exists := lookup(&s.t.routers, in.ID)
	if err := firstOf(
		checkID("Router", in.ID),
		checkText("The router's name", in.Name),
		checkLines("The router's description", in.Description, maxText),
		checkNetworkTags("The router's tags", in.Tags, true),
		revised("Router", string(in.ID), in.Revision, old.Revision, exists),
	); err != nil {
		return nil, err
	}
	r := old.Clone()
	if !exists {
		u, _ := s.t.usage.Get(in.Project)
		if err := firstOf(s.identity().checkProjectIs(in.Project), s.quota().checkNetworkQuota(in.Project, QuotaRouters, u.Routers)); err != nil {
			return nil, err
		}
		vni, err := s.nextVNI()
		if err != nil {
			return nil, err
		}
		r.ID, r.Project, r.Created, r.TransitVNI = in.ID, in.Project, s.t.meta.Time, vni
	}
	r.Name, r.Description, r.Down, r.Tags, r.Routes = in.Name, in.Description, in.Down, in.Tags, in.Routes
	if s.t.allKnow(commandSet15) {
		if err := checkZoneHints(in.Hints.Zones); err != nil {
			return nil, err
		}
		r.Hints = in.Hints
	}
	if o.Gateway != nil {
		if err := s.changeGateway(r, o.Gateway); err != nil {
			return nil, err
		}
	}
	err := s.storeRouter(r, old.Networks())
	if err == nil && o.Interface != nil {
		_, err = s.addRouterInterface(o.Interface)
	}
	return []string{string(r.ID)}, err
}

// storeRouter checks and stores a changed router. before are the networks that it had.
func (s networkState) storeRouter(r *Router, before []NetworkID) *Error {
	if err := s.checkRoutes(r); err != nil {
		return err
	}
	if err := s.placeRouter(r, before); err != nil {
		return err
	}
	r.Revision, r.Updated = s.t.meta.Index, s.t.meta.Time
	s.putRouter(r)
	return nil
}

func (s networkState) changeGateway(r *Router, g *GatewayChange) *Error {
	if r.Gateway.Network != "" && r.Gateway.Network != g.Network {
		for range prefixed(&s.t.floatingIPsVia, string(r.ID)+sep) {
			return Errorf(Conflict, "Gateway cannot be updated for router %s, since a gateway to external network %s is "+
				"required by one or more floating IPs.", r.ID, r.Gateway.Network).WithReason("RouterExternalGatewayInUseByFloatingIp")
		}
		s.dropServicePort(r.Gateway.Port)
		r.Gateway = RouterGateway{}
	}
	if g.Network == "" {
		return nil
	}
	n, ok := s.t.networks.Get(g.Network)
	if !ok {
		return missing("Network", string(g.Network))
	}
	if !n.External {
		return badRouterRequest("Network %s is not an external network", n.ID)
	}
	if r.Gateway.Port == "" {
		r.Gateway = RouterGateway{Port: g.NewPort.ID, Network: n.ID}
		p := &Port{ID: g.NewPort.ID, MAC: g.NewPort.MAC, Network: n.ID, Device: string(r.ID), DeviceOwner: ownerRouterGateway, FixedIPs: g.FixedIPs}
		if err := s.makeServicePort(p); err != nil {
			return err
		}
	} else if p, _ := s.t.ports.Get(r.Gateway.Port); len(g.FixedIPs) > 0 && !slices.Equal(p.FixedIPs, g.FixedIPs) {
		if err := s.readdressServicePort(p, g.FixedIPs); err != nil {
			return err
		}
	}
	r.Gateway.SNAT = g.SNAT
	return firstOf(s.checkExternalAddresses(r.Gateway.Port), s.checkRouterSubnets(r))
}

// checkExternalAddresses keeps a gateway port or floating IP from the upstream router's address.
func (s networkState) checkExternalAddresses(id PortID) *Error {
	p, _ := s.t.ports.Get(id)
	for _, ip := range p.FixedIPs {
		if n, _ := s.t.subnets.Get(ip.Subnet); n.Gateway == ip.Address {
			return Errorf(Invalid, "External IP %s is the same as the gateway IP.", ip.Address).WithReason("BadRequest")
		}
	}
	return nil
}

// routerAddresses returns the addresses of a router's interfaces and of its gateway port.
func (t *tables) routerAddresses(r *Router) (internal, external []FixedIP) {
	for _, i := range r.Interfaces {
		p, _ := t.ports.Get(i.Port)
		internal = append(internal, p.FixedIPs...)
	}
	if p, ok := t.ports.Get(r.Gateway.Port); ok {
		external = p.FixedIPs
	}
	return internal, external
}

// checkRouterSubnets refuses a router with two addresses on one internal subnet, or whose internal
// subnets overlap each other or a subnet of its external network.
func (s networkState) checkRouterSubnets(r *Router) *Error {
	internal, _ := s.t.routerAddresses(r)
	var seen []*Subnet
	if r.Gateway.Network != "" {
		seen = s.subnetsOf(r.Gateway.Network)
	}
	for _, ip := range internal {
		n, _ := s.t.subnets.Get(ip.Subnet)
		for _, other := range seen {
			if other.ID == n.ID {
				return badRouterRequest("Router already has a port on subnet %s", n.ID)
			}
			if s.poolsOf(n).cidr.Overlaps(s.poolsOf(other).cidr) {
				return badRouterRequest("Cidr %s of subnet %s overlaps with cidr %s of subnet %s", n.CIDR, n.ID, other.CIDR, other.ID)
			}
		}
		seen = append(seen, n)
	}
	return nil
}

// checkRoutes requires that each next hop is another host on a subnet of the router.
func (s networkState) checkRoutes(r *Router) *Error {
	if len(r.Routes) > MaxRouterRoutes {
		return Errorf(Invalid, "Unable to complete operation for %s. The number of routes exceeds the maximum %d.", r.ID, MaxRouterRoutes).
			WithReason("RoutesExhausted")
	}
	own := slices.Concat(s.t.routerAddresses(r))
	for i, route := range r.Routes {
		destination, err := netip.ParsePrefix(route.Destination)
		hop, _ := netip.ParseAddr(route.NextHop)
		var reason, plain string
		switch {
		case err != nil || destination.Masked().String() != route.Destination || destination.Addr().Is4In6():
			reason, plain = "the destination is not a network address with a prefix length", "The destination is not a range."
		case checkAddress("", route.NextHop) != nil:
			reason, plain = "the nexthop is not an IP address", "The next hop is not an address."
		case hop.Is4() != destination.Addr().Is4():
			reason, plain = "the destination and the nexthop have different IP versions", "The next hop has another IP version."
		case slices.Contains(r.Routes[:i], route):
			reason, plain = "the route is listed twice", "The router already has this route."
		case slices.ContainsFunc(own, func(ip FixedIP) bool { return ip.Address == route.NextHop }):
			reason, plain = "the nexthop is used by router", "The next hop is the router itself."
		case !slices.ContainsFunc(own, func(ip FixedIP) bool { return s.isHostOf(ip.Subnet, hop) }):
			reason, plain = "the nexthop is not connected with router", "The next hop is on none of the router's subnets."
		default:
			continue
		}
		return Errorf(Invalid, "Invalid format for routes: %.80s via %.80s, %s", route.Destination, route.NextHop, reason).
			WithReason("InvalidRoutes").Plainly("%s", plain)
	}
	return nil
}

// isHostOf reports whether an address is in a subnet and is not its network or broadcast address.
func (s networkState) isHostOf(id SubnetID, a netip.Addr) bool {
	n, _ := s.t.subnets.Get(id)
	p := s.poolsOf(n)
	return p.cidr.Contains(a) && a != p.reserved[1] && a != p.reserved[2]
}

func (s networkState) changeRoutes(o *ChangeRoutes) ([]string, *Error) {
	old, ok := s.t.routers.Get(o.Router)
	if !ok {
		return nil, missingRouter(o.Router)
	}
	if err := checkAmount("The number of routes", int64(max(len(o.Add), len(o.Remove))), 0, MaxRouterRoutes); err != nil {
		return nil, err
	}
	r := old.Clone()
	r.Routes = slices.DeleteFunc(r.Routes, func(route Route) bool { return slices.Contains(o.Remove, route) })
	for _, route := range o.Add {
		if !slices.Contains(r.Routes, route) {
			r.Routes = append(r.Routes, route)
		}
	}
	return []string{string(r.ID)}, s.storeRouter(r, old.Networks())
}

func (s networkState) deleteRouter(o *DeleteRouter) ([]string, *Error) {
	r, ok := s.t.routers.Get(o.ID)
	if !ok {
		return nil, missingRouter(o.ID)
	}
	if err := revised("Router", string(r.ID), cmp.Or(o.Revision, r.Revision), r.Revision, true); err != nil {
		return nil, err
	}
	if len(r.Interfaces) > 0 {
		var ports []string
		for _, i := range r.Interfaces {
			ports = append(ports, string(i.Port))
		}
		return nil, Errorf(Conflict, "Router %s has ports still attached: %s", r.ID, strings.Join(ports, ", ")).WithReason("RouterInUse")
	}
	s.dropServicePort(r.Gateway.Port)
	s.dropRouter(r)
	s.dropGrants(string(r.ID))
	return []string{string(r.ID)}, nil
}
