package cluster

import "testing"

// A backup and a snapshot of a server with its own root disk become servers in Ceph. The root disk is
// then a volume, which the restore writes in place of an own disk.
func TestRestoreServer_RootDiskBecomesAVolumeInAnotherPool(t *testing.T) {
	for _, source := range []BackupID{"b", "s"} {
		w := backedUpServer(t)
		w.takeServerSnapshot("a", "s")
		w.cephPool("fast", first)
		o := w.restoreAsNew()
		o.Restore.Backup, o.Server.Volumes[0].New.Type = source, "fast"
		o.Root = &NewVolume{New: &poolVolume("boot", "fast").Volume, Attachment: Attachment{ID: "new-boot"}}
		if source == "s" {
			w.do(&CloneServer{As: *o})
		} else {
			w.do(o)
		}
		in, v := w.instance("new"), w.status("boot", VolumeRestoring)
		if a := v.Attachments[0]; !a.Boot || !a.FlavorRoot || !a.DeleteOnTermination || v.SizeGiB != in.Spec.Flavor.DiskGiB {
			t.Errorf("the root volume is %+v", v)
		}
		if !in.Spec.Boot.Volume || len(in.Images) != 0 || in.Resources().DiskGiB != 0 {
			t.Errorf("the server boots with %+v and %v", in.Spec.Boot, in.Images)
		}
		r, _ := w.s.View().BackupRestore("r")
		if own := r.RestoredDisks(in, w.backup("b")); len(own) != 0 || len(r.Volumes) != 2 || r.Volumes[0].Disk != RootDiskID {
			t.Errorf("the restore writes %v and %+v", own, r.Volumes)
		}
	}
}
