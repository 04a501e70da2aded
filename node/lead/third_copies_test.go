package lead

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// awaitThird lets the leader place an instance's third copy, and reports it as current.
func (b *book) awaitThird(id cluster.InstanceID) {
	b.t.Helper()
	b.leadMoves(2*time.Minute, Lifecycle{}, nil)
	in, _ := b.View().Instance(id)
	if in.CurrentReplica() == nil || in.UsableThird() == nil {
		b.t.Fatalf("the replica is %+v, and the third copy %+v", in.Replica, in.Third)
	}
	b.thirdIs(in, cluster.ReplicaCurrent)
}

// awaitSuccessor is awaitThird for a copy that replaces the replica, and returns the next replica.
func (b *book) awaitSuccessor(id cluster.InstanceID) *cluster.Replica {
	b.t.Helper()
	b.awaitThird(id)
	b.leadMoves(3*time.Second, Lifecycle{}, nil)
	in, _ := b.View().Instance(id)
	return in.Replica
}

// thirdIs reports the state of a third copy, and the clean scrub that follows a current one.
func (b *book) thirdIs(in *cluster.Instance, s cluster.ReplicaState) {
	report := &cluster.ReportThird{Node: in.Replica.Node, ID: in.ID, Replica: in.Replica.Epoch, Third: in.Third.Epoch, Round: in.Third.Round, State: s}
	if res := b.apply(report); res.Err != nil {
		b.t.Error(res.Err)
	}
	b.compareCopies(in.ID)
}

func (b *book) compareCopies(id cluster.InstanceID) {
	if in := b.instance(id); b.View().AwaitsComparison(in) {
		b.apply(&cluster.ReportScrub{ID: in.ID, Done: true, Progress: cluster.ScrubProgress{Copies: b.View().ScrubCopies(in), Unbroken: true}})
	}
}

func TestDrain_KeepsAReplicaUntilItsSuccessorIsCurrent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := twoNodes(t, true)
		id := copied(t, b)
		b.leadMoves(3*time.Second, Lifecycle{}, nil)
		b.replicaIs(id, cluster.ReplicaCurrent)
		b.enrolThird()
		b.setDraining(otherNode, true)
		b.awaitSuccessor(id)
		if in, _ := b.View().Instance(id); in.CurrentReplica() == nil || in.Replica.Node != thirdNode || in.Third != nil {
			t.Errorf("the replica is %+v, and the third copy %+v", in.Replica, in.Third)
		}
	})
}

func TestThirdCopy_ReplacesAReplicaWhoseNodeIsDead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := twoNodes(t, true)
		id := copied(t, b)
		b.leadMoves(3*time.Second, Lifecycle{}, nil)
		b.replicaIs(id, cluster.ReplicaCurrent)
		b.enrolThird()
		b.apply(&cluster.UpdateInstance{ID: id, Metadata: &map[string]string{cluster.KeyReplicas: "3"}})
		b.awaitThird(id)
		b.apply(&cluster.LoseNode{Node: otherNode})
		b.leadMoves(3*time.Second, Lifecycle{}, nil)
		if in, _ := b.View().Instance(id); in.CurrentReplica() == nil || in.Replica.Node != thirdNode || in.Third.Node != otherNode {
			t.Errorf("the replica is %+v, and the third copy %+v", in.Replica, in.Third)
		}
	})
}

// Two successors are built at a time. Those of two replicas keep failing, and the third replica moves all the same.
func TestDrain_SuccessorsThatFailHoldUpNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := twoNodes(t, true)
		ids := []cluster.InstanceID{"22222222-2222-4222-8222-000000000001", "22222222-2222-4222-8222-000000000002", "22222222-2222-4222-8222-000000000003"}
		for _, id := range ids {
			copiedAs(t, b, id)
		}
		b.leadMoves(time.Minute, Lifecycle{}, nil)
		for _, id := range ids {
			b.replicaIs(id, cluster.ReplicaCurrent)
		}
		b.enrolThird()
		b.setDraining(otherNode, true)
		tries := 0
		go func() {
			for range 10 {
				time.Sleep(30 * time.Second)
				building := slices.Collect(b.View().InstancesWithThird())
				if tries += len(building); len(building) > relocationsAtOnce {
					t.Errorf("%d successors are being built", len(building))
				}
				for _, in := range building {
					b.thirdIs(in, map[bool]cluster.ReplicaState{true: cluster.ReplicaCurrent, false: cluster.ReplicaStale}[in.ID == ids[2]])
				}
			}
		}()
		b.leadMoves(301*time.Second, Lifecycle{}, nil)
		if in, _ := b.View().Instance(ids[2]); in.Replica.Node != thirdNode || tries > 7 {
			t.Errorf("after %d attempts, the last replica is %+v", tries, in.Replica)
		}
	})
}

// A successor is being built. It outlasts a restart of the guest, but not the death of the replica's node.
func TestDrain_GivesUpAReplicaOnlyIfItsNodeIsDead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := twoNodes(t, true)
		id := copied(t, b)
		b.leadMoves(3*time.Second, Lifecycle{}, nil)
		b.replicaIs(id, cluster.ReplicaCurrent)
		b.enrolThird()
		b.setDraining(otherNode, true)
		b.leadMoves(10*time.Second, Lifecycle{}, nil)
		b.replicaIs(id, cluster.ReplicaBuilding)
		b.leadMoves(10*time.Second, Lifecycle{}, nil)
		if in, _ := b.View().Instance(id); in.UsableThird() == nil {
			t.Fatalf("after a restart, the replica is %+v, and its successor %+v", in.Replica, in.Third)
		}
		b.replicaIs(id, cluster.ReplicaCurrent)
		b.apply(&cluster.LoseNode{Node: otherNode})
		b.leadMoves(time.Minute, Lifecycle{}, nil)
		if in, _ := b.View().Instance(id); in.Replica.Node != thirdNode {
			t.Errorf("the replica is %+v", in.Replica)
		}
	})
}
