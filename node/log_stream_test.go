package node

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/placement"
	"github.com/kilonova/kilonova/raftfsm"
)

// plays tells whether a node sees each of the others with the part in Raft that is named here.
func (r *running) plays(parts map[string]string) bool {
	nodes, err := r.nodes()
	for name, part := range parts {
		if err != nil || nodes[name].Part != part || nodes[name].Status != "enabled" {
			return false
		}
	}
	return err == nil && len(nodes) > 0
}

// crowded is a cluster in which three nodes are in Raft and the others follow streams.
func crowded(t *testing.T, others int) (l *lan, all []*running) {
	t.Helper()
	l = newLAN(t)
	l.seats = 3
	all = []*running{l.first()}
	for i := 2; i <= 3; i++ {
		all = append(all, l.join(i, all[0]))
	}
	l.until("three voters", func() bool { return all[0].votersUp(3) })
	parts := map[string]string{}
	for i := 4; i < 4+others; i++ {
		all = append(all, l.join(i, all[i%3]))
		parts[all[i-1].cfg.Name] = "stream"
	}
	for _, r := range all {
		l.until(r.cfg.Name+" knows that the others follow streams", func() bool { return r.plays(parts) })
	}
	return l, all
}

// has tells whether a node reads a join token that was acknowledged.
func (r *running) has(t *testing.T, id cluster.TokenID) bool {
	t.Helper()
	var res struct{ Tokens []clusterapi.Token }
	if err := r.ask(http.MethodGet, "/tokens", nil, &res); err != nil {
		t.Fatal(err)
	}
	for _, one := range res.Tokens {
		if one.ID == id {
			return true
		}
	}
	return false
}

// Three of five nodes are in Raft. The other two are nodes like any: what is written through one is read through the other at once, all have the same state,
// one gets another address while it is off, the other leaves and is told so, and when a voter is gone for good one of them votes in its place.
func TestStream_NodesOutsideRaftAreWholeNodes(t *testing.T) {
	l, all := crowded(t, 2)
	n1, n2, n4, n5 := all[0], all[1], all[3], all[4]
	for range 5 {
		var made clusterapi.Token
		if err := n4.ask(http.MethodPost, "/tokens", map[string]any{}, &made); err != nil {
			t.Fatal(err)
		}
		if !n5.has(t, made.ID) || !n1.has(t, made.ID) {
			t.Error("what was acknowledged is not read at another node")
		}
	}
	l.until("one index everywhere", func() bool {
		seen := map[uint64]map[string]bool{}
		for _, r := range all {
			var res struct{ State clusterapi.State }
			if err := r.ask(http.MethodGet, "/state", nil, &res); err != nil || len(res.State.Violations) > 0 {
				return false
			}
			if seen[res.State.Index] == nil {
				seen[res.State.Index] = map[string]bool{}
			}
			if seen[res.State.Index][res.State.Hash] = true; len(seen[res.State.Index]) > 1 {
				t.Fatalf("two states at index %d", res.State.Index)
			}
		}
		return len(seen) == 1
	})

	was := n4.cfg.Bind
	if err := n4.stop(); err != nil {
		t.Fatal(err)
	}
	moved := n4.cfg
	moved.Bind, moved.MovedFrom = l.config(14).Bind, was
	n4 = l.run(moved)
	l.until("n4 is elsewhere", func() bool {
		nodes, err := n5.nodes()
		return err == nil && nodes["n4"].Address == moved.Bind && nodes["n4"].State == "up" && n4.plays(map[string]string{"n4": "stream"})
	})

	nodes, err := n5.nodes()
	if err != nil {
		t.Fatal(err)
	}
	if err := n5.ask(http.MethodDelete, "/nodes/"+string(nodes["n5"].ID), nil, nil); err != nil {
		t.Errorf("n5 leaves: %v", err)
	}
	l.endsRemoved(n5)

	if err := n2.stop(); err != nil {
		t.Fatal(err)
	}
	if err := n1.ask(http.MethodDelete, "/nodes/"+string(nodes["n2"].ID)+"?force=true", nil, nil); err != nil {
		t.Fatal(err)
	}
	l.until("n4 votes", func() bool { return n1.votersUp(3) && n4.votersUp(3) })
}

// All nodes that were in Raft are gone for good. One that only followed a stream has the whole log, and the cluster is recovered on it.
func TestStream_TheClusterIsRecoveredWhereOnlyAStreamWas(t *testing.T) {
	l, all := crowded(t, 1)
	n4 := all[3]
	var made clusterapi.Token
	if err := all[0].ask(http.MethodPost, "/tokens", map[string]any{}, &made); err != nil || !n4.has(t, made.ID) {
		t.Fatalf("before: %v", err)
	}
	for _, r := range all[:3] {
		if err := r.stop(); err != nil {
			t.Fatal(err)
		}
	}
	l.until("nobody leads, and it can be recovered", func() bool { return n4.ask(http.MethodPost, "/recovery", nil, nil) == nil })
	l.until("n4 leads", func() bool { return n4.plays(map[string]string{"n4": "leader"}) })
	if !n4.has(t, made.ID) {
		t.Error("what was acknowledged is lost")
	}
}

// assembly is Raft as the roster sees it. Changes of its members succeed.
type assembly map[cluster.NodeID]*raftfsm.Member

// Members implements raftMembers.
func (a assembly) Members() (all []raftfsm.Member) {
	for _, m := range a {
		all = append(all, *m)
	}
	return all
}

// AddMember implements raftMembers.
func (a assembly) AddMember(_ context.Context, id cluster.NodeID, addr string) error {
	a[id] = &raftfsm.Member{Peer: raftfsm.Peer{ID: id, Addr: addr}, Healthy: true}
	return nil
}

// RemoveMember implements raftMembers.
func (a assembly) RemoveMember(_ context.Context, id cluster.NodeID) error {
	delete(a, id)
	return nil
}

// Unseat implements raftMembers.
func (a assembly) Unseat(ctx context.Context, id cluster.NodeID) error {
	return a.RemoveMember(ctx, id)
}

// many is the state of a cluster of so many nodes.
func many(t *testing.T, nodes int) *cluster.View {
	t.Helper()
	state := cluster.NewState()
	do := func(op cluster.Op) {
		t.Helper()
		if res, err := state.Apply(state.View().Index()+1, []cluster.Command{{Time: 1, Op: op}}); err != nil || res[0].Err != nil {
			t.Fatal(err, res)
		}
	}
	record := func(i int) cluster.Node {
		name := fmt.Sprintf("n%02d", i)
		return cluster.Node{
			ID: cluster.NodeID(name), Name: name, Address: fmt.Sprintf("192.0.2.%d", i), Zone: "z", Voter: cluster.VoterAuto, Commands: cluster.CommandVersion,
		}
	}
	do(&cluster.InitCluster{
		Authority: cluster.Authority{ClusterID: "c"}, Node: record(1), Roles: []cluster.Role{{ID: "r", Name: cluster.RoleAdmin}},
		Project: cluster.Project{ID: "p", Name: "admin"}, Admin: cluster.User{ID: "u", Name: "admin"},
	})
	do(&cluster.PutJoinToken{Token: cluster.JoinToken{ID: "t", Hash: cluster.Hash{1}, Uses: nodes}})
	for i := 2; i <= nodes; i++ {
		do(&cluster.EnrolNode{Token: "t", Secret: cluster.Hash{1}, Node: record(i)})
	}
	return state.View()
}

// Eleven nodes share nine seats, and the last is off. One that has a seat, and no vote, falls silent: it keeps the seat while it may just be booting,
// and then the tenth gets it.
func TestRoster_ASilentNodesSeatIsGivenAway(t *testing.T) {
	view := many(t, 11)
	synctest.Test(t, func(t *testing.T) {
		a := assembly{}
		off := map[cluster.NodeID]placement.Hint{"n11": {Silent: true}}
		r := &raftMembership{raft: a, self: "n01", hints: func() map[cluster.NodeID]placement.Hint { return off }, seats: raftfsm.MaxMembers, log: slog.New(slog.DiscardHandler)}
		during := func(d time.Duration) {
			for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(time.Second) {
				r.attend(t.Context(), view, func(_ string, do func() error) { _ = do() })
			}
		}
		during(time.Minute)
		if len(a) != raftfsm.MaxMembers || a["n10"] != nil || a["n11"] != nil {
			t.Fatalf("at first %d are in Raft", len(a))
		}
		a["n05"].Healthy = false
		during(vacantAfter - time.Second)
		if a["n05"] == nil || len(a) != raftfsm.MaxMembers {
			t.Error("a node that may just be booting lost its seat")
		}
		during(10 * time.Second)
		if a["n05"] != nil || a["n10"] == nil || a["n11"] != nil || len(a) != raftfsm.MaxMembers {
			t.Errorf("in the end %d are in Raft: %v", len(a), a)
		}
	})
}
