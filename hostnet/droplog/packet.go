package droplog

import (
	"cmp"
	"encoding/binary"
	"net/netip"
	"strconv"

	"golang.org/x/sys/unix"
)

var protocolNames = map[byte]string{
	unix.IPPROTO_ICMP: "icmp", unix.IPPROTO_TCP: "tcp", unix.IPPROTO_UDP: "udp", unix.IPPROTO_ICMPV6: "ipv6-icmp", unix.IPPROTO_SCTP: "sctp",
}

// describe returns the log attributes of the start of an IP packet. It does not look behind IPv6's
// extension headers, so the protocol is then the number of the first one.
func describe(packet []byte) []any {
	const header4, header6 = 20, 40
	var source, destination netip.Addr
	var protocol byte
	var transport []byte
	switch {
	case len(packet) >= header4 && packet[0]>>4 == 4:
		source, destination, protocol = netip.AddrFrom4([4]byte(packet[12:])), netip.AddrFrom4([4]byte(packet[16:])), packet[9]
		if first := binary.BigEndian.Uint16(packet[6:])&0x1fff == 0; first { // later fragments have no ports
			transport = packet[min(int(packet[0]&0xf)*4, len(packet)):]
		}
	case len(packet) >= header6 && packet[0]>>4 == 6:
		source, destination, protocol = netip.AddrFrom16([16]byte(packet[8:])), netip.AddrFrom16([16]byte(packet[24:])), packet[6]
		transport = packet[header6:]
	default:
		return []any{"protocol", "unknown"}
	}
	attrs := []any{"protocol", cmp.Or(protocolNames[protocol], strconv.Itoa(int(protocol))), "source", source, "destination", destination}
	switch {
	case len(transport) < 4 || protocolNames[protocol] == "":
		return attrs
	case protocol == unix.IPPROTO_ICMP || protocol == unix.IPPROTO_ICMPV6:
		return append(attrs, "type", transport[0], "code", transport[1])
	}
	return append(attrs, "source_port", binary.BigEndian.Uint16(transport), "destination_port", binary.BigEndian.Uint16(transport[2:]))
}
