package vswitch

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/hostnet/provider"
	"github.com/kilonova/kilonova/hostnet/spec"
)

func (n *network) applyUplink(want *spec.Network) error {
	hairpin := slices.ContainsFunc(want.Remote, func(r spec.RemotePort) bool { return r.Relay })
	known := n.applied != nil && n.applied.Uplink == want.Uplink && n.applied.TunnelPort == want.TunnelPort
	if known && n.applied.MTU == want.MTU && n.hairpin == hairpin {
		return nil
	}
	var err error
	switch {
	case known:
	case want.Uplink.VNI != 0:
		err = n.ensureVXLAN(want)
	case want.Uplink.VLAN != 0:
		err = n.ensureVLAN(want)
	default:
		err = n.ensureFlat(want)
	}
	if err != nil {
		return err
	}
	if err := n.attach(n.uplink, portMode{learning: true, hairpin: hairpin}); err != nil {
		return err
	}
	n.hairpin = hairpin
	if err := setUp(n.ns, n.uplink, true); err != nil {
		return err
	}
	return setMTU(n.ns, n.uplink, want.MTU)
}

func (n *network) deleteUplink() error {
	if n.uplink == nil {
		return nil
	}
	n.fdb.forgetLink(n.uplink.Attrs().Index)
	clear(n.fdb.remote)
	clear(n.fdb.flood)
	n.uplink = nil
	return deleteLink(n.ns, spec.UplinkLink)
}

// ensureVXLAN creates the device from the host's namespace, so that its socket stays there.
func (n *network) ensureVXLAN(want *spec.Network) error {
	vni, local := int(want.Uplink.VNI), net.IP(n.config.Tunnel.AsSlice())
	if v, ok := n.uplink.(*netlink.Vxlan); ok && v.VxlanId == vni && v.SrcAddr.Equal(local) && v.Port == want.TunnelPort.Number() && !v.Learning {
		return nil
	}
	err := n.replaceUplink(want, &netlink.Vxlan{VxlanId: vni, SrcAddr: local, Port: want.TunnelPort.Number(), UDPCSum: true})
	if errors.Is(err, unix.EEXIST) {
		return fmt.Errorf("create the VXLAN device: another device has the VNI %d: %w", vni, err)
	}
	if err != nil {
		return fmt.Errorf("create the VXLAN device: %w", err)
	}
	return nil
}

// ensureVLAN puts a tagging device on the provider bridge, which need not filter VLANs.
func (n *network) ensureVLAN(want *spec.Network) error {
	bridge, err := n.providerBridge(want)
	if err != nil {
		return err
	}
	id := want.Uplink.VLAN
	if err := bridge.Admit(n.host, want); err != nil {
		return err
	}
	if v, ok := n.uplink.(*netlink.Vlan); ok && v.VlanId == int(id) && v.ParentIndex == bridge.Index {
		return nil
	}
	if want.MTU > bridge.MTU {
		return fmt.Errorf("the MTU %d is larger than that of provider bridge %s, %d", want.MTU, bridge.Name, bridge.MTU)
	}
	err = n.replaceUplink(want, &netlink.Vlan{LinkAttrs: netlink.LinkAttrs{ParentIndex: bridge.Index}, VlanId: int(id)})
	switch {
	case errors.Is(err, unix.EOPNOTSUPP):
		return fmt.Errorf("create VLAN %d on %s: the kernel has no 802.1Q support (module 8021q): %w", id, bridge.Name, err)
	case errors.Is(err, unix.EEXIST):
		return fmt.Errorf("create VLAN %d on %s: the bridge already has a device for that VLAN: %w", id, bridge.Name, err)
	case err != nil:
		return fmt.Errorf("create VLAN %d on %s: %w", id, bridge.Name, err)
	}
	return nil
}

// replaceUplink creates a link from the host's namespace in the network's.
func (n *network) replaceUplink(want *spec.Network, link netlink.Link) error {
	if err := n.deleteUplink(); err != nil {
		return err
	}
	attrs := linkAttrs(spec.UplinkLink, want.MTU)
	attrs.ParentIndex, attrs.Group, attrs.Namespace = link.Attrs().ParentIndex, linkGroup, n.ns.Fd()
	// Older kernels refuse a name that exists in the namespace from which the request comes.
	if taken, err := findLink(n.host, attrs.Name); err != nil {
		return err
	} else if taken != nil {
		attrs.Name = uplinkPrefix + spec.Token(want.ID)
		if err := deleteLink(n.ns, attrs.Name); err != nil {
			return err
		}
	}
	*link.Attrs() = attrs
	if err := n.host.LinkAdd(link); err != nil {
		return err
	}
	created, err := n.ns.LinkByName(attrs.Name)
	if err == nil && attrs.Name != spec.UplinkLink {
		err = n.ns.LinkSetName(created, spec.UplinkLink)
	}
	if err == nil {
		n.uplink = created
	}
	return err
}

// ensureFlat joins the switch to the provider bridge by a veth pair. A bridge takes the lowest MAC
// and the smallest MTU of its ports, so the end that is in it has a high MAC and a large MTU.
func (n *network) ensureFlat(want *spec.Network) error {
	bridge, err := n.providerBridge(want)
	if err != nil {
		return err
	}
	name := spec.UplinkPeerName(want.ID)
	var peer netlink.Link
	if n.uplink != nil {
		if peer, err = findPeer(n.uplink, n.host, name); err != nil {
			return err
		}
	}
	if peer == nil {
		if err := n.deleteUplink(); err != nil {
			return err
		}
		veth := newVeth(spec.UplinkLink, want.MTU, name, n.host)
		veth.PeerMTU, veth.PeerHardwareAddr = uint32(bridge.PortMTU()), net.HardwareAddr{0xfe, 0xff, 0xff, 0xff, 0xff, 0xff}
		if err := addVeth(n.ns, n.host, veth); err != nil {
			return err
		}
		n.uplink = veth
		if peer, err = n.host.LinkByName(name); err != nil {
			return err
		}
	}
	if err := errors.Join(setMTU(n.host, peer, bridge.PortMTU()), disableIPv6(n.host, peer)); err != nil {
		return err
	}
	if peer.Attrs().MasterIndex != bridge.Index {
		if err := n.joinProvider(peer, bridge); err != nil {
			return fmt.Errorf("add %s to provider bridge %s: %w", name, bridge.Name, err)
		}
		if bridge, err = n.providerBridge(want); err != nil { // it has the new port now
			return err
		}
	}
	if err := bridge.Admit(n.host, want); err != nil {
		return err
	}
	return errors.Join(setUp(n.ns, n.uplink, true), setUp(n.host, peer, true), syncCarrier(n.host, peer), syncCarrier(n.ns, n.uplink))
}

func (n *network) joinProvider(link netlink.Link, bridge *provider.Bridge) error {
	if err := n.host.LinkSetMasterByIndex(link, bridge.Index); err != nil {
		return err
	}
	// A bridge that had no port takes the MAC of its first one, however high that is.
	after, err := n.host.LinkByIndex(bridge.Index)
	if err != nil || bytes.Equal(after.Attrs().HardwareAddr, bridge.MAC) || len(bridge.MAC) == 0 {
		return err
	}
	// Setting a MAC fixes it for good. A bridge without an address may be one that a network manager
	// is still building, and must stay free to take the MAC of its NIC.
	addresses, err := n.host.AddrList(after, netlink.FAMILY_ALL)
	if !slices.ContainsFunc(addresses, func(a netlink.Addr) bool { return a.IP.IsGlobalUnicast() }) {
		return err
	}
	return n.host.LinkSetHardwareAddr(after, bridge.MAC)
}

func (n *network) providerBridge(want *spec.Network) (*provider.Bridge, error) {
	return provider.ReadBridge(n.host, want.Uplink.Bridge)
}
