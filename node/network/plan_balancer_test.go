package network

import (
	"context"
	"errors"
	"net/netip"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/hostnet/spec"
)

// addWebBalancer adds the load balancer "web". Its member b and its second listener are down.
func (c *testCluster) addWebBalancer() *cluster.LoadBalancer {
	c.addPrivate("front", "10.0.1")
	up := func(id string) cluster.BalancerPart { return cluster.BalancerPart{ID: id} }
	down := func(id string) cluster.BalancerPart {
		return cluster.BalancerPart{ID: id, BalancerAttributes: cluster.BalancerAttributes{Down: true}}
	}
	c.do(&cluster.CreateLoadBalancer{MAC: c.identity("vip").MAC, Balancer: cluster.LoadBalancer{
		ID: "web", Project: project, Network: "front", Subnet: "front", Port: "vip",
		BalancerParts: cluster.BalancerParts{
			Listeners: []cluster.BalancerListener{
				{BalancerPart: up("http"), Protocol: "TCP", Port: 80, Pool: "pool", ConnectionLimit: -1, MemberTimeoutMillis: 9000, Allowed: []string{"10.0.0.0/8"}},
				{BalancerPart: down("https"), Protocol: "TCP", Port: 443},
			},
			Pools: []cluster.BalancerPool{{BalancerPart: up("pool"), Protocol: "TCP", Algorithm: "ROUND_ROBIN", Persistent: true}},
			Members: []cluster.BalancerMember{
				{BalancerPart: up("a"), Pool: "pool", Address: "10.0.1.21", Port: 8080, Weight: 2, MonitorPort: 9000},
				{BalancerPart: down("b"), Pool: "pool", Address: "10.0.1.22", Port: 8080},
			},
			Monitors: []cluster.BalancerMonitor{{
				BalancerPart: up("monitor"), Pool: "pool", Type: "HTTP", DelaySeconds: 5, TimeoutSeconds: 3, Rise: 1, Fall: 3,
				Method: "GET", Path: "/healthz", Codes: "200-202",
			}},
		},
	}})
	b, _ := c.state.View().LoadBalancer("web")
	return b
}

func TestPlanBalancer_HasThePartsThatAreUp(t *testing.T) {
	c := newTestCluster(t)
	b := c.addWebBalancer()
	c.do(&cluster.ReportMemberHealth{ID: b.ID, Node: b.Node, Failed: []string{"a"}})
	want := &spec.Balancer{
		ID: "web", Project: string(b.Project), Revision: b.Revision, Port: "vip", Address: netip.MustParsePrefix("10.0.1.10/24"), Gateway: netip.MustParseAddr("10.0.1.1"),
		Listeners: []spec.Listener{{ID: "http", Port: 80, Pool: "pool", IdleTimeout: 9 * time.Second, Allowed: []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")}}},
		Pools: []spec.Pool{{
			ID: "pool", Algorithm: spec.HashSourceIP,
			Members: []spec.Member{{
				ID: "a", Address: netip.MustParseAddrPort("10.0.1.21:8080"), Probe: netip.MustParseAddrPort("10.0.1.21:9000"), Weight: 2, Failed: true,
			}},
			Monitor: &spec.Monitor{
				Type: spec.ProbeHTTP, Delay: 5 * time.Second, Timeout: 3 * time.Second, Rise: 1, Fall: 3,
				Method: "GET", Path: "/healthz", Codes: []int{200, 201, 202},
			},
		}},
	}
	if got := c.plans[b.Node].Balancers["web"]; !reflect.DeepEqual(got, want) {
		t.Errorf("the plan is %+v, want %+v", got, want)
	}
	c.do(&cluster.ChangeLoadBalancer{ID: b.ID, Attributes: &cluster.BalancerAttributes{Down: true}})
	if got := c.plans[b.Node].Balancers["web"]; got.Listeners != nil || got.Pools != nil {
		t.Errorf("the plan of a load balancer that is down is %+v", got)
	}
	c.do(&cluster.DeleteLoadBalancer{ID: b.ID, Cascade: true})
	if plan := c.plans[b.Node]; len(plan.Balancers)+len(plan.Networks) > 0 {
		t.Errorf("after its deletion the node has %+v", plan)
	}
}

// flakyCluster is a Cluster whose proposals fail while err is set.
type flakyCluster struct {
	*testCluster
	err error
}

func (f *flakyCluster) Latest() (*cluster.View, <-chan struct{})    { return f.state.View(), nil }
func (f *flakyCluster) Read(context.Context) (*cluster.View, error) { return f.state.View(), f.err }

func (f *flakyCluster) Propose(_ context.Context, c cluster.Command) (cluster.Result, error) {
	if f.err == nil {
		f.do(c.Op)
	}
	return cluster.Result{}, f.err
}

// A member fails while there is no quorum. That is committed afterwards, and only once.
func TestMemberHealth_IsCommittedWhenTheQuorumIsBack(t *testing.T) {
	c := &flakyCluster{newTestCluster(t), errors.New("no quorum")}
	h := newMemberHealth(Config{Node: c.addWebBalancer().Node, Cluster: c})
	h.report("web", []string{"a"})
	if err := h.commit(t.Context()); err == nil {
		t.Fatal("the commit succeeded without a quorum")
	}
	c.err = nil
	before := c.index
	for range 2 {
		if err := h.commit(t.Context()); err != nil {
			t.Fatal(err)
		}
		if b, _ := c.state.View().LoadBalancer("web"); !slices.Equal(b.Failed, []string{"a"}) || c.index != before+1 {
			t.Errorf("after %d commands the failed members are %v", c.index-before, b.Failed)
		}
		h.report("web", []string{"a"})
	}
}
