package httpapi_test

import (
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// changes sends a request that must succeed, and returns the changes of its event.
func (a *audited) changes(token, request, body string) string {
	a.t.Helper()
	method, path, _ := strings.Cut(request, " ")
	status, answer := a.send(token, method, path, body, "")
	events := a.take()
	if status >= 300 || len(events) != 1 {
		a.t.Fatalf("%s: %d %s, with the events %q", request, status, answer, summarize(events))
	}
	return events[0].Changes.String()
}

func (a *audited) search(token, query string) []cluster.EventJSON {
	a.t.Helper()
	var page clusterapi.Events
	status, answer := a.send(token, "GET", "/cluster/v1/events?"+query, "", "")
	if err := json.Unmarshal([]byte(answer), &page); err != nil || status != 200 {
		a.t.Fatalf("%s: %d %s", query, status, answer)
	}
	return page.Events
}

func (a *audited) rule(port int) string {
	return fmt.Sprintf(`{"security_group_rule":{"security_group_id":%q,"direction":"ingress","protocol":"tcp","port_range_min":%d,"port_range_max":%[2]d}}`,
		cluster.DefaultSecurityGroupID(a.Projs["demo"]), port)
}

func TestAudit_HasOldAndNewValues(t *testing.T) {
	a := newAudited(t)
	server, demo := "/compute/v2.1/servers/"+a.things["/compute/servers/{server}"][0], string(a.Projs["demo"])
	for _, c := range []struct{ token, request, body, want string }{
		{"demo", "POST /network/v2.0/security-group-rules", a.rule(3389), "protocol: (none) -> tcp; port_min: (none) -> 3389; port_max: (none) -> 3389; remote: (none) -> anywhere"},
		{"admin", "PUT /compute/v2.1/os-quota-sets/" + demo, `{"quota_set":{"cores":64}}`, "quota.cores: 20 -> 64"},
		{"admin", "PUT /network/v2.0/quotas/" + demo, `{"quota":{"router":0}}`, "quota.router: 10 -> 0"},
		{"admin", "PUT /compute/v2.1/os-quota-class-sets/default", `{"quota_class_set":{"instances":7}}`, "quota.instances: 10 -> 7"},
		{"admin", "PUT /cluster/v1/settings", `{"settings":{"restarts":9}}`, "-> 9"},
		{"demo", "POST " + server + "/metadata", `{"metadata":{"kilonova:ha":"true"}}`, "metadata.kilonova:ha: (none) -> true"},
		{"demo", "DELETE " + server + "/metadata/kilonova:ha?kilonova:explicit=true", "", "metadata.kilonova:ha: true -> (none)"},
		{"demo", "POST " + server + "/action", `{"lock":null}`, "locked_by: (none) -> owner"},
		{"admin", "POST /cluster/v1/instances/" + a.things["/compute/servers/{server}"][0] + "/operators", `{"operator":{"user":"other"}}`, "operators: (none) -> other"},
		{"admin", "PUT /compute/v2.1/os-services/disable", `{"host":"node-1","binary":"nova-compute"}`, "disabled.node-1: false -> true"},
	} {
		if got := a.changes(c.token, c.request, c.body); !strings.Contains(got, c.want) {
			t.Errorf("%s has the changes %q, want %q", c.request, got, c.want)
		}
	}
}

func TestAudit_ValuesHoldNoSecret(t *testing.T) {
	a := newAudited(t)
	keystone := a.keystoneToken()
	for _, c := range []struct{ token, request, body string }{
		{keystone, "POST /identity/v3/users", `{"user":{"name":"eve","password":"hunter2 is long"}}`},
		{keystone, "PATCH /identity/v3/users/" + string(a.Users["demo"]), `{"user":{"password":"hunter2 is long"}}`},
		{keystone, "POST /identity/v3/credentials", fmt.Sprintf(`{"credential":{"type":"cert","blob":"hunter2","user_id":%q}}`, a.Users["demo"])},
		{"demo", "POST /key-manager/v1/secrets", `{"name":"s","payload":"hunter2","payload_content_type":"text/plain"}`},
		{"demo", "POST /compute/v2.1/servers/" + a.things["/compute/servers/{server}"][0] + "/metadata", `{"metadata":{"db_password":"hunter2"}}`},
		{"demo", "POST /compute/v2.1/servers/" + a.things["/compute/servers/{server}"][0] + "/metadata", `{"metadata":{"dsn":"app:hunter2@tcp(db)/x"}}`},
	} {
		if got := a.changes(c.token, c.request, c.body); strings.Contains(got, "hunter2") || strings.Contains(got, "argon") || !strings.Contains(got, "(hidden)") {
			t.Errorf("%s has the changes %q", c.request, got)
		}
	}
	hook := cluster.Webhook{ID: "w", Name: "w", URL: "https://example.com/hunter2", Secret: "hunter2", Headers: map[string]string{"X-A": "hunter2"}}
	_, err := a.Propose(t.Context(), cluster.Command{
		Op: &cluster.CreateWebhook{Webhook: hook}, Audit: &cluster.Audit{Action: "webhook.create", ObjectType: "webhook", Create: true, Admin: true, Request: "r"},
	})
	if events := a.take(); err != nil || len(events) != 1 || strings.Count(events[0].Changes.String(), "(hidden)") != 3 {
		t.Errorf("a webhook has the events %+v, %v", events, err)
	}
}

func TestAudit_RecordsSuccessfulLogins(t *testing.T) {
	a := newAudited(t)
	token := a.keystoneToken()
	if e := a.search("admin", "action=user.login")[0]; e.Message != "With password, to project admin." || e.Source != "192.0.2.1" {
		t.Errorf("the event is %+v", e)
	}
	status, _ := a.send("", "POST", "/identity/v3/auth/tokens", fmt.Sprintf(`{"auth":{"identity":{"methods":["token"],"token":{"id":%q}}}}`, token), "")
	if events := a.take(); status != 201 || len(events) > 0 {
		t.Errorf("the exchange of a token gets %d, and the events %q", status, summarize(events))
	}
}

// A search finds values, and only those that its caller may read. The period includes the time that
// an event shows.
func TestEvents_SearchByTextAndPeriod(t *testing.T) {
	a := newAudited(t)
	for token, port := range map[string]int{"demo": 3389, "admin": 5900} {
		a.changes(token, "POST /network/v2.0/security-group-rules", a.rule(port))
	}
	for query, want := range map[string][2]int{"q=port_min:+3389+TCP": {1, 1}, "q=port_min:+5900&user=admin": {1, 0}, "q=3389+udp": {0, 0}, "q=node-1&action=security": {2, 0}} {
		count := func(token string) int {
			return len(slices.DeleteFunc(a.search(token, query), func(e cluster.EventJSON) bool { return e.ID <= a.seen-2 }))
		}
		if got := [2]int{count("admin"), count("viewer")}; got != want {
			t.Errorf("%s finds %v for the administrator and the reader, want %v", query, got, want)
		}
	}
	e := a.search("admin", "limit=1")[0]
	at := func(t time.Time) string { return url.QueryEscape(t.Format(time.RFC3339Nano)) }
	if got := a.search("admin", "since="+at(e.Time)+"&until="+at(e.Time)); len(got) == 0 || got[0].ID != e.ID {
		t.Errorf("at its own time, event %d is not in %+v", e.ID, got)
	}
	if got := a.search("admin", "until="+at(e.Time.Add(-time.Millisecond))); len(got) > 0 && got[0].ID == e.ID {
		t.Errorf("event %d is listed before its time", e.ID)
	}
	for _, query := range []string{"until=yesterday", "since=2026-02-01T00:00:00Z&until=2026-01-01T00:00:00Z", "until=2026-01-01T00:00:00Z&follow=true"} {
		if status, _ := a.send("admin", "GET", "/cluster/v1/events?"+query, "", ""); status != 400 {
			t.Errorf("%s gets %d", query, status)
		}
	}
}
