package network

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/hostnet/provider"
	"github.com/kilonova/kilonova/hostnet/spec"
)

func (c *testCluster) changeNode(i int, change func(*cluster.Node)) {
	c.t.Helper()
	n := testNode(i)
	change(&n)
	c.do(&cluster.UpdateNode{Node: n})
}

// A host loses its link to the external network. The gateway node holds its floating IP until the
// link is back, unless the gateway node is cut off too. New routers avoid the host.
func TestPlan_ACutOffHostHandsItsFloatingIPsToTheGateway(t *testing.T) {
	c := newTestCluster(t)
	c.addPrivate("a", "10.0.1")
	c.addRouter("r", "a")
	c.addGuest("web", "a", "n2")
	c.do(c.floatingOp("f", "web"))
	cut := func(n *cluster.Node) { n.Host.Network.Unreachable = []cluster.NetworkID{"public"} }
	c.changeNode(1, cut)
	c.want("with a dead link", c.holders("public", "f"), "[n1]")
	c.want("the host still probes", keys(c.plans["n2"].Networks), "[a public]")
	c.want("the node of a new router", c.addRouter("second"), "n3")
	c.changeNode(0, cut)
	c.want("when the gateway answers neither", c.holders("public", "f"), "[n2]")
	c.changeNode(0, func(*cluster.Node) {})
	c.changeNode(1, func(*cluster.Node) {})
	c.want("after the repair", c.holders("public", "f"), "[n2]")
}

// A flat network without ports is on a host only while its bridge runs spanning tree.
func TestPlan_AFlatNetworkStaysInABridgeWithSpanningTree(t *testing.T) {
	c := newTestCluster(t)
	for _, step := range []struct {
		slow set[string]
		want string
	}{{nil, "[]"}, {set[string]{"wan": true}, "[public]"}, {nil, "[]"}} {
		c.planners["n1"].setSpanningTree(step.slow)
		c.update()
		c.want("networks", keys(c.plans["n1"].Networks), step.want)
	}
}

// Each setting of the tunnel is used if it can be, and named as a problem if not.
func TestResolve_UsesATunnelAddressOnlyIfItWorks(t *testing.T) {
	c := newTestCluster(t)
	c.changeNode(1, func(n *cluster.Node) { n.Host.Network.Tunnel = "10.9.0.2" })
	interfaces := map[string]int{"192.0.2.1": 1500, "10.9.0.1": 9000, "10.9.0.2": 9000, "10.8.0.1": 0, "fd00::1": 1500}
	check := func(address string, mtu int, wantAddress string, wantMTU int, problem string) {
		t.Helper()
		s := TunnelSettings{Bind: parseAddress("192.0.2.1"), Address: parseAddress(address), MTU: mtu}
		has := func(a netip.Addr) bool { _, ok := interfaces[a.String()]; return ok }
		got := s.resolve(c.state.View(), "n1", has, func(a netip.Addr) int { return interfaces[a.String()] })
		problems := strings.Join(got.problems, "\n")
		if got.address.String() != wantAddress || got.mtu != wantMTU || !strings.Contains(problems, problem) || (problem == "") != (problems == "") {
			t.Errorf("%q with the MTU %d gives %v", address, mtu, got)
		}
	}
	check("", 0, "192.0.2.1", 1500, "")
	check("10.9.0.1", 0, "10.9.0.1", 9000, "")
	check("10.8.0.1", 9000, "10.8.0.1", 9000, "") // on the loopback interface
	check("", 9000, "192.0.2.1", 1500, "--tunnel-mtu 9000 is larger")
	check("10.9.0.2", 0, "192.0.2.1", 1500, "belongs to node n2")
	check("10.7.0.1", 9000, "192.0.2.1", 1500, "is not an address of this host")
	check("fd00::1", 0, "fd00::1", 1500, "same IP version")
	c.want("the members of the tunnel filter", c.planners["n1"].members, "[10.9.0.2 192.0.2.1 192.0.2.3 192.0.2.4]")
}

func TestDescribeBridge_NamesEachFault(t *testing.T) {
	view := newTestCluster(t).state.View()
	plans := map[cluster.NetworkID]*spec.Network{"public": {ID: "public", Uplink: spec.Uplink{Bridge: "br0", VLAN: 7}}}
	for want, change := range map[string]func(*provider.Bridge){
		"":                            func(*provider.Bridge) {},
		"br0 is down":                 func(b *provider.Bridge) { b.Up = false },
		"has a carrier":               func(b *provider.Bridge) { b.Ports[0].Carrier = false },
		"bridge br0 for 30s":          func(b *provider.Bridge) { b.PortDelay = 30 * time.Second },
		"an MTU of 1400 and drops":    func(b *provider.Bridge) { b.Ports[0].MTU = 1400 },
		"br0 carries network public:": func(b *provider.Bridge) { b.VLANAware = true },
	} {
		b := &provider.Bridge{Name: "br0", MTU: 1500, Up: true, Ports: []provider.Port{{MTU: 1500, Physical: true, Carrier: true}}}
		change(b)
		got := describeBridge(view, "wan", b, plans)
		if len(got) != min(len(want), 1) || !strings.Contains(strings.Join(got, ""), want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
