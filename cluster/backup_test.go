package cluster

import "testing"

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
