package clusterapi_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

func (e *exchanges) exchangeProtection() {
	e.do("POST /protect", `{"protect":{"dir":"/protected","skip":["state"],"dry_run":true}}`)
	e.do("PUT /instances/"+webID+"/protection", `{"protection":{"ha":false}}`)
	e.do("GET /status?limit=5", "")
	e.do("GET /file", "")
	e.do("POST /file/apply", `{"apply":{"file":"settings: {placement: pack}","dry_run":true}}`)
	e.do("POST /dry-run", `{"dry_run":{"path":"/cluster/v1/instances/`+webID+`/clone","body":{"clone":{"name":"twin"}}}}`)
	e.do("POST /first-server", `{"first_server":{"request":{},"backup_schedule":{"name":"first","tag":"first","schedule":"daily","keep":{"last":1}}}}`)
	e.do("PUT /projects/demo/protection", `{"protection":{"ha":false}}`)
	e.do("POST /snapshot-schedules", `{"snapshot_schedule":{"name":"hourly","project":true,"schedule":"hourly","keep":{"last":3}}}`)
	e.do("PATCH /snapshot-schedules/hourly", `{"snapshot_schedule":{"enabled":false}}`)
	for _, request := range []string{"GET /snapshot-schedules", "GET /snapshot-schedules/hourly", "POST /snapshot-schedules/hourly/run", "DELETE /snapshot-schedules/hourly"} {
		e.do(request, "")
	}
}

func (a *api) wantMetadata(id cluster.InstanceID, want string) {
	a.t.Helper()
	if in, _ := a.Local().Instance(id); fmt.Sprint(in.Spec.Metadata) != want {
		a.t.Errorf("the metadata is %v, want %s", in.Spec.Metadata, want)
	}
}

func (a *api) saysAs(token string, status int, request, body, words string) {
	a.t.Helper()
	if text := a.as(token, status, request, body); !strings.Contains(text, words) {
		a.t.Errorf("%s %s: the response lacks %q: %s", request, body, words, text)
	}
}

// A member turns HA on. That is refused whole while it cannot work, and then adds the replica.
func TestProtection_TurnsOnAllThatFailoverNeeds(t *testing.T) {
	a := newAPI(t)
	a.instance(webID, a.Node.ID, &cluster.Explanation{Node: a.Node.ID})
	a.reportRunning(webID)
	const request, on = "PUT /instances/web/protection", `{"protection":{"ha":true}}`
	a.saysAs("demo", 409, request, on, "three hosts, or two and a witness")
	a.saysAs("admin", 409, "PUT /projects/demo/protection", on, "three hosts, or two and a witness")
	a.threeHosts()
	a.crowded = "no other node can take it: node-2 short of 3 GiB"
	if text := a.as("demo", 409, request, on); !strings.Contains(text, "needs a replica") || strings.Contains(text, "node-2") {
		t.Errorf("without space, a member gets %s", text)
	}
	a.crowded = ""
	a.as("other", 404, "PUT /instances/"+webID+"/protection", on)
	a.Must(&cluster.UpdateInstance{ID: webID, Locked: new("admin")})
	a.saysAs("demo", 409, request, on, "locked")
	a.Must(&cluster.UpdateInstance{ID: webID, Locked: new("")})
	a.wantMetadata(webID, "map[]")

	a.saysAs("demo", 200, request, on, `"pending":true`)
	a.wantMetadata(webID, "map[kilonova:ha:true kilonova:replicas:2]")
	a.Must(&cluster.UpdateInstance{ID: webID, Metadata: &map[string]string{cluster.KeyReplicas: "3"}})
	a.as("demo", 200, request, on)
	a.as("demo", 200, request, `{"protection":{"ha":false,"disposable":true}}`)
	a.wantMetadata(webID, "map[kilonova:disposable:true kilonova:replicas:3]")
}

// A clone gets HA on request, or from its project.
func TestProtection_OfClones(t *testing.T) {
	for fields, want := range map[string]string{"": "map[kilonova:ha:true kilonova:replicas:2]", `,"ha":false`: "map[]"} {
		a := newAPI(t)
		a.threeHosts()
		a.instance(webID, a.Node.ID, &cluster.Explanation{Node: a.Node.ID})
		a.reportRunning(webID)
		a.saysAs("admin", 200, "PUT /projects/demo/protection", `{"protection":{"ha":true}}`, `"servers_without_ha":1`)
		a.as("demo", 202, "POST /server-snapshots", newSnapshot)
		a.as("demo", 202, "POST "+a.completeSnapshot()+"/clone", `{"clone":{"name":"copy"`+fields+`}}`)
		for _, id := range a.Local().InstanceNames("", "copy") {
			a.wantMetadata(id, want)
			want = ""
		}
		if want != "" {
			t.Error("there is no clone")
		}
	}
}

// The routes of each kind of schedule neither show nor delete the other kind.
func TestSnapshotSchedules_AreApartFromThoseOfBackups(t *testing.T) {
	a := newAPI(t)
	a.instance(webID, a.Node.ID, &cluster.Explanation{Node: a.Node.ID})
	const hourly = `{"snapshot_schedule":{"name":%q,"server":"web","schedule":"hourly","keep":{"last":24}}}`
	a.saysAs("demo", 201, "POST /snapshot-schedules", fmt.Sprintf(hourly, "hourly"), "up to 25 snapshots in project demo, whose quota allows 10")
	a.addTargetAsRoot("vault")
	a.as("demo", 201, "POST /backup-schedules", `{"backup_schedule":{"name":"nightly","project":true,"schedule":"daily","keep":{"last":3}}}`)
	a.saysAs("demo", 409, "POST /snapshot-schedules", fmt.Sprintf(hourly, "nightly"), "The backup schedule nightly exists already")
	a.saysAs("demo", 400, "PATCH /snapshot-schedules/hourly", `{"snapshot_schedule":{"target":"vault"}}`, "has no target")
	for path, foreign := range map[string]string{"/backup-schedules": "hourly", "/snapshot-schedules": "nightly"} {
		a.as("demo", 404, "DELETE "+path+"/"+foreign, "")
		if text := a.as("demo", 200, "GET "+path, ""); strings.Contains(text, `"name":"`+foreign) || !strings.Contains(text, `"name"`) {
			t.Errorf("%s lists %s", path, text)
		}
	}
	a.as("other", 404, "GET /snapshot-schedules/hourly", "")
}
