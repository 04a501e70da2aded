package raftfsm

import (
	"cmp"
	"slices"

	"github.com/kilonova/kilonova/cluster"
)

// MaxMembers is the largest number of Raft members: the voters, and a few non-voters that receive
// the log from the leader and can replace a voter at once. All other nodes follow a stream (see
// Feed), so that the leader's work does not grow with the cluster.
const MaxMembers = 9

// NodeInfo describes a node to ChooseMembers.
type NodeInfo struct {
	ID     cluster.NodeID
	Zone   string
	Pin    cluster.VoterPreference
	Member bool // is in Raft
	Voter  bool

	// Lost is a node that has been silent for long enough that another one should have its seat.
	Lost bool
}

// ChooseMembers decides who gets a seat in Raft next, and who gives one up: one at a time, after all have come who should, and never a voter. A voter that
// should go loses its vote first, which is chooseVoters' to decide.
func ChooseMembers(all []NodeInfo, seats int) (add []cluster.NodeID, drop cluster.NodeID) {
	chosen := desiredMembers(all, seats)
	var leaving []NodeInfo
	for _, a := range all {
		switch {
		case a.Member == chosen[a.ID]:
		case chosen[a.ID]:
			add = append(add, a.ID)
		case !a.Voter:
			leaving = append(leaving, a)
		}
	}
	if len(add) > 0 || len(leaving) == 0 {
		return add, ""
	}
	first := slices.MinFunc(leaving, func(a, b NodeInfo) int { return cmp.Or(compareBool(a.Lost, b.Lost), cmp.Compare(a.ID, b.ID)) })
	return nil, first.ID
}

// desiredMembers returns the nodes that should be Raft members. It prefers voters and nodes that
// may vote, spreads them over zones, and then prefers current members.
func desiredMembers(all []NodeInfo, seats int) map[cluster.NodeID]bool {
	chosen := map[cluster.NodeID]bool{}
	inZone := map[string]int{}
	pool := slices.Clone(all)
	for len(pool) > 0 && len(chosen) < seats {
		best := slices.MinFunc(pool, func(a, b NodeInfo) int {
			return cmp.Or(
				compareBool(!a.Lost, !b.Lost),
				compareBool(a.Pin == cluster.VoterPrefer, b.Pin == cluster.VoterPrefer),
				compareBool(a.Pin != cluster.VoterNever, b.Pin != cluster.VoterNever),
				compareBool(a.Voter, b.Voter),
				cmp.Compare(inZone[a.Zone], inZone[b.Zone]),
				compareBool(a.Member, b.Member),
				cmp.Compare(a.ID, b.ID),
			)
		})
		chosen[best.ID] = true
		inZone[best.Zone]++
		pool = slices.DeleteFunc(pool, func(a NodeInfo) bool { return a.ID == best.ID })
	}
	return chosen
}
