package operate

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/virt"
)

// dialTimeout is how long the other node and its hypervisor may take to take up a stream.
const dialTimeout = 15 * time.Second

// maxStreams is how many connections one migration may have open at the same time: one to the daemon, one or more for memory, one
// or two for each disk.
const maxStreams = 256

// proxy carries the streams of one migration from sockets on this host to the destination. Close it.
type proxy struct {
	dial func(ctx context.Context, which peer.Stream) (net.Conn, error)
	log  *slog.Logger

	cancel    context.CancelFunc
	listeners []net.Listener
	wg        sync.WaitGroup
	conns     connSet
}

// openProxy listens on the sockets of a migration.
func (w *work) openProxy(ctx context.Context, to cluster.NodeID, m peer.Move) (p *proxy, paths map[peer.Stream]string, err error) {
	dir := w.Driver.Sockets().Dir
	if dir == "" {
		return nil, nil, permanentError{errors.New("the hypervisor does not support live migration")}
	}
	ctx, cancel := context.WithCancel(ctx)
	p = &proxy{cancel: cancel, log: w.log, dial: func(ctx context.Context, which peer.Stream) (net.Conn, error) {
		return w.Landings.Stream(ctx, to, m, which)
	}}
	paths = map[peer.Stream]string{}
	for _, which := range []peer.Stream{peer.StreamLibvirt, peer.StreamMemory, peer.StreamDisks} {
		path := socketPath(dir, m, which)
		l, err := w.Sockets.Listen(path)
		if err != nil {
			p.close()
			return nil, nil, fmt.Errorf("listen for migration streams: %w", err)
		}
		paths[which] = path
		p.listeners = append(p.listeners, l)
		p.wg.Go(func() { p.accept(ctx, l, which) })
	}
	return p, paths, nil
}

func (p *proxy) accept(ctx context.Context, l net.Listener, which peer.Stream) {
	for {
		conn, err := l.Accept()
		if err != nil {
			return // it was closed
		}
		if !p.conns.add(conn) {
			conn.Close()
			continue
		}
		// One at a time, because QEMU may take its first connection for the main one.
		far, ok := p.connect(ctx, which)
		if !ok {
			p.conns.drop(conn)
			continue
		}
		p.wg.Go(func() {
			defer p.conns.drop(conn)
			defer p.conns.drop(far)
			peer.Splice(conn, far)
		})
	}
}

// connect opens a stream to the destination's hypervisor. The caller drops it.
func (p *proxy) connect(ctx context.Context, which peer.Stream) (net.Conn, bool) {
	bounded, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	far, err := p.dial(bounded, which)
	if err != nil {
		p.log.Warn("failed to connect migration stream to destination, closing the stream", "stream", which, "err", err)
		return nil, false
	}
	if !p.conns.add(far) {
		far.Close()
		return nil, false
	}
	return far, true
}

// close ends every stream and waits for that.
func (p *proxy) close() {
	p.cancel()
	for _, l := range p.listeners {
		l.Close()
	}
	p.conns.close()
	p.wg.Wait()
}

// connSet is the open connections of something that can end. The zero value is ready.
type connSet struct {
	instance cluster.InstanceID // whose streams they are, at a destination
	resumed  bool               // the destination has begun to resume the guest; guarded by the Destination's lock
	headers  virt.LUKSHeaders   // see fetchHeaders; set under that lock, before the guest comes

	mu     sync.Mutex
	conns  map[net.Conn]struct{}
	closed bool
}

// add tells whether there is room for a connection. The caller drops it.
func (s *connSet) add(c net.Conn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed || len(s.conns) >= maxStreams {
		return false
	}
	if s.conns == nil {
		s.conns = map[net.Conn]struct{}{}
	}
	s.conns[c] = struct{}{}
	return true
}

func (s *connSet) drop(c net.Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.conns, c)
	c.Close()
}

// close closes the connections, and those that are added later are refused.
func (s *connSet) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	for c := range s.conns {
		c.Close()
	}
}
