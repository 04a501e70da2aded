package lead

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/placement"
)

// copied puts a running instance on the sole node that asks for two copies of its disk, and for high availability.
func copied(t *testing.T, b *book) cluster.InstanceID {
	t.Helper()
	const id cluster.InstanceID = "22222222-2222-4222-8222-000000000009"
	copiedAs(t, b, id)
	return id
}

func copiedAs(t *testing.T, b *book, id cluster.InstanceID) {
	t.Helper()
	copiedIn(t, b, id, soleNode, cluster.Scheduling{})
}

func copiedIn(t *testing.T, b *book, id cluster.InstanceID, node cluster.NodeID, where cluster.Scheduling) {
	t.Helper()
	res := b.apply(&cluster.CreateInstances{Request: "req-" + string(id), Project: "p1", User: "u1",
		Spec: cluster.Spec{Flavor: cluster.Flavor{ID: "1", Name: "tiny", VCPUs: 1, MemoryMiB: 64, DiskGiB: 1}, Scheduling: where,
			Metadata: map[string]string{cluster.KeyHA: "true", cluster.KeyReplicas: "2"}},
		Items: []cluster.NewInstance{{ID: id, Name: "web", Hostname: "web", Node: node, Explanation: &cluster.Explanation{Node: node}}}})
	if res.Err != nil {
		t.Fatal(res.Err)
	}
	in, _ := b.View().Instance(id)
	b.tell(in, cluster.InstanceReport{Power: cluster.PowerRunning})
}

// An instance asks for two copies of its disk. The leader finds the second a place, another one when the first is given up, though not at
// once, and ends it when nobody asks any more.
func TestLead_PlacesReplicas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := twoNodes(t, true)
		id := copied(t, b)
		replica := func() *cluster.Replica {
			in, _ := b.View().Instance(id)
			return in.Replica
		}
		b.leadMoves(3*time.Second, Lifecycle{}, nil)
		first := replica()
		if first == nil || first.Node != otherNode || first.DiskGiB != 1 || !first.Whole {
			t.Fatalf("the replica is %+v", first)
		}
		in, _ := b.View().Instance(id)
		b.applyAt(time.Now().Add(10*time.Minute), // by a clock that is wrong
			&cluster.ReportReplica{Node: soleNode, ID: id, Epoch: in.Epoch, Replica: first.Epoch, State: cluster.ReplicaStale})
		b.leadMoves(replicaPause-2*time.Second, Lifecycle{}, nil)
		if r := replica(); r.Epoch != first.Epoch {
			t.Fatalf("at once there is another: %+v", r)
		}
		b.leadMoves(replicaPause+2*time.Second, Lifecycle{}, nil)
		if r := replica(); r.Epoch == first.Epoch || r.State != cluster.ReplicaBuilding || !r.Whole {
			t.Fatalf("there is no other: %+v", r)
		}
		b.apply(&cluster.UpdateInstance{ID: id, Metadata: &map[string]string{}})
		in, _ = b.View().Instance(id)
		b.apply(&cluster.ReportReplica{Node: soleNode, ID: id, Epoch: in.Epoch, Replica: in.Replica.Epoch, State: cluster.ReplicaStale})
		b.leadMoves(3*time.Second, Lifecycle{}, nil)
		if r := replica(); r != nil {
			t.Fatalf("nobody asks for %+v", r)
		}
	})
}

// The node dies of an instance whose replica is current. What would become of it is where its replica is, and there it goes.
func TestLead_StartsFromTheReplica(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := twoNodes(t, true)
		id := copied(t, b)
		b.leadMoves(3*time.Second, Lifecycle{}, nil)
		in, _ := b.View().Instance(id)
		c := NewChooser(1, b.View, func() map[cluster.NodeID]placement.Hint { return nil }, nil)
		if fates := c.WithoutNode(soleNode); len(fates) != 0 {
			t.Fatalf("while the replica is being filled: %v", fates)
		}
		b.apply(&cluster.ReportReplica{Node: soleNode, ID: id, Epoch: in.Epoch, Replica: in.Replica.Epoch, Round: in.Replica.Round, State: cluster.ReplicaCurrent})
		if fates := c.WithoutNode(soleNode); fates[id] != otherNode {
			t.Fatalf("with a current replica: %v", fates)
		}
		b.apply(&cluster.ProtectInstances{Node: soleNode, Guards: []cluster.Protection{{ID: id, Epoch: in.Epoch}}})
		b.apply(&cluster.LoseNode{Node: soleNode})
		b.leadMoves(3*time.Second, Lifecycle{}, nil)
		if now, _ := b.View().Instance(id); now.Node != otherNode || now.DiskEpoch() != in.Replica.Epoch {
			t.Fatalf("it is on %s with the disks of epoch %d", now.Node, now.DiskEpoch())
		}
	})
}

// The only host with a server's copy is drained, or takes no new servers, when the server's own host dies. The server goes on there all the same.
func TestLead_GoesOnFromACopyOnAHostThatTakesNoNewOnes(t *testing.T) {
	for _, service := range []cluster.ServiceState{{Disabled: true}, {Disabled: true, Draining: true}} {
		synctest.Test(t, func(t *testing.T) {
			b := twoNodes(t, true)
			id := copied(t, b)
			b.leadMoves(3*time.Second, Lifecycle{}, nil)
			b.replicaIs(id, cluster.ReplicaCurrent)
			n, _ := b.View().Node(otherNode)
			b.apply(&cluster.SetNodeService{ID: otherNode, Revision: n.Revision, Service: service})
			if fates := b.foretold(soleNode); fates[id] != otherNode {
				t.Errorf("%+v: foretold is %v", service, fates)
			}
			b.lose(soleNode)
			b.leadMoves(3*time.Second, Lifecycle{}, nil)
			if on := b.on(id); on[0] != otherNode {
				t.Errorf("%+v: it is on %v", service, on)
			}
		})
	}
}

// After a cold start, a stale replica is not replaced until its node is back.
func TestLead_AwaitsTheReplicasNodeAfterAColdStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := twoNodes(t, true)
		id := copied(t, b)
		b.leadMoves(3*time.Second, Lifecycle{}, nil)
		in, _ := b.View().Instance(id)
		b.apply(&cluster.BeginTerm{Term: "cold", Leader: soleNode, Cold: true})
		b.apply(&cluster.ReportReplica{Node: soleNode, ID: id, Epoch: in.Epoch, Replica: in.Replica.Epoch, State: cluster.ReplicaStale})
		index := b.View().ColdStart().Index
		for _, want := range []cluster.ReplicaState{cluster.ReplicaStale, cluster.ReplicaBuilding} {
			b.leadMoves(3*replicaPause, Lifecycle{}, nil)
			if in, _ = b.View().Instance(id); in.Replica.State != want {
				t.Errorf("the replica is %+v, want %s", in.Replica, want)
			}
			b.apply(&cluster.EndColdStartWait{Node: otherNode, Index: index})
		}
	})
}
