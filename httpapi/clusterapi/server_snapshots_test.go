package clusterapi_test

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

const newSnapshot = `{"server_snapshot":{"server":"web","name":"before"}}`

func (a *api) reportRunning(id cluster.InstanceID) {
	a.t.Helper()
	in, _ := a.Local().Instance(id)
	a.Must(&cluster.ReportInstances{Node: in.Node, Reports: []cluster.InstanceReport{
		{ID: id, Generation: in.Generation, Epoch: in.Epoch, Power: cluster.PowerRunning},
	}})
}

// completeSnapshot reports the only snapshot as taken, and returns its path.
func (a *api) completeSnapshot() (path string) {
	a.t.Helper()
	for n := range a.Local().ServerSnapshots("") {
		a.Must(&cluster.ReportServerSnapshot{ID: n.ID, At: n.Files.At, Done: true, Bytes: []int64{n.Disks[0].Bytes}})
		path = "/server-snapshots/" + n.ID
	}
	return path
}

func (e *exchanges) exchangeServerSnapshots() {
	e.reportRunning(webID)
	e.do("POST /server-snapshots", newSnapshot)
	snapshot := e.completeSnapshot()
	e.do("GET /server-snapshots?server=web", "")
	e.do("GET "+snapshot, "")
	e.do("POST "+snapshot+"/rollback", "")
	for r := range e.Local().BackupRestoresOn(e.Node.ID) {
		e.Must(&cluster.ReportBackupRestore{ID: r.ID, Node: r.Node, Done: true})
	}
	e.do("POST "+snapshot+"/clone", `{"clone":{"name":"copy"}}`)
	for in := range e.Local().InstancesOn("") {
		e.Must(&cluster.DeleteInstance{ID: in.ID})
	}
	e.do("DELETE "+snapshot, "")
	e.reportRunning(webID)
	e.do("POST /instances/"+webID+"/clone", `{"clone":{"name":"twin"}}`)
	for in := range e.Local().InstancesOn("") {
		e.Must(&cluster.DeleteInstance{ID: in.ID})
	}
}

// A member of another project can neither see nor use a snapshot, whichever name or ID it gives.
func TestServerSnapshots_AreHiddenFromOtherProjects(t *testing.T) {
	a := newAPI(t)
	a.instance(webID, a.Node.ID, &cluster.Explanation{Node: a.Node.ID})
	a.reportRunning(webID)
	if status, _, text := a.ask("POST", "/server-snapshots", "demo", newSnapshot); status != http.StatusAccepted {
		t.Fatalf("its owner gets %d: %s", status, text)
	}
	snapshot := a.completeSnapshot()
	for _, r := range [][3]string{
		{"GET", snapshot}, {"DELETE", snapshot}, {"POST", snapshot + "/rollback"}, {"POST", snapshot + "/clone", `{"clone":{"name":"x"}}`},
		{"GET", "/server-snapshots?server=" + webID}, {"POST", "/server-snapshots", newSnapshot},
		{"POST", "/server-snapshots", strings.Replace(newSnapshot, "web", webID, 1)},
	} {
		if status, _, text := a.ask(r[0], r[1], "other", r[2]); status != http.StatusNotFound {
			t.Errorf("%v: %d %s", r, status, text)
		}
	}
	for token, want := range map[string]bool{"demo": true, "other": false} {
		if _, _, text := a.ask("GET", "/server-snapshots", token, ""); strings.Contains(text, "before") != want {
			t.Errorf("the list of %s is %s", token, text)
		}
	}
	if _, _, text := a.ask("GET", "/nodes/node-1/removal", "admin", ""); !strings.Contains(text, strings.TrimPrefix(snapshot, "/server-snapshots/")) {
		t.Errorf("the removal preview lacks the snapshot: %s", text)
	}
}

func TestServerSnapshots_OfALockedServerAreDeletedOnlyByAdministrators(t *testing.T) {
	a := newAPI(t)
	a.instance(webID, a.Node.ID, &cluster.Explanation{Node: a.Node.ID})
	a.reportRunning(webID)
	a.Must(&cluster.UpdateInstance{ID: webID, Locked: new("admin")})
	a.ask("POST", "/server-snapshots", "demo", newSnapshot)
	snapshot := a.completeSnapshot()
	if status, _, text := a.ask("DELETE", snapshot, "demo", ""); status != http.StatusConflict || !strings.Contains(text, "is locked") {
		t.Errorf("a member gets %d: %s", status, text)
	}
	if status, _, text := a.ask("DELETE", snapshot, "admin", ""); status != http.StatusNoContent {
		t.Errorf("an administrator gets %d: %s", status, text)
	}
}

// One request creates a clone and its snapshot, or neither. A lock of the original does not keep the
// snapshot from being deleted.
func TestClone_OfAServerAsItIsNowIsOneRequest(t *testing.T) {
	a := newAPI(t)
	a.instance(webID, a.Node.ID, &cluster.Explanation{Node: a.Node.ID})
	a.reportRunning(webID)
	a.Must(&cluster.UpdateInstance{ID: webID, Locked: new("admin")})
	const request, body = "POST /instances/" + webID + "/clone", `{"clone":{"name":"twin"}}`
	want := func(servers, snapshots int) {
		t.Helper()
		v := a.Local()
		if i, n := len(slices.Collect(v.Instances())), len(slices.Collect(v.ServerSnapshots(""))); i != servers || n != snapshots {
			t.Fatalf("there are %d servers and %d snapshots, want %d and %d", i, n, servers, snapshots)
		}
	}
	limit := func(limits map[cluster.QuotaName]int64) {
		old, _ := a.Local().Quota(a.Projs["demo"])
		a.Must(&cluster.PutQuota{Quota: cluster.Quota{Project: a.Projs["demo"], Limits: limits, Revision: cmp.Or(old, &cluster.Quota{}).Revision}})
	}
	a.as("other", 404, request, body)
	a.as("demo", 400, request, `{"clone":{"name":"twin","flavor":"none"}}`)
	for _, full := range []cluster.QuotaName{cluster.QuotaInstances, cluster.QuotaSnapshots} {
		limit(map[cluster.QuotaName]int64{full: 0})
		a.as("demo", 403, request, body)
	}
	want(1, 0)

	limit(nil)
	made := a.as("demo", 202, request, body, "Idempotency-Key", "once")
	if again := a.as("demo", 202, request, body, "Idempotency-Key", "once"); again != made {
		t.Errorf("the repeated request gets %s instead of %s", again, made)
	}
	want(2, 1)
	for in := range a.Local().InstancesOn("") {
		a.Must(&cluster.PlaceInstance{ID: in.ID, Generation: in.Generation, Epoch: in.Epoch, Node: a.Node.ID})
	}
	a.completeSnapshot()
	for r := range a.Local().BackupRestoresOn(a.Node.ID) {
		a.Must(&cluster.ReportBackupRestore{ID: r.ID, Node: r.Node, Done: true})
	}
	want(2, 0)
}

// A clone needs its temporary snapshot and its volumes. Whichever of them exceeds the quota, the
// refusal says the sum.
func TestClone_RefusalSaysTheWholeNeed(t *testing.T) {
	a := newProtectedServer(t)
	a.attachData()
	a.attachVolume("8f14e45f-ceea-467f-a0e6-f1d2c3b4a591", "logs")
	const request, body = "POST /instances/" + webID + "/clone", `{"clone":{"name":"twin"}}`
	project := a.Projs["demo"]
	in, _ := a.Local().Instance(webID)
	used, need := a.Local().Usage(project).GiB, in.Spec.Flavor.DiskGiB+4
	leave := func(gib int64) {
		quota := cluster.Quota{Project: project, Limits: map[cluster.QuotaName]int64{cluster.QuotaGigabytes: used + gib}}
		if old, ok := a.Local().Quota(project); ok {
			quota.Revision = old.Revision
		}
		a.Must(&cluster.PutQuota{Quota: quota})
	}
	for _, left := range []int64{1, need - 1} {
		leave(left)
		status, header, text := a.ask("POST", strings.TrimPrefix(request, "POST "), "demo", body)
		want := fmt.Sprintf("This needs %d GiB, but the project's quota has %d GiB left.", need, left)
		if advice := header.Get(rest.AdviceHeader); !strings.Contains(advice, want) {
			t.Errorf("want %q, got %d %s %s", want, status, text, advice)
		}
	}
	leave(need)
	a.as("demo", http.StatusAccepted, request, body)
}
