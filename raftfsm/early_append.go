package raftfsm

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kilonova/kilonova/cluster"
)

// earlyAnswerWait is how long Raft's own request for an entry waits for the answer to the early one,
// before it is sent after all.
const earlyAnswerWait = 500 * time.Millisecond

// earlyAppend lets the voters write an entry while the leader writes it; see the package comment.
type earlyAppend struct {
	r        *Raft
	proposed atomic.Pointer[byte] // the data of the entry that this node is proposing
	latest   sync.Map             // raft.ServerID to its last *earlyRequest
	sent     sync.WaitGroup
}

// earlyRequest is an entry that was sent early to one voter. Once answered, it implements
// raft.AppendFuture.
type earlyRequest struct {
	req    raft.AppendEntriesRequest
	number uint64 // see contacts.asked
	start  time.Time

	done chan struct{} // closed when resp and err are set
	resp raft.AppendEntriesResponse
	err  error
}

// Error implements raft.AppendFuture.
func (q *earlyRequest) Error() error { return q.err }

// Start implements raft.AppendFuture.
func (q *earlyRequest) Start() time.Time { return q.start }

// Request implements raft.AppendFuture.
func (q *earlyRequest) Request() *raft.AppendEntriesRequest { return &q.req }

// Response implements raft.AppendFuture.
func (q *earlyRequest) Response() *raft.AppendEntriesResponse { return &q.resp }

func (q *earlyRequest) answered() bool {
	select {
	case <-q.done:
		return true
	default:
		return false
	}
}

// expect names the entry that this node is about to propose as the leader.
func (e *earlyAppend) expect(entry []byte) {
	if len(entry) <= cluster.MaxEntryBytes {
		e.proposed.Store(&entry[0])
	}
}

// send is called before Raft stores entries. A follower's entries come from the network, so an
// entry with the very bytes of the proposal is one that Raft has just numbered as the leader.
func (e *earlyAppend) send(logs []*raft.Log) {
	if len(logs) != 1 || len(logs[0].Data) == 0 || !e.proposed.CompareAndSwap(&logs[0].Data[0], nil) {
		return
	}
	r, entry := e.r, *logs[0]
	if r.mayServe() != nil {
		return
	}
	heard := r.peers.snapshot()
	for _, s := range r.configuration() {
		c := heard[s.ID]
		if s.Suffrage != raft.Voter || c.leaderTerm != entry.Term || c.index+1 != entry.Index {
			continue
		}
		if last, ok := e.latest.Load(s.ID); ok && !last.(*earlyRequest).answered() {
			continue
		}
		q := &earlyRequest{number: r.peers.asked.Add(1), start: time.Now(), done: make(chan struct{})}
		q.req = raft.AppendEntriesRequest{
			RPCHeader: r.header(), Term: entry.Term,
			PrevLogEntry: c.index, PrevLogTerm: c.term, Entries: []*raft.Log{&entry},
			LeaderCommitIndex: min(r.raft.CommitIndex(), c.index),
		}
		e.latest.Store(s.ID, q)
		e.sent.Go(func() {
			defer close(q.done)
			q.err = r.trans.NetworkTransport.AppendEntries(s.ID, s.Address, &q.req, &q.resp)
		})
	}
}

// accepted returns the early request by which a member has stored the one entry that Raft is about
// to send it. If it returns nil, Raft's request has to be sent, and meets any error again.
func (e *earlyAppend) accepted(id raft.ServerID, req *raft.AppendEntriesRequest) *earlyRequest {
	last, ok := e.latest.Load(id)
	if !ok || len(req.Entries) != 1 {
		return nil
	}
	q, want := last.(*earlyRequest), req.Entries[0]
	if sent := q.req.Entries[0]; q.req.Term != req.Term || sent.Index != want.Index || sent.Term != want.Term {
		return nil
	}
	select {
	case <-q.done:
	case <-time.After(earlyAnswerWait):
		return nil
	}
	e.latest.CompareAndDelete(id, q)
	if q.err != nil || !q.resp.Success || q.resp.Term != req.Term {
		return nil
	}
	return q
}
