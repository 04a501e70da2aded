package cluster

import "slices"

// routers checks that routers and floating IPs agree with their ports, their nodes and each other.
func (c *verifier) routers() {
	t := tablesOf(c.v)
	owns := func(id PortID, device, owner string) bool {
		p, ok := t.ports.Get(id)
		return ok && p.Device == device && p.DeviceOwner == owner && !p.PortSecurity
	}
	for r := range c.v.Routers() {
		for _, i := range r.Interfaces {
			if !owns(i.Port, string(r.ID), OwnerRouterInterface) {
				c.fail("router %s has the interface %s, which does not belong to it", r.ID, i.Port)
			}
		}
		if r.Gateway.Port != "" && !owns(r.Gateway.Port, string(r.ID), ownerRouterGateway) {
			c.fail("router %s has the gateway port %s, which does not belong to it", r.ID, r.Gateway.Port)
		}
		if _, ok := t.nodes.Get(r.Node); r.Node != "" && !ok {
			c.fail("router %s is on node %s, which is not there", r.ID, r.Node)
		}
	}
	for f := range c.v.FloatingIPs() {
		if !owns(f.Port, string(f.ID), ownerFloatingIP) {
			c.fail("floating IP %s has the port %s, which does not belong to it", f.ID, f.Port)
		}
		if (f.Router == "") != (f.targets() == nil) {
			c.fail("floating IP %s has the router %q and the targets %v", f.ID, f.Router, f.targets())
		}
		if f.Target != "" {
			c.floatingTarget(f, f.Target, f.FixedAddress)
		}
		for _, x := range f.Forwardings {
			c.floatingTarget(f, x.Target, x.FixedAddress)
		}
	}
}

func (c *verifier) floatingTarget(f *FloatingIP, id PortID, address string) {
	p, _ := lookup(&tablesOf(c.v).ports, id)
	r, _ := lookup(&tablesOf(c.v).routers, f.Router)
	if !slices.ContainsFunc(p.FixedIPs, func(ip FixedIP) bool { return ip.Address == address }) {
		c.fail("floating IP %s points at %s, which is no address of port %s", f.ID, address, id)
	}
	if r.Gateway.Network != f.Network || !slices.Contains(r.Networks(), p.Network) {
		c.fail("floating IP %s has the router %q, which does not connect it with port %s", f.ID, f.Router, id)
	}
}
