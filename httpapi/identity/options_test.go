package identity_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// refused sends a request that must fail with the status and a message that contains words.
func (a *api) refused(status int, words, method, path, token, body string) {
	a.t.Helper()
	if message := at(a.t, a.want(status, method, path, token, body), "error/message").(string); !strings.Contains(message, words) {
		a.t.Errorf("%s %s: the message %q lacks %q", method, path, message, words)
	}
}

// list returns the items of a list.
func (a *api) list(path, name, token string) []any {
	a.t.Helper()
	return at(a.t, a.want(http.StatusOK, "GET", path, token, ""), name).([]any)
}

// Horizon sends lock_password with every user. A locked user cannot change their own password.
func TestUserOptions_LockPasswordTakesEffect(t *testing.T) {
	a := newAPI(t)
	admin, path := a.admin(), "/v3/users/"+string(a.Users["demo"])
	a.make("user", `"name":"horizon","options":{"lock_password":false}`)
	a.want(http.StatusOK, "PATCH", path, admin, `{"user":{"options":{"lock_password":true}}}`)
	body := a.want(http.StatusOK, "PATCH", path, admin, `{"user":{"options":{"ignore_password_expiry":true,"multi_factor_auth_enabled":false}}}`)
	if got := fmt.Sprint(at(t, body, "user/options")); got != "map[ignore_password_expiry:true lock_password:true multi_factor_auth_enabled:false]" {
		t.Errorf("the options are %s", got)
	}
	change := `{"user":{"original_password":"` + password + `","password":"another"}}`
	a.refused(http.StatusBadRequest, "lock_password", "POST", path+"/password", "", change)
	a.want(http.StatusOK, "PATCH", path, admin, `{"user":{"options":{"lock_password":null}}}`)
	a.want(http.StatusNoContent, "POST", path+"/password", "", change)
	for name, value := range map[string]string{"multi_factor_auth_enabled": "1", "multi_factor_auth_rules": `"totp"`, "immutable": "true"} {
		a.refused(http.StatusBadRequest, name, "PATCH", path, admin, `{"user":{"options":{"`+name+`":`+value+`}}}`)
	}
}

// Only a request that does nothing but turn the option off changes an immutable resource. The
// openstack client sends empty options with other changes.
func TestOptions_ImmutableProtectsProjectsRolesAndDomains(t *testing.T) {
	a := newAPI(t)
	admin := a.admin()
	for _, kind := range []string{"project", "role", "domain"} {
		path := "/v3/" + kind + "s/" + a.make(kind, `"name":"fixed","enabled":false,"options":{"immutable":true}`)
		for _, fields := range []string{`"description":"x"`, `"description":"x","options":{}`, `"options":{}`, `"name":"x","options":{"immutable":false}`} {
			a.refused(http.StatusForbidden, "immutable", "PATCH", path, admin, `{"`+kind+`":{`+fields+`}}`)
		}
		a.refused(http.StatusForbidden, "immutable", "DELETE", path, admin, "")
		a.want(http.StatusOK, "PATCH", path, admin, `{"`+kind+`":{"options":{"immutable":null}}}`)
		a.want(http.StatusNoContent, "DELETE", path, admin, "")
	}
}

// Extra attributes of any JSON type are kept through other changes. Null removes one, and clears a description.
func TestExtraAttributes_AreKeptForEveryResource(t *testing.T) {
	a := newAPI(t)
	admin := a.admin()
	for _, kind := range []string{"user", "project", "role", "domain", "group"} {
		path := "/v3/" + kind + "s/" + a.make(kind, `"name":"x","description":"d","mail":"a@b","old":"1","n":9007199254740993,"deep":{"a":[true]}`)
		a.want(http.StatusOK, "PATCH", path, admin, `{"`+kind+`":{"old":null,"empty":"","description":null}}`)
		text, _ := io.ReadAll(a.call("GET", path, admin, "").Body)
		for part, want := range map[string]bool{
			`"mail":"a@b"`: true, `"n":9007199254740993`: true, `"deep":{"a":[true]}`: true, `"empty":""`: true, `"old"`: false, `"description":"d"`: false,
		} {
			if strings.Contains(string(text), part) != want {
				t.Errorf("%s: presence of %s is not %v: %s", kind, part, want, text)
			}
		}
		a.refused(http.StatusBadRequest, "ID cannot be changed", "PATCH", path, admin, `{"`+kind+`":{"id":"other"}}`)
	}
	user := a.want(http.StatusCreated, "POST", "/v3/users", admin, `{"user":{"name":"y","email":"","Password":"secret"}}`)
	if at(t, user, "user/email") != "" || at(t, user, "user/Password") != nil {
		t.Errorf("the user is %v", user)
	}
}

// A domain-specific role that is named admin gives only what it implies, and only in its domain.
func TestDomainRole_GrantsNothingByItsName(t *testing.T) {
	a := newAPI(t)
	admin, demo := a.admin(), string(a.Users["demo"])
	role := a.make("role", `"name":"admin","domain_id":"default"`)
	a.grant("PUT", "projects/"+string(a.Projs["other"])+"/users/"+demo+"/roles/"+role)
	a.want(http.StatusUnauthorized, "POST", "/v3/auth/tokens", "", loginBody("demo", password, projectScope("other")))
	a.want(http.StatusCreated, "PUT", "/v3/roles/"+role+"/implies/"+string(a.Roles["reader"]), admin, "")
	c, err := a.tokens.Verify(a.Local(), a.login("demo", projectScope("other")), time.Now())
	if err != nil || len(c.Roles) != 1 || !c.Has(cluster.RoleReader) {
		t.Errorf("the caller is %+v, %v", c, err)
	}
	elsewhere := a.make("project", `"name":"p","domain_id":"`+a.make("domain", `"name":"d"`)+`"`)
	a.want(http.StatusForbidden, "PUT", "/v3/projects/"+elsewhere+"/users/"+demo+"/roles/"+role, admin, "")
	a.want(http.StatusForbidden, "PUT", "/v3/system/users/"+demo+"/roles/"+role, admin, "")
	if global, own := a.list("/v3/roles", "roles", admin), a.list("/v3/roles?domain_id=default", "roles", admin); len(global) != 3 || len(own) != 1 {
		t.Errorf("the global roles are %v, the domain's %v", global, own)
	}
	a.want(http.StatusBadRequest, "PATCH", "/v3/roles/"+role, admin, `{"role":{"domain_id":null}}`)
}

// Services such as Octavia ask for member to imply a role of their own.
func TestRoles_BuiltInOnesImplyFurtherRoles(t *testing.T) {
	a := newAPI(t)
	rule := "/v3/roles/" + string(a.Roles["member"]) + "/implies/"
	a.want(http.StatusCreated, "PUT", rule+a.make("role", `"name":"balancer"`), a.admin(), "")
	if c, err := a.tokens.Verify(a.Local(), a.demo(), time.Now()); err != nil || !c.Has("balancer") {
		t.Errorf("the caller is %+v, %v", c, err)
	}
	a.refused(http.StatusForbidden, "built in", "DELETE", rule+string(a.Roles["reader"]), a.admin(), "")
}

// Each of these fields and filters is one that Keystone acts on.
func TestFields_TakeEffectOrAreRefusedByName(t *testing.T) {
	a := newAPI(t)
	admin, demo := a.admin(), string(a.Users["demo"])
	const id = "0123456789abcdef0123456789abcdef"
	if got := a.make("domain", `"name":"d","tags":["red"],"explicit_domain_id":"`+id+`"`); got != id {
		t.Errorf("the domain's ID is %s", got)
	}
	a.want(http.StatusOK, "PATCH", "/v3/domains/default", admin, `{"domain":{"description":"ours"}}`)
	if got := at(t, a.want(http.StatusOK, "GET", "/v3/domains/default", admin, ""), "domain/description"); got != "ours" {
		t.Errorf("the default domain's description is %v", got)
	}
	var tags []string
	for i := range 80 {
		tags = append(tags, fmt.Sprintf(`"t%d"`, i))
	}
	a.make("project", `"name":"tagged","tags":[`+strings.Join(tags, ",")+`]`)
	a.grant("PUT", "OS-INHERIT/domains/default/users/"+demo+"/roles/"+string(a.Roles["reader"])+"/inherited_to_projects")
	for query, want := range map[string]int{
		"users?name__istartswith=DE": 1, "users?idp_id=x": 0, "users?password_expires_at=lt:2030-01-01T00:00:00Z": 0,
		"projects?is_domain=true&tags=red": 1, "role_assignments?user.id=": 6,
		"role_assignments?effective&scope.OS-INHERIT:inherited_to=projects": 4,
	} {
		name, _, _ := strings.Cut(query, "?")
		if got := a.list("/v3/"+query, name, admin); len(got) != want {
			t.Errorf("%s gives %d items, want %d", query, len(got), want)
		}
	}
	if got := a.list("/v3/users/"+demo+"/projects?enabled=false", "projects", admin); len(got) != 0 {
		t.Errorf("the disabled projects are %v", got)
	}
	a.refused(http.StatusBadRequest, "password_expires_at", "GET", "/v3/users?password_expires_at=soon", admin, "")
	a.refused(http.StatusBadRequest, "group.id", "GET", "/v3/role_assignments?user.id=a&group.id=b", admin, "")
	a.refused(http.StatusBadRequest, "federated", "POST", "/v3/users", admin, `{"user":{"name":"f","federated":[{"idp_id":"x"}]}}`)
	a.refused(http.StatusBadRequest, "is_domain", "PATCH", "/v3/projects/"+string(a.Projs["demo"]), admin, `{"project":{"is_domain":true}}`)
	a.want(http.StatusOK, "PATCH", "/v3/users/"+demo, admin, `{"user":{"password":null}}`)
	a.want(http.StatusUnauthorized, "POST", "/v3/auth/tokens", "", loginBody("demo", password, ""))
}
