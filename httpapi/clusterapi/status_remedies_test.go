package clusterapi_test

import (
	"cmp"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/httpapi/image/fetch"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// remedyCases cause each finding, in a cluster of three hosts with the running server web. A key has the
// finding's code, the action and the type of its objects.
var remedyCases = map[string]func(*api){
	"no_failover turn_on_ha server": func(*api) {},
	"needs_replica turn_on_ha server": func(a *api) {
		a.Must(&cluster.UpdateInstance{ID: webID, Metadata: &map[string]string{cluster.KeyHA: "true"}})
	},

	"no_backup back_up server":      (*api).protectServers,
	"backup_damaged back_up server": func(a *api) { a.protectServers(); a.damage(a.runNightly("")) },
	"backup_failed back_up server":  func(a *api) { a.protectServers(); a.runNightly("It is full.") },
	"backup_refused back_up server": func(a *api) {
		a.protectServers()
		a.runNightly("")
		time.Sleep(time.Minute)
		a.runSchedule("nightly", "") // The backup's ID is taken.
	},
	"backups_abandoned back_up server": func(a *api) {
		a.protectServers()
		a.runNightly("")
		a.rebuildWeb()
	},
	"has_unsaved_volume back_up server": func(a *api) { a.protectServers(); a.runNightly(""); a.attachData() },
	"backup_old back_up server":         func(a *api) { a.protectServers(); a.runNightly(""); time.Sleep(9 * cluster.Day) },

	"volume_no_backup back_up volume":      func(a *api) { a.protectServers(); a.detachedData() },
	"volume_backup_failed back_up volume":  func(a *api) { a.protectServers(); a.saveData("It is full.") },
	"volume_backup_damaged back_up volume": func(a *api) { a.protectServers(); a.damage(a.saveData("")) },

	"no_schedule protect":                 func(*api) {},
	"volume_no_schedule protect":          (*api).detachedData,
	"no_schedule schedule_backups":        func(a *api) { a.addTargetAsRoot("vault") },
	"volume_no_schedule schedule_backups": func(a *api) { a.addTargetAsRoot("vault"); a.detachedData() },
	"no_recycle_bin protect":              func(*api) {},
	"no_tests protect":                    func(a *api) { a.addTargetAsRoot("vault"); a.saveServer(webID) },
	"state_unscheduled protect":           func(a *api) { a.addTargetAsRoot("vault") },
	"state_unscheduled protect_as_root":   func(*api) {},
	"no_alerts add_alerts":                func(*api) {},

	"no_off_site add_off_site": func(a *api) { a.protectServers(); a.runNightly("") },
	"same_disk add_off_site": func(a *api) {
		a.protectServers()
		a.runNightly("")
		a.addCopies()
		for t := range a.Local().BackupTargets() {
			a.Must(&cluster.ReportBackupTarget{ID: t.ID, Node: t.Collector, Checked: true, Disk: "nas"})
		}
	},
	"copies_missing run_schedule backup_schedule": func(a *api) { a.protectServers(); a.runNightly(""); a.addCopies() },

	"run_failed run_schedule backup_schedule": func(a *api) { a.protectServers(); a.runNightly("It is full.") },
	"run_failed run_schedule snapshot_schedule": func(a *api) {
		a.Must(&cluster.BeginScheduledRun{ID: a.scheduleWeb("snapshot"), Fault: "It has no next time."})
		a.finishRuns()
	},
	"run_failed delete_schedule backup_schedule":   func(a *api) { a.addTargetAsRoot("vault"); a.runWithoutWeb("backup") },
	"run_failed delete_schedule snapshot_schedule": func(a *api) { a.runWithoutWeb("snapshot") },
	"state_not_saved run_schedule backup_schedule": func(a *api) {
		a.protect("root", 200, `"dir":"/nas"`)
		a.runSchedule("cluster-state", "")
		a.endBackups("It is full.")
	},

	"too_few_hosts add_host": func(a *api) {
		a.Must(&cluster.RemoveNode{ID: "host3", Force: true})
		delete(a.members, "host3")
	},
	"failover_paused resume_failover": func(a *api) { a.as("admin", 204, "POST /failover/pause", "") },
	"no_reserve reserve_capacity":     func(a *api) { a.as("admin", 200, "PUT /settings", `{"settings":{"reserve_nodes":0}}`) },
	"cold_start confirm_dead node": func(a *api) {
		a.Must(&cluster.BeginTerm{Term: "t1", Leader: a.Node.ID, Cold: true})
		a.Must(&cluster.EndColdStartWait{Node: "host2", Index: a.Local().ColdStart().Index})
		a.members["host3"] = clusterapi.Member{Voter: true}
	},
	"awaits_fencing confirm_dead node": func(a *api) {
		a.Must(&cluster.BeginMove{ID: webID, Operation: "o1", What: cluster.OpLive})
		a.Must(&cluster.PlaceMove{ID: webID, Operation: "o1", Node: "host2"})
		a.Must(&cluster.BeginMove{ID: webID, Operation: "o2", What: cluster.OpEvacuate})
		a.members["host2"] = clusterapi.Member{Voter: true}
	},
	"servers_stranded confirm_dead node": func(a *api) {
		a.instance("db", "host2", &cluster.Explanation{Node: "host2"})
		a.report("db", cluster.PowerRunning)
		a.Must(&cluster.UpdateInstance{ID: "db", Metadata: &map[string]string{cluster.KeyHA: "true", cluster.KeyReplicas: "2"}})
		a.Must(&cluster.PlaceReplica{ID: "db", Epoch: 1, Node: "host3"})
		in, _ := a.Local().Instance("db")
		a.Must(&cluster.ReportReplica{Node: in.Node, ID: in.ID, Epoch: 1, Replica: in.Replica.Epoch, Round: 1, State: cluster.ReplicaCurrent})
		a.Must(&cluster.BeginTerm{Term: "t1", Leader: a.Node.ID})
		a.Must(&cluster.LoseNode{Node: "host2", Term: "t1"})
		a.members["host2"] = clusterapi.Member{Voter: true}
	},
	"takeovers_ignored heed_takeovers backup_target": func(a *api) {
		a.Must(&cluster.CreateBackupTarget{Target: cluster.BackupTarget{
			ID: "t", Name: "far", Dir: "/t", RecoveryKey: "k", Repository: "r", Home: a.Node.ID, ReadOnly: true,
		}})
		a.as("admin", 200, "PATCH /backup-targets/far", `{"backup_target":{"ignore_takeovers":true}}`)
	},
}

// Each finding that has a remedy is caused, and is gone once the remedy's requests and their work are done.
func TestRemedies_CureTheirFindings(t *testing.T) {
	names := clusterapi.RemedyCases()
	if len(names) != len(remedyCases) {
		t.Errorf("%d findings have a remedy, and remedyCases has %d", len(names), len(remedyCases))
	}
	for _, name := range names {
		cause := remedyCases[name]
		if cause == nil {
			t.Errorf("add %q to remedyCases", name)
			continue
		}
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a, token := newServerOnThreeHosts(t), "admin"
				code, want, _ := strings.Cut(name, " ")
				if want == "schedule_backups" {
					token = "demo"
				}
				cause(a)
				c := a.check(token, code)
				if c.Remedy == nil || strings.TrimSpace(string(c.Remedy.Action)+" "+c.Remedy.Type) != want || !strings.HasPrefix(c.Cure, "kilonova ") {
					t.Fatalf("the finding is %+v, with the remedy %+v", c, c.Remedy)
				}
				time.Sleep(time.Minute)
				a.apply(token, c.Remedy)
				a.finishRuns()
				if c = a.check(token, code); c.Code != "" {
					t.Errorf("the finding remains: %+v", c)
				}
			})
		})
	}
}

// A finding has no remedy and no command while its usual action would be refused or change nothing.
func TestRemedies_AreNotOfferedIfTheyCannotCure(t *testing.T) {
	breakTarget := func(a *api) {
		a.protectServers()
		a.runNightly("It is gone.")
		target, _ := a.Local().BackupTarget("")
		a.Must(&cluster.ReportBackupTarget{ID: target.ID, Node: target.Collector, Checked: true, Fault: "it is gone"})
	}
	for name, cause := range map[string]func(*api){
		"no_failover with too few hosts":     remedyCases["too_few_hosts add_host"],
		"no_failover without capacity":       func(a *api) { a.crowded = "no host has the space" },
		"backup_failed with a broken target": breakTarget,
		"run_failed with a broken target":    breakTarget,
		"no_backup on a host that is down":   func(a *api) { a.protectServers(); a.members[a.Node.ID] = clusterapi.Member{} },
		"no_backup while it is being saved":  func(a *api) { a.protectServers(); a.runSchedule("nightly", "") },
		"copies_missing without any backup":  func(a *api) { a.protectServers(); a.addCopies() },
		"cold_start while the hosts answer":  func(a *api) { a.Must(&cluster.BeginTerm{Term: "t1", Leader: a.Node.ID, Cold: true}) },
	} {
		a := newServerOnThreeHosts(t)
		cause(a)
		if c := a.check("admin", strings.Fields(name)[0]); c.Code == "" || c.Remedy != nil || c.Cure != "" {
			t.Errorf("%s: the finding is %+v", name, c)
		}
	}
}

// One request adds the target and the schedule. It shows no key of root's, and can be repeated.
func TestProtect_SetsUpAnOffSiteCopy(t *testing.T) {
	a := newServerOnThreeHosts(t)
	a.protect("admin", 409, `"off_site":true,"dir":"/far"`)
	a.protectServers()
	a.protect("admin", 400, `"off_site":true`)
	a.protect("admin", 409, `"off_site":true,"dir":"/nas"`)
	for _, want := range []string{"target:add off-site:add", "target:keep off-site:keep"} {
		if steps, plan := a.protect("admin", 200, `"off_site":true,"dir":"/far"`); steps != want || plan.RecoveryKey+plan.Warning != "" {
			t.Errorf("the plan is %+v, want %s", plan, want)
		}
	}
	a.as("admin", 403, "GET /backup-targets/off-site/recovery-key", "")
	a.saysAs("admin", 200, "GET /backup-schedules/off-site", "", `"running":true`)
}

func newServerOnThreeHosts(t *testing.T) *api {
	a := newAPI(t)
	a.reconfigure(func(c *clusterapi.Config) {
		c.URLs, c.Log = fetch.New(nil, func(netip.Addr) bool { return false }), slog.New(slog.DiscardHandler)
	})
	a.threeHosts()
	a.fates = map[cluster.InstanceID]cluster.NodeID{webID: "host2"}
	a.instance(webID, a.Node.ID, &cluster.Explanation{Node: a.Node.ID})
	a.reportRunning(webID)
	return a
}

// check returns the finding with a code, or the zero value.
func (a *api) check(token, code string) clusterapi.StatusCheck {
	checks := append(read[struct{ Status clusterapi.Status }](a, token, "/status").Status.Checks, clusterapi.StatusCheck{})
	return checks[slices.IndexFunc(checks, func(c clusterapi.StatusCheck) bool { return c.Code == code || c.Text == "" })]
}

// apply sends the requests of a remedy, as the UI does. It knows nothing of the finding.
func (a *api) apply(token string, r *clusterapi.Remedy) {
	objects := r.Objects
	if r.Type == "" {
		objects = make([]clusterapi.Ref, 1)
	}
	for _, o := range objects {
		schedule := "/" + strings.Replace(r.Type, "_", "-", 1) + "s/" + o.ID
		switch r.Action {
		case "turn_on_ha":
			a.as(token, 200, "PUT /instances/"+o.ID+"/protection", `{"protection":{"ha":true}}`)
		case "back_up":
			a.as(token, 202, "POST /backups", fmt.Sprintf(`{"backup":{%q:%q}}`, r.Type, o.ID))
		case "protect":
			fields := `"dir":"/nas","skip":["state"]`
			if _, ok := a.Local().BackupTarget(""); ok {
				fields = ""
			}
			a.protect(token, 200, fields)
		case "protect_as_root":
			a.protect("root", 200, `"dir":"/nas"`)
		case "add_off_site":
			a.protect(token, 200, `"off_site":true,"dir":"/remote"`)
		case "schedule_backups":
			a.as(token, 201, "POST /backup-schedules", `{"backup_schedule":{"name":"own","project":true,"schedule":"daily","keep":{"daily":7}}}`)
		case "add_alerts":
			a.as(token, 201, "POST /webhooks", `{"webhook":{"name":"ops","format":"mail","url":"smtp://relay.test","mail":{"to":["ops@example.org"]}}}`)
		case "run_schedule":
			a.as(token, 202, "POST "+schedule+"/run", "")
		case "delete_schedule":
			a.as(token, 204, "DELETE "+schedule, "")
		case "add_host":
			a.enrolIn("new", "192.0.2.30", "nova", false)
		case "confirm_dead":
			a.as(token, 204, "POST /nodes/"+o.ID+"/confirm-dead", "")
		case "resume_failover":
			a.as(token, 204, "POST /failover/resume", "")
		case "reserve_capacity":
			a.as(token, 200, "PUT /settings", `{"settings":{"reserve_nodes":1}}`)
		case "heed_takeovers":
			a.as(token, 200, "PATCH /backup-targets/"+o.ID, `{"backup_target":{"ignore_takeovers":false}}`)
		default:
			a.t.Fatalf("apply does not know the action %s", r.Action)
		}
	}
}

// finishRuns does what the leader and the hosts do for the open runs and the requested backups.
func (a *api) finishRuns() {
	for s := range a.Local().BackupSchedules() {
		if sources := a.Local().PendingSources(s); s.Run.Open {
			for i := range sources {
				sources[i].ID = cluster.BackupID(rest.NewUUID())
			}
			a.Must(&cluster.AdvanceScheduledRun{ID: s.ID, Revision: s.Revision, Number: s.Run.Number, Name: "run", Backups: sources, Done: true})
		}
	}
	for b := range a.Local().BackupsCreating() {
		if original, ok := a.Local().Backup(b.Source.Original); ok {
			a.Must(&cluster.StartBackup{ID: b.ID, Node: b.Run.Node, Manifest: string(b.ID)})
			a.Must(&cluster.ReportBackup{ID: b.ID, Manifest: string(b.ID), Done: true, Disks: original.Stored.Disks})
		}
	}
	a.endBackups("")
}

func (a *api) protectServers() { a.protect("root", 200, `"dir":"/nas","skip":["state"]`) }

func (a *api) runNightly(fault string) cluster.BackupID {
	a.runSchedule("nightly", "")
	return a.endBackups(fault)
}

func (a *api) damage(id cluster.BackupID) {
	target, _ := a.Local().BackupTarget("")
	a.Must(&cluster.ReportBackupVerified{ID: id, Node: target.Collector, Damage: "a chunk is missing"})
}

func (a *api) detachedData() {
	a.attachData()
	a.Must(&cluster.DetachVolume{Volume: dataID, Instance: webID})
	a.Must(&cluster.ReportVolumes{Node: a.Node.ID, Attachments: []cluster.AttachmentReport{{Volume: dataID, Instance: webID, Epoch: 1, Detached: true}}})
}

func (a *api) saveData(fault string) cluster.BackupID {
	a.detachedData()
	a.Must(&cluster.CreateBackup{ID: "of-data", Volume: dataID, User: a.Users["demo"]})
	return a.endBackups(fault)
}

// addCopies adds a second target, and a schedule that has not copied to it yet.
func (a *api) addCopies() {
	a.as("admin", 201, "POST /backup-targets", `{"backup_target":{"name":"far","dir":"/far","for_copies_of":"backups"}}`)
	a.as("admin", 201, "POST /backup-schedules", `{"backup_schedule":{"name":"copies","copy_from":"backups","target":"far","schedule":"daily"}}`)
}

// scheduleWeb adds a member's schedule of backups or snapshots, and returns its ID.
func (a *api) scheduleWeb(kind string) (id string) {
	a.as("demo", 201, "POST /"+kind+"-schedules", `{"`+kind+`_schedule":{"name":"own","server":"web","schedule":"daily","keep":{"last":1}}}`)
	for s := range a.Local().BackupSchedules() {
		id = cmp.Or(id, s.ID)
	}
	return id
}

// runWithoutWeb runs a schedule whose server is in the recycle bin.
func (a *api) runWithoutWeb(kind string) {
	id := a.scheduleWeb(kind)
	a.binWeb()
	a.Must(&cluster.BeginScheduledRun{ID: id})
	a.finishRuns()
}

func (a *api) binWeb() {
	a.Must(&cluster.DeleteInstance{ID: webID, Request: "req-2", Reclaim: cluster.At(time.Now().Add(time.Hour))})
	a.report(webID, cluster.PowerShutdown)
}

func (a *api) rebuildWeb() {
	time.Sleep(time.Minute)
	a.Must(&cluster.PutImage{Image: cluster.Image{
		ID: "i", Owner: a.Projs["demo"], Status: cluster.ImageActive, Visibility: cluster.Public,
		Format: cluster.ImageFormat{Disk: "raw", Container: "bare"}, Data: &cluster.ImageData{Root: cluster.Hash{9}, Size: 1, VirtualSize: 1},
	}})
	a.Must(&cluster.RebuildInstance{ID: webID, By: cluster.By{Request: "req-2"}, Image: "i"})
	in, _ := a.Local().Instance(webID)
	a.Must(&cluster.ReportInstances{Node: in.Node, Reports: []cluster.InstanceReport{
		{ID: webID, Generation: in.Generation, Epoch: in.Epoch, Boot: in.Boot, Power: cluster.PowerRunning},
	}})
}
