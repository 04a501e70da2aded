package clusterfile_test

import (
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/httpapi/compute"
	"github.com/kilonova/kilonova/httpapi/identity"
	"github.com/kilonova/kilonova/httpapi/keymanager"
	"github.com/kilonova/kilonova/httpapi/loadbalancer"
	"github.com/kilonova/kilonova/httpapi/network"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/httpapi/rest/resttest"
	"github.com/kilonova/kilonova/httpapi/volume"
)

const password = "correct horse"

var passwordHash = sync.OnceValue(func() string { hash, _ := identity.HashPassword(password); return hash })

// site is a cluster of three hosts in memory, with the real handlers. It stands in for their storage too.
type site struct {
	*resttest.Cloud
	t              *testing.T
	public, socket http.Handler
	token          string // "" for root on the local socket

	key    string // the Idempotency-Key of the requests
	advice string // of the last reply

	ctx       context.Context // of the requests
	interrupt func()          // is called when a repository is created

	writes int    // to storage
	broken string // a directory at which a repository cannot be created
}

func newSite(t *testing.T) *site {
	s := &site{Cloud: resttest.NewCloudWith(t, passwordHash()), t: t, ctx: t.Context(), interrupt: func() {}}
	s.Must(&cluster.PutJoinToken{Token: cluster.JoinToken{ID: "two", Hash: cluster.Hash{2}, Uses: 2}})
	for _, n := range []string{"2", "3"} {
		node := s.Node
		node.ID, node.Name, node.Address = cluster.NodeID(rest.NewUUID()), "node-"+n, "127.0.0."+n
		s.Must(&cluster.EnrolNode{Token: "two", Secret: cluster.Hash{2}, Node: node})
	}
	tokens, quiet := identity.NewTokens(time.Hour), slog.New(slog.DiscardHandler)
	api := func(b rest.Backend, own http.Handler, auditor rest.Auditor) http.Handler {
		return httpapi.New(httpapi.Config{
			Identity: identity.Router(identity.Config{Backend: b, Tokens: tokens}), Compute: compute.Router(compute.Config{Backend: b, Verifier: tokens}),
			Network: network.Router(network.Config{Backend: b, Verifier: tokens}), Volume: volume.Router(volume.Config{Backend: b, Verifier: tokens}),
			LoadBalancer: loadbalancer.Router(b, tokens, nil), KeyManager: keymanager.Router(b, tokens), Cluster: own, Log: quiet, Auditor: auditor,
		})
	}
	config := clusterapi.Config{
		Backend: s.Backend, Verifier: tokens, Self: s.Node.ID, Members: s, Repositories: s, Pools: s, Ceph: s, URLs: s, Log: quiet, Auditor: auditor{s},
		Services: &clusterapi.Services{Expired: beyondLast, OnFork: func(b rest.Backend, own http.Handler) http.Handler { return api(b, own, nil) }},
	}
	s.public, s.socket = api(s.Backend, clusterapi.Router(config), auditor{s}), clusterapi.LocalRouter(config)
	config.Services.Public = s.public
	node, _ := s.Local().Node(s.Node.ID)
	node = node.Clone()
	node.Host.Inventory.Devices = []cluster.HostDevice{{Address: "0000:41:00.0", ID: "10de:2236", Cell: -1, Group: 3}}
	s.Must(&cluster.UpdateNode{Node: *node})
	if refusal := s.send("POST", "/cluster/v1/devices/offer", json.RawMessage(`{"devices":{"id":"10de:2236","alias":"gpu"}}`), nil); refusal != "" {
		t.Fatal(refusal)
	}
	return s
}

// beyondLast is the retention of a schedule that has one source and only keep.last.
func beyondLast(v *cluster.View, s *cluster.BackupSchedule) (ids []cluster.BackupID) {
	all := slices.Collect(v.Backups(cluster.BackupQuery{Schedule: s.ID}))
	for _, b := range all[min(len(all), s.Keep.Last):] {
		ids = append(ids, b.ID)
	}
	return ids
}

type auditor struct{ *site }

func (auditor) Node() (string, bool) { return "node-1", true }

func (a auditor) Report(e cluster.ReportedEvent) {
	a.Must(&cluster.RecordEvents{Events: []cluster.ReportedEvent{e}})
}

func (s *site) Prepare(_ context.Context, _ *cluster.View, t *cluster.BackupTarget, _ bool) (func(context.Context), error) {
	s.interrupt()
	if s.writes++; s.broken != "" && t.Dir == s.broken {
		return nil, cluster.Errorf(cluster.Invalid, "The disk is full.")
	}
	if t.Repository = rest.NewUUID(); t.RecoveryKey == "" {
		t.RecoveryKey = rest.NewUUID()
	}
	return nil, nil
}

func (s *site) Check(context.Context, cluster.BackupTarget) error { return nil }

func (s *site) Try(context.Context, *cluster.View, *cluster.BackupTarget, bool) error {
	s.writes++
	return nil
}

func (s *site) AddPool(_ context.Context, _ *cluster.AddStoragePool, _ []*cluster.Node, commit func() error) error {
	s.writes++
	return commit()
}

func (s *site) VerifyPool(context.Context, *cluster.CephPool) (string, error) {
	s.writes++
	return "fsid", nil
}

func (s *site) Members() map[cluster.NodeID]clusterapi.Member { return nil }

func (s *site) CheckURL(string) error { return nil }

// logIn makes the next requests those of a user in a project.
func (s *site) logIn(user, project string) {
	w := httptest.NewRecorder()
	s.public.ServeHTTP(w, httptest.NewRequest("POST", "/identity/v3/auth/tokens", strings.NewReader(
		`{"auth":{"identity":{"methods":["password"],"password":{"user":{"name":"`+user+`","domain":{"id":"default"},"password":"`+password+`"}}},
		"scope":{"project":{"name":"`+project+`","domain":{"id":"default"}}}}}`)))
	if s.token = w.Header().Get("X-Subject-Token"); s.token == "" {
		s.t.Fatalf("login: %s", w.Body)
	}
}

// send returns the body of a refusal, or "".
func (s *site) send(method, path string, body, reply any) string {
	s.t.Helper()
	text, _ := json.Marshal(body)
	r, w, h := httptest.NewRequestWithContext(s.ctx, method, path, strings.NewReader(string(text))), httptest.NewRecorder(), s.socket
	if s.token != "" {
		r.Header.Set(rest.TokenHeader, s.token)
		h = s.public
	}
	r.Header.Set(rest.IdempotencyKeyHeader, s.key)
	h.ServeHTTP(w, r)
	if s.advice = w.Header().Get(rest.AdviceHeader); w.Code >= 300 {
		return w.Body.String()
	}
	if err := json.Unmarshal(w.Body.Bytes(), reply); reply != nil && err != nil {
		s.t.Fatal(err)
	}
	return ""
}

func (s *site) export() string {
	s.t.Helper()
	var res struct{ File string }
	if refusal := s.send("GET", "/cluster/v1/file", nil, &res); refusal != "" {
		s.t.Fatal(refusal)
	}
	return res.File
}

type request = clusterapi.ApplyRequest

func (s *site) try(req request) (clusterapi.ApplyPlan, string) {
	s.t.Helper()
	var res struct{ Plan clusterapi.ApplyPlan }
	refusal := s.send("POST", "/cluster/v1/file/apply", map[string]any{"apply": req}, &res)
	return res.Plan, refusal
}

func (s *site) apply(req request) clusterapi.ApplyPlan {
	s.t.Helper()
	plan, refusal := s.try(req)
	if refusal != "" {
		s.t.Fatal(refusal)
	}
	return plan
}

// unchanged fails if do sends a command, which an event is too, or writes to storage.
func (s *site) unchanged(do func()) {
	s.t.Helper()
	commands, writes := len(s.Applied()), s.writes
	if do(); len(s.Applied()) != commands || s.writes != writes {
		s.t.Fatalf("%d commands and %d writes to storage", len(s.Applied())-commands, s.writes-writes)
	}
}

// dryRun returns the steps as lines.
func (s *site) dryRun(req request) (steps string) {
	s.t.Helper()
	req.DryRun = true
	s.unchanged(func() {
		for _, step := range s.apply(req).Steps {
			line, _ := json.Marshal(step.Line)
			steps += string(line) + " " + step.Action + " " + step.Name + ": " + step.Text + "\n"
		}
	})
	return steps
}

func (s *site) want(text string, parts ...string) {
	s.t.Helper()
	for _, part := range parts {
		if absent, negated := strings.CutPrefix(part, "NOT "); strings.Contains(text, absent) == negated {
			s.t.Errorf("want %q in:\n%s", part, text)
		}
	}
}
