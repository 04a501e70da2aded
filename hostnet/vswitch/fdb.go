package vswitch

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/hostnet/netns"
	"github.com/kilonova/kilonova/hostnet/spec"
)

// fdb is the static forwarding entries of a switch.
type fdb struct {
	links  map[spec.MAC]int        // of the bridge: the index of the link that leads to a MAC
	remote map[spec.MAC]netip.Addr // of the VXLAN device: the host that has a MAC
	flood  map[netip.Addr]bool     // of the VXLAN device: the hosts that get all other frames
}

func newFDB() fdb {
	return fdb{links: map[spec.MAC]int{}, remote: map[spec.MAC]netip.Addr{}, flood: map[netip.Addr]bool{}}
}

// forgetLink drops the bridge's entries that vanish with a link.
func (f fdb) forgetLink(index int) {
	maps.DeleteFunc(f.links, func(_ spec.MAC, i int) bool { return i == index })
}

func readFDB(ns *netns.Namespace, uplink netlink.Link) (fdb, error) {
	f := newFDB()
	entries, err := ns.NeighList(0, unix.AF_BRIDGE)
	if err != nil {
		return f, fmt.Errorf("list forwarding entries: %w", err)
	}
	for _, e := range entries {
		if len(e.HardwareAddr) != len(spec.MAC{}) {
			continue
		}
		mac := spec.MAC(e.HardwareAddr)
		host, tunneled := netip.AddrFromSlice(e.IP)
		switch tunneled = tunneled && uplink != nil && e.LinkIndex == uplink.Attrs().Index; {
		case tunneled && mac == spec.MAC{}:
			f.flood[host.Unmap()] = true
		case tunneled:
			f.remote[mac] = host.Unmap()
		case e.MasterIndex != 0 && e.State == netlink.NUD_NOARP:
			f.links[mac] = e.LinkIndex
		}
	}
	return f, nil
}

// wantedFDB returns the entries for those links that exist.
func (n *network) wantedFDB(want *spec.Network) fdb {
	f := newFDB()
	// An entry for the zero address would replace the flood list, and one for the bridge's own address
	// would cut all guests off from its services.
	free := func(mac spec.MAC) bool {
		return f.links[mac] == 0 && mac != spec.MAC{} && mac != spec.ServiceMAC && mac[0]&1 == 0
	}
	for i := range want.Ports {
		p := &want.Ports[i]
		if have := n.ports[p.LinkName()]; have != nil && !p.Standby && free(p.MAC) {
			f.links[p.MAC] = have.link.Attrs().Index
		}
	}
	if _, ok := n.uplink.(*netlink.Vxlan); !ok {
		return f
	}
	local := n.config.Tunnel
	reachable := func(host netip.Addr) bool { return host != local && host.BitLen() == local.BitLen() }
	for _, host := range want.Hosts {
		if reachable(host) {
			f.flood[host] = true
		}
	}
	for _, r := range want.Remote {
		if free(r.MAC) && reachable(r.Host) {
			f.links[r.MAC], f.remote[r.MAC] = n.uplink.Attrs().Index, r.Host
		}
	}
	return f
}

// applyFDB adds entries before it deletes any, so that a MAC that moves always has one.
func (n *network) applyFDB(network *spec.Network) error {
	have, want := n.fdb, n.wantedFDB(network)
	var errs []error
	do := func(change func(*netlink.Neigh) error, e *netlink.Neigh) {
		if err := change(e); err != nil && !errors.Is(err, unix.ENOENT) && !errors.Is(err, unix.ENODEV) {
			errs = append(errs, fmt.Errorf("change the forwarding entry of %s: %w", e.HardwareAddr, err))
		}
	}
	for host := range want.flood {
		if !have.flood[host] {
			do(n.ns.NeighAppend, n.tunnelEntry(spec.MAC{}, host))
		}
	}
	for mac, host := range want.remote {
		if have.remote[mac] != host {
			do(n.ns.NeighSet, n.tunnelEntry(mac, host))
		}
	}
	for mac, index := range want.links {
		if have.links[mac] != index {
			do(n.ns.NeighSet, bridgeEntry(mac, index))
		}
	}
	for mac, index := range have.links {
		if want.links[mac] == 0 {
			do(n.ns.NeighDel, bridgeEntry(mac, index))
		}
	}
	for mac, host := range have.remote {
		if !want.remote[mac].IsValid() {
			do(n.ns.NeighDel, n.tunnelEntry(mac, host))
		}
	}
	for host := range have.flood {
		if !want.flood[host] {
			do(n.ns.NeighDel, n.tunnelEntry(spec.MAC{}, host))
		}
	}
	n.fdb = want
	return errors.Join(errs...)
}

// bridgeEntry is sticky: the bridge does not move it when the MAC appears on another link.
func bridgeEntry(mac spec.MAC, index int) *netlink.Neigh {
	return &netlink.Neigh{
		Family: unix.AF_BRIDGE, LinkIndex: index, HardwareAddr: mac[:],
		State: netlink.NUD_NOARP, Flags: netlink.NTF_MASTER | netlink.NTF_STICKY,
	}
}

func (n *network) tunnelEntry(mac spec.MAC, host netip.Addr) *netlink.Neigh {
	return &netlink.Neigh{
		Family: unix.AF_BRIDGE, LinkIndex: n.uplink.Attrs().Index, HardwareAddr: mac[:], IP: host.AsSlice(),
		State: netlink.NUD_PERMANENT, Flags: netlink.NTF_SELF,
	}
}
