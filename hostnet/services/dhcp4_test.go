package services

import (
	"fmt"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/insomniacslk/dhcp/dhcpv4"

	ht "github.com/kilonova/kilonova/hostnet/hostnettest"
	"github.com/kilonova/kilonova/hostnet/spec"
)

// BusyBox's client, which verifies checksums on its raw socket, gets everything that the subnet and
// the port say. Another guest renews by unicast through its kernel.
func TestDHCP4_ConfiguresARealClient(t *testing.T) {
	h := newHost(t)
	n := newNetwork()
	n.Subnets[0].Routes = []spec.Route{{Destination: cidr("172.16.0.0/12"), NextHop: addr("10.0.0.9")}}
	n.Subnets = append(n.Subnets, spec.Subnet{Prefix: cidr("10.1.0.0/24")})
	n.Ports[0].Guest.DHCPOptions = []spec.DHCPOption{
		{Name: "bootfile-name", Value: "pxelinux.0"}, {Name: "server-ip-address", Value: "10.0.0.8"}, {Name: "ntp-server", Value: "10.0.0.7"},
	}
	h.apply(n)
	first := h.unconfigured(n.Ports[0])
	wantAll(t, udhcpc(t, first, "-O", "staticroutes"),
		"ip=10.0.0.11\n", "mask=24\n", "router=10.0.0.1\n", "mtu=1450\n", "hostname=vm11\n", "domain=cloud.internal\n",
		"dns=169.254.169.253\n", "lease=604800\n", "boot_file=pxelinux.0\n", "siaddr=10.0.0.8\n", "ntpsrv=10.0.0.7\n",
		"staticroutes=169.254.169.254/32 10.0.0.11 169.254.169.253/32 10.0.0.11 10.1.0.0/24 0.0.0.0 172.16.0.0/12 10.0.0.9 0.0.0.0/0 10.0.0.1\n")
	ht.Configure(t, first, "eth0", cidr("10.0.0.11/24"))
	run(t, first, "busybox", "route", "add", "-net", "169.254.169.254/32", "gw", "10.0.0.11") // as CirrOS does
	wantMetadata(t, first, metadata4, "port11")

	var c *net.UDPConn
	ht.Must(t, h.guest(n.Ports[1]).Do(func() (err error) {
		c, err = net.DialUDP("udp4", &net.UDPAddr{Port: 68}, &net.UDPAddr{IP: serverID4.AsSlice(), Port: 67})
		return err
	}))
	defer c.Close()
	request, _ := dhcpv4.New(dhcpv4.WithHwAddr(n.Ports[1].MAC[:]), dhcpv4.WithMessageType(dhcpv4.MessageTypeRequest), dhcpv4.WithClientIP(net.IP{10, 0, 0, 12}))
	c.Write(request.ToBytes())
	c.SetDeadline(time.Now().Add(ht.Timeout))
	buffer := make([]byte, 1500)
	size, err := c.Read(buffer)
	ht.Must(t, err)
	if reply, err := dhcpv4.FromBytes(buffer[:size]); err != nil || reply.MessageType() != dhcpv4.MessageTypeAck || reply.YourIPAddr.String() != "10.0.0.12" {
		t.Errorf("the renewal got %v, %v", reply, err)
	}
}

// ask4 returns the reply to a message of the network's first port, or nil.
func ask4(t *testing.T, n *spec.Network, kind dhcpv4.MessageType, modifiers ...dhcpv4.Modifier) *dhcpv4.DHCPv4 {
	t.Helper()
	g := newGuest(n, &n.Ports[0], 1)
	request, _ := dhcpv4.New(append([]dhcpv4.Modifier{dhcpv4.WithHwAddr(g.MAC[:]), dhcpv4.WithMessageType(kind)}, modifiers...)...)
	p := discover(g.MAC)
	p.payload = request.ToBytes()
	for _, answer := range g.answer(p) {
		reply, err := dhcpv4.FromBytes(answer.payload)
		ht.Must(t, err)
		return reply
	}
	return nil
}

func TestDHCP4_AnswersEachKindOfMessage(t *testing.T) {
	requested := func(ip string) dhcpv4.Modifier {
		return dhcpv4.WithOption(dhcpv4.OptRequestedIPAddress(net.ParseIP(ip)))
	}
	for name, c := range map[string]struct {
		kind     dhcpv4.MessageType
		modifier dhcpv4.Modifier
		want     string
	}{
		"a wish for another address": {dhcpv4.MessageTypeDiscover, requested("10.0.0.12"), "OFFER 10.0.0.11 168h0m0s"},
		"a reboot":                   {dhcpv4.MessageTypeRequest, requested("10.0.0.11"), "ACK 10.0.0.11 168h0m0s"},
		"an address that is gone":    {dhcpv4.MessageTypeRequest, dhcpv4.WithClientIP(net.IP{10, 0, 0, 12}), "NAK 0.0.0.0 0s"},
		"an inform":                  {dhcpv4.MessageTypeInform, dhcpv4.WithClientIP(net.IP{10, 0, 0, 11}), "ACK 0.0.0.0 0s"},
		"a release":                  {dhcpv4.MessageTypeRelease, requested("10.0.0.11"), ""},
		"another server's offer":     {dhcpv4.MessageTypeRequest, dhcpv4.WithOption(dhcpv4.OptServerIdentifier(net.IP{10, 0, 0, 2})), ""},
		"another MAC":                {dhcpv4.MessageTypeDiscover, dhcpv4.WithHwAddr(routerMAC[:]), ""},
	} {
		got := ""
		if reply := ask4(t, newNetwork(), c.kind, c.modifier); reply != nil {
			got = fmt.Sprint(reply.MessageType(), " ", reply.YourIPAddr, " ", reply.IPAddressLeaseTime(0))
		}
		if got != c.want {
			t.Errorf("%s gets %q, want %q", name, got, c.want)
		}
	}
}

func TestDHCP4_KeepsTheRouterAndTheRoutesConsistent(t *testing.T) {
	const services = "169.254.169.254/32>0.0.0.0 169.254.169.253/32>0.0.0.0 "
	for name, c := range map[string]struct {
		gateway netip.Addr
		option  spec.DHCPOption
		want    string
	}{
		"no gateway":       {want: services + "[]"},
		"off-link gateway": {gateway: addr("192.0.2.1"), want: services + "192.0.2.1/32>0.0.0.0 0.0.0.0/0>192.0.2.1 [192.0.2.1]"},
		"another router":   {addr("10.0.0.1"), spec.DHCPOption{Name: "router", Value: "10.0.0.2"}, services + "0.0.0.0/0>10.0.0.2 [10.0.0.2]"},
		"blank router":     {addr("10.0.0.1"), spec.DHCPOption{Name: "router"}, services + "[]"},
		"own routes":       {addr("10.0.0.1"), spec.DHCPOption{Name: "121", Value: "10.8.0.0/16,10.0.0.3"}, services + "10.8.0.0/16>10.0.0.3 [10.0.0.1]"},
	} {
		n := newNetwork()
		n.Subnets[0].Gateway, n.Ports[0].Guest.DHCPOptions = c.gateway, []spec.DHCPOption{c.option}
		for _, code := range []dhcpv4.GenericOptionCode{optionRoutes, optionMicrosoftRoutes} {
			reply := ask4(t, n, dhcpv4.MessageTypeDiscover, dhcpv4.WithRequestedOptions(code))
			var routes dhcpv4.Routes
			ht.Must(t, routes.FromBytes(reply.Options.Get(code)))
			got := ""
			for _, r := range routes {
				got += fmt.Sprintf("%s>%s ", r.Dest, r.Router)
			}
			if got += fmt.Sprint(reply.Router()); got != c.want {
				t.Errorf("%s: option %d and the router are %q, want %q", name, code, got, c.want)
			}
		}
	}
}

// Firmware loads iPXE, which then asks again and must get another file.
func TestDHCP4_ChoosesOptionsByTheClientsTags(t *testing.T) {
	n := newNetwork()
	n.Ports[0].Guest.DHCPOptions = []spec.DHCPOption{
		{Name: "tag:!ipxe,bootfile-name", Value: "first.kpxe"}, {Name: "tag:ipxe,67", Value: "second.ipxe"},
		{Name: "tag:ipxe6,66", Value: "tagged"}, {Name: "66", Value: "plain"},
	}
	for want, option := range map[string]dhcpv4.Option{
		"first.kpxe plain":  dhcpv4.OptUserClass("other"),
		"first.kpxe tagged": dhcpv4.OptUserClass("iPXE"),
		"second.ipxe plain": dhcpv4.OptGeneric(dhcpv4.OptionEtherboot, []byte{19, 1, 1}),
	} {
		if reply := ask4(t, n, dhcpv4.MessageTypeDiscover, dhcpv4.WithOption(option)); reply.BootFileName+" "+reply.ServerHostName != want {
			t.Errorf("want %s, got %s", want, reply.Summary())
		}
	}
}

// The default time of renewal is later than this port's time of rebinding, so it is left to the client.
func TestDHCP4_SendsNoTimeThatContradictsThePorts(t *testing.T) {
	n := newNetwork()
	n.Ports[0].Guest.DHCPOptions = []spec.DHCPOption{{Name: "T2", Value: "3600"}}
	if reply := ask4(t, n, dhcpv4.MessageTypeDiscover); reply.IPAddressRebindingTime(0) != time.Hour || reply.IPAddressRenewalTime(0) != 0 {
		t.Errorf("the reply is %s", reply.Summary())
	}
}

// Linux refuses a route whose next hop is not on-link, so a route to that comes first.
func TestDHCP4_PutsANextHopOnLink(t *testing.T) {
	n := newNetwork()
	n.Subnets[0].Routes = []spec.Route{
		{Destination: cidr("10.8.0.0/16"), NextHop: addr("192.0.2.1")}, {Destination: cidr("10.9.0.0/16"), NextHop: addr("192.0.2.1")},
	}
	const want = "[{192.0.2.1/32 0.0.0.0} {10.8.0.0/16 192.0.2.1} {10.9.0.0/16 192.0.2.1}]"
	if got := fmt.Sprint(subnetRoutes(n, &n.Subnets[0], netip.Addr{})); got != want {
		t.Errorf("the routes are %s, want %s", got, want)
	}
}

// A port has more options than fit the client's buffer. The client still gets a usable lease.
func TestDHCP4_FitsTheSizeThatTheClientStates(t *testing.T) {
	n := newNetwork()
	for code := 130; code < 140; code++ {
		n.Ports[0].Guest.DHCPOptions = append(n.Ports[0].Guest.DHCPOptions, spec.DHCPOption{Name: fmt.Sprint(code), Value: fmt.Sprintf("x%0100d", 0)})
	}
	reply := ask4(t, n, dhcpv4.MessageTypeDiscover, dhcpv4.WithOption(dhcpv4.OptMaxMessageSize(576)), dhcpv4.WithRequestedOptions(dhcpv4.GenericOptionCode(139)))
	if size := len(reply.ToBytes()) + ipv4HeaderLen + udpHeaderLen; size > 576 || reply.SubnetMask() == nil || reply.Options[139] == nil {
		t.Errorf("the reply has %d bytes: %s", size, reply.Summary())
	}
}
