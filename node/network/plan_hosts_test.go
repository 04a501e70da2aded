package network

import (
	"fmt"
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

// A router's gateway port is kept from the hosts until a guest behind it may reach them. Its private
// networks then filter the other guests, except for a host's address that a private subnet has too.
func TestPlan_ARouterReachesHostsOnlyForGrantedPorts(t *testing.T) {
	c := newTestCluster(t)
	n := testNode(3)
	n.Host.Network.Addresses = []string{"10.0.2.7", "fe80::4"}
	c.do(&cluster.UpdateNode{Node: n})
	c.addPrivate("a", "10.0.1")
	c.addPrivate("b", "10.0.2")
	at := c.addRouter("r", "a", "b")
	c.addGuest("bastion", "a", at)
	view := c.state.View()
	r, _ := view.Router("r")
	in, _ := view.Instance("bastion")
	expect := func(open bool, filtered string) {
		t.Helper()
		c.want("the gateway port reaches the hosts", c.port(at, "public", string(r.Gateway.Port)).ReachesHosts, fmt.Sprint(open))
		c.want("the filter of the other network", c.plans[at].Networks["b"].HostFilter.Addresses, filtered)
	}
	grant := func(given bool) {
		port, _ := c.state.View().Port(in.Ports[0])
		c.do(&cluster.PutPort{Port: *port, Grants: cluster.GrantChanges{cluster.GrantReachHosts: given}})
	}
	const common = "192.0.2.1 192.0.2.2 192.0.2.3 192.0.2.4 fe80::4]"
	c.want("the filter of the provider network", c.plans[at].Networks["public"].HostFilter.Addresses, "[10.0.2.7 "+common)
	expect(false, "[]")
	grant(true)
	expect(true, "["+common)
	c.do(&cluster.ChangeRoutes{Router: "r", Add: []cluster.Route{{Destination: "10.0.2.7/32", NextHop: "10.0.1.9"}}})
	expect(true, "[10.0.2.7 "+common)
	grant(false)
	expect(false, "[]")
}

// Guests' queries go through their router if its external network has DNS servers, and otherwise nowhere.
func TestResolverFor_UsesTheHostsServersOnlyIfAsked(t *testing.T) {
	c := newTestCluster(t)
	c.addPrivate("a", "10.0.1")
	c.addRouter("r", "a")
	expect := func(d DNS, network cluster.NetworkID, wantRouter, wantHost bool) {
		t.Helper()
		if r, host := d.resolverFor(c.state.View(), network); (r != nil) != wantRouter || host != wantHost {
			t.Errorf("network %s uses the router: %t, and the host: %t", network, r != nil, host)
		}
	}
	expect(DNS{}, "a", false, false)
	expect(DNS{HostResolver: new(true)}, "a", false, true)
	subnet, _ := c.state.View().Subnet("public")
	subnet = subnet.Clone()
	subnet.DNS = []string{"198.51.100.53"}
	c.do(&cluster.PutSubnet{Subnet: *subnet})
	expect(DNS{}, "a", true, false)
	expect(DNS{}, "public", false, false)
}
