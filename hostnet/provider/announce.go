package provider

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/hostnet/netns"
	"github.com/kilonova/kilonova/hostnet/spec"
)

// PathChanged reports whether frames may now leave the bridge through another port of the site's
// switches. A bond reports a new active member as a change of itself, and of the VLANs above it.
func (b *Bridge) PathChanged(changes LinkChanges) bool {
	return slices.ContainsFunc(b.physical(), func(p Port) bool { return p.Carrier && changes.Has(p.Name) })
}

// Announce sends a frame from each MAC address that this host has on a provider network, so that the
// site's switches learn where those are. ns is the network's namespace.
func Announce(ns *netns.Namespace, n *spec.Network) error {
	uplink, err := ns.LinkByName(spec.UplinkLink)
	if err != nil {
		return fmt.Errorf("find the uplink: %w", err)
	}
	macs, err := localMACs(ns, n)
	if err != nil {
		return err
	}
	var socket int
	if err := ns.Do(func() (err error) {
		socket, err = unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
		return err
	}); err != nil {
		return fmt.Errorf("open packet socket: %w", err)
	}
	defer unix.Close(socket)
	_ = unix.SetsockoptInt(socket, unix.SOL_SOCKET, unix.SO_SNDBUFFORCE, 4<<20) // The default holds some 200 frames.
	for _, mac := range macs {
		frame := reverseARP(mac)
		to := &unix.SockaddrLinklayer{Ifindex: uplink.Attrs().Index, Protocol: binary.NativeEndian.Uint16(frame[12:])}
		if err := unix.Sendto(socket, frame, 0, to); err != nil {
			return fmt.Errorf("announce %v: %w", mac, err)
		}
	}
	return nil
}

// localMACs returns the addresses of the ports that pass frames, and the others that were last seen
// behind those ports, such as a virtual router's or a nested guest's.
func localMACs(ns *netns.Namespace, n *spec.Network) (macs []spec.MAC, _ error) {
	entries, err := netns.Dump(func() ([]netlink.Neigh, error) { return ns.NeighList(0, unix.AF_BRIDGE) })
	if err != nil {
		return nil, fmt.Errorf("list forwarding entries: %w", err)
	}
	active := map[int]bool{}
	for _, p := range n.Ports {
		if link, err := ns.LinkByName(p.LinkName()); err == nil && !p.Standby && !p.Down {
			macs, active[link.Attrs().Index] = append(macs, p.MAC), true
		}
	}
	for _, e := range entries {
		learned := e.MasterIndex != 0 && e.State&(netlink.NUD_PERMANENT|netlink.NUD_NOARP) == 0
		if learned && active[e.LinkIndex] && len(e.HardwareAddr) == len(spec.MAC{}) {
			macs = append(macs, spec.MAC(e.HardwareAddr))
		}
	}
	return macs, nil
}

// reverseARP returns a RARP request (RFC 903), as QEMU sends after a migration. It names no IP
// address, so it changes no neighbour's cache.
func reverseARP(mac spec.MAC) []byte {
	const minFrameSize = 60
	header := []byte{0x80, 0x35, 0, 1, 8, 0, 6, 4, 0, 3} // RARP, for Ethernet and IPv4, and the operation
	frame := slices.Concat(slices.Repeat([]byte{0xff}, len(mac)), mac[:], header, mac[:], make([]byte, 4), mac[:])
	return append(frame, make([]byte, minFrameSize-len(frame))...)
}
