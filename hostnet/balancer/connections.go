package balancer

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/hostnet/netns"
	"github.com/kilonova/kilonova/hostnet/spec"
)

// service is a port of the virtual IP.
type service struct {
	udp  bool
	port uint16
}

// target is a member that may keep the connections that it has from a listener.
type target struct {
	service
	member netip.AddrPort
}

// obsoleteFlows matches the connections to a virtual IP that must end.
type obsoleteFlows struct {
	vip     netip.Addr
	targets map[target]bool
	allowed map[service][]netip.Prefix
}

// MatchConntrackFlow implements netlink.CustomConntrackFilter.
func (o *obsoleteFlows) MatchConntrackFlow(f *netlink.ConntrackFlow) bool {
	protocol := f.Forward.Protocol
	if netns.Addr(f.Forward.DstIP) != o.vip || protocol != unix.IPPROTO_TCP && protocol != unix.IPPROTO_UDP {
		return false
	}
	at, client := service{protocol == unix.IPPROTO_UDP, f.Forward.DstPort}, netns.Addr(f.Forward.SrcIP)
	if !o.targets[target{at, netip.AddrPortFrom(netns.Addr(f.Reverse.SrcIP), f.Reverse.SrcPort)}] {
		return true
	}
	allowed := o.allowed[at]
	return len(allowed) > 0 && !slices.ContainsFunc(allowed, func(p netip.Prefix) bool { return p.Contains(client) })
}

// endConnections deletes the tracked connections whose member is not among targets, or whose client
// is no longer allowed.
func endConnections(ns *netns.Namespace, s *spec.Balancer, targets []target) error {
	obsolete := &obsoleteFlows{vip: s.Address.Addr(), targets: map[target]bool{}, allowed: map[service][]netip.Prefix{}}
	for _, t := range targets {
		obsolete.targets[t] = true
	}
	for _, l := range s.Listeners {
		obsolete.allowed[service{l.UDP, l.Port}] = l.Allowed
	}
	family := netlink.InetFamily(unix.AF_INET)
	if obsolete.vip.Is6() {
		family = unix.AF_INET6
	}
	// The namespace's handle has no netfilter socket, so the call must run inside the namespace.
	return ns.Do(func() error {
		remove := func() (uint, error) { return netlink.ConntrackDeleteFilters(netlink.ConntrackTable, family, obsolete) }
		if _, err := netns.Dump(remove); err != nil {
			return fmt.Errorf("delete tracked connections: %w", err)
		}
		return nil
	})
}
