package raftfsm

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kilonova/kilonova/raftfsm/rafttest"
)

// A node has a snapshot and later entries from a stream. Then the requests of a leader arrive that
// took its log for empty: a snapshot, and the entries after it.
func TestTransport_AcceptsALeadersSnapshotThatAStreamHasOvertaken(t *testing.T) {
	for name, which := range map[string]int{"the same snapshot": 0, "an older snapshot": 1} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newLab(t)
				l.streams = rafttest.NewNetwork()
				l.seams = seams{snapEvery: 30, trailing: 5, snapCheck: 100 * time.Millisecond}
				leader := l.grow(1)
				for i := range 70 {
					l.must(leader, project(i))
					time.Sleep(20 * time.Millisecond)
				}
				r := l.settle(leader, 2)
				l.same()
				known, err := leader.disk.snaps.List()
				if err != nil || len(known) != 2 || r.Stats().Snapshot != known[0].Index || r.raft.LastIndex() <= known[0].Index {
					t.Fatalf("the node is not past the second of the leader's snapshots: %v, %v, %+v", known, err, r.Stats())
				}
				snap, state, err := leader.disk.snaps.Open(known[which].ID)
				if err != nil {
					t.Fatal(err)
				}
				defer state.Close()
				term := leader.Term()
				if err := r.follower.hand(raft.RPC{Reader: state, Command: &raft.InstallSnapshotRequest{
					RPCHeader: leader.header(), SnapshotVersion: snap.Version, Term: term, LastLogIndex: snap.Index, LastLogTerm: snap.Term,
					Configuration: raft.EncodeConfiguration(snap.Configuration), ConfigurationIndex: snap.ConfigurationIndex, Size: snap.Size,
				}}); err != nil {
					t.Fatalf("the snapshot: %v", err)
				}
				req := raft.AppendEntriesRequest{RPCHeader: leader.header(), Term: term, PrevLogEntry: snap.Index, PrevLogTerm: snap.Term}
				for index := snap.Index + 1; index <= leader.raft.LastIndex(); index++ {
					req.Entries = append(req.Entries, &raft.Log{Index: index, Term: term, Type: raft.LogNoop}) // The node has them.
				}
				if err := r.follower.hand(raft.RPC{Command: &req}); err != nil {
					t.Errorf("the entries after the snapshot: %v", err)
				}
				req.PrevLogEntry, req.PrevLogTerm, req.Entries = known[0].Index, term+1, nil
				if err := r.follower.hand(raft.RPC{Command: &req}); err == nil {
					t.Error("a request that contradicts the snapshot was accepted")
				}
				l.must(leader, project(70))
				l.same()
			})
		})
	}
}
