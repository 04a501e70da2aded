package raftfsm

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kilonova/kilonova/cluster"
)

// lookForTerm is how often a node that waits for its followers looks whether it still leads.
const lookForTerm = 50 * time.Millisecond

// readIndex makes read barriers. All who ask while one is under way share the next.
type readIndex struct {
	r    *Raft
	wake chan struct{} // holds one

	mu   sync.Mutex
	next *readRound // nil: nobody waits
}

// readRound is one barrier.
type readRound struct {
	done  chan struct{}
	index uint64
	err   error
}

func newReadIndex(r *Raft) *readIndex { return &readIndex{r: r, wake: make(chan struct{}, 1)} }

// Barrier gives an index such that every view at it or later holds all that was acknowledged, by any leader, before
// the call. A node that wants to read waits with WaitApplied until its own view is there. Only the leader can give
// one, after a majority confirmed that it still leads; errors are errNotApplied, of which NotLeaderError is one.
func (r *Raft) Barrier(ctx context.Context) (uint64, error) {
	ctx, cancel := context.WithTimeout(ctx, proposeTimeout)
	defer cancel()
	if err := r.mayServe(); err != nil {
		return 0, err
	}
	round := r.reads.join()
	select {
	case <-round.done:
		return round.index, round.err
	case <-ctx.Done():
		return 0, notApplied(ctx.Err())
	case <-r.closing:
		return 0, notApplied(errStopped)
	}
}

// Term returns this node's Raft term, for BarrierFor.
func (r *Raft) Term() uint64 { return r.raft.CurrentTerm() }

// BarrierFor is Barrier for reads that began before the node asker found itself in the given term.
// A node raises its term before it votes, so that node had elected no later leader by then. If it
// and this node are a majority, no other node needs to be asked.
func (r *Raft) BarrierFor(ctx context.Context, asker cluster.NodeID, term uint64) (uint64, error) {
	if err := r.mayServe(); err != nil {
		return 0, err
	}
	t, commit := r.terms.now.Load(), r.raft.CommitIndex()
	majority := isMajority(r.configuration(), func(id raft.ServerID) bool {
		return id == raft.ServerID(r.cfg.ID) || id == raft.ServerID(asker)
	})
	if t == nil || t.number != term || !majority || r.raft.CurrentTerm() != term {
		return r.Barrier(ctx)
	}
	ctx, cancel := context.WithTimeout(ctx, proposeTimeout)
	defer cancel()
	return r.appliedIndex(ctx, t, commit)
}

func (b *readIndex) join() *readRound {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.next == nil {
		b.next = &readRound{done: make(chan struct{})}
		select {
		case b.wake <- struct{}{}:
		default:
		}
	}
	return b.next
}

// run serves rounds until the Raft is closed.
func (b *readIndex) run() {
	for {
		select {
		case <-b.wake:
		case <-b.r.closing:
			return
		}
		b.mu.Lock()
		round := b.next
		b.next = nil
		b.mu.Unlock()
		round.index, round.err = b.r.confirm()
		close(round.done)
	}
}

// confirm is one barrier. The commit index is read first; if a majority then says that this node leads, in the
// term in which it was ready before, nobody else can have committed anything in between.
func (r *Raft) confirm() (uint64, error) {
	t := r.terms.now.Load()
	if t == nil {
		return 0, r.notLeader()
	}
	commit := r.raft.CommitIndex()
	asked := r.peers.asked.Load()
	r.raft.VerifyLeader() // has a request sent to every member at once. Its own answer never comes if the member that it waits for is removed meanwhile
	ctx, cancel := context.WithTimeout(context.Background(), proposeTimeout)
	defer cancel()
	if err := r.followed(ctx, t, asked, r.configuration); err != nil {
		return 0, err
	}
	return r.appliedIndex(ctx, t, commit)
}

// appliedIndex waits until this node has applied the entry commit, and returns the index of its view.
func (r *Raft) appliedIndex(ctx context.Context, t *term, commit uint64) (uint64, error) {
	// What is committed may not be applied yet, and the last entry may be one that no view shows as its index.
	// When this node has seen all of it, the index of its view says the same and means something everywhere.
	var index uint64
	err := r.waitFor(ctx, func(p *published) bool {
		index = p.view.Index()
		return commit <= t.floor || p.seen >= commit
	})
	if err != nil {
		return 0, notApplied(err)
	}
	return index, nil
}

// followed waits until a majority of the voters among some members has answered requests that began after the one of a number. Raft's own word is not enough: it
// counts every answer that arrives while it asks, also a late one to a request of before an election that it lost, and the answers of members without a
// vote. It has sent a request to each of them, though, so that there is something to wait for.
func (r *Raft) followed(ctx context.Context, t *term, number uint64, members func() []raft.Server) error {
	for {
		if r.terms.now.Load() != t || r.raft.CurrentTerm() != t.number {
			return r.notLeader()
		}
		if r.peers.followSince(number, raft.ServerID(r.cfg.ID), members()) {
			return nil
		}
		select {
		case <-r.peers.answered:
		case <-time.After(lookForTerm):
		case <-ctx.Done():
			return notApplied(ctx.Err())
		case <-r.closing:
			return notApplied(errStopped)
		}
	}
}
