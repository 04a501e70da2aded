package gossip

import (
	"context"
	"errors"
	"log"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
)

// How many connections may come in at a time, of all and from one address. Memberlist gives each some seconds, and reads up to 20 MB, before it
// knows whether it is a member's.
const (
	maxIncoming  = 256
	maxPerSource = 16
)

var (
	errClosed  = errors.New("gossip is closed")
	errTooMany = errors.New("too many connections")
)

// tracked is a transport that can be shut down for good: memberlist's own leaves connections to their deadlines, so that a
// peer that hangs would hold Close up.
type tracked struct {
	memberlist.NodeAwareTransport
	ctx     context.Context
	cancel  context.CancelFunc
	streams chan net.Conn
	done    sync.WaitGroup // the relay and the connections

	mu     sync.Mutex
	open   map[*trackedConn]struct{}
	closed bool
}

// listen opens the transport and puts it under control.
func (g *Gossip) listen(ctx context.Context, m *memberlist.Config, logger *log.Logger) error {
	inner := g.config.Transport
	if inner == nil && g.config.Second != nil {
		t, err := listenOnTwoLinks(ctx, netip.AddrPortFrom(g.config.Addr, g.config.Port), g.config.Second)
		if err != nil {
			return err
		}
		inner = t
	}
	if inner == nil {
		t, err := memberlist.NewNetTransport(&memberlist.NetTransportConfig{
			BindAddrs: []string{m.BindAddr}, BindPort: m.BindPort, Logger: logger,
		})
		if err != nil {
			return err
		}
		m.BindPort = t.GetAutoBindPort()
		m.AdvertisePort = m.BindPort
		inner = t
	}
	t := &tracked{NodeAwareTransport: inner, streams: make(chan net.Conn), open: make(map[*trackedConn]struct{})}
	t.ctx, t.cancel = context.WithCancel(ctx)
	t.done.Go(t.relay)
	g.transport = t
	return nil
}

// relay hands incoming connections on.
func (t *tracked) relay() {
	for {
		select {
		case <-t.ctx.Done():
			return
		case c := <-t.NodeAwareTransport.StreamCh():
			c, err := t.track(c, sourceOf(c))
			if err != nil {
				continue // the listener may hold another one, and waits until it is taken
			}
			select {
			case t.streams <- c:
			case <-t.ctx.Done():
				_ = c.Close()
				return
			}
		}
	}
}

// StreamCh gives incoming connections.
func (t *tracked) StreamCh() <-chan net.Conn { return t.streams }

// DialTimeout connects to an address.
func (t *tracked) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	return t.DialAddressTimeout(memberlist.Address{Addr: addr}, timeout)
}

// DialAddressTimeout connects to a member. TCP connections are given up at once when the transport is shut down.
func (t *tracked) DialAddressTimeout(a memberlist.Address, timeout time.Duration) (net.Conn, error) {
	var c net.Conn
	var err error
	if _, tcp := t.NodeAwareTransport.(*memberlist.NetTransport); tcp {
		dialer := net.Dialer{Timeout: timeout}
		c, err = dialer.DialContext(t.ctx, "tcp", a.Addr)
	} else {
		c, err = t.NodeAwareTransport.DialAddressTimeout(a, timeout)
	}
	if err != nil {
		return nil, err
	}
	return t.track(c, netip.Addr{})
}

func sourceOf(c net.Conn) netip.Addr {
	from, _ := netip.ParseAddrPort(c.RemoteAddr().String()) // what TCP gives can be read
	return from.Addr()
}

// track counts a connection in until it is closed. After Shutdown, or when too many came in, it closes it at once.
func (t *tracked) track(c net.Conn, from netip.Addr) (net.Conn, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if err := t.check(from); err != nil {
		_ = c.Close()
		return nil, err
	}
	tc := &trackedConn{Conn: c, owner: t, from: from}
	t.open[tc] = struct{}{}
	t.done.Add(1)
	return tc, nil
}

// check tells whether there may be one more connection from an address.
func (t *tracked) check(from netip.Addr) error {
	if t.closed {
		return errClosed
	}
	if !from.IsValid() {
		return nil
	}
	all, same := 0, 0
	for c := range t.open {
		if c.from.IsValid() {
			all++
		}
		if c.from == from {
			same++
		}
	}
	if all >= maxIncoming || same >= maxPerSource {
		return errTooMany
	}
	return nil
}

// Shutdown stops listening and closes every connection, so whoever uses one ends soon.
func (t *tracked) Shutdown() error {
	t.mu.Lock()
	t.closed = true
	open := slices.Collect(maps.Keys(t.open))
	t.mu.Unlock()
	for _, c := range open {
		_ = c.Close()
	}
	defer t.cancel()
	// The listener does not stop until somebody takes the connection that it has just accepted, and
	// relay has already ended if its context was cancelled.
	stopped := make(chan error, 1)
	go func() { stopped <- t.NodeAwareTransport.Shutdown() }()
	for {
		select {
		case c := <-t.NodeAwareTransport.StreamCh():
			_ = c.Close()
		case err := <-stopped:
			return err
		}
	}
}

// wait returns when the relay ended and every connection is closed.
func (t *tracked) wait() { t.done.Wait() }

// trackedConn is a connection that tells when it is closed.
type trackedConn struct {
	net.Conn
	owner *tracked
	from  netip.Addr // of who opened it; none if this node did
	once  sync.Once
}

// Write writes, and closes a connection that cannot be written to: memberlist forgets to when it writes a label.
func (c *trackedConn) Write(b []byte) (int, error) {
	n, err := c.Conn.Write(b)
	if err != nil {
		_ = c.Close()
	}
	return n, err
}

// Close closes the connection.
func (c *trackedConn) Close() error {
	err := c.Conn.Close()
	c.once.Do(func() {
		c.owner.mu.Lock()
		delete(c.owner.open, c)
		c.owner.mu.Unlock()
		c.owner.done.Done()
	})
	return err
}
