package cluster

import (
	"strings"
	"testing"
	"time"
)

// fetchFar begins the first copy of the server "far" and its volume on a node.
func (w *testCluster) fetchFar(restore string, node NodeID) {
	w.t.Helper()
	server := create("far", "").Items[0]
	server.Volumes = []NewVolume{{New: &someVolume("far-data").Volume, Attachment: Attachment{ID: "first"}}}
	server.Volumes[0].New.SizeGiB = 1
	w.do(&AddStandbyMember{Standby: "sb", ID: "far", Restore: RestoreRequest{ID: restore, Backup: "far-1", By: By{User: root}},
		Server: &RestoreServerBackup{Spec: w.backup("far-1").Saved.Server.Spec, Server: server}})
	w.do(w.place("far", node))
}

func (w *testCluster) verified(id BackupID) {
	w.t.Helper()
	target, _ := w.s.View().BackupTarget("t")
	w.do(&ReportBackupVerified{ID: id, Node: target.Collector})
}

// A copy leaves only a node that is drained, and only once its backup has been read. Its volume goes with it.
func TestStandbyCopy_IsDroppedOnlyAfterItsBackupWasRead(t *testing.T) {
	w := standbyTown(t)
	drop := &DropStandbyMember{ID: "far", Leaves: first}
	w.draining(first, true)
	w.refuse(drop, Stale, "in the meantime")
	w.verified("far-1")
	w.draining(first, false)
	w.refuse(drop, Stale, "in the meantime")
	w.now = w.now.Add(2 * verifiedFor)
	w.draining(first, true)
	w.refuse(drop, Stale, "in the meantime")
	w.verified("far-1")
	w.do(drop)
	if w.instance("far").Wanted != WantDeleted || !w.volume("far-data").File.Remove {
		t.Errorf("the server is %+v, and the volume is %+v", w.instance("far"), w.volume("far-data"))
	}
}

// The standby lacks the copy of another server. The drain takes no further one until that has come.
func TestStandbyCopy_StaysWhileAnotherIsMissing(t *testing.T) {
	w := standbyTown(t)
	w.verified("far-1")
	w.draining(first, true)
	far, _ := w.s.t.backups.Get("far-1")
	other, saved, server := *far, *far.Saved, *far.Saved.Server
	server.ID, saved.Server, saved.Volumes = "other", &server, nil
	other.ID, other.Source.ID, other.Saved = "other-1", "other", &saved
	w.s.backup().putBackup(&other)
	w.do(&DescribeStandby{ID: "sb", Data: At(time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)), Saved: &SavedProject{
		ID: home, Servers: []SavedReference{{ID: "far"}, {ID: "other"}}, Volumes: []SavedReference{{ID: "far-data"}},
	}})
	if c := w.s.View().StandbyCopiesOn(first)[0]; c.Lost != "" || !strings.Contains(c.Stays, "another copy first") {
		t.Errorf("the copy is %+v", c)
	}
}

// A copy that nothing would fetch again stays on a drained node, and keeps a dead one in the cluster.
func TestStandbyCopy_TheLastOneStays(t *testing.T) {
	for why, op := range map[string]Op{
		"cannot read the target":    &DescribeStandby{ID: "sb", Fault: "It is not mounted."},
		"first site has deleted it": &DescribeStandby{ID: "sb", Data: At(time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)), Saved: &SavedProject{ID: home}},
		"has no backup":             &ReportBackupVerified{ID: "far-1", Node: first, Damage: "a chunk is missing"},
	} {
		t.Run(why, func(t *testing.T) {
			w := standbyTown(t)
			w.verified("far-1")
			w.draining(first, true)
			w.do(op)
			w.refuse(&DropStandbyMember{ID: "far", Leaves: first}, Stale, "in the meantime")
			n, _ := w.s.View().Node(first)
			copies, remains := w.s.View().StandbyCopiesOn(first), w.s.View().PlanReplacement(n).Remains
			if len(copies) != 1 || !strings.Contains(copies[0].Lost, why) || remains[0].ID != "far" || remains[1].ID != "far-data" {
				t.Errorf("the copy is %+v, and these remain: %v", copies[0], remains)
			}
		})
	}
}

// A node dies in the middle of an update, and then another during the first copy. Neither holds up the next
// copy, and what they are to delete cannot be mistaken for that.
func TestStandbyCopy_DoesNotWaitForADeadNode(t *testing.T) {
	w := standbyTown(t)
	w.enrol("n2", "192.0.2.2")
	w.enrol("n3", "192.0.2.3")
	w.importForeign("far-2", 1, 0)
	w.verified("far-2")
	w.do(&UpdateStandbyMember{ID: "far", Backup: "far-2", Volumes: []VolumeID{"far-data"}})
	w.reportUpdate(ReportStandbyUpdate{Staged: true})
	replace := func(dead, next NodeID, drops ...*DropStandbyMember) {
		t.Helper()
		epoch, place := w.instance("far").Epoch, w.volume("far-data").File.Given
		w.do(&LoseNode{Node: dead, By: operator})
		for _, drop := range drops {
			w.do(drop)
		}
		w.fetchFar("to-"+string(next), next)
		if in, v := w.instance("far"), w.volume("far-data"); in.Epoch <= epoch || v.File.Given <= place {
			t.Errorf("after the epoch %d and the place %d come %d and %d", epoch, place, in.Epoch, v.File.Given)
		}
	}
	replace(first, "n2", &DropStandbyMember{ID: "far", Leaves: first})
	replace("n2", "n3", &DropStandbyMember{ID: "far-data"}, &DropStandbyMember{ID: "far"}) // as after any failed copy
	w.do(&ReportBackupRestore{ID: "to-n3", Node: "n3", Done: true})
	sb, _ := w.s.View().Standby("sb")
	if h := w.s.View().StandbyHealth(sb, w.now); h.State != StandbyReady || w.volume("far-data").File.Node != "n3" {
		t.Errorf("the standby is %+v", h)
	}
}

func (w *testCluster) meterOfFar() Amounts {
	m, _ := lookup(&w.s.t.meters, key(UsageOfServer, "far", string(home)))
	return m.Amounts
}

// A copy uses only disks. Its CPUs count from its activation until it becomes a copy again.
func TestStatement_CountsOnlyTheDisksOfAStandby(t *testing.T) {
	w := standbyTown(t)
	isCopy := func() {
		t.Helper()
		if has, from := w.meterOfFar(), w.instance("far").LastPeriod().From; has.VCPUs+has.MemoryMiB != 0 || len(has.Disks) == 0 || from != 0 {
			t.Errorf("the copy has %+v, and Nova counts it from %d", has, from)
		}
	}
	isCopy()
	w.do(&ActivateStandby{ID: "sb"})
	release := w.releaseFar()
	w.do(release)
	activated := w.now
	if w.meterOfFar().VCPUs == 0 || w.instance("far").LastPeriod().From != activated {
		t.Errorf("the activated server has %+v", w.meterOfFar())
	}
	w.do(&ReportStandby{ID: "sb", Activation: release.Activation, Ended: true})
	w.says("far", PowerRunning)
	w.importForeign("taken", 1, 2)
	w.says("far", PowerShutdown)
	w.do(&PutStandby{ID: "new", Project: home, Target: "t", MaxAge: time.Hour, Overwrite: true})
	w.do(w.startBackup(w.creating("far").ID))
	w.do(holdOwn("far", "taken"))
	w.do(&UpdateStandbyMember{ID: "far", Backup: "taken"})
	w.reportUpdate(ReportStandbyUpdate{Staged: true})
	isCopy()
	if periods := collect(w.s.View().ServerPeriods("")); len(periods) != 1 || periods[0].From != activated || periods[0].To != w.now {
		t.Errorf("the periods are %+v", periods)
	}
}

// The backups on a read-only target stop counting with the upgrade, and count once the target is adopted.
func TestStatement_LeavesOutTheBackupsOfAnotherSite(t *testing.T) {
	w := lastReleaseCluster(t)
	w.knows(first, commandSet19)
	target := someBackupTarget("t")
	target.Target.ReadOnly = true
	w.do(target)
	w.do(&ImportBackup{Target: "t", Backup: Backup{
		ID: "b", Kind: BackupOfVolume, Project: home, Source: BackupSource{ID: "v"}, SizeGiB: 1, Times: BackupTimes{Data: w.now},
		Stored: StoredBackup{Manifest: "b", Project: home, Disks: []BackupDisk{{"v", gib}}},
		Saved:  &BackupContents{Cluster: "other", Volumes: []SavedVolume{{ID: "v", SizeGiB: 1}}},
	}})
	before := w.s.t.meters.Len()
	w.knows(first, CommandSet20)
	upgraded := w.s.t.meters.Len()
	w.do(&UpdateBackupTarget{ID: "t", Writable: true})
	if adopted := w.s.t.meters.Len(); before != 1 || upgraded != 0 || adopted != 1 {
		t.Errorf("there are %d, %d and %d meters", before, upgraded, adopted)
	}
}
