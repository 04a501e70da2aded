package services

import (
	"fmt"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/insomniacslk/dhcp/dhcpv6"
	"github.com/mdlayher/ndp"
	"golang.org/x/sys/unix"

	ht "github.com/kilonova/kilonova/hostnet/hostnettest"
	"github.com/kilonova/kilonova/hostnet/spec"
)

func slaacNetwork(router spec.MAC) *spec.Network {
	n := newNetwork()
	n.Subnets[1].AddressMode, n.Subnets[1].RAMode, n.Subnets[1].RouterMAC = spec.SLAAC, spec.SLAAC, router
	n.Ports[0].Addresses[1] = addr("fd00::f816:3eff:fe00:b")
	return n
}

// A guest's kernel solicits a router on a network that has none, and forms its address. It gets a
// default route as soon as the subnet has a router, and loses it when the router is removed.
func TestRouterAdvertisements_ConfigureTheKernel(t *testing.T) {
	h := newHost(t)
	n := slaacNetwork(spec.MAC{})
	h.apply(n)
	guest := h.Guest(n.Ports[0].ID)
	ht.Must(t, guest.Sysctl("ipv6/conf/eth0/disable_ipv6=1", "ipv6/conf/eth0/accept_ra=1", "ipv6/conf/eth0/router_solicitation_delay=0", "ipv6/conf/eth0/disable_ipv6=0"))
	shows := func(object, text string) bool { return strings.Contains(run(t, guest, "ip", "-6", object), text) }
	eventually(t, "the guest has its address", func() bool { return shows("address", "fd00::f816:3eff:fe00:b/64") })
	if shows("route", "default") {
		t.Error("the guest has a default route without a router")
	}
	h.apply(slaacNetwork(routerMAC))
	eventually(t, "the guest has a default route", func() bool { return shows("route", "default via fe80::f816:3eff:fe00:1 ") })
	wantAll(t, run(t, guest, "ip", "-6", "route"), "expires 65")
	wantAll(t, run(t, guest, "ip", "-6", "neighbour"), "lladdr "+routerMAC.String())
	h.apply(n)
	eventually(t, "the default route is gone", func() bool { return !shows("route", "default") })
}

func TestRouterAdvertisements_FollowTheModes(t *testing.T) {
	for _, c := range []struct {
		address, ra      spec.IPv6Mode
		routed, provider bool
		want             string // the flags M, O and A, and the router's lifetime
	}{
		{spec.SLAAC, spec.SLAAC, true, false, "false false true 18h12m15s"},
		{spec.DHCPv6Stateless, spec.DHCPv6Stateless, false, false, "false true true 0s"},
		{spec.DHCPv6Stateful, spec.DHCPv6Stateful, true, true, "true true false 18h12m15s"},
		{"", "", true, false, "false false false 18h12m15s"},
		{"", "", false, false, ""},
		{spec.SLAAC, "", true, false, ""},
		{spec.SLAAC, spec.SLAAC, false, true, ""},
	} {
		n := newNetwork()
		n.Subnets[1].AddressMode, n.Subnets[1].RAMode = c.address, c.ra
		if c.routed {
			n.Subnets[1].RouterMAC = routerMAC
		}
		if c.provider {
			n.Uplink = spec.Uplink{Bridge: "br0"}
		}
		got := ""
		for _, p := range advertise(planRouters(n, &n.Ports[0])) {
			m, err := ndp.ParseMessage(p.payload)
			ht.Must(t, err)
			ra := m.(*ndp.RouterAdvertisement)
			got += fmt.Sprint(ra.ManagedConfiguration, ra.OtherConfiguration, ra.Options[2].(*ndp.PrefixInformation).AutonomousAddressConfiguration, ra.RouterLifetime)
			wantAll(t, fmt.Sprint(ra.Options[1], ra.Options[3], ra.Options[4]), "1450", "fe80::a9fe:a9fd", "cloud.internal")
		}
		if got != c.want {
			t.Errorf("%+v is advertised as %q", c, got)
		}
	}
}

// A client on a UDP socket gets a stateful lease, renews an address that is no longer its own, and
// asks for information only.
func TestDHCP6_AssignsThePortsAddress(t *testing.T) {
	h := newHost(t)
	n := newNetwork()
	n.Ports[0].Guest.DHCPOptions = []spec.DHCPOption{{Name: "bootfile-url", Value: "tftp://[fd00::8]/boot", IPv6: true}}
	h.apply(n)
	guest := h.unconfigured(n.Ports[0])
	var c *net.UDPConn
	ht.Must(t, guest.Do(func() (err error) { c, err = net.ListenUDP("udp6", &net.UDPAddr{Port: 546}); return err }))
	defer c.Close()
	exchange := func(request *dhcpv6.Message) *dhcpv6.Message {
		t.Helper()
		eventually(t, "the guest can send", func() bool {
			_, err := c.WriteToUDPAddrPort(request.ToBytes(), scoped(guest, netip.MustParseAddrPort("[ff02::1:2]:547")))
			return err == nil
		})
		c.SetDeadline(time.Now().Add(ht.Timeout))
		buffer := make([]byte, 1500)
		size, err := c.Read(buffer)
		ht.Must(t, err)
		c.SetDeadline(time.Time{})
		reply, err := dhcpv6.MessageFromBytes(buffer[:size])
		ht.Must(t, err)
		return reply
	}
	solicit, _ := dhcpv6.NewSolicit(n.Ports[0].MAC[:])
	request, err := dhcpv6.NewRequestFromAdvertise(exchange(solicit))
	ht.Must(t, err)
	wantAll(t, exchange(request).Summary(), "REPLY", "IP=fd00::b PreferredLifetime=168h", "fe80::a9fe:a9fd", "cloud.internal", "tftp://[fd00::8]/boot")

	request.Options.OneIANA().Options.OneAddress().IPv6Addr = net.ParseIP("fd00::99")
	request.MessageType = dhcpv6.MessageTypeRenew
	wantAll(t, exchange(request).Summary(), "IP=fd00::b PreferredLifetime=168h", "IP=fd00::99 PreferredLifetime=0s ValidLifetime=0s")
	request.MessageType = dhcpv6.MessageTypeConfirm
	wantAll(t, exchange(request).Summary(), "NotOnLink")

	stateless := newNetwork()
	stateless.Subnets[1].AddressMode, stateless.Subnets[1].DNS = spec.DHCPv6Stateless, []netip.Addr{addr("fd00::53")}
	h.apply(stateless)
	wantAll(t, exchange(solicit).Summary(), "NoAddrsAvail")
	wantAll(t, exchange(&dhcpv6.Message{MessageType: dhcpv6.MessageTypeInformationRequest}).Summary(), "REPLY", "fd00::53")
}

// A provider network has one subnet with a router of ours and one with the operator's. Both hear a
// guest's solicitation.
func TestRouterSolicitation_AlsoReachesOtherRouters(t *testing.T) {
	h := newHost(t)
	n := slaacNetwork(routerMAC)
	n.MTU, n.Uplink, n.Ports[0].Guest.PortSecurity = 1500, spec.Uplink{Bridge: ht.ProviderBridge}, false
	n.Subnets = append(n.Subnets, spec.Subnet{Prefix: cidr("2001:db8:100::/64"), AddressMode: spec.SLAAC})
	h.apply(n)
	guest := h.unconfigured(n.Ports[0])
	ht.Configure(t, guest, "eth0", cidr("198.51.100.11/24"))
	ht.MustPing(t, guest, ht.Upstream.Addr())
	inside, outside := openTap(t, guest, "eth0"), openTap(t, h.lab.Outside, "eth0")
	inside.send(solicitation(n.Ports[0].MAC))
	for kind, at := range map[byte]*tap{133: outside, 134: inside} {
		if _, ok := at.next(ht.Timeout, func(p packet) bool { return p.protocol == unix.IPPROTO_ICMPV6 && p.payload[0] == kind }); !ok {
			t.Errorf("the ICMPv6 message of type %d did not arrive", kind)
		}
	}
}

func solicitation(mac spec.MAC) packet {
	allRouters := endpoint{mac: spec.MAC{0x33, 0x33, 0, 0, 0, 2}, ip: netip.IPv6LinkLocalAllRouters()}
	return discoveryPacket(endpoint{mac: mac, ip: mac.LinkLocal()}, allRouters, &ndp.RouterSolicitation{})[0]
}
