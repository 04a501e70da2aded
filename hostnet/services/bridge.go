package services

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/hostnet/netns"
	"github.com/kilonova/kilonova/hostnet/spec"
)

// The next hops of the bridge's default routes. They stand for the broadcast MAC, and never appear
// in a packet.
var (
	nextHop4 = netip.MustParseAddr("169.254.169.1")
	nextHop6 = netip.MustParseAddr("fe80::1")
)

const ipv6Settings = "ipv6/conf/" + spec.BridgeLink + "/"

// addAddresses gives the bridge the service addresses.
func addAddresses(ns *netns.Namespace, bridge netlink.Link) error {
	if err := ns.LinkSetARPOff(bridge); err != nil {
		return fmt.Errorf("turn off ARP on the bridge: %w", err)
	}
	if err := ns.Sysctl("ipv4/tcp_fwmark_accept=1", "ipv4/fwmark_reflect=1", "ipv4/tcp_no_metrics_save=1"); err != nil {
		return err
	}
	addresses := addresses4
	err := ns.Sysctl("ipv6/fwmark_reflect=1", ipv6Settings+"addr_gen_mode=1", ipv6Settings+"disable_ipv6=0")
	if err == nil {
		addresses = slices.Concat(addresses4, addresses6)
	} else if !errors.Is(err, fs.ErrNotExist) { // The kernel may lack IPv6, or the MTU may be too small.
		return err
	}
	for _, a := range addresses {
		address := &netlink.Addr{IPNet: netlink.NewIPNet(a.AsSlice()), Flags: unix.IFA_F_NODAD | unix.IFA_F_NOPREFIXROUTE}
		if err := ns.AddrReplace(bridge, address); err != nil {
			return fmt.Errorf("add address %s: %w", a, err)
		}
	}
	return nil
}

// addRoutes makes the kernel broadcast its replies on the bridge, where the output chain selects the
// port. It adds a route for each IP version in which the bridge has the service addresses.
func addRoutes(ns *netns.Namespace, bridge netlink.Link) error {
	present, err := serviceAddressesOf(ns, bridge)
	if err != nil {
		return err
	}
	for _, hop := range []netip.Addr{nextHop4, nextHop6} {
		if !slices.ContainsFunc(present, func(a netlink.Addr) bool { return (a.IP.To4() != nil) == hop.Is4() }) {
			continue
		}
		neighbor, route := defaultRoute(bridge, hop)
		if err := ns.NeighSet(neighbor); err != nil {
			return fmt.Errorf("add neighbour %s: %w", hop, err)
		}
		if err := ns.RouteReplace(route); err != nil {
			return fmt.Errorf("add the route through %s: %w", hop, err)
		}
	}
	return nil
}

func defaultRoute(bridge netlink.Link, hop netip.Addr) (*netlink.Neigh, *netlink.Route) {
	index := bridge.Attrs().Index
	neighbor := &netlink.Neigh{LinkIndex: index, IP: hop.AsSlice(), HardwareAddr: broadcastMAC[:], State: netlink.NUD_PERMANENT}
	anywhere := &net.IPNet{IP: make(net.IP, hop.BitLen()/8), Mask: net.CIDRMask(0, hop.BitLen())}
	route := &netlink.Route{LinkIndex: index, Dst: anywhere, Gw: hop.AsSlice()}
	if hop.Is4() {
		route.Flags = int(netlink.FLAG_ONLINK)
	}
	return neighbor, route
}

func serviceAddressesOf(ns *netns.Namespace, bridge netlink.Link) ([]netlink.Addr, error) {
	all, err := ns.AddrList(bridge, netlink.FAMILY_ALL)
	if err != nil {
		return nil, fmt.Errorf("list the addresses of the bridge: %w", err)
	}
	return slices.DeleteFunc(all, func(a netlink.Addr) bool {
		ip, _ := netip.AddrFromSlice(a.IP)
		return !isServiceAddress(ip.Unmap())
	}), nil
}

// clearNamespace removes the routes, the rules and the addresses. The addresses are added first and
// removed last, so a bridge without them needs no call of nft.
func clearNamespace(ctx context.Context, ns *netns.Namespace) error {
	bridge, err := ns.LinkByName(spec.BridgeLink)
	if _, gone := errors.AsType[netlink.LinkNotFoundError](err); gone {
		return nil
	} else if err != nil {
		return fmt.Errorf("find the bridge: %w", err)
	}
	present, err := serviceAddressesOf(ns, bridge)
	if err != nil || len(present) == 0 {
		return err
	}
	for _, hop := range []netip.Addr{nextHop4, nextHop6} {
		// Either may be missing, and neither has an effect without the addresses.
		neighbor, route := defaultRoute(bridge, hop)
		_, _ = ns.RouteDel(route), ns.NeighDel(neighbor)
	}
	if _, err := ns.Nft(ctx, deleteTable); err != nil {
		return err
	}
	for _, a := range present {
		if err := ns.AddrDel(bridge, &a); err != nil {
			return fmt.Errorf("remove address %s: %w", a.IP, err)
		}
	}
	if err := ns.Sysctl(ipv6Settings + "disable_ipv6=1"); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
