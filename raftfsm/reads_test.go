package raftfsm

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// A leader hands over and is cut off before it knows. Its successor acknowledges a change. The first one is asked for a read barrier, and just then an answer
// arrives that a follower gave before the election. It says nothing about who leads now.
func TestBarrier_LateAnswersProveNothing(t *testing.T) {
	const wire = 40 * time.Millisecond
	for since := time.Duration(0); since < 160*time.Millisecond; since += 8 * time.Millisecond { // some of the moments are between question and answer
		synctest.Test(t, func(t *testing.T) {
			l := newLab(t)
			old := l.grow(3)
			l.net.SetDelay(wire)
			l.must(old, project(1))
			time.Sleep(3*time.Second + since)
			next := l.supplant(old, wire)
			acknowledged := l.must(next, project(2)).Index
			var follower *replica
			for _, r := range l.all() {
				if r != old && r != next {
					follower = r
				}
			}
			l.refusesOldReads(old, acknowledged, func() { l.net.Heal(old.addr, follower.addr) })
		})
	}
}

// The same, and a member without a vote is cut off together with the first leader, whom it follows. It cannot say that the others do.
func TestBarrier_MembersWithoutAVoteProveNothing(t *testing.T) {
	const wire = 40 * time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		old := l.grow(4)
		if n := voters(old.Raft); n != 3 {
			t.Fatalf("%d of four vote: the test tests nothing", n)
		}
		l.net.SetDelay(wire)
		l.must(old, project(1))
		time.Sleep(3 * time.Second)
		var spare *replica
		for _, m := range old.Members() {
			if !m.Voter {
				spare = l.nodes[m.ID]
			}
		}
		next := l.supplant(old, wire, spare)
		acknowledged := l.must(next, project(2)).Index
		l.refusesOldReads(old, acknowledged, func() {})
	})
}

// supplant has another node lead. The old leader is cut off, alone or with some others, before it hears of that.
func (l *lab) supplant(old *replica, wire time.Duration, with ...*replica) (next *replica) {
	l.t.Helper()
	var others []*replica
	for _, r := range l.all() {
		if r != old && (len(with) == 0 || r != with[0]) {
			others = append(others, r)
		}
	}
	go func() { _ = old.Transfer(context.Background()) }()
	time.Sleep(wire * 9 / 8) // its successor has heard that it shall stand for election
	for _, r := range others {
		l.net.Isolate(r.addr, old.addr)
		for _, w := range with {
			l.net.Isolate(r.addr, w.addr)
		}
	}
	return l.leader(others...)
}

// refusesOldReads asks a former leader, who may not know yet that it is one, for a barrier. It must not allow reads without what is acknowledged.
func (l *lab) refusesOldReads(old *replica, acknowledged uint64, meanwhile func()) {
	l.t.Helper()
	defer l.net.HealAll()
	done := make(chan struct{})
	go func() {
		defer close(done)
		if index, err := old.Barrier(context.Background()); err == nil && index < acknowledged {
			l.t.Errorf("a former leader allows reads at %d; %d was acknowledged before", index, acknowledged)
		}
	}()
	time.Sleep(time.Millisecond)
	meanwhile()
	<-done
}

// Of two voters one falls silent, and is removed while a read barrier waits for its answer. The barrier is there as soon as it is out, and so is the next.
func TestBarrier_GoesOnWhenTheMemberThatItWaitsForIsRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		first := l.grow(2)
		if err := first.raft.AddVoter(raft.ServerID(nodeID(2)), raft.ServerAddress(nodeAddr(2)), 0, 0).Error(); err != nil {
			t.Fatal(err)
		}
		l.net.Cut(nodeAddr(1), nodeAddr(2))
		answered := make(chan error)
		go func() { _, err := first.Barrier(t.Context()); answered <- err }()
		time.Sleep(10 * time.Millisecond)
		if err := first.raft.RemoveServer(raft.ServerID(nodeID(2)), 0, 0).Error(); err != nil {
			t.Fatal(err)
		}
		if err := <-answered; err != nil {
			t.Errorf("the one that waited: %v", err)
		}
		if _, err := first.Barrier(t.Context()); err != nil {
			t.Errorf("the next one: %v", err)
		}
	})
}

// The leader is cut off, so only a barrier that sends no message can succeed.
func TestBarrierFor_CountsOnlyAVoterInTheLeadersTerm(t *testing.T) {
	for name, x := range map[string]struct {
		nodes     int
		stranger  bool
		termShift int
		want      bool
	}{
		"one of three voters": {nodes: 3, want: true},
		"in a later term":     {nodes: 3, termShift: 1},
		"in an earlier term":  {nodes: 3, termShift: -1},
		"no member":           {nodes: 3, stranger: true},
		"one of five voters":  {nodes: 5},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newLab(t)
				leader := l.grow(x.nodes)
				time.Sleep(5 * time.Second) // until the last change of the voters is committed
				acknowledged := l.must(leader, project(1)).Index
				var others []string
				for n := 2; n <= x.nodes; n++ {
					others = append(others, nodeAddr(n))
				}
				l.net.Isolate(leader.addr, others...)
				asker := l.all()[1].cfg.ID
				if x.stranger {
					asker = "stranger"
				}
				index, err := leader.BarrierFor(t.Context(), asker, uint64(int(leader.Term())+x.termShift))
				if (err == nil) != x.want || err == nil && index < acknowledged {
					t.Errorf("got index %d and error %v; %d is acknowledged", index, err, acknowledged)
				}
			})
		})
	}
}
