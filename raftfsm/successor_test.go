package raftfsm

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kilonova/kilonova/cluster"
)

func (l *lab) joinWitness(leader *replica, n int) *replica {
	record := nodeRecord(n)
	record.Witness, record.Voter = true, cluster.VoterPrefer
	l.must(leader, enrolAs(record))
	witness := l.open(n)
	if err := leader.AddMember(context.Background(), nodeID(n), nodeAddr(n)); err != nil {
		l.t.Fatal(err)
	}
	return witness
}

func TestWitness_LeavesALoneHostItsTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		host := l.found()
		term := host.raft.CurrentTerm()
		l.joinWitness(host, 2)
		if time.Sleep(30 * time.Second); !host.IsLeader() || host.raft.CurrentTerm() != term || voters(host.Raft) != 1 {
			t.Errorf("%d terms have passed, and %d nodes vote", host.raft.CurrentTerm()-term, voters(host.Raft))
		}
	})
}

// Four hosts reach only the witness, so none of them can win an election. They lead again after the repair.
func TestWitness_LeadsWhileNoHostCan(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		witness := l.joinWitness(l.grow(4), 5)
		l.wait("all vote", func() bool { return voters(witness.Raft) == 5 })
		for a := 1; a <= 4; a++ {
			for b := a + 1; b <= 4; b++ {
				l.net.Cut(nodeAddr(a), nodeAddr(b))
			}
		}
		led := 0
		for range 60 {
			if time.Sleep(time.Second); witness.terms.now.Load() != nil {
				led++
			}
		}
		if led < 40 {
			t.Errorf("the witness has led for %d of 60 seconds", led)
		}
		l.net.HealAll()
		if time.Sleep(2 * witnessLeadsFor); l.leader() == witness {
			t.Error("the witness still leads after the repair")
		}
	})
}

// Two hosts and a witness. The witness is made the leader again and again, and never begins a term.
func TestWitness_HandsTheLeadershipOverAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		first := l.found()
		l.join(first, 2)
		witness := l.joinWitness(first, 3)
		l.wait("all vote", func() bool { return voters(witness.Raft) == 3 })
		for i := range 4 {
			time.Sleep(5 * time.Second)
			before := l.leader()
			term := before.raft.CurrentTerm()
			if i%2 == 0 {
				if err := before.raft.LeadershipTransferToServer(raft.ServerID(nodeID(3)), raft.ServerAddress(nodeAddr(3))).Error(); err != nil {
					t.Fatal(err)
				}
			} else if err := before.Transfer(context.Background()); err != nil {
				t.Fatal(err)
			}
			time.Sleep(500 * time.Millisecond)
			next := l.leader()
			if terms := next.raft.CurrentTerm() - term; next == witness || terms != uint64(2-i%2) {
				t.Fatalf("round %d: %s leads after %d terms", i, next.id, terms)
			}
			l.must(next, project(10+i))
		}
	})
}

func TestChooseVoters_WithZonesAndAWitness(t *testing.T) {
	for _, c := range []struct{ story, crew, want string }{
		{"a witness that leads hands over", "wL@c! 1v@a 2v@b", ">1"},
		{"it leads on while no host answers", "wL@c! 1q@a 2q@b", ""},
		{"a witness that is the only voter makes a host vote", "wL@c! 1n@a", "+1"},
		{"two rooms of two keep five voters", "1L@a 2v@a 3v@b 4v@b wv@c!", ""},
		{"rooms of three and one have three voters", "1L@a 2v@a 3v@a 4v@b wv@c!", "-2"},
		{"without a witness, fewer voters gain nothing", "1L@a 2v@a 3v@a 4v@b 5v@b", ""},
	} {
		all := crew(c.crew)
		for i := range all {
			all[i].witness = all[i].id == "w"
		}
		if got := show(chooseVotersByZone(all)); got != c.want {
			t.Errorf("%s: got %q, want %q", c.story, got, c.want)
		}
	}
}
