package node

import (
	"context"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/node/mirror"
	"github.com/kilonova/kilonova/node/operate"
)

// echoPeers is a replica that returns what it is sent.
type echoPeers struct{}

func (echoPeers) Replica(context.Context, cluster.NodeID, peer.Copy) (net.Conn, error) {
	near, far := net.Pipe()
	go func() { _, _ = io.Copy(far, far) }()
	return near, nil
}

// The relay takes a socket from a daemon that then stops, forwards a write, and ends when the next
// daemon listens. Neither removes the socket of its successor.
func TestRelay_BridgesTwoDaemons(t *testing.T) {
	path, sockets := filepath.Join(t.TempDir(), "s"), operate.UNIXSockets{}
	first, err := sockets.Listen(path)
	if err != nil {
		t.Fatal(err)
	}
	ready, ended := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		(&mirror.Relay{Peers: echoPeers{}, Sockets: sockets, Log: slog.New(slog.DiscardHandler)}).Run(t.Context(), []mirror.RelayedDisk{{Socket: path}}, func() { close(ready) })
	}()
	<-ready
	first.Close()
	conn, err := sockets.Dial(t.Context(), path)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	answer := []byte{0}
	if _, err := conn.Write([]byte{7}); err != nil {
		t.Fatal(err)
	}
	if _, err := conn.Read(answer); err != nil || answer[0] != 7 {
		t.Fatalf("the answer is %v, %v", answer, err)
	}
	next, err := sockets.Listen(path)
	if err != nil {
		t.Fatal(err)
	}
	defer next.Close()
	<-ended
	if _, err := conn.Read(answer); err == nil {
		t.Error("the relay's connection is still open")
	}
	if _, err := os.Stat(path); err != nil {
		t.Error(err)
	}
}
