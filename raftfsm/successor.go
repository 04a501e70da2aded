package raftfsm

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kilonova/kilonova/cluster"
)

// A witness does not lead while a host can. If the link between two rooms is cut, a witness still reaches both, so it
// would renew the leases of hosts that cannot reach each other. A leader in one room declares the other dead.

// isWitness reports whether a member is a witness.
func (r *Raft) isWitness(id raft.ServerID) bool {
	n, ok := r.View().Node(cluster.NodeID(id))
	return ok && n.Witness
}

// bestHost returns the other voter with the longest log that may lead and answers, and whether any voter is a witness.
func (r *Raft) bestHost() (best raft.Server, witnesses bool) {
	heard, view := r.peers.snapshot(), r.View()
	for _, s := range r.configuration() {
		n, known := view.Node(cluster.NodeID(s.ID))
		switch c := heard[s.ID]; {
		case s.Suffrage != raft.Voter || !known || view.WasRemoved(n.ID):
		case n.Witness:
			witnesses = true
		case n.ID != r.cfg.ID && n.Voter != cluster.VoterNever && time.Since(c.last) <= r.cfg.Timing.Lease && (best.ID == "" || c.index > heard[best.ID].index):
			best = s
		}
	}
	return best, witnesses
}

// Transfer hands the leadership to the voter whose log is longest, and returns when this node has given it up. It
// may fail, and then this node leads on. A witness gets it only from a node that was removed.
func (r *Raft) Transfer(ctx context.Context) error {
	host, witnesses := r.bestHost()
	_, stays := r.View().Node(r.cfg.ID)
	switch {
	case witnesses && host.ID != "":
		return r.change(ctx, func() raft.Future { return r.raft.LeadershipTransferToServer(host.ID, host.Address) })
	case witnesses && stays && !r.View().WasRemoved(r.cfg.ID) && r.IsLeader():
		return cluster.Errorf(cluster.Unavailable, "no other voter that is not a witness answers")
	}
	return r.change(ctx, r.raft.LeadershipTransfer)
}

// witnessLeadsFor is how long a witness leads after no host has won an election. Dead voters lose their votes meanwhile.
const witnessLeadsFor = 2 * deadAfter

// decline hands the leadership that a witness has just won to a host. If that fails, the witness leads, and
// chooseVoters tries again.
func (t *terms) decline(now term) {
	r, last := t.r, t.last
	if t.last = now.number; !r.isWitness(raft.ServerID(r.cfg.ID)) {
		return
	}
	if last != 0 && r.termBefore(now) == last { // Perhaps only the witness reaches a majority.
		t.keepUntil.Store(time.Now().Add(witnessLeadsFor).UnixNano())
		return
	}
	host, _ := r.bestHost()
	if host.ID == "" {
		return
	}
	if err := r.raft.LeadershipTransferToServer(host.ID, host.Address).Error(); err != nil {
		r.cfg.Log.Warn("failed to hand the leadership of this witness to a host, will retry", "to", cluster.NodeID(host.ID), "err", err)
	}
}

// termBefore returns the number of the last term that had a leader before the given one, or 0 if the log does not say.
func (r *Raft) termBefore(now term) uint64 {
	var entry raft.Log
	for i := now.floor; i > 0 && r.disk.cached.GetLog(i, &entry) == nil; i-- {
		if entry.Term < now.number {
			return entry.Term
		}
	}
	return 0
}
