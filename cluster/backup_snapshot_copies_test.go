package cluster

import (
	"slices"
	"strings"
	"testing"
)

// copiedSnapshot has the server a with two volumes, and on n2 its replica and a copy of its snapshot s.
func copiedSnapshot(t *testing.T) *testCluster {
	w := shelves(t)
	w.do(&PlaceReplica{ID: "a", Epoch: w.instance("a").Epoch, Node: "n2", Whole: true})
	w.replicaIs(ReplicaCurrent)
	w.takeServerSnapshot("a", "s")
	w.copySnapshotTo("n2")
	return w
}

func (w *testCluster) copySnapshotTo(node NodeID) {
	w.t.Helper()
	at, due := w.serverSnapshot("s").Incoming(node)
	if !due {
		w.t.Fatalf("%s has nothing to copy: %+v", node, w.serverSnapshot("s").Files)
	}
	w.do(&ReportServerSnapshot{ID: "s", At: at, Done: true})
}

// snapshotIsOn checks the nodes of the complete copies, and that no other copy is being made.
func (w *testCluster) snapshotIsOn(nodes ...NodeID) {
	w.t.Helper()
	n := w.serverSnapshot("s")
	same := slices.EqualFunc(n.Complete(), nodes, func(at VolumePlace, node NodeID) bool { return at.Node == node })
	if !same || len(n.copies()) != len(nodes)+len(n.Files.Obsolete) {
		w.t.Fatalf("the snapshot has %+v, want it on %v", n.Files, nodes)
	}
}

// A snapshot from before the replica waits for space there, is copied, and is freed on both nodes.
func TestSnapshotCopy_IsChargedAndFreed(t *testing.T) {
	w := shelves(t)
	w.takeServerSnapshot("a", "other")
	size := w.takeServerSnapshot("a", "s").Space().DiskGiB
	w.placed("n2")
	w.fill("n2", size)
	w.replicaIs(ReplicaCurrent)
	if n := w.serverSnapshot("s"); !n.copyAwaitsSpace() || !strings.Contains(n.Files.Copies[0].Fault, "no disk space") || w.s.View().ServerSnapshotSurvives(n) {
		t.Fatalf("without space the snapshot has %+v", n.Files)
	}
	remove := func(id string) {
		w.do(&DeleteServerSnapshot{ID: id})
		for _, o := range w.serverSnapshot(id).Files.Obsolete {
			w.do(&ReportServerSnapshot{ID: id, At: o.At, Removed: true})
		}
	}
	remove("other")
	if w.copySnapshotTo("n2"); !w.s.View().ServerSnapshotSurvives(w.serverSnapshot("s")) || w.s.t.freeDiskGiB("n2") != 0 {
		t.Fatalf("the snapshot has %+v, and n2 has %d GiB free", w.serverSnapshot("s").Files, w.s.t.freeDiskGiB("n2"))
	}
	if remove("s"); w.s.t.freeDiskGiB("n2") != size {
		t.Errorf("n2 has %d GiB free, want %d", w.s.t.freeDiskGiB("n2"), size)
	}
}

// After a failover the snapshot is usable at once. The dead node's copy stays until a third node has one.
func TestSnapshotCopy_SurvivesAFailover(t *testing.T) {
	w := copiedSnapshot(t)
	w.guardA()
	w.do(&LoseNode{Node: first, Term: "t1"})
	w.do(&PlaceMove{ID: "a", Operation: w.instance("a").Op.ID, Node: "n2"})
	w.says("a", PowerRunning)
	if w.snapshotIsOn("n2", first); w.s.View().ServerSnapshotSurvives(w.serverSnapshot("s")) {
		t.Error("the copy on the dead node counts")
	}
	if w.mirrored("n3"); w.serverSnapshot("s").PlaceOn(first) == 0 {
		t.Error("the old copy was dropped before the new one is complete")
	}
	w.copySnapshotTo("n3")
	w.snapshotIsOn("n2", "n3")
	w.do(&RollBackServer{ID: "r", Snapshot: "s"})
}

func TestSnapshotCopy_ASwapCopiesNothing(t *testing.T) {
	for _, kind := range []OperationKind{OpLive, OpMigrate} {
		w := copiedSnapshot(t)
		w.do(&BeginMove{ID: "a", By: operator, Operation: "o1", What: kind})
		w.do(&PlaceMove{ID: "a", Operation: "o1", Node: "n2"})
		if w.advance("a", AdvanceOperation{Done: true}); kind == OpMigrate {
			w.advance("a", AdvanceOperation{Done: true, Equal: true})
			w.advance("a", AdvanceOperation{Done: true})
			w.says("a", PowerRunning)
			w.do(&EndMove{ID: "a", By: operator, Operation: "o1"})
		}
		w.snapshotIsOn("n2", first)
	}
}

func TestSnapshotCopy_OutlivesEitherNode(t *testing.T) {
	for gone, left := range map[NodeID]NodeID{first: "n2", "n2": first} {
		w := copiedSnapshot(t)
		w.do(&RemoveNode{ID: gone, Force: true})
		w.snapshotIsOn(left)
	}
}

// Copies, and snapshots during a backup, have to wait until the last node is upgraded.
func TestSnapshotCopy_WaitsForTheUpgrade(t *testing.T) {
	w := shelves(t)
	w.mirrored("n2")
	w.knows("n3", commandSet16-1)
	w.takeServerSnapshot("a", "s")
	w.snapshotIsOn(first)
	w.do(someBackupTarget("t"))
	w.do(&CreateBackup{ID: "b", Server: "a"})
	w.refuse(&CreateServerSnapshot{ID: "t", Server: "a", Name: "t"}, Conflict, "being backed up")
	w.knows("n3", commandSet16)
	w.do(&CopyServerSnapshots{Server: "a"})
	w.copySnapshotTo("n2")
	if n := w.takeServerSnapshot("a", "t"); n.Status != ServerSnapshotAvailable || w.backup("b").Status != BackupCreating {
		t.Errorf("the snapshot is %s, and the backup %s", n.Status, w.backup("b").Status)
	}
}

// The replica is current after a rollback only if its node's last attempt has completed its disks.
func TestRollBackServer_RollsTheReplicaBack(t *testing.T) {
	done := ReportBackupRestore{Attempt: 1, Done: true}
	for name, tc := range map[string]struct {
		reports []ReportBackupRestore
		behind  bool
		want    ReplicaState
	}{
		"ready":         {[]ReportBackupRestore{done, {Attempt: 1}}, false, ReplicaCurrent},
		"silent":        {nil, false, ReplicaStale},
		"failed":        {[]ReportBackupRestore{{Error: "full"}}, false, ReplicaStale},
		"writing again": {[]ReportBackupRestore{done, {Attempt: 2}}, false, ReplicaStale},
		"unreachable":   {[]ReportBackupRestore{done}, true, ReplicaStale},
	} {
		w := copiedSnapshot(t)
		allocated := w.s.View().Allocated("n2")
		w.do(&RollBackServer{ID: "r", Snapshot: "s"})
		second := w.s.View().ReplicaRestores("r")[0]
		for _, o := range tc.reports {
			o.ID, o.Node = second.ID, "n2"
			w.do(&o)
		}
		if tc.behind {
			w.replicaIs(ReplicaBuilding)
		}
		w.reportRestore(done)
		r := w.instance("a").Replica
		left, cleansUp := w.s.View().BackupRestore(second.ID)
		switch {
		case r.State != tc.want || w.serverSnapshot("s").Fault != "":
			t.Errorf("%s: the replica is %+v, and the snapshot's fault %q", name, r, w.serverSnapshot("s").Fault)
		case r.State == ReplicaStale:
			if !cleansUp || !left.Abandoned {
				t.Errorf("%s: the replica's restore is %+v", name, left)
			}
		case cleansUp || r.Epoch != second.Server.Epoch || r.Volumes[1].Place != second.Volumes[1].Place || w.s.View().Allocated("n2") != allocated:
			t.Errorf("%s: the replica is %+v after %+v, and n2 has %+v allocated", name, r, second, w.s.View().Allocated("n2"))
		case !r.Restored || w.replicaIs(ReplicaBuilding).Restored:
			t.Errorf("%s: Restored does not last exactly until the guest starts", name)
		}
	}
}

// The guest writes to a newer volume until it is shut down, so no prepared replica would equal it.
func TestRollBackServer_ComparesAReplicaWithANewerVolume(t *testing.T) {
	w := shelves(t)
	w.takeServerSnapshot("a", "s")
	w.has("newer")
	w.mirrored("n2")
	w.copySnapshotTo("n2")
	if w.do(&RollBackServer{ID: "r", Snapshot: "s"}); w.s.View().ReplicaRestores("r") != nil {
		t.Error("the replica is rolled back")
	}
}

// The former guest may still be running, and its mirrors must not be asked to follow a change.
func TestRollBackServer_AChangeBeforeTheStartOutdatesTheReplica(t *testing.T) {
	w := copiedSnapshot(t)
	w.do(&RollBackServer{ID: "r", Snapshot: "s"})
	w.do(&ReportBackupRestore{ID: w.s.View().ReplicaRestores("r")[0].ID, Node: "n2", Done: true})
	w.reportRestore(ReportBackupRestore{Done: true})
	w.do(&ExtendVolume{ID: "v", SizeGiB: 9, InUse: true})
	w.stale("after the extension", "volume v")
}

func TestServerSnapshot_LeavesABackupItsLastAttempts(t *testing.T) {
	w := shelves(t)
	w.do(someBackupTarget("t"))
	w.do(&CreateBackup{ID: "b", Server: "a"})
	for _, id := range []string{"s1", "s2", "s3"} {
		manifest := w.startBackup("b").Manifest
		w.takeServerSnapshot("a", id)
		w.do(&ReportBackup{ID: "b", Manifest: manifest, Error: "a snapshot was started", Retry: true})
	}
	w.startBackup("b")
	w.refuse(&CreateServerSnapshot{ID: "s4", Server: "a", Name: "s4"}, Conflict, "being backed up")
}
