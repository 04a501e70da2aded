package links

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// state is what the probes say about one link to one peer.
type state int

const (
	unknown    state = iota
	silent           // nothing answers
	refusing         // a host answers, but not the peer's daemon
	recovering       // it works, but was silent less than holdDown ago
	up
)

func (s state) works() bool  { return s == recovering || s == up }
func (s state) failed() bool { return s == silent || s == refusing }

// health describes both links to one peer.
type health [2]struct {
	state    state
	failures int // in a row, while the other link worked
	returns  int // how often it began to work after a silence
}

// choose returns the link for a connection that now uses current.
func (h health) choose(prefer, current Link) Link {
	switch {
	case h[prefer].state == up:
		return prefer
	case h[current].state.failed() && h[current.other()].state.works():
		return current.other()
	}
	return current
}

// peer is a node whose links are being probed.
type peer struct {
	node    cluster.NodeID
	users   int // guarded by Network.mu
	ctx     context.Context
	stop    context.CancelFunc
	written atomic.Bool // by a connection, since the last probe

	mu        sync.Mutex
	health    health
	unchanged context.Context // ends when a link's state changes
	changed   context.CancelFunc
	busyUntil time.Time
}

func (p *peer) latest() (health, context.Context) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.health, p.unchanged
}

func (p *peer) set(link Link, s state) {
	p.mu.Lock()
	defer p.mu.Unlock()
	h, other := &p.health[link], &p.health[link.other()]
	switch {
	case !s.failed():
		h.failures = 0
	case other.state.works():
		h.failures++
	default: // The peer is down, which says nothing about its links.
		h.failures, other.failures = 0, 0
	}
	// A failed link that only fails in another way must not interrupt the moves away from it.
	if s != h.state && !(s.failed() && h.state.failed()) {
		p.changed()
		p.unchanged, p.changed = context.WithCancel(p.ctx)
	}
	if h.state == silent && s.works() {
		h.returns++
	}
	h.state = s
}

// watch probes a node's links until each call has had its unwatch.
func (n *Network) watch(node cluster.NodeID) *peer {
	n.mu.Lock()
	defer n.mu.Unlock()
	p := n.peers[node]
	if p == nil {
		p = &peer{node: node}
		p.ctx, p.stop = context.WithCancel(n.ctx)
		p.unchanged, p.changed = context.WithCancel(p.ctx)
		n.peers[node] = p
		if n.ctx.Err() == nil {
			n.workers.Go(func() { n.probe(p, Management) })
			n.workers.Go(func() { n.probe(p, Data) })
		}
	}
	p.users++
	return p
}

func (n *Network) unwatch(p *peer) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if p.users--; p.users == 0 {
		p.stop()
		delete(n.peers, p.node)
	}
}

func (n *Network) healthOf(node cluster.NodeID) (h health) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if p := n.peers[node]; p != nil {
		h, _ = p.latest()
	}
	return h
}
