package cluster

import (
	"strings"
	"testing"
)

const someCeph = "pool-fast"

// cephHaven has three nodes that reach the pool fast. The first runs the HA-protected instance a,
// which boots from the volume boot-a there, and b, which is not protected.
func cephHaven(t testing.TB) *testCluster {
	w := newTestCluster(t)
	w.enrol("n2", "192.0.2.2")
	w.enrol("n3", "192.0.2.3")
	w.cephPool("fast", first, "n2", "n3")
	for node, address := range map[NodeID]string{first: "10.0.0.1", "n2": "10.0.0.2", "n3": "10.0.0.3"} {
		w.do(&RecordCephAddresses{Ceph: someCeph, Node: node, Addresses: []string{address}})
	}
	for _, id := range []string{"a", "b"} {
		o := create(id, first)
		o.Spec.Image, o.Spec.Boot.Volume = "", true
		if id == "a" {
			o.Spec.Metadata = map[string]string{KeyHA: "true"}
		}
		boot := poolVolume("boot-"+id, "fast").Volume
		o.Items[0].Volumes = []NewVolume{{New: &boot, Attachment: Attachment{ID: AttachmentID("at-" + id), Boot: true}}}
		w.do(o)
		w.made("boot-" + id)
		w.says(InstanceID(id), PowerRunning)
	}
	w.do(&BeginTerm{Term: "t1", Leader: "n2"})
	w.do(&ProtectInstances{Node: first, Guards: []Protection{{ID: "a", Epoch: w.instance("a").Epoch}}})
	return w
}

func (w *testCluster) wantFence(node NodeID, want CephFenceState) *CephClient {
	w.t.Helper()
	c, ok := w.s.View().CephClient(someCeph, node)
	if !ok || c.Fence.State != want {
		w.t.Fatalf("the client is %+v, want the fence %q", c, want)
	}
	return c
}

func (w *testCluster) fenceStep(node NodeID, to CephFenceState) *AdvanceCephFence {
	c, _ := w.s.View().CephClient(someCeph, node)
	return &AdvanceCephFence{Ceph: someCeph, Node: node, Revision: c.Revision, To: to}
}

func (w *testCluster) fenceRelease(node NodeID) *ReleaseCephFence {
	c, _ := w.s.View().CephClient(someCeph, node)
	return &ReleaseCephFence{Ceph: someCeph, Node: node, Revision: c.Revision, Taken: c.Fence.Taken}
}

func (w *testCluster) activateFence(node NodeID) {
	w.t.Helper()
	w.do(w.fenceStep(node, CephFenceAdding))
	w.do(w.fenceStep(node, CephFenceActive))
}

// wantCephWait checks why an instance may not start on a node. No words mean that it may.
func (w *testCluster) wantCephWait(id InstanceID, node NodeID, words string) {
	w.t.Helper()
	err := w.s.View().CephWait(id, node)
	if (err == nil) != (words == "") || err != nil && !strings.Contains(err.Error(), words) {
		w.t.Errorf("%s on %s waits for %v, want %q", id, node, err, words)
	}
}

func (w *testCluster) placeEvacuated(id InstanceID, to NodeID) {
	w.t.Helper()
	w.do(&PlaceMove{ID: id, Operation: w.instance(string(id)).Op.ID, Node: to})
}

func (w *testCluster) failOverA() {
	w.t.Helper()
	w.do(&LoseNode{Node: first, Term: "t1"})
	w.placeEvacuated("a", "n2")
}

// An instance fails over. It starts only once the old node is on the blocklist. The old node comes
// back, restarts its other guest, and is taken off the blocklist only after its own report.
func TestCephFence_FailoverWaitsForTheBlocklist(t *testing.T) {
	w := cephHaven(t)
	w.do(&LoseNode{Node: first, Term: "t1"})
	w.wantFence(first, "") // nothing was taken from it yet
	w.placeEvacuated("a", "n2")
	w.wantCephWait("a", "n2", "may still write to volume boot-a")
	w.refuse(w.fenceStep(first, CephFenceActive), Invalid, "cannot go")
	failure := w.fenceStep(first, CephFenceRequired)
	failure.Problem = "Ceph is down"
	w.do(failure)
	w.wantCephWait("a", "n2", "Ceph is down")
	w.do(w.fenceStep(first, CephFenceAdding))
	w.wantCephWait("a", "n2", "not yet fenced")
	w.do(w.fenceStep(first, CephFenceActive))
	w.wantCephWait("a", "n2", "")
	w.wantCephWait("b", first, "the host is fenced")

	w.refuse(&LiftCephFence{Ceph: someCeph, Node: first}, Conflict, "lifts its fence itself")
	w.refuse(w.fenceStep(first, CephFenceLifting), Invalid, "cannot go")
	w.refuse(&RecordCephAddresses{Ceph: someCeph, Node: first, Addresses: []string{"10.0.0.9"}}, Conflict, "fenced")
	w.refuse(&RecordCephAddresses{Ceph: someCeph, Node: "n3", Addresses: []string{"10.0.0.1"}}, Conflict, "fenced")
	w.refuse(w.fenceRelease(first), Conflict, "old instances")
	boot := w.instance("b").Boot
	w.do(&RestartFencedGuests{Ceph: someCeph, Node: first})
	w.refuse(&RestartFencedGuests{Ceph: someCeph, Node: first}, Stale, "changed")
	if b := w.instance("b"); b.Boot != boot+1 || b.Status.Task != TaskPoweringOn {
		t.Errorf("b is not restarted: boot %d, task %q", b.Boot, b.Status.Task)
	}
	w.gone("a", first)
	w.do(w.fenceRelease(first))
	w.wantCephWait("b", first, "the host is fenced")
	w.do(w.fenceStep(first, ""))
	w.wantCephWait("b", first, "")
	for _, action := range []string{"node.fence_problem failed", "node.fenced succeeded", "server.fenced", "node.unfenced"} {
		if events := w.eventsAfter("", 0); !strings.Contains(events, action) {
			t.Errorf("no event %s in:\n%s", action, events)
		}
	}
}

// Each way to take a volume from a node that did not report on its guest requires a fence first.
func TestCephFence_IsRequiredBeforeAnyNewWriter(t *testing.T) {
	migrate := func(w *testCluster) {
		w.do(&BeginMove{ID: "b", By: operator, Operation: "o1", What: OpLive})
		w.do(&PlaceMove{ID: "b", Operation: "o1", Node: "n2"})
	}
	for name, test := range map[string]struct {
		fenced NodeID
		story  func(w *testCluster)
	}{
		"evacuation": {first, func(w *testCluster) { w.giveUp("b"); w.placeEvacuated("b", "n2") }},
		"the source of a migration is lost": {first, func(w *testCluster) {
			migrate(w)
			w.giveUp("b")
			w.advance("b", AdvanceOperation{Done: true, Anew: true})
		}},
		"the destination of a migration is lost": {"n2", func(w *testCluster) {
			migrate(w)
			w.do(&LoseNode{Node: "n2"})
			w.advance("b", AdvanceOperation{Error: "no answer", Anew: true})
		}},
		"both ends are lost": {"n2", func(w *testCluster) {
			migrate(w)
			w.giveUp("b")
			w.do(&LoseNode{Node: "n2"})
			w.do(&StopAwaiting{Node: "n2", Asked: true})
		}},
		"the destination is removed": {"n2", func(w *testCluster) { migrate(w); w.do(&RemoveNode{ID: "n2", Force: true}) }},
		"the node is removed":        {first, func(w *testCluster) { w.do(&RemoveNode{ID: first, Force: true}) }},
		"the server is deleted, and then the node removed": {first, func(w *testCluster) {
			w.do(&DeleteInstance{ID: "b"})
			w.do(&ForgetInstance{ID: "b"})
			w.wantFence(first, "") // A user's deletion must not stop other users' guests.
			w.status("boot-b", VolumeInUse)
			w.do(&RemoveNode{ID: first, Force: true})
		}},
		"recovery": {"n3", func(w *testCluster) { w.do(&RecoverCluster{ID: "r", Leader: first, Lost: []NodeID{"n3"}}) }},
		"recovery with a silent node": {"n3", func(w *testCluster) {
			w.do(&RecoverCluster{ID: "r", Leader: first, Silent: []NodeID{"n3"}})
		}},
		"restore": {"n3", func(w *testCluster) { w.restored() }},
	} {
		t.Run(name, func(t *testing.T) {
			w := cephHaven(t)
			test.story(w)
			if c := w.wantFence(test.fenced, CephFenceRequired); !c.Fence.Covers("boot-b") {
				t.Errorf("the fence does not cover the volume: %+v", c.Fence)
			}
		})
	}
}

// A volume that is detached from the evacuated instance still waits for the fence, and other volumes
// do not. A forced detach on a lost node frees nothing.
func TestCephFence_FollowsTheVolume(t *testing.T) {
	w := cephHaven(t)
	w.do(poolVolume("data", "fast"))
	w.made("data")
	w.do(attach("data", "a"))
	w.guestSays("data", "a", func(r *AttachmentReport) { r.Attached = true })
	w.do(&DetachVolume{Volume: "data", Instance: "a"})
	w.failOverA()
	w.status("data", VolumeDetaching)
	w.guestSays("data", "a", func(r *AttachmentReport) { r.Detached = true })
	w.wantCephWait("b", "n3", "")
	w.do(attach("data", "b"))
	w.wantCephWait("b", "n3", "may still write to volume data")
}

// A node that left in order, a completed migration and a stopped guest need no fence.
func TestCephFence_IsNotRequiredWithoutAWriter(t *testing.T) {
	w := cephHaven(t)
	w.do(&BeginMove{ID: "b", By: operator, Operation: "o1", What: OpLive})
	w.do(&PlaceMove{ID: "b", Operation: "o1", Node: "n2"})
	w.advance("b", AdvanceOperation{Done: true})
	w.says("a", PowerShutdown)
	w.giveUp("a")
	w.placeEvacuated("a", "n2")
	w.do(&RemoveNode{ID: first})
	if c, ok := w.s.View().CephClient(someCeph, first); ok {
		t.Errorf("the removed node has a record: %+v", c)
	}
}

// Reports about an earlier state of a fence change nothing, and a lost entry stops new starts again.
func TestCephFence_LateReportsAreRefused(t *testing.T) {
	w := cephHaven(t)
	w.failOverA()
	w.gone("a", first)
	beforeAdding := w.fenceRelease(first)
	w.do(w.fenceStep(first, CephFenceAdding))
	confirmation := w.fenceStep(first, CephFenceActive)
	w.do(confirmation)
	w.refuse(beforeAdding, Stale, "changed")
	w.do(w.fenceStep(first, CephFenceAdding))
	w.refuse(confirmation, Stale, "changed")
	w.wantCephWait("a", "n2", "not yet fenced")
	w.do(w.fenceStep(first, CephFenceActive))

	beforeB := w.fenceRelease(first)
	w.giveUp("b")
	w.placeEvacuated("b", "n3")
	w.gone("b", first)
	w.refuse(beforeB, Stale, "changed")
	w.do(w.fenceRelease(first))
	w.wantFence(first, CephFenceLifting)
}

// Two nodes are behind one address. Neither is fenced, and only a confirmed death ends the wait.
func TestCephFence_SparesASharedAddress(t *testing.T) {
	w := cephHaven(t)
	w.do(&RecordCephAddresses{Ceph: someCeph, Node: "n3", Addresses: []string{"10.0.0.1"}})
	w.failOverA()
	w.refuse(w.fenceStep(first, CephFenceAdding), Conflict, "also uses the address 10.0.0.1")
	w.refuse(&LiftCephFence{Ceph: someCeph, Node: first}, Conflict, "confirm-dead")
	w.do(&LoseNode{Node: first})
	w.do(&LiftCephFence{Ceph: someCeph, Node: first})
	w.wantCephWait("a", "n2", "")
}

// The fence of a removed node stays until an administrator lifts it, and keeps the last pool.
func TestCephFence_OutlivesItsNode(t *testing.T) {
	w := cephHaven(t)
	w.do(&RemoveNode{ID: first, Force: true})
	w.activateFence(first)
	w.refuse(w.fenceRelease(first), NotFound, "has not used")
	w.do(&LiftCephFence{Ceph: someCeph, Node: first})
	w.do(w.fenceStep(first, ""))
	if c, ok := w.s.View().CephClient(someCeph, first); ok {
		t.Errorf("the record is left: %+v", c)
	}
	w.wantCephWait("a", first, "has not yet recorded")

	w = newTestCluster(t)
	w.enrol("n2", "192.0.2.2")
	w.cephPool("fast")
	w.do(&RecordCephAddresses{Ceph: someCeph, Node: "n2", Addresses: []string{"10.0.0.2"}})
	w.do(&RecoverCluster{ID: "r", Leader: first, Lost: []NodeID{"n2"}})
	w.activateFence("n2")
	w.refuse(&RemoveCephPool{ID: someCeph}, Conflict, "is fenced")
}

func TestRecordCephAddresses_TakesOnlyAddressesOfHosts(t *testing.T) {
	w := cephHaven(t)
	for _, address := range []string{"", "0.0.0.0", "10.0.0.0/8", "::ffff:10.0.0.1", "fe80::1%eth0", "--help"} {
		w.refuse(&RecordCephAddresses{Ceph: someCeph, Node: first, Addresses: []string{address}}, Invalid, "IP address")
	}
}

// A pool comes and goes with its volume type. A refusal leaves neither behind.
func TestAddCephPool_BringsItsVolumeType(t *testing.T) {
	w := newTestCluster(t)
	add := func(name string) *AddCephPool {
		o := &AddCephPool{Pool: someCephPool(name).Pool, TypeID: "type-" + name}
		o.Pool.FSID = "fsid"
		return o
	}
	w.do(volumeType("t", "gold", nil))
	w.refuse(add("gold"), Conflict, "uses another backend")
	w.do(add("fast"))
	w.refuse(add("again"), Conflict, "already registered as fast")
	if vt, ok := w.s.t.volumeType("fast"); !ok || vt.Backend().Pool() != "fast" || w.s.t.cephPools.Len() != 1 {
		t.Fatalf("the type is %+v, and there are %d pools", vt, w.s.t.cephPools.Len())
	}
	p, _ := w.s.View().CephPool("fast")
	moved := p.Clone()
	moved.FSID = "other"
	w.refuse(&PutCephPool{Pool: *moved}, Invalid, "another Ceph cluster")
	w.do(&RemoveCephPool{ID: p.ID})
	if _, ok := w.s.t.volumeType("fast"); ok {
		t.Error("the volume type is left")
	}
}

// A guest whose only Ceph volume is still being attached is restarted only if its node kills it.
func TestRestartFencedGuests_SparesAGuestThatOnlyWaits(t *testing.T) {
	w := cephHaven(t)
	for _, id := range []string{"waits", "opened"} {
		w.do(create(id, first))
		w.says(InstanceID(id), PowerRunning)
		w.do(poolVolume("data-"+id, "fast"))
		w.made("data-" + id)
		w.do(attach("data-"+id, id))
	}
	w.do(&RecoverCluster{ID: "r", Leader: "n2", Silent: []NodeID{first}})
	w.activateFence(first)
	w.do(&RestartFencedGuests{Ceph: someCeph, Node: first, Guests: []InstanceID{"opened"}})
	for id, want := range map[string]TaskState{"waits": TaskNone, "opened": TaskPoweringOn, "b": TaskPoweringOn} {
		if got := w.instance(id).Status.Task; got != want {
			t.Errorf("%s has the task %q, want %q", id, got, want)
		}
	}
}
