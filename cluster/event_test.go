package cluster

import (
	"bytes"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// fillEventTables leaves a webhook, an event and a record of dropped events.
func (w *testCluster) fillEventTables() {
	w.do(&CreateWebhook{Webhook: Webhook{ID: "hook", Name: "chat", URL: "https://example.org/"}})
	w.now = w.now.Add(EventRetention + Day)
	w.do(&RecordEvents{Events: []ReportedEvent{{Audit: Audit{Action: "node.down"}}}})
}

// eventsAfter summarizes the events that follow an ID, one line for each.
func (w *testCluster) eventsAfter(project ProjectID, after uint64) string {
	var lines []string
	for e := range w.s.View().Events(project, after) {
		lines = append(lines, strings.Join(strings.Fields(fmt.Sprint(e.Action, " ", e.Result(), " ", e.ObjectName, " ", e.ProjectName)), " "))
	}
	return strings.Join(lines, "\n")
}

func (w *testCluster) wantEvents(after uint64, want ...string) {
	w.t.Helper()
	if got := w.eventsAfter("", after); got != strings.Join(want, "\n") {
		w.t.Errorf("the events are:\n%s\nwant:\n%s", got, strings.Join(want, "\n"))
	}
}

// A create is proposed twice under one ID, and the server is deleted later. Each request has one
// event with the server's name, and the states that the server reaches have their own.
func TestAudit_IsStoredOnceWithTheResult(t *testing.T) {
	w := newTestCluster(t)
	by := Audit{Action: "server.create", ObjectType: "server", Create: true, User: root, Project: home}
	for range 2 {
		if r := w.apply(Command{ID: "once", Audit: &by, Op: create("a", first)}); !r.Audited {
			t.Errorf("the result is %+v", r)
		}
	}
	w.do(&RecordEvents{Events: []ReportedEvent{{Audit: by, Failed: true, Unless: "once"}}})
	if r := w.apply(Command{Audit: &by, Op: &PutPort{Port: *somePort("p", "p")}}); r.Audited {
		t.Error("a command that creates no server has an event")
	}
	w.apply(Command{Audit: &by, Op: create("a", first)})
	w.reports("a", power(PowerRunning))
	w.reports("a", func(r *InstanceReport) { r.Error = "no disk on host-n1" })
	w.apply(Command{Audit: &Audit{Action: "server.delete", ObjectType: "server", Object: "a", Project: home}, Op: &DeleteInstance{ID: "a"}})
	w.gone("a", first)
	w.wantEvents(0, "server.create succeeded a admin", "server.create failed admin", "server.active succeeded a admin",
		"server.error failed a admin", "server.delete succeeded a admin", "server.deleted succeeded a admin")
	for e := range w.s.View().Events(home, 3) {
		if shown := fmt.Sprint(e.JSON(false)); strings.Contains(shown, "host-") {
			t.Errorf("a member sees a host's name: %s", shown)
		}
	}
}

func TestAudit_IsShownToTheRightProject(t *testing.T) {
	w := newTestCluster(t)
	w.do(&PutProject{Project: Project{ID: abroad, Name: "abroad"}})
	w.active("a")
	start := w.s.View().LastEventID()
	w.do(&RecordEvents{Events: []ReportedEvent{
		{Audit: Audit{Action: "server.stop", ObjectType: "server", Object: "a", Project: abroad, Admin: true}},
		{Audit: Audit{Action: "server.stop", ObjectType: "server", Object: "a", Project: abroad}, Failed: true},
		{Audit: Audit{Action: "node.drain", ObjectType: "node", Object: "host-n1", Project: abroad, Admin: true}},
		{Audit: Audit{Action: "keypair.delete", ObjectType: "keypair", Object: "laptop", Project: abroad}},
	}})
	w.wantEvents(start, "server.stop succeeded a admin", "server.stop failed abroad", "node.drain succeeded host-n1",
		"keypair.delete succeeded")
	if got := w.eventsAfter(abroad, 0); got != "server.stop failed abroad" {
		t.Errorf("the other project sees %q", got)
	}
}

func TestEvents_TellOfAFailover(t *testing.T) {
	w := haven(t)
	start := w.s.View().LastEventID()
	w.enrol("n3", "192.0.2.3")
	w.do(&BeginTerm{Term: "t2", Leader: "n3"})
	w.do(&LoseNode{Node: first, Term: "t2"})
	w.do(&PlaceMove{ID: "a", Operation: w.instance("a").Op.ID, Node: "n2"})
	w.says("a", PowerRunning)
	n, _ := w.s.View().Node(first)
	w.do(&ReturnNode{Node: first, Lost: n.Lost.At})
	w.wantEvents(start, "node.joined succeeded host-n3", "node.became_leader succeeded host-n3",
		"node.declared_dead failed host-n1", "server.failover_ended succeeded a admin", "node.returned succeeded host-n1")
}

func TestEvents_WaitForTheUpgradeOfEveryNode(t *testing.T) {
	w := newTestCluster(t)
	old := someNode(first, "192.0.2.1")
	old.Commands = commandSet13 - 1
	w.do(&UpdateNode{Node: old})
	w.active("a")
	w.enrol("n2", "192.0.2.2")
	w.refuse(&RecordEvents{}, Conflict, "upgraded")
	w.refuse(&CreateWebhook{Webhook: Webhook{ID: "hook", Name: "chat", URL: "https://example.org/"}}, Conflict, "upgraded")
	w.wantEvents(0)
}

// One project causes more events than the log holds. It loses its own, and only its readers and
// those of the whole log are told.
func TestEvents_AFloodDropsOnlyItsOwnHistory(t *testing.T) {
	w := newTestCluster(t)
	w.active("a")
	batch := slices.Repeat([]ReportedEvent{{Audit: Audit{Action: "port.create", Project: abroad}}}, MaxReportedEvents)
	for range MaxLogEvents/MaxReportedEvents + 2 {
		w.index++
		must(w.s.Apply(w.index, []Command{{Op: &RecordEvents{Events: batch}}}))
	}
	v := w.s.View()
	if err := v.Verify(); err != nil {
		t.Fatal(err)
	}
	if got := w.eventsAfter(home, 0); got != "server.active succeeded a admin" {
		t.Errorf("the quiet project has %q", got)
	}
	if kept := len(slices.Collect(v.EventsBefore("", math.MaxUint64))); kept > MaxLogEvents || kept < MaxLogEvents-eventsDroppedAtOnce {
		t.Errorf("the log has %d events", kept)
	}
	for _, project := range []ProjectID{"", abroad} {
		read := slices.Collect(v.Events(project, 1))
		if read[0].Action != ActionEventsDropped || read[1].ID != read[0].ID+1 {
			t.Errorf("project %q: a late reader gets %+v and %+v", project, read[0], read[1])
		}
		if notice := v.EventsDropped(project, read[0].ID); notice != nil {
			t.Errorf("project %q: a reader that resumes from the notice is told again", project)
		}
	}
}

func TestEvents_ExpireAndTheirIDsAreNotReusedAfterARestore(t *testing.T) {
	w := newTestCluster(t)
	w.do(&PutProject{Project: Project{ID: abroad, Name: "abroad"}})
	w.active("a")
	w.do(&RecordEvents{Events: []ReportedEvent{{Audit: Audit{Action: "node.down"}}}})
	w.fillEventTables()
	if got := w.eventsAfter(abroad, 0); got != "" {
		t.Errorf("a project that lost no event has %q", got)
	}
	if got := w.eventsAfter(home, 0); got != "events.dropped failed" {
		t.Errorf("the project has %q", got)
	}
	w.do(&RestoreCluster{
		From: "c1", Authority: Authority{ClusterID: "c2"}, Node: someNode("new", "192.0.2.1"),
		Project: Project{ID: "p", Name: "other"}, Admin: User{ID: "u", Name: "other"},
	})
	w.wantEvents(eventIDsLost, "cluster.restored succeeded host-new")
}

func TestWebhooks_KeepTheirCursor(t *testing.T) {
	w := newTestCluster(t)
	w.active("a")
	hook := Webhook{ID: "hook", Name: "chat", URL: "https://example.org/"}
	w.do(&CreateWebhook{Webhook: hook})
	w.refuse(&CreateWebhook{Webhook: Webhook{ID: "other", Name: "chat", URL: hook.URL}}, Conflict, "exists")
	w.refuse(&CreateWebhook{Webhook: Webhook{ID: "other", Name: "x", URL: hook.URL, Actions: []string{""}}}, Invalid, "empty")
	w.active("b")
	for _, step := range []struct{ to, want uint64 }{{0, 1}, {99, 2}, {1, 2}} {
		w.do(&AdvanceWebhook{ID: "hook", Cursor: step.to})
		if got, _ := w.s.View().Webhook("chat"); got.Cursor != step.want {
			t.Errorf("after advancing to %d the cursor is %d, want %d", step.to, got.Cursor, step.want)
		}
	}
	w.do(&DeleteWebhook{ID: "hook"})
	w.refuse(&AdvanceWebhook{ID: "hook"}, NotFound, "hook")
}

func TestEncoding_OfAnAuditIsFixed(t *testing.T) {
	c := full(new(DeletePort).Kind())
	new(filler).fill(reflect.ValueOf(&c.Audit).Elem())
	name := filepath.Join("testdata", "commands", new(DeletePort).Kind().String()+"-audited.cbor")
	now := must(EncodeCommand(c))
	if *update {
		if err := os.WriteFile(name, now, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	golden, err := os.ReadFile(name)
	if err != nil || !bytes.Equal(golden, now) {
		t.Errorf("got %x, want %x: %v", now, golden, err)
	}
	if again, err := decodeCommand(golden); err != nil || !reflect.DeepEqual(again, c) {
		t.Errorf("decoded as %+v: %v", again, err)
	}
}

// A webhook is replaced while an alert is undelivered. A refused replacement leaves the old one.
func TestWebhooks_AReplacementGetsTheUndeliveredEvents(t *testing.T) {
	w := newTestCluster(t)
	w.do(&CreateWebhook{Webhook: Webhook{ID: "old", Name: "chat", URL: "https://example.org/"}})
	cursor := existing(w.s.View().Webhook("chat")).Cursor
	w.do(&RecordEvents{Events: []ReportedEvent{{Failed: true, Audit: Audit{Action: "node.down"}}}})
	w.refuse(&CreateWebhook{Webhook: Webhook{ID: "new", Name: "chat"}, Replace: true}, Invalid, "empty")
	w.do(&CreateWebhook{Webhook: Webhook{ID: "new", Name: "chat", URL: "https://example.com/"}, Replace: true})
	if all := collect(w.s.View().Webhooks()); len(all) != 1 || all[0].ID != "new" || all[0].Cursor != cursor || cursor == w.s.View().LastEventID() {
		t.Errorf("there are %d webhooks, and the first is %+v, want the cursor %d", len(all), all[0], cursor)
	}
}
