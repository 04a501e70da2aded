package volume_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

const plainGroup = `{"group":{"name":"g","group_type":"plain","volume_types":["local"]}}`

func siteWithGroupType(t *testing.T) *site {
	s := newSite(t)
	s.get(202, "admin", "POST /group_types", `{"group_type":{"name":"plain"}}`)
	return s
}

// A group gets a volume and a snapshot, is copied from that, and everything is deleted again.
func TestGroups_FromCreateToDelete(t *testing.T) {
	s := siteWithGroupType(t)
	group := s.made(202, "demo", "POST /groups", plainGroup, "group")
	volume := s.made(202, "demo", "POST /volumes", `{"volume":{"size":1,"volume_type":"local"}}`, "volume")
	s.says(400, "demo", "POST /group_snapshots", fmt.Sprintf(`{"group_snapshot":{"group_id":%q}}`, group), "no volumes")
	s.says(400, "demo", "PUT /groups/"+group, `{"group":{"name":null}}`, "Specify")
	s.get(202, "demo", "PUT /groups/"+group, fmt.Sprintf(`{"group":{"name":null,"add_volumes":"%s, "}}`, volume))
	s.says(200, "demo", "GET /groups/detail?list_volume=True&name=g", "", "volumes:["+volume+"]", "3.70")
	s.says(200, "demo", "GET /volumes/detail?group_id="+group, "", "group_id:"+group, "3.70")
	s.says(200, "demo", "GET /os-quota-sets/"+string(s.Projs["demo"])+"?usage=true", "", "groups:map[allocated:0 in_use:1 limit:10")

	snapshot := s.made(202, "demo", "POST /group_snapshots", fmt.Sprintf(`{"group_snapshot":{"group_id":%q}}`, group), "group_snapshot")
	s.says(200, "demo", "GET /snapshots/detail?group_snapshot_id="+snapshot, "", cluster.KeyConsistent+":true", "3.70")
	s.get(403, "demo", "POST /group_snapshots/"+snapshot+"/action", `{"reset_status":{"status":"error"}}`)
	s.get(400, "admin", "POST /group_snapshots/"+snapshot+"/action", `{"reset_status":{"status":"fine"}}`)
	s.get(400, "demo", "POST /groups/action", `{"create-from-src":{}}`)
	s.get(404, "admin", "POST /groups/action", fmt.Sprintf(`{"create-from-src":{"group_snapshot_id":%q}}`, snapshot))
	second := s.made(202, "demo", "POST /groups/action", fmt.Sprintf(`{"create-from-src":{"group_snapshot_id":%q}}`, snapshot), "group")
	s.says(200, "demo", "GET /groups/"+second, "", "group_snapshot_id:"+snapshot, "3.14")

	s.get(202, "demo", "DELETE /group_snapshots/"+snapshot, "")
	for _, id := range []string{group, second} {
		s.says(400, "demo", "POST /groups/"+id+"/action", `{"delete":{}}`, "delete-volumes")
		s.get(202, "demo", "POST /groups/"+id+"/action", `{"delete":{"delete-volumes":true}}`)
	}
	for _, name := range []string{"groups", "group_snapshots", "volumes", "snapshots"} {
		if n := s.count("demo", "/"+name, name); n != 0 {
			t.Errorf("%d %s are left", n, name)
		}
	}
}

// Pages that are read from the index hold the same groups as the sorted list.
func TestGroups_PagesMatchTheWholeList(t *testing.T) {
	s := siteWithGroupType(t)
	for range 7 {
		s.get(202, "demo", "POST /groups", plainGroup)
	}
	s.get(202, "admin", "POST /groups", plainGroup)
	ids := func(query string) (all []string) {
		for _, g := range s.get(200, "demo", "GET /groups?"+query, "")["groups"].([]any) {
			all = append(all, g.(map[string]any)["id"].(string))
		}
		return all
	}
	var paged []string
	for page := ids("limit=2"); len(page) > 0; page = ids("limit=2&marker=" + paged[len(paged)-1]) {
		paged = append(paged, page...)
	}
	if whole := ids("sort=created_at:desc"); len(whole) != 7 || !slices.Equal(paged, whole) {
		t.Errorf("the pages hold %v, and the list %v", paged, whole)
	}
	s.get(404, "demo", "GET /groups?marker=none", "")
}
