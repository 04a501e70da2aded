package identity_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/identity"
	"github.com/kilonova/kilonova/internal/testenv"
)

// issue returns the token of a request that must succeed.
func (a *api) issue(path, token, body string) string {
	a.t.Helper()
	res := a.call("POST", tokensPath+path, token, body)
	if res.StatusCode != 201 {
		a.t.Fatalf("POST %s: %d", path, res.StatusCode)
	}
	return res.Header.Get("X-Subject-Token")
}

func exchangeFor(token, project string) string {
	return fmt.Sprintf(`{"auth":{"identity":{"methods":["token"],"token":{"id":%q}},"scope":%s}}`, token, projectScope(project))
}

// Only the token of a login that asked for a session can be renewed, and for 30 days at most.
func TestSession_LastsWhileItIsRenewed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newAPI(t)
		plain := a.demo()
		a.want(403, "POST", tokensPath+"/renew", plain, "")
		a.want(403, "POST", tokensPath+"/renew", a.issue("?session", "", exchangeFor(plain, "demo")), "")
		idle := a.issue("?session", "", loginBody("demo", password, ""))
		used := a.issue("", "", exchangeFor(idle, "demo"))
		for range 30 * 24 * 60 / 50 {
			used = a.issue("/renew", used, "")
			time.Sleep(50 * time.Minute)
		}
		a.want(401, "POST", tokensPath+"/renew", idle, "")
		a.want(401, "POST", tokensPath+"/renew", used, "")
	})
}

// The revocation of a session's first token outlasts that token, because a renewal may expire later.
func TestSession_RevocationOutlastsRenewals(t *testing.T) {
	a := newAPI(t)
	first := a.issue("?session", "", loginBody("demo", password, ""))
	renewed := a.issue("/renew", a.issue("", "", exchangeFor(first, "demo")), "")
	a.want(204, "DELETE", tokensPath, first, "", "X-Subject-Token", first)
	a.want(401, "POST", tokensPath+"/renew", renewed, "")
	applied := a.Applied()
	if r := applied[len(applied)-1].(*cluster.RevokeToken).Revocation; time.Until(r.Expires.Std()) < 29*cluster.Day {
		t.Errorf("the revocation ends at %v", r.Expires.Std())
	}
}

// An administrator enters a project only by asking for that, and leaves it with the role admin.
func TestEnter_IsForAdministratorsWhoAsk(t *testing.T) {
	a := newAPI(t)
	body := loginBody("other", password, projectScope("demo"))
	a.want(401, "POST", tokensPath+"?enter=admin", "", body)
	grant := cluster.Assignment{User: a.Users["other"], Project: a.Projs["other"], Role: a.Roles["admin"]}
	a.Must(&cluster.PutAssignment{Assignment: grant})
	a.want(401, "POST", tokensPath, "", body)
	entered := a.issue("?enter", "", body)
	for query, want := range map[string]int{"": 1, "?enter": 3} {
		if got := a.want(200, "GET", "/v3/auth/projects"+query, entered, "")["projects"].([]any); len(got) != want {
			t.Errorf("auth/projects%s has %d projects, want %d", query, len(got), want)
		}
	}
	a.want(200, "GET", "/v3/users", entered, "")
	a.Must(&cluster.DeleteAssignment{Assignment: grant})
	a.want(401, "GET", "/v3/users", entered, "")
}

// A recovery code works once in place of a passcode, however it is typed. New codes replace the old ones.
func TestRecoveryCodes_WorkOnce(t *testing.T) {
	enrolled(t, func(t *testing.T, a *api, token string) {
		path := a.demoPath() + "/recovery_codes"
		a.want(403, "POST", path, token, totpBody(password, "000000"))
		a.want(403, "POST", path, token, totpBody("wrong", nextPasscode()))
		codes := a.want(200, "POST", path, token, totpBody(password, passcode()))["recovery_codes"].([]any)
		a.want(401, "POST", tokensPath, "", passcodeOnly(codes[0].(string)))
		a.want(201, "POST", tokensPath, "", bothFactors(password, strings.ToUpper(strings.ReplaceAll(codes[0].(string), "-", " "))))
		a.want(401, "POST", tokensPath, "", bothFactors(password, codes[0].(string)))
		if left := a.want(200, "GET", path, token, "")["remaining"]; fmt.Sprint(left) != "9" {
			t.Errorf("%v codes are left", left)
		}
		a.want(200, "POST", path, token, totpBody(password, codes[1].(string)))
		a.want(401, "POST", tokensPath, "", bothFactors(password, codes[2].(string)))
	})
}

// Bad input is refused before a directory is asked, and one that is down keeps no local user out.
func TestDirectory_DownOrMisused(t *testing.T) {
	a := newAPI(t)
	a.Must(&cluster.PutIdentityProvider{Provider: cluster.IdentityProvider{ID: "corp", Domain: "corp", Directory: &cluster.Directory{
		Schema: "ldap", URLs: []string{"ldaps://" + testenv.Loopback(t).Prefix() + ".1"}, BindDN: "cn=x", BindPassword: "secret", BaseDN: "dc=x",
		UserAttribute: "uid", Recheck: time.Minute,
	}}})
	login := func(name, secret string) string {
		return fmt.Sprintf(`{"auth":{"identity":{"methods":["password"],"password":{"user":{"name":%q,"domain":{"name":"corp"},"password":%q}}}}}`, name, secret)
	}
	a.want(400, "POST", tokensPath, "", login("alice", ""))
	a.want(401, "POST", tokensPath, "", login(" ", "x"))
	a.want(503, "POST", tokensPath, "", login("alice", "x"))
	const path = "/v3/ldap/directories/corp"
	admin := a.admin()
	a.want(403, "GET", path, a.demo(), "")
	a.want(404, "DELETE", "/v3/sso/providers/corp", admin, "")
	a.want(400, "POST", path+"/test", admin, `{"user":"alice","password":""}`)
	for _, change := range []string{`"urls":["ldaps://127.0.0.1:1"]`, `"bind_password":""`, `"schema":"ad"`, `"user_attribute":"a)(b"`, `"recheck_seconds":0`, `"urls":[]`} {
		a.want(400, "PATCH", path, admin, `{"directory":{`+change+`}}`)
	}
	if shown := fmt.Sprint(a.want(200, "PATCH", path, admin, `{"directory":{"enabled":false}}`)); strings.Contains(shown, "secret") {
		t.Errorf("the password is shown: %s", shown)
	}
	a.want(403, "POST", tokensPath, "", login("alice", "x"))
}

// With NoRescope, the holder of a reader's token cannot use it to enter as the administrator that its user is elsewhere.
func TestEnter_ObeysNoRescope(t *testing.T) {
	a := newAPIWith(t, identity.Config{NoRescope: true})
	a.Must(&cluster.PutAssignment{Assignment: cluster.Assignment{User: a.Users["viewer"], Project: a.Projs["admin"], Role: a.Roles["admin"]}})
	reader := a.login("viewer", projectScope("demo"))
	a.want(403, "GET", "/v3/users", a.issue("?enter=admin", "", exchangeFor(reader, "demo")), "")
	entered := a.issue("?enter=admin", "", exchangeFor(a.login("viewer", `"unscoped"`), "demo"))
	a.want(200, "GET", "/v3/users", a.issue("", "", exchangeFor(entered, "demo")), "")
}
