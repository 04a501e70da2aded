package identity_test

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

const trusts = "/v3/OS-TRUST/trusts"

// trustBody asks for a trust with the role member in the project demo, unless fields say otherwise.
func (a *api) trustBody(trustor, trustee, fields string) string {
	return fmt.Sprintf(`{"trust":{"trustor_user_id":%q,"trustee_user_id":%q,"project_id":%q,"impersonation":false,"roles":[{"name":"member"}],%s}}`,
		a.Users[trustor], a.Users[trustee], a.Projs["demo"], fields)
}

func (a *api) trust(token, trustor, trustee, fields string) string {
	a.t.Helper()
	return at(a.t, a.want(http.StatusCreated, "POST", trusts, token, a.trustBody(trustor, trustee, fields)), "trust/id").(string)
}

func trustScope(id string) string { return `{"OS-TRUST:trust":{"id":"` + id + `"}}` }

func (a *api) caller(token string) *rest.Caller {
	a.t.Helper()
	c, err := a.tokens.Verify(a.Local(), token, time.Now())
	if err != nil {
		a.t.Fatal(err)
	}
	return c
}

// The trustee acts in the trustor's project with the delegated roles, and with impersonation as the trustor.
func TestTrust_GivesItsRolesToItsTrustee(t *testing.T) {
	a := newAPI(t)
	for impersonation, user := range map[string]string{"false": "other", "true": "demo"} {
		id := a.trust(a.demo(), "demo", "other", `"roles":[{"name":"reader"}],"impersonation":`+impersonation)
		token := a.tokenFor(rescopeBody(a.login("other", `"unscoped"`), trustScope(id)))
		if c := a.caller(token); c.User.Name != user || c.ProjectID() != a.Projs["demo"] || len(c.Roles) != 1 || string(c.Trust) != id {
			t.Errorf("the caller is %+v", c)
		}
		body := a.want(http.StatusOK, "GET", "/v3/auth/tokens", token, "", "X-Subject-Token", token)
		if at(t, body, "token/OS-TRUST:trust/trustee_user/id") != string(a.Users["other"]) || at(t, body, "token/user/name") != user {
			t.Errorf("the token is %v", body)
		}
		a.want(http.StatusForbidden, "POST", "/v3/auth/tokens", "", loginBody("viewer", password, trustScope(id)))
		a.want(http.StatusForbidden, "GET", trusts+"/"+id, a.login("viewer", ""), "")
		a.want(http.StatusForbidden, "DELETE", trusts+"/"+id, a.login("other", ""), "")
	}
	a.want(http.StatusForbidden, "GET", trusts, a.demo(), "")
	if got := a.list(trusts+"/?trustee_user_id="+string(a.Users["other"]), "trusts", a.login("other", "")); len(got) != 2 {
		t.Errorf("the trustee's trusts are %v", got)
	}
}

// Neither creating a trust nor holding its token leads to more rights.
func TestTrust_CannotWidenRights(t *testing.T) {
	a := newAPI(t)
	demo := a.demo()
	for fields, status := range map[string]int{
		`"roles":[{"name":"admin"}]`: 404, `"roles":[]`: 403, `"project_id":""`: 400, `"project_id":null`: 400, `"impersonation":null`: 400,
		`"trustor_user_id":"` + string(a.Users["admin"]) + `"`: 403, `"trustee_user_id":"none"`: 404, `"remaining_uses":0`: 400, `"expires_at":""`: 400,
		`"remaining_uses":1,"allow_redelegation":true`: 400, `"allow_redelegation":true,"redelegation_count":4`: 403,
	} {
		a.want(status, "POST", trusts, demo, a.trustBody("demo", "other", fields))
	}
	a.grant("PUT", "projects/"+string(a.Projs["other"])+"/users/"+string(a.Users["demo"])+"/roles/"+string(a.Roles["reader"]))
	_, login := a.credential("demo", demo, `"name":"c","unrestricted":true`)
	id := a.trust(demo, "demo", "other", `"impersonation":true,"roles":[{"name":"reader"}]`)
	token := a.login("other", trustScope(id))
	for _, narrow := range []string{a.login("demo", projectScope("other")), a.tokenFor(login), token} {
		a.want(http.StatusForbidden, "POST", trusts, narrow, a.trustBody("demo", "demo", `"impersonation":true`))
	}
	for _, scope := range []string{`"unscoped"`, projectScope("demo"), trustScope(id)} {
		a.want(http.StatusForbidden, "POST", "/v3/auth/tokens", "", rescopeBody(token, scope))
	}
	_, ofTrustee := a.credential("other", a.login("other", projectScope("other")), `"name":"c","unrestricted":true`)
	a.want(http.StatusUnauthorized, "POST", "/v3/auth/tokens", "", rescopeBody(a.tokenFor(ofTrustee), trustScope(id)))
	a.want(http.StatusForbidden, "POST", a.credentialPath("demo"), token, `{"application_credential":{"name":"more"}}`)
}

// A token of a redelegated trust ends with anything that it depends on.
func TestTrust_TokensEndWithWhatTheyDependOn(t *testing.T) {
	for name, end := range map[string]func(a *api, first, parentToken string){
		"first trust deleted": func(a *api, first, _ string) { a.grant("DELETE", "OS-TRUST/trusts/"+first) },
		"role removed": func(a *api, _, _ string) {
			a.grant("DELETE", "projects/"+string(a.Projs["demo"])+"/users/"+string(a.Users["demo"])+"/roles/"+string(a.Roles["member"]))
		},
		"trustor deleted": func(a *api, _, _ string) { a.grant("DELETE", "users/"+string(a.Users["demo"])) },
		"intermediate user disabled and enabled": func(a *api, _, _ string) {
			for _, enabled := range []string{"false", "true"} {
				a.want(http.StatusOK, "PATCH", "/v3/users/"+string(a.Users["other"]), a.admin(), `{"user":{"enabled":`+enabled+`}}`)
			}
		},
		"parent token revoked": func(a *api, _, parent string) {
			a.want(http.StatusNoContent, "DELETE", "/v3/auth/tokens", parent, "", "X-Subject-Token", parent)
		},
	} {
		a := newAPI(t)
		first := a.trust(a.demo(), "demo", "other", `"allow_redelegation":true`)
		second := a.trust(a.login("other", trustScope(first)), "other", "viewer", `"expires_at":null`)
		parent := a.login("viewer", `"unscoped"`)
		token := a.tokenFor(rescopeBody(parent, trustScope(second)))
		if !a.caller(token).Has(cluster.RoleMember) {
			t.Fatal("the redelegated trust does not give its role")
		}
		if end(a, first, parent); a.works(token) {
			t.Errorf("%s: the token still works", name)
		}
	}
}

// A redelegated trust has no more roles, time, depth or impersonation than its parent.
func TestTrust_RedelegationOnlyNarrows(t *testing.T) {
	a := newAPI(t)
	end := time.Now().Add(10 * time.Minute)
	token := a.login("other", trustScope(a.trust(a.demo(), "demo", "other",
		`"roles":[{"name":"reader"}],"allow_redelegation":true,"redelegation_count":1,"expires_at":"`+end.Format(time.RFC3339)+`"`)))
	const reader = `"roles":[{"name":"reader"}],"allow_redelegation":true,`
	for _, fields := range []string{
		`"roles":[{"name":"member"}]`, `"impersonation":true`, `"expires_at":"2200-01-01T00:00:00Z"`, `"redelegation_count":1`,
		`"remaining_uses":1`, `"project_id":"` + string(a.Projs["other"]) + `"`,
	} {
		a.want(http.StatusForbidden, "POST", trusts, token, a.trustBody("other", "viewer", reader+fields))
	}
	last := a.login("viewer", trustScope(a.trust(token, "other", "viewer", reader+`"expires_at":null`)))
	a.refused(http.StatusForbidden, "redelegation count", "POST", trusts, last, a.trustBody("viewer", "admin", reader+`"expires_at":null`))
	if _, err := a.tokens.Verify(a.Local(), last, end.Add(time.Second)); err == nil {
		t.Error("the token outlives the first trust")
	}
}

// Each login consumes a use, even under one Idempotency-Key. The last token stays valid.
func TestTrust_RemainingUsesAreCounted(t *testing.T) {
	a := newAPI(t)
	id := a.trust(a.demo(), "demo", "other", `"remaining_uses":2`)
	var token string
	for _, want := range []int{http.StatusCreated, http.StatusCreated, http.StatusUnauthorized} {
		res := a.call("POST", "/v3/auth/tokens", "", loginBody("other", password, trustScope(id)), rest.IdempotencyKeyHeader, "k")
		if res.StatusCode != want {
			t.Fatalf("status %d, want %d", res.StatusCode, want)
		}
		if want == http.StatusCreated {
			token = res.Header.Get("X-Subject-Token")
		}
	}
	a.refused(http.StatusForbidden, "remaining_uses", "POST", a.ec2Path("other"), token, `{"tenant_id":"`+string(a.Projs["demo"])+`"}`)
	a.want(http.StatusNotFound, "GET", trusts+"/"+id, a.demo(), "")
	a.want(http.StatusNoContent, "DELETE", trusts+"/"+id, a.demo(), "")
	if a.works(token) {
		t.Error("the token outlives its trust")
	}
}
