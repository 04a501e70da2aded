package node

import (
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

// After a failed start the kernel still has the earlier daemon's tunnels, so other hosts must keep their address.
func TestNetworkFacts_KeepTheTunnelAddressAfterAFailedStart(t *testing.T) {
	n := cluster.Node{ID: "n1", Name: "n1", Address: "192.0.2.1", Zone: "nova", Commands: cluster.CommandVersion}
	n.Host.Network = cluster.HostNetwork{Ready: true, Tunnel: "198.51.100.1"}
	state := cluster.NewState()
	results, err := state.Apply(1, []cluster.Command{{Time: 1, Op: &cluster.InitCluster{
		Authority: cluster.Authority{ClusterID: "c"}, Node: n, Roles: []cluster.Role{{ID: "r", Name: cluster.RoleAdmin}},
		Project: cluster.Project{ID: "p", Name: "p"}, Admin: cluster.User{ID: "u", Name: "u"},
	}}, {Time: 1, Op: &cluster.UpdateNode{Node: n}}})
	if err != nil || results[0].Err != nil || results[1].Err != nil {
		t.Fatal(err, results)
	}
	i := inventory{self: n.ID, networking: &networking{without: cluster.HostNetwork{Problems: []string{"it timed out"}}}}
	if facts := i.networkFacts(state.View()); facts.Ready || facts.Tunnel != n.Host.Network.Tunnel {
		t.Errorf("the node reports %+v, want the tunnel address %s", facts, n.Host.Network.Tunnel)
	}
}
