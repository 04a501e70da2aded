package clusterapi_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// mirrored has a running instance whose disk has a current copy on another node.
func mirrored(t *testing.T) (a *api, other cluster.NodeID) {
	a = newAPI(t)
	other = a.second()
	n, _ := a.Local().Node(other)
	ready := n.Clone()
	ready.Host = cluster.HostFacts{Type: "fake", Ready: true}
	a.Must(&cluster.UpdateNode{Node: *ready})
	a.instance("i1", a.Node.ID, &cluster.Explanation{Node: a.Node.ID})
	a.Must(&cluster.UpdateInstance{ID: "i1", Metadata: &map[string]string{cluster.KeyReplicas: "2"}})
	in, _ := a.Local().Instance("i1")
	a.Must(&cluster.ReportInstances{Node: a.Node.ID, Reports: []cluster.InstanceReport{{ID: "i1", Generation: in.Generation, Epoch: in.Epoch, Power: cluster.PowerRunning}}})
	a.Must(&cluster.PlaceReplica{ID: "i1", Epoch: in.Epoch, Node: other})
	in, _ = a.Local().Instance("i1")
	a.Must(&cluster.ReportReplica{Node: a.Node.ID, ID: "i1", Epoch: in.Epoch, Replica: in.Replica.Epoch, Round: in.Replica.Round, State: cluster.ReplicaCurrent})
	return a, other
}

// A node is drained that keeps a copy. How many are to leave is shown, and which cannot, with the reason.
func TestDrain_CountsTheCopies(t *testing.T) {
	a, _ := mirrored(t)
	var n struct{ Node clusterapi.Node }
	a.want(http.StatusNoContent, "POST", "/nodes/node-0/drain", "", nil)
	a.want(http.StatusOK, "GET", "/nodes/node-0", "", &n)
	if d := n.Node.Drain; d == nil || d.Left != 0 || d.Replicas != 1 || d.ReplicasStuck != 0 || len(d.ReplicaInstances) != 1 || d.ReplicaInstances[0] != "i1" {
		t.Fatalf("the drain is %+v", d)
	}
	a.crowded = "no other node can take it: n9 is full"
	a.want(http.StatusOK, "GET", "/nodes/node-0", "", &n)
	if d := n.Node.Drain; d.Replicas != 1 || d.ReplicasStuck != 1 || d.Stuck != 0 || len(d.Blockers) != 1 || !strings.Contains(d.Blockers[0], "n9 is full") {
		t.Fatalf("no node takes the copy, and the drain is %+v", d)
	}
}

// The replica on a drained node has become stale, and no node can take the next one. The drain says so instead of waiting.
func TestDrain_NamesAStaleReplicaThatCannotBeReplaced(t *testing.T) {
	a, _ := mirrored(t)
	in, _ := a.Local().Instance("i1")
	a.Must(&cluster.ReportReplica{Node: in.Node, ID: in.ID, Epoch: in.Epoch, Replica: in.Replica.Epoch, State: cluster.ReplicaStale})
	a.crowded = "no other node can take it: n9 is full"
	var n struct{ Node clusterapi.Node }
	a.want(http.StatusNoContent, "POST", "/nodes/node-0/drain", "", nil)
	a.want(http.StatusOK, "GET", "/nodes/node-0", "", &n)
	if d := n.Node.Drain; d.Replicas != 1 || d.ReplicasStuck != 1 {
		t.Errorf("the drain is %+v", d)
	}
}

// An instance that is just being built cannot leave a node before that has ended, by itself: that is told apart from what waits for somebody.
func TestDrain_TellsBusyFromStuck(t *testing.T) {
	a := newAPI(t)
	a.second()
	a.instance("i1", a.Node.ID, &cluster.Explanation{Node: a.Node.ID})
	a.instance("i2", a.Node.ID, &cluster.Explanation{Node: a.Node.ID})
	in, _ := a.Local().Instance("i2")
	a.Must(&cluster.ReportInstances{Node: a.Node.ID, Reports: []cluster.InstanceReport{{ID: "i2", Generation: in.Generation, Epoch: in.Epoch, Error: "no"}}})
	a.Must(&cluster.PlaceInstance{ID: "i2", Generation: in.Generation, Epoch: in.Epoch}) // no other node can build it
	var n struct{ Node clusterapi.Node }
	a.want(http.StatusNoContent, "POST", "/nodes/node-1/drain", "", nil)
	a.want(http.StatusOK, "GET", "/nodes/node-1", "", &n)
	if d := n.Node.Drain; d == nil || d.Left != 2 || d.Stuck != 2 || d.Busy != 1 {
		t.Fatalf("the drain is %+v", d)
	}
}

// Before a node is removed by force, it is told what goes on elsewhere, what is lost, and which copies are.
func TestRemoval_SaysWhatIsLost(t *testing.T) {
	a, other := mirrored(t)
	a.instance("i2", a.Node.ID, &cluster.Explanation{Node: a.Node.ID})
	var res struct{ Removal clusterapi.Removal }
	a.want(http.StatusOK, "GET", "/nodes/node-1/removal", "", &res)
	r := res.Removal
	if len(r.Failover) != 1 || r.Failover[0].ID != "i1" || !strings.Contains(r.Failover[0].Why, "down first") || len(r.ReplicasLost) != 0 {
		t.Errorf("of the instance with a copy: %+v", r)
	}
	if len(r.Lost) != 1 || r.Lost[0].ID != "i2" || !strings.Contains(r.Lost[0].Why, "only on its node") {
		t.Errorf("of the instance without: %+v", r.Lost)
	}
	a.want(http.StatusOK, "GET", "/nodes/node-0/removal", "", &res)
	if r = res.Removal; len(r.Failover)+len(r.Lost) != 0 || len(r.ReplicasLost) != 1 || r.ReplicasLost[0].ID != "i1" {
		t.Errorf("of the node with the copy: %+v", r)
	}
	a.refused(http.StatusNotFound, "itemNotFound", "Node nope", "GET", "/nodes/nope/removal", "")
	a.refused(http.StatusConflict, "conflictingRequest", "current replicas of 1", "DELETE", "/nodes/node-0", "")
	a.members[other] = clusterapi.Member{Up: true}
	a.refused(http.StatusConflict, "conflictingRequest", "confirm-dead", "DELETE", "/nodes/node-1?force=true", "")
	a.members[other] = clusterapi.Member{}
	a.want(http.StatusNoContent, "DELETE", "/nodes/node-0?force=true", "", nil)
	if in, _ := a.Local().Instance("i1"); in.Replica != nil {
		t.Errorf("on a removed node there is %+v", in.Replica)
	}
}

// The only node that is up is to leave. Nobody else has all that was acknowledged, or could go on, so it stays, also when it is told to go by force.
func TestRemoveNode_TheLastThatIsUpStays(t *testing.T) {
	a := newAPI(t)
	other := a.second()
	a.refused(http.StatusConflict, "conflictingRequest", "No other node is reachable", "DELETE", "/nodes/node-1", "")
	a.refused(http.StatusConflict, "conflictingRequest", "No other node is reachable", "DELETE", "/nodes/node-1?force=true", "")
	a.members[other] = clusterapi.Member{Up: true}
	a.want(http.StatusNoContent, "DELETE", "/nodes/node-1", "", nil)
}

// A server of a dead host is restored elsewhere. Its newer disks are still on that host, and go with it.
func TestRemoval_NamesTheFormerDisksOfAServer(t *testing.T) {
	a := newProtectedServer(t)
	backup := a.saveServer(webID)
	a.Must(&cluster.LoseNode{Node: a.Node.ID, By: cluster.By{User: a.Users["admin"], Request: "req-1"}})
	a.Must(&cluster.ReplaceServer{Restore: cluster.RestoreRequest{ID: "r", Backup: backup}, Lost: &cluster.LostHost{}})
	a.finishRestore(webID, "host2")
	a.reportRunning(webID)
	var res struct{ Removal clusterapi.Removal }
	a.want(http.StatusOK, "GET", "/nodes/node-1/removal", "", &res)
	if r := res.Removal; len(r.LastCopies) != 1 || r.LastCopies[0].ID != webID || len(r.Lost) != 0 {
		t.Errorf("the removal is %+v", r)
	}
}
