package cloud

import (
	"context"
	"encoding/json"
	"encoding/pem"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestNewClients_RefusesBrokenFiles(t *testing.T) {
	for name, in := range map[string][2]string{
		"no YAML":          {"\t", ""},
		"no certificate":   {testClouds, "nothing"},
		"clouds is a list": {"clouds: [a]", ""},
	} {
		if _, err := newClients(writeClouds(t, in[0], in[1])); err == nil {
			t.Errorf("%s: newClients takes it", name)
		}
	}
}

// The clients log in as clouds.yaml says, with the cluster's own CA, keep the token, and ask for another one once a
// node refuses it.
func TestSend_LogsInAgainAfterARefusal(t *testing.T) {
	logins, refused := 0, false
	cloud, node := served(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/identity/v3/auth/tokens":
			var body struct {
				Auth struct {
					Identity struct {
						Password struct {
							User struct{ Name, Password string }
						}
					}
				}
			}
			if err := json.NewDecoder(r.Body).Decode(&body); err != nil || body.Auth.Identity.Password.User.Password != "secret" {
				t.Errorf("login with %+v, %v", body, err)
			}
			logins++
			w.Header().Set("X-Subject-Token", "t")
			w.WriteHeader(http.StatusCreated)
			_, _ = w.Write([]byte(`{"token": {}}`))
		case "/thing":
			if r.Header.Get("X-Auth-Token") != "t" || !refused {
				refused = true
				w.WriteHeader(http.StatusUnauthorized)
				return
			}
			_, _ = w.Write([]byte(`{"name": "thing"}`))
		default:
			w.WriteHeader(http.StatusNotFound)
		}
	}))
	ctx := context.Background()
	var thing struct{ Name string }
	if err := cloud.Get(ctx, node, "/thing", &thing); err == nil {
		t.Error("the first get was refused, and returned no error")
	}
	if err := cloud.Get(ctx, node, "/thing", &thing); err != nil || thing.Name != "thing" || logins != 2 {
		t.Errorf("get = %+v, %v after %d logins; want the thing after 2", thing, err, logins)
	}
	if err := cloud.Get(ctx, node, "/absent", nil); err == nil {
		t.Error("404 is no error")
	}
}

// A node that has no leader for a moment, or does not know what became of a change, is asked again under the same key, until it knows. One that is
// wanted to say so is believed at once.
func TestDo_AsksAgainUntilTheNodeKnows(t *testing.T) {
	var keys []string
	logins := 0
	cloud, node := served(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/identity/v3/auth/tokens":
			if logins++; logins == 1 {
				w.WriteHeader(http.StatusServiceUnavailable)
				return
			}
			w.Header().Set("X-Subject-Token", "t")
			w.WriteHeader(http.StatusCreated)
			_, _ = w.Write([]byte(`{"token": {}}`))
		default:
			keys = append(keys, r.Header.Get("Idempotency-Key"))
			w.WriteHeader([]int{http.StatusServiceUnavailable, http.StatusGatewayTimeout, http.StatusAccepted}[(len(keys)-1)%3])
		}
	}))
	change := Request{Method: http.MethodPost, Path: "/thing", Body: "a thing"}
	if err := cloud.Do(t.Context(), node, change, nil, http.StatusAccepted); err != nil {
		t.Error(err)
	}
	if len(keys) != 3 || keys[0] == "" || keys[1] != keys[0] || keys[2] != keys[0] {
		t.Errorf("it was asked under the keys %q, want one key three times", keys)
	}
	if err := cloud.Do(t.Context(), node, change, nil, http.StatusServiceUnavailable); err != nil || len(keys) != 4 || keys[3] == keys[0] {
		t.Errorf("a 503 that was wanted: %v after the keys %q", err, keys)
	}
}

// served is a cloud whose only node answers as the handler does.
func served(t *testing.T, h http.Handler) (*Cloud, *Node) {
	t.Helper()
	server := httptest.NewTLSServer(h)
	t.Cleanup(server.Close)
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	c, err := newClients(writeClouds(t, testClouds, string(ca)))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.close)
	return &Cloud{clients: c}, &Node{url: server.URL}
}

// testClouds names a port that nothing serves, because each login must go to the chosen node.
const testClouds = `clouds: {kilonova: {cacert: CA_FILE,
  auth: {auth_url: "https://127.0.0.1:1/identity/v3", username: admin, password: secret, project_name: admin}}}`

// writeClouds writes a clouds.yaml and the file that it calls CA_FILE, and returns the first one's path.
func writeClouds(t *testing.T, clouds, ca string) string {
	t.Helper()
	dir := t.TempDir()
	path, caPath := filepath.Join(dir, "clouds.yaml"), filepath.Join(dir, "ca.pem")
	clouds = strings.ReplaceAll(clouds, "CA_FILE", caPath)
	if err := errors.Join(os.WriteFile(path, []byte(clouds), 0o600), os.WriteFile(caPath, []byte(ca), 0o600)); err != nil {
		t.Fatal(err)
	}
	return path
}
