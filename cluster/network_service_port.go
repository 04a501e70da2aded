package cluster

import "slices"

// A service port belongs to a router or a floating IP, and lives and dies with it. Gateway ports
// and the ports of floating IPs have no project, as in Neutron: they count against no quota, and
// only administrators and the owner of the external network see them.

// RouterOfPort finds the router that has the port as an interface or as its gateway. A port's
// device owner does not show that, because users can set it to anything.
func (v *View) RouterOfPort(p *Port) (*Router, bool) { return tablesOf(v).routerOfPort(p) }

func (t *tables) routerOfPort(p *Port) (*Router, bool) {
	r, ok := t.routers.Get(RouterID(p.Device))
	if !ok || r.Gateway.Port != p.ID && !slices.Contains(r.Interfaces, RouterInterface{Port: p.ID, Network: p.Network}) {
		return nil, false
	}
	return r, true
}

// FloatingIPOfPort finds the floating IP whose external address the port holds.
func (v *View) FloatingIPOfPort(p *Port) (*FloatingIP, bool) { return tablesOf(v).floatingIPOfPort(p) }

func (t *tables) floatingIPOfPort(p *Port) (*FloatingIP, bool) {
	f, ok := t.floatingIPs.Get(FloatingIPID(p.Device))
	if !ok || f.Port != p.ID {
		return nil, false
	}
	return f, true
}

func (t *tables) isServicePort(p *Port) bool {
	_, ofRouter := t.routerOfPort(p)
	_, ofFloatingIP := t.floatingIPOfPort(p)
	return ofRouter || ofFloatingIP
}

// makeServicePort stores a new port. Without fixed IPs it gets one of each IP version.
func (s networkState) makeServicePort(p *Port) *Error {
	_, exists := s.t.ports.Get(p.ID)
	if err := firstOf(checkPort(p), revised("Port", string(p.ID), 0, 0, exists), s.checkMACFree(p)); err != nil {
		return err
	}
	if err := s.claimAddresses(p, len(p.FixedIPs) == 0, nil); err != nil {
		return err
	}
	p.Revision, p.Created, p.Updated = s.t.meta.Index, s.t.meta.Time, s.t.meta.Time
	s.putPort(p)
	return nil
}

// readdressServicePort gives a port other addresses. It must run in a transaction.
func (s networkState) readdressServicePort(old *Port, ips []FixedIP) *Error {
	p := old.Clone()
	p.FixedIPs = ips
	s.dropPort(old)
	if err := s.claimAddresses(p, false, old.FixedIPs); err != nil {
		return err
	}
	p.Revision, p.Updated = s.t.meta.Index, s.t.meta.Time
	s.putPort(p)
	return nil
}

func (s networkState) dropServicePort(id PortID) {
	if p, ok := s.t.ports.Get(id); ok {
		s.dropPort(p)
	}
}

// checkNotServicePort refuses to delete a service port through the port API.
func (s networkState) checkNotServicePort(p *Port) *Error {
	if s.t.isServicePort(p) {
		return Errorf(Conflict, "Port %s cannot be deleted directly via the port API: has device owner %s.", p.ID, p.DeviceOwner).
			WithReason("ServicePortInUse")
	}
	return nil
}

// replaceServicePort is replacePort for a service port. Its owner must still work afterwards.
func (s networkState) replaceServicePort(old, p *Port) *Error {
	r, ofRouter := s.t.routerOfPort(old)
	readdressed := !slices.Equal(old.FixedIPs, p.FixedIPs)
	if p.Device != old.Device || p.DeviceOwner != old.DeviceOwner || p.MAC != old.MAC || p.PortSecurity || readdressed && !ofRouter {
		return Errorf(Conflict, "Port %s cannot be changed in this way via the port API: has device owner %s.", p.ID, old.DeviceOwner).
			WithReason("ServicePortInUse")
	}
	return s.atomically(func() *Error {
		if err := s.replacePort(old, p); err != nil || !readdressed {
			return err
		}
		if p.ID == r.Gateway.Port {
			return firstOf(s.checkExternalAddresses(p.ID), s.storeRouter(r.Clone(), r.Networks()))
		}
		for _, ip := range old.FixedIPs {
			if err := s.checkInterfaceUnused(r, ip.Subnet); err != nil && !hasSubnet(p, ip.Subnet) {
				return err
			}
		}
		return firstOf(s.checkInterface(r, p), s.checkRouterSubnets(r), s.storeRouter(r.Clone(), r.Networks()))
	})
}

// checkStaysExternal refuses to make a network internal while routers or floating IPs use it.
func (s networkState) checkStaysExternal(old, n *Network) *Error {
	if !old.External || n.External {
		return nil
	}
	for p := range s.t.portsOn(n.ID) {
		if p.DeviceOwner != OwnerRouterInterface && s.t.isServicePort(p) {
			return Errorf(Conflict, "External network %s cannot be updated to be made non-external, since it has existing "+
				"gateway ports or floating IPs.", n.ID).WithReason("ExternalNetworkInUse")
		}
	}
	return nil
}

// dropIdleFloatingIPs prepares the deletion of an external network. If its only ports are those of
// floating IPs that are not in use, it deletes them, as Neutron does.
func (s networkState) dropIdleFloatingIPs(id NetworkID) {
	var idle []*FloatingIP
	for p := range s.t.portsOn(id) {
		f, ok := s.t.floatingIPOfPort(p)
		if !ok || f.Router != "" {
			return
		}
		idle = append(idle, f)
	}
	for _, f := range idle {
		s.dropServicePort(f.Port)
		s.dropFloatingIP(f)
	}
}

// extendGateways gives an address of a new external subnet to each gateway port that has none of
// that IP version. A port stays as it is if the subnet is full or overlaps one of the router's.
func (s networkState) extendGateways(n *Subnet) {
	ipv4 := isIPv4(FixedIP{Address: n.CIDR})
	for _, r := range collect(resolved(&s.t.routersThrough, &s.t.routers, string(n.Network)+sep)) {
		p, _ := s.t.ports.Get(r.Gateway.Port)
		if slices.ContainsFunc(p.FixedIPs, func(ip FixedIP) bool { return isIPv4(ip) == ipv4 }) {
			continue
		}
		_ = s.atomically(func() *Error { // the subnet is created in any case
			if err := s.checkRouterSubnets(r); err != nil {
				return err
			}
			return s.readdressServicePort(p, append(slices.Clone(p.FixedIPs), FixedIP{Subnet: n.ID}))
		})
	}
}

// checkGatewayNotRouted refuses to change a subnet's gateway address while a router has it.
func (s networkState) checkGatewayNotRouted(old, n *Subnet) *Error {
	if id, ok := s.t.addresses.Get(addressKey(n.ID, old.Gateway)); ok && old.Gateway != n.Gateway {
		if p, _ := s.t.ports.Get(id); s.t.isServicePort(p) {
			return Errorf(Conflict, "Current gateway ip %s already in use by port %s. Unable to update.", old.Gateway, id).
				WithReason("GatewayIpInUse")
		}
	}
	return nil
}
