package routing

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/hostnet/netns"
	"github.com/kilonova/kilonova/hostnet/spec"
)

// transitLink is the name of the VXLAN device that leads to the gateway host. Packets cross it in
// that direction only, because the gateway host has all of the router's networks.
const transitLink = "kn-transit"

// link is a network device. A change of any field may have cost it routes or neighbours.
type link struct {
	index int
	mtu   int
	mac   spec.MAC
	up    bool
	vni   uint32     // of a VXLAN device
	port  int        // of a VXLAN device
	local netip.Addr // of a VXLAN device
}

func linkOf(device netlink.Link) link {
	a := device.Attrs()
	l := link{index: a.Index, mtu: a.MTU, up: a.Flags&net.FlagUp != 0}
	copy(l.mac[:], a.HardwareAddr)
	if vxlan, ok := device.(*netlink.Vxlan); ok {
		l.vni, l.port, l.local = uint32(vxlan.VxlanId), vxlan.Port, netns.Addr(vxlan.SrcAddr)
	}
	return l
}

func deviceAt(index int) netlink.Link {
	return &netlink.Device{LinkAttrs: netlink.LinkAttrs{Index: index}}
}

// listLinks returns the veth and VXLAN devices of a namespace by name.
func listLinks(ns *netns.Namespace) (map[string]link, error) {
	devices, err := ns.LinkList()
	if err != nil {
		return nil, fmt.Errorf("list links: %w", err)
	}
	links := make(map[string]link, len(devices))
	for _, device := range devices {
		if kind := device.Type(); kind == "veth" || kind == "vxlan" {
			links[device.Attrs().Name] = linkOf(device)
		}
	}
	return links, nil
}

// enableForwarding overrides the settings that a namespace inherits from the host.
func enableForwarding(ns *netns.Namespace) error {
	settings := []string{
		"ipv4/ip_forward=1",
		"ipv4/fwmark_reflect=1", // ICMP replies and errors leave by the port that the packet came in on
		"ipv4/icmp_echo_ignore_all=0",
		"ipv4/conf/all/accept_local=1", // one external port of the router may call another
		"ipv4/conf/all/promote_secondaries=1",
		"ipv4/conf/all/arp_ignore=1",
		"ipv4/conf/all/arp_announce=2",
	}
	for _, name := range []string{"send_redirects", "proxy_arp", "arp_filter"} {
		settings = append(settings, "ipv4/conf/all/"+name+"=0", "ipv4/conf/default/"+name+"=0")
	}
	// The last setting is missing if the kernel has no IPv6.
	err := ns.Sysctl(append(settings, "ipv6/conf/all/forwarding=1")...)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("enable forwarding: %w", err)
	}
	return nil
}

// transitMAC returns the MAC of the transit devices on the host that has a tunnel address.
func transitMAC(host netip.Addr) spec.MAC {
	sum := sha256.Sum256(host.Unmap().AsSlice())
	return spec.MAC{0x02, sum[0], sum[1], sum[2], sum[3], sum[4]}
}

// syncTransit creates, corrects or deletes the transit device, and updates links.
func (rs *Routers) syncTransit(ns *netns.Namespace, want *spec.Router, links map[string]link) error {
	t, local := want.Transit, rs.config.Tunnel.Unmap()
	needed := t.VNI != 0 && (t.IsGateway || want.HasExternal || len(want.Central) > 0)
	mac := transitMAC(local)
	have, exists := links[transitLink]
	if exists && (!needed || have.vni != t.VNI || have.port != t.Port.Number() || have.local != local || have.mac != mac) {
		if err := deleteTransit(ns); err != nil {
			return err
		}
		delete(links, transitLink)
		exists = false
	}
	var err error
	switch {
	case !needed || exists && (t.MTU == 0 || have.mtu == t.MTU):
		return nil
	case exists:
		err = ns.LinkSetMTU(deviceAt(have.index), t.MTU)
	default:
		// The device is created from the host's namespace, so that its UDP socket stays there.
		attrs := netlink.NewLinkAttrs()
		attrs.Name, attrs.MTU, attrs.HardwareAddr, attrs.Namespace = transitLink, t.MTU, mac[:], ns.Fd()
		err = rs.config.Dir.Host().LinkAdd(&netlink.Vxlan{
			LinkAttrs: attrs, VxlanId: int(t.VNI), SrcAddr: local.AsSlice(), Port: t.Port.Number(), UDPCSum: true,
		})
	}
	var device netlink.Link
	if err == nil {
		device, err = ns.LinkByName(transitLink)
	}
	if err != nil {
		return fmt.Errorf("set up transit tunnel with VNI %d: %w", t.VNI, err)
	}
	links[transitLink] = linkOf(device)
	return nil
}

func deleteTransit(ns *netns.Namespace) error {
	device, err := ns.LinkByName(transitLink)
	if errors.As(err, &netlink.LinkNotFoundError{}) {
		return nil
	}
	if err == nil {
		err = ns.LinkDel(device)
	}
	if err != nil {
		return fmt.Errorf("delete transit tunnel: %w", err)
	}
	return nil
}

// disableUnusedLinks sets down the links of ports that the router has lost and that their switch
// has not yet deleted.
func (l *layout) disableUnusedLinks(ns *netns.Namespace, links map[string]link) error {
	for name, each := range links {
		if !each.up || l.used[name] {
			continue
		}
		if err := ns.LinkSetDown(deviceAt(each.index)); err != nil && !errors.Is(err, unix.ENODEV) {
			return fmt.Errorf("set link %s down: %w", name, err)
		}
		each.up = false
		links[name] = each
	}
	return nil
}

func (l *layout) enableLinks(ns *netns.Namespace, links map[string]link) error {
	var errs []error
	for name, each := range links {
		if each.up || !l.used[name] {
			continue
		}
		if err := ns.LinkSetUp(deviceAt(each.index)); err != nil {
			errs = append(errs, fmt.Errorf("set link %s up: %w", name, err))
		}
		each.up = true
		links[name] = each
	}
	return errors.Join(errs...)
}
