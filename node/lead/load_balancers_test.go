package lead

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// A load balancer leaves a draining node with one command. If there is no other node, it stays and
// nothing is proposed.
func TestLead_MovesALoadBalancerOffADrainingNode(t *testing.T) {
	for nodes, want := range map[int]string{1: "n1", 2: "n2"} {
		synctest.Test(t, func(t *testing.T) {
			b := gatewayCluster(t, nodes)
			for _, op := range []cluster.Op{
				&cluster.DeleteRouter{ID: "r"},
				&cluster.PutSubnet{Subnet: cluster.Subnet{ID: "s", Project: "p1", Network: "public", CIDR: "198.51.100.0/24"}},
				&cluster.CreateLoadBalancer{MAC: "fa:00:00:00:00:02", Balancer: cluster.LoadBalancer{
					ID: "web", Project: "p1", Network: "public", Subnet: "s", Port: "vip", Address: "198.51.100.9",
				}},
			} {
				if res := b.apply(op); res.Err != nil {
					t.Fatal(res.Err)
				}
			}
			home := func() *cluster.Node {
				balancer, _ := b.View().LoadBalancer("web")
				n, _ := b.View().Node(balancer.Node)
				return n
			}
			if nodes > 1 && home().Name == want {
				t.Fatalf("the load balancer starts on %s", want)
			}
			b.apply(&cluster.SetNodeService{ID: home().ID, Service: cluster.ServiceState{Draining: true}})
			b.lead(3*time.Second, nil)
			if got := home().Name; got != want || b.proposals != nodes-1 {
				t.Errorf("with %d nodes it is on %s after %d proposals", nodes, got, b.proposals)
			}
		})
	}
}
