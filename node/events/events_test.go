package events

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/image/fetch"
	"github.com/kilonova/kilonova/httpapi/rest/resttest"
)

// testCluster is a cluster in memory. The tests run it on synctest's clock.
type testCluster struct{ *resttest.Cloud }

func newTestCluster(t *testing.T) *testCluster {
	return &testCluster{Cloud: resttest.NewCloud(t)}
}

func (c *testCluster) do(t *testing.T, op cluster.Op) {
	t.Helper()
	if _, err := c.Propose(t.Context(), cluster.Command{Time: cluster.At(time.Now()), Op: op}); err != nil {
		t.Fatal(err)
	}
}

func (c *testCluster) record(t *testing.T, actions ...string) {
	for _, action := range actions {
		c.do(t, &cluster.RecordEvents{Events: []cluster.ReportedEvent{{Audit: cluster.Audit{Action: action}}}})
	}
}

func (c *testCluster) actions() (all []string) {
	for e := range c.Local().Events("", 0) {
		all = append(all, e.Action)
	}
	return all
}

// start runs a loop until the returned function is called.
func start(t *testing.T, run func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { run(ctx) })
	return func() { cancel(); wg.Wait() }
}

type counter struct{ atomic.Int64 }

func (c *counter) Inc() { c.Add(1) }

var discard = slog.New(slog.DiscardHandler)

// One address floods the node with failed logins while the cluster has no quorum. The other clients'
// events are recorded when the quorum is back, with a count of the suppressed ones, in one command.
func TestRecorder_LimitsAFloodAndSurvivesAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, suppressed := newTestCluster(t), new(counter)
		r := NewRecorder(c, c.Node.ID, suppressed, discard)
		stop := start(t, r.Run)
		c.LoseQuorum(true)
		before := len(c.Applied())
		for range 1000 {
			r.Report(cluster.ReportedEvent{Failed: true, Audit: cluster.Audit{Action: "user.login", Source: "192.0.2.1"}})
		}
		r.Report(cluster.ReportedEvent{Failed: true, Audit: cluster.Audit{Action: "user.login", Source: "192.0.2.2"}})
		r.Report(cluster.ReportedEvent{Failed: true, Audit: cluster.Audit{Action: "server.stop", Project: c.Projs["demo"]}})
		time.Sleep(time.Minute)
		c.LoseQuorum(false)
		time.Sleep(time.Minute)
		want := append(slices.Repeat([]string{"user.login"}, loginClass.perClient+1), "server.stop", "events.suppressed")
		if got := c.actions(); !slices.Equal(got, want) || suppressed.Load() != 990 || len(c.Applied()) != before+1 {
			t.Errorf("%d commands recorded %v, and %d events were suppressed", len(c.Applied())-before, got, suppressed.Load())
		}
		r.Report(cluster.ReportedEvent{Audit: cluster.Audit{Action: "last"}})
		stop()
		if !slices.Contains(c.actions(), "last") {
			t.Error("an event that was queued at the shutdown is lost")
		}
	})
}

func TestWatchNodes_RecordsEachChangeOnceAcrossLeaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestCluster(t)
		for _, up := range []bool{true, false, false, true} {
			stop := start(t, func(ctx context.Context) {
				WatchNodes(ctx, c, func() map[cluster.NodeID]bool { return map[cluster.NodeID]bool{c.Node.ID: up} })
			})
			time.Sleep(time.Minute)
			stop()
		}
		if got := c.actions(); !slices.Equal(got, []string{"node.down", "node.up"}) {
			t.Errorf("the events are %v", got)
		}
	})
}

// receivers stands for the servers of webhooks. The one at "hangs" never answers.
type receivers struct {
	t      *testing.T
	broken atomic.Bool
	mu     sync.Mutex
	got    []string
}

func (r *receivers) Send(ctx context.Context, m fetch.Message) error {
	address, header, body := m.URL, m.Header, m.Body
	if address == "hangs" {
		<-ctx.Done()
		return ctx.Err()
	}
	if r.broken.Load() {
		return errors.New("the server returned 500")
	}
	mac := hmac.New(sha256.New, []byte("secret"))
	mac.Write(body)
	if got := header.Get(signatureHeader); got != fmt.Sprintf("sha256=%x", mac.Sum(nil)) {
		r.t.Errorf("the signature is %q", got)
	}
	var delivery struct{ Events []cluster.EventJSON }
	if err := json.Unmarshal(body, &delivery); err != nil {
		r.t.Error(err)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, e := range delivery.Events {
		r.got = append(r.got, e.Action)
	}
	return nil
}

// One webhook hangs and another fails for a while, during which the leader changes. The second one
// gets every event that it wants, in order.
func TestDispatcher_DeliversInOrderAcrossFailuresAndLeaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, servers, failures := newTestCluster(t), &receivers{t: t}, new(counter)
		check := func(want, lastError string) {
			t.Helper()
			servers.mu.Lock()
			defer servers.mu.Unlock()
			if hook, _ := c.Local().Webhook("b"); strings.Join(servers.got, " ") != want || hook.LastError != lastError {
				t.Errorf("delivered %v with the error %q, want %s and %q", servers.got, hook.LastError, want, lastError)
			}
		}
		d := &Dispatcher{Cluster: c, Poster: servers, Failures: failures, Log: discard}
		stop := start(t, d.Run)
		c.record(t, "node.earlier")
		c.do(t, &cluster.CreateWebhook{Webhook: cluster.Webhook{ID: "a", Name: "a", URL: "hangs"}})
		c.do(t, &cluster.CreateWebhook{Webhook: cluster.Webhook{ID: "b", Name: "b", URL: "works", Secret: "secret", Actions: []string{"node."}}})
		c.record(t, "node.1", "server.unwanted", "node.2")
		time.Sleep(time.Second)
		check("node.1 node.2", "")

		servers.broken.Store(true)
		c.record(t, "node.3", "node.4")
		time.Sleep(time.Hour)
		check("node.1 node.2", "the server returned 500")
		if n := failures.Load(); n < 60 || n > 130 {
			t.Errorf("two webhooks failed %d times in an hour", n)
		}

		stop()
		servers.broken.Store(false)
		defer start(t, d.Run)()
		time.Sleep(time.Second)
		check("node.1 node.2 node.3 node.4", "")

		c.do(t, &cluster.DeleteWebhook{ID: "a"})
		before := len(c.Applied())
		for range 100 {
			c.record(t, "server.unwanted")
			time.Sleep(200 * time.Millisecond)
		}
		time.Sleep(time.Hour)
		hook, _ := c.Local().Webhook("b")
		if commits := len(c.Applied()) - before - 100; commits > 3 || hook.Cursor != c.Local().LastEventID() {
			t.Errorf("the cursor is %d after %d commits", hook.Cursor, commits)
		}
	})
}
