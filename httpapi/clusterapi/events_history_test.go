package clusterapi_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

func (a *api) wantStory(token, query string, want ...string) {
	a.t.Helper()
	page := read[clusterapi.Events](a, token, "/events?"+query)
	var got []string
	for _, e := range slices.Backward(append(page.Events, page.Earlier...)) {
		got = append(got, e.Sentence)
	}
	if !slices.Equal(got, want) {
		a.t.Errorf("%s reads for %s:\n%s\nwant:\n%s", token, query, strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// A server has a volume and is renamed, and another project and a restore test have servers of its name. Its history
// has its volume's event and nothing of the others, also after its deletion, and a search finds the words of its sentences.
func TestHistory_FollowsOneServer(t *testing.T) {
	a := newAPI(t)
	id := a.running("demo", "app")
	a.Must(&cluster.CreateVolume{Volume: cluster.Volume{ID: "v", Project: a.Projs["demo"], User: a.Users["demo"], Name: "data", SizeGiB: 1, Type: cluster.DefaultVolumeType}})
	a.Must(&cluster.AttachVolume{Volume: "v", Attachment: cluster.Attachment{ID: "at", Instance: id}})
	a.Must(&cluster.RecordEvents{Events: []cluster.ReportedEvent{{Audit: cluster.Audit{
		Action: "volume.extend", ObjectType: "volume", Object: "v", User: a.Users["demo"], Project: a.Projs["demo"],
	}}}})
	a.Must(&cluster.UpdateInstance{ID: id, Name: new("db")})
	a.Must(&cluster.PutProject{Project: cluster.Project{ID: cluster.RestoreTestProject, Name: "tests"}})
	a.Projs["tests"], a.Users["tests"] = cluster.RestoreTestProject, a.Users["admin"]
	a.running("tests", "db")

	story := []string{"Server app is running.", "demo asked to extend volume data."}
	a.wantStory("demo", "server=db", story...)
	a.wantStory("admin", "server=db", story...)
	a.wantStory("admin", "server="+string(id), story...)
	a.wantStory("other", "server="+string(id))
	a.wantStory("demo", "q=ASKED+to+extend", story[1])
	a.wantStory("admin", "q=restore+test", "The test copy of server db is running.")

	a.Must(&cluster.DeleteInstance{ID: id})
	a.Must(&cluster.ForgetInstance{ID: id})
	a.wantStory("admin", "server=db", append(story, "Server db is deleted.")...)
}

// The log has dropped a server's events. Its history still has the requests, from Nova's actions.
func TestHistory_OutlastsTheLog(t *testing.T) {
	a := newAPI(t)
	id := a.running("demo", "app")
	a.Must(&cluster.SetPower{ID: id, Wanted: cluster.WantOff, User: a.Users["demo"]})
	a.report(id, cluster.PowerShutdown)
	later := a.Local().Time().Add(cluster.EventRetention + cluster.Day)
	audit := &cluster.Audit{Action: "server.start", ObjectType: "server", Object: string(id), User: a.Users["demo"], Project: a.Projs["demo"]}
	if _, err := a.Propose(t.Context(), cluster.Command{Time: later, Audit: audit, Op: &cluster.SetPower{ID: id, Wanted: cluster.WantOn}}); err != nil {
		t.Fatal(err)
	}
	a.wantStory("demo", "server=app", "demo asked to create server app.", "demo asked to stop server app.", "demo asked to start server app.")
	a.wantStory("demo", "server=app&q=stop", "demo asked to stop server app.")
	a.wantStory("other", "server="+string(id))
}

// A request fails for a reason that mentions a host. The event has the host's name, which members must not read or find.
func TestHistory_HidesHostsInFailuresFromMembers(t *testing.T) {
	a := newAPI(t)
	id := a.running("demo", "app")
	a.Must(&cluster.SetPower{ID: id, Wanted: cluster.WantOff, User: a.Users["demo"]})
	in, _ := a.Local().Instance(id)
	a.Must(&cluster.ReportInstances{Node: in.Node, Reports: []cluster.InstanceReport{{
		ID: id, Generation: in.Generation, Epoch: in.Epoch, Power: cluster.PowerShutdown, Detail: "The copy on " + a.Local().HostInText(in.Node) + " is lost.",
	}}})
	for token, host := range map[string]string{"demo": "a host", "admin": a.Node.Name} {
		events := read[clusterapi.Events](a, token, "/events?server=app&result=failed").Events
		if len(events) != 1 || events[0].Message != "The copy on "+host+" is lost." {
			t.Errorf("%s reads %+v", token, events)
		}
	}
	a.wantStory("demo", "q="+a.Node.Name)
}

// A server has moved to another project. Its new members do not learn who had it before, as they do not from the log.
func TestHistory_BeginsForMembersWithTheMoveToTheirProject(t *testing.T) {
	a := newAPI(t)
	id := a.running("demo", "app")
	a.Must(&cluster.TransferInstance{ID: id, By: cluster.By{Request: "req-2", User: a.Users["admin"]}, Project: a.Projs["other"]})
	a.report(id, cluster.PowerRunning)
	for _, at := range []cluster.Time{a.Local().Time(), a.Local().Time().Add(cluster.EventRetention + cluster.Day)} {
		audit := cluster.Audit{Action: "volume.create", ObjectType: "volume", User: a.Users["other"], Project: a.Projs["other"]}
		if _, err := a.Propose(t.Context(), cluster.Command{Time: at, Op: &cluster.RecordEvents{Events: []cluster.ReportedEvent{{Audit: audit}}}}); err != nil {
			t.Fatal(err)
		}
	}
	for token, want := range map[string]int{"other": 1, "admin": 2} {
		if page := read[clusterapi.Events](a, token, "/events?server=app"); len(page.Earlier) != want || !page.Dropped {
			t.Errorf("%s reads %+v, want %d requests and the notice of dropped events", token, page, want)
		}
	}
}
