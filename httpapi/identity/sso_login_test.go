package identity_test

import (
	"fmt"
	"net/http"
	"net/url"
	"testing"

	"golang.org/x/oauth2"

	"github.com/kilonova/kilonova/httpapi/rest"
)

// A login whose groups cannot be read is refused, and the user keeps the roles of the previous one.
func TestSSO_UnreadableGroupsTakeNoRoleAway(t *testing.T) {
	s := newSSO(t)
	s.change(func() { s.info = claimSet{"sub": "1", "groups": []string{"dev"}} })
	withoutGroups := s.jwt(claimSet{"groups": nil})
	token := s.exchange(http.StatusCreated, "", withoutGroups)
	before := len(s.Applied())
	for _, c := range []struct {
		status, want int
		body, words  string
	}{
		{http.StatusUnauthorized, http.StatusUnauthorized, "", "groups could not be read"},
		{http.StatusForbidden, http.StatusUnauthorized, "", "groups could not be read"},
		{http.StatusNotFound, http.StatusUnauthorized, "", "groups could not be read"},
		{http.StatusOK, http.StatusUnauthorized, `{"sub":"1","_claim_names":{"groups":"a"}}`, "left the groups out"},
		{http.StatusOK, http.StatusServiceUnavailable, "null", "not available"},
	} {
		s.change(func() {
			s.replace = func(w http.ResponseWriter, _ *http.Request) {
				w.WriteHeader(c.status)
				fmt.Fprint(w, c.body)
			}
		})
		s.exchange(c.want, c.words, withoutGroups)
	}
	if got, applied := s.projectsOf(token), s.Applied()[before:]; got != "demo" || len(applied) > 0 {
		t.Errorf("the projects are %q, after the commands %v", got, applied)
	}

	// A token with groups does not depend on UserInfo, and a reply without groups does remove the roles.
	s.change(func() { s.replace, s.info = nil, nil })
	s.exchange(http.StatusCreated, "", s.jwt(claimSet{"preferred_username": nil}))
	s.change(func() { s.info = claimSet{"sub": "1"} })
	s.exchange(http.StatusForbidden, "sent no groups", withoutGroups)
	if got := s.projectsOf(token); got != "" {
		t.Errorf("the projects are %q", got)
	}
}

func TestSSO_RedirectURIMustBeThatOfTheProvider(t *testing.T) {
	s := newSSO(t)
	for _, path := range []string{"/ui/sso", "/ui/sso/", "/ui/sso/other", "/ui/sso/corp/", "/ui/sso/corp?a=b"} {
		uri := `"redirect_uri":"https://node-1:8774` + path + `"`
		s.refused(http.StatusBadRequest, "/ui/sso/corp", "POST", "/v3/auth/sso/corp/begin", "", "{"+uri+"}")
		s.refused(http.StatusBadRequest, "/ui/sso/corp", "POST", "/v3/auth/sso/corp/finish", "", `{"code":"c","code_verifier":"v",`+uri+"}")
	}
}

// All requests of this test come from one address, as from behind a NAT.
func TestSSO_FailuresFromAnAddressDoNotLockOutValidTokens(t *testing.T) {
	s := newSSO(t)
	unmapped := s.jwt(claimSet{"sub": "2", "groups": []string{"sales"}})
	for i := range 60 {
		s.exchange(http.StatusForbidden, "no group", unmapped)
		s.exchange(http.StatusForbidden, "no group", s.jwt(claimSet{"sub": fmt.Sprint("user-", i), "groups": []string{"sales"}}))
	}
	// untilLimited returns the number of failures before the first 429.
	untilLimited := func(token func(n int) string) int {
		for n := range 1000 {
			if s.call("POST", bearerLogin, "", "", "Authorization", "Bearer "+token(n)).StatusCode == http.StatusTooManyRequests {
				return n
			}
		}
		t.Fatal("failures are not limited")
		return 0
	}
	expired := s.jwt(claimSet{"exp": 1})
	if n := untilLimited(func(int) string { return expired }); n < 10 || n > 40 {
		t.Errorf("one token was limited after %d failures", n)
	}
	if n := untilLimited(func(n int) string { return s.jwt(claimSet{"exp": n + 2}) }); n < 40 {
		t.Errorf("the address was limited after %d failures", n)
	}
	s.exchange(http.StatusCreated, "alice", s.jwt(nil))
	s.exchange(http.StatusForbidden, "no group", unmapped)
}

// A client without a secret sends its ID in the form, and proves itself only with PKCE.
func TestSSO_APublicClientLogsIn(t *testing.T) {
	const redirect = "https://node-1:8774/ui/sso/corp"
	s := newSSO(t)
	s.want(http.StatusOK, "PATCH", corpPath, s.admin(), `{"provider":{"client_secret":""}}`)
	a := s.want(http.StatusOK, "POST", "/v3/auth/sso/corp/begin", "", `{"redirect_uri":"`+redirect+`"}`)["authorization"]
	address, err := url.Parse(at(t, a, "url").(string))
	if err != nil {
		t.Fatal(err)
	}
	asked := address.Query()
	idToken := s.jwt(claimSet{"nonce": asked.Get("nonce")})
	s.change(func() {
		s.token = func(w http.ResponseWriter, r *http.Request) {
			if r.PostFormValue("client_id") != "kilonova" || r.PostForm.Has("client_secret") || r.Header.Get("Authorization") != "" {
				rest.Reply(w, http.StatusUnauthorized, claimSet{"error": "invalid_client"})
			} else if oauth2.S256ChallengeFromVerifier(r.PostFormValue("code_verifier")) != asked.Get("code_challenge") ||
				r.PostFormValue("redirect_uri") != redirect {
				rest.Reply(w, http.StatusBadRequest, claimSet{"error": "invalid_grant"})
			} else {
				rest.Reply(w, http.StatusOK, claimSet{"access_token": "opaque", "token_type": "Bearer", "id_token": idToken})
			}
		}
	})
	const path, body = "/v3/auth/sso/corp/finish", `{"code":"c","code_verifier":%q,"redirect_uri":%q}`
	s.refused(http.StatusUnauthorized, "invalid_grant", "POST", path, "", fmt.Sprintf(body, "wrong", redirect))
	res := s.call("POST", path, "", fmt.Sprintf(body, at(t, a, "code_verifier"), redirect))
	if got := s.projectsOf(res.Header.Get("X-Subject-Token")); got != "demo" {
		t.Errorf("the projects are %q", got)
	}
	s.exchange(http.StatusCreated, "alice", s.jwt(nil))
}
