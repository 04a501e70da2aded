package raftfsm

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// slowDisks returns a cluster of three whose disks take the time that delay gives for each node.
func slowDisks(t *testing.T, delay func(node int) time.Duration) (l *lab, leader *replica) {
	l = newLab(t)
	var slow atomic.Bool
	l.tune = func(n int, c *Config) {
		c.seams.wrapStore = func(s boltStore) boltStore {
			return frozen{s, func() {
				if slow.Load() {
					time.Sleep(delay(n))
				}
			}}
		}
	}
	leader = l.grow(3)
	l.must(leader, project(1))
	time.Sleep(time.Second)
	slow.Store(true)
	return l, leader
}

func TestEarlyAppend_TheDisksWriteAtTheSameTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const write = 100 * time.Millisecond
		l, leader := slowDisks(t, func(int) time.Duration { return write })
		start := time.Now()
		l.must(leader, project(2))
		if took := time.Since(start); took < write || took >= 2*write {
			t.Errorf("a commit took %v with disks that take %v", took, write)
		}
		l.same()
	})
}

// The followers have the entry long before the leader. It is neither acknowledged nor applied
// anywhere until the leader has it, too.
func TestEarlyAppend_NothingIsCommittedBeforeTheLeaderHasIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const write = 600 * time.Millisecond
		l, leader := slowDisks(t, func(n int) time.Duration { return map[int]time.Duration{1: write}[n] })
		before := leader.raft.LastIndex()
		ctx, cancel := context.WithTimeout(context.Background(), write/2)
		defer cancel()
		if _, err := leader.Propose(ctx, project(2)); !errors.Is(err, errUnknownOutcome) {
			t.Errorf("the answer while the leader is writing: %v", err)
		}
		for _, r := range l.all() {
			if stored := r.raft.LastIndex() > before; stored == (r == leader) || hasProject(r.View(), 2) {
				t.Errorf("%s has stored the entry: %t, and applied it: %t", r.id, stored, hasProject(r.View(), 2))
			}
		}
		l.wait("it is applied", func() bool { return hasProject(leader.View(), 2) })
		l.same()
	})
}

// Raft's own request would take a second round trip.
func TestEarlyAppend_ACommitTakesOneRoundTrip(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const write, wire = 100 * time.Millisecond, 20 * time.Millisecond
		l, leader := slowDisks(t, func(n int) time.Duration { return map[int]time.Duration{1: write}[n] })
		l.net.SetDelay(wire)
		time.Sleep(time.Minute) // until the last change of the voters is committed
		start := time.Now()
		l.must(leader, project(2))
		if took := time.Since(start); took != write {
			t.Errorf("a commit took %v, and the leader's write %v", took, write)
		}
		l.same()
	})
}
