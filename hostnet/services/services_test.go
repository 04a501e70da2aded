package services

import (
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/insomniacslk/dhcp/dhcpv4"
	"github.com/miekg/dns"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	ht "github.com/kilonova/kilonova/hostnet/hostnettest"
	"github.com/kilonova/kilonova/hostnet/spec"
)

// Guests whose security groups allow nothing read their metadata over both IP versions, with an
// on-link route and through a router. A guest of another network with the same addresses gets its own.
func TestMetadata_IsThatOfThePort(t *testing.T) {
	h := newHost(t)
	n, other := newNetwork(), newNetwork()
	other.ID, other.Uplink.VNI, other.Ports = "other", 8, other.Ports[:1]
	other.Ports[0].ID, other.Ports[0].Guest.PortSecurity = "twin", false
	h.apply(n)
	h.apply(other)
	first, second, twin := h.guest(n.Ports[0]), h.unconfigured(n.Ports[1]), h.guest(other.Ports[0])
	ht.Configure(t, second, "eth0", cidr("10.0.0.12/24"))
	ht.DefaultRoute(t, second, addr("10.0.0.1"))
	ht.Must(t, second.NeighSet(&netlink.Neigh{
		LinkIndex: ht.Link(t, second, "eth0").Attrs().Index, IP: net.IP{10, 0, 0, 1}, HardwareAddr: routerMAC[:], State: netlink.NUD_PERMANENT,
	}))
	for _, to := range []netip.AddrPort{metadata4, metadata6} {
		wantMetadata(t, first, to, "port11")
		wantMetadata(t, second, to, "port12")
		wantMetadata(t, twin, to, "twin")
	}
	ht.MustPing(t, first, spec.MetadataAddress)
}

// A guest without port security takes its neighbour's address and MAC, and then a MAC of its own
// choice. It still gets its own metadata, and the neighbour is not disturbed.
func TestMetadata_DoesNotTrustTheAddressesOfAPacket(t *testing.T) {
	h := newHost(t)
	n := newNetwork()
	n.Ports[1].Guest.PortSecurity = false
	h.apply(n)
	neighbor, open := h.guest(n.Ports[0]), h.unconfigured(n.Ports[1])
	ht.Must(t, open.LinkSetHardwareAddr(ht.Link(t, open, "eth0"), n.Ports[0].MAC[:]))
	ht.Configure(t, open, "eth0", cidr("10.0.0.11/24"))
	routeToServices(t, open, "eth0")
	wantMetadata(t, open, metadata4, "port12")
	wantMetadata(t, neighbor, metadata4, "port11")
	ht.Must(t, open.LinkSetHardwareAddr(ht.Link(t, open, "eth0"), net.HardwareAddr{2, 0, 0, 0, 0, 99}))
	wantMetadata(t, open, metadata6, "port12")
}

func discover(mac spec.MAC) packet {
	m, _ := dhcpv4.NewDiscovery(mac[:])
	return packet{endpoint{mac, netip.IPv4Unspecified(), 68}, endpoint{broadcastMAC, broadcast4, 67}, unix.IPPROTO_UDP, m.ToBytes()}
}

// On a provider network the operator's machines get no answer and see no request for a service
// address. They do get the DHCP requests of a port without a DHCP subnet, and those of a foreign MAC.
func TestApply_LeavesAProviderNetworkToItsOperator(t *testing.T) {
	h := newHost(t)
	n := newNetwork()
	n.MTU, n.Uplink = 1500, spec.Uplink{Bridge: ht.ProviderBridge}
	n.Ports[0].Guest.PortSecurity, n.Ports[1].Guest.PortSecurity, n.Ports[1].Addresses = false, false, nil
	h.apply(n)
	served, unserved, outside := h.guest(n.Ports[0]), h.unconfigured(n.Ports[1]), openTap(t, h.lab.Outside, "eth0")
	ht.Configure(t, h.lab.Outside, "eth0", cidr("10.0.0.1/24"))
	ht.MustPing(t, served, addr("10.0.0.1"))

	wantAll(t, udhcpc(t, served), "ip=10.0.0.11\n")
	wantMetadata(t, served, metadata4, "port11")
	wantMetadata(t, served, metadata6, "port11")
	own := openTap(t, served, "eth0")
	own.send(packet{endpoint{n.Ports[0].MAC, addr("10.0.0.11"), 9}, endpoint{broadcastMAC, spec.MetadataAddress, 9}, unix.IPPROTO_UDP, nil})
	if p, ok := outside.next(ht.Silence, func(p packet) bool {
		return p.to.port == 67 || isServiceAddress(p.to.ip) || p.from.mac == spec.ServiceMAC
	}); ok {
		t.Errorf("the provider network got %+v", p)
	}

	foreign := spec.MAC{2, 0, 0, 0, 0, 99}
	for mac, from := range map[spec.MAC]*tap{foreign: own, n.Ports[1].MAC: openTap(t, unserved, "eth0")} {
		from.send(discover(mac))
		if p, ok := outside.next(ht.Timeout, toPort(67)); !ok || p.from.mac != mac {
			t.Errorf("the operator's server got %+v, want the request of %s", p, mac)
		}
	}

	query, _ := new(dns.Msg).SetQuestion("vm12.", dns.TypeA).Pack()
	outside.send(discover(n.Ports[0].MAC))
	outside.send(packet{endpoint{foreign, addr("10.0.0.1"), 9}, endpoint{spec.ServiceMAC, spec.DNSAddress, 53}, unix.IPPROTO_UDP, query})
	routeToServices(t, h.lab.Outside, "eth0")
	if got, err := get(h.lab.Outside, metadata4, ht.Silence); err == nil {
		t.Errorf("a machine outside got the metadata %q", got)
	}
	if p, ok := outside.next(ht.Silence, func(p packet) bool { return isServiceAddress(p.from.ip) }); ok {
		t.Errorf("a machine outside got %+v", p)
	}
}

// A guest without port security sends frames with a VLAN tag to a neighbour. Its DHCP request on that
// VLAN arrives, and its packet for a service address does not.
func TestApply_PassesTaggedFramesExceptForServices(t *testing.T) {
	h := newHost(t)
	n := newNetwork()
	n.Ports[0].Guest.PortSecurity, n.Ports[1].Guest.PortSecurity = false, false
	h.apply(n)
	first, second := h.guest(n.Ports[0]), h.guest(n.Ports[1])
	ht.MustPing(t, first, addr("10.0.0.12"))
	from, to := openTap(t, first, "eth0"), openTap(t, second, "eth0")
	forService := discover(n.Ports[0].MAC)
	forService.to.ip = spec.MetadataAddress
	for _, p := range []packet{forService, discover(n.Ports[0].MAC)} {
		_, err := from.Write(slices.Insert(p.frame(), 12, 0x81, 0, 0, 5))
		ht.Must(t, err)
	}
	if p, ok := to.next(ht.Timeout, toPort(67)); !ok || p.to.ip != broadcast4 { // The kernel has removed the tag.
		t.Errorf("the neighbour first got a packet for %s, want the broadcast", p.to.ip)
	}
}

// The daemon restarts, an operator deletes the table, and at last the guests leave.
func TestApply_AdoptsRepairsAndClears(t *testing.T) {
	h := newHost(t)
	n := newNetwork()
	h.apply(n)
	guest := h.guest(n.Ports[0])
	ns, err := h.Dir.Get(spec.NetworkPrefix + n.ID)
	ht.Must(t, err)
	h.services.Close()
	h.start()
	h.apply(n)
	wantMetadata(t, guest, metadata4, "port11")

	run(t, ns, "nft", "delete table bridge services")
	run(t, ns, "ip", "address", "flush", "dev", spec.BridgeLink)
	h.services.Forget(n.ID)
	h.apply(n)
	wantMetadata(t, guest, metadata4, "port11")
	wantMetadata(t, guest, metadata6, "port11")

	empty := newNetwork()
	empty.Ports = nil
	for _, restart := range []bool{false, true} {
		h.apply(n)
		if restart {
			h.services.Close()
			h.start()
		}
		h.apply(empty)
		left := run(t, ns, "sh", "-c", "nft list tables; ip address show dev sw; ip route; ip -6 route; ss -Hlt0")
		if strings.Contains(left, "services") || strings.Contains(left, "inet ") || strings.Contains(left, "fe80") || strings.Contains(left, "*") {
			t.Errorf("a network without guests has:\n%s", left)
		}
	}
	h.apply(n)
	ht.Must(t, h.services.Remove(t.Context(), n.ID))
	ht.Must(t, h.services.Remove(t.Context(), "unknown"))
	if tables := run(t, ns, "nft", "list tables"); strings.Contains(tables, "services") {
		t.Errorf("after Remove there are the tables:\n%s", tables)
	}
}

// One guest sends far more DHCP requests and opens more connections than it may. It gets a limited
// number of replies, and its neighbour is served as usual.
func TestLimits_AffectOnlyThePortThatExceedsThem(t *testing.T) {
	h := newHost(t)
	n := newNetwork()
	h.apply(n)
	noisy, quiet := h.guest(n.Ports[0]), h.guest(n.Ports[1])
	for range maxConnections {
		c, err := ht.Dial(noisy, metadata4, ht.Timeout)
		ht.Must(t, err)
		defer c.Close()
	}
	if got, err := get(noisy, metadata4, ht.Timeout); err == nil && got != "" {
		t.Errorf("a connection beyond the limit got %q", got)
	}
	frames, request, began := openTap(t, noisy, "eth0"), discover(n.Ports[0].MAC), time.Now()
	const sent = 1000
	for range sent {
		frames.send(request)
	}
	wantAll(t, udhcpc(t, quiet), "ip=10.0.0.12\n")
	wantMetadata(t, quiet, metadata4, "port12")
	allowed, replies := controlRate.burst+controlRate.perSecond*(1+int(time.Since(began).Seconds())), 0
	for ; ; replies++ {
		if _, ok := frames.next(ht.Silence, toPort(68)); !ok {
			break
		}
	}
	if replies == 0 || replies > allowed {
		t.Errorf("%d requests got %d replies, want 1 to %d", sent, replies, allowed)
	}
}
