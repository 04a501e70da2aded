package routing

import (
	"errors"
	"fmt"
	"maps"
	"os"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/hostnet/netns"
	"github.com/kilonova/kilonova/hostnet/spec"
)

// sync changes the namespace from r.have, which it reads if necessary, to want. It continues after
// an error, so that one bad route does not hold up the others. It reports whether routes changed.
func (r *router) sync(want *state) (rerouted bool, err error) {
	if r.have == nil {
		if r.have, err = readState(r.ns, r.links); err != nil {
			return false, err
		}
	}
	var c changes
	prune(&c, r.have.addresses, want.addresses, func(a linkAddress, _ bool) error {
		return r.ns.AddrDel(deviceAt(a.link), &netlink.Addr{IPNet: netns.IPNet(a.prefix)})
	})
	prune(&c, r.have.ipv6, want.ipv6, func(name string, _ bool) error {
		return r.ns.Sysctl("ipv6/conf/" + name + "/disable_ipv6=1")
	})
	if c.count > 0 { // a link loses its routes and neighbours with its last address
		if r.have, err = readState(r.ns, r.links); err != nil {
			return false, err
		}
	}
	have := r.have
	put(&c, have.ipv6, want.ipv6, func(name string, _ bool) error {
		return r.ns.Sysctl("ipv6/conf/"+name+"/addr_gen_mode=1", "ipv6/conf/"+name+"/disable_ipv6=0")
	})
	put(&c, have.addresses, want.addresses, r.addAddress)
	put(&c, have.tunnels, want.tunnels, func(h hop, mac spec.MAC) error { return r.ns.NeighSet(tunnelEntry(h, mac)) })
	put(&c, have.neighbors, want.neighbors, func(h hop, mac spec.MAC) error { return r.ns.NeighSet(neighborEntry(h, mac)) })
	for _, direct := range []bool{true, false} { // IPv6 checks a next hop against the routes
		for key, each := range want.routes {
			if direct == (len(each.hops) == 0 || !each.hops[0].address.IsValid()) && !each.equal(have.routes[key]) {
				c.record("set", key, r.ns.RouteReplace(routeEntry(key, each)))
			}
		}
	}
	put(&c, have.policy, want.policy, func(p policyRule, _ bool) error { return r.ns.RuleAdd(policyEntry(p)) })
	if len(c.errs) == 0 { // the kernel's rule for the local table stays until ours is there
		prune(&c, have.policy, want.policy, func(p policyRule, _ bool) error { return r.ns.RuleDel(policyEntry(p)) })
	}
	prune(&c, have.routes, want.routes, func(key routeKey, _ route) error {
		return r.ns.RouteDel(&netlink.Route{Table: key.table, Dst: netns.IPNet(key.destination), Scope: netlink.SCOPE_NOWHERE, Protocol: routeProtocol})
	})
	prune(&c, have.neighbors, want.neighbors, func(h hop, mac spec.MAC) error { return r.ns.NeighDel(neighborEntry(h, mac)) })
	prune(&c, have.tunnels, want.tunnels, func(h hop, mac spec.MAC) error { return r.ns.NeighDel(tunnelEntry(h, mac)) })
	r.have = want
	return !maps.EqualFunc(have.routes, want.routes, route.equal), errors.Join(c.errs...)
}

// changes counts netlink requests and collects the first few errors.
type changes struct {
	count int
	errs  []error
}

func (c *changes) record(verb string, object any, err error) {
	const maxErrors = 3
	c.count++
	if err != nil && len(c.errs) < maxErrors {
		c.errs = append(c.errs, fmt.Errorf("%s %v: %w", verb, object, err))
	}
}

// put calls set for the entries that are missing or different.
func put[K, V comparable](c *changes, have, want map[K]V, set func(K, V) error) {
	for key, value := range want {
		if old, ok := have[key]; !ok || old != value {
			c.record("set", key, set(key, value))
		}
	}
}

// prune calls remove for the entries that are not wanted. One that is already gone is no error.
func prune[K comparable, V any](c *changes, have, want map[K]V, remove func(K, V) error) {
	for key, value := range have {
		if _, ok := want[key]; ok {
			continue
		}
		err := remove(key, value)
		for _, gone := range []error{os.ErrNotExist, unix.ESRCH, unix.ENODEV, unix.EADDRNOTAVAIL} {
			if errors.Is(err, gone) {
				err = nil
			}
		}
		c.record("delete", key, err)
	}
}

func (r *router) addAddress(a linkAddress, _ bool) error {
	entry := &netlink.Addr{IPNet: netns.IPNet(a.prefix)}
	if isIPv6(a.prefix) {
		entry.Flags |= unix.IFA_F_NODAD // other hosts have the same address
	}
	if !isIPv6(a.prefix) || !a.prefix.Addr().IsLinkLocalUnicast() {
		entry.Flags |= unix.IFA_F_NOPREFIXROUTE
	}
	return r.ns.AddrReplace(deviceAt(a.link), entry)
}

func neighborEntry(h hop, mac spec.MAC) *netlink.Neigh {
	return &netlink.Neigh{LinkIndex: h.link, IP: h.address.AsSlice(), HardwareAddr: mac[:], State: netlink.NUD_PERMANENT}
}

func tunnelEntry(h hop, mac spec.MAC) *netlink.Neigh {
	entry := neighborEntry(h, mac)
	entry.Family, entry.Flags = unix.AF_BRIDGE, netlink.NTF_SELF
	return entry
}

func routeEntry(key routeKey, r route) *netlink.Route {
	entry := &netlink.Route{Table: key.table, Dst: netns.IPNet(key.destination), Type: r.kind, Protocol: routeProtocol}
	for _, h := range r.hops {
		next := &netlink.NexthopInfo{LinkIndex: h.link}
		switch {
		case !h.address.IsValid():
			entry.Scope = netlink.SCOPE_LINK
		case h.address.Is6() && h.address.IsLinkLocalUnicast():
			next.Gw = h.address.AsSlice()
		default:
			next.Gw, next.Flags = h.address.AsSlice(), int(netlink.FLAG_ONLINK)
		}
		entry.MultiPath = append(entry.MultiPath, next)
	}
	if len(entry.MultiPath) == 1 {
		only := entry.MultiPath[0]
		entry.LinkIndex, entry.Gw, entry.Flags, entry.MultiPath = only.LinkIndex, only.Gw, only.Flags, nil
	}
	return entry
}

func policyEntry(p policyRule) *netlink.Rule {
	entry := netlink.NewRule()
	entry.Family, entry.Priority, entry.Table, entry.Mark = netlink.FAMILY_V4, p.priority, p.table, p.mark
	if p.mask != 0 {
		entry.Mask = &p.mask
	}
	if p.from.IsValid() {
		entry.Src = netns.IPNet(p.from)
	}
	if p.to.IsValid() {
		entry.Dst = netns.IPNet(p.to)
	}
	if p.table == 0 {
		entry.Type = unix.FR_ACT_PROHIBIT
	}
	return entry
}
