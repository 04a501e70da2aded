package raftfsm

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// Two hosts and a witness. The witness is made the leader again and again, and never begins a term.
func TestWitness_HandsTheLeadershipOverAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		first := l.found()
		l.join(first, 2)
		record := nodeRecord(3)
		record.Witness = true
		l.must(first, enrolAs(record))
		witness := l.open(3)
		if err := first.AddMember(context.Background(), nodeID(3), nodeAddr(3)); err != nil {
			t.Fatal(err)
		}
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
