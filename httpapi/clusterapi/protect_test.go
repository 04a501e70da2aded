package clusterapi_test

import (
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/httpapi/image/fetch"
)

// threeHosts adds two hosts that are up and vote, and returns the first.
func (a *api) threeHosts() cluster.NodeID {
	a.t.Helper()
	a.Must(&cluster.PutJoinToken{Token: cluster.JoinToken{ID: "two", Hash: cluster.Hash{2}, Uses: 2, Expires: cluster.At(time.Now().Add(time.Hour))}})
	for _, n := range []string{"2", "3"} {
		id := cluster.NodeID("host" + n)
		a.Must(&cluster.EnrolNode{Token: "two", Secret: cluster.Hash{2}, Node: cluster.Node{
			ID: id, Name: "node-" + n, Address: "192.0.2.2" + n, Zone: "nova", Voter: cluster.VoterAuto, Commands: cluster.CommandVersion,
			Capacity: a.Node.Capacity, Host: cluster.HostFacts{Type: "fake", Ready: true},
		}})
		a.members[id] = clusterapi.Member{Voter: true, InRaft: true, Up: true}
	}
	return "host2"
}

// protect sends a request as root on the local socket, or with a token. It returns the steps as
// "name:action", or the refusal. Nothing delivers mail in these tests.
func (a *api) protect(token string, status int, fields string) (steps string, plan clusterapi.ProtectPlan) {
	a.t.Helper()
	body, text := `{"protect":{`+fields+`}}`, ""
	if token == "root" {
		config := a.config()
		config.URLs, config.Log = fetch.New(nil, func(netip.Addr) bool { return false }), slog.New(slog.DiscardHandler)
		req, w := httptest.NewRequest(http.MethodPost, "http://node/cluster/v1/protect", strings.NewReader(body)), httptest.NewRecorder()
		req.Header.Set("Content-Type", "application/json")
		clusterapi.LocalRouter(config).ServeHTTP(w, req)
		if text = w.Body.String(); w.Code != status {
			a.t.Fatalf("%s: %d instead of %d: %s", fields, w.Code, status, text)
		}
	} else {
		text = a.as(token, status, "POST /protect", body)
	}
	var res struct{ Plan clusterapi.ProtectPlan }
	if err := json.Unmarshal([]byte(text), &res); err != nil || status != http.StatusOK {
		return text, plan
	}
	for _, s := range res.Plan.Steps {
		steps += " " + s.Name + ":" + s.Action
	}
	return steps[1:], res.Plan
}

func (a *api) wantUnprotected() {
	a.t.Helper()
	v := a.Local()
	for range v.BackupSchedules() {
		a.t.Fatal("there is a schedule")
	}
	if _, ok := v.BackupTarget(""); ok || v.Settings().RecycleBin != 0 || a.stored["/nas"] != "" {
		a.t.Fatalf("something was set up: %+v, %v", v.Settings(), a.stored)
	}
}

// Root sees the plan, carries it out, and repeats the command, which then changes nothing.
func TestProtect_SetsUpEverythingOnce(t *testing.T) {
	a := newAPI(t)
	a.threeHosts()
	const request = `"dir":"/nas","time_zone":"Europe/Berlin","mail":{"url":"smtp://relay.test","mail":{"to":["ops@example.org"]}}`
	const added = "target:add backups:add tests:add state:add recycle-bin:add mail:add"
	if steps, plan := a.protect("root", 200, request+`,"dry_run":true`); steps != added || plan.RecoveryKey != "" {
		t.Errorf("the dry run is %+v", plan)
	}
	a.wantUnprotected()
	if steps, plan := a.protect("root", 200, request); steps != added || plan.RecoveryKey != "key-of-backups" || plan.MailID == "" {
		t.Errorf("the result is %+v", plan)
	}
	schedules := a.as("admin", 200, "GET /backup-schedules", "")
	for _, want := range []string{`"cluster":true`, `"all_projects":true`, `"test_every_seconds":604800`, `"monthly":6`, "Europe/Berlin"} {
		if !strings.Contains(schedules, want) {
			t.Errorf("the schedules lack %s: %s", want, schedules)
		}
	}
	if s := a.Local().Settings(); s.RecycleBin != 24*time.Hour {
		t.Errorf("the settings are %+v", s)
	}
	a.as("admin", 403, "GET /backup-targets/backups/recovery-key", "")

	index := a.Local().Index()
	for _, again := range []string{request, strings.Replace(request, "/nas", "/nas/", 1), ""} {
		if steps, plan := a.protect("root", 200, again); steps != strings.ReplaceAll(added, "add", "keep") || plan.RecoveryKey != "" {
			t.Errorf("the repetition is %+v", plan)
		}
	}
	if text, _ := a.protect("root", 409, `"dir":"/other"`); !strings.Contains(text, "nothing would be written") || a.Local().Index() != index {
		t.Errorf("something changed, or another directory gets %s", text)
	}
}

func TestProtect_RefusalsChangeNothing(t *testing.T) {
	a := newAPI(t)
	a.stored["/used"] = "other-key"
	for _, c := range []struct {
		token         string
		status        int
		fields, words string
	}{
		{"root", 400, ``, "--dir"},
		{"root", 400, `"dir":"nas"`, "absolute"},
		{"root", 400, `"dir":"/nas","skip":["backups"]`, "cannot be skipped"},
		{"root", 400, `"dir":"/nas","schedule":"soon"`, "Invalid backup schedule"},
		{"root", 400, `"dir":"/nas","mail":{"url":"smtp://relay.test"}`, "recipient"},
		{"root", 409, `"dir":"/used"`, "already holds"},
		{"root", 409, `"dir":"/used","dry_run":true`, "already holds"},
		{"root", 400, `"dir":"/nas","mail":{"name":"a\u0000","url":"smtp://relay.test","mail":{"to":["a@example.org"]}}`, "name"},
		{"root", 400, `"dir":"/nas","dry_run":true,"mail":{"name":"a\u0000","url":"smtp://relay.test","mail":{"to":["a@example.org"]}}`, "name"},
		{"admin", 403, `"dir":"/nas"`, "--skip state"},
		{restrictedToken, 403, `"dir":"/nas","skip":["state"]`, "restricted"},
		{"demo", 403, `"dry_run":true`, ""},
	} {
		if text, _ := a.protect(c.token, c.status, c.fields); !strings.Contains(text, c.words) {
			t.Errorf("%s: %s", c.fields, text)
		}
		a.wantUnprotected()
	}
}

// An administrator protects the servers through the API, and may read that target's key. So root has
// to give the cluster's state a target of its own.
func TestProtect_KeepsTheStateFromAdministrators(t *testing.T) {
	a := newAPI(t)
	a.threeHosts()
	if steps, plan := a.protect("admin", 200, `"dir":"/nas","skip":["state","tests"]`); plan.RecoveryKey == "" ||
		steps != "target:add backups:add tests:skip state:skip recycle-bin:add mail:skip" {
		t.Errorf("the result is %+v", plan)
	}
	a.protect("root", 403, `"dir":"/nas"`)
	if steps, _ := a.protect("root", 200, `"dir":"/vault"`); steps != "target:add backups:keep tests:add state:add recycle-bin:keep mail:skip" {
		t.Errorf("root's steps are %s", steps)
	}
	for s := range a.Local().BackupSchedules() {
		if target, _ := a.Local().BackupTarget(s.Target); s.Of.Cluster != (target.Dir == "/vault") || s.Of.Cluster != (s.Settings().TestEvery == 0) {
			t.Errorf("schedule %+v writes to %s", s, target.Dir)
		}
	}
	if _, plan := a.protect("admin", 200, `"dir":"/vault"`); plan.RecoveryKey != "" {
		t.Error("an administrator gets the key of root's target")
	}
}
