package httpapi

import (
	"log/slog"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/kilonova/kilonova/httpapi/rest/admission"
)

// A project has as many reads and writes under way as admission allows. Its client still needs no second connection.
func TestServer_OneConnectionCarriesAllThatAdmissionLetsWait(t *testing.T) {
	requests := 1
	for _, class := range []admission.Class{admission.Read, admission.Write} {
		l := admission.Defaults()[class]
		requests += l.Most + l.Reserve + l.Waiting/2
	}
	arrived, release := make(chan struct{}), make(chan struct{})
	srv := NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		arrived <- struct{}{}
		<-release
	}), nil, slog.New(slog.DiscardHandler))
	var connections atomic.Int64
	srv.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateNew {
			connections.Add(1)
		}
	}
	srv.Protocols.SetUnencryptedHTTP2(true)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go func() { _ = srv.Serve(l) }()
	defer srv.Close()
	transport := &http.Transport{Protocols: new(http.Protocols)}
	transport.Protocols.SetUnencryptedHTTP2(true)
	defer transport.CloseIdleConnections()
	var clients sync.WaitGroup
	for range requests {
		clients.Go(func() {
			res, err := (&http.Client{Transport: transport}).Get("http://" + l.Addr().String())
			if err != nil {
				t.Error(err)
				arrived <- struct{}{}
				return
			}
			res.Body.Close()
		})
		<-arrived
	}
	close(release)
	clients.Wait()
	if n := connections.Load(); n != 1 {
		t.Errorf("%d requests took %d connections", requests, n)
	}
}
