package node

import (
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/gossip"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/placement"
)

// members says which nodes are there: hints from gossip, and parts from Raft.
type members struct {
	consensus *consensus
	gossip    *gossip.Gossip
	clocks    *gossip.Clocks
	refusals  *refusalWatch
	self      cluster.NodeID
	seats     int // in Raft
	started   time.Time
	recent    atomic.Pointer[recentHints]
}

// gossipGrace is how long after its own start this node takes no notice that another has not been heard of: after a cut of
// the power, all of them come back at about the same time.
const gossipGrace = 10 * time.Second

// Members implements clusterapi.Members.
func (m *members) Members() map[cluster.NodeID]clusterapi.Member {
	out := map[cluster.NodeID]clusterapi.Member{}
	now := time.Now()
	for n := range m.consensus.Local().Nodes() {
		out[n.ID] = clusterapi.Member{SilentFor: now.Sub(m.started)}
	}
	for _, g := range m.gossip.Members() {
		member := out[g.ID]
		if member.Up = g.State == gossip.Alive; !member.Up {
			member.SilentFor = now.Sub(g.Since)
		}
		out[g.ID] = member
	}
	m.parts(out)
	self := out[m.self]
	self.Up = true
	out[m.self] = self
	for id, member := range out {
		if member.Up {
			member.SilentFor, member.RoundTrip = 0, m.clocks.RoundTrip(id)
			out[id] = member
		}
	}
	return out
}

// parts says how each node has the log. One that is not in Raft although there is a seat is about to be added.
func (m *members) parts(of map[cluster.NodeID]clusterapi.Member) {
	leader, _ := m.consensus.raft.Leader()
	inRaft := m.consensus.raft.Members()
	for _, r := range inRaft {
		member := of[r.ID]
		member.InRaft, member.Voter, member.Leader = true, r.Voter, r.ID == leader.ID
		of[r.ID] = member
	}
	view := m.consensus.Local()
	for n := range view.Nodes() {
		member := of[n.ID]
		member.Streams = !member.InRaft && len(inRaft) >= m.seats && !view.WasRemoved(n.ID)
		of[n.ID] = member
	}
}

// Liveness implements compute.Liveness. A node that gossip has not heard of is down since this node started: it knows no
// better.
func (m *members) Liveness(id cluster.NodeID) (up bool, since time.Time) {
	if n, ok := m.consensus.Local().Node(id); ok && n.Lost != nil {
		return false, n.Lost.At.Std()
	}
	if id == m.self {
		return true, m.started
	}
	if g, ok := m.gossip.Member(id); ok {
		return g.State == gossip.Alive, g.Since
	}
	return false, m.started
}

// Unheard implements compute.Liveness.
func (m *members) Unheard(id cluster.NodeID) bool {
	if id == m.self || time.Since(m.started) > gossipGrace {
		return false
	}
	if n, ok := m.consensus.Local().Node(id); ok && n.Lost != nil {
		return false
	}
	_, heard := m.gossip.Member(id)
	return !heard
}

// manyNodes is the size from which a cluster trades a moment's delay for less work for each node.
const manyNodes = 16

// recentHints are the hints at one time.
type recentHints struct {
	at time.Time
	of map[cluster.NodeID]placement.Hint
}

// hints are what placement should know of the nodes that the state cannot say. The caller must not
// change them: the leader's loops ask after every commit, so a large cluster shares them for a moment.
func (m *members) hints() map[cluster.NodeID]placement.Hint {
	const maxAge = 100 * time.Millisecond
	if r := m.recent.Load(); r != nil && len(r.of) >= manyNodes && time.Since(r.at) < maxAge {
		return r.of
	}
	r := &recentHints{at: time.Now(), of: m.currentHints()}
	m.recent.Store(r)
	return r.of
}

func (m *members) currentHints() map[cluster.NodeID]placement.Hint {
	now := time.Now()
	out := make(map[cluster.NodeID]placement.Hint, m.consensus.Local().CountNodes())
	for n := range m.consensus.Local().Nodes() {
		if n.ID != m.self {
			silent := now.Sub(m.started)
			out[n.ID] = placement.Hint{Silent: silent > gossipGrace, SilentFor: silent}
		}
	}
	for _, g := range m.gossip.Members() {
		if _, ok := out[g.ID]; !ok && g.ID != m.self {
			continue
		}
		h := placement.Hint{
			Silent: g.State != gossip.Alive, SilentFor: g.SilentFor(now),
			DiskFull: g.Advert.Load.DiskFull, IOPressure: g.Advert.Load.IOPressure, MemoryPressure: g.Advert.Load.MemoryPressure,
		}
		if g.ID == m.self {
			h.Silent, h.SilentFor = false, 0
		}
		out[g.ID] = h
	}
	return out
}

// placementHints are the hints with what the leader's own connections add. Only placement uses
// them, because it is cheap to avoid a node that turns out to be restarting.
func (m *members) placementHints() map[cluster.NodeID]placement.Hint {
	return m.refusals.addTo(m.currentHints())
}

// peers are the nodes that gossip should know: those of the state, and before there is one, those that the enrolment
// named.
func (m *members) peers(id enrolment) func() []gossip.Peer {
	return func() []gossip.Peer {
		view := m.consensus.Local()
		out := make([]gossip.Peer, 0, view.CountNodes())
		add := func(node cluster.NodeID, address string) {
			if a, err := netip.ParseAddr(address); err == nil && node != m.self {
				out = append(out, gossip.Peer{ID: node, Addr: netip.AddrPortFrom(a, GossipPort)})
			}
		}
		for n := range view.Nodes() {
			add(n.ID, n.Address)
		}
		if len(out) == 0 {
			for _, p := range id.Peers {
				add(p.Node, p.Address)
			}
		}
		return out
	}
}
