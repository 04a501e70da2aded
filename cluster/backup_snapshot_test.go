package cluster

import (
	"cmp"
	"slices"
	"strings"
	"testing"
)

func (w *testCluster) serverSnapshot(id string) *ServerSnapshot {
	w.t.Helper()
	n, ok := w.s.View().ServerSnapshot(id)
	if !ok {
		w.t.Fatalf("there is no snapshot %s", id)
	}
	return n
}

func (w *testCluster) takeServerSnapshot(server InstanceID, id string) *ServerSnapshot {
	w.t.Helper()
	w.do(&CreateServerSnapshot{ID: id, Server: server, Name: id})
	n := w.serverSnapshot(id)
	w.do(&ReportServerSnapshot{ID: id, At: n.Files.At, Started: true})
	done := &ReportServerSnapshot{ID: id, At: n.Files.At, Done: true}
	for _, d := range n.Disks {
		done.Bytes = append(done.Bytes, d.Bytes)
	}
	w.do(done)
	return w.serverSnapshot(id)
}

// A snapshot counts towards the quotas until it is deleted, and takes space until its node has
// removed the files.
func TestServerSnapshot_IsAccountedFor(t *testing.T) {
	w := backedUpServer(t)
	usage, allocated := w.s.View().Usage(home), w.s.View().Allocated(first)
	n := w.takeServerSnapshot("a", "s")
	total, local := n.SizeGiB()
	if u := w.s.View().Usage(home); len(n.Disks) < 2 || u.Snapshots != usage.Snapshots+1 || u.GiB != usage.GiB+total {
		t.Errorf("with the disks %+v the usage is %+v", n.Disks, u)
	}
	w.refuse(&CreateServerSnapshot{ID: "t", Server: "a", Name: "s"}, Conflict, "already has")
	w.do(&PutQuota{Quota: Quota{Project: home, Limits: map[QuotaName]int64{QuotaGigabytes: usage.GiB + 2*total - 1}}})
	w.refuse(&CreateServerSnapshot{ID: "t", Server: "a", Name: "t"}, OverQuota, "gigabytes")

	w.do(&DeleteServerSnapshot{ID: "s"})
	if v := w.s.View(); v.Usage(home) != usage || v.Allocated(first).DiskGiB != allocated.DiskGiB+local {
		t.Errorf("after the deletion the usage is %+v, and the allocation %+v", v.Usage(home), v.Allocated(first))
	}
	w.do(&ReportServerSnapshot{ID: "s", At: n.Files.At, Removed: true})
	if _, ok := w.s.View().ServerSnapshot("s"); ok || w.s.View().Allocated(first) != allocated {
		t.Errorf("the record or its allocation %+v is left", w.s.View().Allocated(first))
	}
}

// A restart of the daemon and a change of the server both fail a snapshot, and a late report cannot
// make it available.
func TestServerSnapshot_FailsWhenInterrupted(t *testing.T) {
	at := VolumePlace{first, 1}
	for fault, interruption := range map[string]Op{
		"restarted":   &ReportServerSnapshot{ID: "s", At: at, Started: true},
		"interrupted": &DetachVolume{Volume: "v", Instance: "a"},
	} {
		w := backedUpServer(t)
		w.do(&CreateServerSnapshot{ID: "s", Server: "a", Name: "s"})
		w.do(&ReportServerSnapshot{ID: "s", At: at, Started: true})
		w.do(interruption)
		w.refuse(&ReportServerSnapshot{ID: "s", At: at, Done: true}, Stale, "changed")
		if n := w.serverSnapshot("s"); n.Status != ServerSnapshotError || !strings.Contains(n.Fault, fault) || len(n.Files.Obsolete) != 1 {
			t.Errorf("the snapshot is %+v", n)
		}
	}
}

// A rollback first fails and then succeeds. Only the second one changes the server's disks.
func TestRollBackServer_SwitchesOnlyToCompleteData(t *testing.T) {
	w := backedUpServer(t)
	w.takeServerSnapshot("a", "s")
	disks := func() (uint64, VolumePlace) {
		in, _ := w.s.View().Instance("a")
		return in.DiskEpoch(), w.volume("v").File.At()
	}
	epoch, file := disks()
	w.do(&RollBackServer{ID: "r", Snapshot: "s"})
	w.refuse(&DeleteServerSnapshot{ID: "s"}, Conflict, "being read")
	w.reportRestore(ReportBackupRestore{Error: "the disk is full"})
	if e, f := disks(); e != epoch || f != file || !strings.Contains(w.serverSnapshot("s").Fault, "the disk is full") {
		t.Fatalf("after the failure the disks are %d and %v, and the snapshot is %+v", e, f, w.serverSnapshot("s"))
	}
	w.reportRestore(ReportBackupRestore{Discarded: true})

	w.do(&RollBackServer{ID: "r", Snapshot: "s"})
	w.reportRestore(ReportBackupRestore{Done: true})
	if e, f := disks(); e == epoch || f == file || w.serverSnapshot("s").Fault != "" {
		t.Fatalf("after the rollback the disks are %d and %v, and the snapshot is %+v", e, f, w.serverSnapshot("s"))
	}
}

// A rollback is refused after a volume of the snapshot was detached, and leaves the server alone.
func TestRollBackServer_NeedsTheVolumesOfItsSnapshot(t *testing.T) {
	w := backedUpServer(t)
	w.takeServerSnapshot("a", "s")
	w.do(&DetachVolume{Volume: "v", Instance: "a"})
	w.do(&ReportVolumes{Node: first, Attachments: []AttachmentReport{{Volume: "v", Instance: "a", Epoch: w.instance("a").Epoch, Detached: true}}})
	before := w.instance("a")
	if w.refuse(&RollBackServer{ID: "r", Snapshot: "s"}, Conflict, "was detached or deleted"); w.instance("a") != before {
		t.Errorf("the server has become %+v", w.instance("a"))
	}
}

// The deletion of a server deletes its snapshots, and fails a clone that still reads one.
func TestServerSnapshot_IsDeletedWithItsServer(t *testing.T) {
	w := backedUpServer(t)
	w.takeServerSnapshot("a", "s")
	clone := &CloneServer{As: *w.restoreAsNew()}
	clone.As.Restore.Backup = "s"
	w.do(clone)
	w.do(&DeleteInstance{ID: "a"})
	if in, _ := w.s.View().Instance("new"); w.serverSnapshot("s").Status != ServerSnapshotDeleted || in.Status.VM != VMError {
		t.Errorf("the snapshot is %s, and the clone %s", w.serverSnapshot("s").Status, in.Status.VM)
	}
}

// The forced removal of a node leaves its snapshots in error.
func TestServerSnapshot_IsLostWithItsNode(t *testing.T) {
	w := backedUpServer(t)
	w.takeServerSnapshot("a", "s")
	w.do(&RemoveNode{ID: first, Force: true})
	if n := w.serverSnapshot("s"); n.Status != ServerSnapshotError || len(n.copies()) != 0 {
		t.Errorf("the snapshot is %+v", n)
	}
	w.refuse(&RollBackServer{ID: "r", Snapshot: "s"}, Conflict, "not available")
}

// A root disk that was saved as an overlay gets its image back, and a complete copy needs none.
func TestRollBackServer_KeepsTheBaseOfAnOverlay(t *testing.T) {
	for _, overlay := range []bool{true, false} {
		w := backedUpServer(t)
		w.do(&CreateServerSnapshot{ID: "s", Server: "a", Name: "s"})
		n := w.serverSnapshot("s")
		done := &ReportServerSnapshot{ID: "s", At: n.Files.At, Done: true, Overlay: overlay}
		for _, d := range n.Disks {
			done.Bytes = append(done.Bytes, d.Bytes)
		}
		w.do(done)
		w.do(&RollBackServer{ID: "r", Snapshot: "s"})
		w.reportRestore(ReportBackupRestore{Done: true})
		in, _ := w.s.View().Instance("a")
		if _, hasBase := w.serverSnapshot("s").Base(); hasBase != overlay || slices.ContainsFunc(in.Images, isBootDisk) != overlay {
			t.Errorf("overlay %t: the snapshot has a base: %t; the server has the images %v", overlay, hasBase, in.Images)
		}
	}
}

// The guest is shut down properly only if it has a volume that the rollback leaves as it is.
func TestRollBackServer_SkipsTheShutdownIfNothingIsKept(t *testing.T) {
	w := backedUpServer(t)
	w.takeServerSnapshot("a", "s")
	skips := func() bool {
		w.do(&RollBackServer{ID: "r", Snapshot: "s"})
		w.reportRestore(ReportBackupRestore{Done: true})
		in, _ := w.s.View().Instance("a")
		return in.Mode.SkipShutdown == in.Epoch
	}
	if !skips() {
		t.Error("a guest whose disks are all replaced is shut down")
	}
	w = backedUpServer(t)
	w.takeServerSnapshot("a", "s")
	w.has("newer")
	if skips() {
		t.Error("a guest with a newer volume is powered off")
	}
}

// A clone is built on the snapshot's host, and keeps its zone.
func TestCloneServer_KeepsTheZone(t *testing.T) {
	w := backedUpServer(t)
	w.takeServerSnapshot("a", "s")
	clone := &CloneServer{As: *w.restoreAsNew()}
	clone.As.Restore.Backup, clone.As.Spec.Scheduling.Zone = "s", "nova"
	w.do(clone)
	if got := w.instance("new").Spec.Scheduling; got.Zone != "nova" || got.Host == "" {
		t.Errorf("the clone is scheduled with %+v", got)
	}
}

// A server with three snapshots moves to a node that has space for two. Those follow, and the third
// waits without a reservation until space is freed.
func TestServerSnapshots_AreReservedOneByOne(t *testing.T) {
	w := places(t)
	for _, id := range []string{"s1", "s2", "s3"} {
		w.takeServerSnapshot("a", id)
	}
	w.goes(OpMigrate)
	w.steps(AdvanceOperation{Done: true})
	w.says("a", PowerRunning)
	w.fill("n2", 12)
	w.do(&EndMove{ID: "a", By: operator, Operation: "o1"})
	next := w.serverSnapshot("s2").Files.Next
	if last := w.serverSnapshot("s3"); next.Node != "n2" || !last.awaitsSpace() || w.s.t.freeDiskGiB("n2") != 2 {
		t.Fatalf("the second goes to %v, the third has %+v, and %d GiB are free", next, last.Files, w.s.t.freeDiskGiB("n2"))
	}
	w.do(&DeleteServerSnapshot{ID: "s2"})
	w.do(&ReportServerSnapshot{ID: "s2", At: next, Removed: true})
	if f := w.serverSnapshot("s3").Files; f.Next.Node != "n2" || f.MoveFault != "" {
		t.Errorf("after space was freed the third has %+v", f)
	}
}

// The replica's node is overcommitted. It takes the server whose disks it has, and no other.
func TestLoseNode_FailsOverToAnOvercommittedDisk(t *testing.T) {
	w := shelves(t)
	w.mirrored("n2")
	w.guardA()
	w.active("b")
	n, _ := w.s.View().Node("n2")
	n = n.Clone()
	n.Capacity.DiskGiB = n.Capacity.ReservedDiskGiB + 1
	w.do(&UpdateNode{Node: *n})
	w.do(&LoseNode{Node: first, Term: "t1"})
	w.do(&BeginMove{ID: "b", By: operator, Operation: "o-b", What: OpEvacuate})
	w.refuse(&PlaceMove{ID: "b", Operation: "o-b", Node: "n2"}, NoRoom, "no capacity")
	failover := &PlaceMove{ID: "a", Operation: w.instance("a").Op.ID, Node: "n2"}
	w.knows("n3", commandSet16-1)
	w.refuse(failover, NoRoom, "no capacity")
	w.knows("n3", commandSet16)
	w.do(failover)
	w.is("placed", "a", "n2", VMActive, TaskRebuilding, StepFinishing)
}

// A clone of a server as it is now exists at once, and waits for its snapshot. However it ends, the
// snapshot is deleted, and a failure is the clone's fault.
func TestCloneServer_DeletesItsTemporarySnapshot(t *testing.T) {
	at := VolumePlace{first, 1}
	for fault, ending := range map[string][]Op{
		"":                 {&ReportServerSnapshot{}, &ReportBackupRestore{ID: "r", Node: first, Done: true}},
		"the disk is full": {&ReportServerSnapshot{}, &ReportBackupRestore{ID: "r", Node: first, Error: "the disk is full"}},
		"cannot be read":   {&ReportServerSnapshot{ID: "s", At: at, Error: "a disk cannot be read"}},
		"is larger":        {&ReportServerSnapshot{ID: "s", At: at, Done: true, Bytes: []int64{1 << 50, 1 << 50}}},
		"interrupted":      {&DetachVolume{Volume: "v", Instance: "a"}},
	} {
		w := backedUpServer(t)
		w.do(cloneAsItIs(w.s.View(), "a", "c", "s", "r"))
		w.do(&PlaceInstance{ID: "c", Generation: w.instance("c").Generation, Epoch: w.instance("c").Epoch, Node: first})
		w.refuse(&ReportBackupRestore{ID: "r", Node: first, Done: true}, Stale, "waits for its snapshot")
		w.refuse(&DeleteServerSnapshot{ID: "s"}, Conflict, "being read")
		if o, ok := ending[0].(*ReportServerSnapshot); ok && o.ID == "" {
			o.ID, o.At, o.Done = "s", at, true
			for _, d := range w.serverSnapshot("s").Disks {
				o.Bytes = append(o.Bytes, d.Bytes)
			}
		}
		for _, op := range ending {
			w.do(op)
		}
		in := w.instance("c")
		if got := cmp.Or(in.Status.Fault, &Fault{}).Message; !strings.Contains(got, fault) || (got == "") != (fault == "") {
			t.Errorf("the clone's fault is %q, want %q", got, fault)
		}
		if fault == "" && slices.ContainsFunc(in.Images, isBootDisk) {
			t.Error("the clone depends on the image, although its snapshot did not")
		}
		if n := w.serverSnapshot("s"); n.Status != ServerSnapshotDeleted || in.Mode.Restore != "" {
			t.Errorf("after %q the snapshot is %s, and the clone awaits %q", fault, n.Status, in.Mode.Restore)
		}
	}
}
