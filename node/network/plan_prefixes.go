package network

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/kilonova/kilonova/cluster"
)

// minClaimBits is the length of the shortest IPv6 prefix that a project can claim without a subnet
// pool: that of a whole site (RFC 6177). One subnet could otherwise claim all addresses.
const minClaimBits = 48

// prefixClaim is a subnet whose addresses a router sends to an external network without NAT.
type prefixClaim struct {
	prefix   netip.Prefix
	external cluster.NetworkID
	subnet   cluster.SubnetID
	project  cluster.ProjectID
	pooled   bool // an administrator has shared its subnet pool, or has given it the grant
	routable bool // see cluster.View.IsRoutable
	created  cluster.Time
}

// outranks reports whether c has the better right to the addresses that it shares with other.
func (c prefixClaim) outranks(other prefixClaim) bool {
	if c.pooled != other.pooled {
		return c.pooled
	}
	return cmp.Or(cmp.Compare(c.created, other.created), cmp.Compare(c.subnet, other.subnet)) <= 0
}

// routesUnchanged reports whether a router forwards a prefix to its external network without NAT.
func routesUnchanged(r *cluster.Router, p netip.Prefix) bool {
	return r.Gateway.Port != "" && (p.Addr().Is6() || !r.Gateway.SNAT)
}

// poolsChanged reports whether a claim's pool was shared or unshared, which no feed of a view tells.
func (p *planner) poolsChanged(view *cluster.View) bool {
	for id, was := range p.pools {
		if view.IsOperatorsPool(id) != was {
			clear(p.pools)
			return true
		}
	}
	return false
}

// claimsOf returns the subnets that a router has an interface on, and those of its own project that
// it reaches through an extra route, such as a network behind a firewall guest.
func (p *planner) claimsOf(view *cluster.View, r *cluster.Router) []prefixClaim {
	var claims []prefixClaim
	claim := func(s *cluster.Subnet) {
		if s.Pool != "" {
			p.pools[s.Pool] = view.IsOperatorsPool(s.Pool)
		}
		grant, granted := view.NetworkGrant(cluster.GrantRoutable, string(s.ID))
		vouched := p.pools[s.Pool] || granted && !grant.Kept
		claims = append(claims, prefixClaim{parsePrefix(s.CIDR), r.Gateway.Network, s.ID, s.Project, vouched, vouched || granted, s.Created})
	}
	for _, i := range r.Interfaces {
		port, ok := view.Port(i.Port)
		if !ok {
			continue
		}
		for _, ip := range port.FixedIPs {
			if s, ok := view.Subnet(ip.Subnet); ok && routesUnchanged(r, parsePrefix(s.CIDR)) {
				claim(s)
			}
		}
	}
	if routed := unchangedRoutes(r); len(routed) > 0 {
		p.routing[r.ID] = r.Project
		for s := range view.Subnets() {
			if s.Project == r.Project && slices.ContainsFunc(routed, parsePrefix(s.CIDR).Overlaps) {
				claim(s)
			}
		}
	}
	return claims
}

// unchangedRoutes returns the destinations of the extra routes whose traffic leaves without NAT.
func unchangedRoutes(r *cluster.Router) (routed []netip.Prefix) {
	for _, route := range routesOf(r.Routes) {
		if route.Destination.Bits() > 0 && routesUnchanged(r, route.Destination) {
			routed = append(routed, route.Destination)
		}
	}
	return routed
}

// updateClaims records the claims of the changed routers, and of those whose routes may lead to a
// changed network. If any differ, it adds the routers whose gateway port is on this host.
func (p *planner) updateClaims(view *cluster.View, networks set[cluster.NetworkID], routers set[cluster.RouterID]) {
	for router, project := range p.routing {
		for id := range networks {
			if n, ok := view.Network(id); !ok || n.Project == project {
				routers[router] = true
				break
			}
		}
	}
	changed := false
	for id := range routers {
		var claims []prefixClaim
		delete(p.routing, id)
		if r, ok := view.Router(id); ok {
			claims = p.claimsOf(view, r)
		}
		changed = changed || !slices.Equal(claims, p.claims[id])
		if p.claims[id] = claims; claims == nil {
			delete(p.claims, id)
		}
	}
	if changed {
		for r := range view.RoutersAt(p.self) {
			routers[r.ID] = true
		}
	}
}

// routablePrefixes returns the IPv6 prefixes that a router lets out.
func (p *planner) routablePrefixes(view *cluster.View, r *cluster.Router) (prefixes []netip.Prefix) {
	for _, c := range p.claims[r.ID] {
		if c.routable && c.prefix.Addr().Is6() {
			prefixes = append(prefixes, c.prefix)
		}
	}
	if grant, ok := view.NetworkGrant(cluster.GrantRoutedPrefixes, string(r.ID)); ok {
		for _, text := range grant.Values {
			prefixes = append(prefixes, parsePrefix(text).Masked())
		}
	}
	return prefixes
}

// foreignPrefixes returns the parts of a router's subnets and routes that belong to other projects
// on its external network. A route has no claim of its own, because its project can add any.
func (p *planner) foreignPrefixes(r *cluster.Router) []netip.Prefix {
	own := p.claims[r.ID]
	var foreign []netip.Prefix
	routed := unchangedRoutes(r)
	for _, c := range own {
		routed = append(routed, c.prefix)
	}
	if len(routed) == 0 {
		return nil
	}
	for _, claims := range p.claims {
		for _, other := range claims {
			tooWide := !other.pooled && other.prefix.Addr().Is6() && other.prefix.Bits() < minClaimBits
			if other.external != r.Gateway.Network || other.project == r.Project || tooWide || !slices.ContainsFunc(routed, other.prefix.Overlaps) {
				continue
			}
			wins := func(c prefixClaim) bool {
				return c.prefix.Overlaps(other.prefix) && (c.project == other.project || c.outranks(other))
			}
			if !slices.ContainsFunc(own, wins) {
				foreign = append(foreign, other.prefix)
			}
		}
	}
	slices.SortFunc(foreign, netip.Prefix.Compare)
	return slices.Compact(foreign)
}
