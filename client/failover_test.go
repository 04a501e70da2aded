package client

import (
	"crypto/tls"
	"crypto/x509"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gophercloud/gophercloud/v2"

	"github.com/kilonova/kilonova/client/cloudconfig"
)

// fakeNode serves HTTPS with httptest's certificate, which names 127.0.0.1 and example.com.
func fakeNode(t *testing.T, handle http.HandlerFunc) *httptest.Server {
	t.Helper()
	s := httptest.NewUnstartedServer(handle)
	s.Config.ErrorLog, s.EnableHTTP2 = log.New(io.Discard, "", 0), true
	s.StartTLS()
	t.Cleanup(s.Close)
	return s
}

func credentialsFor(url string, config *tls.Config) *cloudconfig.Cloud {
	return &cloudconfig.Cloud{Auth: gophercloud.AuthOptions{IdentityEndpoint: url + "/identity/v3"}, TLS: config}
}

// failoverClient is a command's HTTP client for auth_url at first, which also knows another node.
func failoverClient(t *testing.T, first *httptest.Server, other string) *http.Client {
	t.Helper()
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	config.RootCAs.AddCert(first.Certificate())
	nodes := newNodeSet(credentialsFor(first.URL, config), &http.Transport{TLSClientConfig: config, ForceAttemptHTTP2: true})
	nodes.listed, nodes.path = []string{strings.TrimPrefix(other, "https://")}, ""
	nodes.searchTimeout = time.Minute
	t.Cleanup(nodes.close)
	return &http.Client{Transport: &retryTransport{next: &failoverTransport{nodes: nodes, notes: io.Discard}, notes: io.Discard}}
}

// A node receives a write and then fails in some way. The next node must get the same request under
// the same idempotency key, which is what keeps the cluster from applying it twice.
func TestFailover_RepeatsAWriteUnderItsKey(t *testing.T) {
	for name, fail := range map[string]http.HandlerFunc{
		"crash":     func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) },
		"silence":   func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() },
		"no quorum": func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) },
		"half an answer": func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			io.WriteString(w, `{"server":`)
			w.(http.Flusher).Flush()
			panic(http.ErrAbortHandler)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			writes := make(chan string, 10)
			record := func(r *http.Request) {
				if body, _ := io.ReadAll(r.Body); r.Method == http.MethodPost {
					writes <- r.Header.Get(idempotencyKey) + " " + string(body)
				}
			}
			second := fakeNode(t, func(w http.ResponseWriter, r *http.Request) { record(r); io.WriteString(w, "done") })
			first := fakeNode(t, func(w http.ResponseWriter, r *http.Request) { record(r); fail(w, r) })
			res, err := failoverClient(t, first, second.URL).Post(first.URL+"/servers", "application/json", strings.NewReader("{}"))
			if err != nil {
				t.Fatal(err)
			}
			defer res.Body.Close()
			if body, err := io.ReadAll(res.Body); err != nil || string(body) != "done" || len(writes) == 0 {
				t.Fatalf("the answer is %q, %v", body, err)
			}
			one := <-writes
			for len(writes) > 0 {
				if other := <-writes; other != one || len(one) < len("key {}") {
					t.Errorf("the nodes received %q and %q", one, other)
				}
			}
		})
	}
}

// The API ignores the idempotency key of a request for a join token, so no second node may get it.
func TestFailover_DoesNotRepeatWhatMustBeSentOnce(t *testing.T) {
	var asked atomic.Bool
	second := fakeNode(t, func(_ http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost { // A slow first node also makes the client probe this one.
			asked.Store(true)
		}
	})
	first := fakeNode(t, func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
	l := &Conn{Base: first.URL, HTTP: failoverClient(t, first, second.URL)}
	if err := l.Call(SendOnce(t.Context()), http.MethodPost, "/tokens", map[string]any{}, nil); err == nil || asked.Load() {
		t.Errorf("error %v, and the second node was asked: %t", err, asked.Load())
	}
}

// A node dies of a large request. The next one would die too, and with it the quorum.
func TestFailover_DoesNotRepeatALargeRequestThatANodeDiedOf(t *testing.T) {
	var asked atomic.Bool
	second := fakeNode(t, func(_ http.ResponseWriter, r *http.Request) { asked.CompareAndSwap(false, r.Method == http.MethodPost) })
	first := fakeNode(t, func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
	l := &Conn{Base: first.URL, HTTP: failoverClient(t, first, second.URL)}
	if err := l.Call(t.Context(), http.MethodPost, "/file/apply", map[string]any{"file": strings.Repeat("a", 2<<20)}, nil); err == nil || asked.Load() {
		t.Errorf("error %v, and the second node was asked: %t", err, asked.Load())
	}
}

// Another machine has taken over a listed address. Its certificate does not name that address.
func TestFailover_SendsNothingToAHostThatDoesNotVerify(t *testing.T) {
	var asked atomic.Bool
	stranger := fakeNode(t, func(http.ResponseWriter, *http.Request) { asked.Store(true) })
	first := fakeNode(t, func(http.ResponseWriter, *http.Request) {})
	first.Close()
	byName := func(s *httptest.Server) string {
		_, port, _ := net.SplitHostPort(s.Listener.Addr().String())
		return "https://localhost:" + port
	}
	first.URL = byName(first)
	l := &Conn{Base: first.URL, HTTP: failoverClient(t, first, byName(stranger))}
	if err := l.Call(t.Context(), http.MethodPost, "/identity/v3/auth/tokens", map[string]any{"password": "secret"}, nil); err == nil || asked.Load() {
		t.Errorf("error %v, and the stranger was asked: %t", err, asked.Load())
	}
}

// Without verification there is no failover. With the system's CAs, a node must prove auth_url's name.
func TestNodeSet_NeedsVerifiedTLS(t *testing.T) {
	for url, config := range map[string]*tls.Config{"http://192.0.2.1:8774": {}, "https://192.0.2.1:8774": {InsecureSkipVerify: true}} {
		if newNodeSet(credentialsFor(url, config), &http.Transport{TLSClientConfig: config}) != nil {
			t.Errorf("%s has failover", url)
		}
	}
	config := &tls.Config{}
	nodes := newNodeSet(credentialsFor("https://cloud.example", config), &http.Transport{TLSClientConfig: config})
	nodes.listed = apiAddresses([]string{"2001:db8::2", "user@host", "host/path", "192.0.2.3:443"})
	want := []route{{"cloud.example", "cloud.example"}, {"[2001:db8::2]:8774", "cloud.example"}, {"192.0.2.3:443", "cloud.example"}}
	if got := nodes.routes(nil); !slices.Equal(got, want) {
		t.Errorf("the routes are %v", got)
	}
}
