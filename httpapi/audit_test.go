package httpapi_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/httpapi/identity"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// audited is an estate whose requests make events. It is its own rest.Auditor, without a queue.
type audited struct {
	*estate
	log  bytes.Buffer
	seen uint64 // the ID of the last event that take returned
}

func newAudited(t *testing.T) *audited {
	a := &audited{estate: newEstate(t)}
	a.routers["/identity"] = identity.Router(identity.Config{Backend: a.Cloud, Tokens: identity.NewTokens(time.Hour)})
	a.routers["/cluster"] = clusterapi.Router(clusterapi.Config{Backend: a.Cloud, Verifier: a.Cloud})
	a.handler = httpapi.New(httpapi.Config{
		Identity: a.routers["/identity"], Compute: a.routers["/compute"], Image: a.routers["/image"], Network: a.routers["/network"],
		Volume: a.routers["/volume"], LoadBalancer: a.routers["/load-balancer"], Cluster: a.routers["/cluster"], KeyManager: a.routers["/key-manager"],
		Log: slog.New(slog.NewTextHandler(&a.log, nil)), Auditor: a,
	})
	a.take()
	return a
}

func (a *audited) Node() (string, bool) { return "node-1", true }

func (a *audited) Report(e cluster.ReportedEvent) {
	a.Must(&cluster.RecordEvents{Events: []cluster.ReportedEvent{e}})
}

// take returns the events of requests since the last call.
func (a *audited) take() []*cluster.LogEvent {
	events := slices.Collect(a.Local().Events("", a.seen))
	a.seen = a.Local().LastEventID()
	return slices.DeleteFunc(events, func(e *cluster.LogEvent) bool { return e.Request == "" })
}

func summarize(events []*cluster.LogEvent) string {
	var lines []string
	for _, e := range events {
		lines = append(lines, strings.Join([]string{e.Action, e.Result(), e.UserName, e.ProjectName, e.ObjectName}, ","))
	}
	return strings.Join(lines, "; ")
}

// keystoneToken logs the administrator in, because the identity service verifies tokens itself.
func (a *audited) keystoneToken() string {
	hash, err := identity.HashPassword("correct horse")
	if err != nil {
		a.t.Fatal(err)
	}
	u, _ := a.Local().UserNamed("admin")
	changed := *u
	changed.PasswordHash = hash
	a.Must(&cluster.PutUser{User: changed})
	w := httptest.NewRecorder()
	a.handler.ServeHTTP(w, httptest.NewRequest("POST", "/identity/v3/auth/tokens", strings.NewReader(loginBody("admin", "correct horse"))))
	if w.Code != http.StatusCreated {
		a.t.Fatalf("login: %d %s", w.Code, w.Body)
	}
	if got := summarize(a.take()); got != "user.login,succeeded,admin,," {
		a.t.Fatalf("the login's events are %q", got)
	}
	return w.Header().Get("X-Subject-Token")
}

func loginBody(user, password string) string {
	return fmt.Sprintf(`{"auth":{"identity":{"methods":["password"],"password":{"user":{"name":%q,"domain":{"id":"default"},"password":%q}}},
		"scope":{"project":{"name":"admin","domain":{"id":"default"}}}}}`, user, password)
}

// An administrator sends every write that a router has. Each makes exactly one event with a
// readable action, so a new route cannot be forgotten.
func TestAudit_EveryWriteRouteMakesOneEvent(t *testing.T) {
	a := newAudited(t)
	keystone, tried := a.keystoneToken(), 0
	readable, parameter := regexp.MustCompile(`^[a-z][a-z0-9_]+\.[a-z][a-z0-9_]+$`), regexp.MustCompile(`\{[^}]+\}`)
	// These change nothing, make an event only once the body has named a user, or leave the events to their steps.
	silent := regexp.MustCompile(`^POST /identity/v3/(auth/tokens(/renew)?|ec2tokens|s3tokens|users/\{user\}/password)$|` +
		`/auth/sso/|/protocols/.*/auth$|/(dry-run|first-server)$`)
	for service, router := range a.routers {
		err := chi.Walk(router.(chi.Routes), func(method, route string, _ http.Handler, _ ...func(http.Handler) http.Handler) error {
			route = service + strings.ReplaceAll(route, "/*/", "/")
			if !slices.Contains([]string{"POST", "PUT", "PATCH", "DELETE"}, method) || silent.MatchString(method+" "+route) {
				return nil
			}
			token := "admin"
			if service == "/identity" {
				token = keystone
			}
			status, _ := a.send(token, method, parameter.ReplaceAllString(route, rest.NewUUID()), "[", "")
			events := a.take()
			if status == http.StatusMethodNotAllowed || service == "/identity" && status == http.StatusNotImplemented && len(events) == 0 {
				return nil
			}
			tried++
			if len(events) != 1 || !readable.MatchString(events[0].Action) || events[0].Failed != (status >= 400) || events[0].UserName != "admin" {
				t.Errorf("%s %s: status %d, events %q", method, route, status, summarize(events))
				return nil
			}
			if _, err := rest.ActionPrefixes(events[0].Action); err != nil {
				t.Errorf("%s %s: add %s to rest/audit_actions.txt, so that filters can name it", method, route, events[0].Action)
			}
			t.Logf("%s %s: %s", method, route, events[0].Action)
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	if tried < 300 {
		t.Errorf("only %d routes were tried", tried)
	}
}

func TestAudit_NamesActionUserProjectAndObject(t *testing.T) {
	a := newAudited(t)
	keystone := a.keystoneToken()
	server := "/compute/v2.1/servers/" + a.things["/compute/servers/{server}"][0]
	volume := "/volume/v3/volumes/" + a.things["/volume/volumes/{id}"][0]
	grant := fmt.Sprintf("/identity/v3/projects/%s/users/%s/roles/%s", a.Projs["demo"], a.Users["other"], a.Roles["reader"])
	create := fmt.Sprintf(`{"server":{"name":"web","imageRef":%q,"flavorRef":"1","networks":[{"uuid":%q}],"min_count":2}}`,
		a.things["/image/images/{id}"][0], a.things["/network/networks/{id}"][0])
	subnet := fmt.Sprintf(`{"name":"twice","network_id":%q,"ip_version":4,"cidr":"10.99.0.0/24"}`, a.things["/network/networks/{id}"][0])
	for _, c := range []struct {
		token, method, path, body, want string
		commands                        int
	}{
		{"demo", "POST", "/compute/v2.1/servers", create, "server.create,succeeded,demo,demo,web-1; server.create,succeeded,demo,demo,web-2", 1},
		{"demo", "POST", server + "/action", `{"reboot":{"type":"HARD"}}`, "server.reboot,succeeded,demo,demo,vm", 1},
		{"admin", "POST", server + "/action", `{"lock":null}`, "server.lock,succeeded,admin,demo,vm", 1},
		{"viewer", "POST", server + "/action", `{"os-stop":null}`, "server.stop,failed,viewer,demo,vm", 1},
		{"other", "DELETE", server, "", "server.delete,failed,other,other,", 1},
		{"demo", "POST", server + "/action", `{"error":null}`, "server.action,failed,demo,demo,vm", 1},
		{"demo", "POST", server + "/action", `{"os-getConsoleOutput":{}}`, "", 0},
		{"nobody", "DELETE", server, "", "", 0},
		{"demo", "GET", server, "", "", 0},
		{"demo", "PUT", volume, `{"volume":{"name":"renamed"}}`, "volume.update,succeeded,demo,demo,renamed", 1},
		{"demo", "POST", "/network/v2.0/networks", `{"networks":[{"name":"a"},{"name":"b"}]}`,
			"network.create,succeeded,demo,demo,a; network.create,succeeded,demo,demo,b", 2},
		{"demo", "POST", "/network/v2.0/subnets", fmt.Sprintf(`{"subnets":[%[1]s,%[1]s]}`, subnet),
			"subnet.create,succeeded,demo,demo,twice; subnet.create,failed,demo,demo,; subnet.delete,succeeded,demo,demo,twice", 3},
		{"demo", "DELETE", "/compute/v2.1/os-keypairs/none", "", "keypair.delete,failed,demo,,", 1},
		{keystone, "DELETE", "/identity/v3/OS-TRUST/trusts/none", "", "trust.delete,failed,admin,,", 1},
		{"demo", "DELETE", "/network/v2.0/address-scopes/" + a.things["/network/address-scopes/{id}"][0], "", "address_scope.delete,succeeded,demo,demo,", 1},
		{"admin", "POST", "/cluster/v1/nodes/node-1/drain", "", "node.drain,succeeded,admin,,node-1", 1},
		{"demo", "POST", "/cluster/v1/nodes/node-1/drain", "", "node.drain,failed,demo,demo,", 1},
		{keystone, "PUT", grant, "", "project.grant_role,succeeded,admin,demo,demo", 1},
	} {
		before := len(a.Applied())
		status, body := a.send(c.token, c.method, c.path, c.body, "")
		if got, commands := summarize(a.take()), len(a.Applied())-before; got != c.want || commands != c.commands {
			t.Errorf("%s %s %s: events %q from %d commands, want %q from %d (%d %s)", c.method, c.path, c.body, got, commands, c.want, c.commands, status, body)
		}
	}
	for e := range a.Local().Events(a.Projs["demo"], 0) {
		if shown := fmt.Sprint(e.JSON(false)); strings.Contains(shown, "node-1") || strings.Contains(shown, string(a.Cloud.Node.ID)) {
			t.Errorf("a member learns of a host: %s", shown)
		}
	}
	if !regexp.MustCompile(`action=server.reboot .*user_name=demo`).Match(a.log.Bytes()) {
		t.Errorf("the access log does not name the action and the user:\n%s", &a.log)
	}
}

func TestAudit_ARepeatedRequestHasOneEvent(t *testing.T) {
	a := newAudited(t)
	for _, c := range []struct{ method, path, body string }{
		{"POST", "/network/v2.0/networks", `{"network":{"name":"a"}}`},
		{"DELETE", "/compute/v2.1/servers/" + a.things["/compute/servers/{server}"][0], ""},
	} {
		for range 2 {
			r := httptest.NewRequest(c.method, c.path, strings.NewReader(c.body))
			r.Header.Set(rest.TokenHeader, "demo")
			r.Header.Set(rest.IdempotencyKeyHeader, "key")
			a.handler.ServeHTTP(httptest.NewRecorder(), r)
		}
		if events := a.take(); len(events) != 1 || events[0].Failed {
			t.Errorf("%s %s: %s", c.method, c.path, summarize(events))
		}
	}
}

// A failed login is recorded by name and address. Neither it nor an error that quotes a request's
// body brings a secret into the log.
func TestAudit_RecordsFailedLoginsAndNoSecrets(t *testing.T) {
	a := newAudited(t)
	a.send("", "POST", "/identity/v3/auth/tokens", loginBody("mallory\n", "hunter2"), "")
	_, answer := a.send("demo", "POST", "/compute/v2.1/servers", `{"server":{"name":["hunter2"],"flavorRef":"1"}}`, "")
	if !strings.Contains(answer, "hunter2") {
		t.Fatalf("the error does not quote the body, so this tests nothing: %s", answer)
	}
	events := a.take()
	if got := summarize(events); got != "user.login,failed,mallory ,,; server.create,failed,demo,demo," || events[0].Source != "192.0.2.1" {
		t.Fatalf("the events are %q", got)
	}
	if stored := fmt.Sprint(*events[0], *events[1], &a.log); strings.Contains(stored, "hunter2") {
		t.Errorf("a password was recorded: %s", stored)
	}
	if !regexp.MustCompile(`authentication refused.*user_name="mallory " from=192.0.2.1`).Match(a.log.Bytes()) {
		t.Errorf("the log does not name the user:\n%s", &a.log)
	}
}
