package lead

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// withStandby has the copy of a server with a volume of 60 GiB on the first node.
func withStandby(t *testing.T) *book {
	b := newBook(t)
	spec := cluster.Spec{Name: "far", Hostname: "far", Flavor: cluster.Flavor{ID: "1", Name: "tiny", VCPUs: 1, MemoryMiB: 64, DiskGiB: 1}}
	b.must(&cluster.CreateBackupTarget{Target: cluster.BackupTarget{ID: "t", Name: "t", Dir: "/t", RecoveryKey: "k", Repository: "r", Home: soleNode, ReadOnly: true}})
	b.must(&cluster.PutStandby{ID: "sb", Project: "p1", Target: "t", MaxAge: time.Hour})
	b.must(&cluster.ImportBackup{Target: "t", Backup: cluster.Backup{
		ID: "b", Kind: cluster.BackupOfServer, Project: "p1", Source: cluster.BackupSource{ID: "far"}, Times: cluster.BackupTimes{Data: b.View().Time()},
		Stored: cluster.StoredBackup{Manifest: "b", Project: "p1", Disks: []cluster.BackupDisk{{Name: cluster.RootDiskID, Bytes: 1 << 30}, {Name: "data", Bytes: 60 << 30}}},
		Saved: &cluster.BackupContents{
			Cluster: "other", Server: &cluster.SavedServer{ID: "far", Spec: spec},
			Volumes: []cluster.SavedVolume{{ID: "data", SizeGiB: 60, Attachment: &cluster.Attachment{ID: "a", Instance: "far"}}},
		},
	}})
	volume := cluster.NewVolume{New: &cluster.Volume{ID: "data", Project: "p1", User: "u1", SizeGiB: 60, Type: "local"}, Attachment: cluster.Attachment{ID: "a"}}
	b.must(&cluster.AddStandbyMember{
		Standby: "sb", ID: "far", Restore: cluster.RestoreRequest{ID: "fill", Backup: "b", By: cluster.By{User: "u1"}},
		Server: &cluster.RestoreServerBackup{Spec: spec, Server: cluster.NewInstance{Name: "far", Hostname: "far", Volumes: []cluster.NewVolume{volume}}},
	})
	in := b.instance("far")
	b.must(&cluster.PlaceInstance{ID: in.ID, Node: soleNode, Generation: in.Generation, Epoch: in.Epoch})
	b.must(&cluster.ReportBackupRestore{ID: "fill", Node: soleNode, Done: true})
	return b
}

// The copy stays on a drained node until another has space for its volume too, and its backup has been read.
func TestDrain_DropsAStandbysCopyOnceItCanBeFetchedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := withStandby(t)
		b.enrolIn("b", "nova", 8)
		n, _ := b.View().Node("b")
		small := n.Clone()
		small.Capacity.DiskGiB = 50
		b.must(&cluster.UpdateNode{Node: *small})
		if got := b.planned(cluster.DrainOptions{}); !slices.Equal(got, []string{"server>!no_capacity", "volume>!"}) {
			t.Errorf("the plan is %q", got)
		}
		b.setDraining(soleNode, true)
		want := func(verifying, dropped bool) {
			t.Helper()
			b.lead(time.Minute, nil)
			backup, _ := b.View().Backup("b")
			if in := b.instance("far"); backup.Stored.VerifyRequested != verifying || (in.Wanted == cluster.WantDeleted) != dropped {
				t.Fatalf("the copy is %s, and its backup is %+v", in.Wanted, backup.Stored)
			}
		}
		want(false, false)
		b.enrolIn("c", "nova", 8)
		b.setDraining("c", false)
		if got := b.planned(cluster.DrainOptions{}); !slices.Equal(got, []string{"server>c!", "volume>c!"}) {
			t.Errorf("the plan is %q", got)
		}
		want(true, false)
		target, _ := b.View().BackupTarget("t")
		b.must(&cluster.ReportBackupVerified{ID: "b", Node: target.Collector})
		want(false, true)
	})
}
