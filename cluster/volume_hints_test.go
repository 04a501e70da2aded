package cluster

import "testing"

// volumeExtras puts a record into each of the small tables beside volumes.
func (w *testCluster) volumeExtras() {
	w.t.Helper()
	w.do(&PutVolumeGroupType{Type: VolumeGroupType{ID: "gt", Name: "consistent"}})
	w.do(&SetProjectVolumeType{Default: ProjectVolumeType{Project: home, Type: "shared"}})
	w.do(volumeType("nowhere", "nowhere", map[string]string{specVendor: "other"}))
	failed := hinted("failed", VolumeHints{})
	failed.Volume.Type = "nowhere"
	w.do(failed)
	w.group("vg", "gt")
	w.do(groupVolume("member", "vg"))
	w.do(groupSnapshot("gs", "vg", 1))
}

func hinted(id string, h VolumeHints) *ScheduleVolume {
	return &ScheduleVolume{Volume: someVolume(id).Volume, Hints: h, Request: "req-1"}
}

// A volume that a hint names has no node yet. It gets one together with the new volume, or the
// hint would mean nothing.
func TestScheduleVolume_PlacesBothEndsOfAHint(t *testing.T) {
	w := newTestCluster(t)
	w.do(someVolume("a"))
	w.refuse(hinted("b", VolumeHints{DifferentHost: []VolumeID{"a"}}), NoRoom, "No valid backend")
	w.enrol("n2", "192.0.2.2")
	w.do(hinted("b", VolumeHints{DifferentHost: []VolumeID{"a"}}))
	a, b := w.status("a", VolumeAvailable).File.Node, w.status("b", VolumeCreating).File.Node
	if a == "" || b == "" || a == b {
		t.Fatalf("different_host put the volumes on %q and %q", a, b)
	}
	for id, node := range map[VolumeID]NodeID{"a": a, "b": b} {
		w.do(hinted("with-"+string(id), VolumeHints{SameHost: []VolumeID{id}}))
		if got := w.volume("with-" + string(id)).File.Node; got != node {
			t.Errorf("same_host put a volume on %q, and %s is on %q", got, id, node)
		}
	}
	w.do(someVolume("c"))
	w.do(hinted("d", VolumeHints{SameHost: []VolumeID{"c"}, DifferentHost: []VolumeID{"a"}}))
	if c, d := w.volume("c").File.Node, w.volume("d").File.Node; c != b || d != b {
		t.Errorf("both hints together put the volumes on %q and %q, want %q", c, d, b)
	}
	w.do(someVolume("e"))
	w.refuse(hinted("x", VolumeHints{SameHost: []VolumeID{"e"}, DifferentHost: []VolumeID{"e"}}), NoRoom, "hints")
	w.refuse(hinted("x", VolumeHints{DifferentHost: []VolumeID{"a", "b"}}), NoRoom, "hints")
	w.refuse(hinted("x", VolumeHints{SameHost: []VolumeID{"none"}}), NotFound, "none")
}

// Hints do not send a volume to a node that is full, silent or in another zone.
func TestScheduleVolume_NeedsANodeThatCanHoldTheVolume(t *testing.T) {
	w := newTestCluster(t)
	w.enrol("n2", "192.0.2.2")
	in := w.active("vm")
	near := func(change func(*ScheduleVolume)) *ScheduleVolume {
		o := hinted("v", VolumeHints{Instance: in.ID})
		change(o)
		return o
	}
	w.refuse(near(func(o *ScheduleVolume) { o.Volume.SizeGiB = 99 }), NoRoom, "99 GiB")
	w.refuse(near(func(o *ScheduleVolume) { o.Silent = []NodeID{in.Node} }), NoRoom, "hints")
	w.refuse(near(func(o *ScheduleVolume) { o.Volume.Traits.Zone = "z2" }), NoRoom, "hints")
	w.refuse(near(func(o *ScheduleVolume) { o.Volume.Type = "shared" }), NoRoom, "hints")
	w.do(near(func(*ScheduleVolume) {}))
	if got := w.volume("v").File.Node; got != in.Node {
		t.Errorf("the volume is on %q and the instance on %q", got, in.Node)
	}
}

// All shared volumes are on one backend, and no local volume is on that one.
func TestScheduleVolume_TreatsTheSharedDirectoryAsOneHost(t *testing.T) {
	w := newTestCluster(t)
	shared := func(id string, h VolumeHints) *ScheduleVolume {
		o := hinted(id, h)
		o.Volume.Type = "shared"
		return o
	}
	w.do(shared("s", VolumeHints{}))
	w.do(shared("t", VolumeHints{SameHost: []VolumeID{"s"}}))
	w.do(hinted("l", VolumeHints{DifferentHost: []VolumeID{"s"}}))
	w.refuse(shared("u", VolumeHints{DifferentHost: []VolumeID{"s"}}), NoRoom, "one directory")
	w.refuse(hinted("m", VolumeHints{SameHost: []VolumeID{"s"}}), NoRoom, "same_host")
}

// A deleted message stays deleted, and its note goes with the volume.
func TestVolumeNote_GoesWithItsVolume(t *testing.T) {
	w := newTestCluster(t)
	w.volumeExtras()
	w.status("failed", VolumeError)
	w.do(&DismissVolumeMessage{ID: "failed"})
	w.refuse(&DismissVolumeMessage{ID: "failed"}, NotFound, "Message")
	w.do(&DeleteVolume{ID: "failed"})
	if n := w.s.t.volumeNotes.Len(); n != 0 {
		t.Errorf("%d notes are left", n)
	}
}
