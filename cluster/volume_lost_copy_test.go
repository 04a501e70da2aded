package cluster

import (
	"slices"
	"strings"
	"testing"
)

// inPool has the HA instance a with the volume v in the pool ssd, and a current replica on n2.
func inPool(t *testing.T) *testCluster {
	w := twins(t)
	w.sizedPool("ssd", 50, "", first, "n2", "n3")
	w.hasSized("v", "ssd", 1)
	w.mirrored("n2")
	w.guardA()
	return w
}

// detachedInPool has the detached volume v on the first node, with its second copy on n2.
func detachedInPool(t *testing.T) *testCluster {
	w := inPool(t)
	w.do(&UpdateVolume{ID: "v", Metadata: &map[string]string{KeyReplicas: "2"}})
	w.stopA()
	w.do(&DetachVolume{Volume: "v", Instance: "a"})
	w.guestSays("v", "a", func(r *AttachmentReport) { r.Detached = true })
	w.says("a", PowerShutdown)
	return w
}

func (w *testCluster) poolFails(node NodeID) {
	w.t.Helper()
	n, _ := w.s.View().Node(node)
	n = n.Clone()
	n.Host.Traits = slices.DeleteFunc(n.Host.Traits, func(t string) bool { return t == VolumeBackend{"ssd", PoolDir}.Trait() })
	w.do(&UpdateNode{Node: *n})
}

func lostCopy(at VolumePlace) *ReportLostCopy {
	return &ReportLostCopy{At: at, Volume: "v", Note: "its file is missing"}
}

// The pool fails under a stopped server. Nothing gives up the replica's file.
func TestFailedPool_TheReplicaOutlastsEveryOperation(t *testing.T) {
	w := inPool(t)
	w.stopA()
	w.poolFails(first)
	file, _ := w.instance("a").Replica.Copy("v")
	w.refuse(&DetachVolume{Volume: "v", Instance: "a"}, Invalid, "cannot use the pool ssd")
	w.do(&DeleteInstance{ID: "a"})
	if at := w.volume("v").File.At(); at != (VolumePlace{"n2", file.Place}) {
		t.Errorf("the volume is at %v", at)
	}
}

// An HA server fails over from a failed pool whether it is stopped, starting or running.
func TestFailedPool_AnHAServerFailsOverInEveryState(t *testing.T) {
	for _, state := range []string{"running", "stopped", "starting"} {
		w := inPool(t)
		if state != "running" {
			w.stopA()
		}
		if state == "starting" {
			w.do(&SetPower{ID: "a", Wanted: WantOn})
		}
		w.poolFails(first)
		wanted := w.instance("a").Wanted
		w.do(&FailOverInstance{ID: "a", Epoch: 1, Node: "n2"})
		if in := w.instance("a"); in.Node != "n2" || in.Wanted != wanted || in.Mode.Await != first || w.volume("v").File.Node != "n2" {
			t.Errorf("%s: it is %+v", state, in)
		}
	}
}

// The second copy of a detached volume takes over from a failed pool, and from a file that is missing.
func TestLostCopy_TheSecondCopyTakesOver(t *testing.T) {
	for _, fault := range []func(*testCluster){
		func(w *testCluster) { w.poolFails(first) },
		func(w *testCluster) { w.do(lostCopy(w.volume("v").File.At())) },
	} {
		w := detachedInPool(t)
		second := w.volume("v").File.Copy.At()
		if risks := w.s.View().LastCopyRisks(attach("v", "a")); !slices.Contains(risks, LastCopyRisk{Volume: "v", Keeper: first}) {
			t.Errorf("an attach has the risks %+v", risks)
		}
		fault(w)
		if v := w.status("v", VolumeAvailable); v.File.At() != second || w.s.View().VolumeTwofold(v) || !w.s.View().MayCopyVolume(v, w.now) {
			t.Errorf("the volume is %+v", v.File)
		}
	}
}

// Without a second copy, a lost file is an error that its owner sees.
func TestLostCopy_OfTheOnlyFile(t *testing.T) {
	w := detachedInPool(t)
	second := w.volume("v").File.Copy.At()
	w.do(lostCopy(second))
	w.refuse(lostCopy(second), Stale, "no longer in use")
	w.do(lostCopy(w.volume("v").File.At()))
	if v := w.status("v", VolumeError); !v.Lost() || v.File.Node != first || w.s.View().MayCopyVolume(v, w.now) {
		t.Errorf("the volume is %+v", v)
	}
}

// A replica or a snapshot's copy whose file is gone no longer counts, and a primary is damaged.
func TestLostCopy_OfAServer(t *testing.T) {
	w := inPool(t)
	w.takeServerSnapshot("a", "s")
	w.copySnapshotTo("n2")
	w.do(&ReportLostCopy{At: w.serverSnapshot("s").Files.Copies[0].At, Snapshot: "s", Note: "its file is missing"})
	if w.s.View().ServerSnapshotSurvives(w.serverSnapshot("s")) {
		t.Error("the snapshot still counts as replicated")
	}
	file, _ := w.instance("a").Replica.Copy("v")
	w.do(lostCopy(VolumePlace{"n2", file.Place}))
	w.stale("its file is gone", "missing")

	w = inPool(t)
	w.do(lostCopy(w.volume("v").File.At()))
	if in := w.instance("a"); in.Copies.Damage == nil || !in.GivenUp() {
		t.Errorf("it is %+v", in)
	}
}

// The replica turns out to be lost while the server waits for its failover. The server starts neither
// from it nor with new disks.
func TestLostCopy_OfTheReplicaEndsAFailover(t *testing.T) {
	w := inPool(t)
	file, _ := w.instance("a").Replica.Copy("v")
	w.do(lostCopy(w.volume("v").File.At()))
	w.do(lostCopy(VolumePlace{"n2", file.Place}))
	if in := w.instance("a"); in.CurrentReplica() != nil || in.Op != nil || in.Node != first || in.Status.VM != VMError {
		t.Errorf("it is %+v", in)
	}
}

// A pool that has gone back in time has damaged the copies that were consistent later.
func TestLostCopy_OfTheFormerCopiesInAPool(t *testing.T) {
	w := inPool(t)
	w.migrates("n3")
	damaged := func(pool string, since Time) (aside, kept bool) {
		for _, node := range []NodeID{first, "n2"} {
			w.do(&ReportLostCopy{At: VolumePlace{Node: node}, Pool: pool, Since: since, Note: "its pool has gone back"})
		}
		return w.setsAside("a", string(first)+":1")[0].Copy.Damaged, w.instance("a").Copies.Kept[0].Damaged
	}
	for _, c := range []struct {
		pool  string
		since Time
		want  bool
	}{{"other", 0, false}, {"ssd", w.s.View().Time(), false}, {"ssd", 0, true}} {
		if aside, kept := damaged(c.pool, c.since); aside != c.want || kept != c.want {
			t.Errorf("%+v: the set-aside copy is damaged: %v; the kept one: %v", c, aside, kept)
		}
	}
}

// The file of a volume is lost while it is being fetched. The failed fetch must not hide that.
func TestReportVolumes_KeepsALostVolumeLost(t *testing.T) {
	w := places(t)
	w.do(attach("v", "b"))
	w.do(&ReportLostCopy{Volume: "v", At: w.volume("v").File.At(), Note: "its file is missing"})
	w.do(&ReportVolumes{Node: "n2", Volumes: []VolumeReport{{ID: "v", Generation: w.volume("v").Generation, Error: "no such file"}}})
	if v := w.volume("v"); !v.Lost() {
		t.Errorf("the volume's fault is %q", v.Fault)
	}
}

// A node deletes the set-aside copies of a volume that is not lost. So only other content, or an
// operator's word, may end a loss, and a lost volume is never offered as available.
func TestLostVolume_StaysLostUntilItIsReplacedOrAccepted(t *testing.T) {
	lose := func(w *testCluster) { w.do(lostCopy(w.volume("v").File.At())) }
	attached := func(r *AttachmentReport) { r.Attached = true }
	for name, c := range map[string]struct {
		steps func(w *testCluster)
		want  VolumeStatus
	}{
		"attach": {want: VolumeInUse, steps: func(w *testCluster) {
			w.do(attach("v", "a"))
			lose(w)
			w.guestSays("v", "a", attached)
		}},
		"detach": {want: VolumeError, steps: func(w *testCluster) {
			w.do(attach("v", "a"))
			w.guestSays("v", "a", attached)
			lose(w)
			w.do(&DetachVolume{Volume: "v", Instance: "a"})
			w.guestSays("v", "a", func(r *AttachmentReport) { r.Detached = true })
		}},
		"move": {want: VolumeInUse, steps: func(w *testCluster) {
			w.sizedPool("ssd", 50, "", first)
			w.do(attach("v", "a"))
			w.guestSays("v", "a", attached)
			lose(w)
			w.refuse(&MoveDisks{ID: "m", Disks: []string{"v"}, Pool: "ssd"}, Conflict, "volume recover")
			w.stopA()
			w.refuse(&RetypeVolume{ID: "v", Type: "ssd"}, Conflict, "volume recover")
		}},
		"during a move": {want: VolumeError, steps: func(w *testCluster) {
			w.sizedPool("ssd", 50, "", first)
			id := w.do(&MoveDisks{ID: "m", Disks: []string{"v"}, Pool: "ssd"}).IDs[0]
			lose(w)
			w.do(diskMoveReport(id, DiskMoveDone))
		}},
		"upload": {want: VolumeError, steps: func(w *testCluster) {
			w.do(&UploadVolume{ID: "v", Image: Image{ID: "i", Owner: home, Name: "i", Status: ImageQueued, Visibility: Private,
				Format: ImageFormat{Disk: "raw", Container: "bare"}}})
			lose(w)
			w.do(&ReportVolumes{Node: first, Volumes: []VolumeReport{{ID: "v", Generation: w.volume("v").Generation, Uploaded: true}}})
		}},
	} {
		t.Run(name, func(t *testing.T) {
			w := places(t)
			c.steps(w)
			if v := w.status("v", c.want); !v.Lost() {
				t.Errorf("the volume's fault is %q", v.Fault)
			}
		})
	}
}

func TestLostVolume_StaysLostUntilItsRestoreSucceeds(t *testing.T) {
	w := places(t)
	w.do(someBackupTarget("t"))
	w.takeBackup(&CreateBackup{ID: "b", Volume: "v"})
	w.do(lostCopy(w.volume("v").File.At()))
	w.do(&RestoreVolumeBackup{Restore: restoreOf("b"), Volume: "v"})
	if v := w.volume("v"); !v.Lost() {
		t.Errorf("during the restore, the volume's fault is %q", v.Fault)
	}
	w.reportRestore(ReportBackupRestore{Error: "a chunk is missing"})
	if v := w.status("v", VolumeError); !v.Lost() || !strings.Contains(v.Fault, "a chunk is missing") {
		t.Errorf("after the failure, the volume's fault is %q", v.Fault)
	}
	w.reportRestore(ReportBackupRestore{Discarded: true})
	w.do(&RestoreVolumeBackup{Restore: restoreOf("b"), Volume: "v"})
	w.reportRestore(ReportBackupRestore{Attempt: 2, Done: true})
	if v := w.status("v", VolumeAvailable); v.Fault != "" {
		t.Errorf("after the restore, the volume's fault is %q", v.Fault)
	}
}
