package identity_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// A console or a renewed token outlives the token of its login. That token can still log out, and do
// nothing else.
func TestLogout_WorksAfterTheTokenHasExpired(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newAPI(t)
		first := a.issue("?session", "", loginBody("demo", password, ""))
		used := a.issue("", "", exchangeFor(first, "demo"))
		for range 100 {
			time.Sleep(50 * time.Minute)
			used = a.issue("/renew", used, "")
		}
		a.want(401, "DELETE", tokensPath, first, "", "X-Subject-Token", first)
		a.want(401, "DELETE", tokensPath+"?allow_expired=true", first, "", "X-Subject-Token", used)
		a.want(401, "GET", tokensPath+"?allow_expired=true", first, "", "X-Subject-Token", first)
		a.want(200, "GET", a.demoPath(), used, "")
		a.want(204, "DELETE", tokensPath+"?allow_expired=true", first, "", "X-Subject-Token", first)
		a.want(401, "GET", a.demoPath(), used, "")
		a.want(401, "DELETE", tokensPath+"?allow_expired=true", first, "", "X-Subject-Token", first)
	})
}

// An administrator requires a second factor. A session that began with the password alone is not renewed.
func TestSession_IsNotRenewedWithoutARequiredFactor(t *testing.T) {
	a := newAPI(t)
	token := a.issue("/renew", a.issue("?session", "", loginBody("demo", password, "")), "")
	a.want(200, "PATCH", a.demoPath(), a.admin(), `{"user":{"options":{"multi_factor_auth_rules":[["password","totp"]]}}}`)
	a.want(401, "POST", tokensPath+"/renew", token, "")
}

// The users of a disabled domain cannot log in, and so cannot change their passwords.
func TestChangePassword_IsRefusedInADisabledDomain(t *testing.T) {
	a := newAPI(t)
	a.Must(&cluster.PutDomain{Domain: cluster.Domain{ID: "off", Name: "off", Disabled: true}})
	a.Must(&cluster.PutUser{User: cluster.User{ID: "u", Name: "u", Domain: "off", PasswordHash: passwordHash}})
	a.want(401, "POST", "/v3/users/u/password", "", fmt.Sprintf(`{"user":{"original_password":%q,"password":"new"}}`, password))
}

// After a theft, an administrator replaces a TOTP secret in one of several ways. The old recovery
// codes go with it, also while a node has the previous version.
func TestRecoveryCodes_GoWithTheirSecret(t *testing.T) {
	const another = "MFRGGZDFMZTWQ2LKNNWG23TPOBYXE43U"
	create := func(a *api, _ string) { a.want(201, "POST", "/v3/credentials", a.admin(), a.totpCredential(another)) }
	remove := func(a *api, path string) { a.want(204, "DELETE", path, a.admin(), "") }
	replace := func(a *api, path string) {
		a.want(200, "PATCH", path, a.admin(), `{"credential":{"blob":"`+another+`"}}`)
	}
	for name, steps := range map[string][]func(*api, string){
		"delete": {remove}, "delete and create": {remove, create}, "create and delete": {create, remove}, "replace": {replace},
	} {
		t.Run(name, func(t *testing.T) {
			enrolled(t, func(t *testing.T, a *api, token string) {
				codes := a.want(200, "POST", a.demoPath()+"/recovery_codes", token, totpBody(password, nextPasscode()))["recovery_codes"].([]any)
				path := "/v3/credentials/" + at(t, a.want(200, "GET", "/v3/credentials", token, "")["credentials"].([]any)[0], "id").(string)
				a.want(200, "PATCH", path, a.admin(), `{"credential":{"note":"phone"}}`)
				a.want(201, "POST", tokensPath, "", bothFactors(password, codes[0].(string)))
				for _, step := range steps {
					step(a, path)
				}
				a.want(401, "POST", tokensPath, "", bothFactors(password, codes[1].(string)))
				if left := a.want(200, "GET", a.demoPath()+"/recovery_codes", a.admin(), "")["remaining"]; left != 0.0 {
					t.Errorf("%v codes are left", left)
				}
			})
		})
	}
}

// transfer serves a download or an upload of one byte a minute, for two hours. It calls midway after
// 90 minutes, and returns how many bytes passed and whether the connection was aborted.
func (a *api) transfer(method, token string, midway func()) (bytes int, aborted bool) {
	r := httptest.NewRequest(method, "/data", strings.NewReader(strings.Repeat("x", 120)))
	r.Header.Set(rest.TokenHeader, token)
	defer func() { aborted = recover() == http.ErrAbortHandler }()
	rest.Authenticate(a.Cloud, a.tokens, rest.NovaErrors)(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for {
			if time.Sleep(time.Minute); bytes == 90 {
				midway()
			}
			_, read := io.ReadFull(r.Body, make([]byte, 1))
			if _, written := w.Write([]byte("x")); errors.Join(read, written) != nil {
				return
			}
			bytes++
		}
	})).ServeHTTP(httptest.NewRecorder(), r)
	return bytes, false
}

// A download or an upload outlasts the expiry of its token, but neither its login nor its role.
func TestTransfer_EndsWithItsLogin(t *testing.T) {
	for name, end := range map[string]func(a *api, token string){
		"nothing": func(*api, string) {},
		"logout": func(a *api, token string) {
			a.want(204, "DELETE", tokensPath+"?allow_expired=true", token, "", "X-Subject-Token", token)
		},
		"demotion": func(a *api, _ string) {
			a.Must(&cluster.PutAssignment{Assignment: cluster.Assignment{User: a.Users["demo"], Project: a.Projs["demo"], Role: a.Roles["reader"]}})
			a.Must(&cluster.DeleteAssignment{Assignment: cluster.Assignment{User: a.Users["demo"], Project: a.Projs["demo"], Role: a.Roles["member"]}})
		},
	} {
		for _, method := range []string{"GET", "PUT"} {
			synctest.Test(t, func(t *testing.T) {
				a := newAPI(t)
				token, want := a.demo(), 90
				if name == "nothing" {
					want = 120
				}
				if bytes, aborted := a.transfer(method, token, func() { end(a, token) }); bytes != want || aborted != (want < 120 && method == "GET") {
					t.Errorf("%s of a %s: %d bytes, aborted: %t; want %d", name, method, bytes, aborted, want)
				}
			})
		}
	}
}
