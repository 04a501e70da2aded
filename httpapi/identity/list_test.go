package identity_test

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// Following the next links of a list gives what the list has without a limit.
func TestLists_PagesMatchTheWholeList(t *testing.T) {
	a := newAPI(t)
	demo, member := a.Users["demo"], a.Roles[cluster.RoleMember]
	for i := range 5 {
		name := fmt.Sprint("extra-", i)
		user, project, group := cluster.UserID(rest.NewHexID()), cluster.ProjectID(rest.NewHexID()), cluster.UserGroupID(rest.NewHexID())
		a.Must(&cluster.PutUser{User: cluster.User{ID: user, Name: name}})
		a.Must(&cluster.PutProject{Project: cluster.Project{ID: project, Name: name}})
		a.Must(&cluster.PutUserGroup{Group: cluster.UserGroup{ID: group, Name: name}})
		a.Must(&cluster.PutAssignment{Assignment: cluster.Assignment{User: user, Project: project, Role: member}})
		a.Must(&cluster.PutAssignment{Assignment: cluster.Assignment{Group: group, Project: project, Role: member}})
		if i < 3 {
			a.want(204, "PUT", fmt.Sprintf("/v3/groups/%s/users/%s", group, demo), a.admin(), "")
		}
	}
	token := a.admin()
	for _, c := range []struct {
		path, name string
		count      int
	}{
		{"users?", "users", 9}, {"users?name__startswith=extra", "users", 5}, {"users?name=extra-3", "users", 1},
		{"projects?", "projects", 8}, {"projects?name__startswith=extra", "projects", 5}, {"groups?", "groups", 5},
		{"users/" + string(demo) + "/projects?", "projects", 4},
		{"role_assignments?role.id=" + string(member), "role_assignments", 12},
		{"role_assignments?user.id=" + string(demo), "role_assignments", 1},
		{"role_assignments?effective&role.id=" + string(member) + "&user.id=" + string(demo), "role_assignments", 4},
	} {
		whole, paged := a.want(200, "GET", "/v3/"+c.path, token, "")[c.name].([]any), []any{}
		for path := c.path + "&limit=2"; path != "" && len(paged) <= len(whole); {
			body := a.want(200, "GET", "/v3/"+path, token, "")
			paged = append(paged, body[c.name].([]any)...)
			next, _ := body["links"].(map[string]any)["next"].(string)
			_, path, _ = strings.Cut(next, "/v3/")
		}
		if len(whole) != c.count || !reflect.DeepEqual(paged, whole) {
			t.Errorf("%s: the pages have %v, want these %d: %v", c.path, paged, c.count, whole)
		}
	}
	a.want(400, "GET", "/v3/users?name__startswith=extra&marker="+string(demo), token, "")
}
