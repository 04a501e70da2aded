package cluster

import (
	"slices"
	"testing"
)

// enableBalancers makes nodes able to run load balancers on the network lan.
func (w *testCluster) enableBalancers(ids ...NodeID) {
	for _, id := range ids {
		w.editNode(id, func(n *Node) { n.Host.Network.Ready, n.Bridges = true, map[string]string{"lan": "br0"} })
	}
}

func (w *testCluster) editNode(id NodeID, edit func(*Node)) {
	n, _ := w.s.View().Node(id)
	c := *n
	edit(&c)
	w.s.node().putNode(&c)
}

func (w *testCluster) balancer(id LoadBalancerID) *LoadBalancer {
	w.t.Helper()
	b, ok := w.s.View().LoadBalancer(id)
	if !ok {
		w.t.Fatalf("load balancer %s does not exist", id)
	}
	return b
}

func balancerMember(balancer, name, address string) BalancerMember {
	return BalancerMember{BalancerPart: BalancerPart{ID: balancer + "-" + name}, Pool: balancer + "-pool", Address: address, Port: 80, Weight: 1}
}

// someBalancer has a listener, a pool, a monitor and the members ID-a and ID-b.
func someBalancer(id string) *CreateLoadBalancer {
	part := func(name string) BalancerPart { return BalancerPart{ID: id + "-" + name} }
	return &CreateLoadBalancer{MAC: somePort(id, id).MAC, Balancer: LoadBalancer{
		ID: LoadBalancerID(id), Project: home, Network: lan, Subnet: lan4, Port: PortID(id + "-vip"),
		BalancerParts: BalancerParts{
			Listeners: []BalancerListener{{BalancerPart: part("listener"), Protocol: BalanceTCP, Port: 80, Pool: id + "-pool"}},
			Pools:     []BalancerPool{{BalancerPart: part("pool"), Protocol: BalanceTCP, Algorithm: BalanceRoundRobin}},
			Members:   []BalancerMember{balancerMember(id, "a", "10.0.0.11"), balancerMember(id, "b", "10.0.0.12")},
			Monitors: []BalancerMonitor{
				{BalancerPart: part("monitor"), Pool: id + "-pool", Type: MonitorTCP, DelaySeconds: 1, TimeoutSeconds: 1, Rise: 1, Fall: 1},
			},
		},
	}}
}

// The port of a virtual IP cannot be deleted, attached or given another address. It is deleted with
// its load balancer.
func TestLoadBalancer_OwnsItsPort(t *testing.T) {
	w := newTestCluster(t)
	w.do(someBalancer("web"))
	if b := w.balancer("web"); b.Address != "10.0.0.2" || b.Node != "" {
		t.Errorf("it has the address %q and the node %q", b.Address, b.Node)
	}
	w.refuse(&DeletePort{ID: "web-vip"}, Conflict, "load balancer web")
	p, _ := w.s.View().Port("web-vip")
	for _, edit := range []func(*Port){
		func(p *Port) { p.Device = "" },
		func(p *Port) { p.FixedIPs[0].Address = "10.0.0.9" },
	} {
		c := p.Clone()
		edit(c)
		w.refuse(&PutPort{Port: *c}, Conflict, "load balancer web")
	}
	renamed := p.Clone()
	renamed.Name = "front"
	w.do(&PutPort{Port: *renamed})
	w.refuse(&DeleteLoadBalancer{ID: "web"}, Invalid, "with children")
	w.do(&DeleteLoadBalancer{ID: "web", Cascade: true})
	if _, ok := w.s.View().Port("web-vip"); ok {
		t.Error("the port outlived its load balancer")
	}
}

// A port that the user supplied serves one load balancer at a time, and is free again afterwards.
func TestLoadBalancer_ReturnsASuppliedPort(t *testing.T) {
	w := newTestCluster(t)
	w.do(w.port("mine"))
	on := func(id string) *CreateLoadBalancer {
		op := someBalancer(id)
		op.Balancer.Port, op.Balancer.KeepPort, op.Balancer.Address = "mine", true, "10.0.0.2"
		return op
	}
	w.do(on("web"))
	w.refuse(on("mail"), Conflict, "still in use")
	w.do(&DeleteLoadBalancer{ID: "web", Cascade: true})
	w.do(on("mail"))
}

// Whatever is wrong with a part, nothing of the load balancer is created, not even its port.
func TestCreateLoadBalancer_IsRefusedAsAWhole(t *testing.T) {
	w := newTestCluster(t)
	w.do(someBalancer("old"))
	for _, c := range []struct {
		code  Code
		words string
		edit  func(*LoadBalancer)
	}{
		{Invalid, "link-local", func(b *LoadBalancer) { b.Members[0].Address = "169.254.169.254" }},
		{Invalid, "loopback", func(b *LoadBalancer) { b.Members[0].MonitorAddress = "127.0.0.1" }},
		{Conflict, "HAProxy", func(b *LoadBalancer) { b.Members[0].Address = "fd00::1" }},
		{Invalid, "own address", func(b *LoadBalancer) { b.Members[0].Address = "10.0.0.3" }},
		{Conflict, "Another member", func(b *LoadBalancer) { b.Members[0].Address = b.Members[1].Address }},
		{Conflict, "already in use", func(b *LoadBalancer) { b.Members[0].ID = "old-a" }},
		{NotFound, "Pool old-pool", func(b *LoadBalancer) { b.Listeners[0].Pool = "old-pool" }},
		{Invalid, "pool protocol", func(b *LoadBalancer) { b.Listeners[0].Protocol = BalanceUDP }},
		{Invalid, "allowed_cidrs", func(b *LoadBalancer) { b.Listeners[0].Allowed = []string{"::/0"} }},
		{Invalid, "url_path", func(b *LoadBalancer) { b.Monitors[0].Type, b.Monitors[0].Path = MonitorHTTP, "/ HTTP/1.1\r\nX: y" }},
		{Conflict, "in use", func(b *LoadBalancer) { b.Address = "10.0.0.2" }},
	} {
		op := someBalancer("web")
		c.edit(&op.Balancer)
		w.refuse(op, c.code, c.words)
	}
	w.do(&PutQuota{Quota: Quota{Project: home, Limits: map[QuotaName]int64{QuotaMembers: 3}}})
	w.refuse(someBalancer("web"), OverQuota, "member")
	w.editNode(first, func(n *Node) { n.Commands = commandSet12 - 1 })
	w.refuse(someBalancer("web"), Conflict, "upgrade")
}

// Two users change different members from the same view, and both succeed. A second change of one
// member is stale. Removing the pool removes what belongs to it.
func TestChangeLoadBalancer_JudgesEachPartByItsOwnRevision(t *testing.T) {
	w := newTestCluster(t)
	w.do(someBalancer("web"))
	seen := w.balancer("web")
	put := func(m BalancerMember) *ChangeLoadBalancer {
		return &ChangeLoadBalancer{ID: "web", Put: BalancerParts{Members: []BalancerMember{m}}}
	}
	w.do(put(seen.Members[0]))
	w.do(put(seen.Members[1]))
	w.refuse(put(seen.Members[0]), Stale, "web-a")
	w.refuse(&ChangeLoadBalancer{ID: "web", Revision: seen.Revision}, Stale, "web")
	if r := w.do(put(balancerMember("web", "c", "10.0.0.13"))); !slices.Equal(r.IDs, []string{"web-c"}) {
		t.Errorf("the result names %v", r.IDs)
	}
	w.do(&ChangeLoadBalancer{ID: "web", Remove: []string{"web-pool"}})
	if b := w.balancer("web"); len(b.All()) != 1 || b.Listeners[0].Pool != "" {
		t.Errorf("what is left is %+v", b.BalancerParts)
	}
	if seen.Listeners[0].Pool == "" || len(seen.Members) != 2 {
		t.Error("an earlier view was changed")
	}
}

// Only the load balancer's node reports its health, and only of members that are checked.
func TestReportMemberHealth_CountsOnlyFromTheNodeThatRunsIt(t *testing.T) {
	w := newTestCluster(t)
	w.enrol("n2", "192.0.2.2")
	w.enableBalancers(first)
	w.do(someBalancer("web"))
	w.do(&ReportMemberHealth{ID: "web", Node: first, Failed: []string{"web-b", "unknown"}})
	w.do(&ReportMemberHealth{ID: "web", Node: "n2", Failed: []string{"web-a"}})
	if got := w.balancer("web").Failed; !slices.Equal(got, []string{"web-b"}) {
		t.Errorf("the failed members are %v", got)
	}
	w.do(&ChangeLoadBalancer{ID: "web", Remove: []string{"web-monitor"}})
	if got := w.balancer("web").Failed; got != nil {
		t.Errorf("without a monitor the failed members are %v", got)
	}
}

// Load balancers are spread over the nodes, and leave one that is draining or removed.
func TestLoadBalancer_LeavesADrainingOrRemovedNode(t *testing.T) {
	w := newTestCluster(t)
	w.enrol("n2", "192.0.2.2")
	w.enableBalancers(first, "n2")
	w.do(someBalancer("web"))
	w.do(someBalancer("mail"))
	expect := func(web, mail NodeID) {
		t.Helper()
		if a, b := w.balancer("web").Node, w.balancer("mail").Node; a != web || b != mail {
			t.Fatalf("they are on %q and %q, want %q and %q", a, b, web, mail)
		}
	}
	place := &PlaceLoadBalancers{IDs: []LoadBalancerID{"web", "mail", "gone"}}
	w.do(place)
	expect(first, "n2")
	w.editNode(first, func(n *Node) { n.Service.Draining = true })
	w.do(place)
	expect("n2", "n2")
	w.do(&RemoveNode{ID: "n2"})
	expect(first, first)
}
