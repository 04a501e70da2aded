package probe

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/hostnet/netns"
	"github.com/kilonova/kilonova/hostnet/provider"
	"github.com/kilonova/kilonova/hostnet/spec"
)

// experimental is an EtherType for local experiments (IEEE 802), which IP firewalls do not see.
const experimental = 0x88b6

// ends are the prefixes of the names of the two veths that probe a bridge.
var ends = [2]string{"kna", "knb"}

// ipPacket is a UDP packet to the discard port, from 192.0.2.1 to 192.0.2.2 (RFC 5737).
var ipPacket = []byte{
	0x45, 0, 0, 28, 0, 0, 0, 0, 1, unix.IPPROTO_UDP, 0x35, 0xce, 192, 0, 2, 1, 192, 0, 2, 2,
	0, 9, 0, 9, 0, 8, 0, 0,
}

// ipv6Packet is the same from 2001:db8::1 to 2001:db8::2 (RFC 3849).
var ipv6Packet = []byte{
	0x60, 0, 0, 0, 0, 8, unix.IPPROTO_UDP, 1, 0x20, 0x01, 0x0d, 0xb8, 23: 1, 0x20, 0x01, 0x0d, 0xb8, 39: 2,
	0, 9, 0, 9, 0, 8, 0xa4, 0x57,
}

// filtersBridges reports whether the host's IP firewall sees bridged packets. The settings are
// missing unless br_netfilter is loaded.
func filtersBridges(host *netns.Namespace) bool {
	return host.Setting("bridge/bridge-nf-call-iptables") == "1" || host.Setting("bridge/bridge-nf-call-ip6tables") == "1"
}

// checkBridges sends an IP packet and another frame between two ports of each bridge. If only the
// other frame arrives, a firewall has dropped the packet. Neither reaches the physical network.
func (p *Prober) checkBridges(ns *netns.Namespace, plan Plan) (findings []Finding, err error) {
	var names []string
	for _, bridge := range plan.Bridges {
		from, to := ends[0]+spec.Token(bridge), ends[1]+spec.Token(bridge)
		names = append(names, from, to)
		sender, sendErr := p.ensurePort(ns, bridge, from)
		receiver, receiveErr := p.ensurePort(ns, bridge, to)
		if failed := errors.Join(sendErr, receiveErr); failed != nil {
			err = errors.Join(err, fmt.Errorf("probe bridge %s: %w", bridge, failed))
		} else if p.crosses(ns, sender, receiver, experimental) {
			if !p.crosses(ns, sender, receiver, unix.ETH_P_IP) {
				findings = append(findings, Finding{BridgeFiltered, bridge})
			}
			if slices.Contains(plan.IPv6Bridges, bridge) && !p.crosses(ns, sender, receiver, unix.ETH_P_IPV6) {
				findings = append(findings, Finding{BridgeFilteredIPv6, bridge})
			}
		}
	}
	unused := func(l netlink.Link) bool { return l.Type() == "veth" && !slices.Contains(names, l.Attrs().Name) }
	return findings, errors.Join(err, removeLinks(ns, unused))
}

// ensurePort returns the near end of a veth pair whose other end is a port of the bridge. That end
// has the highest MAC and a large MTU, so the bridge keeps its own.
func (p *Prober) ensurePort(ns *netns.Namespace, bridgeName, name string) (netlink.Link, error) {
	host := p.Dir.Host()
	bridge, err := provider.ReadBridge(host, bridgeName)
	if err != nil {
		return nil, err
	}
	near, nearErr := ns.LinkByName(name)
	if far, err := host.LinkByName(name); err == nil {
		if nearErr == nil && far.Attrs().MasterIndex == bridge.Index && far.Attrs().MTU == bridge.PortMTU() && near.Attrs().Flags&net.FlagUp != 0 {
			return near, nil
		}
		if err := host.LinkDel(far); err != nil {
			return nil, err
		}
	}
	attrs := netlink.NewLinkAttrs()
	attrs.Name, attrs.MTU, attrs.HardwareAddr = name, bridge.PortMTU(), net.HardwareAddr{0xfe, 0xff, 0xff, 0xff, 0xff, 0xff}
	far := netlink.NewVeth(attrs)
	far.PeerName, far.PeerNamespace = name, ns.Fd()
	if err := host.LinkAdd(far); err != nil {
		return nil, err
	}
	if near, err = ns.LinkByName(name); err != nil {
		return nil, err
	}
	_ = host.Sysctl("ipv6/conf/" + name + "/disable_ipv6=1") // the kernel may lack IPv6
	entry := &netlink.Neigh{
		LinkIndex: far.Index, Family: unix.AF_BRIDGE, Flags: netlink.NTF_MASTER, State: netlink.NUD_NOARP, HardwareAddr: near.Attrs().HardwareAddr,
	}
	if err := errors.Join(host.LinkSetMasterByIndex(far, bridge.Index), host.LinkSetUp(far), host.NeighSet(entry)); err != nil {
		return nil, err
	}
	return near, ns.LinkSetUp(near)
}

// crosses reports whether a frame of an EtherType gets from one link to the other.
func (p *Prober) crosses(ns *netns.Namespace, from, to netlink.Link, etherType uint16) bool {
	protocol := binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, etherType))
	packet := ipPacket
	if etherType == unix.ETH_P_IPV6 {
		packet = ipv6Packet
	}
	var fd int
	err := ns.Do(func() (err error) {
		fd, err = unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
		return err
	})
	if err != nil {
		return false
	}
	socket := os.NewFile(uintptr(fd), "probe")
	defer socket.Close()
	target := &unix.SockaddrLinklayer{Protocol: protocol, Ifindex: from.Attrs().Index, Halen: 6}
	copy(target.Addr[:], to.Attrs().HardwareAddr)
	if unix.Bind(fd, &unix.SockaddrLinklayer{Protocol: protocol, Ifindex: to.Attrs().Index}) != nil || unix.Sendto(fd, packet, 0, target) != nil {
		return false
	}
	_ = socket.SetReadDeadline(time.Now().Add(p.Wait))
	for buffer := make([]byte, len(packet)); ; { // the bridge also floods other hosts' packets here
		if _, err := socket.Read(buffer); err != nil {
			return false
		}
		if bytes.Equal(buffer, packet) {
			return true
		}
	}
}
