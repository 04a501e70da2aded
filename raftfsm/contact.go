package raftfsm

import (
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// contact is what a leader knows of a follower from its answers.
type contact struct {
	last time.Time // of the last answer in time

	// The follower's log is the leader's up to this entry.
	index, term uint64

	leaderTerm  uint64 // in which that was confirmed
	commitKnown uint64 // the commit index that it was told in that term

	followed uint64 // the newest request that it answered as a follower; see contacts.asked
}

// contacts are the followers of this leader. It is safe for concurrent use.
type contacts struct {
	asked    atomic.Uint64 // counts the requests to followers, in the order in which they begin
	answered chan struct{} // holds one: somebody has answered; for readIndex
	advanced func()        // called when a follower has confirmed more

	mu sync.Mutex
	of map[raft.ServerID]contact
}

func newContacts(advanced func()) *contacts {
	return &contacts{of: map[raft.ServerID]contact{}, answered: make(chan struct{}, 1), advanced: advanced}
}

// heard notes the answer of a follower to the request of a number.
func (c *contacts) heard(id raft.ServerID, number uint64, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) {
	if resp.Term > req.Term {
		return // it follows somebody else
	}
	if c.note(id, number, req, resp.Success) {
		c.advanced()
	}
	select {
	case c.answered <- struct{}{}:
	default:
	}
}

// followSince tells whether a majority of the voters has answered, as followers, requests that began after the one of a number.
func (c *contacts) followSince(number uint64, self raft.ServerID, members []raft.Server) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return isMajority(members, func(id raft.ServerID) bool { return id == self || c.of[id].followed > number })
}

// isMajority reports whether follows holds for a majority of the voters among members.
func isMajority(members []raft.Server, follows func(raft.ServerID) bool) bool {
	voters, follow := 0, 0
	for _, m := range members {
		if m.Suffrage != raft.Voter {
			continue
		}
		voters++
		if follows(m.ID) {
			follow++
		}
	}
	return follow > voters/2
}

// note is heard under the lock. It tells whether there may be something to tell the follower: it confirmed more than before, or is back.
func (c *contacts) note(id raft.ServerID, number uint64, req *raft.AppendEntriesRequest, accepted bool) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.of[id]
	p.last, p.followed = time.Now(), max(p.followed, number)
	more := p.commitKnown == 0 && p.index > 0 // it was away, and has to be told again
	if index, term := confirmed(req); accepted && index > 0 && req.Term >= p.leaderTerm {
		if req.Term > p.leaderTerm {
			p.index, p.commitKnown = 0, 0
		}
		if index > p.index {
			more = true
			p.index, p.term, p.leaderTerm = index, term, req.Term
		}
		p.commitKnown = max(p.commitKnown, min(req.LeaderCommitIndex, index))
	}
	c.of[id] = p
	return more
}

// lost notes that a follower could not be asked. If it was started anew, it has its log and does not know any more how much of it is
// committed.
func (c *contacts) lost(id raft.ServerID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if p, ok := c.of[id]; ok {
		p.commitKnown = 0
		c.of[id] = p
	}
}

// confirmed is the last entry that a follower who accepts req has in common with the leader; 0 for a heartbeat,
// which says nothing about the log.
func confirmed(req *raft.AppendEntriesRequest) (index, term uint64) {
	if n := len(req.Entries); n > 0 {
		return req.Entries[n-1].Index, req.Entries[n-1].Term
	}
	return req.PrevLogEntry, req.PrevLogTerm
}

// snapshot copies what is known.
func (c *contacts) snapshot() map[raft.ServerID]contact {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.of)
}

// forget drops everything; a new term starts with no knowledge.
func (c *contacts) forget() {
	c.mu.Lock()
	defer c.mu.Unlock()
	clear(c.of)
}
