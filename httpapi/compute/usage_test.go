package compute_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// A server runs for two hours, for three with 16 vCPUs, and for five in another project. Each size and each project has its own
// time, and a period that has ended stays as it was, also once the server is forgotten.
func TestUsage_CountsEachSizeAndProjectForItsOwnTime(t *testing.T) {
	l := newLab(t)
	id := l.server("demo", "s", object{"networks": "none"})
	in, _ := l.Local().Instance(id)
	at := func(later time.Duration, op cluster.Op) {
		t.Helper()
		if _, err := l.Propose(t.Context(), cluster.Command{Time: in.Times.Launched.Add(later), Op: op}); err != nil {
			t.Fatal(err)
		}
		l.ahead = later + time.Hour
	}
	want := func(project string, until time.Duration, want string) {
		t.Helper()
		const layout = "2006-01-02T15:04:05.000000"
		path := "/os-simple-tenant-usage/" + string(l.Projs[project]) + "?limit=1&start=2020-01-01&end=" + in.Times.Launched.Add(until).Std().Format(layout)
		a, got := l.do(project, "2.40", "GET", path, nil).want(200), ""
		for i := range a.count("tenant_usage", "server_usages") {
			got += fmt.Sprintf("%.3g h of %s, ", a.at("tenant_usage", "server_usages", i, "hours"), a.text("tenant_usage", "server_usages", i, "vcpus"))
		}
		if got += fmt.Sprintf("%.3g", a.at("tenant_usage", "total_vcpus_usage")); got != want {
			t.Errorf("until %s, %s has used %s, want %s", until, project, got, want)
		}
	}
	large := in.Spec.Flavor
	large.ID, large.Name, large.VCPUs = "large", "large", 16
	at(2*time.Hour, &cluster.BeginMove{ID: id, Operation: "o", What: cluster.OpResize, Flavor: &large})
	l.Must(&cluster.PlaceMove{ID: id, Operation: "o", Node: l.Node.ID})
	l.report(id, cluster.InstanceReport{Power: cluster.PowerShutdown})
	l.Must(&cluster.AdvanceOperation{ID: id, Operation: "o", Step: cluster.StepCopying, Node: l.Node.ID, Done: true})
	l.report(id, cluster.InstanceReport{Power: cluster.PowerRunning})
	l.Must(&cluster.EndMove{ID: id})
	want("demo", time.Hour, "1 h of 1, 1")
	at(5*time.Hour, &cluster.TransferInstance{ID: id, Project: l.Projs["other"]})
	at(10*time.Hour, &cluster.DeleteInstance{ID: id})
	at(10*time.Hour, &cluster.ForgetInstance{ID: id})
	for _, later := range []time.Duration{10 * time.Hour, 2 * cluster.DeletedMemory} {
		at(later, &cluster.RecordEvents{})
		want("demo", time.Hour, "1 h of 1, 1")
		want("demo", 11*time.Hour, "2 h of 1, 3 h of 16, 50")
		want("other", 11*time.Hour, "5 h of 16, 80")
	}
}

// A server changes its project every minute, until only the sums of its first days are left. A range that cuts such a
// day is refused, and the range that the refusal names has the totals that it had. Days that were dropped are refused too.
func TestUsage_RefusesWhatIsNoLongerExact(t *testing.T) {
	l := newLab(t)
	id := l.server("demo", "s", object{"networks": "none"})
	day := time.Now().UTC().Truncate(cluster.Day).Add(cluster.Day)
	text := func(later time.Duration) string { return day.Add(later).Format("2006-01-02T15:04:05") }
	at := func(later time.Duration, op cluster.Op) {
		t.Helper()
		if _, err := l.Propose(t.Context(), cluster.Command{Time: cluster.At(day.Add(later)), Op: op}); err != nil {
			t.Fatal(err)
		}
		l.ahead = time.Until(day.Add(later))
	}
	path := "/os-simple-tenant-usage/" + string(l.Projs["demo"]) + "?"
	span := func(from, to time.Duration) string { return "start=" + text(from) + "&end=" + text(to) }
	for minute := range 50_000 + 60 {
		at(time.Duration(minute)*time.Minute, &cluster.TransferInstance{ID: id, Project: l.Projs[[]string{"other", "demo"}[minute%2]]})
	}
	nearest := "start=" + text(0) + " and end=" + text(cluster.Day) + "."
	l.do("demo", "", "GET", path+span(0, time.Hour), nil).fails(400, nearest)
	l.do("admin", "", "GET", "/os-simple-tenant-usage?"+span(time.Hour, cluster.Day), nil).fails(400, nearest)
	l.do("demo", "", "GET", path+span(25*time.Hour, 26*time.Hour), nil).want(200)
	a := l.do("demo", "", "GET", path+span(0, cluster.Day-time.Second), nil).want(200)
	if got := fmt.Sprintf("%.6g %.1f", a.at("tenant_usage", "total_hours"), a.at("tenant_usage", "kilonova:unlisted_hours")); got != "12 0.5" {
		t.Errorf("the day's total and unlisted hours are %s", got)
	}
	at(402*cluster.Day, &cluster.RecordEvents{})
	l.do("demo", "", "GET", path+span(0, 3*cluster.Day), nil).fails(400, "start="+text(2*cluster.Day)+" and")
}
