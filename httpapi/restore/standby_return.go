package restore

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"reflect"
	"slices"

	"github.com/kilonova/kilonova/cluster"
)

// This file changes the networking that a project has left at this site into what the other site describes.
// The activation then creates what is missing.
//
// A floating IP or a load balancer that the description lacks may never have reached the other site. So
// these are only closed, and keep their addresses and settings.

// equalizer compares a project's present description with the saved one.
type equalizer struct {
	*projectRestore
	here     *cluster.SavedProject
	attached map[cluster.PortID]bool // the ports of servers and load balancers at the other site

	// used has the IDs of all that servers depend on which already ran here. Those stay as they are.
	used map[string]bool

	// keepsExtras leaves what the saved description lacks, because that describes only a part of the
	// project, or an earlier time.
	keepsExtras bool
}

// newEqualizer returns nil once the project has been activated, because this site's changes are then the newer ones.
func (p *standbyPass) newEqualizer(r *projectRestore) *equalizer {
	e := &equalizer{projectRestore: r, here: p.view.DescribeProject(p.project), attached: map[cluster.PortID]bool{}, used: map[string]bool{}}
	if p.standby.Activated != 0 || e.here == nil {
		return nil
	}
	e.keepsExtras = p.before() != 0
	for _, in := range p.view.SiteOf(p.project).Here {
		if !slices.Contains(p.standby.Activation.Released, in.ID) {
			e.keepsExtras = true
			e.markUsed(in)
		}
	}
	for _, m := range p.view.StandbyMembers(p.standby.ID) {
		if m.Saved != nil && m.Saved.Server != nil {
			for _, port := range m.Saved.Server.Ports {
				e.attached[port.ID] = true
			}
		}
	}
	for _, b := range p.saved.Balancers {
		e.attached[b.Port.ID] = true
	}
	return e
}

func (e *equalizer) markUsed(in *cluster.Instance) {
	for _, id := range in.Ports {
		port, ok := e.view.Port(id)
		if !ok {
			continue
		}
		e.used[string(port.Network)] = true
		for f := range e.view.FloatingIPsTo(port.ID) {
			e.used[string(f.ID)] = true
		}
		for router := range e.view.RoutersOn(port.Network) {
			e.used[string(router.ID)] = true
		}
		for _, g := range e.view.PortGroups(port) {
			e.used[string(g.ID)] = true
			for _, rule := range e.view.SecurityGroupRules(g) {
				e.used[string(rule.RemoteAddressGroup)] = true
			}
		}
	}
}

// change commits an op, unless servers depend on what has the ID. what continues the sentence that notes it.
func (e *equalizer) change(kind, name, id, what string, op cluster.Op) {
	if name = cmp.Or(name, id); e.used[id] {
		e.note("The %s %s differs from the other site's. It stays as it is, because servers that run here use it.", kind, name)
	} else if err := e.do(op); err != nil {
		e.fail(kind, name, bad("It lacks the other site's changes. %v", err))
	} else {
		e.note("The %s %s %s, as at the other site.", kind, name, what)
	}
}

// drop deletes what opens no path by itself. That stays while something uses it, such as the copy of a deleted server.
func (e *equalizer) drop(kind, name string, op cluster.Op) {
	if e.keepsExtras {
		return
	}
	switch err := e.do(op); {
	case err == nil:
		e.note("The %s %s is deleted, because the other site does not have it.", kind, name)
	case cluster.CodeOf(err) == cluster.Conflict:
		e.note("The %s %s stays, although the other site does not have it. %v", kind, name, err)
	default:
		e.fail(kind, name, err)
	}
}

// byID indexes saved records by the IDs that stand for them here.
func byID[T any, ID comparable](saved []T, idOf func(T) (ID, bool)) map[ID]T {
	all := map[ID]T{}
	for _, record := range saved {
		id, _ := idOf(record)
		all[id] = record
	}
	return all
}

// beforeServers closes what the other site has closed, so it must come before any server starts.
func (e *equalizer) beforeServers() {
	e.equalFloatingIPs()
	e.disableBalancers()
	e.equalRouters()
	e.dropPorts()
	e.equalNetworks()
	for _, saved := range e.saved.AddressGroups {
		id, _ := e.addressGroupID(saved.ID)
		if g, ok := e.view.AddressGroup(id); ok && g.Project == e.project {
			next := *g
			next.Name, next.Description, next.Tags, next.Addresses = saved.Name, saved.Description, saved.Tags, saved.Addresses
			if !reflect.DeepEqual(g, &next) {
				e.change("address group", g.Name, string(id), "gets other addresses or settings", &cluster.PutAddressGroup{Group: next})
			}
		}
	}
	for _, saved := range e.saved.Groups {
		id, _ := e.groupID(saved.ID)
		if g, ok := e.view.SecurityGroupOf(e.project, id); ok {
			next := *g
			next.Name, next.Description, next.Tags, next.Stateless = saved.Name, saved.Description, saved.Tags, saved.Stateless
			if !reflect.DeepEqual(g, &next) {
				e.change("security group", g.Name, string(id), "gets other settings", &cluster.PutSecurityGroup{Group: next})
			}
		}
	}
}

// updatePorts gives the ports without a device their saved filters. Their groups must exist.
func (e *equalizer) updatePorts() {
	for _, saved := range e.saved.Ports {
		id, _ := e.portID(saved.ID)
		if port, ok := e.view.Port(id); ok && port.Project == e.project && port.Device == "" && !e.used[string(port.Network)] {
			e.remap(&saved)
			e.fail("port", cmp.Or(saved.Name, string(id)), e.updatePort(port, &saved))
		}
	}
}

// afterServers deletes the groups that the other site lacks, once ports and rules no longer name them.
func (e *equalizer) afterServers() {
	e.updatePorts()
	groups := byID(e.saved.Groups, func(g *cluster.SecurityGroup) (cluster.SecurityGroupID, bool) { return e.groupID(g.ID) })
	for _, g := range e.here.Groups {
		if groups[g.ID] == nil && g.Name != cluster.DefaultGroup {
			e.drop("security group", cmp.Or(g.Name, string(g.ID)), &cluster.DeleteSecurityGroup{ID: g.ID})
		}
	}
	addresses := byID(e.saved.AddressGroups, func(g *cluster.AddressGroup) (cluster.AddressGroupID, bool) { return e.addressGroupID(g.ID) })
	for _, g := range e.here.AddressGroups {
		if addresses[g.ID] == nil {
			e.drop("address group", cmp.Or(g.Name, string(g.ID)), &cluster.DeleteAddressGroup{ID: g.ID})
		}
	}
}

// isPrivate reports whether a network is one that the project takes along to the other site, and that this
// cluster's administrators have neither opened to others nor mapped.
func (e *equalizer) isPrivate(id cluster.NetworkID) bool {
	n, ok := e.view.Network(id)
	return ok && n.Project == e.project && n.Type == cluster.NetworkVXLAN && !n.Shared && !n.External &&
		!slices.Contains(slices.Collect(maps.Values(e.networks)), id)
}

// stayedHere reports whether a port is that of a load balancer which no activation brings.
func (e *equalizer) stayedHere(port cluster.PortID) bool {
	return slices.ContainsFunc(slices.Collect(e.view.LoadBalancersOf(e.project)), func(b *cluster.LoadBalancer) bool {
		return b.Port == port && (b.TerminatesTLS() || !e.isPrivate(b.Network))
	})
}

func (e *equalizer) equalFloatingIPs() {
	all := byID(e.saved.FloatingIPs, func(f *cluster.FloatingIP) (cluster.FloatingIPID, bool) { return e.floatingIPID(f.ID) })
	for _, f := range e.here.FloatingIPs {
		saved := all[f.ID]
		if saved == nil && e.keepsExtras || e.stayedHere(f.Target) {
			continue
		} else if saved == nil {
			e.note("The floating IP %s stays allocated and leads nowhere, because the other site does not have it.", f.Address)
			saved = &cluster.FloatingIP{Description: f.Description, Tags: f.Tags}
		}
		for _, x := range f.Forwardings {
			if !slices.Contains(saved.Forwardings, x) {
				what := fmt.Sprintf("loses its forwarding from the %s port %d to port %d of %s", x.Protocol, x.External.First, x.Internal.First, x.FixedAddress)
				e.change("floating IP", f.Address, string(f.ID), what, &cluster.DeletePortForwarding{FloatingIP: f.ID, ID: x.ID})
			}
		}
		f, _ = e.view.FloatingIP(f.ID)
		next := *f
		next.Description, next.Tags = saved.Description, saved.Tags
		if f.Target != saved.Target || f.FixedAddress != saved.FixedAddress {
			next.Target, next.FixedAddress = "", ""
		}
		if !reflect.DeepEqual(f, &next) {
			e.change("floating IP", f.Address, string(f.ID), "gets another target or description", &cluster.PutFloatingIP{FloatingIP: next})
		}
	}
}

func (e *equalizer) disableBalancers() {
	saved := byID(e.saved.LoadBalancers, func(b cluster.SavedReference) (cluster.LoadBalancerID, bool) {
		return e.balancerID(cluster.LoadBalancerID(b.ID))
	})
	for _, present := range e.here.Balancers {
		b := present.Balancer
		if _, ok := saved[b.ID]; !ok && !b.Down && !e.keepsExtras && !e.stayedHere(b.Port) {
			b.Down = true
			e.change("load balancer", b.Name, string(b.ID), "is disabled, so that it is out of service", &cluster.ChangeLoadBalancer{ID: b.ID, Attributes: &b.BalancerAttributes})
		}
	}
}

func (e *equalizer) equalRouters() {
	all := byID(e.saved.Routers, func(r cluster.SavedRouter) (cluster.RouterID, bool) { return e.routerID(r.Router.ID) })
	for _, present := range e.here.Routers {
		r := present.Router
		name := cmp.Or(r.Name, string(r.ID))
		switch saved, ok := all[r.ID]; {
		case ok:
			e.equalRouter(present, saved)
		case e.keepsExtras:
		case slices.ContainsFunc(r.Interfaces, func(i cluster.RouterInterface) bool { return !e.isPrivate(i.Network) }):
			e.note("The router %s stays, although the other site does not have it, because it serves a shared or mapped network.", name)
		default:
			bare := *r
			bare.Routes = nil
			e.equalRouter(present, cluster.SavedRouter{Router: &bare})
			e.drop("router", name, &cluster.DeleteRouter{ID: r.ID})
		}
	}
}

// equalRouter leaves what leads to other networks than the project's own, because the other site could not have
// that. So does a gateway, unless the other site shows that it has an external network.
func (e *equalizer) equalRouter(present, saved cluster.SavedRouter) {
	r, was := present.Router, saved.Router
	op, what := &cluster.PutRouter{Router: *r.Clone()}, "gets other routes or settings"
	next := &op.Router
	next.Name, next.Description, next.Down, next.Tags = was.Name, was.Description, was.Down, was.Tags
	switch {
	case r.Gateway.Network == "" || was.Gateway.Network != "":
	case slices.ContainsFunc(e.saved.Networks, func(n *cluster.Network) bool { return n.External }):
		op.Gateway, what = &cluster.GatewayChange{}, "loses its gateway"
	default:
		e.note("The router %s keeps its gateway. It has none at the other site, which may lack an external network.", cmp.Or(r.Name, string(r.ID)))
	}
	next.Routes = slices.DeleteFunc(next.Routes, func(route cluster.Route) bool {
		return !slices.Contains(was.Routes, route) && (op.Gateway != nil || e.isInside(route.NextHop))
	})
	if op.Gateway != nil || len(next.Routes) != len(r.Routes) ||
		next.Name != r.Name || next.Description != r.Description || next.Down != r.Down || !slices.Equal(next.Tags, r.Tags) {
		e.change("router", r.Name, string(r.ID), what, op)
	}
	for _, address := range present.Addresses {
		subnet, ok := e.view.Subnet(address.Subnet)
		if ok && e.isPrivate(subnet.Network) && !slices.ContainsFunc(saved.Addresses, func(a cluster.FixedIP) bool {
			id, _ := e.subnetID(a.Subnet)
			return id == address.Subnet && a.Address == address.Address
		}) {
			e.change("router", r.Name, string(r.ID), "loses its interface "+address.Address, &cluster.RemoveRouterInterface{Router: r.ID, Subnet: address.Subnet})
		}
	}
}

// isInside reports whether an address is in a subnet of the project's private networks.
func (e *equalizer) isInside(address string) bool {
	a, _ := netip.ParseAddr(address)
	return slices.ContainsFunc(e.here.Subnets, func(s *cluster.Subnet) bool {
		cidr, _ := netip.ParsePrefix(s.CIDR)
		return cidr.Contains(a) && e.isPrivate(s.Network)
	})
}

// dropPorts deletes the ports without a device that the other site lacks, which frees their addresses.
func (e *equalizer) dropPorts() {
	all := byID(e.saved.Ports, func(p cluster.SavedPort) (cluster.PortID, bool) { return e.portID(p.ID) })
	for _, present := range e.here.Ports {
		network := cluster.NetworkID(present.Network.ID)
		if _, ok := all[present.ID]; !ok && e.isPrivate(network) && !e.attached[present.ID] {
			e.drop("port", cmp.Or(present.Name, string(present.ID)), &cluster.DeletePort{ID: present.ID})
		}
	}
}

func (e *equalizer) equalNetworks() {
	networks := byID(e.saved.Networks, func(n *cluster.Network) (cluster.NetworkID, bool) { return e.networkID(n.ID) })
	subnets := byID(e.saved.Subnets, func(s *cluster.Subnet) (cluster.SubnetID, bool) { return e.subnetID(s.ID) })
	for _, n := range e.here.Networks {
		saved := networks[n.ID]
		if !e.isPrivate(n.ID) {
			continue
		} else if saved == nil {
			e.drop("network", cmp.Or(n.Name, string(n.ID)), &cluster.DeleteNetwork{ID: n.ID})
			continue
		}
		next := *n
		next.Name, next.Description, next.Tags = saved.Name, saved.Description, saved.Tags
		next.Down, next.PortSecurity, next.DNSDomain = saved.Down, saved.PortSecurity, saved.DNSDomain
		if !reflect.DeepEqual(n, &next) {
			e.change("network", n.Name, string(n.ID), "gets other settings", &cluster.PutNetwork{Network: next})
		}
		for _, s := range slices.Collect(e.view.SubnetsOf(n.ID)) {
			e.equalSubnet(s, subnets[s.ID])
		}
	}
}

func (e *equalizer) equalSubnet(s, saved *cluster.Subnet) {
	name := cmp.Or(s.Name, s.CIDR)
	if saved == nil {
		e.drop("subnet", name, &cluster.DeleteSubnet{ID: s.ID})
		return
	}
	next := *s
	next.Name, next.Description, next.Tags, next.DHCP = saved.Name, saved.Description, saved.Tags, saved.DHCP
	next.Gateway, next.Pools, next.Routes, next.DNS, next.WrittenDNS = saved.Gateway, saved.Pools, saved.Routes, saved.DNS, saved.WrittenDNS
	if !reflect.DeepEqual(s, &next) {
		e.change("subnet", name, string(s.Network), "gets other settings", &cluster.PutSubnet{Subnet: next})
	}
}
