package clusterapi_test

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/httpapi/image/fetch"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/httpapi/rest/resttest"
)

// polled is a backend whose every view is outdated at once.
type polled struct{ *resttest.Cloud }

func (p polled) Latest() (*cluster.View, <-chan struct{}) {
	changed := make(chan struct{})
	close(changed)
	return p.Local(), changed
}

// eventAPI is an api with a real server, for streams.
type eventAPI struct {
	*api
	url      string
	stopping chan struct{}
}

func newEventAPI(t *testing.T) *eventAPI {
	a := &eventAPI{api: newAPI(t), stopping: make(chan struct{})}
	c := a.config()
	c.Backend, c.Stopping, c.URLs = polled{a.Cloud}, a.stopping, fetch.New(nil, func(netip.Addr) bool { return false })
	r := chi.NewRouter()
	service := rest.Service{Name: "cluster", Errors: rest.NovaErrors, Log: slog.New(slog.DiscardHandler), Crowd: rest.NewAdmission()}
	r.Mount("/cluster", service.Wrap(clusterapi.Router(c)))
	a.handler = r
	server := httptest.NewServer(r)
	t.Cleanup(server.Close)
	a.url = server.URL
	return a
}

// record adds an event of an administrator's request for an object of a project.
func (a *eventAPI) record(action, project string, failed bool) {
	a.Must(&cluster.RecordEvents{Events: []cluster.ReportedEvent{{Failed: failed, Message: "on node-1", Audit: cluster.Audit{
		Action: action, ObjectType: "project", Object: string(a.Projs[project]), User: a.Users["admin"], Admin: true, Node: "node-1", Source: "192.0.2.9",
	}}}})
}

// follow opens a stream. next returns the ID and the action of the next event, or "end".
func (a *eventAPI) follow(t *testing.T, token, query string, headers ...string) (status int, next func() string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	req, _ := http.NewRequestWithContext(ctx, "GET", a.url+"/cluster/v1/events?follow=true&"+query, nil)
	req.Header.Set(rest.TokenHeader, token)
	for i := 0; i < len(headers); i += 2 {
		req.Header.Set(headers[i], headers[i+1])
	}
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { res.Body.Close() })
	lines := bufio.NewScanner(res.Body)
	return res.StatusCode, func() string {
		for previous := ""; lines.Scan(); previous = lines.Text() {
			if data, ok := strings.CutPrefix(lines.Text(), "data: "); ok {
				var e cluster.EventJSON
				if err := json.Unmarshal([]byte(data), &e); err != nil || previous != fmt.Sprint("id: ", e.ID) {
					t.Fatalf("the frame is %q, %q: %v", previous, data, err)
				}
				return fmt.Sprint(e.ID, " ", e.Action)
			}
		}
		if lines.Err() != nil {
			t.Fatal(lines.Err())
		}
		return "end"
	}
}

func TestEvents_AreListedByRoleAndFilter(t *testing.T) {
	a := newEventAPI(t)
	a.record("server.create", "demo", false)
	a.record("server.stop", "other", false)
	a.record("volume.delete", "demo", true)
	for _, c := range []struct{ token, query, want string }{
		{"admin", "", "[3 2 1]"},
		{"admin", "limit=1&before=3&after=&object=", "[2]"},
		{"admin", "after=1", "[2 3]"},
		{"admin", "project=other", "[2]"},
		{"admin", "action=server.&user=admin", "[2 1]"},
		{"admin", "result=failed", "[3]"},
		{"admin", "since=2199-01-01T00:00:00Z", "[]"},
		{"viewer", "", "[3 1]"},
		{"demo", "object=" + string(a.Projs["other"]), "[]"},
		{"demo", "project=" + string(a.Projs["other"]), "403"},
		{"", "", "401"},
		{"admin", "project=nobody", "404"},
		{"admin", "after=4", "409"},
		{"admin", "after=-1", "400"},
		{"admin", "limit=10001", "400"},
		{"admin", "result=ok", "400"},
	} {
		status, _, body := a.ask("GET", "/events?"+c.query, c.token, "")
		got := fmt.Sprint(status)
		if page := (clusterapi.Events{}); status == http.StatusOK && json.Unmarshal([]byte(body), &page) == nil {
			ids := []uint64{}
			for _, e := range page.Events {
				ids = append(ids, e.ID)
			}
			got = fmt.Sprint(ids)
		}
		if got != c.want {
			t.Errorf("%s asks for %q: got %s, want %s: %s", c.token, c.query, got, c.want, body)
		}
		if c.token != "admin" && (strings.Contains(body, "node-1") || strings.Contains(body, "192.0.2.9")) {
			t.Errorf("%s sees a host or an address: %s", c.token, body)
		}
	}
}

func TestEvents_StreamsResumeAndEnd(t *testing.T) {
	a := newEventAPI(t)
	a.record("first", "demo", false)
	a.record("second", "demo", false)
	_, member := a.follow(t, "demo", "")
	_, resumed := a.follow(t, "admin", "after=0", "Last-Event-ID", "1")
	a.record("third", "other", false)
	a.record("fourth", "demo", false)
	if got := fmt.Sprint(member(), ", ", resumed(), ", ", resumed(), ", ", resumed()); got != "4 fourth, 2 second, 3 third, 4 fourth" {
		t.Errorf("the streams gave %s", got)
	}
	a.Must(&cluster.DeleteUser{ID: a.Users["demo"]})
	a.record("fifth", "demo", false)
	if got := member(); got != "end" {
		t.Errorf("a user who was deleted gets %s", got)
	}
	got := resumed()
	close(a.stopping)
	if got += ", " + resumed(); got != "5 fifth, end" {
		t.Errorf("before and after the shutdown the stream gave %s", got)
	}
}

func TestEvents_AReaderIsToldOfDroppedEvents(t *testing.T) {
	a := newEventAPI(t)
	a.record("first", "demo", false)
	a.record("second", "demo", false)
	later := cluster.At(time.Now()).Add(cluster.EventRetention + time.Hour)
	if _, err := a.Propose(t.Context(), cluster.Command{Time: later, Op: &cluster.RecordEvents{}}); err != nil {
		t.Fatal(err)
	}
	a.record("server.stop", "demo", false)
	if _, next := a.follow(t, "demo", "after=1&action=server.stop"); next()+", "+next() != "2 events.dropped, 3 server.stop" {
		t.Error("the stream skips the dropped event silently")
	}
	for after, want := range []bool{true, true, false} {
		var page clusterapi.Events
		if a.want(http.StatusOK, "GET", fmt.Sprint("/events?after=", after), "", &page); page.Dropped != want {
			t.Errorf("after %d: %+v", after, page)
		}
	}
}

func TestEvents_StreamsAreLimitedForEachUser(t *testing.T) {
	a := newEventAPI(t)
	for n := range 33 {
		if status, _ := a.follow(t, "demo", ""); (status == http.StatusTooManyRequests) != (n == 32) {
			t.Fatalf("stream %d has the status %d", n+1, status)
		}
	}
	if status, _ := a.follow(t, "viewer", ""); status != http.StatusOK {
		t.Errorf("another user of the project gets %d", status)
	}
}

func TestWebhooks_AreCreatedListedAndDeleted(t *testing.T) {
	a := newEventAPI(t)
	body := func(url string) string {
		return fmt.Sprintf(`{"webhook":{"name":"chat","url":%q,"secret":"hunter2","actions":["node."]}}`, url)
	}
	for _, url := range []string{"", "ftp://example.org/hunter2", "https://me:hunter2#@example.org/", "http://10.0.0.1/hunter2"} {
		if status, _, text := a.ask("POST", "/webhooks", "admin", body(url)); status != http.StatusBadRequest || strings.Contains(text, "hunter2") {
			t.Errorf("%s: %d %s", url, status, text)
		}
	}
	if status, _, _ := a.ask("GET", "/webhooks", "demo", ""); status != http.StatusForbidden {
		t.Errorf("a member gets %d", status)
	}
	a.want(http.StatusCreated, "POST", "/webhooks", body("https://example.org/hook"), nil)
	a.want(http.StatusConflict, "POST", "/webhooks", body("https://example.org/hook"), nil)
	if _, _, text := a.ask("GET", "/webhooks", "admin", ""); !strings.Contains(text, `"actions":["node."],"signed":true`) || strings.Contains(text, "hunter2") {
		t.Errorf("the list is %s", text)
	}
	a.want(http.StatusNoContent, "DELETE", "/webhooks/chat", "", nil)
	a.want(http.StatusNotFound, "DELETE", "/webhooks/chat", "", nil)
}

func TestWebhooks_ReadOptionsAndShowNoSecret(t *testing.T) {
	a := newEventAPI(t)
	for i, x := range [][2]string{
		{`"url":"https://hooks.slack.com/services/T0/B0/hunter2 ","failed_only":true`, `"format":"slack","failed_only":true`},
		{`"url":"https://discord.com/api/webhooks/123456789012345678/hunter2"`, `"format":"discord"`},
		{`"url":"https://chat.example.org/hooks/hunter2aaaaaaaaaaaaaaaaaaa"`, `"format":"mattermost"`},
		{`"url":"https://me:hunter2@example.org/a ","headers":{"x-token":"hunter2"}`, `"headers":["Authorization","X-Token"]`},
		{`"url":"https://example.org/a ","actions":["server.*","node.,backup"]`, `/a","actions":["server.","node.","backup"]`},
		{`"url":"https://example.org/","actions":["vm."]`, "No action begins"},
		{`"url":"https://example.org/","format":"teams"`, "format must be"},
		{`"url":"https://example.org/","headers":{"Host":"hunter2"}`, "cannot be set"},
		{`"url":"https://example.org/","headers":{"A":"hunter2\r\nB: c"}`, "one line"},
		{`"url":"https://example.org/","ca_cert":"hunter2"`, "no certificate"},
	} {
		_, _, text := a.ask("POST", "/webhooks", "admin", fmt.Sprintf(`{"webhook":{"name":"h%d",%s}}`, i, x[0]))
		if !strings.Contains(text, x[1]) || strings.Contains(text, "hunter2") {
			t.Errorf("%s gives %s", x[0], text)
		}
	}
}

// Whatever the query, a member gets an answer without another project's events.
func FuzzEventQuery(f *testing.F) {
	for _, seed := range []string{"after=0&limit=5", "project=cluster:", "project=other&before=9", "since=2020-01-01T00:00:00Z"} {
		f.Add(seed)
	}
	a := &eventAPI{api: newAPI(f)}
	a.record("hidden.action", "other", false)
	f.Fuzz(func(t *testing.T, query string) {
		r, w := httptest.NewRequest("GET", "/cluster/v1/events", nil), httptest.NewRecorder()
		r.URL.RawQuery = query
		r.Header.Set(rest.TokenHeader, "demo")
		if a.handler.ServeHTTP(w, r); w.Code == http.StatusInternalServerError || strings.Contains(w.Body.String(), "hidden.action") {
			t.Errorf("%q gives %d %s", query, w.Code, w.Body)
		}
	})
}
