package compute_test

import (
	"cmp"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

// pages follows a list to its end, and returns the IDs.
func (l *lab) pages(token, query string, limit int) (ids []string) {
	l.t.Helper()
	for marker := ""; ; marker = "&marker=" + ids[len(ids)-1] {
		page := l.do(token, "2.90", "GET", "/servers?limit="+itoa(limit)+"&"+query+marker, nil).want(200)
		for i := range page.count("servers") {
			ids = append(ids, page.text("servers", i, "id"))
		}
		if page.count("servers") < limit {
			return ids
		}
	}
}

// The project is large enough for its lists to come from indexes. Each must be what filtering and
// sorting all servers gives.
func TestServers_PagesFromIndexesMatchAFullScan(t *testing.T) {
	l := newLab(t)
	l.crowd("demo", 520)
	other := l.server("other", "web-1", nil)
	names, i := []string{"web-1", "web-10", "Web-2", "db", "zèbre", "a-web-1"}, 0
	for in := range l.Local().InstancesOf(l.Projs["demo"], nil) {
		if i++; i%25 == 0 {
			l.Must(&cluster.UpdateInstance{ID: in.ID, Name: &names[i/25%len(names)]})
		}
		switch i % 100 {
		case 1:
			l.Must(&cluster.SetPower{ID: in.ID, Wanted: cluster.WantOff})
			l.obey(in.ID)
		case 2:
			l.Must(&cluster.SetPower{ID: in.ID, Wanted: cluster.WantOff}) // still active, with a task
		}
	}
	building := l.create("other", "late", nil)
	named := func(pattern string) func(*cluster.Instance) bool {
		return func(in *cluster.Instance) bool { return regexp.MustCompile(pattern).MatchString(in.Spec.Name) }
	}
	filters := map[string]func(*cluster.Instance) bool{
		"":                          func(*cluster.Instance) bool { return true },
		"status=SHUTOFF":            func(in *cluster.Instance) bool { return in.Status.VM == cluster.VMStopped },
		"status=BUILD&status=ERROR": func(in *cluster.Instance) bool { return in.ID == building },
	}
	for _, pattern := range []string{"^web-1$", "^web", "web-1", "(?i)^web", "^web|db", "^web-10?$", "^zè"} {
		filters["name="+url.QueryEscape(pattern)] = named(pattern)
	}
	for filter, matches := range filters {
		for order, direction := range map[string]int{"": 0, "&sort_key=created_at&sort_dir=desc": 0,
			"&sort_key=display_name&sort_dir=asc": 1, "&sort_key=display_name&sort_dir=desc": -1} {
			for token, scope := range map[string]string{"demo": "", "admin": "&all_tenants=1"} {
				all := slices.DeleteFunc(slices.Collect(l.Local().Instances()), func(in *cluster.Instance) bool {
					return !matches(in) || token == "demo" && in.Project != l.Projs["demo"]
				})
				slices.SortFunc(all, func(a, b *cluster.Instance) int {
					return cmp.Or(direction*strings.Compare(a.Spec.Name, b.Spec.Name), cmp.Compare(b.Times.Created, a.Times.Created), cmp.Compare(b.ID, a.ID))
				})
				got := l.pages(token, filter+order+scope, 1+len(all)/4)
				if !slices.EqualFunc(got, all, func(id string, in *cluster.Instance) bool { return id == string(in.ID) }) {
					t.Errorf("%s lists %d servers with %q, which are not the expected %d in order", token, len(got), filter+order+scope, len(all))
				}
			}
		}
	}
	if got := l.pages("admin", "all_tenants=1&uuid="+string(other), 5); !slices.Equal(got, []string{string(other)}) {
		t.Errorf("by ID: %v", got)
	}
	if err := l.Local().Verify(); err != nil {
		t.Error(err)
	}
}
