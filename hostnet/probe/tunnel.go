package probe

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/net/icmp"
	"golang.org/x/net/ipv4"
	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/hostnet/netns"
)

const (
	tunnelLink = "tunnel"

	// probeVNI is one that no network or router gets.
	probeVNI = 1<<24 - 1

	// headers is the size of an IPv4 header and an ICMP echo header.
	headers = 28

	// The sequence numbers of the echo requests.
	small, fullSize, markedFullSize = 1, 2, 3
)

// address returns the host's address inside the probe tunnel, from the range of RFC 6598.
func (h Host) address() net.IP {
	return net.IPv4(100, 64|byte(h.Number>>16)&63, byte(h.Number>>8), byte(h.Number)).To4()
}

func (h Host) mac() net.HardwareAddr { return append(net.HardwareAddr{2, 0}, h.address()...) }

func (p *Prober) checkTunnels(ns *netns.Namespace, plan Plan) ([]Finding, error) {
	if plan.MTU == 0 {
		return nil, removeLinks(ns, func(l netlink.Link) bool { return l.Attrs().Name == tunnelLink })
	}
	if err := p.ensureTunnel(ns, plan); err != nil {
		p.peers = nil
		return nil, fmt.Errorf("set up the probe tunnel: %w", err)
	}
	answered, err := p.pingPeers(ns, plan, 0)
	if err != nil {
		return nil, fmt.Errorf("probe the tunnels: %w", err)
	}
	var findings []Finding
	for _, peer := range plan.Peers {
		switch address := peer.address().String(); {
		case peer.Down || answered[echo{address, fullSize}]:
		case answered[echo{address, small}]:
			findings = append(findings, Finding{MTUTooSmall, peer.Name})
		default:
			findings = append(findings, Finding{TunnelBlocked, peer.Name})
		}
	}
	return findings, nil
}

// Reaches reports whether all peers, even those that are down, answer a full-size probe that has
// Mark. An IPsec policy can single such probes out. Check must have been called with the plan.
func (p *Prober) Reaches(plan Plan) (bool, error) {
	ns, err := p.Dir.Get(namespace)
	if err != nil {
		return false, err
	}
	answered, err := p.pingPeers(ns, plan, Mark)
	silent := func(peer Host) bool { return !answered[echo{peer.address().String(), markedFullSize}] }
	return err == nil && !slices.ContainsFunc(plan.Peers, silent), err
}

// ensureTunnel replaces the VXLAN device if it is not the one that this Prober made for the plan.
func (p *Prober) ensureTunnel(ns *netns.Namespace, plan Plan) error {
	link, err := ns.LinkByName(tunnelLink)
	v, ok := link.(*netlink.Vxlan)
	if err != nil || !ok || p.peers == nil || v.MTU != plan.MTU || v.Port != plan.Port.Number() || !v.SrcAddr.Equal(plan.Self.Tunnel.AsSlice()) {
		if err := removeLinks(ns, func(l netlink.Link) bool { return l.Attrs().Name == tunnelLink }); err != nil {
			return err
		}
		if link, err = p.addTunnel(ns, plan); err != nil {
			return err
		}
		p.peers = map[int64]netip.Addr{}
	}
	for _, peer := range plan.Peers {
		if p.peers[peer.Number] == peer.Tunnel {
			continue
		}
		entry := netlink.Neigh{LinkIndex: link.Attrs().Index, State: netlink.NUD_PERMANENT, IP: peer.address(), HardwareAddr: peer.mac()}
		forwarding := entry
		forwarding.Family, forwarding.Flags, forwarding.IP = unix.AF_BRIDGE, netlink.NTF_SELF, peer.Tunnel.AsSlice()
		if err := errors.Join(ns.NeighSet(&entry), ns.NeighSet(&forwarding)); err != nil {
			return err
		}
		p.peers[peer.Number] = peer.Tunnel
	}
	return nil
}

func (p *Prober) addTunnel(ns *netns.Namespace, plan Plan) (netlink.Link, error) {
	attrs := netlink.NewLinkAttrs()
	attrs.Name, attrs.MTU, attrs.HardwareAddr, attrs.Namespace = tunnelLink, plan.MTU, plan.Self.mac(), ns.Fd()
	vxlan := &netlink.Vxlan{LinkAttrs: attrs, VxlanId: probeVNI, SrcAddr: plan.Self.Tunnel.AsSlice(), Port: plan.Port.Number(), UDPCSum: true}
	if err := p.Dir.Host().LinkAdd(vxlan); err != nil {
		return nil, err
	}
	link, err := ns.LinkByName(tunnelLink)
	if err != nil {
		return nil, err
	}
	address := &netlink.Addr{IPNet: &net.IPNet{IP: plan.Self.address(), Mask: net.CIDRMask(10, 32)}}
	return link, errors.Join(ns.AddrAdd(link, address), ns.LinkSetUp(link))
}

// echo identifies an answer.
type echo struct {
	from     string
	sequence int
}

// pingPeers sends each peer a small and a full-size echo request, and returns the answers.
// With a mark it sends only a full-size one.
func (p *Prober) pingPeers(ns *netns.Namespace, plan Plan, mark int) (map[echo]bool, error) {
	var conn *net.IPConn
	err := ns.Do(func() (err error) {
		conn, err = net.ListenIP("ip4:icmp", nil)
		return err
	})
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	raw, err := conn.SyscallConn()
	if err != nil {
		return nil, err
	}
	_ = raw.Control(func(fd uintptr) { // It fails only for a closed socket.
		_ = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, 8<<20) // for the answers of hundreds of peers
		err = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_MARK, mark)
	})
	if err != nil {
		return nil, fmt.Errorf("mark the probes: %w", err)
	}
	sizes := map[int]int{small: 0, fullSize: max(plan.MTU-headers, 0)}
	if mark != 0 {
		sizes = map[int]int{markedFullSize: sizes[fullSize]}
	}
	_ = conn.SetDeadline(time.Now().Add(p.Wait))
	expected := 0
	for _, peer := range plan.Peers {
		if peer.Down {
			continue
		}
		for sequence, size := range sizes {
			request, _ := (&icmp.Message{Type: ipv4.ICMPTypeEcho, Body: &icmp.Echo{Seq: sequence, Data: make([]byte, size)}}).Marshal(nil)
			_, _ = conn.WriteTo(request, &net.IPAddr{IP: peer.address()}) // a failure shows as no answer
			expected++
		}
	}
	answered, buffer := map[echo]bool{}, make([]byte, plan.MTU+headers)
	for len(answered) < expected {
		n, from, err := conn.ReadFrom(buffer)
		if err != nil {
			break // the time is up
		}
		if m, err := icmp.ParseMessage(unix.IPPROTO_ICMP, buffer[:n]); err == nil && m.Type == ipv4.ICMPTypeEchoReply {
			answered[echo{from.String(), m.Body.(*icmp.Echo).Seq}] = true
		}
	}
	return answered, nil
}
