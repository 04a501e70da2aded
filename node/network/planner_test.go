package network

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/loop"
)

func keys[T any](m map[string]T) []string { return slices.Sorted(maps.Keys(m)) }

// A host gets the networks of its guests and, through their router, the router's other networks.
// Another project's network with the same range stays off it. Every host with the bridge has the
// router's external network, to probe it.
func TestPlan_AHostHasOnlyTheNetworksThatItsGuestsCanReach(t *testing.T) {
	c := newTestCluster(t)
	c.addPrivate("a", "10.0.1")
	c.addPrivate("b", "10.0.2")
	c.addPrivate("other", "10.0.1")
	c.want("the gateway node", c.addRouter("r", "a", "b"), "n1")
	c.addGuest("web", "a", "n2")
	c.addGuest("stranger", "other", "n3")

	c.want("networks of n1", keys(c.plans["n1"].Networks), "[a b public]")
	c.want("networks of n2", keys(c.plans["n2"].Networks), "[a b public]")
	c.want("networks of n3", keys(c.plans["n3"].Networks), "[other public]")
	c.want("networks of n4, which has no bridge", keys(c.plans["n4"].Networks), "[]")
	c.want("routers of n3", keys(c.plans["n3"].Routers), "[]")
	c.want("hosts that n1 floods b to", c.plans["n1"].Networks["b"].Hosts, "[192.0.2.2]")
	c.want("remote ports of a on n1", c.plans["n1"].Networks["a"].Remote, "[{fa:16:3e:00:00:04 192.0.2.2 false}]")
	c.want("the interface", c.holders("a", "r-a"), "[n1 n2]")
	c.want("the gateway port", c.holders("public", "gateway-r"), "[n1]")
	c.want("DNS forwarding behind the router", c.plans["n2"].Networks["a"].ForwardDNS, "true")
	c.want("DNS forwarding without a router", c.plans["n3"].Networks["other"].ForwardDNS, "false")
	if a, other := c.plans["n2"].Networks["a"], c.plans["n3"].Networks["other"]; a.Uplink == other.Uplink {
		t.Errorf("two networks have the uplink %v", a.Uplink)
	}
}

// The guest's host holds a floating IP, unless it is not on the external network or the address can
// move between guests. Then the gateway node does.
func TestPlan_OneHostHoldsEachFloatingIP(t *testing.T) {
	c := newTestCluster(t)
	c.addPrivate("a", "10.0.1")
	c.addRouter("r", "a")
	c.addGuest("near", "a", "n2")
	c.addGuest("far", "a", "n4")
	c.do(c.floatingOp("f-near", "near"))
	c.do(c.floatingOp("f-far", "far"))
	c.want("with the external network", c.holders("public", "f-near"), "[n2]")
	c.want("without it", c.holders("public", "f-far"), "[n1]")

	external, _ := c.state.View().Port("f-far")
	external = external.Clone()
	external.Down = true
	c.do(&cluster.PutPort{Port: *external})
	c.want("a disabled floating IP", c.port("n1", "public", "f-far").Down, "true")

	far, _ := c.state.View().Port("far")
	far = far.Clone()
	far.AddressPairs = []cluster.AddressPair{{Address: "10.0.1.10"}}
	c.do(&cluster.PutPort{Port: *far})
	c.want("for an address that another guest may take", c.holders("public", "f-near"), "[n1]")
	c.want("static neighbours", c.plans["n1"].Routers["r"].Interfaces[0].Neighbors, "[{10.0.1.11 fa:16:3e:00:00:04}]")
}

// Both ends of a live migration switch over when the guest resumes, before the state says so.
func TestPlan_ALiveMigrationHandsPortsOverWithoutACommit(t *testing.T) {
	c := newTestCluster(t)
	c.addPrivate("a", "10.0.1")
	c.addRouter("r", "a")
	c.addGuest("web", "a", "n2")
	c.do(c.floatingOp("f", "web"))
	c.do(&cluster.BeginMove{ID: "web", Operation: "op", What: cluster.OpLive, CopyDisks: "yes"})
	c.do(&cluster.PlaceMove{ID: "web", Operation: "op", Node: "n3", Explanation: cluster.Explanation{Node: "n3"}})
	expect := func(when, want string) {
		t.Helper()
		c.want("the port "+when, c.holders("a", "web"), want)
		c.want("the floating IP "+when, c.holders("public", "f"), want)
	}
	guestAt := func(node cluster.NodeID) {
		c.planners["n2"].GuestAt(c.state.View(), "web", node)
		c.planners["n3"].GuestAt(c.state.View(), "web", node)
		c.update()
	}
	expect("during the copy", "[n2 n3:standby]")
	guestAt("n3")
	expect("after the guest resumed", "[n2:standby n3]")
	c.want("the source's entry", c.plans["n2"].Networks["a"].Remote, "[{fa:16:3e:00:00:03 192.0.2.3 true}]")
	guestAt("n2")
	expect("after a rollback", "[n2 n3:standby]")
	guestAt("n3")
	c.do(&cluster.AdvanceOperation{Node: "n2", ID: "web", Operation: "op", Step: cluster.StepMigrating, Done: true})
	expect("at the end", "[n3]")
	c.want("networks left on the source", keys(c.plans["n2"].Networks), "[public]")
}

// A rule that names a group follows that group's members on other networks and hosts.
func TestPlan_ASetFollowsTheMembersOfARemoteGroup(t *testing.T) {
	c := newTestCluster(t)
	c.addPrivate("a", "10.0.1")
	c.addPrivate("b", "10.0.2")
	for _, id := range []cluster.SecurityGroupID{"web", "db"} {
		c.do(&cluster.PutSecurityGroup{Group: cluster.SecurityGroup{ID: id, Project: project, Name: string(id)}})
	}
	c.addGuest("db", "a", "n1", "db")
	c.do(&cluster.CreateSecurityGroupRule{Project: project, Rule: cluster.SecurityGroupRule{
		ID: "from-web", Group: "db", Direction: cluster.Ingress, EtherType: cluster.IPv4, RemoteGroup: "web",
	}})
	c.want("without members", c.plans["n1"].Networks["a"].Sets, "[{web false []}]")
	c.addGuest("web", "b", "n2", "web")
	c.want("with one", c.plans["n1"].Networks["a"].Sets, "[{web false [10.0.2.10/32]}]")
}

// A router's interface on a provider network exists only on the gateway node.
func TestPlan_AProviderNetworkIsRoutedOnOneHost(t *testing.T) {
	c := newTestCluster(t)
	c.addPrivate("a", "10.0.1")
	c.addNetwork(cluster.Network{ID: "vlan", Type: cluster.NetworkVLAN, Physical: "wan", Segment: 42}, "10.0.9")
	c.addRouter("r", "a", "vlan")
	c.addGuest("private", "a", "n2")
	c.addGuest("tagged", "vlan", "n3")
	c.want("the interface", c.holders("vlan", "r-vlan"), "[n1]")
	c.want("it is fenced", c.port("n1", "vlan", "r-vlan").Device.Exclusive, "true")
	c.want("what n2 sends to the gateway node", c.plans["n2"].Routers["r"].Central, "[10.0.9.0/24]")
	c.want("the uplink on n3", c.plans["n3"].Networks["vlan"].Uplink, "{0 br0 42}")
	c.want("routers of n3", keys(c.plans["n3"].Routers), "[]")
}

// The node's record loses a bridge that is down, and says "not ready" after a failed start. Neither
// takes a running guest's port away.
func TestPlan_APortOutlastsAGapInTheNodesRecord(t *testing.T) {
	c := newTestCluster(t)
	c.addGuest("web", "public", "n1")
	n := testNode(0)
	n.Bridges, n.Host.Network = nil, cluster.HostNetwork{}
	c.do(&cluster.UpdateNode{Node: n})
	p := newPlanner("n1")
	p.bridges = map[string]string{"wan": "br0"}
	plan := p.Update(c.state.View()).Networks["public"]
	if plan == nil || len(plan.Ports) != 1 || plan.Uplink.Bridge != "br0" {
		t.Errorf("the plan is %+v, want the guest's port on br0", plan)
	}
}

// A new port changes its own network and router, however many others the host has.
func TestUpdate_ANewPortChangesNoOtherNetwork(t *testing.T) {
	c := newTestCluster(t)
	for i := range 5 {
		id := fmt.Sprint("net", i)
		c.addPrivate(cluster.NetworkID(id), "10.0.1")
		c.addRouter(cluster.RouterID(id), cluster.SubnetID(id))
		c.addGuest("guest-"+id, cluster.NetworkID(id), "n1")
	}
	p := newPlanner("n1")
	p.Update(c.state.View())
	c.addGuest("one-more", "net3", "n1")
	changes := p.Update(c.state.View())
	c.want("changed networks", keys(changes.Networks), "[net3]")
	c.want("changed routers", keys(changes.Routers), "[net3]")
}

// Random commands, many of which are refused, never make an incremental plan differ from a fresh
// one; testCluster.try checks that. No floating IP ever has two holders.
func TestUpdate_EqualsAFreshPlanAfterRandomCommands(t *testing.T) {
	for seed := range uint64(8) {
		c := newTestCluster(t)
		random := rand.New(rand.NewPCG(seed, 0))
		for i := range 4 {
			c.addPrivate(cluster.NetworkID(fmt.Sprint("net", i)), fmt.Sprint("10.0.", i))
		}
		c.addRouter("router0", "net0")
		c.addRouter("router1")
		accepted := 0
		for range 250 {
			if c.try(c.randomOp(random)) == nil {
				accepted++
			}
			c.try(c.randomTrafficOp(random))
			for f := range c.state.View().FloatingIPs() {
				active := slices.DeleteFunc(slices.Clone(nodes), func(node cluster.NodeID) bool {
					p := c.port(node, "public", string(f.Port))
					return p == nil || p.Standby
				})
				if len(active) > 1 {
					t.Fatalf("seed %d: floating IP %s is on %v", seed, f.ID, active)
				}
			}
		}
		if accepted < 50 {
			t.Errorf("seed %d: only %d commands were accepted", seed, accepted)
		}
	}
}

func (c *testCluster) randomOp(random *rand.Rand) cluster.Op {
	pick := func(prefix string, n int) string { return fmt.Sprint(prefix, random.IntN(n)) }
	guest, network, router := pick("guest", 8), pick("net", 4), cluster.RouterID(pick("router", 2))
	id, node := cluster.InstanceID(guest), random.IntN(len(nodes))
	in, placed := c.state.View().Instance(id)
	switch choice := random.IntN(12); {
	case choice == 0:
		return c.interfaceOp(router, cluster.SubnetID(network))
	case choice == 1:
		return &cluster.RemoveRouterInterface{Router: router, Subnet: cluster.SubnetID(network)}
	case choice == 2:
		return c.floatingOp(pick("float", 4), cluster.PortID(guest))
	case choice == 3:
		return &cluster.DeleteFloatingIP{ID: cluster.FloatingIPID(pick("float", 4))}
	case choice == 4:
		r, _ := c.state.View().Router(router)
		r = r.Clone()
		r.Down = random.IntN(3) == 0
		return &cluster.PutRouter{Router: *r}
	case choice == 5:
		n := testNode(node)
		if random.IntN(3) == 0 {
			n.Bridges = nil
		} else if random.IntN(2) == 0 {
			n.Host.Network.Unreachable = []cluster.NetworkID{"public"}
		}
		return &cluster.UpdateNode{Node: n}
	case !placed:
		return c.guestOp(guest, cluster.NetworkID(network), nodes[node])
	case choice == 6 && random.IntN(3) == 0:
		return &cluster.DeletePort{ID: cluster.PortID(guest)}
	case in.Op == nil:
		c.report(id, false)
		return &cluster.BeginMove{ID: id, Operation: cluster.OperationID(fmt.Sprint("op", c.index)), What: cluster.OpLive, CopyDisks: "yes"}
	case in.Op.Step == cluster.StepPlacing:
		return &cluster.PlaceMove{ID: id, Operation: in.Op.ID, Node: nodes[node], Explanation: cluster.Explanation{Node: nodes[node]}}
	}
	return &cluster.AdvanceOperation{Node: in.Node, ID: id, Operation: in.Op.ID, Step: in.Op.Step, Done: true}
}

type fixedView struct {
	loop.Cluster
	view *cluster.View
}

func (f fixedView) Latest() (*cluster.View, <-chan struct{}) { return f.view, nil }

// A server's name resolves on its own network only.
func TestNames_ResolveWithinOneNetwork(t *testing.T) {
	c := newTestCluster(t)
	c.addPrivate("a", "10.0.1")
	c.addPrivate("other", "10.0.1")
	c.addGuest("web", "a", "n1")
	n := names{fixedView{view: c.state.View()}}
	c.want("on its network", n.Lookup("a", "web"), "[10.0.1.10]")
	c.want("on another", n.Lookup("other", "web"), "[]")
	name, _ := n.Reverse("a", parseAddress("10.0.1.10"))
	c.want("its address", name, "web")
	_, found := n.Reverse("other", parseAddress("10.0.1.10"))
	c.want("the same address on another network", found, "false")
	c.want("the name of an address of a named port", n.Lookup("a", "host-10-0-1-10"), "[]")
	c.do(&cluster.PutPort{Port: cluster.Port{ID: "bare", Project: project, Network: "a", MAC: "fa:00:00:00:00:63",
		FixedIPs: []cluster.FixedIP{{Address: "10.0.1.99"}}}})
	n = names{fixedView{view: c.state.View()}}
	c.want("a port without a name", n.Lookup("a", "host-10-0-1-99"), "[10.0.1.99]")
	name, _ = n.Reverse("a", parseAddress("10.0.1.99"))
	c.want("its address", name, "host-10-0-1-99")
}
