package routing

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/hostnet/netns"
	"github.com/kilonova/kilonova/hostnet/spec"
)

// routeProtocol tells our routes from those that the kernel adds.
const routeProtocol = unix.RTPROT_STATIC

// state is the part of a router's namespace that routing netlink configures.
type state struct {
	ipv6      map[string]bool // the links on which it is enabled
	addresses map[linkAddress]bool
	tunnels   map[hop]spec.MAC // the forwarding entries of the transit link
	neighbors map[hop]spec.MAC // the permanent ones
	routes    map[routeKey]route
	policy    map[policyRule]bool
}

func newState() *state {
	return &state{
		ipv6: map[string]bool{}, addresses: map[linkAddress]bool{}, tunnels: map[hop]spec.MAC{},
		neighbors: map[hop]spec.MAC{}, routes: map[routeKey]route{}, policy: map[policyRule]bool{},
	}
}

type linkAddress struct {
	link   int
	prefix netip.Prefix
}

func (a linkAddress) String() string { return fmt.Sprintf("address %s on link %d", a.prefix, a.link) }

// hop is an address on a link. In a route, an invalid address means that the destination is on the
// link itself.
type hop struct {
	link    int
	address netip.Addr
}

func (h hop) String() string { return fmt.Sprintf("neighbour %s on link %d", h.address, h.link) }

type routeKey struct {
	table       int
	destination netip.Prefix
}

func (k routeKey) String() string {
	return fmt.Sprintf("route to %s in table %d", k.destination, k.table)
}

type route struct {
	kind int
	hops []hop // of a unicast route; several share the traffic
}

func unicast(hops ...hop) route { return route{unix.RTN_UNICAST, hops} }

func (r route) equal(other route) bool {
	return r.kind == other.kind && slices.Equal(r.hops, other.hops)
}

// policyRule is an IPv4 routing rule. Without a table it rejects what it matches.
type policyRule struct {
	priority   int
	mark, mask uint32
	from, to   netip.Prefix
	table      int
}

func (p policyRule) String() string {
	return fmt.Sprintf("policy rule %d for table %d", p.priority, p.table)
}

// readState reads a namespace that has the given links.
func readState(ns *netns.Namespace, links map[string]link) (*state, error) {
	s := newState()
	err := errors.Join(s.readAddresses(ns, links), s.readNeighbors(ns, links[transitLink].index), s.readRoutes(ns), s.readPolicy(ns))
	if err != nil {
		return nil, fmt.Errorf("read routing state: %w", err)
	}
	return s, nil
}

func (s *state) readAddresses(ns *netns.Namespace, links map[string]link) error {
	names := map[int]string{}
	for name, l := range links {
		names[l.index] = name
	}
	addresses, err := ns.AddrList(nil, netlink.FAMILY_ALL)
	for _, a := range addresses {
		name, ours := names[a.LinkIndex]
		if !ours {
			continue
		}
		p := netns.Prefix(a.IPNet)
		s.addresses[linkAddress{a.LinkIndex, p}] = true
		if isIPv6(p) {
			s.ipv6[name] = true
		}
	}
	return err
}

func (s *state) readNeighbors(ns *netns.Namespace, transit int) error {
	read := func(into map[hop]spec.MAC, link, family int) error {
		entries, err := ns.NeighList(link, family)
		for _, n := range entries {
			if n.State&netlink.NUD_PERMANENT != 0 && n.IP != nil && len(n.HardwareAddr) == len(spec.MAC{}) {
				into[hop{n.LinkIndex, netns.Addr(n.IP)}] = spec.MAC(n.HardwareAddr)
			}
		}
		return err
	}
	if err := read(s.neighbors, 0, netlink.FAMILY_ALL); err != nil || transit == 0 {
		return err
	}
	return read(s.tunnels, transit, unix.AF_BRIDGE)
}

func (s *state) readRoutes(ns *netns.Namespace) error {
	routes, err := ns.RouteListFiltered(netlink.FAMILY_ALL, &netlink.Route{Protocol: routeProtocol}, netlink.RT_FILTER_TABLE|netlink.RT_FILTER_PROTOCOL)
	for _, r := range routes {
		found := route{kind: r.Type}
		for _, h := range r.MultiPath {
			found.hops = append(found.hops, hop{h.LinkIndex, netns.Addr(h.Gw)})
		}
		if r.Type == unix.RTN_UNICAST && len(r.MultiPath) == 0 {
			found.hops = []hop{{r.LinkIndex, netns.Addr(r.Gw)}}
		}
		s.routes[routeKey{r.Table, netns.Prefix(r.Dst)}] = found
	}
	return err
}

func (s *state) readPolicy(ns *netns.Namespace) error {
	rules, err := ns.RuleList(netlink.FAMILY_V4)
	for _, r := range rules {
		if r.Table == unix.RT_TABLE_MAIN || r.Table == unix.RT_TABLE_DEFAULT {
			continue
		}
		found := policyRule{priority: r.Priority, mark: r.Mark, from: netns.Prefix(r.Src), to: netns.Prefix(r.Dst), table: r.Table}
		if r.Mask != nil {
			found.mask = *r.Mask
		}
		s.policy[found] = true
	}
	return err
}
