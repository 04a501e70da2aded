package httpapi_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// pagedLists are the lists that the estate has records for. The number is the status of a request
// with an unknown marker, and the text is a sort key, if the list has any.
var pagedLists = map[string]struct {
	noMarker int
	sortKey  string
}{
	"/compute/v2.1/servers": {400, "created_at"}, "/compute/v2.1/flavors": {400, "name"}, "/compute/v2.1/images": {400, ""},
	"/image/v2/images": {400, "id"},

	"/network/v2.0/networks": {400, "id"}, "/network/v2.0/subnets": {400, "id"}, "/network/v2.0/ports": {400, "id"},
	"/network/v2.0/routers": {400, "id"}, "/network/v2.0/floatingips": {400, "id"}, "/network/v2.0/subnetpools": {400, "id"},
	"/network/v2.0/security-groups": {400, "id"}, "/network/v2.0/security-group-rules": {400, "id"},
	"/network/v2.0/address-groups": {400, "id"}, "/network/v2.0/address-scopes": {400, "id"}, "/network/v2.0/rbac-policies": {400, "id"},
	"/network/v2.0/trunks": {400, "id"}, "/network/v2.0/qos/policies": {400, "id"}, "/network/v2.0/log/logs": {400, "id"},

	"/volume/v3/{project}/volumes": {404, "id"}, "/volume/v3/{project}/snapshots": {404, "id"}, "/volume/v3/{project}/backups": {404, "id"},
	"/volume/v3/{project}/attachments": {404, "id"}, "/volume/v3/{project}/groups": {404, "id"},
	"/volume/v3/{project}/group_snapshots": {404, "id"},

	"/load-balancer/v2/lbaas/loadbalancers": {400, "id"}, "/load-balancer/v2/lbaas/listeners": {400, "id"},
	"/load-balancer/v2/lbaas/pools": {400, "id"}, "/load-balancer/v2/lbaas/healthmonitors": {400, "id"},
	"/load-balancer/v2/lbaas/l7policies": {400, "id"},
}

// versionInPath is what a key of pagedLists has and a key of estate.things lacks.
var versionInPath = regexp.MustCompile(`/v[0-9.]+(/\{project\})?`)

// otherLists are the collections of the estate that are not in pagedLists.
var otherLists = []string{
	// These have no list, or one that is not paged by ID.
	"/compute/os-quota-sets", "/compute/os-server-groups", "/compute/os-simple-tenant-usage", "/image/metadefs/namespaces",
	"/load-balancer/lbaas/quotas", "/load-balancer/quotas", "/network/auto-allocated-topology", "/network/network-ip-availabilities",
	"/network/quotas", "/network/servers", "/volume/default-types", "/volume/os-quota-sets",

	// These are Nova's older routes to resources that are in pagedLists.
	"/compute/os-floating-ips", "/compute/os-networks", "/compute/os-security-group-rules", "/compute/os-security-groups",
	"/compute/os-snapshots", "/compute/os-tenant-networks", "/compute/os-volumes", "/compute/os-volumes_boot",

	// These are paged by offset.
	"/key-manager/secrets", "/key-manager/containers",

	// It has only the tags of QoS policies.
	"/network/policies",

	// The estate leaves this list empty.
	"/volume/messages",

	// The replies of these are not named after their paths.
	"/volume/os-volume-transfer", "/volume/volume-transfers",
}

// The tests in foreign_test.go require a record in the estate for every resource of a project, so
// a new resource's list cannot be left out of pagedLists.
func TestLists_EveryCollectionIsInTheTable(t *testing.T) {
	known := slices.Clone(otherLists)
	for path := range pagedLists {
		known = append(known, versionInPath.ReplaceAllString(path, ""))
	}
	for route := range newEstate(t).things {
		if collection, _, _ := strings.Cut(route, "/{"); !slices.Contains(known, collection) {
			t.Errorf("the paging of %s is not tested: add its list to pagedLists, or to otherLists with the reason", collection)
		}
	}
}

// A member of another project reads every list, also with the parameters that widen an
// administrator's view. None has a record of the project demo.
func TestLists_HideTheRecordsOfOtherProjects(t *testing.T) {
	e := newEstate(t)
	for path := range pagedLists {
		for _, query := range []string{"", "?all_tenants=1", "?project_id=" + string(e.Projs["demo"])} {
			status, answer := e.send("other", http.MethodGet, strings.Replace(path, "{project}", string(e.Projs["other"]), 1)+query, "", "volume 3.70")
			if query == "" && status != http.StatusOK {
				t.Errorf("GET %s: %d %s", path, status, answer)
			}
			for route, ids := range e.things {
				if strings.HasPrefix(route, versionInPath.ReplaceAllString(path, "")+"/{") && strings.Contains(answer, ids[0]) {
					t.Errorf("%s%s shows a record of another project: list only those that the caller sees", path, query)
				}
			}
		}
	}
}

// listed returns the status of a list request and the IDs in the reply.
func (e *estate) listed(path, query string) (status int, ids []string) {
	e.t.Helper()
	path = strings.Replace(path, "{project}", string(e.Projs["demo"]), 1)
	status, answer := e.send("demo", http.MethodGet, path+"?"+query, "", "volume 3.70")
	if status != http.StatusOK {
		return status, nil
	}
	var body map[string]json.RawMessage
	var items []struct{ ID string }
	name := strings.ReplaceAll(path[strings.LastIndexByte(path, '/')+1:], "-", "_")
	if json.Unmarshal([]byte(answer), &body) != nil || json.Unmarshal(body[name], &items) != nil {
		e.t.Fatalf("GET %s: %s", path, answer)
	}
	for _, item := range items {
		ids = append(ids, item.ID)
	}
	return status, ids
}

// Every list must give the same records page by page as at once, in each order, and must refuse the
// same bad queries whether or not anything matches.
func TestLists_PageAndSortAlike(t *testing.T) {
	e := newEstate(t)
	for path, list := range pagedLists {
		orders := []string{""}
		if list.sortKey != "" {
			orders = append(orders, "sort_dir=asc&sort_key="+list.sortKey, "sort_dir=desc&sort_key="+list.sortKey)
		}
		for _, order := range orders {
			_, whole := e.listed(path, order)
			_, paged := e.listed(path, order+"&limit=1")
			for i := 0; i < len(paged) && i <= len(whole); i++ {
				_, page := e.listed(path, order+"&limit=1&marker="+paged[i])
				paged = append(paged, page...)
			}
			if len(whole) == 0 || !slices.Equal(paged, whole) {
				t.Errorf("%s?%s: the pages have %v, and the whole list has %v", path, order, paged, whole)
			}
			if strings.HasSuffix(order, "=id") {
				if strings.Contains(order, "desc") {
					slices.Reverse(whole)
				}
				if !slices.IsSorted(whole) {
					t.Errorf("%s?%s is not in order", path, order)
				}
			}
		}
		for query, want := range map[string]int{
			"marker=missing": list.noMarker, "limit=-1": 400, "limit=x": 400, "sort_key=nonsense": 400,
			"sort_key=nonsense&name=nothing": 400, "sort_dir=up&sort_key=" + list.sortKey: 400,
		} {
			if status, _ := e.listed(path, query); status != want {
				t.Errorf("%s?%s: got %d, want %d", path, query, status, want)
			}
		}
	}
}

// A bulk request creates all of its resources, or none if Apply refuses one.
func TestNeutron_CreatesPoliciesInBulk(t *testing.T) {
	e := newEstate(t)
	const path = "/network/v2.0/rbac-policies"
	policy := func(target string) string {
		return fmt.Sprintf(`{"object_type":"network","object_id":%q,"action":"access_as_shared","target_tenant":%q}`,
			e.things["/network/networks/{id}"][0], target)
	}
	_, before := e.listed(path, "")
	for _, c := range []struct {
		first, second string
		status, added int
	}{{"a", "a", 409, 0}, {"a", "b", 201, 2}} {
		status, answer := e.send("demo", http.MethodPost, path, `{"rbac_policies":[`+policy(c.first)+","+policy(c.second)+`]}`, "")
		if _, after := e.listed(path, ""); status != c.status || len(after) != len(before)+c.added {
			t.Errorf("%+v: got %d and %d new policies: %s", c, status, len(after)-len(before), answer)
		}
	}
}
