package clusterapi_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// buildReplica places the server's next replica, and reports how its build has ended.
func (a *api) buildReplica(end cluster.ReplicaState, note string) {
	a.t.Helper()
	in, _ := a.Local().Instance(webID)
	place := &cluster.PlaceReplica{ID: webID, Epoch: in.Epoch, Node: "host2"}
	if in.Replica != nil {
		place.Was = in.Replica.Epoch
	}
	a.Must(place)
	in, _ = a.Local().Instance(webID)
	a.Must(&cluster.ReportReplica{Node: in.Node, ID: webID, Epoch: in.Epoch, Replica: in.Replica.Epoch, Round: 1, State: end, Note: note})
}

func TestStatus_ABuildThatFailsTwiceIsAProblem(t *testing.T) {
	a := newProtectedServer(t)
	a.as("demo", 200, "PUT /instances/web/protection", `{"protection":{"ha":true}}`)
	a.buildReplica(cluster.ReplicaStale, "the disk is read-only")
	a.codes("failover_pending no_backup")
	a.buildReplica(cluster.ReplicaStale, "the disk is read-only")
	if s := a.codes("replica_failed no_backup"); s.OK {
		t.Errorf("the status is %+v", s)
	}
	a.saysAs("admin", 200, "GET /status", "", "The cause for web: the disk is read-only.")
	a.buildReplica(cluster.ReplicaCurrent, "")
	a.Must(&cluster.ProtectInstances{Node: a.Node.ID, Guards: []cluster.Protection{{ID: webID, Epoch: 1}}})
	a.codes("no_backup")
}

func TestStatus_HAWithoutProgressIsAProblem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newProtectedServer(t)
		a.as("demo", 200, "PUT /instances/web/protection", `{"protection":{"ha":true}}`)
		time.Sleep(4 * time.Minute)
		a.codes("failover_pending no_backup")
		time.Sleep(2 * time.Minute)
		a.codes("failover_stalled no_backup")
		a.saysAs("admin", 200, "GET /status", "", "The cause for web: its root disk is only on its node")
	})
}
