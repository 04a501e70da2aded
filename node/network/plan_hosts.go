package network

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/hostnet/spec"
)

// Guests are kept from the hosts where they enter a provider network. A router's ports there are open
// only while a port behind it has cluster.GrantReachHosts. After NAT they cannot tell that port from
// others, so the router's private networks then filter too.

// hostsChanged updates what guests may reach of the hosts, and reports whether that has changed.
func (p *planner) hostsChanged(view *cluster.View, nodesChanged bool) bool {
	var inputs strings.Builder
	fmt.Fprint(&inputs, view.Settings().APIAddress)
	for e := range view.Endpoints() {
		fmt.Fprint(&inputs, " ", e.ID, e.Revision)
	}
	if !nodesChanged && inputs.String() == p.hostInputs {
		return false
	}
	p.hosts, p.hostInputs = view.HostAccess(), inputs.String()
	return true
}

func (t *topology) reachesHosts(port *cluster.Port) bool {
	return t.view.HasGrant(cluster.GrantReachHosts, string(port.ID))
}

// opensHosts reports whether a port behind a router, or its gateway port, may reach the hosts.
func (t *topology) opensHosts(r *cluster.Router) bool {
	if t.granted == nil {
		t.granted = set[cluster.NetworkID]{}
		for g := range t.view.NetworkGrants() {
			if port, ok := t.view.Port(cluster.PortID(g.Object)); ok && g.Kind == cluster.GrantReachHosts {
				t.granted[port.Network] = true
			}
		}
	}
	return t.view.HasGrant(cluster.GrantReachHosts, string(r.Gateway.Port)) ||
		slices.ContainsFunc(r.Interfaces, func(i cluster.RouterInterface) bool { return t.granted[i.Network] })
}

// planHostFilter returns what a network must filter.
func (t *topology) planHostFilter(n *cluster.Network) spec.HostFilter {
	filter := spec.HostFilter{Ports: t.hosts.Ports}
	if n.Type != cluster.NetworkVXLAN {
		filter.Addresses, filter.Resolvers = t.hosts.Addresses, t.view.Nameservers(n.ID)
		return filter
	}
	for r := range t.view.RoutersOn(n.ID) {
		if t.opensHosts(r) {
			filter.Addresses = append(filter.Addresses, t.hostsOutside(r)...)
			filter.Resolvers = append(filter.Resolvers, t.view.Nameservers(r.Gateway.Network)...)
		}
	}
	if len(filter.Addresses) == 0 {
		return spec.HostFilter{}
	}
	slices.SortFunc(filter.Addresses, netip.Addr.Compare)
	filter.Addresses = slices.Compact(filter.Addresses)
	return filter
}

// hostsOutside returns the hosts' addresses, except those that a router delivers to a private subnet.
func (t *topology) hostsOutside(r *cluster.Router) []netip.Addr {
	var private, others []netip.Prefix
	for _, route := range routesOf(r.Routes) {
		others = append(others, route.Destination)
	}
	for s := range t.view.SubnetsOf(r.Gateway.Network) {
		others = append(others, parsePrefix(s.CIDR))
	}
	for _, i := range r.Interfaces {
		if port, ok := t.view.Port(i.Port); ok && t.isPrivate(i.Network) {
			private = append(private, prefixesOf(t.view, port)...)
		}
	}
	return slices.DeleteFunc(slices.Clone(t.hosts.Addresses), func(a netip.Addr) bool {
		return slices.ContainsFunc(private, func(p netip.Prefix) bool {
			return p.Contains(a) && !slices.ContainsFunc(others, func(o netip.Prefix) bool { return o.Contains(a) && o.Bits() >= p.Bits() })
		})
	})
}
