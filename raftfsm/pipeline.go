package raftfsm

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// errMoving is what raft gets for a pipeline to a member that gets another address.
var errMoving = errors.New("the member's address is changing")

// pipelines are those that raft has open.
type pipelines struct {
	served sync.WaitGroup

	mu     sync.Mutex
	open   map[*pipeline]struct{}
	barred map[raft.ServerID]bool // get none at the moment
}

func (ps *pipelines) add(p *pipeline) error {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if ps.barred[p.id] {
		return errMoving
	}
	if ps.open == nil {
		ps.open = map[*pipeline]struct{}{}
	}
	ps.open[p] = struct{}{}
	ps.served.Go(p.listen)
	return nil
}

func (ps *pipelines) remove(p *pipeline) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	delete(ps.open, p)
}

// bar ends the pipelines to a member and lets none begin until release is called. It returns when raft has let go of them, with ctx, or
// after proposeTimeout. Raft reads a member's address without its lock when a pipeline breaks, so that must not happen while the address
// is changed.
func (ps *pipelines) bar(ctx context.Context, id raft.ServerID) (release func()) {
	ctx, cancel := context.WithTimeout(ctx, proposeTimeout)
	defer cancel()
	ps.mu.Lock()
	if ps.barred == nil {
		ps.barred = map[raft.ServerID]bool{}
	}
	ps.barred[id] = true
	var ending []*pipeline
	for p := range ps.open {
		if p.id == id {
			ending = append(ending, p)
		}
	}
	ps.mu.Unlock()
	for _, p := range ending {
		p.fail() // what raft sends next fails, and then it lets go
	}
	for _, p := range ending {
		select {
		case <-p.done:
		case <-ctx.Done():
		}
	}
	return func() {
		ps.mu.Lock()
		defer ps.mu.Unlock()
		delete(ps.barred, id)
	}
}

// AppendEntriesPipeline implements raft.Transport.
func (t *transport) AppendEntriesPipeline(id raft.ServerID, to raft.ServerAddress) (raft.AppendPipeline, error) {
	if t.muted.Load() {
		return nil, errMuted
	}
	inner, err := t.NetworkTransport.AppendEntriesPipeline(id, to)
	if err != nil {
		return nil, err
	}
	p := &pipeline{AppendPipeline: inner, from: t, id: id, out: make(chan raft.AppendFuture), done: make(chan struct{}),
		early: make(chan *earlyRequest, 1), numbers: map[*raft.AppendEntriesRequest]uint64{}}
	if err := t.pipes.add(p); err != nil {
		return nil, errors.Join(err, inner.Close())
	}
	return p, nil
}

// pipeline is a raft.AppendPipeline whose answers are noted on their way.
type pipeline struct {
	raft.AppendPipeline
	from  *transport
	id    raft.ServerID
	out   chan raft.AppendFuture
	early chan *earlyRequest // holds one: an answer that stands for one of Raft's requests
	done  chan struct{}
	once  sync.Once

	failed atomic.Bool

	mu      sync.Mutex
	numbers map[*raft.AppendEntriesRequest]uint64 // of the requests under way; see contacts.asked
}

// AppendEntries implements raft.AppendPipeline.
func (p *pipeline) AppendEntries(
	req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) (raft.AppendFuture, error) {
	if p.from.muted.Load() {
		return nil, errMuted
	}
	if p.failed.Load() {
		return nil, raft.ErrPipelineShutdown
	}
	if q := p.from.early.accepted(p.id, req); q != nil {
		select {
		case p.early <- q:
			return q, nil
		default: // Raft may have stopped reading answers, so this must not block.
		}
	}
	trim(req)
	p.mu.Lock()
	p.numbers[req] = p.from.peers.asked.Add(1)
	p.mu.Unlock()
	f, err := p.AppendPipeline.AppendEntries(req, resp)
	if err != nil {
		p.number(req)
	}
	return f, err
}

// fail closes the connection and makes every later request fail, also one that was answered early.
func (p *pipeline) fail() {
	p.failed.Store(true)
	_ = p.AppendPipeline.Close()
}

// number forgets the number of a request, and gives it.
func (p *pipeline) number(req *raft.AppendEntriesRequest) uint64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	n := p.numbers[req]
	delete(p.numbers, req)
	return n
}

// Consumer implements raft.AppendPipeline.
func (p *pipeline) Consumer() <-chan raft.AppendFuture { return p.out }

// listen passes answers on. A request that failed is dropped, for raft would count it as a sign of life from the
// peer. The connection goes with it, so that the next request fails and raft starts over.
func (p *pipeline) listen() {
	for {
		var f raft.AppendFuture
		var number uint64
		select {
		case f = <-p.AppendPipeline.Consumer():
			number = p.number(f.Request())
		case q := <-p.early:
			f, number = q, q.number
		case <-p.done:
			return
		}
		if f.Error() != nil {
			p.from.peers.lost(p.id)
			p.fail()
			continue
		}
		p.from.peers.heard(p.id, number, f.Request(), f.Response())
		select {
		case p.out <- f:
		case <-p.done:
			return
		}
	}
}

// Close implements raft.AppendPipeline.
func (p *pipeline) Close() error {
	p.once.Do(func() {
		p.from.pipes.remove(p)
		close(p.done)
	})
	return p.AppendPipeline.Close()
}
