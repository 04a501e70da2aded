package routing

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/hostnet/netns"
)

// deleteStaleConnections ends the tracked connections that the present rules would translate
// differently. The kernel consults NAT rules only for the first packet of a connection.
func deleteStaleConnections(ns *netns.Namespace, l *layout) error {
	filter := staleFilter{layout: l, sources: l.sources(), gatewayAddress: l.gatewayAddress(), held: map[netip.Addr]floatingPort{}}
	for _, f := range l.floating {
		filter.held[f.Address] = f
	}
	err := ns.Do(func() error {
		// A dump walks the table of all namespaces, which takes some 10 ms even if it finds nothing.
		if count, _ := os.ReadFile("/proc/sys/net/netfilter/nf_conntrack_count"); string(count) == "0\n" {
			return nil
		}
		_, err := netns.Dump(func() (uint, error) {
			return netlink.ConntrackDeleteFilters(netlink.ConntrackTable, netlink.FAMILY_V4, filter)
		})
		return err
	})
	if err != nil && !errors.Is(err, netlink.ErrDumpInterrupted) {
		return fmt.Errorf("delete stale connections: %w", err)
	}
	return nil
}

type staleFilter struct {
	*layout
	held           map[netip.Addr]floatingPort
	sources        map[netip.Addr]netip.Addr
	gatewayAddress netip.Addr
}

// MatchConntrackFlow reports whether a connection is stale.
func (s staleFilter) MatchConntrackFlow(flow *netlink.ConntrackFlow) bool {
	source, destination := netns.Addr(flow.Forward.SrcIP), netns.Addr(flow.Forward.DstIP)
	newSource, newDestination := netns.Addr(flow.Reverse.DstIP), netns.Addr(flow.Reverse.SrcIP)
	switch {
	case destination != newDestination:
		f, ok := s.held[destination]
		if !ok || f.Fixed.IsValid() {
			return !ok || f.Fixed != newDestination
		}
		needsRelay := slices.Contains(s.Translated, newDestination)
		return !forwards(f, flow) || needsRelay && newSource != relayAddress
	case source != newSource:
		if floating, ok := s.sources[source]; ok {
			return newSource != floating
		}
		_, toFloating := s.held[destination]
		return newSource != s.gatewayAddress || !s.SNAT && !toFloating
	}
	// Nothing depends on an entry without translation, and the next packet may need one with it.
	return true
}

// forwards reports whether one of a floating IP's forwardings translates a connection as it is.
func forwards(f floatingPort, flow *netlink.ConntrackFlow) bool {
	port := flow.Forward.DstPort
	for _, each := range f.Forwardings {
		if each.UDP == (flow.Forward.Protocol == unix.IPPROTO_UDP) && each.ExternalFirst <= port && port <= each.ExternalLast {
			return each.Fixed == netns.Addr(flow.Reverse.SrcIP) && internalPortOf(each, port) == flow.Reverse.SrcPort
		}
	}
	return false
}
