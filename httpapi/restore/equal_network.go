package restore

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"github.com/kilonova/kilonova/cluster"
)

// This file changes and removes the networking that a project has here, where that differs from its description.

// byID indexes saved records by the IDs that stand for them here.
func byID[T any, ID comparable](saved []T, idOf func(T) (ID, bool)) map[ID]T {
	all := map[ID]T{}
	for _, record := range saved {
		id, _ := idOf(record)
		all[id] = record
	}
	return all
}

// changeNetworking takes each resource before those that it depends on.
func (r *projectRestore) changeNetworking() {
	here := r.view.DescribeProject(r.project)
	if r.scope == createsMissing || here == nil {
		return
	}
	r.changeFloatingIPs(here.FloatingIPs)
	r.dropBalancers(here.Balancers)
	r.changeTrunks(here.Trunks)
	r.changeRouters(here)
	r.dropPorts(here.Ports)
	r.changeNetworks(here.Networks)
	r.changeGroups(here)
}

func (r *projectRestore) changeGroups(here *cluster.SavedProject) {
	groups := byID(r.saved.Groups, func(g *cluster.SecurityGroup) (cluster.SecurityGroupID, bool) { return r.groupID(g.ID) })
	find := func(v *cluster.View, id cluster.SecurityGroupID) (*cluster.SecurityGroup, bool) {
		return v.SecurityGroupOf(r.project, id)
	}
	for _, g := range slices.Collect(r.view.SecurityGroupsOf(r.project)) {
		g, _ = find(r.view, g.ID) // It loses its rules that name a deleted group.
		if it, saved, next := named("security group", g.Name, g.ID), groups[g.ID], *g; saved != nil {
			next.Name, next.Description, next.Tags, next.Stateless = saved.Name, saved.Description, saved.Tags, saved.Stateless
			change(r, it, find, &next, &cluster.PutSecurityGroup{Group: next})
		} else if g.Name != cluster.DefaultGroup {
			r.drop(it, &cluster.DeleteSecurityGroup{ID: g.ID})
		}
	}
	addresses := byID(r.saved.AddressGroups, func(g *cluster.AddressGroup) (cluster.AddressGroupID, bool) { return r.addressGroupID(g.ID) })
	for _, g := range here.AddressGroups {
		it, saved, next := named("address group", g.Name, g.ID), addresses[g.ID], *g
		if saved == nil {
			r.drop(it, &cluster.DeleteAddressGroup{ID: g.ID})
			continue
		}
		next.Name, next.Description, next.Tags = saved.Name, saved.Description, saved.Tags
		next.Addresses = slices.DeleteFunc(slices.Clone(g.Addresses), func(a string) bool {
			return !slices.Contains(saved.Addresses, a) && r.removes(it, "the address "+a)
		})
		for _, a := range saved.Addresses {
			if !slices.Contains(next.Addresses, a) {
				next.Addresses = append(next.Addresses, a)
			}
		}
		if len(next.Addresses) == len(saved.Addresses) && r.scope >= removesParts && !r.used[it.id] {
			next.Addresses = saved.Addresses // in their saved order
		}
		change(r, it, (*cluster.View).AddressGroup, &next, &cluster.PutAddressGroup{Group: next})
	}
}

// isPrivate reports whether a network is one that the project takes along, and that this cluster's administrators
// have neither opened to others nor mapped.
func (r *projectRestore) isPrivate(id cluster.NetworkID) bool {
	n, ok := r.view.Network(id)
	return ok && n.Project == r.project && n.Type == cluster.NetworkVXLAN && !n.Shared && !n.External &&
		!slices.Contains(slices.Collect(maps.Values(r.networks)), id)
}

// stayedHere reports whether a port is that of a load balancer which no description brings.
func (r *projectRestore) stayedHere(port cluster.PortID) bool {
	return slices.ContainsFunc(slices.Collect(r.view.LoadBalancersOf(r.project)), func(b *cluster.LoadBalancer) bool {
		return b.Port == port && (b.TerminatesTLS() || !r.isPrivate(b.Network))
	})
}

// portFor returns the ID of the port that stands for a saved one.
func (r *projectRestore) portFor(saved cluster.PortID) cluster.PortID {
	id, _ := r.portID(saved)
	return cmp.Or(r.ports[saved], id)
}

// changeFloatingIPs only closes one that an incomplete description lacks, because it may never have reached the other
// site, and its address would be lost.
func (r *projectRestore) changeFloatingIPs(here []*cluster.FloatingIP) {
	all := byID(r.saved.FloatingIPs, func(f *cluster.FloatingIP) (cluster.FloatingIPID, bool) { return r.floatingIPID(f.ID) })
	for _, f := range here {
		it, saved := named("floating IP", f.Address, f.ID), all[f.ID]
		switch {
		case r.stayedHere(f.Target), saved == nil && r.keeps(it):
			continue
		case saved == nil && r.saved.Complete:
			if err := r.do(&cluster.DeleteFloatingIP{ID: f.ID}); err == nil {
				r.note("The floating IP %s is released, because it does not exist %s.", f.Address, r.origin)
				continue
			}
			fallthrough
		case saved == nil:
			r.note("The floating IP %s stays allocated and leads nowhere, because it does not exist %s.", f.Address, r.origin)
			saved = &cluster.FloatingIP{Description: f.Description, Tags: f.Tags, DNSName: f.DNSName}
		}
		r.changeForwardings(it, f, saved)
		f, _ = r.view.FloatingIP(f.ID)
		next := *f
		next.Description, next.Tags, next.DNSName = saved.Description, saved.Tags, saved.DNSName
		if f.Target != "" && (saved.Target == "" && r.removes(it, "its association with "+f.FixedAddress) ||
			saved.Target != "" && (f.Target != r.portFor(saved.Target) || f.FixedAddress != cmp.Or(saved.FixedAddress, f.FixedAddress))) {
			next.Target, next.FixedAddress = "", ""
		}
		change(r, it, (*cluster.View).FloatingIP, &next, &cluster.PutFloatingIP{FloatingIP: next})
	}
}

// changeForwardings deletes those that differ from the saved ones, which ensureFloatingIP then creates.
func (r *projectRestore) changeForwardings(it resource, f, saved *cluster.FloatingIP) {
	for _, x := range f.Forwardings {
		op := &cluster.DeletePortForwarding{FloatingIP: f.ID, ID: x.ID}
		i := slices.IndexFunc(saved.Forwardings, func(o cluster.PortForwarding) bool {
			return o.ID == x.ID || r.partID(o.ID) == x.ID || !r.keepsIDs && o.Protocol == x.Protocol && o.External == x.External
		})
		if i < 0 {
			r.remove(it, fmt.Sprintf("the forwarding from the %s port %d to port %d of %s", x.Protocol, x.External.First, x.Internal.First, x.FixedAddress), op)
			continue
		}
		wanted := saved.Forwardings[i]
		if wanted.ID, wanted.Target = x.ID, r.portFor(wanted.Target); wanted != x {
			change(r, it, (*cluster.View).FloatingIP, nil, op)
		}
	}
}

// dropBalancers only disables one that an incomplete description lacks, as changeFloatingIPs does.
func (r *projectRestore) dropBalancers(here []cluster.SavedBalancer) {
	saved := byID(r.saved.LoadBalancers, func(b cluster.SavedReference) (cluster.LoadBalancerID, bool) {
		return r.balancerID(cluster.LoadBalancerID(b.ID))
	})
	for _, present := range here {
		b := present.Balancer
		it := named("load balancer", b.Name, b.ID)
		if _, ok := saved[b.ID]; ok || r.stayedHere(b.Port) || r.keeps(it) {
			continue
		}
		if r.saved.Complete {
			r.drop(it, &cluster.DeleteLoadBalancer{ID: b.ID, Cascade: true})
		}
		if _, stays := r.view.LoadBalancer(b.ID); stays && !b.Down {
			b.Down = true
			if err := r.do(&cluster.ChangeLoadBalancer{ID: b.ID, Attributes: &b.BalancerAttributes}); err != nil {
				r.refuseChange(it, err)
			} else {
				r.note("The load balancer %s is disabled, because it does not exist %s.", it.name, r.origin)
			}
		}
	}
}

func (r *projectRestore) changeRouters(here *cluster.SavedProject) {
	all := byID(r.saved.Routers, func(saved cluster.SavedRouter) (cluster.RouterID, bool) { return r.routerID(saved.Router.ID) })
	inside := func(address string) bool {
		a, _ := netip.ParseAddr(address)
		return slices.ContainsFunc(here.Subnets, func(s *cluster.Subnet) bool {
			cidr, _ := netip.ParsePrefix(s.CIDR)
			return cidr.Contains(a) && r.isPrivate(s.Network)
		})
	}
	for _, present := range here.Routers {
		router := present.Router
		it := named("router", router.Name, router.ID)
		switch saved, ok := all[router.ID]; {
		case ok:
			r.changeRouter(it, present, saved, inside)
		case r.keeps(it):
		case slices.ContainsFunc(router.Interfaces, func(i cluster.RouterInterface) bool { return !r.isPrivate(i.Network) }):
			r.note("The router %s stays, although it does not exist %s, because it serves a shared or mapped network.", it.name, r.origin)
		default:
			bare := *router
			bare.Routes = nil
			r.changeRouter(it, present, cluster.SavedRouter{Router: &bare}, inside)
			r.drop(it, &cluster.DeleteRouter{ID: router.ID})
		}
	}
}

// changeRouter leaves what leads to other networks than the project's own, because another site could not have
// that. So does a gateway, unless the description shows that its site could have one.
func (r *projectRestore) changeRouter(it resource, present, saved cluster.SavedRouter, inside func(address string) bool) {
	was := saved.Router
	router, _ := r.view.Router(present.Router.ID)
	op := &cluster.PutRouter{Router: *router.Clone()}
	next := &op.Router
	next.Name, next.Description, next.Down, next.Tags = was.Name, was.Description, was.Down, was.Tags
	if r.isImport() { // An earlier run may have disabled the source's router.
		next.Down = was.Down && router.Down
	}
	switch {
	case router.Gateway.Network == "" || was.Gateway.Network != "":
	case r.scope >= removesParts && !r.saved.Complete && !slices.ContainsFunc(r.saved.Networks, func(n *cluster.Network) bool { return n.External }):
		r.note("The router %s keeps its gateway. It has none %s, which may lack an external network.", it.name, r.origin)
	case r.removes(it, "its gateway"):
		op.Gateway, next = &cluster.GatewayChange{}, nil
	}
	op.Router.Routes = slices.DeleteFunc(op.Router.Routes, func(route cluster.Route) bool {
		return !slices.Contains(was.Routes, route) && (op.Gateway != nil || inside(route.NextHop)) && r.removes(it, "the route to "+route.Destination)
	})
	change(r, it, (*cluster.View).Router, next, op)
	for _, address := range present.Addresses {
		subnet, ok := r.view.Subnet(address.Subnet)
		if ok && r.isPrivate(subnet.Network) && !slices.ContainsFunc(saved.Addresses, func(a cluster.FixedIP) bool {
			id, _ := r.subnetID(a.Subnet)
			return id == address.Subnet && a.Address == address.Address
		}) {
			r.remove(it, "the interface "+address.Address, &cluster.RemoveRouterInterface{Router: router.ID, Subnet: address.Subnet})
		}
	}
	router, _ = r.view.Router(router.ID)
	for _, i := range router.Interfaces { // Terraform knows an interface by its port, so ensureRouter creates it again.
		isSaved := slices.ContainsFunc(was.Interfaces, func(o cluster.RouterInterface) bool { return o.Port == i.Port })
		if !isSaved && r.scope == removesResources && !r.final && r.isPrivate(i.Network) && len(saved.Addresses) == len(was.Interfaces) {
			if err := r.do(&cluster.RemoveRouterInterface{Router: router.ID, Port: i.Port}); err != nil {
				r.note("The interface %s of the router %s has another ID %s. %v", i.Port, it.name, r.origin, err)
			}
		}
	}
}

// dropPorts deletes the ports without a device that the description lacks, which frees their addresses.
func (r *projectRestore) dropPorts(here []cluster.SavedPort) {
	all := byID(r.saved.Ports, func(p cluster.SavedPort) (cluster.PortID, bool) { return r.portID(p.ID) })
	for _, saved := range r.saved.Balancers {
		all[r.portFor(saved.Port.ID)] = saved.Port
	}
	for _, present := range here {
		if _, ok := all[present.ID]; !ok && r.isPrivate(cluster.NetworkID(present.Network.ID)) && !r.attached[present.ID] {
			r.drop(named("port", present.Name, present.ID), &cluster.DeletePort{ID: present.ID})
		}
	}
}

func (r *projectRestore) changeNetworks(here []*cluster.Network) {
	private := slices.DeleteFunc(slices.Clone(r.saved.Networks), func(n *cluster.Network) bool { return n.Type != cluster.NetworkVXLAN })
	networks := byID(private, func(n *cluster.Network) (cluster.NetworkID, bool) { return r.networkID(n.ID) })
	subnets := byID(r.saved.Subnets, func(s *cluster.Subnet) (cluster.SubnetID, bool) { return r.subnetID(s.ID) })
	for _, n := range here {
		it, saved := named("network", n.Name, n.ID), networks[n.ID]
		if !r.isPrivate(n.ID) {
			continue
		} else if saved == nil {
			r.drop(it, &cluster.DeleteNetwork{ID: n.ID})
			continue
		}
		for _, s := range slices.Collect(r.view.SubnetsOf(n.ID)) {
			r.changeSubnet(s, subnets[s.ID])
		}
		n, _ = r.view.Network(n.ID) // A change of a subnet is one of its network.
		next := *n
		r.takeNetwork(&next, saved)
		change(r, it, (*cluster.View).Network, &next, &cluster.PutNetwork{Network: next})
	}
}

func (r *projectRestore) changeSubnet(s, saved *cluster.Subnet) {
	it, next := named("subnet", cmp.Or(s.Name, s.CIDR), s.ID), *s
	if saved == nil {
		r.drop(it, &cluster.DeleteSubnet{ID: s.ID})
		return
	}
	next.Name, next.Description, next.Tags, next.DHCP = saved.Name, saved.Description, saved.Tags, saved.DHCP
	next.Gateway, next.Pools, next.Routes, next.DNS, next.WrittenDNS = saved.Gateway, saved.Pools, saved.Routes, saved.DNS, saved.WrittenDNS
	change(r, it, (*cluster.View).Subnet, &next, &cluster.PutSubnet{Subnet: next})
}
