package clusterapi_test

import (
	"context"
	"math"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// growingCapacity gives every resource so many days of history, up to today, which is day 0.
type growingCapacity struct {
	days  int
	onDay func(day float64) float64
}

func (c growingCapacity) CapacityHistory(_ context.Context, s clusterapi.CapacitySubject, _ string) (_, _ clusterapi.Usage, _ error) {
	values := []*float64{nil}
	for day := 1 - c.days; day <= 0; day++ {
		values = append(values, new(c.onDay(float64(day))))
	}
	u := clusterapi.Usage{Times: make([]int64, len(values)), Series: map[string][]*float64{}}
	for _, g := range s.Gauges {
		u.Series[g.Name] = values
	}
	return u, u, nil
}

// A project has 4 of its 10 servers. Only steady growth over enough days gives a date.
func TestCapacity_GivesADateOnlyForSteadyGrowth(t *testing.T) {
	a := newAPI(t)
	for _, name := range strings.Fields("a b c d") {
		a.running("demo", name)
	}
	trend := func(history growingCapacity) clusterapi.Trend {
		a.reconfigure(func(c *clusterapi.Config) { c.Capacities = history })
		return read[struct{ Capacity clusterapi.Capacity }](a, "viewer", "/capacity?project=demo").Capacity.Resources[0].Trend
	}
	line := func(day float64) float64 { return 4 + day/10 }
	got := trend(growingCapacity{30, line})
	full, _ := time.Parse(time.DateOnly, got.FullOn)
	if days := time.Until(full).Hours() / 24; got.State != "filling" || math.Abs(got.PerDay-0.1) > 1e-9 || days < 58 || days > 60 {
		t.Errorf("one server in ten days gives %+v, want a date in 60 days", got)
	}
	for name, c := range map[string]struct {
		history growingCapacity
		want    string
	}{
		"a week":             {growingCapacity{7, line}, "filling"},
		"six days":           {growingCapacity{6, line}, "too_little_history"},
		"none":               {growingCapacity{}, "too_little_history"},
		"steps":              {growingCapacity{30, func(d float64) float64 { return math.Floor(line(d)) }}, "filling"},
		"flat":               {growingCapacity{30, func(float64) float64 { return 4 }}, "no_growth"},
		"falling":            {growingCapacity{30, func(d float64) float64 { return 4 - d }}, "no_growth"},
		"one import":         {growingCapacity{30, func(d float64) float64 { return 2 + math.Copysign(2, d+14) }}, "no_growth"},
		"noise":              {growingCapacity{30, func(d float64) float64 { return 4 + math.Sin(d*2) + d/1000 }}, "no_growth"},
		"only growth of old": {growingCapacity{300, func(d float64) float64 { return min(4, 8+d/10) }}, "no_growth"},
		"very slow":          {growingCapacity{30, func(d float64) float64 { return 4 + d/1000 }}, "distant"},
	} {
		if got := trend(c.history); got.State != c.want || (got.FullOn != "") != (c.want == "filling") {
			t.Errorf("%s gives %+v, want %s", name, got, c.want)
		}
	}
	for _, name := range strings.Fields("e f g h i j") {
		a.running("demo", name)
	}
	if got := trend(growingCapacity{}); got.State != "full" {
		t.Errorf("a quota that is used up gives %+v", got)
	}
}

func TestCapacity_ShowsMembersOnlyTheirProject(t *testing.T) {
	a := newAPI(t)
	a.reconfigure(func(c *clusterapi.Config) { c.Capacities, c.Usage = growingCapacity{}, echoUsage{} })
	a.running("demo", "web")
	for _, c := range []struct {
		token, query string
		status       int
		body         string
	}{
		{"demo", "project=" + string(a.Projs["demo"]), http.StatusOK, `"name":"promised_vcpus","unit":"count","used":2,"limit":20`},
		{"other", "project=demo", http.StatusNotFound, "could not be found"},
		{"other", "project=" + string(a.Projs["demo"]), http.StatusNotFound, "could not be found"},
		{"demo", "", http.StatusForbidden, ""},
		{"demo", "node=node-1", http.StatusForbidden, ""},
		{"demo", "pool=local", http.StatusForbidden, ""},
		{"admin", "", http.StatusOK, `"name":"memory","unit":"bytes","used":null,"limit":null`},
		{"admin", "node=node-1", http.StatusOK, `"name":"servers","unit":"count","used":1,"limit":null`},
		{"admin", "pool=local&range=year", http.StatusOK, `"kind":"pool"`},
		{"admin", "pool=nowhere", http.StatusNotFound, "nowhere"},
		{"admin", "pool=local&node=node-1", http.StatusBadRequest, "only one"},
		{"admin", "range=hour", http.StatusBadRequest, "day, week, month or year"},
	} {
		if status, _, body := a.ask("GET", "/capacity?"+c.query, c.token, ""); status != c.status || !strings.Contains(body, c.body) {
			t.Errorf("%q as %s: %d %s, want %d with %s", c.query, c.token, status, body, c.status, c.body)
		}
	}
}
