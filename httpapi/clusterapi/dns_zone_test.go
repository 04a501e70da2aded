package clusterapi_test

import (
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// A restored server takes the place of a stopped one, and with that its name.
func TestServerDNS_GoesToASuccessor(t *testing.T) {
	a := newProtectedServer(t)
	a.as("admin", 200, "PUT /settings", `{"settings":{"dns_zone":"cloud.test"}}`)
	backup := a.saveServer(webID)
	a.Must(&cluster.SetPower{ID: webID, Wanted: cluster.WantOff})
	a.report(webID, cluster.PowerShutdown)
	old, _ := a.Local().Instance(webID)
	a.Must(&cluster.TakeServerPlace{Lost: webID, New: cluster.RestoreServerBackup{
		Restore: cluster.RestoreRequest{ID: "r", Backup: backup, By: cluster.By{User: old.User, Request: "req-2"}},
		Project: old.Project, Spec: old.Spec, Server: cluster.NewInstance{ID: "next", Name: "Web", Hostname: "web"},
	}})
	a.finishRestore("next", "host2")
	a.reportRunning("next")
	for id, want := range map[string]string{webID: "", "next": "web.demo.cloud.test"} {
		if got := read[struct{ DNS clusterapi.ServerDNS }](a, "demo", "/instances/"+id+"/dns").DNS.Name; got != want {
			t.Errorf("server %s is named %q, want %q", id, got, want)
		}
	}
}
