package network

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/hostnet/spec"
)

func (c *testCluster) sparePortOp(id string, network cluster.NetworkID) cluster.Op {
	identity := c.identity(id)
	return &cluster.PutPort{Port: cluster.Port{ID: identity.ID, MAC: identity.MAC, Project: project, Network: network, PortSecurity: true}}
}

// policyOp creates or replaces a QoS policy.
func (c *testCluster) policyOp(id cluster.QoSPolicyID, rules ...cluster.QoSRule) cluster.Op {
	op := &cluster.PutQoSPolicy{Policy: cluster.QoSPolicy{ID: id, Project: project, Rules: rules}}
	if old, ok := c.state.View().QoSPolicy(id); ok {
		op.Policy.Revision = old.Revision
	}
	return op
}

// usePolicyOp gives a policy to the network, the floating IP or the port with an ID.
func (c *testCluster) usePolicyOp(id string, policy cluster.QoSPolicyID) cluster.Op {
	view := c.state.View()
	if n, ok := view.Network(cluster.NetworkID(id)); ok {
		op := &cluster.PutNetwork{Network: *n}
		op.Network.QoSPolicy = policy
		return op
	}
	if f, ok := view.FloatingIP(cluster.FloatingIPID(id)); ok {
		op := &cluster.PutFloatingIP{FloatingIP: *f}
		op.FloatingIP.QoSPolicy = policy
		return op
	}
	op := &cluster.PutPort{}
	if p, ok := view.Port(cluster.PortID(id)); ok {
		op.Port = *p
	}
	op.Port.QoSPolicy = policy
	return op
}

func limitRule(direction cluster.Direction, kbps int64) cluster.QoSRule {
	return cluster.QoSRule{ID: string(direction), Type: cluster.BandwidthLimit, Direction: direction, MaxKbps: kbps}
}

// A running guest's own bandwidth limit is set and lifted.
func TestPlanner_FollowsAServersLimit(t *testing.T) {
	c := newTestCluster(t)
	c.addPrivate("net", "10.0.0")
	c.addGuest("web", "net", nodes[0])
	for _, step := range [][2]string{{"1000", "1024000"}, {"", "0"}} {
		c.do(&cluster.UpdateInstance{ID: "web", Limits: map[string]string{"quota:vif_outbound_average": step[0]}})
		c.want("the rate", c.port(nodes[0], "net", "web").Guest.Out.BytesPerSecond, step[1])
	}
}

// randomTrafficOp changes a QoS policy, its users, a trunk or a log.
func (c *testCluster) randomTrafficOp(random *rand.Rand) cluster.Op {
	pick := func(prefix string, n int) string { return fmt.Sprint(prefix, random.IntN(n)) }
	policy, guest, spare := cluster.QoSPolicyID(pick("policy", 2)), pick("guest", 8), pick("spare", 4)
	switch random.IntN(8) {
	case 0:
		return c.policyOp(policy, limitRule(cluster.Egress, random.Int64N(1000)))
	case 1, 2:
		return c.usePolicyOp([]string{guest, spare, pick("net", 4), pick("float", 4), "public"}[random.IntN(5)], policy)
	case 3:
		return c.sparePortOp(spare, cluster.NetworkID(pick("net", 4)))
	case 4:
		subports := []cluster.Subport{{Port: cluster.PortID(spare), VLAN: 7}}
		return &cluster.PutTrunk{Trunk: cluster.Trunk{ID: cluster.TrunkID(pick("trunk", 3)), Project: project, Parent: cluster.PortID(guest), Subports: subports}}
	case 5:
		return &cluster.DeleteTrunk{ID: cluster.TrunkID(pick("trunk", 6))}
	case 6:
		port := cluster.PortID([]string{"", guest, spare}[random.IntN(3)])
		return &cluster.PutNetworkLog{Log: cluster.NetworkLog{ID: cluster.NetworkLogID(pick("log", 2)), Project: project, Port: port}}
	}
	return &cluster.DeleteNetworkLog{ID: cluster.NetworkLogID(pick("log", 2))}
}

func TestPlan_APortsPolicyReplacesItsNetworks(t *testing.T) {
	c := newTestCluster(t)
	c.addPrivate("a", "10.0.1")
	c.addRouter("r", "a")
	c.addGuest("web", "a", "n2")
	c.addGuest("db", "a", "n2")
	c.do(c.floatingOp("f", "web"))
	c.do(c.policyOp("slow", limitRule(cluster.Egress, 8), cluster.QoSRule{ID: "m", Type: cluster.DSCPMarking, Direction: cluster.Egress, DSCP: 26}))
	c.do(c.policyOp("fast", limitRule(cluster.Ingress, 8000)))
	for user, policy := range map[string]cluster.QoSPolicyID{"a": "slow", "db": "fast", "f": "fast"} {
		c.do(c.usePolicyOp(user, policy))
	}
	web, db, router := c.port("n2", "a", "web"), c.port("n2", "a", "db"), c.port("n2", "a", "r-a")
	c.want("the port without a policy", []any{web.Guest.In, web.Guest.Out, *web.DSCP}, "[{0 0} {1000 0} 26]")
	c.want("the port with one", []any{db.Guest.In, db.Guest.Out, db.DSCP}, "[{1000000 0} {0 0} <nil>]")
	c.want("the router's port", []any{router.Device.Out, router.DSCP}, "[{0 0} <nil>]")
	c.want("the floating IP", c.port("n2", "public", "f").Device.In, "{1000000 0}")
}

func TestPlan_ASubportMovesWithItsParent(t *testing.T) {
	c := newTestCluster(t)
	c.addPrivate("a", "10.0.1")
	c.addPrivate("b", "10.0.2")
	c.addGuest("web", "a", "n2")
	c.addGuest("peer", "b", "n1")
	c.do(c.sparePortOp("sub", "b"))
	c.do(&cluster.PutTrunk{Trunk: cluster.Trunk{ID: "t", Project: project, Parent: "web", Subports: []cluster.Subport{{Port: "sub", VLAN: 7}}}})
	c.want("the parent", c.port("n2", "b", "sub").Guest.Parent, "{a web 7}")
	c.do(&cluster.BeginMove{ID: "web", Operation: "op", What: cluster.OpLive, CopyDisks: "yes"})
	c.do(&cluster.PlaceMove{ID: "web", Operation: "op", Node: "n3", Explanation: cluster.Explanation{Node: "n3"}})
	c.want("during the copy", c.holders("b", "sub"), "[n2 n3:standby]")
	c.planners["n2"].GuestAt(c.state.View(), "web", "n3")
	c.planners["n3"].GuestAt(c.state.View(), "web", "n3")
	c.update()
	c.want("after the guest resumed", c.holders("b", "sub"), "[n2:standby n3]")
	if remote := c.plans["n2"].Networks["b"].Remote; !slices.ContainsFunc(remote, func(r spec.RemotePort) bool { return r.Relay }) {
		t.Errorf("the source relays nothing: %v", remote)
	}
	c.do(&cluster.AdvanceOperation{Node: "n2", ID: "web", Operation: "op", Step: cluster.StepMigrating, Done: true})
	c.want("the peer's entry", c.plans["n1"].Networks["b"].Remote[0].Host, "192.0.2.3")
	c.do(&cluster.DeleteTrunk{ID: "t"})
	c.want("without the trunk", c.holders("b", "sub"), "[]")
}
