package lead

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// gatewayCluster has the nodes n1 to nN, and one router on n1.
func gatewayCluster(t *testing.T, nodes int) *book {
	b := newBook(t)
	ops := []cluster.Op{
		&cluster.PutNetwork{Network: cluster.Network{ID: "public", Project: "p1", Physical: "wan", External: true}},
		&cluster.PutRouter{Router: cluster.Router{ID: "r", Project: "p1"},
			Gateway: &cluster.GatewayChange{Network: "public", NewPort: cluster.PortIdentity{ID: "gw", MAC: "fa:00:00:00:00:01"}}},
		&cluster.PutJoinToken{Token: cluster.JoinToken{ID: "t", Hash: cluster.Hash{1}, Uses: nodes, Expires: cluster.At(time.Now().Add(time.Hour))}},
	}
	b.reportUplink("n1", false)
	first, _ := b.View().Node(soleNode)
	for i := 2; i <= nodes; i++ {
		n := first.Clone()
		n.ID, n.Name, n.Address = cluster.NodeID(fmt.Sprint("node", i)), fmt.Sprint("n", i), fmt.Sprint("192.0.2.", i)
		ops = append(ops, &cluster.EnrolNode{Token: "t", Secret: cluster.Hash{1}, Node: *n})
	}
	for _, op := range ops {
		if res := b.apply(op); res.Err != nil {
			t.Fatal(res.Err)
		}
	}
	return b
}

func (b *book) reportUplink(name string, dead bool) {
	old, _ := b.View().NodeNamed(name)
	n := old.Clone()
	n.Bridges, n.Host.Network = map[string]string{"wan": "br0"}, cluster.HostNetwork{Ready: true}
	if dead {
		n.Host.Network.DeadUplinks = []cluster.NetworkID{"public"}
	}
	b.apply(&cluster.UpdateNode{Node: *n})
}

func (b *book) gatewayName() string {
	r, _ := b.View().Router("r")
	n, _ := b.View().Node(r.Node)
	return n.Name
}

func TestLead_MovesARouterOffANodeThatCannotKeepIt(t *testing.T) {
	for name, change := range map[string]func(*book){
		"draining": func(b *book) {
			b.apply(&cluster.SetNodeService{ID: soleNode, Service: cluster.ServiceState{Draining: true}})
		},
		"forced down": func(b *book) {
			b.apply(&cluster.SetNodeService{ID: soleNode, Service: cluster.ServiceState{ForcedDown: true}})
		},
		"dead uplink": func(b *book) { b.reportUplink("n1", true) },
	} {
		for nodes, want := range map[int]string{1: "n1", 2: "n2"} {
			synctest.Test(t, func(t *testing.T) {
				b := gatewayCluster(t, nodes)
				change(b)
				b.lead(3*time.Second, nil)
				if got := b.gatewayName(); got != want || b.proposals != nodes-1 {
					t.Errorf("%s, %d nodes: the router is on %s after %d proposals", name, nodes, got, b.proposals)
				}
			})
		}
	}
}

// The upstream router is down, so each node reports a dead uplink while it has the router. The
// router tries each node once, and then waits.
func TestLead_ARouterDoesNotCircleWhenEveryUplinkIsDead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := gatewayCluster(t, 3)
		done := make(chan struct{})
		go func() {
			defer close(done)
			b.lead(uplinkMemory-time.Second, nil)
		}()
		var visited []string
		for range uplinkMemory/time.Second - 1 {
			if at := b.gatewayName(); len(visited) == 0 || visited[len(visited)-1] != at {
				for _, name := range []string{"n1", "n2", "n3"} {
					b.reportUplink(name, name == at)
				}
				visited = append(visited, at)
			}
			time.Sleep(time.Second)
		}
		<-done
		if got := fmt.Sprint(visited); got != "[n1 n2 n3]" {
			t.Errorf("the router visited %s", got)
		}
	})
}

// A switch reboots, and its two nodes lose and regain their links ten seconds apart. Later only the
// router's node loses its link.
func TestPlan_MovesARouterForADeadLinkButNotForADeadSwitch(t *testing.T) {
	b, now := gatewayCluster(t, 2), time.Now()
	var p gatewayPlanner
	for i, step := range []struct {
		node  cluster.NodeID
		down  bool
		lasts time.Duration
		moves int
	}{
		{soleNode, true, 10 * time.Second, 0},
		{"node2", true, time.Minute, 0},
		{"node2", false, 10 * time.Second, 0},
		{soleNode, false, time.Minute, 0},
		{soleNode, true, tunnelSettleTime, 1},
	} {
		b.apply(&cluster.ReportLinks{Links: cluster.NodeLinks{Node: step.node, DataAddress: "198.51.100.1", Management: cluster.LinkStatus{Down: step.down}}})
		atOnce := p.plan(b.View(), now)
		now = now.Add(step.lasts)
		if later := p.plan(b.View(), now); len(atOnce) > 0 || len(later) != step.moves {
			t.Errorf("step %d: planned %v at once and %v later", i, atOnce, later)
		}
	}
}
