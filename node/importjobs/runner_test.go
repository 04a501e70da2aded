package importjobs

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/httpapi/rest/resttest"
)

// Each way in which a child ends becomes the job's status. A script stands in for the child.
func TestRunner_RecordsHowAJobEnds(t *testing.T) {
	for _, tc := range []struct{ script, status, fault string }{
		{`head -1 | grep -q hunter2 && echo '{"Machine":{"id":"a","status":"succeeded"}}'`, cluster.ImportSucceeded, ""},
		{`echo '{"Fault":"wrong password"}'`, cluster.ImportFailed, "wrong password"},
		{`exit 2`, cluster.ImportFailed, "unexpectedly"},
		{`cat >/dev/null`, cluster.ImportCancelled, ""},
		{``, cluster.ImportFailed, "restarted"},
	} {
		c := resttest.NewCloud(t)
		r := New(t.Context(), Config{Node: c.Node.ID, Cluster: c, Log: slog.New(slog.DiscardHandler)})
		r.command = []string{"sh", "-c", tc.script}
		begin := func() error {
			c.Must(&cluster.BeginImportJob{Roles: []cluster.RoleID{c.Roles["admin"]}, SecretHash: cluster.Hash{1}, Job: cluster.ImportJob{
				ID: "j", Project: c.Projs["admin"], User: c.Users["admin"], Node: c.Node.ID, Machines: []cluster.ImportJobMachine{{ID: "a"}},
			}})
			r.pass(t.Context()) // It must not take a job that is starting for one of before a restart.
			return nil
		}
		if tc.script == "" {
			_ = begin()
		} else if err := r.StartImport("j", clusterapi.ImportOrder{Source: clusterapi.ImportSource{Password: "hunter2"}}, "", begin); err != nil {
			t.Fatal(err)
		}
		if tc.status == cluster.ImportCancelled {
			c.Must(&cluster.CancelImportJob{ID: "j"})
			r.pass(t.Context())
		}
		r.children.Wait()
		r.pass(t.Context())
		if j, _ := c.Local().ImportJob("j"); j.Status != tc.status || !strings.Contains(j.Fault, tc.fault) {
			t.Errorf("%q leaves %+v", tc.script, j)
		}
	}
}
