package provider

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/hostnet/netns"
)

// Isolate takes the host off a bridge on which the operator has given it no address or route. Linux gives
// such a bridge a link-local IPv6 address, and there answers ARP and accepts packets for the addresses of
// all other interfaces. The IPv4 settings change nothing for an address that the bridge gets later.
//
// A neighbour may have learnt the bridge's MAC for another interface's address. announce must correct
// that, and is called for each such address before the bridge begins to drop its packets.
func Isolate(host *netns.Namespace, name string, announce func(netlink.Link, netip.Addr) error) error {
	bridge, err := host.LinkByName(name)
	if err != nil {
		return fmt.Errorf("find bridge %s: %w", name, err)
	}
	all, err := host.AddrList(nil, netlink.FAMILY_ALL)
	if err != nil || slices.ContainsFunc(all, func(a netlink.Addr) bool {
		return a.LinkIndex == bridge.Attrs().Index && (a.IP.To4() != nil || !a.IP.IsLinkLocalUnicast())
	}) {
		return err
	}
	routes, err := host.RouteList(bridge, netlink.FAMILY_ALL)
	if err != nil || slices.ContainsFunc(routes, func(r netlink.Route) bool { return r.Protocol != unix.RTPROT_KERNEL }) {
		return err // The host routes over the bridge without an address.
	}
	turnOn := func(path, value string) error {
		if host.Setting(path) != "0" {
			return nil
		}
		return host.Sysctl(path + "=" + value)
	}
	err = errors.Join(turnOn("ipv6/conf/"+name+"/disable_ipv6", "1"), turnOn("ipv4/conf/"+name+"/arp_ignore", "1"))
	filter := "ipv4/conf/" + name + "/rp_filter"
	if err != nil || host.Setting(filter) != "0" {
		return err
	}
	for _, a := range all {
		if link, err := host.LinkByIndex(a.LinkIndex); err == nil && a.IP.To4() != nil && a.IP.IsGlobalUnicast() {
			_ = host.Do(func() error { return announce(link, netns.Addr(a.IP)) }) // A link that is down has no neighbours.
		}
	}
	return turnOn(filter, "2") // On a link without an address, the loose mode drops as much as the strict one.
}
