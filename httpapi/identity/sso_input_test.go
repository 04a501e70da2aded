package identity_test

import (
	"encoding/pem"
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/httpapi/rest"
)

func TestSSO_ReadsGroupsFromAnObjectAndNamesOtherShapes(t *testing.T) {
	s := newSSO(t)
	s.exchange(http.StatusCreated, "", s.jwt(claimSet{"groups": claimSet{"dev": claimSet{"123": "example.org"}}}))
	for words, groups := range map[string]any{
		"a list of numbers": []int{7}, "a list of objects": []claimSet{{"name": "dev"}}, "is a boolean": true, "sent no groups": claimSet{"dev": false},
	} {
		s.exchange(http.StatusForbidden, words, s.jwt(claimSet{"sub": "2", "preferred_username": "bob", "groups": groups}))
	}
}

func TestSSO_UnverifiedEmailAddressIsNoGroup(t *testing.T) {
	s := newSSO(t)
	s.want(http.StatusOK, "PATCH", corpPath, s.admin(),
		`{"provider":{"groups_claim":"email","mappings":[{"group":"al@example.org","project":"demo","role":"member"}]}}`)
	token := func(verified any) string {
		return s.jwt(claimSet{"email": "al@example.org", "email_verified": verified})
	}
	for _, verified := range []any{true, "true", nil} {
		s.exchange(http.StatusCreated, "", token(verified))
	}
	s.exchange(http.StatusForbidden, "not verified", token(false))
	s.exchange(http.StatusForbidden, "not verified", token("false"))
	s.change(func() { s.info = claimSet{"sub": "1", "email": "al@example.org", "email_verified": false} })
	s.exchange(http.StatusForbidden, "not verified", token(nil))
	s.exchange(http.StatusForbidden, "not verified", s.jwt(nil))
}

func TestSSO_StoresTheProvidersSpellingOfTheIssuer(t *testing.T) {
	s := newSSO(t)
	at, admin := s.server.URL, s.admin()
	stored := func(issuer, want string) {
		t.Helper()
		s.want(http.StatusOK, "PATCH", corpPath, admin, fmt.Sprintf(`{"provider":{"issuer":%q}}`, issuer))
		if p, _ := s.Local().IdentityProvider("corp"); p.Issuer != want {
			t.Errorf("%q is stored as %q", issuer, p.Issuer)
		}
	}
	stored(at+"/ ", at)
	stored(at+"/.well-known/openid-configuration", at)
	s.exchange(http.StatusUnauthorized, "", s.jwt(claimSet{"iss": at + "/"}))
	names := func(issuer string) {
		s.change(func() {
			s.replace = func(w http.ResponseWriter, _ *http.Request) {
				rest.Reply(w, http.StatusOK, claimSet{"issuer": issuer, "jwks_uri": at + "/keys"})
			}
		})
	}
	names(at + "/app/")
	s.refused(http.StatusBadRequest, "says that the issuer is", "PATCH", corpPath, admin, fmt.Sprintf(`{"provider":{"issuer":%q}}`, at+"/"))
	s.want(http.StatusOK, "PATCH", corpPath, admin, `{"provider":{"client_secret":""}}`)
	stored(at+"/app", at+"/app/")
}

func TestSSO_TakesTheSystemsBundleWithTheProvidersCA(t *testing.T) {
	system, err := os.ReadFile("/etc/ssl/certs/ca-certificates.crt")
	if err != nil {
		t.Skip("this host has no Debian CA bundle")
	}
	s := newSSO(t)
	own := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.server.Certificate().Raw}))
	body := func(ca string) string { return fmt.Sprintf(`{"provider":{"ca_certificate":%q}}`, ca) }
	s.want(http.StatusOK, "PATCH", corpPath, s.admin(), body(strings.TrimSpace(string(system))+own))
	s.exchange(http.StatusCreated, "", s.jwt(nil))
	s.refused(http.StatusBadRequest, "damaged", "PATCH", corpPath, s.admin(), body(own+own[:200]))
}
