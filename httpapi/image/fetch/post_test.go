package fetch

import (
	"encoding/pem"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// A server on loopback is reached only if the operator allows it, by address or by name, and its
// redirects are not followed.
func TestPost_ObeysTheAddressRules(t *testing.T) {
	var delivered atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if body, _ := io.ReadAll(r.Body); r.URL.Path == "/moved" {
			http.Redirect(w, r, "/", http.StatusTemporaryRedirect)
		} else if string(body) == "body" {
			delivered.Add(1)
		}
	}))
	defer server.Close()
	notOurs := func(netip.Addr) bool { return false }
	closed, open := New(nil, notOurs), New(prefixes("127.0.0.1/32"), notOurs)
	for _, c := range []struct {
		client        *Client
		address, want string
	}{
		{closed, server.URL, "not public"},
		{closed, strings.Replace(server.URL, "127.0.0.1", "localhost", 1), "not public"},
		{open, server.URL + "/moved", "redirects are not followed"},
	} {
		err := c.client.Post(t.Context(), c.address+"?token=hunter2", http.Header{}, []byte("body"))
		if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: got %v, want %q", c.address, err, c.want)
		}
	}
	if err := open.Post(t.Context(), server.URL, http.Header{}, []byte("body")); err != nil || delivered.Load() != 1 {
		t.Errorf("%d bodies were delivered: %v", delivered.Load(), err)
	}
	if closed.CheckURL(server.URL) == nil || open.CheckURL(server.URL) != nil {
		t.Error("CheckURL does not apply the rules to a literal address")
	}
}

func TestSend_TrustsTheGivenCAAndReportsTheStatus(t *testing.T) {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Retry-After", "7")
		w.WriteHeader(http.StatusTooManyRequests)
	}))
	server.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)
	server.StartTLS()
	defer server.Close()
	client := New(prefixes("127.0.0.1/32"), func(netip.Addr) bool { return false })
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	err := client.Send(t.Context(), Message{URL: server.URL + " ", Header: http.Header{}, CA: string(ca)})
	if err != (StatusError{Code: http.StatusTooManyRequests, RetryAfter: 7 * time.Second}) {
		t.Errorf("with the CA: %v", err)
	}
	if err := client.Post(t.Context(), server.URL, http.Header{}, nil); err == nil || !strings.Contains(err.Error(), "not trusted") {
		t.Errorf("without the CA: %v", err)
	}
}
