package networks

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/e2e/internal/lab"
)

// routerTest has a router between two dual-stack networks and the outside. web and db are on those
// networks and on different hosts. direct is on the external network itself.
type routerTest struct {
	*site
	router          string
	web, db, direct *server
	floating        harness.NetworkResource
}

// Guests behind a router reach each other and the outside, and are reached at a floating IP.
func TestRouter(t *testing.T) {
	r := &routerTest{site: newSite(t, 3)}
	cidr6, gateway6 := r.Lab.Outside().Network6()
	r.NetworkCreate("subnets", object{"network_id": r.lan.ID, "ip_version": 6, "cidr": cidr6, "gateway_ip": gateway6, "enable_dhcp": false,
		"allocation_pools": []object{{"start": strings.TrimSuffix(cidr6, "/64") + "10", "end": strings.TrimSuffix(cidr6, "/64") + "ff"}}})
	front, back := r.NewPrivateNetwork("front", "10.0.1.0/24"), r.NewPrivateNetwork("back", "10.0.2.0/24")
	r.router = r.NewRouter("router", r.lan, front.Subnet, back.Subnet, r.slaac(front, "2001:db8:1::/64"), r.slaac(back, "2001:db8:2::/64"))
	r.web = r.create("web", 0, r.port(front, "", r.open), nil)
	r.db = r.create("db", 1, r.port(back, "", r.open), nil)
	r.direct = r.create("direct", 2, r.port(r.lan, "", r.open), nil)
	r.await(r.web, r.db, r.direct)
	r.step("the router connects its networks", r.eastWest)
	r.step("guests reach the outside from the router's address", r.snat)
	r.step("other names are resolved by the external network's DNS server", r.forwarding)
	r.step("IPv6 addresses come by SLAAC and are routed", r.ipv6)
	r.step("a flat network has DHCP and metadata", r.flat)
	r.step("a floating IP leads to its guest", r.floatingIP)
	r.step("a restart of every daemon loses no packet", r.restart)
	r.step("a floating IP moves to another guest", r.reassociate)
	r.step("nothing is left of the router", r.remove)
}

func (s *site) slaac(n harness.Network, cidr string) (subnet string) {
	return s.NetworkCreate("subnets", object{"network_id": n.ID, "ip_version": 6, "cidr": cidr, "ipv6_address_mode": "slaac", "ipv6_ra_mode": "slaac"}).ID
}

// address returns a port's address in one IP version.
func address(port harness.NetworkResource, ipv6 bool) string {
	for _, ip := range port.FixedIPs {
		if strings.Contains(ip.Address, ":") == ipv6 {
			return ip.Address
		}
	}
	return ""
}

// gatewayAddress returns a router's address on the external network.
func (s *site) gatewayAddress(router string, ipv6 bool) string {
	s.T.Helper()
	var list struct{ Ports []harness.NetworkResource }
	s.Must(s.Get(s.Ctx, s.Nodes[0], harness.NetworkAPI+"ports?device_owner=network:router_gateway&device_id="+router, &list))
	if len(list.Ports) != 1 {
		s.T.Fatalf("the gateway ports are %+v", list.Ports)
	}
	return address(list.Ports[0], ipv6)
}

func (r *routerTest) eastWest() {
	r.web.pings("10.0.1.1")
	r.web.finds(r.db.ip(), "db")
	r.db.finds(r.web.ip(), "web")
}

func (r *routerTest) snat() {
	for _, v := range []*server{r.web, r.db} {
		r.seenOutsideAs(v, r.gatewayAddress(r.router, false))
		r.Must(echo(r.callOutside(v), strings.Repeat("full-sized packets ", 3000)))
	}
}

func (r *routerTest) forwarding() {
	r.NetworkUpdate("subnets", r.lan.Subnet, object{"dns_nameservers": []string{lab.FarAddress}})
	r.db.says("nslookup -type=a "+lab.FarName+".", lab.FarAddress)
	if asked := r.Lab.Outside().Queries(); !slices.Contains(asked, lab.FarName) {
		r.T.Errorf("the outside's DNS server was asked for %q", asked)
	}
}

func (r *routerTest) ipv6() {
	for _, v := range []*server{r.web, r.db} {
		v.says("ip -6 addr show eth0", address(v.port, true)+"/64")
	}
	r.web.pings(address(r.db.port, true))
	_, err := r.Lab.Outside().Run(r.Ctx, "ip", "route", "add", "2001:db8::/46", "via", r.gatewayAddress(r.router, true))
	r.Must(err)
	r.web.pings(lab.FarAddress6)
	r.db.pings(lab.FarAddress6)
}

func (r *routerTest) flat() {
	r.direct.says("ip -4 addr flush dev eth0; dhcp eth0; cat /var/run/lease.eth0", "ip='"+r.direct.ip()+"'")
	r.direct.says("curl http://169.254.169.254/openstack/latest/meta_data.json", r.direct.ID)
	r.logsIn(r.direct.ip(), r.direct)
	r.seenOutsideAs(r.direct, r.direct.ip())
}

func (r *routerTest) floatingIP() {
	r.floating = r.NewFloatingIP(r.lan, r.web.port.ID)
	r.logsIn(r.floating.Floating, r.web)
	r.seenOutsideAs(r.web, r.floating.Floating)
	r.Must(echo(r.callOutside(r.web), strings.Repeat("full-sized packets ", 3000)))
	for _, v := range []*server{r.db, r.direct, r.web} {
		v.finds(r.floating.Floating, "web")
	}
	r.web.says("curl http://169.254.169.254/latest/meta-data/public-ipv4", r.floating.Floating)
}

func (r *routerTest) restart() {
	const every = 50 * time.Millisecond
	idle := r.callOutside(r.db)
	outside := r.startPinger(r.floating.Floating)
	paths := map[string]func() (int, int){
		"routed": r.db.startPing(r.web.ip(), every), "SNAT": r.db.startPing(lab.FarAddress, every), "flat": r.direct.startPing(lab.FarAddress, every),
	}
	r.Must(r.Nodes[0].Daemon.Stop(harness.StopGrace))
	for _, n := range r.Nodes[1:] {
		r.Must(n.Daemon.Kill())
	}
	r.logsIn(r.floating.Floating, r.web) // with no daemon anywhere
	for _, n := range r.Nodes {
		r.Must(n.StartDaemon())
	}
	for _, n := range r.Nodes {
		r.Must(n.WaitReady(r.Ctx))
	}
	for _, v := range []*server{r.web, r.db, r.direct} { // An answer shows that its host has adopted the network.
		v.says("timeout 5 curl http://169.254.169.254/openstack/latest/meta_data.json", v.ID)
	}
	for path, stop := range paths {
		lost, total := stop()
		if r.T.Logf("%s: %d of %d pings lost", path, lost, total); lost > 0 {
			r.T.Fail()
		}
	}
	lost, total := outside.stop(r.site)
	if r.T.Logf("floating IP: %d of %d pings lost", len(lost), total); len(lost) > 0 {
		r.T.Fail()
	}
	r.Must(echo(idle, "still there"))
}

func (r *routerTest) reassociate() {
	r.NetworkUpdate("floatingips", r.floating.ID, object{"port_id": r.db.port.ID})
	// The hosts follow the change after its answer. A login that began before that would reach web,
	// lose its connection without a reset, and wait for its whole timeout.
	r.direct.finds(r.floating.Floating, "db")
	r.logsIn(r.floating.Floating, r.db)
	r.seenOutsideAs(r.web, r.gatewayAddress(r.router, false))
	r.NetworkDelete("floatingips", r.floating.ID)
	r.answersOutside(r.floating.Floating, false)
}

func (r *routerTest) remove() {
	r.Remove(r.Nodes[0], r.web.ID, r.db.ID, r.direct.ID)
	r.NetworkUpdate("routers", r.router, object{"external_gateway_info": object{}})
	for _, port := range r.PortsOf(r.router) {
		r.RouterAction(r.router, "remove_router_interface", object{"port_id": port.ID})
	}
	r.NetworkDelete("routers", r.router)
	r.nothingLeft()
}
