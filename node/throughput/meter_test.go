package throughput

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http/httptest"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/peer"
)

// loopback stands in for the tunnel.
type loopback struct{}

func (loopback) ListenInTunnel() (net.Listener, error) { return net.Listen("tcp4", "127.0.0.1:0") }

func (loopback) DialInTunnel(_ context.Context, _ cluster.NodeID, port int) (net.Conn, error) {
	return net.Dial("tcp4", fmt.Sprint("127.0.0.1:", port))
}

// A node is its own peer. Each measurement has a result or a reason, and leaves no file and no sender.
func TestMeter_MeasuresLinksAndPools(t *testing.T) {
	dir := t.TempDir()
	var tasks sync.WaitGroup
	defer tasks.Wait()
	m := &Meter{Tunnel: loopback{}, Span: 100 * time.Millisecond, Go: func(task func(context.Context)) {
		tasks.Go(func() { task(t.Context()) })
	}}
	m.Directory = func(pool string) (string, error) {
		if pool != "local" {
			return "", errors.New("no such pool")
		}
		return dir, nil
	}
	server := httptest.NewServer(peer.Router(peer.Services{Throughput: m}))
	defer server.Close()
	client := peer.NewClient(func(context.Context, cluster.NodeID) (net.Conn, error) {
		return net.Dial("tcp", server.Listener.Addr().String())
	})
	defer client.Close()
	m.Peers = client
	for _, q := range []peer.Measurement{{From: "a"}, {From: "a", Tunnel: true}, {Pool: "local"}} {
		if got, err := client.Measure(t.Context(), "a", q); err != nil || got.Read <= 0 || (got.Write > 0) != (q.Pool != "") {
			t.Errorf("%+v gives %+v, %v", q, got, err)
		}
	}
	if _, err := client.Measure(t.Context(), "a", peer.Measurement{Pool: "other"}); cluster.CodeOf(err) != cluster.Unavailable {
		t.Errorf("an unknown pool gives %v", err)
	}
	if left, err := os.ReadDir(dir); len(left) > 0 || err != nil {
		t.Errorf("the pool has %v: %v", left, err)
	}
}
