package cluster

import (
	"slices"
	"strings"
)

// closeNetworkDefaults converts a cluster that was created before command set 19, once all of its
// nodes have that set. The defaults close, and whatever is open at that moment gets a kept grant.
func (s networkState) closeNetworkDefaults() {
	if s.t.meta.NetworksClosed || s.t.authority == nil || !s.t.allKnow(commandSet19) {
		return
	}
	s.t.meta.NetworksClosed = true
	s.node().useNeutronDefaults()
	for _, p := range collect(values(&s.t.projects)) {
		s.keepOpenIngress(p.ID)
	}
	for _, r := range collect(values(&s.t.routers)) {
		var prefixes []string
		for _, route := range r.Routes {
			if isIPv6Prefix(route.Destination) && !strings.HasSuffix(route.Destination, "/0") {
				prefixes = append(prefixes, route.Destination)
			}
		}
		if len(prefixes) > 0 && r.Gateway.Port != "" {
			s.keep(GrantRoutedPrefixes, string(r.ID), prefixes...)
		}
	}
	for _, n := range collect(values(&s.t.networks)) {
		s.keepNetworkAccess(n)
	}
}

func (s networkState) keep(kind GrantKind, object string, more ...string) {
	g := &NetworkGrant{Kind: kind, Object: object, Values: more, Kept: true}
	if old, ok := s.t.grant(kind, object); ok {
		g.Values = slices.Concat(old.Values, more)
	}
	s.putGrant(g)
}

// keepOpenIngress limits the initial ingress rules of a project's default group to its members, as
// those of a new project are. The ports that have the group stay open, and keep their groups, because
// tools that manage them would undo any change.
func (s networkState) keepOpenIngress(project ProjectID) {
	s.keepDefault(project)
	group := s.t.defaultGroupID(project)
	for _, initial := range firstRules(group, 0, Ingress) {
		old, ok := s.t.securityRules.Get(initial.ID)
		if !ok || old.RemoteGroup != "" {
			continue
		}
		r := *old
		r.RemoteGroup = group
		s.putSecurityRule(&r)
		s.touchSecurityGroup(group)
		for _, p := range collect(s.t.portsWithGroup(group)) {
			s.keep(GrantOpenIngress, string(p.ID), string(r.ID))
		}
	}
}

// keepNetworkAccess keeps what the ports and subnets of a network could reach.
func (s networkState) keepNetworkAccess(n *Network) {
	var routed, leaves bool
	for r := range resolved(&s.t.routersOn, &s.t.routers, string(n.ID)+sep) {
		routed, leaves = true, leaves || r.Gateway.Port != ""
	}
	provider := n.Type != NetworkVXLAN
	for _, p := range collect(s.t.portsOn(n.ID)) {
		_, attached := s.t.instances.Get(InstanceID(p.Device))
		if attached && !p.Switched {
			p = p.Clone()
			p.Switched = true
			s.putPort(p)
		}
		// A router's external ports on a provider network follow the grants of the ports behind it.
		derived := provider && (p.DeviceOwner == ownerRouterGateway || p.DeviceOwner == ownerFloatingIP)
		if p.Device != "" && !p.Binding.Direct && !derived && (provider || routed) {
			s.keep(GrantReachHosts, string(p.ID))
		}
	}
	for _, subnet := range collect(resolved(&s.t.subnetOf, &s.t.subnets, string(n.ID)+sep)) {
		if (provider || n.External) && len(subnet.Nameservers()) == 0 {
			s.keep(GrantHostDNS, string(subnet.ID))
		}
		if leaves && isIPv6Prefix(subnet.CIDR) && !s.t.isOperatorsPool(subnet.Pool) {
			s.keep(GrantRoutable, string(subnet.ID))
		}
	}
}
