package cluster

import (
	"fmt"
	"testing"

	"pgregory.net/rapid"
)

func newGroup(id VolumeGroupID, kind string) *CreateVolumeGroup {
	return &CreateVolumeGroup{Group: VolumeGroup{ID: id, Project: home, User: root, Type: kind, VolumeTypes: []string{DefaultVolumeType}}}
}

func (w *testCluster) group(id VolumeGroupID, kind string, volumes ...VolumeID) {
	w.t.Helper()
	w.do(newGroup(id, kind))
	w.do(&UpdateVolumeGroup{ID: id, Add: volumes})
}

func groupVolume(id string, group VolumeGroupID) *CreateVolume {
	o := someVolume(id)
	o.Volume.Group = group
	return o
}

// groupSnapshot asks for a group snapshot whose snapshots are called id-0, id-1 and so on.
func groupSnapshot(id GroupSnapshotID, group VolumeGroupID, volumes int) *CreateGroupSnapshot {
	o := &CreateGroupSnapshot{Snapshot: GroupSnapshot{ID: id, Group: group, User: root}}
	for i := range volumes {
		o.Snapshots = append(o.Snapshots, SnapshotID(fmt.Sprintf("%s-%d", id, i)))
	}
	return o
}

// drawVolumeGroupOp changes the groups and group snapshots of a property test.
func drawVolumeGroupOp(t *rapid.T, volume VolumeID) Op {
	id := pick(t, "volume group", VolumeGroupID("vg1"), "vg2")
	from := &CreateVolumeGroup{Group: VolumeGroup{ID: id, Project: home, User: root}, Volumes: []VolumeID{"v3", "v4"}}
	fromSnapshot := *from
	from.Group.SourceGroup, fromSnapshot.Group.SourceSnapshot = "vg1", "gs"
	return pick[Op](t, "volume group op", &PutVolumeGroupType{Type: VolumeGroupType{ID: "gt", Name: "gt"}}, newGroup(id, "gt"), from, &fromSnapshot,
		&UpdateVolumeGroup{ID: id, Add: []VolumeID{volume}}, &UpdateVolumeGroup{ID: id, Remove: []VolumeID{volume}},
		groupSnapshot("gs", id, 4), &DeleteGroupSnapshot{ID: "gs"}, &DeleteVolumeGroup{ID: id, Volumes: true})
}

// groupable returns places with the group types "any" and "consistent", and the volumes a1 and a2 of
// the instance a and b1 of the instance b.
func groupable(t *testing.T) *testCluster {
	w := places(t)
	w.do(&PutVolumeGroupType{Type: VolumeGroupType{ID: "any", Name: "any"}})
	w.do(&PutVolumeGroupType{Type: VolumeGroupType{ID: "consistent", Name: "consistent", Specs: map[string]string{specConsistentSnapshots: "<is> True"}}})
	for _, id := range []string{"a1", "a2", "b1"} {
		w.do(someVolume(id))
		w.do(attach(id, id[:1]))
		w.made(id)
		w.guestSays(id, id[:1], func(r *AttachmentReport) { r.Attached = true })
	}
	return w
}

func (w *testCluster) snapshotSays(id SnapshotID, r SnapshotReport) {
	w.t.Helper()
	n, _ := w.s.View().Snapshot(id)
	r.ID, r.Generation = id, n.Generation
	w.do(&ReportVolumes{Node: n.File.Node, Snapshots: []SnapshotReport{r}})
}

func (w *testCluster) wantGroup(id VolumeGroupID, want VolumeGroupStatus) {
	w.t.Helper()
	if g, _ := lookup(&w.s.t.volumeGroups, id); g.Status != want {
		w.t.Fatalf("group %s is %q, want %q", id, g.Status, want)
	}
}

func (w *testCluster) wantGroupSnapshot(id GroupSnapshotID, want VolumeGroupStatus) {
	w.t.Helper()
	if g, _ := lookup(&w.s.t.groupSnapshots, id); g.Status != want {
		w.t.Fatalf("group snapshot %s is %q, want %q", id, g.Status, want)
	}
}

// A group is snapshotted, a second group is created from the snapshot, and both are deleted. Each
// step ends when the last of its volumes or snapshots is done.
func TestVolumeGroup_FollowsItsMembers(t *testing.T) {
	w := groupable(t)
	w.group("g", "consistent", "a1", "a2", "v")
	w.do(groupSnapshot("gs", "g", 3))
	a1, a2, idle := w.snap("gs-0", SnapshotCreating), w.snap("gs-1", SnapshotCreating), w.snap("gs-2", SnapshotCreating)
	if *a1.For != *a2.For || !a1.For.Together || idle.For.Together || idle.Metadata[KeyConsistent] != "true" {
		t.Fatalf("the purposes are %+v, %+v and %+v, with %v", a1.For, a2.For, idle.For, idle.Metadata)
	}
	for _, id := range []SnapshotID{"gs-2", "gs-0", "gs-1"} {
		if w.wantGroupSnapshot("gs", VolumeGroupCreating); !w.s.View().VolumeAwaitsGroupSnapshot("v") {
			t.Fatal("a guest may get the detached volume before all snapshots are taken")
		}
		w.snapshotSays(id, SnapshotReport{Format: "raw"})
	}
	w.wantGroupSnapshot("gs", VolumeGroupAvailable)
	w.refuse(&DeleteVolumeSnapshot{ID: "gs-0"}, Invalid, "part of group snapshot")
	w.refuse(&DeleteVolumeGroup{ID: "g", Volumes: true}, Invalid, "has group snapshots")

	copies := []VolumeID{"c0", "c1", "c2"}
	w.do(&CreateVolumeGroup{Group: VolumeGroup{ID: "copy", Project: home, User: root, SourceSnapshot: "gs"}, Volumes: copies})
	w.refuse(&DeleteGroupSnapshot{ID: "gs"}, Invalid, "being copied")
	for _, id := range copies {
		w.wantGroup("copy", VolumeGroupCreating)
		w.made(string(id))
	}
	w.wantGroup("copy", VolumeGroupAvailable)
	w.refuse(&DeleteVolumeGroup{ID: "copy"}, Invalid, "still contains volumes")
	w.do(&DeleteVolumeGroup{ID: "copy", Volumes: true})
	w.do(&DeleteGroupSnapshot{ID: "gs"})
	for i, id := range copies {
		w.wantGroup("copy", VolumeGroupDeleting)
		w.wantGroupSnapshot("gs", VolumeGroupDeleting)
		w.do(&ReportVolumes{Node: first, Volumes: []VolumeReport{{ID: id, Gone: true}}})
		w.snapshotSays(SnapshotID(fmt.Sprint("gs-", i)), SnapshotReport{Gone: true})
	}
	w.wantGroup("copy", "")
	w.wantGroupSnapshot("gs", "")
}

// The volumes of two servers cannot be copied at one moment. A consistent type refuses that, and
// for another type the snapshots say so.
func TestCreateGroupSnapshot_OfTwoServersIsNotOneMoment(t *testing.T) {
	w := groupable(t)
	w.group("strict", "consistent", "a1", "b1")
	w.refuse(groupSnapshot("gs", "strict", 2), Invalid, specConsistentSnapshots)
	w.refuse(&CreateVolumeGroup{Group: VolumeGroup{ID: "copy", Project: home, User: root, SourceGroup: "strict"}, Volumes: []VolumeID{"c0", "c1"}},
		Invalid, specConsistentSnapshots)
	w.do(&UpdateVolumeGroup{ID: "strict", Remove: []VolumeID{"a1", "b1"}})
	w.group("g", "any", "a1", "b1")
	w.do(groupSnapshot("gs", "g", 2))
	if a, b := w.snap("gs-0", SnapshotCreating), w.snap("gs-1", SnapshotCreating); *a.For == *b.For || b.File.Node != "n2" || a.Metadata[KeyConsistent] != "false" {
		t.Errorf("the snapshots are %+v and %+v", a, b)
	}
	w.snapshotSays("gs-0", SnapshotReport{Error: "disk full"})
	w.wantGroupSnapshot("gs", VolumeGroupError)
	w.snap("gs-1", SnapshotError)
}

// A request that exceeds a quota halfway leaves nothing behind.
func TestVolumeGroup_RefusedRequestsLeaveNothing(t *testing.T) {
	w := groupable(t)
	w.group("g", "any", "a1", "v")
	before := w.s.View().Usage(home)
	w.do(&PutQuota{Quota: Quota{Project: home, Limits: map[QuotaName]int64{QuotaSnapshots: 1, QuotaVolumes: before.Volumes + 1, QuotaVolumeGroups: 2}}})
	w.refuse(groupSnapshot("gs", "g", 2), OverQuota, "SnapshotLimitExceeded")
	w.refuse(&CreateVolumeGroup{Group: VolumeGroup{ID: "copy", Project: home, User: root, SourceGroup: "g"}, Volumes: []VolumeID{"c0", "c1"}},
		OverQuota, "VolumeLimitExceeded")
	w.refuse(&UpdateVolumeGroup{ID: "g", Add: []VolumeID{"a2"}, Remove: []VolumeID{"b1"}}, Invalid, "is not in group")
	if got := w.s.View().Usage(home); got != before || w.volume("a2").Group != "" {
		t.Errorf("the usage is %+v, and was %+v", got, before)
	}
	w.group("second", "any")
	w.refuse(newGroup("third", "any"), OverQuota, "GroupLimitExceeded")
}

func TestVolumeGroup_KeepsWhatItRefersTo(t *testing.T) {
	w := groupable(t)
	w.group("g", "any", "v")
	w.refuse(&DeleteVolume{ID: "v"}, Invalid, "belongs to group")
	w.refuse(&RetypeVolume{ID: "v", Type: "local-multiattach"}, Invalid, "belongs to group")
	w.refuse(offer("v", "x"), Invalid, "belongs to group")
	w.refuse(&DeleteVolumeGroupType{ID: "any"}, Invalid, "groups of that type")
	w.refuse(&DeleteProject{ID: home}, Conflict, "volume groups: 1")
	other := groupVolume("m", "g")
	other.Volume.Type = "local-multiattach"
	w.refuse(other, Invalid, "volume types of group")
}

// A group snapshot does not wait for a dead node, because it would block the other volumes.
func TestGroupSnapshot_FailsWithTheNodeOfAMember(t *testing.T) {
	for name, op := range map[string]Op{
		"declared dead": &LoseNode{Node: "n2", By: operator},
		"forced down":   &SetNodeService{ID: "n2", Service: ServiceState{ForcedDown: true}},
		"removed":       &RemoveNode{ID: "n2", Force: true},
	} {
		t.Run(name, func(t *testing.T) {
			w := groupable(t)
			w.group("g", "any", "b1", "v")
			w.do(groupSnapshot("gs", "g", 2))
			w.do(op)
			w.wantGroupSnapshot("gs", VolumeGroupError)
			w.refuse(groupSnapshot("next", "g", 2), Invalid, "b1")
			if w.s.View().VolumeAwaitsGroupSnapshot("v") {
				t.Error("the other volume is still blocked")
			}
		})
	}
}

func TestCreateVolumeGroup_DoesNotReadATransferredVolume(t *testing.T) {
	w := groupable(t)
	w.do(&PutProject{Project: Project{ID: abroad, Name: "abroad"}})
	w.group("g", "any", "v")
	w.do(groupSnapshot("gs", "g", 1))
	w.snapshotSays("gs-0", SnapshotReport{Format: "raw"})
	w.do(&UpdateVolumeGroup{ID: "g", Remove: []VolumeID{"v"}})
	gift := offer("v", "x")
	gift.Transfer.Alone = true
	w.do(gift)
	w.do(&AcceptVolume{Transfer: "x", Project: abroad, User: root})
	w.do(&UpdateVolume{ID: "v", Name: new("private")})
	w.do(&CreateVolumeGroup{Group: VolumeGroup{ID: "copy", Project: home, User: root, SourceSnapshot: "gs"}, Volumes: []VolumeID{"c"}})
	if name := w.volume("c").Name; name != "" {
		t.Errorf("the new volume is called %q", name)
	}
}
