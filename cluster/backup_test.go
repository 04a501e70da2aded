package cluster

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"
)

func someBackupTarget(id string) *CreateBackupTarget {
	return &CreateBackupTarget{Target: BackupTarget{
		ID: id, Name: "name-" + id, Dir: "/srv/" + id, RecoveryKey: "secret-" + id, Repository: "repository-" + id, Home: first,
	}}
}

func (w *testCluster) backup(id BackupID) *Backup {
	w.t.Helper()
	b, ok := w.s.View().Backup(id)
	if !ok {
		w.t.Fatalf("backup %s is missing", id)
	}
	return b
}

// startBackup begins an attempt as the assigned node, and returns the report that would complete it.
func (w *testCluster) startBackup(id BackupID) *ReportBackup {
	w.t.Helper()
	run := w.backup(id).Run
	manifest := string(id) + "-" + letter(run.Attempts)
	w.do(&StartBackup{ID: id, Node: run.Node, Attempts: run.Attempts, Manifest: manifest})
	done := &ReportBackup{ID: id, Manifest: manifest, Done: true, Progress: BackupProgress{UploadedBytes: 10}}
	for _, d := range w.s.View().PlanBackup(w.backup(id)).Disks {
		done.Disks = append(done.Disks, BackupDisk{d.Name, d.Bytes})
	}
	return done
}

// takeBackup creates a backup and completes it.
func (w *testCluster) takeBackup(o *CreateBackup) *Backup {
	w.t.Helper()
	w.do(o)
	w.do(w.startBackup(o.ID))
	return w.backup(o.ID)
}

func (w *testCluster) fillBackupTables() {
	w.do(someBackupTarget("t"))
	w.do(&CreateBackup{ID: "b", Cluster: true})
	w.do(&ReportBackup{ID: "b", Manifest: w.startBackup("b").Manifest, Error: "no answer", Retry: true})
	w.do(w.startBackup("b"))
	w.do(&UpdateBackupTarget{ID: "t", Policy: &BackupTargetPolicy{KeepDeleted: Day}})
	w.takeBackup(&CreateBackup{ID: "deleted", Cluster: true})
	w.do(&DeleteBackup{ID: "deleted"})
}

// A running server with a volume is backed up and then deleted. The backup describes it, and the
// description survives the trip through JSON.
func TestBackup_OfAServerOutlivesIt(t *testing.T) {
	w := newTestCluster(t)
	w.active("a")
	w.has("v")
	w.refuse(&CreateBackup{ID: "b", Server: "a"}, Conflict, "no backup target")
	w.do(someBackupTarget("t"))
	w.takeBackup(&CreateBackup{ID: "b", Server: "a", Name: "nightly"})
	w.do(&DeleteInstance{ID: "a"})
	w.gone("a", first)

	b := w.backup("b")
	if _, ok := b.Disk("v"); !ok || b.Status != BackupAvailable || len(b.Stored.Disks) != 2 || b.Run.Progress.Percent != 100 {
		t.Fatalf("the backup is %+v", b)
	}
	data, err := EncodeBackupDescription(b)
	if err != nil {
		t.Fatal(err)
	}
	read, err := DecodeBackupDescription(data)
	if err != nil {
		t.Fatal(err)
	}
	server, volume := read.Saved.Server, read.Saved.Volumes[0]
	if port := server.Ports[0]; port.Network.Name == "" || port.Addresses[0].CIDR == "" || server.Spec.Flavor.VCPUs == 0 {
		t.Errorf("the server is described as %+v", server)
	}
	if read.Name != "nightly" || volume.Attachment.Device != "/dev/vdb" || volume.Type.Name != DefaultVolumeType {
		t.Errorf("the description is %s", data)
	}
}

// withBackups returns a cluster with the running server a, the detached volume v and the target t.
func withBackups(t *testing.T) *testCluster {
	w := sharing(t)
	w.active("a")
	w.free("v")
	w.do(someBackupTarget("t"))
	return w
}

func (w *testCluster) wantBackup(id BackupID, status BackupStatus, fault string) *Backup {
	w.t.Helper()
	b := w.backup(id)
	if b.Status != status || !strings.Contains(b.Fault, fault) {
		w.t.Fatalf("backup %s is %s (%q), want %s (%q)", id, b.Status, b.Fault, status, fault)
	}
	return b
}

// The first target is the default, and the oldest takes over from a deleted one. Secrets stay out of
// formatted text, and a forced removal forgets the backups.
func TestBackupTarget_LivesFromCreateToDelete(t *testing.T) {
	w := withBackups(t)
	twin := someBackupTarget("u")
	twin.Target.Repository = "repository-t"
	w.refuse(twin, Conflict, "has this repository already")
	w.refuse(&UpdateBackupTarget{ID: "t", Dir: "relative"}, Invalid, "absolute")
	w.do(someBackupTarget("u"))
	w.refuse(&UpdateBackupTarget{ID: "u", Name: "name-t"}, Conflict, "exists already")
	w.do(&UpdateBackupTarget{ID: "u", Default: true, S3: &BackupS3{URL: "https://s3.example/b", SecretKey: "secret-s3"}})
	if b := w.takeBackup(&CreateBackup{ID: "b", Volume: "v"}); b.Target != "u" {
		t.Errorf("the backup went to %s", b.Target)
	}

	target, _ := w.s.View().BackupTarget("name-u")
	var text bytes.Buffer
	slog.New(slog.NewJSONHandler(&text, nil)).Info(fmt.Sprintf("%v %+v", target, *target), "target", target)
	if strings.Contains(text.String(), "secret") {
		t.Errorf("a secret was printed: %s", &text)
	}

	w.refuse(&DeleteBackupTarget{ID: "u"}, Conflict, "has 1 backups")
	w.do(&DeleteBackupTarget{ID: "u", Force: true})
	view := w.s.View()
	if next, ok := view.BackupTarget(""); !ok || next.ID != "t" || view.BackupUsage(home) != (BackupTotal{}) {
		t.Errorf("the default is %v, and the usage %+v", next, view.BackupUsage(home))
	}
	w.knows("n2", commandSet14-1)
	w.refuse(someBackupTarget("x"), Conflict, "upgraded")
	w.refuse(&CreateBackup{ID: "c", Cluster: true}, Conflict, "upgraded")
}

// Each operation proceeds during a backup, and the report of the attempt that it disturbed is refused.
func TestBackup_AnOperationEndsTheAttempt(t *testing.T) {
	for name, c := range map[string]struct {
		backup CreateBackup
		do     func(*testCluster)
		fault  string // empty: it is tried again
	}{
		"attach and detach": {CreateBackup{Volume: "v"}, func(w *testCluster) {
			w.do(attach("v", "a"))
			w.guestSays("v", "a", func(r *AttachmentReport) { r.Attached = true })
			w.do(&DetachVolume{Volume: "v", Instance: "a"})
			w.guestSays("v", "a", func(r *AttachmentReport) { r.Detached = true })
		}, ""},
		"extend": {CreateBackup{Volume: "v"}, func(w *testCluster) { w.do(&ExtendVolume{ID: "v", SizeGiB: 2}); w.made("v") }, ""},
		"reimage": {CreateBackup{Volume: "v"}, func(w *testCluster) {
			w.do(&ReimageVolume{ID: "v", Image: disk})
			w.do(&ReportVolumes{Node: first, Volumes: []VolumeReport{{ID: "v", Generation: w.volume("v").Generation, SizeGiB: 1, Edition: 1}}})
		}, ""},
		"move":                 {CreateBackup{Volume: "v"}, func(w *testCluster) { w.do(&MoveVolume{ID: "v", Node: "n2"}); w.came("v") }, ""},
		"attach to the server": {CreateBackup{Server: "a"}, func(w *testCluster) { w.has("w") }, ""},
		"power off":            {CreateBackup{Server: "a"}, func(w *testCluster) { w.says("a", PowerShutdown) }, ""},
		"delete the volume":    {CreateBackup{Volume: "v"}, func(w *testCluster) { w.do(&DeleteVolume{ID: "v"}) }, "deleted"},
		"delete the server":    {CreateBackup{Server: "a"}, func(w *testCluster) { w.do(&DeleteInstance{ID: "a"}) }, "deleted"},
		"remove the node":      {CreateBackup{Volume: "v"}, func(w *testCluster) { w.do(&RemoveNode{ID: first, Force: true}) }, "volume v is lost"},
	} {
		t.Run(name, func(t *testing.T) {
			w := withBackups(t)
			c.backup.ID = "b"
			w.do(&c.backup)
			done := w.startBackup("b")
			c.do(w)
			w.refuse(done, Stale, "changed")
			if !w.s.View().ManifestAbandoned("t", done.Manifest) {
				t.Error("the manifest is not abandoned")
			}
			if c.fault != "" {
				w.wantBackup("b", BackupError, c.fault)
				return
			}
			again := w.startBackup("b")
			w.refuse(done, Stale, "changed")
			w.do(again)
			if b := w.wantBackup("b", BackupAvailable, ""); b.Stored.Manifest != again.Manifest {
				t.Errorf("the backup has manifest %s", b.Stored.Manifest)
			}
		})
	}
}

// A backup waits for a migration and then goes to the server's new node. Unrelated changes do not
// disturb it, and it fails after its last attempt.
func TestBackup_FollowsItsServerAndFailsInTheEnd(t *testing.T) {
	w := withBackups(t)
	w.do(&CreateBackup{ID: "b", Server: "a"})
	done := w.startBackup("b")
	w.reports("a", power(PowerRunning))
	w.do(&ReportBackup{ID: "b", Manifest: done.Manifest, Progress: BackupProgress{Percent: 50}})
	w.goes(OpMigrate)
	if run := w.backup("b").Run; run.Node != "" || run.Manifest != "" || !strings.Contains(run.Waiting, "in progress") {
		t.Fatalf("during the migration the run is %+v", run)
	}
	w.steps(AdvanceOperation{Done: true})
	w.says("a", PowerRunning)
	if run := w.backup("b").Run; run.Node != "n2" {
		t.Fatalf("after the migration the run is %+v, and the server's operation %+v", run, w.instance("a").Op)
	}
	for range MaxBackupAttempts - 1 {
		w.do(&ReportBackup{ID: "b", Manifest: w.startBackup("b").Manifest, Error: "the disk cannot be read", Retry: true})
	}
	w.wantBackup("b", BackupError, "failed 5 times. The last time, the disk cannot be read.")
	if events := w.eventsAfter("", 0); strings.Count(events, "backup.failed") != 1 {
		t.Errorf("the events are:\n%s", events)
	}
}

// The node of two backups falls silent. Another node can read the shared volume, but not the local one.
func TestExpireBackup_MovesOnlyWhatAnotherNodeCanRead(t *testing.T) {
	w := withBackups(t)
	w.shared("s", "a")
	for _, id := range []BackupID{"v", "s"} {
		w.do(&CreateBackup{ID: id, Volume: VolumeID(id)})
		done := w.startBackup(id)
		w.do(&ExpireBackup{ID: id, Node: first, Since: w.backup(id).Run.Since})
		w.refuse(done, Stale, "changed")
	}
	w.wantBackup("v", BackupError, "does not answer")
	if run := w.wantBackup("s", BackupCreating, "").Run; run.Node != "n2" {
		t.Errorf("the run is %+v", run)
	}
}

// A volume without a file, a snapshot and an offloaded server are read without a guest.
func TestPlanBackup_FindsDataThatIsInNoVolumeFile(t *testing.T) {
	w := withBackups(t)
	plan := func(o CreateBackup) BackupPlan {
		w.do(&o)
		return w.s.View().PlanBackup(w.backup(o.ID))
	}
	w.do(someVolume("empty"))
	if p := plan(CreateBackup{ID: "1", Volume: "empty"}); p.Node != first || !p.Disks[0].Empty {
		t.Errorf("the plan of an empty volume is %+v", p)
	}
	w.do(&CreateVolumeSnapshot{Snapshot: VolumeSnapshot{ID: "snap", Project: home, User: root, Volume: "v"}})
	w.refuse(&CreateBackup{ID: "2", Volume: "v", Snapshot: "snap"}, Invalid, "must be available")
	w.copied("snap", "")
	if p := plan(CreateBackup{ID: "2", Volume: "v", Snapshot: "snap"}); p.Node != first || p.Disks[0].Snapshot == nil {
		t.Errorf("the plan of a snapshot is %+v", p)
	}
	view := w.s.View()
	snapshot, _ := view.Snapshot("snap")
	if view.ShownSnapshotStatus(snapshot) != SnapshotBackingUp || view.ShownVolumeStatus(w.volume("v")) != VolumeAvailable ||
		view.ShownVolumeStatus(w.volume("empty")) != VolumeBackingUp {
		t.Error("the status backing-up is not shown for exactly the snapshot and the empty volume")
	}
	w.do(&BeginCapture{ID: "a", By: operator, Operation: "o1", What: OpShelve, Image: anImage("i1", nil)})
	w.says("a", PowerShutdown)
	w.complete("a")
	if p := plan(CreateBackup{ID: "3", Server: "a"}); p.Node != first || p.Instance != "" || p.Disks[0].Image.Image != "i1" {
		t.Errorf("the plan of an offloaded server is %+v", p)
	}
}

// Cinder's rules for in-use volumes, incremental backups, quotas, deletion and resets hold.
func TestBackup_FollowsCindersRules(t *testing.T) {
	w := withBackups(t)
	w.has("used")
	w.refuse(&CreateBackup{ID: "x", Volume: "used"}, Invalid, "force flag")
	w.refuse(&CreateBackup{ID: "x", Volume: "v", Server: "a"}, Invalid, "exactly one source")
	w.refuse(&CreateBackup{ID: "x", Volume: "v", Incremental: true}, Invalid, "No backups available")
	w.takeBackup(&CreateBackup{ID: "full", Volume: "v"})
	if b := w.takeBackup(&CreateBackup{ID: "next", Volume: "v", Incremental: true}); b.Cinder.Parent != "full" {
		t.Errorf("the parent is %q", b.Cinder.Parent)
	}
	w.limit(QuotaBackups, 2)
	w.refuse(&CreateBackup{ID: "x", Volume: "v"}, OverQuota, "BackupLimitExceeded")
	w.limit(QuotaBackupGigabytes, 2)
	w.refuse(&CreateBackup{ID: "x", Volume: "v"}, OverQuota, "2G has been consumed")
	w.do(&CreateBackup{ID: "scheduled", Volume: "v", Schedule: "daily"})

	w.refuse(&UpdateBackup{ID: "scheduled", Status: BackupAvailable}, Invalid, "incomplete")
	w.refuse(&DeleteBackup{ID: "scheduled"}, Invalid, "available or error")
	done := w.startBackup("scheduled")
	w.do(&DeleteBackup{ID: "scheduled", Force: true})
	w.refuse(done, NotFound, "could not be found")

	w.refuse(&DeleteBackup{ID: "full"}, Invalid, "Incremental backups exist")
	w.do(&DeleteBackup{ID: "next"})
	w.refuse(&UpdateBackup{ID: "next", Status: BackupAvailable}, Invalid, "being deleted")
	w.do(&DeleteBackup{ID: "full"})
	w.do(&ReportBackupDeleted{ID: "next"})
	w.do(&ReportBackupDeleted{ID: "full", Error: "no answer"})
	w.wantBackup("full", BackupError, "no answer")
	if used := w.s.View().BackupUsage(home); used != (BackupTotal{1, 1}) {
		t.Errorf("the usage is %+v", used)
	}
}

// Backups share chunks, so after damage none is a parent until it has been verified.
func TestBackupParent_ExcludesWhatMayBeDamaged(t *testing.T) {
	w := withBackups(t)
	parents := func() []*Backup {
		w.now = w.now.Add(time.Second)
		if b, ok := w.s.View().BackupParent(&Backup{Target: "t", Project: home, Source: BackupSource{ID: "v"}}); ok {
			return []*Backup{b}
		}
		return nil
	}
	for _, id := range []BackupID{"1", "2"} {
		w.takeBackup(&CreateBackup{ID: id, Volume: "v"})
		if p := parents(); len(p) != 1 || p[0].ID != id {
			t.Fatalf("after backup %s the parents are %+v", id, p)
		}
	}
	w.refuse(&ReportBackupVerified{ID: "2", Node: "n2", Damage: "x"}, Stale, "another collector")
	w.do(&ReportBackupVerified{ID: "2", Node: first, Damage: "a chunk is missing"})
	w.wantBackup("2", BackupError, "a chunk is missing")
	if p := parents(); len(p) != 0 || w.s.View().DamagedBackups() != 1 {
		t.Fatalf("after the damage the parents are %+v", p)
	}
	w.do(&ReportBackupVerified{ID: "1", Node: first})
	if p := parents(); len(p) != 1 || p[0].ID != "1" {
		t.Fatalf("after the verification the parents are %+v", p)
	}
	w.do(&ReportBackupVerified{ID: "2", Node: first})
	w.wantBackup("2", BackupAvailable, "")
}

func TestBackups_ArePagedNewestFirst(t *testing.T) {
	w := withBackups(t)
	for _, o := range []CreateBackup{{ID: "1", Volume: "v"}, {ID: "2", Server: "a"}, {ID: "3", Cluster: true}, {ID: "4", Volume: "v"}} {
		w.now = w.now.Add(time.Second)
		w.do(&o)
	}
	for want, q := range map[string]BackupQuery{
		"4321": {}, "421": {Project: home}, "41": {Kind: BackupOfVolume}, "21": {After: w.backup("3")},
		"1": {Source: "v", After: w.backup("4")}, "": {Project: "other", Source: "v"}, "3": {Target: "t", Kind: BackupOfCluster},
	} {
		got := ""
		for b := range w.s.View().Backups(q) {
			got += string(b.ID)
		}
		if got != want {
			t.Errorf("%+v selects %q, want %q", q, got, want)
		}
	}
}

// The backup that holds a cluster's state is unfinished in that state. After a restore, its manifest
// must not count as abandoned.
func TestRestoreCluster_KeepsTheManifestsOfUnfinishedBackups(t *testing.T) {
	w := withBackups(t)
	w.takeBackup(&CreateBackup{ID: "done", Volume: "v"})
	w.do(&CreateBackup{ID: "b", Cluster: true})
	running := w.startBackup("b")
	w.restored()
	view := w.s.View()
	target, _ := view.BackupTarget("t")
	if _, kept := view.Backup("b"); kept || view.ManifestAbandoned("t", running.Manifest) || target.Collector != "" {
		t.Errorf("the backup is kept: %t; the collector is %q", kept, target.Collector)
	}
	w.wantBackup("done", BackupAvailable, "")
}

func FuzzDecodeBackupDescription(f *testing.F) {
	f.Add([]byte(`{"version":1,"backup":{"id":"b","kind":"volume","saved":{"volumes":[{"id":"v"}]}}}`))
	f.Add([]byte(`{"version":1,"backup":{"id":"b","kind":"server","saved":{}}}`))
	f.Add([]byte(`{"version":2,"backup":7}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		b, err := DecodeBackupDescription(data)
		if err != nil {
			if CodeOf(err) != Invalid {
				t.Fatalf("the error has no code: %v", err)
			}
			return
		}
		if b.Kind == BackupOfServer && b.Saved.Server == nil {
			t.Fatal("a backup of a server describes none")
		}
		if _, err := EncodeBackupDescription(b); err != nil {
			t.Fatal(err)
		}
	})
}
