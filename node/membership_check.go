package node

import (
	"cmp"
	"context"
	"errors"
	"hash/crc32"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/node/peernet"
	"github.com/kilonova/kilonova/node/pki"
	"github.com/kilonova/kilonova/raftfsm"
)

const (
	// leaderlessAfter is how long a node knows of no leader before it asks around whether it was removed. An election is shorter.
	leaderlessAfter = 5 * time.Second

	// askAnyway is how often a node asks although it knows of a leader.
	askAnyway = 30 * time.Second

	// In a larger cluster, a node without a leader pauses between questions, for longer the more
	// nodes there are. All of them are asking then, and each question is a TLS handshake.
	smallCluster = 10
	pausePerNode = 100 * time.Millisecond

	// startTimeout bounds the questions of a node that starts, and askedAtStart how many nodes it asks.
	startTimeout = time.Second
	askedAtStart = 16

	// membershipTimeout bounds the question to one node.
	membershipTimeout = 2 * time.Second
)

// membershipServer implements peer.Registrar from this node's own state, so it also answers without
// a quorum. A removal is final, so a stale state can only omit one. For an address, the answer with
// the higher revision wins.
type membershipServer struct{ view func() *cluster.View }

// Standing implements peer.Registrar.
func (r membershipServer) Standing(id cluster.NodeID) peer.Standing {
	view := r.view()
	s := peer.Standing{Removed: view.WasRemoved(id)}
	if n, ok := view.Node(id); ok && !s.Removed {
		s.Address, s.Revision = n.Address, n.Revision
	}
	return s
}

// membershipCheck finds out whether this node was removed while it was down, or is running at
// another address. In both cases peers refuse it, so it cannot learn that from the log. It asks on
// the join protocol, which answers anyone, and believes only a node that proves it belongs to the
// cluster.
type membershipCheck struct {
	self    cluster.NodeID
	at      func(address string) bool // whether this node is at an address, or was when it last heard of the cluster
	trusted func() (pki.Trusted, error)
	leader  func() bool // somebody is known to lead
	view    func() *cluster.View
	peers   func() []peer.Address
	heard   time.Time     // when a leader was known last
	asked   time.Time     // when another node was asked last
	next    int           // whom to ask
	start   time.Duration // see startTimeout
}

// ask asks one node, if none has been known to lead for a while, and now and then anyway: who was given up in a recovery may have a leader, of
// others that were, too. The error says why this node may not go on; nil: nothing speaks against it.
func (s *membershipCheck) ask(ctx context.Context) error {
	now := time.Now()
	led := s.leader()
	if led {
		s.heard = now
	}
	if led && now.Sub(s.asked) < askAnyway {
		return nil
	}
	all := s.peers()
	rested := len(all) < smallCluster || now.Sub(s.asked) >= time.Duration(len(all))*pausePerNode
	lonely := now.Sub(s.heard) >= leaderlessAfter && rested
	if !lonely && !led || len(all) == 0 {
		return nil
	}
	s.asked = now
	s.next++
	ctx, cancel := context.WithTimeout(ctx, membershipTimeout)
	defer cancel()
	return s.says(ctx, all[s.next%len(all)].Address, s.next/len(all))
}

// askMany asks many nodes at once. It is for the start: voters that were given up in a recovery and come back together are a quorum of
// what they know, and must not begin anything when a survivor can tell them. The first that speaks against it is enough.
func (s *membershipCheck) askMany(ctx context.Context) error {
	all := s.peers()
	answers := make(chan error, len(all)) // also for those that nobody waits for any more
	ctx, cancel := context.WithTimeout(ctx, s.start)
	defer cancel()
	asked := min(len(all), askedAtStart)
	for _, p := range all[:asked] {
		go func() { answers <- s.says(ctx, p.Address, 0) }()
	}
	for range asked {
		if err := <-answers; err != nil {
			return err
		}
	}
	return nil
}

// says asks one node. While there are two authorities, turns take them in turn.
func (s *membershipCheck) says(ctx context.Context, address string, turn int) error {
	trusted, err := s.trusted()
	if err != nil {
		return nil
	}
	// While there are two authorities, a node that knows one of them may answer.
	pin := trusted[turn%len(trusted)].Fingerprint()
	conn, _, err := peernet.DialJoin(ctx, hostPort(address, PeerPort), pin)
	if err != nil {
		return nil // it does not answer; another one may
	}
	defer conn.Close()
	answer, err := peer.StandingOf(ctx, conn, s.self)
	if err != nil {
		return nil
	}
	return s.judge(answer)
}

// judge gives the error that an answer means for this node. An address counts when it is newer than what this node knows itself: then it was not this
// node that moved there.
func (s *membershipCheck) judge(answer peer.Standing) error {
	if answer.Removed {
		return ErrRemoved
	}
	if answer.Address == "" || s.at(answer.Address) {
		return nil
	}
	if own, ok := s.view().Node(s.self); ok && own.Revision >= answer.Revision {
		return nil
	}
	return errRunningAt(answer.Address)
}

// newMembershipCheck is made when the state is open.
func (n *node) newMembershipCheck() *membershipCheck {
	known := append([]string{n.id.Bind}, n.id.Former...)
	return &membershipCheck{
		self: n.id.Node, trusted: n.dir.authorities, heard: time.Now(), start: cmp.Or(n.cfg.startWait, startTimeout),
		at:     func(address string) bool { return slices.Contains(known, address) },
		leader: func() bool { _, known := n.state.raft.Leader(); return known },
		view:   n.state.Local,
		next:   int(crc32.ChecksumIEEE([]byte(n.id.Node)) >> 16), // so that nodes do not all ask the same one
		peers:  n.otherAddresses,
	}
}

// mayBegin is asked before anything is done: ErrRemoved when another node knows that this one was removed, and another error when it knows that this
// one goes on elsewhere. A node that was removed and stopped before it had handed over begins all the same, to do that.
func (n *node) mayBegin() error {
	err := n.newMembershipCheck().askMany(context.Background())
	if errors.Is(err, ErrRemoved) && isIndispensable(n.state.raft.Members(), n.id.Node) && n.seesRemoval() {
		return nil
	}
	return err
}

// seesRemoval tells whether this node's own log says that it was removed. That may be the last entry, which counts when somebody leads again.
func (n *node) seesRemoval() bool {
	over := time.After(leaderlessAfter)
	for {
		view, changed := n.state.raft.Latest()
		if view.WasRemoved(n.id.Node) {
			return true
		}
		select {
		case <-changed:
		case <-over:
			return false
		}
	}
}

// isIndispensable tells whether the others can agree to nothing without a node, by its own word: of two voters at most, each has to agree to every change of the
// members, so it knows the newest.
func isIndispensable(members []raftfsm.Member, id cluster.NodeID) bool {
	voters, votes := 0, false
	for _, m := range members {
		if m.Voter {
			voters++
			votes = votes || m.ID == id
		}
	}
	return votes && voters <= 2
}

// otherNodes are the nodes of the state as this node has it, or those that the enrolment named.
func (n *node) otherNodes() []peer.Address {
	var all []peer.Address
	for other := range n.state.Local().Nodes() {
		if other.ID != n.id.Node {
			all = append(all, peer.Address{Node: other.ID, Address: other.Address})
		}
	}
	if len(all) == 0 {
		all = n.id.Peers
	}
	return all
}
