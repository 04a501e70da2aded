package loadbalancer_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"
)

// listed returns the IDs of a list, and whether it has a link to a next page.
func (a *api) listed(token, path, name string) (ids []string, more bool) {
	a.t.Helper()
	code, answer := a.send(token, "GET", lbaas+path, "")
	var body map[string][]struct{ ID, Rel string }
	if err := json.Unmarshal([]byte(answer), &body); err != nil || code != 200 {
		a.t.Fatalf("GET %s: %d %s", path, code, answer)
	}
	for _, x := range body[name] {
		ids = append(ids, x.ID)
	}
	return ids, len(body[name+"_links"]) > 0 && body[name+"_links"][0].Rel == "next"
}

// A sort key makes the service render everything. The default order must give the same list.
func TestLists_PagesMatchTheWholeList(t *testing.T) {
	a := newAPI(t)
	var pool string
	for i := range 5 {
		var balancer string
		balancer, _, pool = a.chain()
		a.create("/listeners", `{"listener":{"loadbalancer_id":%q,"protocol":"UDP","protocol_port":53,"name":"n%d"}}`, balancer, i%2)
		a.create("/healthmonitors", `{"healthmonitor":{"pool_id":%q,"type":"TCP","delay":1,"timeout":1,"max_retries":1}}`, pool)
	}
	for i := range 5 {
		a.create("/pools/"+pool+"/members", `{"member":{"address":"10.1.0.%d","protocol_port":80}}`, 200+i)
	}
	for _, c := range []struct {
		path, name string
		count      int
	}{
		{"/loadbalancers?", "loadbalancers", 5}, {"/listeners?", "listeners", 10}, {"/listeners?protocol=UDP", "listeners", 5},
		{"/listeners?name=n0", "listeners", 3}, {"/listeners?name=none", "listeners", 0}, {"/pools?", "pools", 5},
		{"/healthmonitors?", "healthmonitors", 5}, {fmt.Sprintf("/pools/%s/members?", pool), "members", 5},
	} {
		for _, token := range []string{"demo", "admin"} {
			whole, _ := a.listed(token, c.path+"&sort_key=created_at", c.name)
			paged, more := a.listed(token, c.path+"&limit=2", c.name)
			for more && len(paged) <= len(whole) {
				var page []string
				page, more = a.listed(token, c.path+"&limit=2&marker="+paged[len(paged)-1], c.name)
				paged = append(paged, page...)
			}
			if len(whole) != c.count || !slices.Equal(paged, whole) {
				t.Errorf("%s as %s: the pages have %v, want these %d: %v", c.path, token, paged, c.count, whole)
			}
		}
	}
	a.expect(400, "not found", "demo", "GET", lbaas+"/listeners?marker=missing", "")
	a.expect(400, "invalid", "demo", "GET", lbaas+"/listeners?limit=1&colour=red", "")
}
