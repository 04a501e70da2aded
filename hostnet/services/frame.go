package services

import (
	"encoding/binary"
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/hostnet/spec"
)

// The lengths of headers without options.
const (
	ethernetHeaderLen = 14
	ipv4HeaderLen     = 20
	ipv6HeaderLen     = 40
	udpHeaderLen      = 8
)

var (
	broadcastMAC = spec.MAC{0xff, 0xff, 0xff, 0xff, 0xff, 0xff}
	broadcast4   = netip.AddrFrom4([4]byte{255, 255, 255, 255})
	be           = binary.BigEndian
)

// endpoint is the sender or the receiver of a packet.
type endpoint struct {
	mac  spec.MAC
	ip   netip.Addr
	port uint16 // UDP only
}

// packet is an ARP request, a UDP datagram or an ICMPv6 message. Those of ARP have no payload, and
// their endpoints are the sender and the target.
type packet struct {
	from, to endpoint
	protocol byte // protocolARP, IPPROTO_UDP or IPPROTO_ICMPV6
	payload  []byte
}

// protocolARP is the reserved IP protocol number, which stands for ARP in a packet.
const protocolARP = 255

// arpHeader begins every ARP packet for IPv4 over Ethernet, up to the last byte of the operation.
const arpHeader = "\x00\x01\x08\x00\x06\x04\x00"

// parseFrame reads a guest's frame. It reports false for anything but the three kinds of packet, and
// for fragments and extension headers. It does not verify checksums, because a guest with checksum
// offload leaves them incomplete.
func parseFrame(frame []byte) (p packet, ok bool) {
	if len(frame) < ethernetHeaderLen+ipv4HeaderLen+udpHeaderLen { // also the length of ARP
		return p, false
	}
	p.to.mac, p.from.mac = spec.MAC(frame), spec.MAC(frame[6:])
	switch b := frame[ethernetHeaderLen:]; be.Uint16(frame[12:]) {
	case unix.ETH_P_ARP:
		p.protocol, p.from.ip, p.to.ip = protocolARP, netip.AddrFrom4([4]byte(b[14:])), netip.AddrFrom4([4]byte(b[24:]))
		return p, string(b[:8]) == arpHeader+"\x01"
	case unix.ETH_P_IP:
		start, end, fragment := int(b[0]&0xf)*4, int(be.Uint16(b[2:])), be.Uint16(b[6:])&0x3fff != 0
		if start < ipv4HeaderLen || start > end || end > len(b) || fragment {
			return p, false
		}
		p.protocol, p.payload = b[9], b[start:end]
		p.from.ip, p.to.ip = netip.AddrFrom4([4]byte(b[12:])), netip.AddrFrom4([4]byte(b[16:]))
	case unix.ETH_P_IPV6:
		end := ipv6HeaderLen + int(be.Uint16(b[4:]))
		if end > len(b) {
			return p, false
		}
		p.protocol, p.payload = b[6], b[ipv6HeaderLen:end]
		p.from.ip, p.to.ip = netip.AddrFrom16([16]byte(b[8:])), netip.AddrFrom16([16]byte(b[24:]))
	}
	if p.protocol != unix.IPPROTO_UDP || len(p.payload) < udpHeaderLen {
		return p, p.protocol == unix.IPPROTO_ICMPV6 && p.from.ip.Is6()
	}
	p.from.port, p.to.port, p.payload = be.Uint16(p.payload), be.Uint16(p.payload[2:]), p.payload[udpHeaderLen:]
	return p, true
}

// reply returns a packet of the same protocol in the opposite direction.
func (p packet) reply(payload []byte) packet {
	return packet{from: endpoint{spec.ServiceMAC, p.to.ip, p.to.port}, to: p.from, protocol: p.protocol, payload: payload}
}

// frame encodes the packet with complete checksums. An ARP packet is encoded as a reply.
func (p packet) frame() []byte {
	from, to := p.from.ip.AsSlice(), p.to.ip.AsSlice()
	frame := slices.Concat(p.to.mac[:], p.from.mac[:])
	if p.protocol == protocolARP {
		return slices.Concat(be.AppendUint16(frame, unix.ETH_P_ARP), []byte(arpHeader+"\x02"), p.from.mac[:], from, p.to.mac[:], to)
	}
	body, checksumAt := slices.Clone(p.payload), 2
	if p.protocol == unix.IPPROTO_UDP {
		body, checksumAt = append(make([]byte, udpHeaderLen), p.payload...), 6
		be.PutUint16(body, p.from.port)
		be.PutUint16(body[2:], p.to.port)
		be.PutUint16(body[4:], uint16(len(body)))
	}
	length := be.AppendUint16(nil, uint16(len(body)))
	be.PutUint16(body[checksumAt:], checksum(slices.Concat(from, to, []byte{0, p.protocol}, length, body)))
	const hopLimit = 255 // neighbour discovery requires it
	if p.from.ip.Is6() {
		return slices.Concat(be.AppendUint16(frame, unix.ETH_P_IPV6), []byte{0x60, 0, 0, 0}, length, []byte{p.protocol, hopLimit}, from, to, body)
	}
	header := slices.Concat([]byte{0x45, 0, 0, 0, 0, 0, 0, 0, hopLimit, p.protocol, 0, 0}, from, to)
	be.PutUint16(header[2:], uint16(ipv4HeaderLen+len(body)))
	be.PutUint16(header[10:], checksum(header))
	return slices.Concat(be.AppendUint16(frame, unix.ETH_P_IP), header, body)
}

// checksum returns the Internet checksum of RFC 1071. It never returns 0, which means "none" in UDP.
func checksum(data []byte) uint16 {
	var sum uint32
	for i, b := range data {
		sum += uint32(b) << (8 * (1 - i%2))
	}
	return ^uint16(sum % 0xffff)
}
