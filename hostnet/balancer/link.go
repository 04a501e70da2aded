package balancer

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/hostnet/netns"
	"github.com/kilonova/kilonova/hostnet/spec"
)

// configureNamespace writes the settings that do not belong to the link.
func configureNamespace(ns *netns.Namespace, s *spec.Balancer) error {
	// The redirects that the rules drop would use up the kernel's allowance of ICMP errors for a
	// client, and its datagrams would then time out instead of being refused. The limit for all
	// clients together still applies.
	forward, unlimited := "ipv4/ip_forward=1", "ipv4/icmp_ratelimit=0"
	if s.Address.Addr().Is6() {
		forward, unlimited = "ipv6/conf/all/forwarding=1", "ipv6/icmp/ratelimit=0"
	}
	return ns.Sysctl(
		// A packet of an unknown connection is invalid, and is answered with a reset. A late
		// packet of a known connection must therefore not be invalid.
		"netfilter/nf_conntrack_tcp_loose=0", "netfilter/nf_conntrack_tcp_be_liberal=1",
		"ipv4/ping_group_range=0 2147483647", // for PING monitors
		"ipv4/conf/all/accept_redirects=0",
		forward, unlimited,
	)
}

// configureLink gives the link its addresses and routes.
func configureLink(ns *netns.Namespace, s *spec.Balancer) error {
	for _, a := range s.Attachments() {
		if err := attach(ns, spec.PeerName(s.Port), a); err != nil {
			return err
		}
	}
	if s.Second != nil {
		return nil
	}
	link, err := ns.LinkByName(spec.PeerName(s.Port))
	if err != nil {
		return fmt.Errorf("find the link: %w", err)
	}
	return dropOtherAddresses(ns, link, netlink.FAMILY_ALL, s.Address)
}

// dropOtherAddresses removes a second address that the port has given up.
func dropOtherAddresses(ns *netns.Namespace, link netlink.Link, family int, keep netip.Prefix) error {
	addresses, err := ns.AddrList(link, family)
	for _, a := range addresses {
		if a.IP.IsGlobalUnicast() && netns.Prefix(a.IPNet) != keep {
			err = errors.Join(err, ns.AddrDel(link, &a))
		}
	}
	if err != nil {
		return fmt.Errorf("remove unused addresses: %w", err)
	}
	return nil
}

// attach configures the link for one IP version.
func attach(ns *netns.Namespace, name string, s spec.Attachment) error {
	link, err := ns.LinkByName(name)
	if err != nil {
		return fmt.Errorf("find link %s: %w", name, err)
	}
	// The kernel announces the address when the link comes up, which corrects the neighbours that
	// remember a former owner of the address.
	family, settings := netlink.FAMILY_V4, []string{"ipv4/conf/" + name + "/arp_notify=1"}
	if s.Address.Addr().Is6() {
		family, settings = netlink.FAMILY_V6, []string{"ipv6/conf/" + name + "/ndisc_notify=1", "ipv6/conf/" + name + "/disable_ipv6=0"}
	}
	addresses, err := ns.AddrList(link, family)
	if err != nil {
		return fmt.Errorf("list addresses: %w", err)
	}
	if !slices.ContainsFunc(addresses, func(a netlink.Addr) bool { return netns.Prefix(a.IPNet) == s.Address }) {
		if err := errors.Join(dropOtherAddresses(ns, link, family, s.Address), ns.Sysctl(settings...)); err != nil {
			return err
		}
		if err := ns.AddrReplace(link, &netlink.Addr{IPNet: netns.IPNet(s.Address), Flags: unix.IFA_F_NODAD}); err != nil {
			return fmt.Errorf("add address %s: %w", s.Address, err)
		}
	}
	if link.Attrs().Flags&net.FlagUp == 0 {
		if err := ns.LinkSetUp(link); err != nil {
			return fmt.Errorf("bring up link %s: %w", name, err)
		}
	}
	return configureRoutes(ns, link, family, s)
}

// wantedRoutes returns the next hop for each destination. Host routes override the gateway.
func wantedRoutes(s spec.Attachment) map[netip.Prefix]netip.Addr {
	routes, vip := map[netip.Prefix]netip.Addr{}, s.Address.Addr()
	everything := netip.PrefixFrom(vip, 0).Masked()
	for _, r := range append([]spec.Route{{Destination: everything, NextHop: s.Gateway}}, s.Routes...) {
		usable := r.NextHop.IsGlobalUnicast() || r.NextHop.IsLinkLocalUnicast()
		if usable && r.NextHop != vip && r.NextHop.BitLen() == vip.BitLen() &&
			r.Destination.Addr().BitLen() == vip.BitLen() && r.Destination.Masked() != s.Address.Masked() {
			routes[r.Destination.Masked()] = r.NextHop
		}
	}
	return routes
}

// knownHops returns the next hops that the load balancer may look up without limit.
func knownHops(s *spec.Balancer) []netip.Addr {
	var known []netip.Addr
	for _, a := range s.Attachments() {
		known = slices.AppendSeq(known, maps.Values(wantedRoutes(a)))
	}
	for _, p := range s.Pools {
		for _, m := range p.Members {
			known = append(known, m.Address.Addr(), m.Probe.Addr())
		}
	}
	return known
}

func configureRoutes(ns *netns.Namespace, link netlink.Link, family int, s spec.Attachment) error {
	present, err := ns.RouteList(link, family)
	if err != nil {
		return fmt.Errorf("list routes: %w", err)
	}
	wanted := wantedRoutes(s)
	for _, r := range present {
		if r.Gw == nil {
			continue
		}
		destination := netns.Prefix(r.Dst)
		if hop, ok := wanted[destination]; !ok {
			if err := ns.RouteDel(&netlink.Route{LinkIndex: r.LinkIndex, Dst: r.Dst, Gw: r.Gw}); err != nil {
				return fmt.Errorf("delete route to %s: %w", destination, err)
			}
		} else if hop == netns.Addr(r.Gw) {
			delete(wanted, destination)
		}
	}
	for destination, hop := range wanted {
		route := &netlink.Route{LinkIndex: link.Attrs().Index, Dst: netns.IPNet(destination), Gw: hop.AsSlice()}
		if !s.Address.Contains(hop) && !(hop.Is6() && hop.IsLinkLocalUnicast()) {
			route.Flags = unix.RTNH_F_ONLINK
		}
		// The kernel refuses a next hop such as the broadcast address. Guests cannot use it either.
		if err := ns.RouteReplace(route); err != nil && !errors.Is(err, unix.EINVAL) {
			return fmt.Errorf("add route to %s: %w", destination, err)
		}
	}
	return nil
}

// deleteLinks detaches a namespace at once. The kernel would do it only some time after its removal.
func deleteLinks(ns *netns.Namespace) error {
	links, err := ns.LinkList()
	if err != nil {
		return fmt.Errorf("list links: %w", err)
	}
	for _, link := range links {
		if link.Type() != "veth" {
			continue
		}
		if err := ns.LinkDel(link); err != nil && !errors.Is(err, unix.ENODEV) {
			return fmt.Errorf("delete link %s: %w", link.Attrs().Name, err)
		}
	}
	return nil
}
