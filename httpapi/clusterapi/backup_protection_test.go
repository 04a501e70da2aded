package clusterapi_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// completeBackups takes the backups that are being created, as their node does.
func (a *api) completeBackups() {
	for b := range a.Local().BackupsCreating() {
		a.Must(&cluster.StartBackup{ID: b.ID, Node: b.Run.Node, Manifest: string(b.ID)})
		done := &cluster.ReportBackup{ID: b.ID, Manifest: string(b.ID), Done: true}
		for _, d := range a.Local().PlanBackup(b).Disks {
			done.Disks = append(done.Disks, cluster.BackupDisk{Name: d.Name, Bytes: d.Bytes})
		}
		a.Must(done)
	}
}

func (a *api) saveServer(id cluster.InstanceID) cluster.BackupID {
	backup := cluster.BackupID(rest.NewUUID())
	a.Must(&cluster.CreateBackup{ID: backup, Server: id})
	a.completeBackups()
	return backup
}

func (a *api) wantText(text string, parts ...string) {
	a.t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			a.t.Errorf("%s lacks %s", text, part)
		}
	}
}

func withServerAndTarget(t *testing.T) *api {
	a := newAPI(t)
	a.as("admin", 201, "POST /backup-targets", s3Target)
	a.instance(webID, a.Node.ID, &cluster.Explanation{Node: a.Node.ID})
	a.reportRunning(webID)
	return a
}

// A member's deletion can be undone, and a protected backup withstands an administrator too.
func TestBackups_WithstandAStolenPassword(t *testing.T) {
	a := withServerAndTarget(t)
	a.wantText(a.as("demo", 200, "GET /backup-coverage", ""), `"missing":1`, webID)
	a.as("admin", 200, "PATCH /backup-targets/offsite", `{"backup_target":{"keep_deleted_seconds":86400}}`)
	backup := "/backups/" + string(a.saveServer(webID))
	a.wantText(a.as("demo", 200, "GET /backup-coverage", ""), `"missing":0`)

	a.as("demo", 403, "DELETE "+backup+"?purge=true", "")
	a.as("demo", 204, "DELETE "+backup, "")
	a.as("demo", 404, "GET "+backup, "")
	a.wantText(a.as("demo", 200, "GET /backups?status=deleted", ""), `"status":"deleted"`, `"recoverable_until":"`)
	if others := a.as("other", 200, "GET /backups?status=deleted", ""); strings.Contains(others, webID) {
		t.Errorf("another project sees %s", others)
	}
	a.as("other", 404, "POST "+backup+"/recover", "")
	a.as("demo", 200, "POST "+backup+"/recover", "")

	const protect = `{"protection":{"seconds":%d}}`
	a.as("demo", 403, "POST "+backup+"/protect", fmt.Sprintf(protect, 400*86400))
	a.as("admin", 400, "POST "+backup+"/protect", fmt.Sprintf(protect, int64(1)<<62))
	a.wantText(a.as("demo", 200, "POST "+backup+"/protect", fmt.Sprintf(protect, 86400)), `"protected_until":"`)
	a.as("admin", 409, "POST "+backup+"/protect", fmt.Sprintf(protect, 60))
	a.as("admin", 409, "DELETE "+backup+"?force=true&purge=true", "")
	a.as("admin", 409, "DELETE /backup-targets/offsite?force=true", "")
}

// Copies and restore tests are the administrators'. A copy of root's target keeps its key from them.
func TestBackups_CopiesAndTestsAreForAdministrators(t *testing.T) {
	a := withServerAndTarget(t)
	backup := a.saveServer(webID)
	a.as("demo", 403, "POST /backups/"+string(backup)+"/test", "")
	a.as("demo", 403, "POST /backup-schedules", `{"backup_schedule":{"name":"n","project":true,"schedule":"daily","keep":{"last":1},"test_every_seconds":60}}`)
	a.as("demo", 403, "POST /backup-targets/offsite/restore-project", `{"project_restore":{"project":"demo"}}`)

	a.addTargetAsRoot("vault")
	if added := a.as("admin", 201, "POST /backup-targets", `{"backup_target":{"name":"v2","dir":"/v2","for_copies_of":"vault"}}`); strings.Contains(added, "key-of") {
		t.Errorf("an administrator learns root's key: %s", added)
	}
	a.as("admin", 403, "GET /backup-targets/v2/recovery-key", "")

	a.as("admin", 201, "POST /backup-targets", `{"backup_target":{"name":"second","dir":"/second","for_copies_of":"offsite"}}`)
	const schedule = `{"backup_schedule":{"name":"copy","copy_from":"offsite","target":"second","schedule":"daily","keep":{"yearly":3}}}`
	a.as("demo", 403, "POST /backup-schedules", schedule)
	a.as("admin", 201, "POST /backup-schedules", schedule)
	a.as("admin", 202, "POST /backup-schedules/copy/run", "")
	for s := range a.Local().BackupSchedules() {
		pending := a.Local().PendingSources(s)
		pending[0].ID = cluster.BackupID(rest.NewUUID())
		a.Must(&cluster.AdvanceScheduledRun{ID: s.ID, Revision: s.Revision, Number: 1, Backups: pending, Done: true})
		a.completeBackups()
		a.wantText(a.as("demo", 200, "GET /backups/"+string(pending[0].ID), ""), `"copy_of":"`+string(backup))
		a.as("demo", 403, "DELETE /backups/"+string(pending[0].ID), "")
	}
}

// Nobody has set anything. An administrator's deletion can be undone for a week, until the target is told to keep nothing.
func TestBackups_DeletedOnesAreKeptByDefault(t *testing.T) {
	a := withServerAndTarget(t)
	a.wantText(a.as("demo", 200, "GET /backup-targets/offsite", ""), `"keep_deleted_seconds":604800`)
	backup := "/backups/" + string(a.saveServer(webID))
	a.as("admin", 204, "DELETE "+backup, "")
	a.wantText(a.as("admin", 409, "DELETE /backup-targets/offsite", ""), "can still be recovered")
	a.as("admin", 200, "POST "+backup+"/recover", "")

	a.wantText(a.as("admin", 200, "PATCH /backup-targets/offsite", `{"backup_target":{"keep_deleted_seconds":0}}`), `"keep_deleted_seconds":0`)
	a.as("admin", 204, "DELETE "+backup, "")
	a.as("admin", 404, "POST "+backup+"/recover", "")
}
