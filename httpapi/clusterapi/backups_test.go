package clusterapi_test

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// repositories is a fake of the targets' storage: the recovery keys by location.
type repositories map[string]string

func location(t *cluster.BackupTarget) string {
	if t.S3 != nil {
		return t.S3.URL
	}
	return t.Dir
}

func (r repositories) Prepare(ctx context.Context, view *cluster.View, t *cluster.BackupTarget, adopt bool) (func(context.Context), error) {
	at := location(t)
	if t.Repository = at; adopt {
		return func(context.Context) {}, r.Try(ctx, view, t, true)
	}
	if r[at] != "" {
		return nil, cluster.Errorf(cluster.Conflict, "It exists.")
	}
	t.RecoveryKey = cmp.Or(t.RecoveryKey, "key-of-"+t.Name)
	r[at] = t.RecoveryKey
	return func(context.Context) { delete(r, at) }, nil
}

func (r repositories) Check(_ context.Context, t cluster.BackupTarget) error {
	if r[location(&t)] != "" {
		return cluster.Errorf(cluster.Conflict, "It exists.")
	}
	return nil
}

func (r repositories) Try(_ context.Context, _ *cluster.View, t *cluster.BackupTarget, _ bool) error {
	if r[location(t)] != t.RecoveryKey {
		return cluster.Errorf(cluster.Invalid, "The key is wrong.")
	}
	return nil
}

// SavedProject describes the project as it is now.
func (repositories) Unreadable(context.Context, *cluster.View, *cluster.BackupTarget) ([]string, error) {
	return nil, nil
}

func (repositories) SavedProject(_ context.Context, view *cluster.View, b *cluster.Backup) (*cluster.SavedProject, error) {
	return view.DescribeProject(b.Project), nil
}

// as sends a request with a token, checks the status and returns the body.
func (a *api) as(token string, status int, request, body string, headers ...string) string {
	a.t.Helper()
	method, path, _ := strings.Cut(request, " ")
	got, _, text := a.ask(method, path, token, body, headers...)
	if got != status {
		a.t.Fatalf("%s as %s: %d instead of %d: %s", request, token, got, status, text)
	}
	return text
}

const s3Target = `{"backup_target":{"name":"offsite","s3":{"url":"https://s3.example/b","access_key":"me","secret_key":"hidden"}}}`

func (a *api) addTargetAsRoot(name string) {
	a.Must(&cluster.CreateBackupTarget{Target: cluster.BackupTarget{
		ID: rest.NewUUID(), Name: name, Dir: "/" + name, RecoveryKey: "key-of-" + name, Repository: name, Home: a.Node.ID,
	}})
}

// An administrator has either a target's key or the cluster's state on it, never both.
func TestBackups_KeepTheClusterStateFromAdministrators(t *testing.T) {
	a := newAPI(t)
	a.as("admin", 201, "POST /backup-targets", s3Target)
	a.addTargetAsRoot("vault")
	a.as("admin", 200, "GET /backup-targets/offsite/recovery-key", "")
	a.as("admin", 403, "POST /backups", `{"backup":{"cluster":true,"target":"offsite"}}`)
	const schedule = `{"backup_schedule":{"name":"state","cluster":true,"schedule":"daily","keep":{"last":3},"target":%q}}`
	a.as("admin", 403, "POST /backup-schedules", fmt.Sprintf(schedule, "offsite"))

	a.as("admin", 403, "GET /backup-targets/vault/recovery-key", "")
	a.as("admin", 202, "POST /backups", `{"backup":{"cluster":true,"target":"vault"}}`)
	a.as("admin", 201, "POST /backup-schedules", fmt.Sprintf(schedule, "vault"))
	a.as("admin", 403, "PATCH /backup-schedules/state", `{"backup_schedule":{"target":"offsite"}}`)
}

func TestBackupTargets_ShowSecretsOnlyWhereAsked(t *testing.T) {
	a := newAPI(t)
	for range 2 { // the second is a retry
		created := a.as("admin", 201, "POST /backup-targets", s3Target, rest.IdempotencyKeyHeader, "once")
		if !strings.Contains(created, "key-of-offsite") || !strings.Contains(created, `"default":true`) || strings.Contains(created, "hidden") {
			t.Errorf("the new target is %s", created)
		}
	}
	shown := a.as("admin", 200, "GET /backup-targets", "") +
		a.as("admin", 200, "PATCH /backup-targets/offsite", `{"backup_target":{"s3":{"region":"north"}}}`)
	if strings.Contains(shown, "key-of") || strings.Contains(shown, "hidden") || !strings.Contains(shown, "north") {
		t.Errorf("an administrator sees %s", shown)
	}
	if target, _ := a.Local().BackupTarget(""); target.S3.SecretKey != "hidden" {
		t.Error("changing the region lost the secret key")
	}
	if shown := a.as("demo", 200, "GET /backup-targets", ""); !strings.Contains(shown, "offsite") || strings.Contains(shown, "example") {
		t.Errorf("a member sees %s", shown)
	}
	if key := a.as("admin", 200, "GET /backup-targets/offsite/recovery-key", ""); !strings.Contains(key, "key-of-offsite") {
		t.Errorf("the key is %s", key)
	}
	for _, request := range []string{"POST /backup-targets", "GET /backup-targets/offsite/recovery-key", "PATCH /backup-targets/offsite", "DELETE /backup-targets/offsite"} {
		a.as("demo", 403, request, s3Target)
		a.as(restrictedToken, 403, request, s3Target)
	}
	a.as(restrictedToken, 403, "POST /backups", `{"backup":{"cluster":true}}`)
	a.as("demo", 403, "POST /backup-targets/offsite/verify", "")
	a.as(restrictedToken, 202, "POST /backup-targets/offsite/collect", "")
}

// restrictedToken is an administrator's, from an application credential that is not unrestricted.
const restrictedToken = "restricted"

// Verify implements rest.Verifier.
func (a *api) Verify(view *cluster.View, token string, now time.Time) (*rest.Caller, error) {
	if token != restrictedToken {
		return a.Cloud.Verify(view, token, now)
	}
	caller, err := a.Cloud.Verify(view, "admin", now)
	caller.Credential = "limited"
	return caller, err
}

func TestBackupTargets_RefusalsLeaveTheStorageAlone(t *testing.T) {
	a := newAPI(t)
	a.stored["/old"] = "old-key"
	a.as("admin", 201, "POST /backup-targets", `{"backup_target":{"name":"a","dir":"/a"}}`)
	for _, c := range []struct {
		status        int
		fields, words string
	}{
		{409, `"name":"a","dir":"/b"`, "exists already"},
		{400, `"name":"b","dir":"b"`, "absolute"},
		{400, `"dir":"/b"`, "must not be empty"},
		{409, `"name":"b","dir":"/old"`, "--adopt"},
		{400, `"name":"b","dir":"/old","adopt":true`, "needs both"},
		{400, `"name":"b","dir":"/old","adopt":true,"recovery_key":"other"`, "key is wrong"},
	} {
		if text := a.as("admin", c.status, "POST /backup-targets", `{"backup_target":{`+c.fields+`}}`); !strings.Contains(text, c.words) {
			t.Errorf("%s: %s", c.fields, text)
		}
	}
	if len(a.stored) != 2 {
		t.Errorf("the repositories are %v", a.stored)
	}
	a.as("admin", 400, "PATCH /backup-targets/a", `{"backup_target":{"dir":"/old"}}`)
	a.as("admin", 201, "POST /backup-targets", `{"backup_target":{"name":"b","dir":"/old","adopt":true,"recovery_key":"old-key"}}`)
}

const webID = "7d1f0c52-5a0e-4b55-9a57-0d0c5d1f6a01"

func TestBackups_AreListedInPagesAndHiddenFromOtherProjects(t *testing.T) {
	a := newAPI(t)
	a.instance(webID, a.Node.ID, nil)
	a.refused(409, "conflictingRequest", "no backup target", "POST", "/backups", `{"backup":{"cluster":true}}`)
	a.addTargetAsRoot("offsite")
	for i := range 3 {
		a.as("demo", 202, "POST /backups", fmt.Sprintf(`{"backup":{"server":"web","name":"b%d"}}`, i))
	}
	a.as("admin", 202, "POST /backups", `{"backup":{"cluster":true,"name":"state"}}`)
	var names []string
	var page clusterapi.Backups
	for marker := ""; len(names) == 0 || marker != ""; marker = page.NextMarker {
		page = clusterapi.Backups{}
		a.want(http.StatusOK, "GET", "/backups?all_projects=true&limit=3&marker="+marker, "", &page)
		for _, b := range page.Backups {
			names = append(names, b.Name)
		}
	}
	if got := strings.Join(names, " "); got != "state b2 b1 b0" {
		t.Errorf("the pages have %s", got)
	}
	for query, want := range map[string]int{"": 3, "all_projects=true": 3, "kind=cluster": 0, "server=web&name=b1": 1, "server=" + webID: 3, "status=error": 0,
		"search=WE": 3, "search=B1": 1, "search=other": 0} {
		if got := strings.Count(a.as("demo", 200, "GET /backups?"+query, ""), `"kind"`); got != want {
			t.Errorf("%q selects %d backups, want %d", query, got, want)
		}
		if text := a.as("other", 200, "GET /backups?"+query, ""); strings.Contains(text, `"kind"`) {
			t.Errorf("%q shows another project %s", query, text)
		}
	}
	path := "/backups/" + page.Backups[0].ID
	for _, request := range []string{"GET " + path, "DELETE " + path, "POST " + path + "/verify", "GET /backups?project_id=demo"} {
		a.as("other", 404, request, "")
	}
	a.as("other", 404, "POST /backups", `{"backup":{"server":"`+webID+`"}}`)
	a.as("demo", 403, "POST /backups", `{"backup":{"cluster":true}}`)
	a.as("demo", 400, "POST /backups", `{"backup":{"server":"web","volume":"v"}}`)
	a.as("demo", 400, "GET /backups?kind=image", "")
	a.as("demo", 400, "DELETE "+path, "")
	a.as("demo", 403, "DELETE "+path+"?force=true", "")
	a.as(restrictedToken, 204, "DELETE "+path+"?force=true", "")
	a.as("demo", 404, "GET "+path, "")

	a.want(http.StatusOK, "GET", "/backups?kind=cluster", "", &page)
	path = "/backups/" + page.Backups[0].ID
	a.as(restrictedToken, 403, "DELETE "+path, "")
	a.as(restrictedToken, 403, "DELETE "+path+"?force=true", "")
	a.as("admin", 204, "DELETE "+path+"?force=true", "")
}

func TestBackupSchedules_StayWithinTheCallersProject(t *testing.T) {
	a := newAPI(t)
	a.instance(webID, a.Node.ID, nil)
	body := func(fields string) string {
		return `{"backup_schedule":{"name":"n","schedule":"daily",` + fields + `}}`
	}
	a.as("demo", 409, "POST /backup-schedules", body(`"project":true`))
	a.addTargetAsRoot("offsite")
	for fields, status := range map[string]int{
		`"server":"` + webID + `"`: 404, `"project":true,"project_id":"demo"`: 404, `"cluster":true`: 403, `"tag":"a","project":true`: 400,
		`"tag":"a","time_zone":"Mars"`: 400, `"tag":"a","keep":{"quarterly":1}`: 400, `"tag":"a","keep":{"last":-1}`: 400,
	} {
		a.as("other", status, "POST /backup-schedules", body(fields))
	}
	a.as("demo", 201, "POST /backup-schedules", body(`"server":"web","keep":{"last":2}`))
	a.as("other", 404, "POST /backup-schedules/n/run", "")
	var res struct {
		Schedule clusterapi.BackupSchedule `json:"backup_schedule"`
	}
	a.want(200, "PATCH", "/backup-schedules/n", `{"backup_schedule":{"time_zone":"Asia/Tokyo","keep":{"daily":7}}}`, &res)
	if s := res.Schedule; s.Server != webID || s.Keep != (clusterapi.BackupKeep{Last: 2, Daily: 7}) || s.NextRun.Hour() != 15 || s.Managed {
		t.Errorf("the schedule is %+v", s)
	}
	if text := a.as("demo", 200, "PATCH /backup-schedules/n", `{"backup_schedule":{"enabled":false}}`); !strings.Contains(text, `"next_run":null`) {
		t.Errorf("the disabled schedule is %s", text)
	}
	a.as("demo", 202, "POST /backup-schedules/n/run", "")
	a.as("demo", 204, "DELETE /backup-schedules/n", "")

	a.as("admin", 201, "POST /backup-schedules", body(`"project":true,"project_id":"demo"`))
	a.as("admin", 201, "POST /backup-schedules", body(`"cluster":true`))
	for token, want := range map[string]int{"admin": 2, "demo": 1, "other": 0} {
		if got := strings.Count(a.as(token, 200, "GET /backup-schedules?all_projects=true", ""), `"keep"`); got != want {
			t.Errorf("%s sees %d schedules, want %d", token, got, want)
		}
	}
	a.as("demo", 403, "POST /backup-schedules/n/run", "")
	a.as("admin", 409, "GET /backup-schedules/n", "")
}

func TestBackupTargets_ReadTheirS3Settings(t *testing.T) {
	a := newAPI(t)
	a.as("admin", 201, "POST /backup-targets", strings.Replace(s3Target, "https://s3.example/b", " s3:https://s3.example/b ", 1))
	stored := func() cluster.BackupTarget { target, _ := a.Local().BackupTarget("offsite"); return *target }
	if got := stored().S3.URL; got != "https://s3.example/b" {
		t.Errorf("the URL is stored as %q", got)
	}
	patch := func(status int, fields string) string {
		return a.as("admin", status, "PATCH /backup-targets/offsite", `{"backup_target":{`+fields+`}}`)
	}
	for _, proxy := range []string{"me:hidden@proxy.example:3128", "http://me:xxxxx@proxy.example:3128"} { // as typed, and as shown
		shown := patch(200, `"s3":{"proxy":"`+proxy+`"}`)
		if strings.Contains(shown, "hidden") || stored().S3.Proxy != "http://me:hidden@proxy.example:3128" {
			t.Errorf("the proxy is stored as %q and shown as %s", stored().S3.Proxy, shown)
		}
	}
	patch(400, `"verify_days":-1`)
	if shown := patch(200, `"verify_days":0`); !strings.Contains(shown, `"verify_days":0`) {
		t.Errorf("the target is %s", shown)
	}
	patch(400, `"s3":{"ca_cert":"text"}`)
	if bundle, err := os.ReadFile("/etc/ssl/certs/ca-certificates.crt"); err == nil {
		patch(200, fmt.Sprintf(`"s3":{"ca_cert":%q}`, bundle))
	}

}

// The schedule's faults can name any project's servers, so members do not see it.
func TestBackupSchedules_ForAllProjectsAreForAdministrators(t *testing.T) {
	a := newAPI(t)
	a.addTargetAsRoot("offsite")
	const body = `{"backup_schedule":{"name":"all","all_projects":true,"schedule":"02:30","keep":{"daily":7}%s}}`
	a.as("demo", 403, "POST /backup-schedules", fmt.Sprintf(body, ""))
	a.as("admin", 400, "POST /backup-schedules", fmt.Sprintf(body, `,"project_id":"demo"`))
	a.as("admin", 400, "POST /backup-schedules", fmt.Sprintf(body, `,"tag":"db"`))
	a.as("admin", 201, "POST /backup-schedules", fmt.Sprintf(body, ""))
	a.as("admin", 200, "PATCH /backup-schedules/all", `{"backup_schedule":{"keep":{"last":2}}}`)
	if text := a.as("admin", 200, "GET /backup-schedules", ""); !strings.Contains(text, `"all_projects":true`) || !strings.Contains(text, "T02:30:00") {
		t.Errorf("the administrator sees %s", text)
	}
	if text := a.as("demo", 200, "GET /backup-schedules?all_projects=true", ""); strings.Contains(text, `"keep"`) {
		t.Errorf("a member sees %s", text)
	}
	a.as("demo", 404, "POST /backup-schedules/all/run", "")
}
