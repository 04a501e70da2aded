package identity_test

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// make makes something and gives its ID.
func (a *api) make(kind, fields string) string {
	a.t.Helper()
	return at(a.t, a.want(http.StatusCreated, "POST", "/v3/"+kind+"s", a.admin(), `{"`+kind+`":{`+fields+`}}`), kind+"/id").(string)
}

// grant gives a role, or with another method takes it.
func (a *api) grant(method, path string) {
	a.t.Helper()
	a.want(http.StatusNoContent, method, "/v3/"+path, a.admin(), "")
}

// An administrator makes a domain with a project and a user, who may be called as others in other domains are. The user logs in there, and no
// longer when the domain is disabled.
func TestDomain_HasUsersAndProjectsOfItsOwn(t *testing.T) {
	a := newAPI(t)
	admin, d := a.admin(), a.make("domain", `"name":"company"`)
	project := a.make("project", `"name":"demo","domain_id":"`+d+`"`)
	user := a.make("user", `"name":"demo","password":"other","domain_id":"`+d+`"`)
	a.grant("PUT", "projects/"+project+"/users/"+user+"/roles/"+string(a.Roles["member"]))
	login := fmt.Sprintf(`{"auth":{"identity":{"methods":["password"],"password":{"user":{"name":"demo","domain":{"name":"company"},"password":"other"}}},
		"scope":{"project":{"name":"demo","domain":{"id":%q}}}}}`, d)
	token := a.tokenFor(login)
	body := a.want(http.StatusOK, "GET", "/v3/auth/tokens", token, "", "X-Subject-Token", token)
	if at(t, body, "token/user/id") != user || at(t, body, "token/project/id") != project || at(t, body, "token/project/domain/name") != "company" {
		t.Errorf("the token is %v", body)
	}
	a.want(http.StatusOK, "GET", "/v3/domains/"+d, token, "")
	a.want(http.StatusForbidden, "GET", "/v3/domains/"+d, a.demo(), "")
	a.want(http.StatusForbidden, "DELETE", "/v3/domains/"+d, admin, "")
	a.want(http.StatusOK, "PATCH", "/v3/domains/"+d, admin, `{"domain":{"enabled":false}}`)
	a.want(http.StatusUnauthorized, "POST", "/v3/auth/tokens", "", login)
	if a.works(token) {
		t.Error("a token of a disabled domain works")
	}
	a.want(http.StatusNoContent, "DELETE", "/v3/domains/"+d, admin, "")
	a.want(http.StatusNotFound, "GET", "/v3/users/"+user, admin, "")
	a.want(http.StatusForbidden, "PATCH", "/v3/domains/default", admin, `{"domain":{"enabled":false}}`)
	a.want(http.StatusForbidden, "DELETE", "/v3/domains/default", admin, "")
}

// Clients may treat domains as the projects that they are to Keystone.
func TestDomain_IsAProjectThatActsAsOne(t *testing.T) {
	a := newAPI(t)
	d, admin := a.make("project", `"name":"company","is_domain":true`), a.admin()
	if got := at(t, a.want(http.StatusOK, "GET", "/v3/projects/"+d, admin, ""), "project/is_domain"); got != true {
		t.Errorf("is_domain is %v", got)
	}
	a.want(http.StatusOK, "GET", "/v3/domains/"+d, admin, "")
	top := a.make("project", `"name":"top","parent_id":"`+d+`"`)
	below := a.make("project", `"name":"below","parent_id":"`+top+`"`)
	p := a.want(http.StatusOK, "GET", "/v3/projects/"+below, admin, "")
	if at(t, p, "project/domain_id") != d || at(t, p, "project/parent_id") != top {
		t.Errorf("the project is %v", p)
	}
	a.want(http.StatusForbidden, "PATCH", "/v3/projects/"+below, admin, `{"project":{"parent_id":"`+d+`"}}`)
	a.want(http.StatusOK, "PATCH", "/v3/projects/"+d, admin, `{"project":{"enabled":false}}`)
	a.want(http.StatusNoContent, "DELETE", "/v3/projects/"+d, admin, "")
	a.want(http.StatusNotFound, "GET", "/v3/projects/"+below, admin, "")
}

// A group has a role in a domain, and hands it down to the projects there. Who is in the group may log in, until the group lets go of them.
func TestGroup_MembersHaveItsRoles(t *testing.T) {
	a := newAPI(t)
	admin, d := a.admin(), a.make("domain", `"name":"company"`)
	project, demo := a.make("project", `"name":"site","domain_id":"`+d+`"`), string(a.Users["demo"])
	g := a.make("group", `"name":"staff","description":"all"`)
	a.grant("PUT", "groups/"+g+"/users/"+demo)
	a.grant("HEAD", "groups/"+g+"/users/"+demo)
	a.grant("PUT", "domains/"+d+"/groups/"+g+"/roles/"+string(a.Roles["reader"]))
	a.grant("PUT", "OS-INHERIT/domains/"+d+"/groups/"+g+"/roles/"+string(a.Roles["member"])+"/inherited_to_projects")

	there := a.login("demo", `{"domain":{"name":"company"}}`)
	c, err := a.tokens.Verify(a.Local(), there, time.Now())
	if err != nil || !c.Has(cluster.RoleReader) || c.Has(cluster.RoleMember) || c.Project != nil || c.System {
		t.Errorf("in the domain it is %+v (%v)", c, err)
	}
	in := a.login("demo", `{"project":{"id":"`+project+`"}}`)
	if c, err := a.tokens.Verify(a.Local(), in, time.Now()); err != nil || !c.Has(cluster.RoleMember) || c.Admin() {
		t.Errorf("in the project it is %+v (%v)", c, err)
	}
	if got := at(t, a.want(http.StatusOK, "GET", "/v3/auth/domains", there, ""), "domains").([]any); len(got) != 1 {
		t.Errorf("domains to log in to: %v", got)
	}
	if got := at(t, a.want(http.StatusOK, "GET", "/v3/auth/projects", there, ""), "projects").([]any); len(got) != 2 {
		t.Errorf("projects to log in to: %v", got)
	}
	for query, want := range map[string]int{
		"?group.id=" + g: 2, "?scope.domain.id=" + d: 2, "?effective&user.id=" + demo + "&scope.project.id=" + project: 2, "?scope.OS-INHERIT:inherited_to=projects": 1,
	} {
		if got := at(t, a.want(http.StatusOK, "GET", "/v3/role_assignments"+query+"&include_names", admin, ""), "role_assignments").([]any); len(got) != want {
			t.Errorf("%s gives %v", query, got)
		}
	}
	if got := at(t, a.want(http.StatusOK, "GET", "/v3/users/"+demo+"/groups", there, ""), "groups").([]any); len(got) != 1 {
		t.Errorf("the user is in %v", got)
	}
	a.want(http.StatusForbidden, "PUT", "/v3/groups/"+g+"/users/"+string(a.Users["other"]), in, "")
	a.grant("DELETE", "groups/"+g+"/users/"+demo)
	for _, token := range []string{there, in} {
		if a.works(token) {
			t.Error("who left the group keeps its rights")
		}
	}
	a.want(http.StatusNotFound, "DELETE", "/v3/groups/"+g+"/users/"+demo, admin, "")
	a.grant("DELETE", "groups/"+g)
}

// Who has a role has those that it implies, by way of others, too, and round in circles.
func TestRoles_ImplyOthers(t *testing.T) {
	a := newAPI(t)
	admin := a.admin()
	lead, deputy := a.make("role", `"name":"lead"`), a.make("role", `"name":"deputy"`)
	rule := func(status int, method, from, to string) {
		t.Helper()
		a.want(status, method, "/v3/roles/"+from+"/implies/"+to, admin, "")
	}
	rule(http.StatusNotFound, "GET", lead, deputy)
	rule(http.StatusCreated, "PUT", lead, deputy)
	rule(http.StatusCreated, "PUT", deputy, lead)
	rule(http.StatusCreated, "PUT", deputy, string(a.Roles["member"]))
	rule(http.StatusOK, "GET", lead, deputy)
	rule(http.StatusNoContent, "HEAD", lead, deputy)
	rule(http.StatusForbidden, "PUT", lead, string(a.Roles["admin"]))
	rule(http.StatusForbidden, "PUT", string(a.Roles["reader"]), lead)
	a.grant("PUT", "projects/"+string(a.Projs["other"])+"/users/"+string(a.Users["demo"])+"/roles/"+lead)
	token := a.login("demo", projectScope("other"))
	if c, err := a.tokens.Verify(a.Local(), token, time.Now()); err != nil || !c.Has("deputy") || !c.Has(cluster.RoleReader) || c.Admin() {
		t.Errorf("the roles are %+v (%v)", c, err)
	}
	rule(http.StatusNoContent, "DELETE", lead, deputy)
	if c, err := a.tokens.Verify(a.Local(), token, time.Now()); err != nil || c.Has(cluster.RoleMember) {
		t.Errorf("the roles are still %+v (%v)", c, err)
	}
}

// Who acts in a domain makes things there, unless another one is named.
func TestDomains_NewThingsAreWhereTheTokenIs(t *testing.T) {
	a := newAPI(t)
	company := a.make("domain", `"name":"company"`)
	a.grant("PUT", "domains/"+company+"/users/"+string(a.Users["admin"])+"/roles/"+string(a.Roles["admin"]))
	token := a.login("admin", `{"domain":{"name":"company"}}`)
	for _, kind := range []string{"user", "project", "group"} {
		for named, want := range map[string]string{"": company, `,"domain_id":"default"`: "default"} {
			b := a.want(http.StatusCreated, "POST", "/v3/"+kind+"s", token, `{"`+kind+`":{"name":"bob"`+named+`}}`)
			if got := at(t, b, kind+"/domain_id"); got != want {
				t.Errorf("a %s with %q is in domain %v, not %s", kind, named, got, want)
			}
		}
	}
}
