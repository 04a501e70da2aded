package cluster

import (
	"strings"
	"testing"
)

// vault is a town of three nodes with the running instances a on the first and b on n2, and the volume v beside a, which nobody has and which asks for two copies.
func vault(t *testing.T) *testCluster {
	w := newTestCluster(t)
	w.enrol("n2", "192.0.2.2")
	w.enrol("n3", "192.0.2.3")
	w.active("a")
	w.do(create("b", "n2"))
	w.says("b", PowerRunning)
	w.free("v")
	w.do(&UpdateVolume{ID: "v", Metadata: &map[string]string{KeyReplicas: "2"}})
	return w
}

// copies places a copy of the volume v, and says as that node that it is there.
func (w *testCluster) copies(node NodeID) {
	w.t.Helper()
	if !w.s.View().MayCopyVolume(w.volume("v"), w.now) {
		w.t.Fatalf("no copy may be begun of %+v", w.volume("v"))
	}
	w.do(&CopyVolume{ID: "v", Node: node})
	w.clear(node) // of what an earlier copy left
	w.do(w.doubled("v"))
	if c := w.volume("v").File.Copy; c.Node != node || !c.Serves() {
		w.t.Fatalf("its copy is %+v", c)
	}
}

// doubled is the word of the node that has the copy of a volume, or makes it.
func (w *testCluster) doubled(id string) *ReportVolumes {
	w.t.Helper()
	v := w.volume(id)
	for _, node := range []NodeID{v.File.Copy.Next.Node, v.File.Copy.Node} {
		if place, due := w.s.View().VolumeCopyDue(v, node); node != "" && due {
			return &ReportVolumes{Node: node, Volumes: []VolumeReport{{ID: v.ID, Generation: v.Generation, Copied: place, SizeGiB: v.File.SizeGiB}}}
		}
	}
	w.t.Fatalf("nothing is to be done for the copy of %+v", v.File)
	return nil
}

// The node of a volume that nobody has is lost. The volume is where its copy was, in that entry, and can be attached there; what the dead node has is its copy from then on, as
// long as nobody writes, also when it is back.
func TestLoseNode_AVolumeThatNobodyHasIsItsCopy(t *testing.T) {
	w := vault(t)
	w.copies("n2")
	if here, there := w.s.View().Allocated(first).DiskGiB, w.s.View().Allocated("n2").DiskGiB; here != 6 || there != 6 {
		t.Errorf("%d and %d GiB are taken", here, there)
	}
	w.do(&BeginTerm{Term: "t1", Leader: "n2"})
	w.do(&LoseNode{Node: first, Term: "t1"})
	w.at("v", "n2", "")
	if c := w.volume("v").File.Copy; c.Node != first || !c.Serves() || w.s.View().MayCopyVolume(w.volume("v"), w.now) {
		t.Errorf("its copy is %+v, and another may be made", c)
	}
	n, _ := w.s.View().Node(first)
	w.do(&ReturnNode{Node: first, Lost: n.Lost.At})
	w.do(attach("v", "b"))
	w.guestSays("v", "b", func(r *AttachmentReport) { r.Attached = true })
	w.at("v", "n2", "")
	if c := w.volume("v").File.Copy; c.Node != first || c.Serves() {
		t.Errorf("a guest writes to it, and its copy is %+v", c)
	}
}

// A volume is being saved, or made an image of, when its node is lost. It is its copy all the same, and can be attached there; the image is made of that.
func TestLoseNode_WhileAVolumeIsRead(t *testing.T) {
	w := vault(t)
	w.copies("n2")
	w.do(&CreateVolumeSnapshot{Snapshot: VolumeSnapshot{ID: "s", Volume: "v", Project: home, User: root}})
	w.do(&LoseNode{Node: first, By: operator})
	w.at("v", "n2", "")
	w.do(attach("v", "b"))
	if w.s.View().VolumeCopied("v") {
		t.Error("its guest waits for what was done on a dead node")
	}

	w = vault(t)
	w.copies("n2")
	w.do(&UploadVolume{ID: "v", Image: Image{ID: "i", Owner: home, Name: "i", Status: ImageQueued, Visibility: Private, Format: ImageFormat{Disk: "raw", Container: "bare"}}})
	w.do(&LoseNode{Node: first, By: operator})
	w.at("v", "n2", "")
	w.do(&ReportVolumes{Node: "n2", Volumes: []VolumeReport{{ID: "v", Generation: w.volume("v").Generation, Uploaded: true}}})
	w.status("v", VolumeAvailable)
}

// A volume is attached where its copy is: at once, with nothing to be brought.
func TestAttachVolume_WhereItsCopyIs(t *testing.T) {
	w := vault(t)
	w.copies("n2")
	w.do(attach("v", "b"))
	w.at("v", "n2", "")
	if left := w.left(first); left != nil {
		t.Errorf("%v may be removed", left)
	}
}

// A server is made with a volume, on the node that has its copy: it begins with that, and nothing is brought or removed.
func TestCreateInstances_WhereTheCopyOfTheirVolumeIs(t *testing.T) {
	w := vault(t)
	w.copies("n2")
	o := create("c", "n2")
	o.Items[0].Volumes = []NewVolume{{Existing: "v", Attachment: Attachment{ID: "a-vc"}}}
	w.do(o)
	w.at("v", "n2", "")
	if c := w.volume("v").File.Copy; c.Node != first || w.left("n2") != nil {
		t.Errorf("its copy is %+v, and n2 may remove %v", c, w.left("n2"))
	}
}

// A volume is attached where its copy is, while a snapshot is made of its file elsewhere. The copy stays, and is the file when the snapshot is there.
func TestAttachVolume_WhereItsCopyIsWhileItIsSaved(t *testing.T) {
	w := vault(t)
	w.copies("n2")
	copied := w.volume("v").File.Copy.At()
	w.do(&CreateVolumeSnapshot{Snapshot: VolumeSnapshot{ID: "s", Volume: "v", Project: home, User: root}})
	w.do(attach("v", "b"))
	w.at("v", first, "n2")
	if left := w.left("n2"); left != nil || w.s.View().VolumeMayCome(w.volume("v")) {
		t.Errorf("n2 may remove %v, or have the volume before it is saved", left)
	}
	w.do(&ReportVolumes{Node: first, Snapshots: []SnapshotReport{{ID: "s", Generation: 1, Format: "raw"}}})
	w.came("v")
	if f := w.volume("v").File; f.At() != copied {
		t.Errorf("its file is %+v, and its copy was at %+v", f, copied)
	}
}

// The same, and the node that has the file dies before the volume is saved: nobody reads it there any more, and the other node has it all. Where the volume is not wanted after all, that is its copy again.
func TestAttachVolume_WhereItsCopyIsWhenItsNodeDies(t *testing.T) {
	for what, want := range map[string]func(w *testCluster){
		"it stays attached": func(w *testCluster) { w.at("v", "n2", "") },
		"it is taken back": func(w *testCluster) {
			w.do(&DetachVolume{Volume: "v", Instance: "b"})
			w.do(&RemoveNode{ID: first, Force: true, Copies: true, Writers: true})
			w.at("v", "n2", "")
		},
	} {
		t.Run(what, func(t *testing.T) {
			w := vault(t)
			w.copies("n2")
			copied := w.volume("v").File.Copy.At()
			w.do(&CreateVolumeSnapshot{Snapshot: VolumeSnapshot{ID: "s", Volume: "v", Project: home, User: root}})
			w.do(attach("v", "b"))
			w.do(&LoseNode{Node: first, By: operator})
			want(w)
			if f := w.volume("v").File; f.At() != copied || w.left("n2") != nil {
				t.Errorf("its file is %+v, its copy was at %+v, and n2 may remove %v", f, copied, w.left("n2"))
			}
		})
	}

	w := vault(t) // the file is well, and the server does without the volume
	w.copies("n2")
	copied := w.volume("v").File.Copy
	w.do(&CreateVolumeSnapshot{Snapshot: VolumeSnapshot{ID: "s", Volume: "v", Project: home, User: root}})
	w.do(attach("v", "b"))
	w.do(&DetachVolume{Volume: "v", Instance: "b"})
	w.guestSays("v", "b", func(r *AttachmentReport) { r.Detached = true })
	if f := w.volume("v").File; f.Next.Node == "" && f.Copy != copied {
		t.Errorf("its copy was %+v and is %+v", copied, f.Copy)
	}
}

// A node is removed by force with the file of a volume. Without a writer since it was copied, the volume is its copy. After one, what is left is old: the volume is in error and
// says so, until an administrator takes it as it is.
func TestRemoveNode_AVolumeFallsBackToItsCopy(t *testing.T) {
	w := vault(t)
	w.copies("n3")
	w.do(&RemoveNode{ID: first, Force: true})
	w.at("v", "n3", "")
	w.status("v", VolumeAvailable)

	w = vault(t)
	w.copies("n3")
	w.do(attach("v", "a"))
	w.guestSays("v", "a", func(r *AttachmentReport) { r.Attached = true })
	w.do(&RemoveNode{ID: first, Force: true})
	w.at("v", "n3", "")
	if v := w.status("v", VolumeError); !strings.Contains(v.Fault, "Only a replica from 2026-01-02T") {
		t.Errorf("it says %q", v.Fault)
	}
}

// A volume is being attached elsewhere when its newest file is lost. What is left is old, and comes to the guest's node; there it stays marked, whatever is said of it, until an administrator
// takes it as it is. Then the guest's node is told.
func TestRemoveNode_AnOldCopyReachesNoGuestUnasked(t *testing.T) {
	w := vault(t)
	w.copies("n3")
	w.do(attach("v", "a"))
	w.guestSays("v", "a", func(r *AttachmentReport) { r.Attached = true })
	w.do(&DetachVolume{Volume: "v", Instance: "a"})
	w.guestSays("v", "a", func(r *AttachmentReport) { r.Detached = true })
	w.do(attach("v", "b"))
	w.do(&RemoveNode{ID: first, Force: true})
	w.says("b", PowerRunning)
	w.do(&UpdateInstance{ID: "b", Description: new(string)})
	w.at("v", "n3", "n2")
	w.clear("n2") // of what had come when the file was lost
	w.came("v")
	if v := w.status("v", VolumeError); v.File.Old == 0 || !strings.Contains(v.Fault, "Only a replica from") {
		t.Fatalf("its file is %+v, and it says %q", v.File, v.Fault)
	}
	before := w.instance("b").Generation
	w.do(&UpdateVolume{ID: "v", Status: VolumeAttaching})
	if v := w.volume("v"); v.File.Old != 0 || v.Fault != "" || w.instance("b").Generation == before {
		t.Errorf("taken as it is, its file is %+v, and the guest's node is told: %t", v.File, w.instance("b").Generation != before)
	}
}

// A node cannot make the copy of a volume. That is left alone for a while, is tried again elsewhere, and is said until there is one.
func TestCopyVolume_OneThatFailsIsToldOf(t *testing.T) {
	w := vault(t)
	w.do(&CopyVolume{ID: "v", Node: "n2"})
	w.do(&ReportVolumes{Node: "n2", Volumes: []VolumeReport{{ID: "v", Generation: w.volume("v").Generation, Error: "the disk is broken"}}})
	if c := w.volume("v").File.Copy; c.Node != "" || c.Next.Node != "" || c.Why != "the disk is broken" || w.s.View().MayCopyVolume(w.volume("v"), w.now) {
		t.Fatalf("its copy is %+v, and another may be made", c)
	}
	if !w.s.View().MayCopyVolume(w.volume("v"), w.now.Add(copyPause)) {
		t.Error("it is never tried again")
	}
	w.do(&CopyVolume{ID: "v", Node: "n3"})
	if c := w.volume("v").File.Copy; c.Why == "" || c.Next.Node != "n3" {
		t.Errorf("while it is tried again its copy is %+v", c)
	}
	w.do(w.doubled("v"))
	if c := w.volume("v").File.Copy; !c.Serves() || c.Why != "" || c.Failed != 0 {
		t.Errorf("its copy is %+v", c)
	}
}

// A guest writes to the volume while its copy is made, and lets go of it again. What is said of that copy later, however late, counts for nothing.
func TestCopyVolume_OneThatAGuestWrotePastNeverServes(t *testing.T) {
	w := vault(t)
	w.do(&CopyVolume{ID: "v", Node: "n2"})
	late := w.doubled("v")
	w.do(attach("v", "a"))
	w.guestSays("v", "a", func(r *AttachmentReport) { r.Attached = true })
	w.do(late)
	w.do(&DetachVolume{Volume: "v", Instance: "a"})
	w.guestSays("v", "a", func(r *AttachmentReport) { r.Detached = true })
	w.do(late)
	if c := w.volume("v").File.Copy; c.Serves() {
		t.Fatalf("its copy is %+v", c)
	}
	w.copies("n2")
	w.do(attach("v", "a"))
	w.guestSays("v", "a", func(r *AttachmentReport) { r.Attached = true })
	w.do(&DetachVolume{Volume: "v", Instance: "a"})
	w.guestSays("v", "a", func(r *AttachmentReport) { r.Detached = true })
	if c := w.volume("v").File.Copy; c.Node != "n2" || c.Serves() {
		t.Fatalf("of what the guest wrote its copy lacks nothing: %+v", c)
	}
	w.copies("n3")
	if left := w.left("n2"); len(left) != 1 {
		t.Errorf("n2 may remove %v", left)
	}
}

// The copy of a volume is removed when the volume does not ask for it any more, is made anew from an image, or goes. Larger, it keeps its copy, which grows after it.
func TestCopyVolume_GoesWithWhatItIsACopyOf(t *testing.T) {
	for what, do := range map[string]Op{
		"it asks no more":  &UpdateVolume{ID: "v", Metadata: &map[string]string{}},
		"it is made anew":  &ReimageVolume{ID: "v", Image: disk},
		"it is deleted":    &DeleteVolume{ID: "v"},
		"its node is gone": &RemoveNode{ID: "n2", Force: true},
	} {
		w := vault(t)
		w.copies("n2")
		w.do(do)
		if c := w.volume("v").File.Copy; c.Node != "" || what != "its node is gone" && len(w.left("n2")) != 1 {
			t.Errorf("%s: its copy is %+v, and n2 may remove %v", what, c, w.left("n2"))
		}
	}
	w := vault(t)
	w.copies("n2")
	w.do(&ExtendVolume{ID: "v", SizeGiB: 3})
	w.made("v")
	w.do(w.doubled("v"))
	if c := w.volume("v").File.Copy; !c.Serves() || c.SizeGiB != 3 || w.s.View().Allocated("n2").DiskGiB != 8 {
		t.Errorf("its copy is %+v, and %+v is taken", c, w.s.View().Allocated("n2"))
	}
}

// A server's volume is made larger, and the node that keeps it as it was before has no room for that. The old copy goes. One that has all is worth more than a larger volume.
func TestExtendVolume_WithoutRoomForItsCopy(t *testing.T) {
	w := vault(t)
	w.copies("n3")
	w.fill("n3", 5)
	w.refuse(&ExtendVolume{ID: "v", SizeGiB: 10}, NoRoom, "node n3")
	w.do(attach("v", "a"))
	w.guestSays("v", "a", func(r *AttachmentReport) { r.Attached = true })
	w.do(&ExtendVolume{ID: "v", SizeGiB: 10, InUse: true})
	if c := w.volume("v").File.Copy; c.Node != "" || len(w.left("n3")) != 1 {
		t.Errorf("its copy is %+v, and n3 may remove %v", c, w.left("n3"))
	}
}

// A server with a current replica is deleted, or is off and gives a volume back. What the replica has of the volume is the volume's own copy from that entry on, and nothing of it is
// removed or counted twice. A server that is started before it has let go of the volume may write to it as far as anybody can know.
func TestVolume_KeepsTheCopyOfItsReplica(t *testing.T) {
	for what, ends := range map[string]func(*testCluster){
		"deleted": func(w *testCluster) { w.do(&DeleteInstance{ID: "a"}); w.gone("a", first); w.gone("a", "n2") },
		"off": func(w *testCluster) {
			w.do(&SetPower{ID: "a", Wanted: WantOff})
			w.says("a", PowerShutdown)
			w.do(&DetachVolume{Volume: "v", Instance: "a"})
			w.guestSays("v", "a", func(r *AttachmentReport) { r.Detached = true })
		},
	} {
		w := shelves(t)
		w.do(&UpdateVolume{ID: "v", Metadata: &map[string]string{KeyReplicas: "2"}})
		r := w.mirrored("n2")
		copied, _ := r.Copy("v")
		ends(w)
		w.status("v", VolumeAvailable)
		if c := w.volume("v").File.Copy; c.At() != (VolumePlace{"n2", copied.Place}) || !c.Serves() {
			t.Errorf("%s: its copy is %+v, and was %+v", what, c, copied)
		}
		w.clear("n2")
		if got := w.s.View().Allocated("n2").DiskGiB; what == "deleted" && got != 4 {
			t.Errorf("%d GiB are taken", got)
		}
	}
	w := shelves(t)
	w.do(&UpdateVolume{ID: "v", Metadata: &map[string]string{KeyReplicas: "2"}})
	w.mirrored("n2")
	w.do(&SetPower{ID: "a", Wanted: WantOff})
	w.says("a", PowerShutdown)
	w.do(&DetachVolume{Volume: "v", Instance: "a"})
	w.do(&SetPower{ID: "a", Wanted: WantOn})
	if c := w.volume("v").File.Copy; c.Node != "n2" || c.Serves() {
		t.Errorf("started again: its copy is %+v", c)
	}
}

// A server is started, and by an administrator's word stopped again, or deleted softly, before its node has said anything: the guest may run for a moment, and write to the volume that is just taken off. What the
// replica has of that is not the volume's copy.
func TestDetachVolume_FromAServerThatMayBeStarting(t *testing.T) {
	for what, ends := range map[string]func(*testCluster){
		"stopped": func(w *testCluster) {
			w.do(&ResetInstance{ID: "a", By: operator, State: VMActive})
			w.do(&SetPower{ID: "a", Wanted: WantOff})
		},
		"deleted softly": func(w *testCluster) { w.do(&DeleteInstance{ID: "a", Reclaim: w.now + 1<<50}) },
		"deleted softly after a reset": func(w *testCluster) {
			w.do(&ResetInstance{ID: "a", By: operator, State: VMActive})
			w.do(&DeleteInstance{ID: "a", Reclaim: w.now + 1<<50})
		},
		"stopped, and reset again": func(w *testCluster) {
			w.do(&ResetInstance{ID: "a", By: operator, State: VMActive})
			w.do(&SetPower{ID: "a", Wanted: WantOff})
			w.do(&ResetInstance{ID: "a", By: operator, State: VMActive})
		},
		"deleted softly after its node could not start it": func(w *testCluster) {
			w.reports("a", func(r *InstanceReport) { r.Power, r.Error = PowerShutdown, "no memory" })
			w.do(&DeleteInstance{ID: "a", Reclaim: w.now + 1<<50})
		},
	} {
		w := shelves(t)
		w.do(&UpdateVolume{ID: "v", Metadata: &map[string]string{KeyReplicas: "2"}})
		w.mirrored("n2")
		w.do(&SetPower{ID: "a", Wanted: WantOff})
		w.says("a", PowerShutdown)
		w.do(&SetPower{ID: "a", Wanted: WantOn})
		ends(w)
		w.do(&DetachVolume{Volume: "v", Instance: "a"})
		if c := w.volume("v").File.Copy; c.Serves() {
			t.Errorf("%s: its copy is %+v", what, c)
		}
	}
}

// A server is off, and its node is lost before that has said that the volume is off the server. The volume stays where the server is, as far as anybody can know, and is its copy as soon as the
// node is removed. It is free then: nobody else will say that it is off.
func TestLoseNode_WhileAVolumeIsTakenOff(t *testing.T) {
	w := shelves(t)
	w.do(&UpdateVolume{ID: "v", Metadata: &map[string]string{KeyReplicas: "2"}})
	w.mirrored("n2")
	w.do(&SetPower{ID: "a", Wanted: WantOff})
	w.says("a", PowerShutdown)
	w.do(&DetachVolume{Volume: "v", Instance: "a"})
	w.do(&LoseNode{Node: first, By: operator})
	w.at("v", first, "")
	w.do(&RemoveNode{ID: first, Force: true, Copies: true})
	w.at("v", "n2", "")
	w.status("v", VolumeAvailable)
}

// A project gets HA. Its detached volume then keeps a second copy without any metadata, unless it declines
// that or a node is too old. The copy goes when the project's HA does.
func TestVolumeCopy_IsTheDefaultInAProjectWithHA(t *testing.T) {
	w := vault(t)
	setHA := func(value string) {
		old, _ := w.s.View().Project(home)
		p := *old
		p.Extra = map[string]string{KeyHA: value}
		w.do(&PutProject{Project: p})
	}
	wants := func() bool { return w.s.View().WantsCopy(w.volume("v")) }
	w.do(&UpdateVolume{ID: "v", Metadata: &map[string]string{KeyReplicas: "1"}})
	if setHA("true"); wants() {
		t.Error("a volume that declines a copy gets one")
	}
	w.do(&UpdateVolume{ID: "v", Metadata: &map[string]string{}})
	if w.knows("n3", commandSet19-1); wants() {
		t.Error("it gets a copy before all nodes are upgraded")
	}
	w.knows("n3", commandSet19)
	w.copies("n2")
	w.do(&LoseNode{Node: first, By: operator})
	w.at("v", "n2", "")
	if setHA("false"); w.volume("v").File.Copy.Node != "" || len(w.volume("v").Metadata) > 0 {
		t.Errorf("without HA, the volume is %+v", w.volume("v"))
	}
}
