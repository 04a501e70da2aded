package disks

import (
	"context"
	"net"
	"net/netip"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/kilonova/kilonova/gossip/gossiptest"
	"github.com/kilonova/kilonova/node"
)

// maxLatency is the longest delay of a write to a peer. It gives operations a duration that faults can hit.
const maxLatency = 3 * time.Millisecond

// network decides which hosts reach each other. The connections are real ones on loopback, and all
// faults are applied at the end that has dialled.
type network struct {
	gossip *gossiptest.Network

	mu       sync.Mutex
	isolated map[*host]bool    // by a partition
	silent   map[*host]bool    // without power, or while a killed daemon ends
	cut      map[[2]*host]bool // pairs that do not reach each other
	changed  chan struct{}     // closed when a fault or a deadline changes
}

func newNetwork() *network {
	return &network{
		gossip:   gossiptest.New(),
		isolated: map[*host]bool{}, silent: map[*host]bool{}, cut: map[[2]*host]bool{}, changed: make(chan struct{}),
	}
}

// update changes the faults, and wakes all that wait for a link.
func (n *network) update(change func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	change()
	n.gossip.Heal()
	for _, hosts := range []map[*host]bool{n.isolated, n.silent} {
		for h := range hosts {
			n.gossip.Cut(netip.AddrPortFrom(netip.MustParseAddr(h.address), node.GossipPort))
		}
	}
	n.wake()
}

func (n *network) wake() {
	close(n.changed)
	n.changed = make(chan struct{})
}

// blocked reports whether packets between two hosts are lost. The lock is held.
func (n *network) blocked(a, b *host) bool {
	return n.silent[a] || n.silent[b] || a != b && (n.isolated[a] || n.isolated[b] || n.cut[[2]*host{a, b}] || n.cut[[2]*host{b, a}])
}

func (n *network) isIsolated(h *host) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.isolated[h]
}

func (n *network) hasFaults() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return len(n.isolated)+len(n.cut) > 0
}

func (n *network) dial(ctx context.Context, from, to *host, dial func() (net.Conn, error)) (net.Conn, error) {
	const connectTimeout = 10 * time.Second
	c := &conn{net: n, from: from, to: to, life: from.lives.Load()}
	stop := context.AfterFunc(ctx, func() { c.set(func() { c.closed = true }) })
	err := c.await(new(time.Now().Add(connectTimeout)))
	if !stop() {
		return nil, ctx.Err()
	}
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: err}
	}
	if c.Conn, err = dial(); err != nil {
		return nil, err
	}
	return c, nil
}

// conn holds back what is sent and received while its link is blocked, as TCP does.
type conn struct {
	net.Conn
	net      *network
	from, to *host
	life     int64 // of the daemon that has dialled

	held    []byte // read, but not yet delivered
	heldErr error

	// The network's lock guards these.
	closed            bool
	readEnd, writeEnd time.Time
	waiting           int
}

func (c *conn) set(change func()) {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	if change(); c.waiting > 0 {
		c.net.wake()
	}
}

// await returns when the link works, the deadline has passed, or the connection or its daemon has ended.
func (c *conn) await(deadline *time.Time) error {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	for {
		switch {
		case c.closed:
			return net.ErrClosed
		case c.from.lives.Load() != c.life:
			return syscall.ECONNRESET
		case !c.net.blocked(c.from, c.to):
			return nil
		case !deadline.IsZero() && !time.Now().Before(*deadline):
			return os.ErrDeadlineExceeded
		}
		var timeout <-chan time.Time
		if !deadline.IsZero() {
			timeout = time.After(time.Until(*deadline))
		}
		changed := c.net.changed
		c.waiting++
		c.net.mu.Unlock()
		select {
		case <-changed:
		case <-timeout:
		}
		c.net.mu.Lock()
		c.waiting--
	}
}

func (c *conn) Read(p []byte) (int, error) {
	if len(c.held) == 0 && c.heldErr == nil {
		n, err := c.Conn.Read(p)
		if os.IsTimeout(err) {
			return n, err
		}
		c.held, c.heldErr = append(c.held[:0], p[:n]...), err
	}
	if err := c.await(&c.readEnd); err != nil {
		return 0, &net.OpError{Op: "read", Net: "tcp", Err: err}
	}
	n := copy(p, c.held)
	if c.held = c.held[n:]; len(c.held) > 0 {
		return n, nil
	}
	return n, c.heldErr
}

func (c *conn) Write(p []byte) (int, error) {
	time.Sleep(time.Duration(draw(uint64(maxLatency/time.Millisecond))) * time.Millisecond) // Fewer distinct instants make a run faster.
	if err := c.await(&c.writeEnd); err != nil {
		return 0, &net.OpError{Op: "write", Net: "tcp", Err: err}
	}
	return c.Conn.Write(p)
}

// Close reaches the peer only once the link works.
func (c *conn) Close() error {
	c.set(func() { c.closed = true })
	_ = c.Conn.SetReadDeadline(time.Now())
	go func() {
		c.net.mu.Lock()
		for c.net.blocked(c.from, c.to) {
			changed := c.net.changed
			c.net.mu.Unlock()
			<-changed
			c.net.mu.Lock()
		}
		c.net.mu.Unlock()
		c.Conn.Close()
	}()
	return nil
}

func (c *conn) SetDeadline(t time.Time) error {
	c.set(func() { c.readEnd, c.writeEnd = t, t })
	return c.Conn.SetDeadline(t)
}

func (c *conn) SetReadDeadline(t time.Time) error {
	c.set(func() { c.readEnd = t })
	return c.Conn.SetReadDeadline(t)
}

func (c *conn) SetWriteDeadline(t time.Time) error {
	c.set(func() { c.writeEnd = t })
	return c.Conn.SetWriteDeadline(t)
}
