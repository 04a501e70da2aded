package compute_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// usedServers returns the servers in a project's usage, or in that of all projects, by ID.
func usedServers(a *answer) (ids []string) {
	usages, _ := a.at("tenant_usages").([]any)
	if one := a.at("tenant_usage"); one != nil {
		usages = append(usages, one)
	}
	for _, usage := range usages {
		servers, _ := usage.(map[string]any)["server_usages"].([]any)
		for _, server := range servers {
			ids = append(ids, server.(map[string]any)["instance_id"].(string))
		}
	}
	slices.Sort(ids)
	return ids
}

// One project is large enough for its servers to be read by ID. Both have deleted servers.
func TestUsage_PagesMatchTheWholeList(t *testing.T) {
	l := newLab(t)
	l.crowd("demo", 510)
	for i := range 5 {
		l.server("other", fmt.Sprint("s", i), nil)
	}
	for _, project := range []string{"demo", "other"} {
		for _, in := range slices.Collect(l.Local().InstancesOf(l.Projs[project], nil))[:2] {
			l.Must(&cluster.DeleteInstance{ID: in.ID})
			l.Must(&cluster.ForgetInstance{ID: in.ID})
		}
	}
	l.ahead = time.Hour
	for project, count := range map[string]int{"": 515, "/" + string(l.Projs["demo"]): 510, "/" + string(l.Projs["other"]): 5} {
		path, limit := "/os-simple-tenant-usage"+project+"?detailed=1", 1+count/4
		whole := usedServers(l.do("admin", "2.39", "GET", path, nil).want(200))
		var paged []string
		for marker := ""; len(paged) <= count; marker = "&marker=" + paged[len(paged)-1] {
			page := usedServers(l.do("admin", "2.40", "GET", path+"&limit="+itoa(limit)+marker, nil).want(200))
			if paged = append(paged, page...); len(page) < limit {
				break
			}
		}
		if len(whole) != count || !slices.Equal(paged, whole) {
			t.Errorf("%s: the pages have %d servers and the whole list %d, want the same %d", path, len(paged), len(whole), count)
		}
	}
	l.do("admin", "2.40", "GET", "/os-simple-tenant-usage?marker="+nobody, nil).want(400)
}

func TestImages_PagesMatchTheWholeList(t *testing.T) {
	l := newLab(t)
	for i := range 10 {
		l.addImage("extra", l.Projs[[]string{"demo", "other"}[i%2]], cluster.Private)
	}
	whole, marker := l.do("demo", "", "GET", "/images?name=extra", nil).want(200), ""
	if whole.count("images") != 5 {
		t.Fatalf("%s", whole.body)
	}
	for i := range 5 {
		page := l.do("demo", "", "GET", "/images?name=extra&limit=1"+marker, nil).want(200)
		if page.count("images") != 1 || page.text("images", 0, "id") != whole.text("images", i, "id") {
			t.Fatalf("page %d is %s, and the whole list is %s", i, page.body, whole.body)
		}
		marker = "&marker=" + page.text("images", 0, "id")
	}
	l.do("other", "", "GET", "/images?limit=1"+marker, nil).want(400)
}
