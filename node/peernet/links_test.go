package peernet

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/links"
	"github.com/kilonova/kilonova/node/pki"
)

// twoLinks is a client and a server that both have two links on the loopback interface.
type twoLinks struct {
	ca        *pki.CA
	port      *Port
	client    *links.Network
	addresses [2]string

	mu      sync.Mutex
	dead    [2]bool
	sockets [2][]*net.TCPConn
}

func newTwoLinks(t *testing.T) *twoLinks {
	w, server := &twoLinks{ca: newAuthority(t)}, links.New(nil, nil)
	var err error
	w.port, err = ListenOnLinks([2]string{"127.0.0.1:0", "127.0.0.1:0"}, server,
		credentials4(t, w.ca, pki.RolePeer, "server"), anyone, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	w.addresses = [2]string{w.port.listeners[0].Addr().String(), w.port.listeners[1].Addr().String()}
	dial := credentials4(t, w.ca, pki.RolePeer, "client").LinkDialer(netip.MustParseAddr("127.0.0.1"), anyone)
	w.client = links.New(func(ctx context.Context, over links.Link, address string, node cluster.NodeID, protos ...string) (links.Carrier, error) {
		w.mu.Lock()
		defer w.mu.Unlock()
		if w.dead[over] {
			return links.Carrier{}, syscall.EHOSTUNREACH
		}
		c, err := dial(ctx, over, address, node, protos...)
		if err == nil {
			w.sockets[over] = append(w.sockets[over], c.TCP)
		}
		return c, err
	}, func(cluster.NodeID) [2]string { return w.addresses })
	var echoes sync.WaitGroup
	echoes.Go(func() {
		for {
			c, err := w.port.Proto(ProtoHTTP).Accept()
			if err != nil {
				return
			}
			if node, _ := NodeOf(c); node != "client" {
				t.Errorf("a connection is from node %q", node)
			}
			echoes.Go(func() { io.Copy(c, c); c.Close() })
		}
	})
	t.Cleanup(func() { w.client.Close(); w.port.Close(); server.Close(); echoes.Wait() })
	return w
}

// cut makes the kernel drop all that arrives for the client on a link.
func (w *twoLinks) cut(link links.Link) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.dead[link] = true
	dropAll := &unix.SockFprog{Len: 1, Filter: &unix.SockFilter{Code: unix.BPF_RET}}
	for _, s := range w.sockets[link] {
		raw, _ := s.SyscallConn()
		raw.Control(func(fd uintptr) { unix.SetsockoptSockFprog(int(fd), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, dropAll) })
	}
}

func (w *twoLinks) dial(prefer links.Link) (net.Conn, error) {
	return w.client.Dial(context.Background(), links.Target{Node: "server", Address: w.addresses[0], Proto: ProtoHTTP, Prefer: prefer})
}

func TestLinks_OpenAndNewConnectionsSurviveASilentCut(t *testing.T) {
	for _, link := range []links.Link{links.Management, links.Data} {
		w := newTwoLinks(t)
		c, err := w.dial(link)
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(50 * time.Millisecond) // The probes have usually begun by now. The test also passes if not.
		w.cut(link)
		c.SetDeadline(time.Now().Add(time.Minute))
		c.Write([]byte("once"))
		c.(*links.Conn).CloseWrite()
		if got, err := io.ReadAll(c); err != nil || string(got) != "once" {
			t.Errorf("link %d: read %q and %v", link, got, err)
		}
		if err := says(w.dial(link)); err != nil {
			t.Errorf("link %d: a new connection failed: %v", link, err)
		}
		w.port.Close()
		if _, err := w.dial(link); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("link %d: the dial of a closed port returned %v", link, err)
		}
	}
}

func TestLinks_WorkWithANodeThatHasOne(t *testing.T) {
	w := newTwoLinks(t)
	if err := says(credentials4(t, w.ca, pki.RolePeer, "client").Dial(t.Context(), w.addresses[0], ProtoHTTP, "server", anyone)); err != nil {
		t.Errorf("from that node: %v", err)
	}
	w.addresses = [2]string{open(t, w.ca, anyone).Addr().String()}
	if err := says(w.dial(links.Data)); err != nil {
		t.Errorf("to that node: %v", err)
	}
}

func TestLinks_CutEndsTheConnectionsOfARemovedNode(t *testing.T) {
	w := newTwoLinks(t)
	w.cut(links.Management)
	c, err := w.dial(links.Data)
	if err != nil {
		t.Fatal(err)
	}
	w.port.creds.Cut(func(cluster.NodeID) bool { return false })
	if says(c, nil) == nil {
		t.Error("the connection still works")
	}
}
