package clusterapi_test

import (
	"maps"
	"net/http"
	"slices"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// A node has a server that is being built, and a running one whose replica becomes stale.
func TestNode_SummarizesItsServers(t *testing.T) {
	a := newAPI(t)
	other := a.second()
	n0, _ := a.Local().Node(other)
	ready := n0.Clone()
	ready.Host = cluster.HostFacts{Type: "fake", Ready: true}
	a.Must(&cluster.UpdateNode{Node: *ready})
	a.instance("i1", a.Node.ID, &cluster.Explanation{Node: a.Node.ID})
	a.instance("i2", a.Node.ID, &cluster.Explanation{Node: a.Node.ID})
	a.Must(&cluster.UpdateInstance{ID: "i1", Metadata: &map[string]string{cluster.KeyReplicas: "2"}})
	in, _ := a.Local().Instance("i1")
	running := cluster.InstanceReport{ID: "i1", Generation: in.Generation, Epoch: in.Epoch, Power: cluster.PowerRunning}
	a.Must(&cluster.ReportInstances{Node: a.Node.ID, Reports: []cluster.InstanceReport{running}})
	a.Must(&cluster.PlaceReplica{ID: "i1", Epoch: in.Epoch, Node: other})
	summaryWith := func(state cluster.ReplicaState) clusterapi.Servers {
		in, _ := a.Local().Instance("i1")
		a.Must(&cluster.ReportReplica{Node: a.Node.ID, ID: "i1", Epoch: in.Epoch, Replica: in.Replica.Epoch, Round: in.Replica.Round, State: state})
		var n struct{ Node clusterapi.Node }
		a.want(http.StatusOK, "GET", "/nodes/node-1", "", &n)
		return n.Node.Servers
	}

	states := map[cluster.VMState]int{cluster.VMActive: 1, cluster.VMBuilding: 1}
	if got := summaryWith(cluster.ReplicaCurrent); !maps.Equal(got.VMStates, states) || got.WithoutReplica != nil {
		t.Errorf("with a current replica, the summary is %+v", got)
	}
	if got := summaryWith(cluster.ReplicaStale); !slices.Equal(got.WithoutReplica, []cluster.InstanceID{"i1"}) {
		t.Errorf("with a stale replica, the summary is %+v", got)
	}
}
