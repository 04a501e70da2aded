package raftfsm

import (
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// maxEarlyBytes bounds an entry that is sent early. Followers receive such an entry twice, which is
// worth it only while the cluster waits for disks rather than for CPUs.
const maxEarlyBytes = 8 << 10

// earlyAppend lets the voters write an entry while the leader writes it; see the package comment.
type earlyAppend struct {
	r        *Raft
	proposed atomic.Pointer[byte] // the data of the entry that this node is proposing
	inFlight sync.Map             // the members that have not answered the last early request
	sent     sync.WaitGroup
}

// expect names the entry that this node is about to propose as the leader.
func (e *earlyAppend) expect(entry []byte) {
	if len(entry) <= maxEarlyBytes {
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
		if _, busy := e.inFlight.LoadOrStore(s.ID, true); busy {
			continue
		}
		req := &raft.AppendEntriesRequest{
			RPCHeader: r.header(), Term: entry.Term,
			PrevLogEntry: c.index, PrevLogTerm: c.term, Entries: []*raft.Log{&entry},
			LeaderCommitIndex: min(r.raft.CommitIndex(), c.index),
		}
		e.sent.Go(func() {
			defer e.inFlight.Delete(s.ID)
			// The answer counts for nothing. Raft sends the entry again and handles any error then.
			_ = r.trans.NetworkTransport.AppendEntries(s.ID, s.Address, req, new(raft.AppendEntriesResponse))
		})
	}
}
