package network

import (
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/hostnet"
	"github.com/kilonova/kilonova/hostnet/limits"
)

// A witness and a host that cannot build networks have no filter for their own processes.
func TestPlan_AdmitsOnlyHostsThatFilterTheirOwnSenders(t *testing.T) {
	c := newTestCluster(t)
	unable := testNode(3)
	unable.Host.Network = cluster.HostNetwork{Problems: []string{"the program nft is missing"}}
	c.do(&cluster.UpdateNode{Node: unable})
	witness := cluster.Node{
		ID: "w", Name: "w", Address: "192.0.2.9", Zone: "nova", Voter: cluster.VoterAuto, Commands: cluster.CommandVersion, Witness: true,
	}
	c.do(&cluster.EnrolNode{Token: "t", Secret: cluster.Hash{1}, Node: witness})
	c.want("members", c.planners["n1"].members, "[192.0.2.1 192.0.2.2 192.0.2.3]")
}

// A daemon that fails to set up networking leaves its guests running, so their packets are still admitted.
func TestPlan_AFailedStartDoesNotCutOffRunningGuests(t *testing.T) {
	c := newTestCluster(t)
	c.addPrivate("a", "10.0.1")
	c.addGuest("web", "a", "n4")
	failed := testNode(3)
	failed.Host.Network = cluster.HostNetwork{Problems: []string{"context deadline exceeded"}}
	c.do(&cluster.UpdateNode{Node: failed})
	c.want("members", c.planners["n1"].members, "[192.0.2.1 192.0.2.2 192.0.2.3 192.0.2.4]")
	c.do(&cluster.DeleteInstance{ID: "web"})
	c.do(&cluster.ForgetInstance{ID: "web"})
	c.want("members without the guest", c.planners["n1"].members, "[192.0.2.1 192.0.2.2 192.0.2.3]")
}

func TestPlan_FollowsTheTunnelPort(t *testing.T) {
	c := newTestCluster(t)
	c.addGuest("flat", "public", "n1")
	settings := c.state.View().Settings()
	settings.Tunnel.Port = 8472
	c.do(&cluster.PutSettings{Settings: settings})
	c.want("the port that flat guests must not reach", c.plans["n1"].Networks["public"].TunnelPort, "8472")
	c.addPrivate("a", "10.0.1")
	plan := c.plans[c.addRouter("r", "a")]
	c.want("the ports of the network and the router", []any{plan.Networks["a"].TunnelPort, plan.Routers["r"].Transit.Port}, "[8472 8472]")
}

// Of two projects with one prefix, the one with the older subnet may send from it, unless the other has
// it from the operator's pool. A route has no claim, and neither has a subnet for all addresses.
func TestPlan_APrefixBelongsToOneProject(t *testing.T) {
	c := newTestCluster(t)
	pool := cluster.SubnetPool{ID: "pool", Project: project, Name: "pool", Prefixes: []string{"2001:db8::/48"}, MinBits: 64, DefaultBits: 64, MaxBits: 64}
	c.do(&cluster.PutSubnetPool{Pool: pool})
	add := func(name, prefix, length string, pool cluster.SubnetPoolID) {
		owner, network, subnet := cluster.ProjectID(name), cluster.NetworkID(name), cluster.SubnetID(name)
		c.do(&cluster.PutProject{Project: cluster.Project{ID: owner, Name: name}})
		c.do(&cluster.PutNetwork{Network: cluster.Network{ID: network, Project: owner, Type: cluster.NetworkVXLAN, MTU: 1450}})
		c.do(&cluster.PutSubnet{Subnet: cluster.Subnet{
			ID: subnet, Project: owner, Network: network, CIDR: prefix + length, Gateway: prefix + "1", Pool: pool,
			Pools: []cluster.AddressPool{{Start: prefix + "10", End: prefix + "20"}},
		}})
		gateway := &cluster.GatewayChange{Network: "public", SNAT: true, NewPort: c.identity("gateway-" + name)}
		c.do(&cluster.PutRouter{Router: cluster.Router{ID: cluster.RouterID(name), Project: owner}, Gateway: gateway})
		c.do(c.interfaceOp(cluster.RouterID(name), subnet))
	}
	wantForeign := func(want map[cluster.RouterID]string) {
		t.Helper()
		for id, prefixes := range want {
			r, _ := c.state.View().Router(id)
			c.want("the foreign prefixes of "+string(id), c.plans[r.Node].Routers[string(id)].Foreign, prefixes)
		}
	}
	add("wide", "2001:db8::", "/32", "")
	add("older", "2001:db8::", "/64", "")
	add("newer", "2001:db8::", "/64", "pool")
	add("routed", "fd00::", "/64", "")
	c.do(&cluster.ChangeRoutes{Router: "routed", Add: []cluster.Route{{Destination: "2001:db8::/33", NextHop: "fd00::10"}}})
	wantForeign(map[cluster.RouterID]string{"older": "[]", "newer": "[2001:db8::/64]", "routed": "[2001:db8::/64]"})

	stored, _ := c.state.View().SubnetPool("pool")
	pool.Revision, pool.Shared = stored.Revision, true
	c.do(&cluster.PutSubnetPool{Pool: pool})
	wantForeign(map[cluster.RouterID]string{"older": "[2001:db8::/64]", "newer": "[]", "wide": "[2001:db8::/64]"})

	// The route leads to a subnet of its own project, which is created after it and is on no router.
	c.do(&cluster.PutNetwork{Network: cluster.Network{ID: "behind", Project: "routed", Type: cluster.NetworkVXLAN, MTU: 1450}})
	c.do(&cluster.PutSubnet{Subnet: cluster.Subnet{ID: "behind", Project: "routed", Network: "behind", CIDR: "2001:db8:7::/64",
		Pools: []cluster.AddressPool{{Start: "2001:db8:7::10", End: "2001:db8:7::20"}}}})
	add("thief", "2001:db8:7::", "/64", "")
	wantForeign(map[cluster.RouterID]string{"routed": "[2001:db8::/64]", "thief": "[2001:db8:7::/64]"})
}

// Overflows from before the daemon's start are not reported, and new ones for ten minutes.
func TestUsage_IsReportedWhileATableIsFull(t *testing.T) {
	var r usageReport
	now := time.Now()
	u := hostnet.Usage{Neighbors4: limits.NeighborTable{Limit: 1024, Overflows: 7}, ConnectionLimit: 1000, Buckets: 1000}
	expect := func(after time.Duration, want ...string) {
		t.Helper()
		now = now.Add(after)
		r.record(u, now)
		if got := r.problems(); len(got) != len(want) {
			t.Fatalf("the problems are %q, want %q", got, want)
		}
		for i, problem := range r.problems() {
			if !strings.Contains(problem, want[i]) {
				t.Errorf("%q lacks %q", problem, want[i])
			}
		}
	}
	expect(0)
	u.Neighbors6.Overflows++
	expect(time.Second, "net.ipv6.neigh.default.gc_thresh3")
	expect(9*time.Minute, "IPv6 neighbour table")
	u.Host.Entries = 899
	expect(time.Minute)
	u.Host.Entries, u.Router, u.Connections, u.LimitedPorts = 900, hostnet.ConnectionTable{ID: "r", Entries: 1000}, 8000, []string{"p"}
	expect(0, "of this host is nearly full", "of router r is nearly full", "nf_conntrack_buckets", "for port p")
}
