package provider

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"net"
	"net/netip"
	"os"
	"slices"
	"time"

	"github.com/mdlayher/ndp"
	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/hostnet/netns"
	"github.com/kilonova/kilonova/hostnet/spec"
)

// Offsets in an Ethernet frame with ARP (RFC 826) or a neighbour advertisement (RFC 4861).
const (
	sourceOffset     = 6
	etherTypeOffset  = 12
	arpSenderOffset  = 28 // the sender's IPv4 address
	arpTargetOffset  = 32 // the target's MAC
	nextHeaderOffset = 20
	icmpTypeOffset   = 54
	ndTargetOffset   = 62

	minFrameSize          = 60
	neighborAdvertisement = 136
)

// exchange is one round of probing a gateway through a network's uplink.
type exchange struct {
	link    string     // empty: the uplink
	source  netip.Addr // of an ARP request; invalid: it is a probe without one
	gateway netip.Addr
	send    bool             // false: it only listens
	to      net.HardwareAddr // the gateway's MAC; nil: ask everybody
	wait    time.Duration
}

// outcome is what an exchange found.
type outcome struct {
	heard bool             // the gateway has sent something, perhaps to another station
	from  net.HardwareAddr // the MAC that answered this host; nil: there was no answer
}

// GuestAnswers reports whether the guest of a port on this host has an address: it answers for it, or
// uses it, within a second. An ARP request is sent in the name of another address of the subnet,
// because a guest that is testing its own address would take a probe for a conflict.
func GuestAnswers(ctx context.Context, host *netns.Namespace, port string, address, asker netip.Addr) (bool, error) {
	o, err := exchange{link: spec.TapName(port), source: asker, gateway: address, send: true, wait: time.Second}.run(ctx, host)
	return o.heard, err
}

// run opens its own socket, so that it survives a new uplink and costs other packets nothing
// between rounds.
func (e exchange) run(ctx context.Context, ns *netns.Namespace) (o outcome, err error) {
	link, err := ns.LinkByName(cmp.Or(e.link, spec.UplinkLink))
	if err != nil {
		return o, err
	}
	own := link.Attrs().HardwareAddr
	socket, err := listen(ns, link.Attrs().Index, e.filter())
	if err != nil {
		return o, err
	}
	defer socket.Close()
	defer context.AfterFunc(ctx, func() { _ = socket.Close() })()
	if e.send {
		if _, err := socket.Write(e.request(own)); err != nil {
			return o, err
		}
	}
	_ = socket.SetReadDeadline(time.Now().Add(e.wait)) // Read reports a closed socket
	for frame := make([]byte, minFrameSize); e.send || !o.heard; o.heard = true {
		if _, err := socket.Read(frame); errors.Is(err, os.ErrDeadlineExceeded) {
			break
		} else if err != nil {
			return o, err
		}
		// RFC 5227 allows an ARP reply to be a broadcast.
		if bytes.HasPrefix(frame, own) || e.gateway.Is4() && bytes.HasPrefix(frame[arpTargetOffset:], own) {
			return outcome{heard: true, from: frame[sourceOffset:etherTypeOffset]}, nil
		}
	}
	return o, nil
}

// listen returns a socket for the frames that arrive on a link and pass a filter. It is bound to
// all protocols, because a bridge takes its ports' frames before any single protocol sees them.
func listen(ns *netns.Namespace, link int, filter []unix.SockFilter) (*os.File, error) {
	var fd int
	err := ns.Do(func() (err error) {
		fd, err = unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
		return err
	})
	if err != nil {
		return nil, err
	}
	err = errors.Join(
		unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}),
		unix.SetsockoptInt(fd, unix.SOL_PACKET, unix.PACKET_IGNORE_OUTGOING, 1),
		unix.Bind(fd, &unix.SockaddrLinklayer{Ifindex: link, Protocol: binary.NativeEndian.Uint16([]byte{0, unix.ETH_P_ALL})}),
	)
	if err != nil {
		return nil, errors.Join(err, unix.Close(fd))
	}
	return os.NewFile(uintptr(fd), "gateway probe"), nil
}

// filter returns a socket filter for the gateway's ARP packets or neighbour advertisements.
func (e exchange) filter() []unix.SockFilter {
	var program []unix.SockFilter
	expect := func(size uint16, offset int, value uint32) {
		program = append(program,
			unix.SockFilter{Code: unix.BPF_LD | unix.BPF_ABS | size, K: uint32(offset)},
			unix.SockFilter{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: value, Jt: 1},
			unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K},
		)
	}
	offset := arpSenderOffset
	if e.gateway.Is4() {
		expect(unix.BPF_H, etherTypeOffset, unix.ETH_P_ARP)
	} else {
		offset = ndTargetOffset
		expect(unix.BPF_H, etherTypeOffset, unix.ETH_P_IPV6)
		expect(unix.BPF_B, nextHeaderOffset, unix.IPPROTO_ICMPV6)
		expect(unix.BPF_B, icmpTypeOffset, neighborAdvertisement)
	}
	for word := range slices.Chunk(e.gateway.AsSlice(), 4) {
		expect(unix.BPF_W, offset, binary.BigEndian.Uint32(word))
		offset += 4
	}
	return append(program, unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K, K: minFrameSize})
}

// request returns an ARP probe (RFC 5227) or a neighbour solicitation from a link-local address.
// Neither needs an address in the gateway's subnet.
func (e exchange) request(own net.HardwareAddr) []byte {
	to, packet := net.HardwareAddr{0xff, 0xff, 0xff, 0xff, 0xff, 0xff}, []byte(nil)
	if e.gateway.Is4() {
		header := []byte{8, 6, 0, 1, 8, 0, 6, 4, 0, 1} // ARP, Ethernet, IPv4, their lengths, a request
		source := cmp.Or(e.source, netip.IPv4Unspecified())
		packet = slices.Concat(header, own, source.AsSlice(), make([]byte, len(own)), e.gateway.AsSlice())
	} else {
		source := spec.MAC(own).LinkLocal()
		group, _ := ndp.SolicitedNodeMulticast(e.gateway) // it fails only for IPv4
		options := []ndp.Option{&ndp.LinkLayerAddress{Direction: ndp.Source, Addr: own}}
		message, _ := ndp.MarshalMessageChecksum(&ndp.NeighborSolicitation{TargetAddress: e.gateway, Options: options}, source, group)
		header := []byte{0x86, 0xdd, 6 << 4, 0, 0, 0, 0, byte(len(message)), unix.IPPROTO_ICMPV6, 255}
		to, packet = append(net.HardwareAddr{0x33, 0x33}, group.AsSlice()[12:]...), slices.Concat(header, source.AsSlice(), group.AsSlice(), message)
	}
	if e.gateway.Is4() && e.to != nil {
		to = e.to
	}
	frame := slices.Concat([]byte(to), own, packet)
	return append(frame, make([]byte, max(0, minFrameSize-len(frame)))...)
}
