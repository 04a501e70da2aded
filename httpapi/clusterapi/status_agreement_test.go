package clusterapi_test

import (
	"encoding/json"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// A host misses a probe, and gossip still calls it up. The incident, the quorum and the probed status agree.
func TestProbe_GivesOneAnswerAboutASilentHost(t *testing.T) {
	a := newServerOnThreeHosts(t)
	a.reconfigure(func(c *clusterapi.Config) { c.Prober = silentNodes{"host3": decided} })
	a.saysAs("admin", 200, "GET /incidents", "", `"host":"node-3","state":"suspected"`)
	a.saysAs("admin", 200, "GET /status?probe=true", "", "No answer from node-3.")
	if hosts := read[clusterapi.Quorum](a, "admin", "/quorum").Hosts; !hosts[1].Answers || hosts[2].Answers {
		t.Errorf("the hosts are %+v", hosts)
	}
	a.saysAs("admin", 200, "GET /status", "", "All 3 nodes answer.")
}

// The backup from which a new server was restored is its last backup in the status and in its list.
func TestBackups_OfARestoredServerAreThoseOfItsStatus(t *testing.T) {
	a := withServerAndTarget(t)
	origin := a.saveServer(webID)
	var res struct{ Restore clusterapi.Restore }
	if err := json.Unmarshal([]byte(a.as("demo", 202, "POST /backups/"+string(origin)+"/restore", `{"restore":{"name":"twin"}}`)), &res); err != nil {
		t.Fatal(err)
	}
	in, _ := a.Local().Instance(cluster.InstanceID(res.Restore.ServerID))
	counted, path := a.Local().BackupsOfServer(in), "/backups?server="+res.Restore.ServerID
	if listed := read[clusterapi.Backups](a, "demo", path).Backups; len(counted) != 1 || len(listed) != 1 || listed[0].ID != string(origin) {
		t.Errorf("the status counts %d backups, and the list has %+v", len(counted), listed)
	}
	for _, filter := range []string{"&status=error", "&marker=" + string(origin)} {
		if listed := read[clusterapi.Backups](a, "demo", path+filter).Backups; len(listed) != 0 {
			t.Errorf("with %s, the list has %+v", filter, listed)
		}
	}
}

// A server is saved while it runs, then while it is off, and is then started and stopped again.
func TestReplacement_KnowsThatAServerWasOffSinceItsBackup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := withServerAndTarget(t)
		power := func(wanted cluster.Power, state cluster.PowerState) {
			time.Sleep(time.Minute)
			a.Must(&cluster.SetPower{ID: webID, Wanted: wanted, Request: time.Now().Format("req-1504")})
			a.report(webID, state)
			time.Sleep(time.Minute)
		}
		expect := func(wasOff bool) {
			t.Helper()
			if plan := a.as("admin", 200, "GET /nodes/node-1/replacement", ""); !strings.Contains(plan, `"from":"backup"`) || strings.Contains(plan, "was_off") != wasOff {
				t.Errorf("the plan is %s, want was_off %t", plan, wasOff)
			}
		}
		a.saveServer(webID)
		power(cluster.WantOff, cluster.PowerShutdown)
		expect(false)
		a.saveServer(webID)
		expect(true)
		power(cluster.WantOn, cluster.PowerRunning)
		power(cluster.WantOff, cluster.PowerShutdown)
		expect(false)
	})
}

// A server in the recycle bin is counted apart, and no forecast has it wait for its host.
func TestOverview_CountsTheRecycleBinApart(t *testing.T) {
	a := newServerOnThreeHosts(t)
	a.binWeb()
	o, forecast := read[clusterapi.Overview](a, "admin", "/"), read[clusterapi.Check](a, "admin", "/check").Nodes[0]
	if o.Instances != 1 || o.InRecycleBin != 1 || forecast.Waiting != 0 {
		t.Errorf("the overview is %+v, and the forecast %+v", o, forecast)
	}
}
