package identity_test

import (
	"encoding/base64"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/oauth2-proxy/mockoidc"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// The path of v3oidcaccesstoken: a bearer token gives an unscoped token, and that a project's.
func TestSSO_BearerTokenGivesTheMappedRoles(t *testing.T) {
	s := newSSO(t)
	unscoped := s.exchange(http.StatusCreated, `"identity_provider":{"id":"corp"}`, s.jwt(claimSet{"preferred_username": "admin"}))
	if got := s.projectsOf(unscoped); got != "demo" {
		t.Errorf("the projects are %q", got)
	}
	token := s.want(http.StatusCreated, "POST", "/v3/auth/tokens", "", projectLoginBody(unscoped, "demo"))["token"]
	if roles := fmt.Sprint(at(t, token, "roles")); !strings.Contains(roles, "member") || strings.Contains(roles, "admin") {
		t.Errorf("the roles are %s", roles)
	}
	s.want(http.StatusUnauthorized, "POST", "/v3/auth/tokens", "", projectLoginBody(unscoped, "admin"))
	users := s.want(http.StatusOK, "GET", "/v3/users?idp_id=corp&unique_id=1", s.admin(), "")["users"].([]any)
	if len(users) != 1 || at(t, users[0], "id") != at(t, token, "user/id") || at(t, token, "user/domain/name") != "corp" {
		t.Errorf("the provider's users are %v, and the token is %v", users, token)
	}
	s.want(http.StatusForbidden, "PATCH", "/v3/users/"+at(t, token, "user/id").(string), s.admin(), `{"user":{"password":"correct horse"}}`)
}

func TestSSO_RefusesTokensThatAreNotForThisCloud(t *testing.T) {
	s := newSSO(t)
	payload := strings.Split(s.jwt(nil), ".")[1]
	header := func(alg string) string { return base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"` + alg + `"}`)) }
	other := strings.Split(s.jwt(claimSet{"sub": "2"}), ".")
	for _, c := range []struct{ words, token string }{
		{"audience", s.jwt(claimSet{"aud": "wiki"})},
		{"no audience", s.jwt(claimSet{"aud": nil, "azp": "kilonova"})},
		{"issued to the client", s.jwt(claimSet{"aud": []string{"wiki", "kilonova"}, "azp": "wiki"})},
		{"issued to the client", s.jwt(claimSet{"client_id": "wiki"})},
		{"different provider", s.jwt(claimSet{"iss": "https://other.example.org"})},
		{"expired", s.jwt(claimSet{"exp": time.Now().Add(-time.Minute).Unix()})},
		{"expired", s.jwt(claimSet{"exp": nil})},
		{"not before", s.jwt(claimSet{"nbf": time.Now().Add(time.Hour).Unix()})},
		{"no subject", s.jwt(claimSet{"sub": nil})},
		{"neither a bearer", s.jwt(claimSet{"typ": "Refresh"})},
		{"algorithm", header("none") + "." + payload + "."},
		{"algorithm", header("HS256") + "." + payload + ".AAAA"},
		{"not signed by", other[0] + "." + payload + "." + other[2]},
		{"does not know", "made-up"},
		{"Authorization header", ""},
		{"Authorization header", strings.Repeat("x", 40_000)},
	} {
		s.exchange(http.StatusUnauthorized, c.words, c.token)
	}
	s.exchange(http.StatusCreated, "alice", s.jwt(claimSet{"aud": "cli", "azp": "cli"}))
	if strings.Contains(s.log.String(), payload) {
		t.Errorf("the log has a token: %s", &s.log)
	}
}

// A group that the provider drops takes its role from existing tokens and application credentials
// at the next login. The older access token does not bring it back.
func TestSSO_RolesFollowTheLatestLogin(t *testing.T) {
	s := newSSO(t)
	older := s.jwt(claimSet{"iat": time.Now().Add(-time.Minute).Unix()})
	token := s.tokenFor(projectLoginBody(s.exchange(http.StatusCreated, "", older), "demo"))
	user := at(t, s.want(http.StatusOK, "GET", "/v3/auth/tokens", token, "", "X-Subject-Token", token), "token/user/id").(string)
	made := s.want(http.StatusCreated, "POST", "/v3/users/"+user+"/application_credentials", token, `{"application_credential":{"name":"ci"}}`)
	withCredential := fmt.Sprintf(`{"auth":{"identity":{"methods":["application_credential"],"application_credential":{"id":%q,"secret":%q}}}}`,
		at(t, made, "application_credential/id"), at(t, made, "application_credential/secret"))
	s.tokenFor(withCredential)

	s.exchange(http.StatusCreated, "", s.jwt(claimSet{"groups": []string{"audit"}}))
	if got := s.projectsOf(s.exchange(http.StatusCreated, "", older)); got != "other" {
		t.Errorf("the projects are %q", got)
	}
	s.want(http.StatusUnauthorized, "GET", "/v3/auth/projects", token, "")
	s.want(http.StatusUnauthorized, "POST", "/v3/auth/tokens", "", withCredential)

	s.exchange(http.StatusForbidden, "sent these groups: sales", s.jwt(claimSet{"groups": []string{"sales"}}))
	s.change(func() { s.info = claimSet{"sub": "2"} })
	s.exchange(http.StatusForbidden, "sent no groups", s.jwt(claimSet{"sub": "2", "preferred_username": "bob", "groups": nil}))
	if !strings.Contains(s.log.String(), "user_name=bob") {
		t.Errorf("the log does not name the refused user: %s", &s.log)
	}
	if e := s.reported[len(s.reported)-1]; !e.Failed || e.Audit.Action != "user.login" || e.Audit.UserName != "bob@corp" {
		t.Errorf("the last event is %+v", e)
	}

	s.exchange(http.StatusCreated, "", s.jwt(nil))
	s.tokenFor(withCredential)
	later := cluster.At(time.Now().Add(8 * cluster.Day))
	if _, err := s.Propose(t.Context(), cluster.Command{Time: later, Op: &cluster.RevokeToken{Revocation: cluster.Revocation{Token: "x"}}}); err != nil {
		t.Fatal(err)
	}
	s.want(http.StatusUnauthorized, "POST", "/v3/auth/tokens", "", withCredential)
}

// Two users send the same Idempotency-Key. Each must get a token of their own.
func TestSSO_IdempotencyKeyDoesNotReturnAnotherUser(t *testing.T) {
	s := newSSO(t)
	s.exchange(http.StatusCreated, `"name":"alice"`, s.jwt(nil), rest.IdempotencyKeyHeader, "k")
	s.exchange(http.StatusCreated, `"name":"bob"`, s.jwt(claimSet{"sub": "2", "preferred_username": "bob"}), rest.IdempotencyKeyHeader, "k")
}

func TestSSO_DisablingOrRemovingTheProviderEndsItsTokens(t *testing.T) {
	s := newSSO(t)
	token := s.exchange(http.StatusCreated, "", s.jwt(nil))
	s.want(http.StatusOK, "PATCH", corpPath, s.admin(), `{"provider":{"enabled":false}}`)
	s.want(http.StatusUnauthorized, "GET", "/v3/auth/projects", token, "")
	s.exchange(http.StatusForbidden, "disabled", s.jwt(nil))
	if listed := s.want(http.StatusOK, "GET", "/v3/auth/sso", "", "")["providers"].([]any); len(listed) != 0 {
		t.Errorf("the login page gets %v", listed)
	}
	s.want(http.StatusOK, "PATCH", corpPath, s.admin(), `{"provider":{"enabled":true}}`)
	next := s.exchange(http.StatusCreated, "", s.jwt(nil))
	s.want(http.StatusUnauthorized, "GET", "/v3/auth/projects", token, "")
	s.want(http.StatusNoContent, "DELETE", corpPath, s.admin(), "")
	s.want(http.StatusUnauthorized, "GET", "/v3/auth/projects", next, "")
}

func TestSSO_OpaqueTokensAreIntrospected(t *testing.T) {
	s := newSSO(t)
	s.change(func() {
		s.info = claimSet{"sub": "1", "preferred_username": "alice", "groups": []string{"audit"}}
		s.opaque = map[string]claimSet{
			"token-1": {"active": true, "sub": "1", "client_id": "cli"},
			"token-2": {"active": true, "sub": "1", "client_id": "wiki"},
			"token-3": {"active": true, "sub": "1"},
			"token-4": {"active": true, "sub": "2", "client_id": "cli"},
		}
	})
	if got := s.projectsOf(s.exchange(http.StatusCreated, `"name":"alice"`, "token-1")); got != "other" {
		t.Errorf("the projects are %q", got)
	}
	s.exchange(http.StatusUnauthorized, "issued to the client", "token-2")
	s.exchange(http.StatusUnauthorized, "neither an audience nor a client", "token-3")
	s.exchange(http.StatusUnauthorized, "another user", "token-4")
	s.want(http.StatusOK, "PATCH", corpPath, s.admin(), `{"provider":{"client_secret":""}}`)
	s.exchange(http.StatusUnauthorized, "needs a client secret", "token-1")
}

// The provider fails after it has rotated its key. Logins get 503 and take no role away. While one
// waits for the provider, it does not keep the node's only slot for writes.
func TestSSO_AFailingProviderHoldsNobodyElseUp(t *testing.T) {
	s := newSSO(t)
	token := s.exchange(http.StatusCreated, "", s.jwt(nil))
	s.change(func() {
		s.replace = func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) }
	})
	s.exchange(http.StatusServiceUnavailable, "not available", s.jwt(claimSet{"groups": nil}))
	s.exchange(http.StatusServiceUnavailable, "not available", "opaque")
	if got := s.projectsOf(token); got != "demo" {
		t.Errorf("the projects are %q", got)
	}

	s.rotateKey()
	asked, answer, status := make(chan struct{}, 1), make(chan struct{}), make(chan int)
	s.change(func() {
		s.replace = func(w http.ResponseWriter, _ *http.Request) {
			asked <- struct{}{}
			<-answer
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	})
	rotated := s.jwt(nil)
	go func() { status <- s.call("POST", bearerLogin, "", "", "Authorization", "Bearer "+rotated).StatusCode }()
	<-asked
	created := s.call("POST", "/v3/projects", s.admin(), `{"project":{"name":"meanwhile"}}`).StatusCode
	select {
	case <-status:
		close(answer)
		t.Fatal("the write waited until the login had timed out")
	default:
		close(answer)
	}
	if got := <-status; got != http.StatusServiceUnavailable || created != http.StatusCreated {
		t.Errorf("the login got %d, and the other write %d", got, created)
	}
}

func TestSSO_ARotatedKeyIsFetched(t *testing.T) {
	s := newSSO(t)
	s.exchange(http.StatusCreated, "", s.jwt(nil))
	s.rotateKey()
	rotated := s.jwt(nil)
	// The library ends a fetch just after it has answered, so the next token may get the same keys.
	for tries := 0; s.call("POST", bearerLogin, "", "", "Authorization", "Bearer "+rotated).StatusCode != http.StatusCreated; tries++ {
		if tries == 5 {
			t.Fatal("the new key is not accepted")
		}
	}
}

func TestSSO_OnlyAdministratorsManageProvidersAndNobodyReadsTheSecret(t *testing.T) {
	s := newSSO(t)
	admin, demo := s.admin(), s.demo()
	for _, route := range []string{"GET /v3/sso/providers", "POST /v3/sso/providers", "GET " + corpPath, "PATCH " + corpPath, "DELETE " + corpPath} {
		method, path, _ := strings.Cut(route, " ")
		s.want(http.StatusForbidden, method, path, demo, `{"provider":{}}`)
		s.want(http.StatusUnauthorized, method, path, "", `{"provider":{}}`)
	}
	shown := fmt.Sprint(s.want(http.StatusOK, "GET", "/v3/sso/providers", admin, ""))
	if !strings.Contains(shown, "has_client_secret:true") || strings.Contains(shown+s.log.String(), clientSecret) {
		t.Errorf("the reply is %s, and the log is %s", shown, &s.log)
	}
	if got := fmt.Sprint(s.want(http.StatusOK, "GET", "/v3/auth/sso", "", "")); got != "map[providers:[map[display_name:corp id:corp]]]" {
		t.Errorf("the login page gets %s", got)
	}
	for words, fields := range map[string]string{
		"unknown authority": `"ca_certificate":""`,
		"PEM":               `"ca_certificate":"nonsense"`,
		"client_secret":     `"issuer":"https://127.0.0.1:1"`,
		"https URL":         `"issuer":"ftp://127.0.0.1","client_secret":"x"`,
		"does not exist":    `"mappings":[{"group":"g","project":"nowhere","role":"member"}]`,
		"authorization TTL": `"authorization_ttl":2000000000`,
		"audience":          `"audience":["typo"]`,
	} {
		s.refused(http.StatusBadRequest, words, "PATCH", corpPath, admin, `{"provider":{`+fields+`}}`)
	}
	s.refused(http.StatusConflict, "in the meantime", "PATCH", corpPath, admin, `{"provider":{"revision":1}}`)
}

// The browser's flow against mockoidc. One node begins the login, and another one finishes it.
func TestSSO_AuthorizationCodeIsExchangedByAnyNode(t *testing.T) {
	const redirect = "https://node-1:8774/ui/sso/corp"
	s := &sso{api: newAPI(t)}
	s.restart()
	provider, err := mockoidc.NewServer(nil)
	if err != nil {
		t.Fatal(err)
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	if err := provider.Start(listener, nil); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = provider.Server.Close() })
	s.want(http.StatusCreated, "POST", "/v3/sso/providers", s.admin(), fmt.Sprintf(
		`{"provider":{"id":"corp","issuer":%q,"client_id":%q,"client_secret":%q,"mappings":%s}}`,
		provider.Issuer(), provider.ClientID, provider.ClientSecret, corpMappings))

	// authorize does what the browser does, and returns the code and the verifier.
	authorize := func(edit *strings.Replacer) (code, verifier string) {
		a := s.want(http.StatusOK, "POST", "/v3/auth/sso/corp/begin", "", `{"redirect_uri":"`+redirect+`"}`)["authorization"]
		provider.QueueUser(&mockoidc.MockUser{Subject: "1", PreferredUsername: "alice", Groups: []string{"dev"}})
		request, _ := http.NewRequest("GET", edit.Replace(at(t, a, "url").(string)), nil)
		res, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
		if err != nil {
			t.Fatal(err)
		}
		defer res.Body.Close()
		back, _ := url.Parse(res.Header.Get("Location"))
		if back.Query().Get("state") != at(t, a, "state") || !strings.HasPrefix(back.String(), redirect) {
			t.Fatalf("the provider answers %d and sends the browser to %s", res.StatusCode, back)
		}
		return back.Query().Get("code"), at(t, a, "code_verifier").(string)
	}
	finish := func(code, verifier, issuer string) string {
		return fmt.Sprintf(`{"code":%q,"code_verifier":%q,"iss":%q,"redirect_uri":%q}`, code, verifier, issuer, redirect)
	}
	const path = "/v3/auth/sso/corp/finish"
	code, verifier := authorize(strings.NewReplacer())
	s.restart()
	s.refused(http.StatusUnauthorized, "another issuer", "POST", path, "", finish(code, verifier, "https://other.example.org"))
	if got := s.projectsOf(s.call("POST", path, "", finish(code, verifier, "")).Header.Get("X-Subject-Token")); got != "demo" {
		t.Errorf("the projects are %q", got)
	}
	s.refused(http.StatusUnauthorized, "invalid_grant", "POST", path, "", finish(code, verifier, ""))

	code, _ = authorize(strings.NewReplacer())
	s.refused(http.StatusUnauthorized, "invalid_grant", "POST", path, "", finish(code, verifier, ""))
	code, verifier = authorize(strings.NewReplacer("nonce=", "nonce=other"))
	s.refused(http.StatusUnauthorized, "nonce", "POST", path, "", finish(code, verifier, ""))
	s.refused(http.StatusBadRequest, "redirect_uri", "POST", "/v3/auth/sso/corp/begin", "", `{"redirect_uri":"https://node-1/elsewhere"}`)

	// mockoidc repeats a wrong secret in its refusal.
	s.want(http.StatusOK, "PATCH", corpPath, s.admin(), `{"provider":{"client_secret":"mistyped"}}`)
	code, verifier = authorize(strings.NewReplacer())
	reply := fmt.Sprint(s.want(http.StatusUnauthorized, "POST", path, "", finish(code, verifier, "")))
	if all := reply + s.log.String(); !strings.Contains(reply, "invalid_client") || strings.Contains(all, "mistyped") || strings.Contains(all, code) {
		t.Errorf("the reply and the log are %s", all)
	}
}
