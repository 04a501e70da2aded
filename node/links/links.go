package links

import (
	"context"
	"net"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/resume"
)

// Proto is the ALPN name of the protocol between two nodes with data addresses.
const Proto = "kilonova-links/1"

// flushTimeout is how long Close waits for connections to deliver what was written to them.
const flushTimeout = 500 * time.Millisecond

// Link is one of a node's two links.
type Link int

// The links.
const (
	Management Link = iota
	Data
)

func (l Link) other() Link { return 1 - l }

// Carrier is an authenticated connection on one link.
type Carrier struct {
	net.Conn
	TCP   *net.TCPConn   // below Conn
	Node  cluster.NodeID // at the other end
	Proto string         // that the handshake chose
}

// Close does not wait to send TLS's closing alert, because the link may be dead.
func (c Carrier) Close() error {
	err := c.TCP.Close()
	_ = c.Conn.Close()
	return err
}

// Dialer connects to an address over a link, and offers protocols. An empty node accepts any member.
type Dialer func(ctx context.Context, over Link, address string, node cluster.NodeID, protos ...string) (Carrier, error)

// Conn is a connection that moves between the links.
type Conn struct {
	*resume.Conn
	Node cluster.NodeID // at the other end
	peer *peer          // nil if that node dialed
}

// Write implements net.Conn.
func (c *Conn) Write(p []byte) (int, error) {
	if c.peer != nil {
		c.peer.written.Store(true)
	}
	return c.Conn.Write(p)
}

// Network is a node's two links.
type Network struct {
	dial      Dialer
	addresses func(cluster.NodeID) [2]string
	ctx       context.Context
	stop      context.CancelFunc
	workers   sync.WaitGroup
	accepted  sync.Map // connKey to *Conn
	opening   sync.Mutex

	mu    sync.Mutex
	peers map[cluster.NodeID]*peer
}

// New returns a Network. addresses returns a node's host and port on each Link, or empty strings
// while the node is not known to have a data address.
func New(dial Dialer, addresses func(cluster.NodeID) [2]string) *Network {
	n := &Network{dial: dial, addresses: addresses, peers: map[cluster.NodeID]*peer{}}
	n.ctx, n.stop = context.WithCancel(context.Background())
	return n
}

// Close ends all connections and probes.
func (n *Network) Close() {
	n.mu.Lock()
	n.stop()
	n.mu.Unlock()
	n.workers.Wait()
}

// start runs work in a goroutine. After Close it runs it at once, so that it still cleans up.
func (n *Network) start(work func()) {
	n.mu.Lock()
	open := n.ctx.Err() == nil
	if open {
		n.workers.Go(work)
	}
	n.mu.Unlock()
	if !open {
		work()
	}
}

// await returns when a connection has ended. It closes the connection when the Network closes.
func (n *Network) await(c *Conn) {
	select {
	case <-c.Done():
	case <-n.ctx.Done():
		c.Close()
		defer time.AfterFunc(flushTimeout, c.Reset).Stop()
	}
	c.Wait()
}
