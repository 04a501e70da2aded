package cluster

import (
	"slices"
	"strings"
	"testing"
)

// withDisksToMove returns two nodes with the shared directory and the pool ssd. The server a runs on
// the first with a root disk, two ephemeral disks, swap space and the volume v.
func withDisksToMove(t *testing.T, metadata map[string]string) *testCluster {
	w := sharing(t)
	w.sizedPool("ssd", 50, "", first, "n2")
	o := create("a", first)
	o.Spec.Flavor.Ephemeral, o.Spec.Flavor.SwapMiB, o.Spec.Metadata = 3, 512, metadata
	o.Spec.Boot.EphemeralGiB, o.Spec.Boot.Layout = []int64{1, 2}, must(NewDiskLayout(nil))
	w.do(o)
	w.says("a", PowerRunning)
	w.has("v")
	w.do(&BeginTerm{Term: "t1", Leader: "n2"})
	return w
}

func (w *testCluster) toPool(pool string, disks ...string) *MoveDisks {
	return &MoveDisks{ID: freshID(w.s.View(), "m"), Instance: "a", Pool: pool, Disks: disks}
}

func (w *testCluster) wantDiskMove(id string, want DiskMoveState) *DiskMove {
	w.t.Helper()
	m, ok := w.s.View().DiskMove(id)
	if !ok || m.State != want {
		w.t.Fatalf("the move is %+v, want it %s", m, want)
	}
	return m
}

func diskMoveReport(id string, state DiskMoveState) *ReportDiskMove {
	return &ReportDiskMove{ID: id, Node: first, State: state}
}

// moveDisks applies an op and the reports of a node that succeeds. It returns the last move.
func (w *testCluster) moveDisks(o *MoveDisks) (m *DiskMove) {
	w.t.Helper()
	for _, id := range w.do(o).IDs {
		if m = w.wantDiskMove(id, DiskMoveCopying); m.Run.Live {
			w.refuse(diskMoveReport(id, DiskMoveDone), Invalid, "cannot go from copying")
			w.do(diskMoveReport(id, DiskMoveSwitching))
		}
		w.do(diskMoveReport(id, DiskMoveDone))
		w.do(&ReportDiskMove{ID: id, Node: first, Cleaned: true})
	}
	w.clear(first)
	return m
}

func (w *testCluster) fillDiskMoveTables() {
	w.active("pooled")
	w.sizedPool("moved-to", 50, "", first)
	w.do(&MoveDisks{ID: "m", Instance: "pooled", Pool: "moved-to"})
	w.sizedPool("drained", 50, "", "n2")
	w.do(&DrainPool{PoolDrain{ID: "drain", Pool: "drained", Node: "n2"}})
}

// The disks move in any order. The guest has the same devices after a reboot and after a rollback to
// an earlier snapshot, and the space is then taken in the new pool only.
func TestMoveDisks_OwnDisksBecomeVolumesInTheSamePositions(t *testing.T) {
	w := withDisksToMove(t, nil)
	seen := func() []GuestDisk {
		disks := w.s.View().DisksOf(w.instance("a"))
		for i := range disks {
			if d := &disks[i]; d.Replaces != "" {
				d.ID, d.Volume, d.Replaces = d.Replaces, false, ""
			}
		}
		return disks
	}
	before := seen()
	w.takeServerSnapshot("a", "s")
	for _, disks := range [][]string{{"swap"}, {"ephemeral"}, nil} {
		w.moveDisks(w.toPool("ssd", disks...))
		w.do(&SetPower{ID: "a", Wanted: WantOn, Reboot: RebootHard})
		if w.says("a", PowerRunning); !slices.Equal(seen(), before) {
			t.Fatalf("after moving %q the guest sees %+v, want %+v", disks, seen(), before)
		}
	}
	w.wantAllocated(VolumeBackend{"ssd", PoolDir}, first, 5+3+1+4)
	w.refuse(w.toPool("ssd"), Conflict, "nothing to move")

	w.do(&RollBackServer{ID: "r", Snapshot: "s"})
	r, _ := w.s.View().BackupRestore("r")
	if own := r.RestoredDisks(w.instance("a"), w.serverSnapshot("s").AsBackup()); len(own) != 0 || len(r.Volumes) != 5 {
		t.Fatalf("the rollback writes the own disks %v and the volumes %+v", own, r.Volumes)
	}
	w.reportRestore(ReportBackupRestore{Done: true})
	if in := w.instance("a"); !slices.Equal(seen(), before) || in.Resources().DiskGiB != 0 || len(in.Images) != 0 {
		t.Errorf("after the rollback the guest sees %+v, and the server is %+v", seen(), in)
	}
}

// A copy ends with whatever takes the guest away. A switch ends only by the node's report.
func TestMoveDisks_OnlyTheNodeEndsASwitch(t *testing.T) {
	for _, op := range []Op{
		&SetPower{ID: "a", Wanted: WantOff}, &SetPower{ID: "a", Wanted: WantOn, Reboot: RebootHard},
		&DeleteInstance{ID: "a"}, &LoseNode{Node: first, Term: "t1"},
	} {
		w := withDisksToMove(t, nil)
		ids := w.do(w.toPool("ssd", "root", "v")).IDs
		w.do(op)
		w.wantDiskMove(ids[1], DiskMoveFailed)
		w.wantOrphans(first, "local:"+w.wantDiskMove(ids[0], DiskMoveFailed).Folder())
		w.refuse(diskMoveReport(ids[0], DiskMoveSwitching), Stale, "failed")

		w = withDisksToMove(t, nil)
		ids = w.do(w.toPool("ssd", "root", "v")).IDs
		w.do(diskMoveReport(ids[0], DiskMoveSwitching))
		w.do(op)
		w.refuse(&CancelDiskMove{ID: ids[0]}, Conflict, "too late")
		w.do(diskMoveReport(ids[0], DiskMoveDone))
		w.wantDiskMove(ids[0], DiskMoveCleaning)
		w.wantDiskMove(ids[1], DiskMoveFailed)
	}
}

func TestMoveDisks_ExcludesOtherWorkOnTheDisks(t *testing.T) {
	w := withDisksToMove(t, nil)
	w.refuse(w.toPool("none"), NotFound, "none")
	w.refuse(w.toPool("ssd", "config"), Invalid, "no disk")
	w.sizedPool("tiny", 6, "", first)
	w.refuse(w.toPool("tiny"), NoRoom, "tiny")
	w.refuse(&DetachVolume{Volume: w.moveDisks(w.toPool("ssd", "swap")).Volume, Instance: "a"}, Invalid, "swap disk")
	id := w.do(w.toPool("ssd", "v")).IDs[0]
	for _, op := range []Op{
		w.toPool("ssd"), &BeginMove{ID: "a", Operation: "o", What: OpLive}, &RebuildInstance{ID: "a", Image: disk},
		&CreateServerSnapshot{ID: "s", Server: "a", Name: "s"}, &SetPower{ID: "a", Action: actionSuspend}, &DetachVolume{Volume: "v", Instance: "a"},
	} {
		w.refuse(op, Conflict, "move")
	}
	w.refuse(&ExtendVolume{ID: "v", SizeGiB: 9, InUse: true}, Invalid, "retyping")
	w.do(&CancelDiskMove{ID: id})
	w.do(&ExtendVolume{ID: "v", SizeGiB: 9, InUse: true})
}

func TestMoveDisks_QuotasStopOnlyMembers(t *testing.T) {
	w := withDisksToMove(t, nil)
	w.do(&PutQuota{Quota: Quota{Project: home, Limits: map[QuotaName]int64{QuotaVolumes: 2}}})
	o := w.toPool("ssd")
	w.refuse(o, OverQuota, "volumes")
	o.Admin = true
	w.moveDisks(o)
}

// The pool has no encrypted type, so an administrator's move creates one. The volume can still be reverted to a
// snapshot that has stayed behind.
func TestMoveDisks_AVolumeKeepsItsEncryptionAndItsSnapshots(t *testing.T) {
	w := withDisksToMove(t, nil)
	w.free("e")
	w.do(&RetypeVolume{ID: "e", Type: "local-encrypted", Secret: []byte("key")})
	w.do(&ReportVolumes{Node: first, Volumes: []VolumeReport{{ID: "e", Retyped: w.volume("e").Retype.Place}}})
	w.takeSnapshot("s", "e")
	w.refuse(&MoveDisks{ID: "m", Disks: []string{"e"}, Pool: "ssd"}, Forbidden, "no volume type like")
	for i, pool := range []string{"ssd", "shared", "ssd"} {
		w.moveDisks(&MoveDisks{ID: freshID(w.s.View(), "m"), Disks: []string{"e"}, Pool: pool, Admin: i == 0})
		if v := w.status("e", VolumeAvailable); w.s.View().VolumeTypeName(v.Type) != pool+"-encrypted" || string(v.Secret) != "key" || v.Backend().Name() != pool {
			t.Fatalf("in %s the volume is %+v", pool, v)
		}
	}
	if made, _ := w.s.View().VolumeType("ssd-encrypted"); made.OpenTo(abroad) {
		t.Error("other projects may use the new type")
	}
	w.do(&RevertVolume{ID: "e", Snapshot: "s"})
	w.wantAllocated(w.volume("e").Backend(), first, 2)
	w.do(w.revertReport("s"))
	w.status("e", VolumeAvailable)
}

// The replica is stale during the move, and its last state is kept. If the host dies before there is a
// new replica, the server starts from that copy, whose own disks become the volumes.
func TestMoveDisks_TheReplicaIsKeptUntilItIsRebuilt(t *testing.T) {
	w := withDisksToMove(t, map[string]string{KeyHA: "true", KeyReplicas: "2"})
	w.mirrored("n2")
	w.sizedPool("single", 50, "", first)
	w.refuse(w.toPool("single"), Conflict, "no other host")
	id := w.do(w.toPool("ssd")).IDs[0]
	if in := w.instance("a"); in.Replica.State != ReplicaStale || w.s.View().MayPlaceReplica(in) {
		t.Fatalf("during the move the replica is %+v, or may be replaced", in.Replica)
	}
	w.do(&CancelDiskMove{ID: id})
	if w.moveDisks(w.toPool("ssd")); !w.s.View().MayPlaceReplica(w.instance("a")) {
		t.Fatal("the server gets no new replica")
	}
	w.keeps("n2")
	w.do(&LoseNode{Node: first, By: operator})
	w.do(&RecoverInstance{ID: "a", Copy: 1})
	if in := w.staged(""); in.Node != "n2" || len(in.Images) != 0 {
		t.Fatalf("the recovered server is %+v with %+v", in, in.Replica)
	}
	w.wantAllocated(VolumeBackend{"ssd", PoolDir}, "n2", 5+3+1+4)
}

func TestMoveDisks_HAIsGivenUpOnlyOnRequest(t *testing.T) {
	w := withDisksToMove(t, map[string]string{KeyHA: "true"})
	id := w.do(w.toPool("shared")).IDs[0]
	if w.s.View().Freezable(w.instance("a")) {
		t.Error("a guest that enters a shared directory may be frozen")
	}
	w.do(&CancelDiskMove{ID: id})
	if w.moveDisks(w.toPool("shared")); !w.s.View().Protectable(w.instance("a")) {
		t.Fatalf("on shared storage, %s", w.s.View().Stays(w.instance("a")))
	}
	o := w.toPool("ssd", "v")
	w.refuse(o, Conflict, "asks for no replica")
	o.AllowNoHA = true
	w.moveDisks(o)
}

func TestDrainPool_GivesUpOnADiskUntilItIsRepeated(t *testing.T) {
	w := withDisksToMove(t, nil)
	w.free("detached")
	plan := func(id string) []PoolDrainItem {
		items := w.s.View().PlanPoolDrain(w.s.t.poolDrain(id))
		for _, item := range items {
			if item.Next != nil {
				item.Next.ID = freshID(w.s.View(), item.Name)
			}
		}
		return items
	}
	w.refuse(&DrainPool{PoolDrain{ID: "d", Pool: "local", To: "local"}}, Invalid, "itself")
	w.do(&DrainPool{PoolDrain{ID: "d", Pool: "local"}})
	for range drainAttempts {
		w.do(&ReportDiskMove{ID: w.do(plan("d")[0].Next).IDs[0], Node: first, State: DiskMoveFailed, Error: "I/O error"})
	}
	if item := plan("d")[0]; item.Next != nil || !strings.Contains(item.Obstacle, "I/O error") {
		t.Fatalf("after three failures the plan is %+v", item)
	}
	w.refuse(&EndPoolDrain{ID: "d", Emptied: true}, Stale, "still has disks")
	w.do(&DrainPool{PoolDrain{ID: "again", Pool: "local"}})
	for _, item := range plan("again") {
		w.moveDisks(item.Next)
	}
	w.do(&EndPoolDrain{ID: "again", Emptied: true})
	w.wantAllocated(DefaultBackend(), first, 0)
	w.refuse(w.toPool("local"), Conflict, "drained")
	w.do(&EndPoolDrain{ID: "again"})
	w.do(w.toPool("local"))
}

func TestDrainPool_OnOneNodeRetiresItsReplicas(t *testing.T) {
	w := withDisksToMove(t, map[string]string{KeyReplicas: "2"})
	w.moveDisks(w.toPool("ssd", "v"))
	w.mirrored("n2")
	w.refuse(w.retire(), Stale, "not drained")
	w.do(&DrainPool{PoolDrain{ID: "d", Pool: "ssd", Node: "n2"}})
	w.do(w.retire())
}

// The boot volume was shared when the copy was kept, and has since moved to a pool that its node lacks.
func TestRecoverInstance_SaysWhatACopyFromBeforeAMoveLacks(t *testing.T) {
	w := sharing(t)
	w.sizedPool("ssd", 50, "", first)
	o := create("a", first)
	o.Spec.Image, o.Spec.Boot.Volume, o.Spec.Metadata = "", true, map[string]string{KeyReplicas: "2"}
	o.Items[0].Volumes = []NewVolume{{New: &sizedVolume("boot", "shared", 1).Volume, Attachment: Attachment{ID: "at", Boot: true}}}
	w.do(o)
	w.made("boot")
	w.says("a", PowerRunning)
	w.has("v")
	w.mirrored("n2")
	w.moveDisks(&MoveDisks{ID: "m", Disks: []string{"boot"}, Pool: "ssd", AllowNoHA: true})
	w.do(&SetPower{ID: "a", Wanted: WantOff})
	w.says("a", PowerShutdown)
	w.refuse(&RecoverInstance{ID: "a", Copy: 1}, Conflict, "kilonova pool add ssd")
	w.sizedPool("ssd", 50, "", "n2")
	w.refuse(&RecoverInstance{ID: "a", Copy: 1}, Conflict, "lacks the boot volume")
}

func TestBackup_ExcludesSwapThatHasMoved(t *testing.T) {
	w := withDisksToMove(t, nil)
	w.moveDisks(w.toPool("ssd", "swap", "ephemeral"))
	w.do(someBackupTarget("t"))
	w.takeBackup(&CreateBackup{ID: "b", Server: "a", Exclude: []string{SwapDiskID}})
	b, _ := w.s.View().Backup("b")
	plan, err := w.s.t.planRestoredServer(b, "new", &w.instance("a").Spec, nil, "")
	if err != nil || len(b.Saved.Volumes) != 2 || !slices.Equal(plan.Boot.Moved, []string{"ephemeral"}) {
		t.Errorf("the backup has the volumes %+v, and is restored as %+v: %v", b.Saved.Volumes, plan.Boot, err)
	}
}

// The project's description says which disk a volume has replaced, because an earlier backup has only that disk.
func TestDescribeProject_NamesMovedDisks(t *testing.T) {
	w := withDisksToMove(t, nil)
	w.moveDisks(w.toPool("ssd", RootDiskID))
	moved := w.s.View().DescribeProject(home).MovedDisks
	if len(moved) != 1 || moved[0].Server != "a" || moved[0].Disk != RootDiskID || w.volume(moved[0].Volume).Replaces() != RootDiskID {
		t.Errorf("the moved disks are %+v", moved)
	}
}
