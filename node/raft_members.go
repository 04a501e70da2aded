package node

import (
	"context"
	"log/slog"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/placement"
	"github.com/kilonova/kilonova/raftfsm"
)

const (
	// changeMember is how long one change of Raft's members may take.
	changeMember = 5 * time.Second

	// vacantAfter is how long a node in Raft is silent before another one gets its seat. A host that is booted is back sooner, and a voter that dies is
	// replaced by one of those who have a seat already.
	vacantAfter = 2 * time.Minute
)

// raftMembership keeps the Raft configuration in line with the nodes in the state. In a small
// cluster every node is a member; in a large one the voters and a few more are. The leader creates
// one for each term.
type raftMembership struct {
	raft  raftMembers
	self  cluster.NodeID
	hints func() map[cluster.NodeID]placement.Hint
	seats int
	log   *slog.Logger

	heard map[cluster.NodeID]time.Time // when a member was healthy last, or seen first
}

// raftMembers are who takes part in Raft, and may be changed by the leader.
type raftMembers interface {
	Members() []raftfsm.Member
	AddMember(ctx context.Context, id cluster.NodeID, addr string) error
	RemoveMember(ctx context.Context, id cluster.NodeID) error
	Unseat(ctx context.Context, id cluster.NodeID) error
}

// attend adds to Raft who should be in it, takes out who need not, and removes who is no longer in the state. It is a lead.Duty.
func (r *raftMembership) attend(ctx context.Context, view *cluster.View, patiently func(what string, do func() error)) {
	change := func(what string, f func(context.Context) error) {
		patiently("change Raft membership: "+what, func() error {
			bounded, cancel := context.WithTimeout(ctx, changeMember)
			defer cancel()
			if err := f(bounded); err != nil {
				return err
			}
			r.log.Info("changed Raft membership: " + what)
			return nil
		})
	}
	have := map[cluster.NodeID]raftfsm.Member{}
	for _, m := range r.raft.Members() {
		have[m.ID] = m
	}
	add, drop := raftfsm.ChooseMembers(r.applicants(view, have), r.seats)
	wanted := map[cluster.NodeID]bool{}
	for _, id := range add {
		wanted[id] = true
	}
	for n := range view.Nodes() {
		addr := hostPort(n.Address, PeerPort)
		if m, ok := have[n.ID]; wanted[n.ID] || ok && !view.WasRemoved(n.ID) && m.Addr != addr {
			change("add "+n.Name, func(ctx context.Context) error { return r.raft.AddMember(ctx, n.ID, addr) })
		}
	}
	for id := range have {
		if _, ok := view.Node(id); !ok && id != r.self { // itself: see handOver
			change("remove "+string(id), func(ctx context.Context) error { return r.raft.RemoveMember(ctx, id) })
		}
	}
	if n, ok := view.Node(drop); ok {
		change("move "+n.Name+" to log streaming", func(ctx context.Context) error { return r.raft.Unseat(ctx, drop) })
	}
}

// applicants are the nodes that may be in Raft.
func (r *raftMembership) applicants(view *cluster.View, have map[cluster.NodeID]raftfsm.Member) []raftfsm.NodeInfo {
	var all []raftfsm.NodeInfo
	for n := range view.Nodes() {
		if view.WasRemoved(n.ID) {
			continue
		}
		m, member := have[n.ID]
		all = append(all, raftfsm.NodeInfo{
			ID: n.ID, Zone: view.ZoneOf(n), Pin: n.Voter, Member: member, Voter: m.Voter,
		})
	}
	if len(all) <= r.seats {
		return all // there is room for the silent, too
	}
	now, hints := time.Now(), r.hints()
	if r.heard == nil {
		r.heard = map[cluster.NodeID]time.Time{}
	}
	for i, a := range all {
		if !a.Member {
			delete(r.heard, a.ID)
			all[i].Lost = hints[a.ID].Silent
			continue
		}
		if _, known := r.heard[a.ID]; !known || have[a.ID].Healthy {
			r.heard[a.ID] = now
		}
		all[i].Lost = now.Sub(r.heard[a.ID]) > vacantAfter
	}
	return all
}
