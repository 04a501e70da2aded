package cluster

import (
	"slices"
	"strings"
	"testing"
)

// retypable returns two nodes with the shared directory, an instance a on the first, and a free local
// volume v there.
func retypable(t *testing.T) *testCluster {
	w := sharing(t)
	w.active("a")
	w.free("v")
	return w
}

// retypeReport is what the volume's node says when it has made the copy.
func (w *testCluster) retypeReport() *ReportVolumes {
	v := w.volume("v")
	return &ReportVolumes{Node: v.File.Node, Volumes: []VolumeReport{{ID: "v", Generation: v.Generation, Retyped: v.Retype.Place}}}
}

func (w *testCluster) wantOrphans(node NodeID, want ...string) {
	w.t.Helper()
	var got []string
	for r := range w.s.View().OrphanedFiles(node) {
		got = append(got, storedBackend(r.Shared, "").Name()+":"+r.Folder())
	}
	if !slices.Equal(got, want) {
		w.t.Fatalf("node %s may remove %q, want %q", node, got, want)
	}
}

// A volume goes to the shared directory, is encrypted, and comes back. It keeps its old type and file
// until the copy is reported, and only then may the old file be removed.
func TestRetypeVolume_SwitchesWhenTheCopyIsComplete(t *testing.T) {
	w := retypable(t)
	taken := func() int64 { return w.s.View().Allocated(first).DiskGiB }
	withVolume := taken()
	for _, step := range []struct {
		kind, offered, secret, orphan string
		during, after                 int64 // GiB on the node, relative to the start
	}{
		{"shared", "", "", "local:v", 0, -1},
		{"shared-encrypted", "key", "key", "shared:v-1", -1, -1},
		{"local-encrypted", "other", "key", "shared:v-2", 0, 0},
		{"local", "", "", "local:v-3", 1, 0},
	} {
		before := w.volume("v")
		w.do(&RetypeVolume{ID: "v", Type: step.kind, Secret: []byte(step.offered)})
		if v := w.status("v", VolumeRetyping); v.Type != before.Type || v.File.Place != before.File.Place || taken() != withVolume+step.during {
			t.Fatalf("during the retype to %s, %d GiB are taken and the volume is %+v", step.kind, taken(), v)
		}
		w.wantOrphans(first)
		w.refuse(attach("v", "a"), Invalid, "retyping")
		w.do(w.retypeReport())
		w.wantOrphans(first, step.orphan)
		w.clear(first)
		v := w.status("v", VolumeAvailable)
		if v.Type != step.kind || string(v.Secret) != step.secret || v.Traits.Encrypted != (step.secret != "") ||
			v.Backend().ClusterWide() != strings.HasPrefix(step.kind, "shared") || v.MigrationStatus != migrationSucceeded || taken() != withVolume+step.after {
			t.Fatalf("after the retype to %s, %d GiB are taken and the volume is %+v", step.kind, taken(), v)
		}
	}
}

// Whatever interrupts a retype leaves the volume with its file, and the late report changes nothing.
func TestRetypeVolume_InterruptedKeepsTheOriginal(t *testing.T) {
	for name, c := range map[string]struct {
		interrupt func(v *Volume) Op
		cleaner   NodeID
	}{
		"the copy fails": {func(v *Volume) Op {
			return &ReportVolumes{Node: first, Volumes: []VolumeReport{{ID: "v", Generation: v.Generation, Error: "no space"}}}
		}, first},
		"its status is reset": {func(*Volume) Op { return &UpdateVolume{ID: "v", Status: VolumeAvailable} }, first},
		"it gets a new owner": {func(*Volume) Op { return &ReassignVolumes{From: first, To: "n2", Volumes: []VolumeID{"v"}} }, first},
		"its node is removed": {func(*Volume) Op { return &RemoveNode{ID: first, Force: true} }, "n2"},
	} {
		t.Run(name, func(t *testing.T) {
			w := sharing(t)
			w.active("a")
			w.shared("v", "a")
			w.do(&RetypeVolume{ID: "v", Type: "shared-encrypted", Secret: []byte("key")})
			if len(w.s.View().Stranded(first, []NodeID{"n2"})) != 1 {
				t.Error("the leader would not take the volume from a silent node")
			}
			late := w.retypeReport()
			w.do(c.interrupt(w.volume("v")))
			w.apply(Command{Op: late})
			v := w.status("v", VolumeAvailable)
			if v.Type != "shared" || v.Secret != nil || v.File.Place != 0 || v.Retype != nil || v.MigrationStatus != migrationFailed || v.Fault == "" {
				t.Errorf("the volume is %+v", v)
			}
			w.wantOrphans(c.cleaner, "shared:v-1")
		})
	}
}

// An attached volume is retyped only while its server is stopped. A start cancels the retype, because
// the guest would write to the original.
func TestRetypeVolume_OfAServer(t *testing.T) {
	w := retypable(t)
	w.do(attach("v", "a"))
	w.guestSays("v", "a", func(r *AttachmentReport) { r.Attached = true })
	toShared := &RetypeVolume{ID: "v", Type: "shared"}
	stop := func() {
		w.do(&SetPower{ID: "a", Request: "req", Wanted: WantOff})
		w.refuse(toShared, Invalid, "stop the server or detach the volume")
		w.says("a", PowerShutdown)
	}
	stop()
	w.do(toShared)
	late := w.retypeReport()
	w.do(&SetPower{ID: "a", Request: "req", Wanted: WantOn})
	w.do(late)
	if v := w.status("v", VolumeInUse); v.Type != "local" || v.MigrationStatus != migrationFailed {
		t.Fatalf("after a start the volume is %+v", v)
	}
	w.says("a", PowerRunning)

	stop()
	w.do(toShared)
	w.do(late) // of the first retype
	w.status("v", VolumeRetyping)
	before := w.instance("a").Generation
	w.do(w.retypeReport())
	if v := w.status("v", VolumeInUse); v.Type != "shared" || w.instance("a").Generation == before {
		t.Errorf("the volume is %+v, and the server's generation was %d and is %d", v, before, w.instance("a").Generation)
	}
}

func TestRetypeVolume_Refusals(t *testing.T) {
	w := places(t)
	w.refuse(&RetypeVolume{ID: "v", Type: "shared"}, Invalid, "does not have the directory")
	w.refuse(&RetypeVolume{ID: "v", Type: "local-encrypted"}, Invalid, "passphrase")
	w.refuse(&RetypeVolume{ID: "v", Type: "none"}, NotFound, "none")
	encrypt := &RetypeVolume{ID: "v", Type: "local-encrypted", Secret: []byte("key")}
	clone := someVolume("clone")
	clone.Volume.Source = &VolumeSource{Volume: "v"}
	w.do(clone)
	w.refuse(encrypt, Invalid, "copied")
	w.made("clone")
	w.do(&UpdateVolume{ID: "v", Metadata: &map[string]string{KeyReplicas: "2"}})
	w.refuse(encrypt, Invalid, "replica")
}

// The type that a volume is about to get is in use.
func TestRetypeVolume_KeepsItsNewTypeFromBeingDeleted(t *testing.T) {
	w := retypable(t)
	w.do(&PutVolumeType{Type: VolumeType{ID: "t", Name: "gold", Specs: map[string]string{SpecBackend: BackendShared}}})
	w.do(&RetypeVolume{ID: "v", Type: "gold"})
	w.refuse(&DeleteVolumeType{ID: "t"}, Invalid, "volumes present")
}

func TestRecordSharedDir_TheFirstOneStays(t *testing.T) {
	w := newTestCluster(t)
	if w.s.View().HasSharedDir() {
		t.Error("a new cluster has a shared directory")
	}
	w.do(&RecordSharedDir{ID: "one"})
	w.do(&RecordSharedDir{ID: "one"})
	w.refuse(&RecordSharedDir{ID: "two"}, Conflict, "one")
	if v := w.s.View(); v.SharedDirID() != "one" || !v.HasSharedDir() {
		t.Errorf("the ID is %q", v.SharedDirID())
	}
}
