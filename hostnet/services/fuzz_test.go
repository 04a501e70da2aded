package services

import (
	"testing"

	"github.com/insomniacslk/dhcp/dhcpv6"
	"github.com/mdlayher/ndp"
	"github.com/miekg/dns"
	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/hostnet/spec"
)

// No frame crashes the parsers of ARP, neighbour discovery, DHCP or DHCPv6, and every reply comes
// from the services' own MAC.
func FuzzFrame(f *testing.F) {
	n := newNetwork()
	g := newGuest(n, &n.Ports[0], 1)
	from := endpoint{g.MAC, g.MAC.LinkLocal(), 546}
	solicit, _ := dhcpv6.NewSolicit(g.MAC[:], dhcpv6.WithFQDN(0, "vm11"), dhcpv6.WithIAPD([4]byte{1}))
	arp := packet{from: endpoint{mac: g.MAC, ip: g.Addresses[0]}, to: endpoint{ip: spec.DNSAddress}, protocol: protocolARP}.frame()
	arp[ethernetHeaderLen+len(arpHeader)] = 1
	for _, frame := range [][]byte{
		arp, discover(g.MAC).frame(), solicitation(g.MAC).frame(),
		discoveryPacket(from, allNodes, &ndp.NeighborSolicitation{TargetAddress: dnsAddress6})[0].frame(),
		packet{from, endpoint{ip: addr("ff02::1:2"), port: 547}, unix.IPPROTO_UDP, solicit.ToBytes()}.frame(),
	} {
		if p, ok := parseFrame(frame); !ok || len(g.answer(p)) != 1 {
			f.Fatalf("the seed %x is not answered", frame)
		}
		f.Add(frame)
	}
	f.Fuzz(func(t *testing.T, frame []byte) {
		p, ok := parseFrame(frame)
		if !ok {
			return
		}
		for _, reply := range g.answer(p) {
			if out := reply.frame(); spec.MAC(out[6:]) != spec.ServiceMAC {
				t.Errorf("the reply is %x", out)
			}
		}
	})
}

// Every query on a network without a way out gets a local reply that can be encoded.
func FuzzQuery(f *testing.F) {
	for _, name := range []string{"vm12.cloud.internal.", "12.0.0.10.in-addr.arpa.", "."} {
		payload, _ := new(dns.Msg).SetQuestion(name, dns.TypeANY).SetEdns0(4096, true).Pack()
		f.Add(payload)
	}
	n := newNetwork()
	f.Fuzz(func(t *testing.T, payload []byte) {
		if q, ok := parseQuery(payload); ok {
			reply := resolve(fixedNames{}, n, q)
			if _, err := reply.Pack(); err != nil || reply.Id != q.Id {
				t.Errorf("the reply to %v is %v: %v", q, reply, err)
			}
		}
	})
}
