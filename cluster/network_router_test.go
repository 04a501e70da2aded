package cluster

import (
	"fmt"
	"testing"
)

const (
	public  = NetworkID("public")
	private = NetworkID("private")
)

// reportNetwork makes a node ready for routers with a bridge for "wan", and then applies change.
func (w *testCluster) reportNetwork(id NodeID, change func(*Node)) {
	w.t.Helper()
	old, _ := w.s.View().Node(id)
	n := old.Clone()
	n.Host.Network, n.Bridges = HostNetwork{Ready: true, MTU: 1500}, map[string]string{"lan": "br0", "wan": "br1"}
	if change != nil {
		change(n)
	}
	w.do(&UpdateNode{Node: *n})
}

func identityOf(id string) PortIdentity {
	return PortIdentity{ID: PortID(id), MAC: somePort(id, id).MAC}
}

func (w *testCluster) routedNetworks() {
	w.do(&PutNetwork{Network: Network{ID: public, Project: home, Physical: "wan", External: true}})
	w.do(&PutSubnet{Subnet: Subnet{ID: "public4", Project: home, Network: public, CIDR: "203.0.113.0/28", Gateway: "203.0.113.1",
		Pools: []AddressPool{{Start: "203.0.113.2", End: "203.0.113.14"}}}})
	w.do(&PutNetwork{Network: Network{ID: private, Project: home, Type: NetworkVXLAN, MTU: 1450, PortSecurity: true}})
	w.do(&PutSubnet{Subnet: Subnet{ID: "private4", Project: home, Network: private, CIDR: "10.1.0.0/24", Gateway: "10.1.0.1",
		Pools: []AddressPool{{Start: "10.1.0.2", End: "10.1.0.254"}}}})
}

func gatewayRouter(id string) *PutRouter {
	return &PutRouter{Router: Router{ID: RouterID(id), Project: home}, Gateway: &GatewayChange{Network: public, SNAT: true, NewPort: identityOf("gw-" + id)}}
}

func floatingTo(id string, target PortID) *PutFloatingIP {
	port := identityOf("port-" + id)
	return &PutFloatingIP{FloatingIP: FloatingIP{ID: FloatingIPID(id), Project: home, Network: public, Port: port.ID, Target: target}, MAC: port.MAC}
}

// fillRouterTables adds a router between two new networks, a floating IP and a topology.
func (w *testCluster) fillRouterTables() {
	w.routedNetworks()
	w.do(gatewayRouter("edge"))
	w.do(&AddRouterInterface{Router: "edge", Subnet: "private4", NewPort: identityOf("inner")})
	w.do(floatingTo("idle", ""))
	w.do(&AllocateTopology{Project: home, Seed: "seed"})
}

// routingCluster has the networks public and private, and three nodes that can be gateways.
func routingCluster(t *testing.T) *testCluster {
	w := newTestCluster(t)
	w.enrol("n2", "192.0.2.2")
	w.enrol("n3", "192.0.2.3")
	for _, id := range []NodeID{first, "n2", "n3"} {
		w.reportNetwork(id, nil)
	}
	w.routedNetworks()
	return w
}

func (w *testCluster) wantGateways(want string) {
	w.t.Helper()
	var nodes []NodeID
	for r := range w.s.View().Routers() {
		nodes = append(nodes, r.Node)
	}
	if got := fmt.Sprint(nodes); got != want {
		w.t.Errorf("the gateway nodes are %s, want %s", got, want)
	}
}

// New routers go to the least loaded node. A node that is lost or removed gives its routers away in
// the same entry, with a higher epoch.
func TestRouters_AreSpreadAndLeaveALostNode(t *testing.T) {
	w := routingCluster(t)
	for _, id := range []string{"a", "b", "c", "d"} {
		w.do(gatewayRouter(id))
	}
	w.wantGateways("[n1 n2 n3 n1]")
	lost := w.do(&LoseNode{Node: first})
	w.wantGateways("[n2 n2 n3 n3]")
	if r, _ := w.s.View().Router("a"); r.Epoch != lost.Index {
		t.Errorf("the epoch is %d, want %d", r.Epoch, lost.Index)
	}
	w.refuse(&MoveRouters{Moves: []RouterMove{{Router: "a", Epoch: lost.Index, To: first}}}, Conflict, "cannot be the gateway")
	w.refuse(&MoveRouters{Moves: []RouterMove{{Router: "a", Epoch: 1, To: "n3"}}}, Stale, "moved in the meantime")
	w.do(&RemoveNode{ID: "n2"})
	w.wantGateways("[n3 n3 n3 n3]")
	w.do(&LoseNode{Node: "n3"}) // no node is left, and this one may still forward
	w.wantGateways("[n3 n3 n3 n3]")
	w.do(&RemoveNode{ID: "n3"})
	w.wantGateways("[   ]")
}

// A router avoids nodes that lack its provider network, have a dead uplink or are draining. It
// moves when it gets a network that its node lacks, unless no node has them all.
func TestRouters_GetANodeThatReachesTheirNetworks(t *testing.T) {
	w := routingCluster(t)
	w.reportNetwork(first, func(n *Node) { delete(n.Bridges, "wan") })
	w.reportNetwork("n2", func(n *Node) { n.Host.Network.DeadUplinks = []NetworkID{public}; delete(n.Bridges, "lan") })
	w.reportNetwork("n3", func(n *Node) { delete(n.Bridges, "lan") })
	w.do(&SetNodeService{ID: "n3", Service: ServiceState{Draining: true}})
	w.do(gatewayRouter("a"))
	w.do(&PutRouter{Router: Router{ID: "b", Project: home}})
	w.wantGateways("[n3 n1]")
	put := gatewayRouter("b")
	put.Router.Revision = w.index
	w.do(put)
	w.wantGateways("[n3 n3]")
	w.refuse(&AddRouterInterface{Router: "a", Subnet: lan4, NewPort: identityOf("x")}, Conflict, "No available node")
}

// A request that is refused after it has taken an address and a VNI leaves no trace.
func TestRouters_ARefusalChangesNothing(t *testing.T) {
	w := routingCluster(t)
	put := gatewayRouter("a")
	put.Router.Routes = []Route{{Destination: "10.9.0.0/16", NextHop: "10.8.0.1"}}
	w.refuse(put, Invalid, "not connected")
	w.refuse(floatingTo("f", "nowhere"), NotFound, "Port nowhere")
	w.do(gatewayRouter("a"))
	if got := addressesOf(t, w, "gw-a"); got != "203.0.113.2" {
		t.Errorf("the gateway has the address %s, and not the lowest", got)
	}
}

// A deleted server takes its own port along, which frees the floating IP.
func TestFloatingIP_IsDisassociatedWithItsServer(t *testing.T) {
	w := routingCluster(t)
	w.do(gatewayRouter("edge"))
	w.do(&AddRouterInterface{Router: "edge", Subnet: "private4", NewPort: identityOf("inner")})
	boot := create("a", "")
	boot.Items[0].Ports[0].New.Network = private
	w.do(boot)
	w.do(floatingTo("f", "port-a"))
	if f, _ := w.s.View().FloatingIP("f"); f.Router != "edge" || f.FixedAddress != "10.1.0.2" {
		t.Fatalf("the floating IP is %+v", f)
	}
	w.do(&DeleteInstance{ID: "a"})
	if f, _ := w.s.View().FloatingIP("f"); f.Router != "" || f.Target != "" || f.FixedAddress != "" {
		t.Errorf("the floating IP is %+v", f)
	}
}

func TestRouters_WaitForTheUpgradeAndKeepTheirProject(t *testing.T) {
	w := routingCluster(t)
	w.do(&PutProject{Project: Project{ID: "p2", Name: "two"}})
	w.do(&PutRouter{Router: Router{ID: "a", Project: "p2"}})
	f := floatingTo("f", "")
	f.FloatingIP.Project = "p2"
	w.do(f)
	w.refuse(&DeleteProject{ID: "p2"}, Conflict, "(routers: 1, floating IPs: 1)")
	w.reportNetwork("n3", func(n *Node) { n.Commands = commandSet12 - 1 })
	w.refuse(gatewayRouter("b"), Conflict, "until all nodes are upgraded")
	w.refuse(floatingTo("g", ""), Conflict, "until all nodes are upgraded")
}
