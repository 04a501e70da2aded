package cluster

import "testing"

// A volume cannot be used while it is imported, and its import accepts only its own source.
func TestImportVolume_KeepsAPartialVolumeFromUse(t *testing.T) {
	w := backedUpServer(t)
	w.do(someVolume("new"))
	w.refuse(&ImportVolume{ID: "v", Node: first, Import: VolumeImport{Source: "s"}}, Invalid, "new, empty volume")
	w.do(&ImportVolume{ID: "new", Node: first, Import: VolumeImport{Source: "s"}})
	v := w.volume("new")
	w.do(&ReportVolumes{Node: first, Volumes: []VolumeReport{{ID: "new", Generation: v.Generation, SizeGiB: v.SizeGiB}}})
	w.do(&ImportVolume{ID: "new", Import: VolumeImport{Source: "s", Written: 512}})
	w.do(&ImportVolume{ID: "new", Import: VolumeImport{Source: "s"}})
	if v := w.volume("new"); v.Status != VolumeImporting || v.Import.Written != 512 {
		t.Fatalf("the volume is %s with %+v", v.Status, v.Import)
	}
	attach := &AttachVolume{Volume: "new", Attachment: Attachment{ID: "x", Instance: "a"}}
	w.refuse(attach, Invalid, "")
	w.refuse(&CreateVolumeSnapshot{Snapshot: VolumeSnapshot{ID: "n", Volume: "new", Project: home, User: v.User}, Force: true}, Invalid, "status")
	w.refuse(&UpdateVolume{ID: "new", Status: VolumeAvailable}, Invalid, "only a part of its data")
	w.refuse(&ImportVolume{ID: "new", Import: VolumeImport{Source: "other", Done: true}}, Conflict, "another source")
	w.do(&ImportVolume{ID: "new", Import: VolumeImport{Source: "s", Done: true}})
	w.do(attach)
}

// A failed import keeps its offset, so it would continue on top of an image or a restored backup.
func TestImportVolume_FailedVolumeGetsNoOtherContent(t *testing.T) {
	w := backedUpServer(t)
	w.do(someVolume("new"))
	w.do(&ImportVolume{ID: "new", Node: first, Import: VolumeImport{Source: "s"}})
	w.do(&UpdateVolume{ID: "new", Status: VolumeError})
	w.refuse(&RestoreVolumeBackup{Restore: restoreOf("b"), Volume: "new"}, Invalid, "has not ended")
	w.refuse(&ReimageVolume{ID: "new", Image: "img"}, Invalid, "has not ended")
}
