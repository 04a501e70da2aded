package identity_test

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/coreos/go-oidc/v3/oidc/oidctest"
	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/identity"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/httpapi/rest/admission"
)

const (
	clientSecret = "s3cret+of/the client"
	bearerLogin  = "/v3/OS-FEDERATION/identity_providers/corp/protocols/openid/auth"
	corpPath     = "/v3/sso/providers/corp"
	corpMappings = `[{"group":"dev","project":"demo","role":"member"},{"group":"audit","project":"other","role":"reader"}]`
)

type claimSet = map[string]any

// sso is a cloud with the provider "corp". The provider is go-oidc's test server behind TLS, with
// added endpoints for tokens, introspection and UserInfo.
type sso struct {
	*api
	server   *httptest.Server
	log      bytes.Buffer
	reported []cluster.ReportedEvent

	mu      sync.Mutex
	keys    oidctest.Server
	key     *ecdsa.PrivateKey
	opaque  map[string]claimSet // the replies of introspection, by token
	info    claimSet            // the reply of UserInfo; nil: 401
	token   http.HandlerFunc    // the token endpoint
	replace http.HandlerFunc    // serves every request instead, if set
}

// Node and Report make it a rest.Auditor.
func (s *sso) Node() (string, bool) { return "node-1", true }
func (s *sso) Report(e cluster.ReportedEvent) {
	s.change(func() { s.reported = append(s.reported, e) })
}

// restart replaces the handler with that of another node, which has one slot for writes.
func (s *sso) restart() {
	r := chi.NewRouter()
	limits := admission.Defaults()
	limits[admission.Write] = admission.Limits{Least: 1, Most: 1, Waiting: 16}
	log := slog.New(slog.NewTextHandler(&s.log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	service := rest.Service{Name: "identity", Errors: rest.KeystoneErrors, Log: log, Auditor: s, Crowd: rest.NewAdmissionWith(admission.New(limits))}
	r.Mount("/identity", service.Wrap(identity.Router(identity.Config{Backend: s.Cloud, Tokens: s.tokens})))
	s.handler = r
}

func newSSO(t *testing.T) *sso {
	s := &sso{api: newAPI(t)}
	s.restart()
	s.server = httptest.NewUnstartedServer(s)
	s.server.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)
	s.server.StartTLS()
	t.Cleanup(s.server.Close)
	s.rotateKey()
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.server.Certificate().Raw})
	s.want(http.StatusCreated, "POST", "/v3/sso/providers", s.admin(), fmt.Sprintf(
		`{"provider":{"id":"corp","issuer":%q,"client_id":"kilonova","client_secret":%q,"ca_certificate":%q,"audiences":["cli"],"mappings":%s}}`,
		s.server.URL, clientSecret, ca, corpMappings))
	return s
}

// change changes the provider while it may be serving.
func (s *sso) change(do func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	do()
}

func (s *sso) rotateKey() {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		s.t.Fatal(err)
	}
	s.change(func() {
		s.key, s.keys.PublicKeys = key, []oidctest.PublicKey{{PublicKey: key.Public(), KeyID: rand.Text(), Algorithm: oidc.ES256}}
	})
}

func (s *sso) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	if replace := s.replace; replace != nil {
		s.mu.Unlock()
		replace(w, r)
		return
	}
	defer s.mu.Unlock()
	switch at := s.server.URL; r.URL.Path {
	case "/.well-known/openid-configuration":
		rest.Reply(w, http.StatusOK, claimSet{
			"issuer": at, "jwks_uri": at + "/keys", "introspection_endpoint": at + "/introspect", "userinfo_endpoint": at + "/userinfo",
			"authorization_endpoint": at + "/authorize", "token_endpoint": at + "/token",
		})
	case "/token":
		s.token(w, r)
	case "/introspect":
		if id, secret, _ := r.BasicAuth(); id != "kilonova" || secret != "s3cret%2Bof%2Fthe+client" {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		reply := claimSet{"active": false}
		maps.Copy(reply, s.opaque[r.PostFormValue("token")])
		rest.Reply(w, http.StatusOK, reply)
	case "/userinfo":
		if s.info == nil {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		rest.Reply(w, http.StatusOK, s.info)
	default:
		s.keys.ServeHTTP(w, r)
	}
}

// jwt signs a token of alice in the group dev, with some claims changed. nil removes a claim.
func (s *sso) jwt(changed claimSet) string {
	all := claimSet{
		"iss": s.server.URL, "aud": "kilonova", "sub": "1", "preferred_username": "alice", "groups": []string{"dev"},
		"exp": time.Now().Add(time.Hour).Unix(), "iat": time.Now().Unix(),
	}
	maps.Copy(all, changed)
	maps.DeleteFunc(all, func(_ string, value any) bool { return value == nil })
	text, err := json.Marshal(all)
	if err != nil {
		s.t.Fatal(err)
	}
	return oidctest.SignIDToken(s.key, s.keys.PublicKeys[0].KeyID, oidc.ES256, string(text))
}

// exchange sends a bearer token, checks the status and some words of the reply, and returns the
// unscoped token.
func (s *sso) exchange(status int, words, bearer string, headers ...string) string {
	s.t.Helper()
	res := s.call("POST", bearerLogin, "", "", append(headers, "Authorization", "Bearer "+bearer)...)
	body, _ := io.ReadAll(res.Body)
	if res.StatusCode != status || !strings.Contains(string(body), words) {
		s.t.Fatalf("got %d %s, want %d with %q", res.StatusCode, body, status, words)
	}
	if len(bearer) > 0 && strings.Contains(string(body), bearer) {
		s.t.Fatalf("the reply repeats the token: %s", body)
	}
	return res.Header.Get("X-Subject-Token")
}

func projectLoginBody(token, project string) string {
	return fmt.Sprintf(`{"auth":{"identity":{"methods":["token"],"token":{"id":%q}},"scope":%s}}`, token, projectScope(project))
}

// projectsOf returns the names of the projects that a token can be exchanged for.
func (s *sso) projectsOf(token string) string {
	s.t.Helper()
	var names []string
	for _, p := range s.want(http.StatusOK, "GET", "/v3/auth/projects", token, "")["projects"].([]any) {
		names = append(names, at(s.t, p, "name").(string))
	}
	return strings.Join(names, ",")
}
