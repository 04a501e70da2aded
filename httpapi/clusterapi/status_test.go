package clusterapi_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// status checks the findings that are not ok, as "level:name", and returns the whole answer.
func (a *api) status(token, want string) clusterapi.Status {
	a.t.Helper()
	var res struct{ Status clusterapi.Status }
	if err := json.Unmarshal([]byte(a.as(token, 200, "GET /status", "")), &res); err != nil {
		a.t.Fatal(err)
	}
	var got []string
	for _, c := range res.Status.Checks {
		if c.Level != "ok" && c.Code != "host_warning" {
			got = append(got, c.Level+":"+c.Name)
		}
	}
	if strings.Join(got, " ") != want || res.Status.OK == strings.Contains(want, "problem") {
		a.t.Fatalf("%s gets %+v, want %s", token, res.Status, want)
	}
	return res.Status
}

// endBackups lets the backups that are under way complete, or fail with a fault.
func (a *api) endBackups(fault string) (last cluster.BackupID) {
	a.t.Helper()
	for b := range a.Local().BackupsCreating() {
		a.Must(&cluster.StartBackup{ID: b.ID, Node: b.Run.Node, Manifest: string(b.ID)})
		report := &cluster.ReportBackup{ID: b.ID, Manifest: string(b.ID), Done: fault == "", Error: fault}
		b, _ = a.Local().Backup(b.ID)
		for _, d := range a.Local().PlanBackup(b).Disks {
			report.Disks = append(report.Disks, cluster.BackupDisk{Name: d.Name, Bytes: d.Bytes})
		}
		a.Must(report)
		last = b.ID
	}
	return last
}

// runSchedule does what the leader does for one run of a schedule.
func (a *api) runSchedule(name, suffix string) {
	for s := range a.Local().BackupSchedules() {
		if s.Name != name {
			continue
		}
		if !s.Run.Open {
			a.Must(&cluster.BeginScheduledRun{ID: s.ID})
		}
		s, _ = a.Local().BackupSchedule(s.ID)
		sources := a.Local().PendingSources(s)
		sources[0].ID = cluster.BackupID(name + suffix)
		a.Must(&cluster.AdvanceScheduledRun{ID: s.ID, Revision: s.Revision, Number: s.Run.Number, Backups: sources, Done: true})
	}
}

// An administrator follows the cures of a new cluster. Then a backup and a restore test fail.
func TestStatus_FollowsTheTrueProtection(t *testing.T) {
	a := newAPI(t)
	a.threeHosts()
	a.fates = map[cluster.InstanceID]cluster.NodeID{webID: "host2"}
	a.instance(webID, a.Node.ID, &cluster.Explanation{Node: a.Node.ID})
	a.reportRunning(webID)
	s := a.status("admin", "problem:state gap:failover gap:backups gap:recycle-bin gap:mail")
	if s.HostLoss != "1 server would stay down, with no backup to restore." || s.Checks[0].Cure != "kilonova cluster protect --dir PATH" {
		t.Errorf("the status is %+v", s)
	}

	a.protect("root", 200, `"dir":"/nas","mail":{"url":"smtp://relay.test","mail":{"to":["ops@example.org"]}}`)
	a.status("admin", "gap:failover gap:backups gap:off-site gap:state")
	a.runSchedule("cluster-state", "1")
	a.endBackups("")
	a.runSchedule("nightly", "1")
	backup := a.endBackups("")
	s = a.status("admin", "gap:failover gap:off-site")
	if web := s.Servers[0]; !strings.Contains(s.HostLoss, "until restored, and lose up to 1 minute") || web.LastBackup == nil || web.OffSiteCopy != nil {
		t.Errorf("the status is %+v", s)
	}

	a.Must(&cluster.UpdateInstance{ID: webID, Metadata: &map[string]string{cluster.KeyHA: "true"}})
	a.status("demo", "problem:failover")
	a.as("demo", 200, "PUT /instances/web/protection", `{"protection":{"ha":true}}`)
	a.status("demo", "gap:failover")
	a.Must(&cluster.PlaceReplica{ID: webID, Epoch: 1, Node: "host2"})
	in, _ := a.Local().Instance(webID)
	a.Must(&cluster.ReportReplica{Node: in.Node, ID: in.ID, Epoch: 1, Replica: in.Replica.Epoch, Round: 1, State: cluster.ReplicaCurrent})
	a.Must(&cluster.ProtectInstances{Node: a.Node.ID, Guards: []cluster.Protection{{ID: webID, Epoch: 1}}})
	if s = a.status("demo", ""); !strings.Contains(s.HostLoss, "begin to restart") || s.Servers[0].Failover != "protected" {
		t.Errorf("the status is %+v", s)
	}

	a.runSchedule("nightly", "2")
	a.endBackups("The target is full.")
	a.status("admin", "problem:backups problem:schedule gap:off-site")
	if s = a.status("demo", "problem:backups"); !strings.Contains(s.Servers[0].Gaps[0].Text, "target is full") || s.Servers[0].LastBackup == nil {
		t.Errorf("the server is %+v", s.Servers[0])
	}
	a.runSchedule("nightly", "3")
	a.endBackups("")
	a.runSchedule("nightly", "3") // The backup's ID is taken, so it is refused and leaves no record.
	if s = a.status("demo", "problem:backups"); !strings.Contains(s.Servers[0].Gaps[0].Text, "could not begin") {
		t.Errorf("after a refused backup the server is %+v", s.Servers[0])
	}
	a.runSchedule("nightly", "4")
	a.endBackups("")
	a.Must(&cluster.TestBackup{ID: backup})
	for _, step := range []cluster.RestoreTestStep{cluster.RestoreTestStart, cluster.RestoreTestFail} {
		a.Must(&cluster.AdvanceRestoreTest{Backup: backup, Server: "trial", Step: step, Message: "It did not boot."})
	}
	a.status("demo", "problem:tests")
	if s = a.status("other", ""); s.Total != 0 {
		t.Errorf("another project gets %+v", s)
	}
	a.as("other", 404, "GET /status?project_id=demo", "")
}

// A disposable server has no gaps and counts as no loss. A host that is down is a problem.
func TestStatus_LeavesOutDisposableServers(t *testing.T) {
	a := newAPI(t)
	a.members[a.threeHosts()] = clusterapi.Member{Voter: true}
	a.as("admin", 200, "PUT /settings", `{"settings":{"reserve_nodes":0}}`)
	a.instance(webID, a.Node.ID, &cluster.Explanation{Node: a.Node.ID})
	a.reportRunning(webID)
	a.status("demo", "gap:failover gap:backups")
	a.as("demo", 200, "PUT /instances/web/protection", `{"protection":{"disposable":true}}`)
	if s := a.status("demo", ""); s.HostLoss != "" || !s.Servers[0].Disposable {
		t.Errorf("the status is %+v", s)
	}
	a.saysAs("demo", 200, "GET /backup-coverage", "", `"missing":0`)
	a.status("admin", "problem:hosts problem:state gap:hosts gap:reserve gap:recycle-bin gap:mail")
	a.attachData() // It outlives the server.
	a.status("demo", "gap:failover gap:backups")
}

// BenchmarkStatus has 10,000 servers, each with the 17 backups that "cluster protect" keeps at most.
func BenchmarkStatus(b *testing.B) {
	a := newAPI(b)
	a.threeHosts()
	a.addTargetAsRoot("vault")
	node := a.Node
	node.Capacity.VCPUs, node.Capacity.MemoryMiB, node.Capacity.DiskGiB = 100_000, 100_000_000, 10_000_000
	a.Must(&cluster.UpdateNode{Node: node})
	unlimited := map[cluster.QuotaName]int64{}
	for name := range cluster.DefaultQuota {
		unlimited[name] = cluster.Unlimited
	}
	a.Must(&cluster.PutQuota{Quota: cluster.Quota{Project: a.Projs["demo"], Limits: unlimited}})
	for i := range 10_000 {
		id := cluster.InstanceID(rest.NewUUID())
		a.instance(id, node.ID, &cluster.Explanation{Node: node.ID})
		a.reportRunning(id)
		for j := range 17 {
			a.Must(&cluster.CreateBackup{ID: cluster.BackupID(fmt.Sprint(i, "-", j)), Server: id, User: a.Users["demo"]})
			a.endBackups("")
		}
	}
	for b.Loop() {
		a.as("admin", 200, "GET /status?limit=10", "")
	}
}

// Only administrators learn of a standby. The tests of the web UI follow one through its other states.
func TestStatus_NamesAStandbyWithoutACopy(t *testing.T) {
	a := newAPI(t)
	a.Must(&cluster.CreateBackupTarget{Target: cluster.BackupTarget{ID: "t", Name: "t", Dir: "/t", RecoveryKey: "k", Repository: "r", Home: a.Node.ID}})
	a.Must(&cluster.PutStandby{ID: "s", Project: a.Projs["demo"], Target: "t", MaxAge: cluster.DefaultStandbyMaxAge})
	for token, want := range map[string]bool{"admin": true, "demo": false} {
		if got := a.as(token, 200, "GET /status", ""); strings.Contains(got, "The standby of demo has no copy") != want {
			t.Errorf("%s gets %s", token, got)
		}
	}
}

// Another site's target has a backup with the ID of a server that never left this cluster.
func TestStatus_CountsNoBackupOfAnotherCluster(t *testing.T) {
	a := newAPI(t)
	a.instance(webID, a.Node.ID, &cluster.Explanation{Node: a.Node.ID})
	a.reportRunning(webID)
	in, _ := a.Local().Instance(webID)
	a.Must(&cluster.CreateBackupTarget{Target: cluster.BackupTarget{
		ID: "t", Name: "t", Dir: "/t", RecoveryKey: "k", Repository: "r", Home: a.Node.ID, ReadOnly: true,
	}})
	a.Must(&cluster.ImportBackup{Target: "t", Backup: cluster.Backup{
		ID: "twin", Kind: cluster.BackupOfServer, Project: in.Project, Source: cluster.BackupSource{ID: string(in.ID), Original: "far"},
		Times: cluster.BackupTimes{Data: a.Local().Time()}, Stored: cluster.StoredBackup{Manifest: "twin"},
		Saved: &cluster.BackupContents{Cluster: "other", Server: &cluster.SavedServer{ID: in.ID}},
	}})
	var res struct{ Status clusterapi.Status }
	if err := json.Unmarshal([]byte(a.as("admin", 200, "GET /status", "")), &res); err != nil {
		t.Fatal(err)
	}
	if web := res.Status.Servers[0]; web.LastBackup != nil || web.OffSiteCopy != nil {
		t.Errorf("the server is %+v", web)
	}
}

// A server's backup is counted only once the server has left the recycle bin, and only for its project.
func TestStatus_CountsOrphanedBackups(t *testing.T) {
	a := newServerOnThreeHosts(t)
	a.protectServers()
	a.runNightly("")
	a.binWeb()
	if c := a.check("admin", "orphaned_backups"); c.Text != "" {
		t.Errorf("with the server in the recycle bin, the status says %q", c.Text)
	}
	a.Must(&cluster.DeleteInstance{ID: webID, Request: "req-3"})
	a.Must(&cluster.ReportInstances{Node: a.Node.ID, Reports: []cluster.InstanceReport{{ID: webID, Epoch: 1, Gone: true}}})
	for token, want := range map[string]bool{"admin": true, "demo": true, "other": false} {
		if c := a.check(token, "orphaned_backups"); strings.Contains(c.Text, "(1) still have 1 backup.") != want {
			t.Errorf("%s gets %q", token, c.Text)
		}
	}
}
