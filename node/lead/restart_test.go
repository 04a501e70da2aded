package lead

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/placement"
)

// guardedOn puts instances on the sole node that are guarded there, each with a shared volume to boot from, and a priority.
func guardedOn(t *testing.T, b *book, priorities ...int) (ids []cluster.InstanceID) {
	t.Helper()
	return guardedIn(t, b, cluster.Scheduling{}, priorities...)
}

func guardedIn(t *testing.T, b *book, where cluster.Scheduling, priorities ...int) (ids []cluster.InstanceID) {
	t.Helper()
	for i, p := range priorities {
		id := cluster.InstanceID(fmt.Sprintf("22222222-2222-4222-8222-%012d", i))
		boot := cluster.Volume{ID: cluster.VolumeID(fmt.Sprintf("33333333-2222-4222-8222-%012d", i)), Project: "p1", User: "u1", Name: "boot", SizeGiB: 1, Type: "shared"}
		attached := cluster.Attachment{ID: cluster.AttachmentID(fmt.Sprintf("44444444-2222-4222-8222-%012d", i)), Boot: true}
		res := b.apply(&cluster.CreateInstances{Request: "req-1", Project: "p1", User: "u1",
			Spec: cluster.Spec{Flavor: cluster.Flavor{ID: "1", Name: "tiny", VCPUs: 1, MemoryMiB: 64}, Boot: cluster.BootSource{Volume: true}, Scheduling: where,
				Metadata: map[string]string{cluster.KeyHA: "true", cluster.KeyHAPriority: fmt.Sprint(p)}},
			Items: []cluster.NewInstance{{ID: id, Name: "web", Hostname: "web", Node: soleNode, Explanation: &cluster.Explanation{Node: soleNode},
				Volumes: []cluster.NewVolume{{New: &boot, Attachment: attached}}}}})
		if res.Err != nil {
			t.Fatal(res.Err)
		}
		in, _ := b.View().Instance(id)
		b.apply(&cluster.ProtectInstances{Node: soleNode, Guards: []cluster.Protection{{ID: id, Epoch: in.Epoch}}})
		ids = append(ids, id)
	}
	return ids
}

// sharing is a pair of nodes with a directory in common.
func sharing(t *testing.T) *book {
	b := twoNodes(t, true)
	for _, id := range []cluster.NodeID{soleNode, otherNode} {
		n, _ := b.View().Node(id)
		c := n.Clone()
		c.Host.Traits = append(c.Host.Traits, cluster.TraitSharedVolumes)
		b.apply(&cluster.UpdateNode{Node: *c})
	}
	return b
}

// A node is lost. Its guarded instances are started elsewhere, the important ones first, and not more than so many at the same time.
func TestLead_StartsElsewhereByPriority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := sharing(t)
		ids := guardedOn(t, b, 10, 90, 50)
		s := b.View().Settings()
		b.apply(&cluster.PutSettings{Settings: cluster.Settings{Revision: s.Revision, Lease: s.Lease, Restarts: 1}})
		b.apply(&cluster.LoseNode{Node: soleNode})
		b.leadMoves(time.Second, Lifecycle{}, nil)
		for i, want := range []cluster.NodeID{soleNode, otherNode, soleNode} {
			if in, _ := b.View().Instance(ids[i]); in.Node != want {
				t.Errorf("first, instance %d is on %s", i, in.Node)
			}
		}
		in, _ := b.View().Instance(ids[1])
		b.apply(&cluster.ReportInstances{Node: otherNode, Reports: []cluster.InstanceReport{{
			ID: in.ID, Generation: in.Generation, Epoch: in.Epoch, Power: cluster.PowerRunning, Boot: in.Boot}}})
		b.leadMoves(time.Second, Lifecycle{}, nil)
		for i, want := range []cluster.NodeID{soleNode, otherNode, otherNode} {
			if in, _ := b.View().Instance(ids[i]); in.Node != want {
				t.Errorf("then, instance %d is on %s", i, in.Node)
			}
		}
	})
}

// One instance is started elsewhere at a time. The node that starts the first one dies as well, and the instance can go on nowhere else; or the node lives, and waits for something. The next one is started all the same.
func TestLead_AStartThatDoesNotEndHoldsUpNoOther(t *testing.T) {
	for what, dies := range map[string]bool{"its node dies": true, "it waits": false} {
		synctest.Test(t, func(t *testing.T) {
			b := sharing(t)
			b.enrolThird()
			ids := guardedOn(t, b, 90, 50)
			s := b.View().Settings()
			b.apply(&cluster.PutSettings{Settings: cluster.Settings{Revision: s.Revision, Lease: s.Lease, Restarts: 1}})
			b.apply(&cluster.LoseNode{Node: soleNode})
			b.leadMoves(time.Second, Lifecycle{}, nil)
			first, _ := b.View().Instance(ids[0])
			if second, _ := b.View().Instance(ids[1]); first.Node == soleNode || second.Node != soleNode {
				t.Fatalf("%s: at first they are on %s and %s", what, first.Node, second.Node)
			}
			b.apply(&cluster.UpdateInstance{ID: ids[0], Metadata: &map[string]string{}}) // nobody asks any more that it goes on elsewhere
			if dies {
				b.apply(&cluster.LoseNode{Node: first.Node})
				b.leadMoves(time.Second, Lifecycle{}, nil)
			} else {
				b.leadMoves(startsWithin+time.Minute, Lifecycle{}, nil)
			}
			if first, _ = b.View().Instance(ids[0]); first.Op == nil || first.Op.Step != cluster.StepFinishing {
				t.Fatalf("%s: the first is in %+v", what, first.Op)
			}
			if second, _ := b.View().Instance(ids[1]); second.Node == soleNode {
				t.Errorf("%s: the second waits for the first", what)
			}
		})
	}
}

// The leader's clock is ahead of the state's. The first of two is started, and the second waits for it all the same.
func TestLead_StartsNoMoreAtATimeWhenItsClockIsAhead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := sharing(t)
		ids := guardedOn(t, b, 90, 50)
		s := b.View().Settings()
		b.apply(&cluster.PutSettings{Settings: cluster.Settings{Revision: s.Revision, Lease: s.Lease, Restarts: 1}})
		b.behind = startsWithin + time.Minute
		time.Sleep(b.behind)
		b.apply(&cluster.LoseNode{Node: soleNode})
		b.leadMoves(startsWithin/2, Lifecycle{}, nil)
		for i, want := range []cluster.NodeID{otherNode, soleNode} {
			if in, _ := b.View().Instance(ids[i]); in.Node != want {
				t.Errorf("instance %d is on %s", i, in.Node)
			}
		}
	})
}

// No other node takes it. It waits, and goes there as soon as one does.
func TestLead_WhatFindsNoNodeWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := sharing(t)
		id := guardedOn(t, b, 50)[0]
		b.apply(&cluster.SetNodeService{ID: otherNode, Service: cluster.ServiceState{Disabled: true}})
		b.apply(&cluster.LoseNode{Node: soleNode})
		b.leadMoves(time.Minute, Lifecycle{}, nil)
		if in, _ := b.View().Instance(id); in.Op == nil || in.Op.Step != cluster.StepPlacing || in.Status.VM == cluster.VMError {
			t.Fatalf("without room: %+v, %+v", in.Status, in.Op)
		}
		b.apply(&cluster.SetNodeService{ID: otherNode})
		b.leadMoves(time.Minute, Lifecycle{}, nil)
		if in, _ := b.View().Instance(id); in.Node != otherNode {
			t.Fatalf("with room: on %s, %+v", in.Node, in.Op)
		}
	})
}

// One guest is in error, one was deleted and may be restored, and two are well. What would become of them is asked, and then their node is lost: just
// those are started elsewhere for which a place was named, and what stays has taken none of it.
func TestChooser_WithoutNodeCountsWhatIsStartedElsewhere(t *testing.T) {
	b := sharing(t)
	ids := guardedOn(t, b, 90, 80, 50, 50)
	for _, id := range ids {
		for v := range b.View().VolumesOf(id) {
			b.apply(&cluster.ReportVolumes{Node: v.File.Node, Volumes: []cluster.VolumeReport{{ID: v.ID, Generation: v.Generation, SizeGiB: 1}}})
		}
		in, _ := b.View().Instance(id)
		b.apply(&cluster.ReportInstances{Node: soleNode, Reports: []cluster.InstanceReport{{ID: id, Generation: in.Generation, Epoch: in.Epoch, Power: cluster.PowerRunning, Boot: in.Boot}}})
	}
	other, _ := b.View().Node(otherNode)
	free := other.Capacity.Limit().Sub(b.View().Allocated(otherNode))
	filler := cluster.Flavor{ID: "2", Name: "filler", VCPUs: free.VCPUs - 2, MemoryMiB: 64}
	b.apply(&cluster.CreateInstances{Request: "req-2", Project: "p1", User: "u1", Spec: cluster.Spec{Flavor: filler, Image: "i"},
		Items: []cluster.NewInstance{{ID: "55555555-2222-4222-8222-000000000000", Name: "web", Hostname: "web", Node: otherNode, Explanation: &cluster.Explanation{Node: otherNode}}}})
	b.apply(&cluster.ResetInstance{ID: ids[0], State: cluster.VMError})
	b.apply(&cluster.DeleteInstance{ID: ids[1], Reclaim: cluster.At(time.Now().Add(time.Hour))})

	fates := NewChooser(1, b.View, func() map[cluster.NodeID]placement.Hint { return nil }, nil).WithoutNode(soleNode)
	if len(fates) != 2 || fates[ids[2]] != otherNode || fates[ids[3]] != otherNode {
		t.Errorf("fates %v, and %v and %v have room", fates, ids[2], ids[3])
	}
	b.apply(&cluster.LoseNode{Node: soleNode})
	for _, id := range ids {
		in, _ := b.View().Instance(id)
		if _, foretold := fates[id]; foretold != (in.Op != nil && in.Op.Kind == cluster.OpEvacuate) {
			t.Errorf("instance %s: foretold %v, and it is in %+v", id, foretold, in.Op)
		}
	}
}

// What would become of the instances of a node is asked without taking any room.
func TestChooser_WithoutNodeTakesNoRoom(t *testing.T) {
	b := sharing(t)
	ids := guardedOn(t, b, 50, 50)
	c := NewChooser(1, b.View, func() map[cluster.NodeID]placement.Hint { return nil }, nil)
	for range 100 {
		fates := c.WithoutNode(soleNode)
		if len(fates) != len(ids) || fates[ids[0]] != otherNode || fates[ids[1]] != otherNode {
			t.Fatalf("fates %v", fates)
		}
	}
	b.apply(&cluster.SetNodeService{ID: otherNode, Service: cluster.ServiceState{Disabled: true}})
	if fates := c.WithoutNode(soleNode); fates[ids[0]] != "" {
		t.Errorf("there is no other node: %v", fates)
	}
}

// The server with the lowest priority has a start order and a delay. The two others wait for both, and then start together.
func TestLead_StartsElsewhereInStartOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := sharing(t)
		ids := guardedOn(t, b, 10, 90, 50)
		b.apply(&cluster.UpdateInstance{ID: ids[0], Metadata: &map[string]string{cluster.KeyHA: "true", cluster.KeyHAPriority: "10",
			cluster.KeyStartOrder: "1", cluster.KeyStartDelay: "30"}})
		wantMoved := func(when string, want ...bool) {
			t.Helper()
			for i, id := range ids {
				if in, _ := b.View().Instance(id); (in.Node == otherNode) != want[i] {
					t.Errorf("%s, instance %d is on %s", when, i, in.Node)
				}
			}
		}
		b.apply(&cluster.LoseNode{Node: soleNode})
		var steps sync.WaitGroup
		defer steps.Wait()
		steps.Go(func() { b.leadMoves(time.Minute, Lifecycle{}, nil) })
		time.Sleep(5 * time.Second)
		wantMoved("while the first starts", true, false, false)
		in, _ := b.View().Instance(ids[0])
		b.apply(&cluster.ReportInstances{Node: otherNode, Reports: []cluster.InstanceReport{{
			ID: in.ID, Generation: in.Generation, Epoch: in.Epoch, Power: cluster.PowerRunning, Boot: in.Boot}}})
		time.Sleep(25 * time.Second)
		wantMoved("during its delay", true, false, false)
		time.Sleep(10 * time.Second)
		wantMoved("afterwards", true, true, true)
	})
}

// Two servers of one project have start orders, and the other node has capacity for two of three.
func TestLead_AServerThatAwaitsItsStartOrderKeepsItsCapacity(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := sharing(t)
		ids := guardedOn(t, b, 50, 50)
		for i, id := range ids {
			b.must(&cluster.UpdateInstance{ID: id, Metadata: &map[string]string{cluster.KeyHA: "true", cluster.KeyStartOrder: fmt.Sprint(i + 1)}})
		}
		b.must(&cluster.PutProject{Project: cluster.Project{ID: "p2", Name: "two"}})
		const other = "22222222-2222-4222-8222-000000000009"
		boot := cluster.Volume{ID: "33333333-2222-4222-8222-000000000009", Project: "p2", User: "u1", Name: "boot", SizeGiB: 1, Type: "shared"}
		b.must(&cluster.CreateInstances{Request: "req-2", Project: "p2", User: "u1",
			Spec: cluster.Spec{Flavor: cluster.Flavor{ID: "1", Name: "tiny", VCPUs: 1, MemoryMiB: 64}, Boot: cluster.BootSource{Volume: true},
				Metadata: map[string]string{cluster.KeyHA: "true"}},
			Items: []cluster.NewInstance{{ID: other, Name: "other", Hostname: "other", Node: soleNode, Explanation: &cluster.Explanation{Node: soleNode},
				Volumes: []cluster.NewVolume{{New: &boot, Attachment: cluster.Attachment{ID: "44444444-2222-4222-8222-000000000009", Boot: true}}}}}})
		b.must(&cluster.ProtectInstances{Node: soleNode, Guards: []cluster.Protection{{ID: other, Epoch: b.instance(other).Epoch}}})
		n, _ := b.View().Node(otherNode)
		n = n.Clone()
		n.Capacity.VCPUs, n.Capacity.VCPURatio = 2, 1000
		b.must(&cluster.UpdateNode{Node: *n})
		if fates := b.chooser().WithoutNode(soleNode); fates[ids[1]] != otherNode || fates[other] != "" {
			t.Fatalf("the forecast is %v", fates)
		}
		b.must(&cluster.LoseNode{Node: soleNode})
		b.leadMoves(5*time.Second, Lifecycle{}, nil)
		if got := b.on(ids[0], ids[1], other); !slices.Equal(got, []cluster.NodeID{otherNode, soleNode, soleNode}) {
			t.Errorf("while the first starts, the servers are on %v", got)
		}
	})
}

func TestByPriority_AStartOrderOutranksNoOtherProject(t *testing.T) {
	server := func(name string, project cluster.ProjectID, key, value string) *cluster.Instance {
		return &cluster.Instance{ID: cluster.InstanceID(name), Project: project, Spec: cluster.Spec{Metadata: map[string]string{key: value}}}
	}
	all := []*cluster.Instance{server("app", "a", cluster.KeyHAPriority, "60"), server("db", "a", cluster.KeyStartOrder, "1"), server("vital", "b", cluster.KeyHAPriority, "100")}
	if byPriority(all); all[0].ID != "vital" || all[1].ID != "db" {
		t.Errorf("the order is %s, %s, %s", all[0].ID, all[1].ID, all[2].ID)
	}
}
