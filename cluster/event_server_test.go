package cluster

import (
	"fmt"
	"strings"
	"testing"
)

// wantStory compares the events after an ID: each with its servers, its cause, and whether members may read its message.
func (w *testCluster) wantStory(after uint64, want ...string) {
	w.t.Helper()
	var got []string
	for e := range w.s.View().Events("", after) {
		line := fmt.Sprintf("%s [%s] %s", e.Action, e.Servers, e.Cause)
		if e.Failed {
			line += ": " + e.JSON(false).Message
		}
		got = append(got, strings.TrimSpace(line))
	}
	if g, w2 := strings.Join(got, "\n"), strings.Join(want, "\n"); g != w2 {
		w.t.Errorf("the events are:\n%s\nwant:\n%s", g, w2)
	}
}

// The events of a server's volume, backup and snapshot name the server, but not to a project that has guessed an ID.
func TestEvents_NameTheServersThatTheyConcern(t *testing.T) {
	w := backedUpServer(t)
	w.do(&PutProject{Project: Project{ID: "p2", Name: "two"}})
	w.do(someBackupSchedule(ScheduledSources{Server: "a"}))
	after := w.s.View().LastEventID()
	w.runSchedule("1")
	w.do(w.startBackup("a1"))
	w.takeServerSnapshot("a", "s")
	extend := Audit{Action: "volume.extend", ObjectType: "volume", Object: "v", User: root, Project: home}
	w.apply(Command{Audit: &extend, Op: &ExtendVolume{ID: "v", SizeGiB: 9, InUse: true}})
	w.apply(Command{Audit: &Audit{Action: "backup.delete", ObjectType: "backup", Object: "b", Project: home}, Op: &DeleteBackup{ID: "b"}})
	extend.Project = "p2"
	w.do(&RecordEvents{Events: []ReportedEvent{{Audit: extend, Failed: true, Message: "404"}}})
	w.wantStory(after, "backup.completed [a] the schedule "+w.backupSchedule().Name, "server_snapshot.completed [a]",
		"volume.extend [a]", "backup.delete [a]", "volume.extend [] : 404")
}

func TestEvents_SayWhatCausedThem(t *testing.T) {
	w := newTestCluster(t)
	w.enrol("n2", "192.0.2.2")
	w.active("a")
	after := w.s.View().LastEventID()
	w.draining(first, true)
	w.do(&BeginMove{ID: "a", By: By{Request: "req-drain"}, Operation: "o1", What: OpLive, Drain: true})
	w.do(&PlaceMove{ID: "a", Operation: "o1", Node: "n2"})
	w.advance("a", AdvanceOperation{Done: true})
	w.says("a", PowerRunning)
	w.says("a", PowerShutdown)
	w.do(&SetPower{ID: "a", Wanted: WantOn, User: root})
	w.says("a", PowerRunning)
	w.wantStory(after, "server.migration_ended [] the drain of its host", "server.stopped [] the guest or its host", "server.active [] a request of admin")
}

// A request is accepted, and fails later. That makes one event whose reason members can read, and none if another request took its place.
func TestEvents_TellOfAnActionThatFails(t *testing.T) {
	w := newTestCluster(t)
	w.active("a")
	by, after := By{Request: "req-1", User: root}, w.s.View().LastEventID()
	w.do(&BeginMove{ID: "a", By: by, Operation: "o1", What: OpResize, Flavor: larger()})
	w.do(&PlaceMove{ID: "a", Operation: "o1", Explanation: Explanation{Reasons: []string{"no room"}}})
	why := last(w.s.View().Actions("a")).Events[0].Details
	w.do(&SetPower{ID: "a", Wanted: WantOn, Reboot: "SOFT", User: root})
	w.reports("a", func(r *InstanceReport) { r.Detail = "The guest ignored it." })
	w.do(&SetPower{ID: "a", Wanted: WantOff, User: root})
	w.do(&DeleteInstance{ID: "a"})
	w.wantStory(after, "server.resize_ended [] a request of admin: "+why, "server.action_failed [] a request of admin: The guest ignored it.")
}
