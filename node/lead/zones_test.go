package lead

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/placement"
)

// twoRooms has the hosts soleNode and a2 in the zone "nova", and b1 and b2 in the zone "b". b1 is the largest.
func twoRooms(t *testing.T) *book {
	b := twoNodes(t, false)
	b.apply(&cluster.PutQuota{Quota: cluster.Quota{Project: "p1", Limits: map[cluster.QuotaName]int64{
		cluster.QuotaInstances: cluster.Unlimited, cluster.QuotaCores: cluster.Unlimited}}})
	b.enrolIn("a2", "nova", 8)
	b.enrolIn("b1", "b", 9)
	b.enrolIn("b2", "b", 8)
	return b
}

func (b *book) enrolIn(id cluster.NodeID, zone string, vcpus int64) {
	n, _ := b.View().Node(soleNode)
	o, count := n.Clone(), len(slices.Collect(b.View().Nodes()))
	o.ID, o.Name, o.Address, o.Revision, o.Zone, o.Capacity.VCPUs = id, string(id), fmt.Sprint("192.0.2.", 10+count), 0, zone, vcpus
	token := cluster.JoinToken{ID: cluster.TokenID(id), Hash: cluster.Hash{1}, Uses: 1, Expires: cluster.At(time.Now().Add(time.Hour))}
	b.must(&cluster.PutJoinToken{Token: token})
	b.must(&cluster.EnrolNode{Token: token.ID, Secret: token.Hash, Node: *o})
}

func (b *book) surviveZone(reserve int) {
	s := b.View().Settings()
	s.SurviveHost, s.SurviveZone, s.ReserveNodes, s.NoReserve = false, true, reserve, reserve == 0
	b.must(&cluster.PutSettings{Settings: s})
}

func (b *book) instance(id cluster.InstanceID) *cluster.Instance {
	in, _ := b.View().Instance(id)
	return in
}

// copiedTo creates an HA server on soleNode, with a current replica on a node unless that is "".
func (b *book) copiedTo(n int, node cluster.NodeID, where cluster.Scheduling) cluster.InstanceID {
	id := cluster.InstanceID(fmt.Sprintf("22222222-2222-4222-8222-%012d", n))
	if copiedIn(b.t, b, id, soleNode, where); node != "" {
		b.must(&cluster.PlaceReplica{ID: id, Epoch: b.instance(id).Epoch, Node: node, Whole: true})
		b.replicaIs(id, cluster.ReplicaCurrent)
	}
	return id
}

// settleCopies leads, and completes each copy that is begun. It returns how many those were.
func (b *book) settleCopies() (built int) {
	for range 12 {
		b.leadMoves(20*time.Second, Lifecycle{}, nil)
		for in := range b.View().InstancesWithReplica() {
			if b.compareCopies(in.ID); in.Replica.State == cluster.ReplicaBuilding {
				b.replicaIs(in.ID, cluster.ReplicaCurrent)
				built++
			} else if c := in.UsableThird(); c != nil && c.State == cluster.ReplicaBuilding {
				b.thirdIs(in, cluster.ReplicaCurrent)
				built++
			}
		}
	}
	return built
}

func (b *book) replicaCounts() map[cluster.NodeID]int {
	counts := map[cluster.NodeID]int{}
	for in := range b.View().InstancesWithReplica() {
		counts[in.Replica.Node]++
	}
	return counts
}

func (b *book) chooser() *Chooser {
	return NewChooser(1, b.View, func() map[cluster.NodeID]placement.Hint { return nil }, nil)
}

func TestZones_NewReplicasSpreadOverTheOtherZone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := twoRooms(t)
		b.surviveZone(0)
		for i := range 6 {
			b.copiedTo(i, "", cluster.Scheduling{})
		}
		if built, got := b.settleCopies(), b.replicaCounts(); built != 6 || got["b1"]+got["b2"] != 6 || got["b2"] < 2 {
			t.Errorf("after %d builds, the replicas are on %v", built, got)
		}
	})
}

func TestZones_ExistingCopiesMoveOnlyWhereTheirServersCouldRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := twoNodes(t, false)
		b.enrolIn("a2", "nova", 8)
		b.enrolIn("b1", "b", 2)
		ignoring := b.View().Settings()
		ignoring.SurviveHost = true
		b.must(&cluster.PutSettings{Settings: ignoring})
		bound := b.copiedTo(0, "a2", cluster.Scheduling{Zone: "nova"})
		for i := range 3 {
			b.copiedTo(1+i, "a2", cluster.Scheduling{})
		}
		if built := b.settleCopies(); built != 0 {
			t.Fatalf("%d replicas moved although copies ignore zones", built)
		}
		b.surviveZone(0)
		late := b.copiedTo(4, "", cluster.Scheduling{})
		b.settleCopies()
		if got := b.replicaCounts(); !maps.Equal(got, map[cluster.NodeID]int{"a2": 3, "b1": 2}) || b.instance(bound).Replica.Node != "a2" {
			t.Errorf("the replicas are on %v", got)
		}
		for in := range b.View().InstancesWithReplica() {
			why := b.chooser().NoPlaceInOtherZone(in)
			if in.CurrentReplica() == nil || in.ID != bound && in.Replica.Node == "a2" && !strings.Contains(why, "short of 1 vCPU") {
				t.Errorf("%s has the replica %+v, which stays because of %q", in.ID, in.Replica, why)
			}
		}
		if fates := b.chooser().WithoutNode(soleNode); fates[late] == "" {
			t.Errorf("a server that found no room in the other zone cannot fail over: %v", fates)
		}
	})
}

func TestZones_AnAffinityGroupsReplicasMoveTogetherAndOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := twoRooms(t)
		group := b.group(cluster.Affinity)
		for i := range 3 {
			b.copiedTo(i, "a2", group)
		}
		b.surviveZone(0)
		if built, got := b.settleCopies(), b.replicaCounts(); built != 3 || got["b1"] != 3 {
			t.Errorf("after %d builds, the replicas are on %v", built, got)
		}
	})
}

func TestZones_AnAffinityGroupStaysUnlessAllOfItFits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := twoNodes(t, false)
		b.enrolIn("a2", "nova", 8)
		b.enrolIn("b1", "b", 2)
		group := b.group(cluster.Affinity)
		for i := range 3 {
			b.copiedTo(i, "a2", group)
		}
		b.surviveZone(0)
		if built, got := b.settleCopies(), b.replicaCounts(); built != 0 || got["a2"] != 3 {
			t.Errorf("after %d builds, the replicas are on %v", built, got)
		}
	})
}

// Of two busy servers, the rebalancer sends to the other zone only the one whose replica is there, and only with the setting.
func TestZones_RebalancingCopiesNoDiskBetweenZones(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := twoNodes(t, false)
		b.enrolIn("a2", "nova", 8)
		b.enrolIn("b1", "b", 8)
		near, far := b.copiedTo(0, "a2", cluster.Scheduling{}), b.copiedTo(1, "b1", cluster.Scheduling{})
		time.Sleep(2 * time.Hour)
		model := newLoadModel()
		model.hosts[soleNode], model.hosts["b1"] = mean{count: 1}, mean{count: 1}
		model.guests[near], model.guests[far] = mean{load{3, 0}, 1}, mean{load{1, 0}, 1}
		if moves := b.chooser().planMoves(model, stopGap, nil, 1); len(moves) > 0 {
			t.Errorf("without the setting, it plans %+v", moves)
		}
		b.surviveZone(0)
		if moves := b.chooser().planMoves(model, stopGap, nil, 1); len(moves) != 1 || moves[0].ID != string(far) || moves[0].To != "b1" {
			t.Errorf("it plans %+v", moves)
		}
	})
}

func TestZones_ThreeCopiesLeaveOneZone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := twoNodes(t, false)
		b.enrolIn("a2", "nova", 8)
		b.enrolIn("a3", "nova", 8)
		id := b.copiedTo(0, "a2", cluster.Scheduling{})
		b.must(&cluster.UpdateInstance{ID: id, Metadata: &map[string]string{cluster.KeyHA: "true", cluster.KeyReplicas: "3"}})
		b.settleCopies()
		b.enrolIn("b1", "b", 8)
		b.surviveZone(0)
		b.settleCopies()
		if in := b.instance(id); in.Replica.Node != "b1" || in.CurrentThird() == nil || b.settleCopies() > 0 {
			t.Errorf("the replica is %+v, and the third copy %+v", in.Replica, in.Third)
		}
	})
}

func TestZones_AVolumesCopyLeavesTheZoneOfItsFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := twoNodes(t, true)
		b.enrolThird()
		b.freeVolume(asksCopy)
		b.leadMoves(5*time.Second, Lifecycle{}, nil)
		b.doubled("v")
		b.surviveZone(0)
		b.enrolIn("b1", "b", 8)
		b.shrink("b1", 0)
		was := b.fileOf("v")
		if b.leadMoves(time.Minute, Lifecycle{}, nil); b.fileOf("v") != was {
			t.Fatalf("the other zone is full, and the file is %+v", b.fileOf("v"))
		}
		b.shrink("b1", 100)
		b.leadMoves(time.Minute, Lifecycle{}, nil)
		if f := b.fileOf("v"); f.Copy.Next.Node != "b1" || !f.Copy.Serves() {
			t.Fatalf("its file is %+v", f)
		}
		v, _ := b.View().Volume("v")
		b.must(&cluster.ReportVolumes{Node: "b1", Volumes: []cluster.VolumeReport{{ID: "v", Generation: v.Generation, Copied: v.File.Copy.Next.Place, Error: "no link"}}})
		if f := b.fileOf("v"); f.Copy.By != "b1" || f.Copy.Next.Node != "" {
			t.Fatalf("after a failed copy, its file is %+v", f)
		}
		if b.leadMoves(20*time.Minute, Lifecycle{}, nil); b.fileOf("v").Copy.Next.Node != "b1" {
			t.Fatalf("the only host of the other zone is not tried again: %+v", b.fileOf("v"))
		}
	})
}

func TestZones_AMigrationAvoidsTheZoneOfTheReplica(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := twoRooms(t)
		b.surviveZone(0)
		id := b.copiedTo(0, "b2", cluster.Scheduling{})
		b.setDraining("b2", true)
		b.must(&cluster.BeginMove{ID: id, Operation: "o1", What: cluster.OpMigrate})
		op, release := b.chooser().placeMove(b.instance(id))
		if release(); op.Node != "a2" {
			t.Errorf("it goes to %q", op.Node)
		}
	})
}

// A server fails over to the other zone. When its replica is current in the first one again, it swaps with it.
func TestZones_AServerReturnsBySwapping(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := twoRooms(t)
		b.surviveZone(1)
		id := b.copiedTo(0, "b1", cluster.Scheduling{})
		b.lose("a2")
		b.lose(soleNode)
		b.leadMoves(3*time.Second, Lifecycle{}, nil)
		in := b.instance(id)
		b.must(&cluster.AdvanceOperation{Node: "b1", ID: id, Operation: in.Op.ID, Step: in.Op.Step})
		b.tell(b.instance(id), cluster.InstanceReport{Power: cluster.PowerRunning})
		if b.settleCopies(); b.instance(id).Replica.Node != "b2" || b.instance(id).Op != nil {
			t.Fatalf("without the first zone, the server is %+v", b.instance(id))
		}
		n, _ := b.View().Node("a2")
		b.must(&cluster.ReturnNode{Node: "a2", Lost: n.Lost.At})
		b.settleCopies()
		if in = b.instance(id); in.Op == nil || in.Op.Kind != cluster.OpLive || in.Op.Move.Host != "a2" || in.Replica.Node != "a2" {
			t.Fatalf("its operation is %+v, and its replica %+v", in.Op, in.Replica)
		}
	})
}

// Four hosts of eight vCPU in two zones have room for 16 HA servers, and not for 24.
func TestZones_TheReserveCoversTheLargestZone(t *testing.T) {
	s, c := reserving(t, 4, 1)
	write(t, s, &cluster.PutAggregate{Aggregate: cluster.Aggregate{ID: "77777777-2222-4222-8222-000000000002", Name: "b",
		Hosts: []cluster.NodeID{member(2).ID, member(3).ID}, Metadata: map[string]string{"availability_zone": "b"}}})
	next := s.View().Settings()
	next.SurviveZone = true
	write(t, s, &cluster.PutSettings{Settings: next})
	placed, why := 0, ""
	for node := cluster.NodeID("any"); node != ""; placed++ {
		node, why = boots(t, s, c, fmt.Sprint("ha", placed), 1, true)
	}
	if placed--; placed != 16 || !strings.Contains(why, "a node or a zone") {
		t.Errorf("%d were placed, and the next was told %q", placed, why)
	}
	fates := c.WithoutNodes([]cluster.NodeID{member(0).ID, member(1).ID})
	for id, to := range fates {
		if to != member(2).ID && to != member(3).ID {
			t.Errorf("%s would go to %q", id, to)
		}
	}
	if _, kept := c.Reserve(); !kept || len(fates) != 8 {
		t.Errorf("the reserve is kept: %t, and %d servers would leave", kept, len(fates))
	}
}

// A host keeps the capacity for the replicas of all hosts of another zone.
func TestZones_TheReserveAddsUpTheReplicasOfAZone(t *testing.T) {
	b := twoRooms(t)
	b.surviveZone(1)
	for i := range 10 {
		id := cluster.InstanceID(fmt.Sprintf("22222222-2222-4222-8222-%012d", i))
		copiedIn(t, b, id, []cluster.NodeID{soleNode, "a2"}[i%2], cluster.Scheduling{})
		b.must(&cluster.PlaceReplica{ID: id, Epoch: b.instance(id).Epoch, Node: "b1", Whole: true})
		b.replicaIs(id, cluster.ReplicaCurrent)
		if _, kept := b.chooser().Reserve(); kept != (i < 9) {
			t.Errorf("with %d replicas on a host of 9 vCPU, the reserve is kept: %t", i+1, kept)
		}
	}
}
