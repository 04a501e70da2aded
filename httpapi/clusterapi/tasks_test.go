package clusterapi_test

import (
	"context"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// A server is built while another project's is already running.
func TestTasks_FollowAServerToItsOutcome(t *testing.T) {
	a := newAPI(t)
	a.running("other", "foreign")
	a.instance("i1", a.Node.ID, nil)
	got := read[clusterapi.Tasks](a, "viewer", "/tasks")
	if len(got.Tasks) != 1 || got.Running != 1 || got.Tasks[0].Action != "create" || got.Tasks[0].User.Name != "demo" {
		t.Fatalf("during the build, the tasks are %+v", got)
	}
	if all := read[clusterapi.Tasks](a, "admin", "/tasks").Tasks; len(all) != 2 || all[0].Object.Name != "web" {
		t.Errorf("an administrator gets %+v, want the running task and then the other project's", all)
	}
	a.report("i1", cluster.PowerRunning)
	after := read[clusterapi.Tasks](a, "viewer", "/tasks")
	if len(after.Tasks) != 1 || after.Running != 0 || after.Tasks[0].State != "succeeded" || after.Tasks[0].ID != got.Tasks[0].ID {
		t.Errorf("after the build, the tasks are %+v", after)
	}

	a.instance("i2", "", &cluster.Explanation{Considered: 1})
	if failed := read[clusterapi.Tasks](a, "demo", "/tasks").Tasks[0]; failed.State != "failed" || failed.Message == "" {
		t.Errorf("a server that no host takes has the task %+v", failed)
	}
}

func TestTasks_FollowASnapshot(t *testing.T) {
	a := newAPI(t)
	a.instance(webID, a.Node.ID, &cluster.Explanation{Node: a.Node.ID})
	a.reportRunning(webID)
	a.ask("POST", "/server-snapshots", "demo", newSnapshot)
	expect := func(state string) {
		t.Helper()
		var got []string
		for _, task := range read[clusterapi.Tasks](a, "viewer", "/tasks").Tasks {
			if task.Action == "snapshot" {
				got = append(got, task.Object.Name+" "+task.State)
			}
		}
		if len(got) != 1 || got[0] != "web "+state {
			t.Errorf("the tasks of snapshots are %q, want one of web that is %s", got, state)
		}
		if foreign := read[clusterapi.Tasks](a, "other", "/tasks").Tasks; len(foreign) != 0 {
			t.Errorf("another project gets %+v", foreign)
		}
	}
	expect("running")
	a.completeSnapshot()
	expect("succeeded")
}

type silentNodes map[cluster.NodeID]time.Time

func (s silentNodes) Silent(context.Context) map[cluster.NodeID]time.Time { return s }

// A host with a server of one project first misses a probe, and is then reported down by gossip.
func TestIncidents_ShowEachCallerItsOwnServers(t *testing.T) {
	a := newAPI(t)
	a.running("demo", "web")
	silent := silentNodes{}
	a.reconfigure(func(c *clusterapi.Config) { c.Prober = silent })
	incidents := func(token string) []clusterapi.Incident {
		return read[struct{ Incidents []clusterapi.Incident }](a, token, "/incidents").Incidents
	}
	if got := incidents("admin"); len(got) != 0 {
		t.Errorf("a healthy cluster has the incidents %+v", got)
	}
	silent[a.Node.ID] = decided
	if got := incidents("admin"); len(got) != 1 || got[0].State != "suspected" || got[0].Host != "node-1" || !got[0].Since.Equal(decided) {
		t.Errorf("after a missed probe, the incidents are %+v", got)
	}
	a.members[a.Node.ID] = clusterapi.Member{SilentFor: time.Minute}
	got := incidents("viewer")
	if len(got) != 1 || got[0].State != "down" || got[0].Host != "" || got[0].DownCount != 1 {
		t.Fatalf("a reader gets %+v", got)
	}
	if s := got[0].Down[0]; s.Name != "web" || s.Host != "" || s.Outlook != "waiting" || s.Evacuation != "loses_data" || s.Backup != nil {
		t.Errorf("the server is shown as %+v", s)
	}
	if got := incidents("other"); len(got) != 0 {
		t.Errorf("a project without servers on the host gets %+v", got)
	}
}
