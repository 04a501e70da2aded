package node

import (
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kilonova/kilonova/cluster"
)

// Only members whose health is checked have a figure, and none is up if its load balancer runs nowhere.
func TestMetrics_TellWhichMembersAreUp(t *testing.T) {
	member := func(id, pool string) cluster.BalancerMember {
		return cluster.BalancerMember{BalancerPart: cluster.BalancerPart{ID: id}, Pool: pool}
	}
	b := &cluster.LoadBalancer{}
	b.Members = []cluster.BalancerMember{member("failed", "p"), member("good", "p"), member("unchecked", "q"), member("disabled", "p")}
	b.Monitors, b.Failed = []cluster.BalancerMonitor{{Pool: "p"}}, []string{"failed"}
	b.Members[3].Down = true
	for node, want := range map[cluster.NodeID]string{"n1": "down up", "": "down down"} {
		b.Node = node
		registry := prometheus.NewRegistry()
		registry.MustRegister(prometheus.CollectorFunc(func(out chan<- prometheus.Metric) { writeMembers(out, b) }))
		families, err := registry.Gather()
		if err != nil || len(families) != 1 {
			t.Fatal(families, err)
		}
		var got []string
		for _, m := range families[0].Metric {
			got = append(got, map[float64]string{0: "down", 1: "up"}[m.Gauge.GetValue()])
		}
		if strings.Join(got, " ") != want {
			t.Errorf("on node %q, the members are %v, want %s", node, got, want)
		}
	}
}
