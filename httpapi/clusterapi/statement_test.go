package clusterapi_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// Two projects have a server from the first moment of a month, and the cluster is idle until the next. The statement that is
// read then stays, although a node whose clock is behind deletes a server afterwards.
func TestStatement_IsFinalOnceItWasRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
		time.Sleep(time.Until(first))
		a := newAPI(t)
		a.Must(&cluster.RecordEvents{})
		web := a.running("demo", "web")
		a.running("other", "secret")
		statement := func(token, query string) string {
			s := read[struct{ Statement clusterapi.Statement }](a, token, "/statement?"+query).Statement
			text := fmt.Sprint(s.Month, " ", s.Final, " ", s.Pools)
			for _, p := range s.Projects {
				text += fmt.Sprint(" ", p.Name, p.Hours, " ", p.Lines[0].Name)
			}
			return text
		}
		time.Sleep(90 * time.Minute)
		if got, want := statement("viewer", ""), "2030-01 false [local] demo{3 0.75 4.5 map[local:4.5] 0 0 0} web"; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
		time.Sleep(31 * cluster.Day)
		const hours = "{1488 372 2232 map[local:2232] 0 0 0}"
		want := "2030-01 true [local] demo" + hours + " web other" + hours + " secret"
		if got := statement("admin", "month=2030-01"); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
		if _, err := a.Propose(t.Context(), cluster.Command{Time: cluster.At(time.Now().Add(-3 * time.Hour)), Op: &cluster.DeleteInstance{ID: web}}); err != nil {
			t.Fatal(err)
		}
		if got := statement("admin", "month=2030-01"); got != want {
			t.Errorf("the statement has become %s", got)
		}
		if got := statement("admin", "month=2030-01&project=other"); got != "2030-01 true [local] other"+hours+" secret" {
			t.Errorf("one project has %s", got)
		}
		for _, c := range []struct {
			token, query string
			status       int
			words        string
		}{
			{"demo", "project=other", 403, "Only administrators"},
			{"demo", "project=" + string(a.Projs["other"]), 403, "Only administrators"},
			{"admin", "project=nobody", 404, "could not be found"},
			{"demo", "month=2030-13", 400, "is not a month"},
			{"demo", "month=2030-1", 400, "such as 2030-02"},
			{"demo", "month=2030-01-15", 400, "is not a month"},
			{"demo", "month=9999-01", 400, "has not begun"},
			{"demo", "month=2029-12", 404, "The records begin on 1 January 2030."},
			{"demo", "month=0001-01", 404, "no statement"},
		} {
			a.wantText(a.as(c.token, c.status, "GET /statement?"+c.query, ""), c.words)
		}
	})
}
