package clusterapi_test

import (
	"crypto/x509"
	"encoding/json"
	"iter"
	"maps"
	"math/big"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

const dataID = cluster.VolumeID("8f14e45f-ceea-467f-a0e6-f1d2c3b4a590")

// newProtectedServer returns a cluster with a nightly schedule, and a running server without a backup.
func newProtectedServer(t *testing.T) *api {
	a := newAPI(t)
	a.threeHosts()
	a.fates = map[cluster.InstanceID]cluster.NodeID{webID: "host2"}
	a.instance(webID, a.Node.ID, &cluster.Explanation{Node: a.Node.ID})
	a.reportRunning(webID)
	a.protect("root", 200, `"dir":"/nas","skip":["state"]`)
	return a
}

// attachData gives the server a local volume.
func (a *api) attachData() { a.attachVolume(dataID, "data") }

func (a *api) attachVolume(id cluster.VolumeID, name string) {
	a.t.Helper()
	a.Must(&cluster.CreateVolume{Volume: cluster.Volume{ID: id, Name: name, Project: a.Projs["demo"], User: a.Users["demo"], SizeGiB: 1, Type: "local"}})
	a.Must(&cluster.AttachVolume{Volume: id, Attachment: cluster.Attachment{ID: cluster.AttachmentID(name), Instance: webID}})
	v, _ := a.Local().Volume(id)
	a.Must(&cluster.ReportVolumes{Node: a.Node.ID, Volumes: []cluster.VolumeReport{{ID: id, Generation: v.Generation, SizeGiB: 1}},
		Attachments: []cluster.AttachmentReport{{Volume: id, Instance: webID, Epoch: 1, Attached: true}}})
}

// codes checks the codes of a member's findings, and returns the whole answer.
func (a *api) codes(want string) clusterapi.Status {
	a.t.Helper()
	var res struct{ Status clusterapi.Status }
	if err := json.Unmarshal([]byte(a.as("demo", 200, "GET /status", "")), &res); err != nil {
		a.t.Fatal(err)
	}
	var got []string
	for _, c := range res.Status.Checks {
		if c.Level != "ok" && c.Code != "no_failover" {
			got = append(got, c.Code)
		}
	}
	if strings.Join(got, " ") != want {
		a.t.Fatalf("the findings are %q, want %q: %+v", got, want, res.Status)
	}
	return res.Status
}

func (a *api) wantLosses(s clusterapi.Status, host, all string) {
	a.t.Helper()
	if web := s.Servers[0]; web.HostLoss.Outcome != host || web.ClusterLoss.Outcome != all || (web.LastBackup != nil) != (all == "restore") {
		a.t.Fatalf("the server is %+v, want the losses %s and %s", web, host, all)
	}
}

// A volume is attached after the last backup, then saved, and then left out of the schedule.
func TestStatus_AServerIsAsProtectedAsItsLeastProtectedDisk(t *testing.T) {
	a := newProtectedServer(t)
	a.runSchedule("nightly", "1")
	a.endBackups("")
	a.wantLosses(a.codes(""), "restore", "restore")

	a.attachData()
	s := a.codes("has_unsaved_volume")
	if a.wantLosses(s, "partial", "partial"); s.HostLoss != "1 server would lose a disk that has no backup." || s.ClusterLoss != s.HostLoss {
		t.Errorf("the status is %+v", s)
	}
	a.saysAs("demo", 200, "GET /backup-coverage", "", `"missing":1`)
	a.saysAs("demo", 200, "GET /status", "", "A volume is in no backup yet on the server ")

	a.runSchedule("nightly", "2")
	a.endBackups("")
	both, _ := a.Local().Backup("nightly2")
	a.wantLosses(a.codes(""), "restore", "restore")

	a.as("admin", 200, "PATCH /backup-schedules/nightly", `{"backup_schedule":{"exclude":["`+string(dataID)+`"]}}`)
	a.runSchedule("nightly", "3")
	a.endBackups("")
	s = a.codes("has_excluded_volume")
	if web := s.Servers[0]; !web.HostLoss.Since.Equal(both.DataTime().Std()) || !web.Disks[0].LastBackup.After(*web.LastBackup) {
		t.Errorf("the server is %+v, but the volume's last backup is from %v", web, both.DataTime().Std())
	}
	a.Must(&cluster.DeleteBackup{ID: both.ID})
	a.wantLosses(a.codes("has_excluded_volume"), "partial", "partial")
	a.members[a.Node.ID] = clusterapi.Member{Voter: true}
	a.saysAs("demo", 200, "GET /incidents", "", `"loss":{"outcome":"partial"`)
	a.members[a.Node.ID] = clusterapi.Member{Voter: true, Up: true}

	a.Must(&cluster.UpdateVolume{ID: dataID, Metadata: &map[string]string{cluster.KeyDisposable: "true"}})
	a.wantLosses(a.codes(""), "restore", "restore")
}

func TestStatus_ABackupOfOneVolumeDoesNotCountForAnother(t *testing.T) {
	a := newProtectedServer(t)
	a.attachData()
	a.runSchedule("nightly", "1")
	a.endBackups("")
	a.attachVolume("c9f0f895-fb98-4b91-8f3a-0d4e2a7c6b11", "logs")
	a.wantLosses(a.codes("has_unsaved_volume"), "partial", "partial")
}

// A volume that no server has gets a row, and is a problem once its host is removed. So is the host's server.
func TestStatus_JudgesDetachedVolumesAndLostData(t *testing.T) {
	a := newProtectedServer(t)
	a.attachData()
	a.Must(&cluster.DetachVolume{Volume: dataID, Instance: webID})
	a.Must(&cluster.ReportVolumes{Node: a.Node.ID, Attachments: []cluster.AttachmentReport{{Volume: dataID, Instance: webID, Epoch: 1, Detached: true}}})
	s := a.codes("no_backup volume_no_backup")
	if s.VolumeTotal != 1 || s.Volumes[0].HostLoss.Outcome != "lost" || !strings.HasSuffix(s.HostLoss, "1 detached volume would be lost.") {
		t.Fatalf("the status is %+v", s)
	}
	a.Must(&cluster.CreateBackup{ID: "of-data", Volume: dataID, User: a.Users["demo"]})
	a.endBackups("")
	if s = a.codes("no_backup"); s.Volumes[0].HostLoss.Outcome != "restore" || !s.OK {
		t.Fatalf("the status is %+v", s)
	}
	if other := a.status("other", ""); other.VolumeTotal != 0 {
		t.Errorf("another project gets %+v", other)
	}
	a.Must(&cluster.RemoveNode{ID: a.Node.ID, Force: true, Copies: true, Writers: true})
	if s = a.codes("disks_lost volume_lost"); s.OK || s.Volumes[0].Condition != "lost" {
		t.Errorf("the status is %+v", s)
	}
}

// A backup is damaged, and its copy on a second target has never been read. The records come in either order.
func TestStatus_ACopyDoesNotHideADamagedBackup(t *testing.T) {
	for _, copies := range []string{"a-copies", "z-copies"} {
		a := newProtectedServer(t)
		first, _ := a.Local().BackupTarget("")
		a.Must(&cluster.CreateBackupTarget{Target: cluster.BackupTarget{ID: "far", Name: "far", Dir: "/far", RecoveryKey: first.RecoveryKey, Repository: "far", Home: a.Node.ID}})
		a.Must(&cluster.PutBackupSchedule{Schedule: cluster.BackupSchedule{
			ID: copies, Name: copies, Target: "far", Of: cluster.ScheduledSources{Target: first.ID}, Calendar: "daily", Managed: true,
		}})
		a.runSchedule("nightly", "1")
		original := a.endBackups("")
		a.runSchedule(copies, "1")
		b, _ := a.Local().Backup(cluster.BackupID(copies + "1"))
		saved, _ := a.Local().Backup(original)
		a.Must(&cluster.StartBackup{ID: b.ID, Node: b.Run.Node, Manifest: string(b.ID)})
		a.Must(&cluster.ReportBackup{ID: b.ID, Manifest: string(b.ID), Done: true, Disks: saved.Stored.Disks})
		a.codes("")

		a.Must(&cluster.ReportBackupVerified{ID: original, Node: first.Collector, Damage: "a chunk is missing"})
		a.wantLosses(a.codes("backup_damaged"), "restore", "restore")
		a.saysAs("admin", 200, "GET /status", "", "the others are being verified")
		if b, _ = a.Local().Backup(b.ID); !b.Stored.VerifyRequested {
			t.Error("the copy is not verified")
		}
		a.Must(&cluster.ReportBackupVerified{ID: b.ID, Node: first.Collector, Damage: "a chunk is missing"})
		a.wantLosses(a.codes("backup_damaged"), "lost", "lost")
		a.runSchedule("nightly", "2")
		a.endBackups("")
		a.codes("")
	}
}

// Backups are copied to a second directory, which turns out to be on the disk of the first.
func TestStatus_ACopyOnTheSameDiskIsNotOffSite(t *testing.T) {
	a := newProtectedServer(t)
	first, _ := a.Local().BackupTarget("")
	a.Must(&cluster.CreateBackupTarget{Target: cluster.BackupTarget{ID: "far", Name: "far", Dir: "/far", RecoveryKey: first.RecoveryKey, Repository: "far", Home: a.Node.ID}})
	a.Must(&cluster.PutBackupSchedule{Schedule: cluster.BackupSchedule{
		ID: "copies", Name: "copies", Target: "far", Of: cluster.ScheduledSources{Target: first.ID}, Calendar: "daily", Managed: true,
	}})
	a.runSchedule("nightly", "1")
	saved, _ := a.Local().Backup(a.endBackups(""))
	a.runSchedule("copies", "1")
	a.Must(&cluster.StartBackup{ID: "copies1", Node: first.Collector, Manifest: "copies1"})
	a.Must(&cluster.ReportBackup{ID: "copies1", Manifest: "copies1", Done: true, Disks: saved.Stored.Disks})
	a.Must(&cluster.ReportBackupTarget{ID: first.ID, Node: first.Collector, Checked: true, Disk: "nas"})
	for disk, offSite := range map[string]bool{"": true, "other": true, "nas": false} {
		a.Must(&cluster.ReportBackupTarget{ID: "far", Node: first.Collector, Checked: true, Disk: disk})
		body := a.as("admin", 200, "GET /status", "")
		if strings.Contains(body, `"off_site_copy":null`) == offSite || strings.Contains(body, "same_disk") == offSite {
			t.Errorf("with the copies on the disk %q, the status is %s", disk, body)
		}
	}
}

// The second target is on a host's own disk. Running its schedule again would change nothing.
func TestStatus_ACopyOnADataDiskIsNotOffSite(t *testing.T) {
	a := newProtectedServer(t)
	first, _ := a.Local().BackupTarget("")
	a.Must(&cluster.CreateBackupTarget{Target: cluster.BackupTarget{ID: "far", Name: "far", Dir: "/far", RecoveryKey: first.RecoveryKey, Repository: "far", Home: a.Node.ID}})
	a.Must(&cluster.PutBackupSchedule{Schedule: cluster.BackupSchedule{
		ID: "copies", Name: "copies", Target: "far", Of: cluster.ScheduledSources{Target: first.ID}, Calendar: "daily", Managed: true,
	}})
	a.runNightly("")
	a.Must(&cluster.ReportBackupTarget{ID: "far", Node: first.Collector, Checked: true, Disk: "sda", DataDisk: true})
	body := a.as("admin", 200, "GET /status", "")
	if !strings.Contains(body, "does not count as off-site") || strings.Contains(body, "copies_missing") {
		t.Errorf("the status is %s", body)
	}
}

// The only target turns out to be on the disk of the server's host. Its backups survive nothing.
func TestStatus_ATargetOnTheDataDiskIsLostWithTheHost(t *testing.T) {
	a := newProtectedServer(t)
	target, _ := a.Local().BackupTarget("")
	a.runSchedule("nightly", "1")
	a.endBackups("")
	for onDataDisk, want := range map[bool]string{false: "restore", true: "lost"} {
		a.Must(&cluster.ReportBackupTarget{ID: target.ID, Node: target.Collector, Checked: true, Disk: "sda", DataDisk: onDataDisk})
		body := a.as("admin", 200, "GET /status", "")
		a.wantText(body, `"host_loss":{"outcome":"`+want, `"cluster_loss":{"outcome":"`+want)
		if strings.Contains(body, "target_on_data_disk") != onDataDisk {
			t.Errorf("the status is %s", body)
		}
	}
}

// The HA server of a drill has no replica, and its volume no backup.
func TestCheck_LeavesOutDrills(t *testing.T) {
	a := newProtectedServer(t)
	a.attachData()
	a.Must(&cluster.UpdateInstance{ID: webID, Metadata: &map[string]string{cluster.KeyHA: "true", cluster.KeyReplicas: "2"}})
	alarms := func() int {
		c := clusterapi.CheckCluster(a.config(), a.Local())
		return c.Replicas.Asked + c.Nodes[0].CannotFailOver.Count + c.Nodes[0].Waiting + strings.Count(a.as("admin", 200, "GET /nodes", ""), "without_replica")
	}
	if n := alarms(); n != 3 {
		t.Fatalf("an ordinary server raises %d alarms", n)
	}
	project, _ := a.Local().Project(a.Projs["demo"])
	drill := *project
	drill.Tags = []string{cluster.DrillTag}
	a.Must(&cluster.PutProject{Project: drill})
	if s := a.codes(""); alarms() != 0 || s.Total+s.VolumeTotal != 0 {
		t.Errorf("a drill raises %d alarms, and has the status %+v", alarms(), s)
	}
}

type certificates map[string]*x509.Certificate

func (c certificates) Certificates() iter.Seq2[string, *x509.Certificate] { return maps.All(c) }

func TestStatus_AnExpiredCertificateIsAProblem(t *testing.T) {
	a := newAPI(t)
	config := a.config()
	config.Certificates = certificates{
		"The old one": {SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(-time.Minute)},
		"The new one": {SerialNumber: big.NewInt(2), NotAfter: time.Now().Add(time.Hour)},
	}
	found := slices.DeleteFunc(clusterapi.StatusReader(config)(a.Local()).Checks, func(c clusterapi.StatusCheck) bool { return c.Name != "certificate" })
	if len(found) != 1 || found[0].Level != "problem" || !strings.HasPrefix(found[0].Text, "The old one expired on") {
		t.Errorf("the findings are %+v", found)
	}
}

// A backup is restored as a new server. The restore of its project would leave that out until it has a backup itself.
func TestStatus_ARestoredServerNeedsItsOwnBackup(t *testing.T) {
	a := newProtectedServer(t)
	a.as("demo", 202, "POST /backups/"+string(a.saveServer(webID))+"/restore", `{"restore":{"name":"copy"}}`)
	var restored cluster.InstanceID
	for in := range a.Local().Instances() {
		if in.ID != webID {
			restored = in.ID
		}
	}
	a.finishRestore(restored, a.Node.ID)
	a.reportRunning(restored)
	a.codes("no_backup")
	a.saysAs("demo", 200, "GET /status", "", `"action":"back_up"`)
	a.saveServer(restored)
	a.codes("")
}
