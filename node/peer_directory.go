package node

import (
	"context"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/links"
	"github.com/kilonova/kilonova/node/peernet"
	"github.com/kilonova/kilonova/raftfsm"
)

// peerDirectory resolves the addresses of peers and decides which peers to trust. It is created
// before Raft is opened, because Raft uses the peer port.
type peerDirectory struct {
	creds  *peernet.Credentials
	dialer *peerDialer
	known  map[cluster.NodeID]string // addresses from the enrolment, for a node that has no state yet
	raft   atomic.Pointer[raftfsm.Raft]
	told   sync.Map                     // cluster.NodeID -> string: where another node said that they are, for a node whose state is old
	gone   map[cluster.NodeID]time.Time // when a removed node was found to be gone; only watchMembers uses it
}

// trusts is peernet.Trust. The authority signs a certificate only for a machine whose enrolment is committed, so who shows one is
// a member unless it was removed. That this node has no record of it does not count: the record may be further on in the log
// than this node is, and a leader that joined while this node was away has to be let in to bring it.
//
// A removed node stays trusted as long as Raft counts it as a member: a leader that leaves hands over before it goes.
func (d *peerDirectory) trusts(id cluster.NodeID) bool {
	raft := d.raft.Load()
	if raft == nil {
		return false // who was removed is not known yet; the other side comes again
	}
	return !raft.View().WasRemoved(id) || inRaft(raft, id)
}

func inRaft(raft *raftfsm.Raft, id cluster.NodeID) bool {
	return slices.ContainsFunc(raft.Members(), func(m raftfsm.Member) bool { return m.ID == id })
}

// removedGrace is how long the open connections of a removed node that was not in Raft are kept, so
// that it can read its removal and the response to its request.
const removedGrace = 3 * time.Second

// keeps tells whether the connections of a node may stay open. It opens no new ones.
func (d *peerDirectory) keeps(id cluster.NodeID) bool {
	raft := d.raft.Load()
	if raft == nil || !raft.View().WasRemoved(id) {
		return d.trusts(id)
	}
	if d.gone == nil {
		d.gone = map[cluster.NodeID]time.Time{}
	}
	if inRaft(raft, id) {
		d.gone[id] = time.Time{} // Raft tells it
		return true
	}
	if _, seen := d.gone[id]; !seen {
		d.gone[id] = time.Now()
	}
	return time.Since(d.gone[id]) < removedGrace
}

// address is where a node's peer port is.
func (d *peerDirectory) address(id cluster.NodeID) (string, error) {
	if raft := d.raft.Load(); raft != nil {
		// The leader says where it is. If it has moved, the state may not have that address yet.
		if leader, ok := raft.Leader(); ok && leader.ID == id {
			return leader.Addr, nil
		}
		if n, ok := raft.View().Node(id); ok {
			return hostPort(n.Address, PeerPort), nil
		}
		for _, m := range raft.Members() { // it may have joined after what this node has seen
			if m.ID == id {
				return m.Addr, nil
			}
		}
	}
	if a, ok := d.known[id]; ok {
		return hostPort(a, PeerPort), nil
	}
	if a, ok := d.told.Load(id); ok {
		return a.(string), nil
	}
	return "", fmt.Errorf("node %s is not a member of this cluster", id)
}

// dialPeer opens a connection for the peers' HTTP; it is a peer.Dial.
func (d *peerDirectory) dialPeer(ctx context.Context, id cluster.NodeID) (net.Conn, error) {
	return d.dialHTTP(ctx, id, links.Management)
}

// dialBulk is dialPeer for replicas, migrations and images.
func (d *peerDirectory) dialBulk(ctx context.Context, id cluster.NodeID) (net.Conn, error) {
	return d.dialHTTP(ctx, id, links.Data)
}

func (d *peerDirectory) dialHTTP(ctx context.Context, id cluster.NodeID, prefer links.Link) (net.Conn, error) {
	addr, err := d.address(id)
	if err != nil {
		return nil, err
	}
	return d.dialer.dial(ctx, links.Target{Node: id, Address: addr, Proto: peernet.ProtoHTTP, Prefer: prefer})
}

// raftStream carries Raft over the peer port.
type raftStream struct {
	net.Listener
	directory *peerDirectory
}

var _ raftfsm.StreamLayer = raftStream{}

// Dial implements raftfsm.StreamLayer.
func (s raftStream) Dial(ctx context.Context, addr string) (net.Conn, error) {
	return s.directory.dialer.dial(ctx, links.Target{Address: addr, Proto: peernet.ProtoRaft})
}
