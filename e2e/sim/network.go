package sim

import (
	"context"
	"net"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/placement"
)

// network says which machines reach each other.
type network struct {
	mu     sync.Mutex
	group  map[int]int // of each machine; absent: 0
	spared link        // works although its ends are in different groups
	open   map[*spanned]struct{}
}

// link is the path between two machines.
type link [2]*machine

// spanned is a connection between two machines. It ends when they are parted.
type spanned struct {
	net.Conn
	network *network
	a, b    *machine
}

// span takes a connection into the network's care.
func (n *network) span(c net.Conn, a, b *machine) net.Conn {
	s := &spanned{Conn: c, network: n, a: a, b: b}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.open[s] = struct{}{}
	return s
}

// Close may be called more than once.
func (s *spanned) Close() error {
	s.network.mu.Lock()
	delete(s.network.open, s)
	s.network.mu.Unlock()
	return s.Conn.Close()
}

func (n *network) reaches(a, b *machine) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.joins(a, b)
}

// joins is reaches for a caller that holds the lock.
func (n *network) joins(a, b *machine) bool {
	return n.group[a.number] == n.group[b.number] || n.spared == link{a, b} || n.spared == link{b, a}
}

// whole tells whether everybody reaches everybody.
func (n *network) whole() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, g := range n.group {
		if g != 0 { // who is absent is in group 0
			return false
		}
	}
	return true
}

// part puts every machine into a group.
func (n *network) part(group map[int]int) { n.partBut(group, link{}) }

// partBut is like part, but spares one link.
func (n *network) partBut(group map[int]int, spared link) {
	n.mu.Lock()
	n.group, n.spared = group, spared
	var cut []*spanned
	for s := range n.open {
		if !n.joins(s.a, s.b) {
			cut = append(cut, s)
		}
	}
	n.mu.Unlock()
	for _, s := range cut {
		_ = s.Close() // whoever uses it sees that it has ended
	}
}

// How gossip notices.
const (
	gossipEvery = time.Second
	silentAfter = 3 * time.Second
)

// gossip is what the leader's neighbours say of everybody: late, and at times frozen.
type gossip struct {
	w    *World
	stir chan struct{} // filled when it freezes

	mu     sync.Mutex
	heard  map[cluster.NodeID]time.Time
	said   map[cluster.NodeID]placement.Hint
	frozen bool
}

func newGossip(w *World) *gossip {
	return &gossip{w: w, stir: make(chan struct{}, 1), heard: map[cluster.NodeID]time.Time{}, said: map[cluster.NodeID]placement.Hint{}}
}

func (g *gossip) freeze(on bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.frozen = on
	fill(g.stir)
}

// run listens once in gossipEvery. When everybody is heard, that stays so until something changes, and what would have been heard until then is made up for.
func (g *gossip) run(ctx context.Context) {
	for last := time.Now(); pause(ctx, gossipEvery-time.Since(last)); {
		last = time.Now()
		g.w.ledger.mu.Lock()
		leader, changed := g.w.ledger.leader, g.w.ledger.changed
		g.w.ledger.mu.Unlock()
		if leader == nil || !g.listen(leader.machine, last) {
			continue
		}
		select {
		case <-changed:
		case <-g.stir:
		case <-ctx.Done():
		}
		last = last.Add(time.Since(last).Truncate(gossipEvery))
		g.heardAll(last)
	}
}

// listen takes down whom a machine hears, and tells whether that is everybody.
func (g *gossip) listen(at *machine, now time.Time) (all bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.frozen {
		return false
	}
	all = true
	said := map[cluster.NodeID]placement.Hint{}
	for _, m := range g.w.machines {
		answers := m.running() != nil && g.w.net.reaches(at, m)
		all = all && answers
		if _, known := g.heard[m.id]; !known || answers {
			g.heard[m.id] = now
		}
		if silent := now.Sub(g.heard[m.id]); silent > silentAfter {
			said[m.id] = placement.Hint{Silent: true, SilentFor: silent}
		}
	}
	g.said = said
	return all
}

func (g *gossip) heardAll(at time.Time) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for id := range g.heard {
		g.heard[id] = at
	}
}

// hints is what gossip says now. Nobody changes it.
func (g *gossip) hints() map[cluster.NodeID]placement.Hint {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.said
}
