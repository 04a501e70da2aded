package spec

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"net"
	"net/netip"
	"strings"
)

// The prefixes of the names of namespaces. The rest of a name is the ID of the resource.
const (
	NetworkPrefix  = "kn-net-"
	RouterPrefix   = "kn-router-"
	BalancerPrefix = "kn-lb-"
)

// The links in a network's namespace, besides those of its ports.
const (
	BridgeLink = "sw"     // the bridge
	UplinkLink = "uplink" // the VXLAN device, or the link to the provider bridge
)

// The first letters of the names of a port's link in its network's namespace.
const (
	GuestLinkPrefix  = "p" // the port of a guest
	DeviceLinkPrefix = "r" // the port of a router or a load balancer
)

// TunnelPort is the default UDP port of VXLAN, and TunnelOverhead what it adds to a packet over IPv4.
const (
	TunnelPort     = 4789
	TunnelOverhead = 50
)

// ESPOverhead is the most that encryption adds to a tunnel's packet.
const ESPOverhead = 40

// DropLogGroup is the netfilter log group for dropped packets in a network's namespace. The prefix
// of each is "ingress" or "egress", a space, and the Token of the port.
const DropLogGroup = 1

// UDPPort is the port of the cluster's tunnels. Zero stands for TunnelPort.
type UDPPort uint16

// Number returns the port that is in effect.
func (p UDPPort) Number() int { return cmp.Or(int(p), TunnelPort) }

// The bits of a packet's mark in a network's namespace.
const (
	MarkPortMask  = 0x00ffffff // the interface index of the port that a request for a service came from
	MarkReply     = 0x01000000 // connection tracking saw a reply or a related packet
	MarkUntracked = 0x04000000 // connection tracking must skip the packet
	MarkAnnounce  = 0x08000000 // the host announces an external address to its own ports
)

// The addresses at which a guest reaches the services of its own host.
var (
	MetadataAddress  = netip.MustParseAddr("169.254.169.254")
	MetadataAddress6 = netip.MustParseAddr("fe80::a9fe:a9fe")
	DNSAddress       = netip.MustParseAddr("169.254.169.253")
	ServiceMAC       = MAC{0xfa, 0x16, 0x3f, 0xff, 0xff, 0xfe} // of the bridge
)

// MAC is an Ethernet address.
type MAC [6]byte

// String returns the address in lower case, with colons.
func (m MAC) String() string { return net.HardwareAddr(m[:]).String() }

// LinkLocal returns the IPv6 link-local address that follows from the MAC (RFC 4291, appendix A).
func (m MAC) LinkLocal() netip.Addr {
	return netip.AddrFrom16([16]byte{0xfe, 0x80, 8: m[0] ^ 2, m[1], m[2], 0xff, 0xfe, m[3], m[4], m[5]})
}

// Token returns 12 hexadecimal digits that stand for an ID in the name of a link or an nftables
// object. For a UUID they are its first digits, so that operators can recognise it.
func Token(id string) string {
	const length = 12
	if digits := strings.ReplaceAll(id, "-", ""); len(id) == 36 && len(digits) == 32 && strings.Trim(digits, "0123456789abcdef") == "" {
		return digits[:length]
	}
	sum := sha256.Sum256([]byte(id))
	return hex.EncodeToString(sum[:])[:length]
}

// TapName returns the name of a guest port's tap device in the host's namespace.
func TapName(port string) string { return "knt" + Token(port) }

// UplinkPeerName returns the name of the port by which a flat network is in its provider bridge.
func UplinkPeerName(network string) string { return "knu" + Token(network) }

// PeerName returns the name of a port's link in the namespace of its router or load balancer.
func PeerName(port string) string { return "e" + Token(port) }

// LinkName returns the name of the port's link in its network's namespace.
func (p *Port) LinkName() string {
	if p.Guest != nil {
		return GuestLinkPrefix + Token(p.ID)
	}
	return DeviceLinkPrefix + Token(p.ID)
}
