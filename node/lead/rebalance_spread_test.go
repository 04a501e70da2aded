package lead

import (
	"fmt"
	"slices"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/placement"
)

// rebalanceIdle applies the moves that are planned for idle hosts, and returns their reasons.
func rebalanceIdle(b *book) (reasons []string) {
	b.t.Helper()
	c := NewChooser(1, b.View, func() map[cluster.NodeID]placement.Hint { return nil }, nil)
	idle := Sample{}
	for n := range b.View().Nodes() {
		idle[n.ID] = HostSample{}
	}
	for _, m := range c.SuggestMoves(idle) {
		b.must(&cluster.Rebalance{Move: m, Operation: "o1"})
		if !arrived(b.View(), &m) {
			b.t.Errorf("%+v had no effect", m)
		}
		reasons = append(reasons, m.Reason)
	}
	if again := c.SuggestMoves(idle); len(again) > 0 {
		b.t.Errorf("after the moves, these are planned: %+v", again)
	}
	return reasons
}

func (b *book) must(op cluster.Op) {
	b.t.Helper()
	if res := b.apply(op); res.Err != nil {
		b.t.Fatal(res.Err)
	}
}

// A node that was out of service gets its share of the routers and load balancers back.
func TestRebalance_SpreadsRoutersAndLoadBalancers(t *testing.T) {
	b := gatewayCluster(t, 2)
	b.must(&cluster.SetNodeService{ID: "node2", Service: cluster.ServiceState{Draining: true}})
	b.must(&cluster.PutSubnet{Subnet: cluster.Subnet{ID: "s", Project: "p1", Network: "public", CIDR: "198.51.100.0/24",
		Pools: []cluster.AddressPool{{Start: "198.51.100.100", End: "198.51.100.200"}}}})
	for i := range 3 {
		b.must(&cluster.PutRouter{Router: cluster.Router{ID: cluster.RouterID(fmt.Sprint("r", i)), Project: "p1"}, Gateway: &cluster.GatewayChange{
			Network: "public", NewPort: cluster.PortIdentity{ID: cluster.PortID(fmt.Sprint("gw", i)), MAC: fmt.Sprint("fa:00:00:00:01:0", i)}}})
		b.must(&cluster.CreateLoadBalancer{MAC: fmt.Sprint("fa:00:00:00:02:0", i), Balancer: cluster.LoadBalancer{ID: cluster.LoadBalancerID(fmt.Sprint("b", i)),
			Project: "p1", Network: "public", Subnet: "s", Port: cluster.PortID(fmt.Sprint("vip", i)), Address: fmt.Sprint("198.51.100.1", i)}})
	}
	if got := rebalanceIdle(b); len(got) > 0 {
		t.Errorf("with a draining node, it moves %q", got)
	}
	b.must(&cluster.SetNodeService{ID: "node2"})
	want := []string{"n1 has 4 routers, and n2 has 0.", "n1 has 3 routers, and n2 has 1.", "n1 has 3 load balancers, and n2 has 0."}
	if got := rebalanceIdle(b); !slices.Equal(got, want) {
		t.Errorf("the reasons are %q, want %q", got, want)
	}
}

// All servers of n1 have their replicas on n2. n3 gets half of them.
func TestRebalance_SpreadsReplicas(t *testing.T) {
	b := gatewayCluster(t, 3)
	for i := range 4 {
		id := cluster.InstanceID(fmt.Sprint("22222222-2222-4222-8222-00000000000", i))
		copiedAs(t, b, id)
		in, _ := b.View().Instance(id)
		b.must(&cluster.PlaceReplica{ID: id, Epoch: in.Epoch, Node: "node2", Whole: true})
		in, _ = b.View().Instance(id)
		b.must(&cluster.ReportReplica{Node: soleNode, ID: id, Epoch: in.Epoch, Replica: in.Replica.Epoch, Round: in.Replica.Round, State: cluster.ReplicaCurrent})
	}
	want := []string{"n2 has 4 replicas, and n3 has 0.", "n2 has 3 replicas, and n3 has 1."}
	if got := rebalanceIdle(b); !slices.Equal(got, want) {
		t.Errorf("the reasons are %q, want %q", got, want)
	}
}
