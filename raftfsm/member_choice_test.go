package raftfsm

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// assembly is a cluster as those see it who choose its members and its voters. Nothing else is there.
type assembly map[cluster.NodeID]*NodeInfo

// step lets both choose once, and tells whether anything changed.
func (a assembly) step(t *testing.T, seats int) bool {
	t.Helper()
	var all []NodeInfo
	var members []candidate
	for _, n := range a {
		all = append(all, *n)
		if n.Member {
			since := time.Hour
			members = append(members, candidate{
				id: n.ID, zone: n.Zone, pin: n.Pin, voter: n.Voter, healthy: !n.Lost, stable: !n.Lost, since: since,
			})
		}
	}
	add, drop := ChooseMembers(all, seats)
	for _, id := range add {
		a[id].Member = true
	}
	if drop != "" {
		if a[drop].Voter {
			t.Fatalf("%s votes, and is to lose its seat", drop)
		}
		a[drop].Member = false
	}
	votes := chooseVoters(members)
	for _, id := range votes.promote {
		a[id].Voter = a[id].Member
	}
	for _, id := range votes.demote {
		a[id].Voter = false
	}
	return len(add)+len(votes.promote)+len(votes.demote) > 0 || drop != ""
}

// settle lets both choose until nothing changes.
func (a assembly) settle(t *testing.T, seats int) {
	t.Helper()
	for range 200 {
		if !a.step(t, seats) {
			return
		}
	}
	t.Fatal("who is in Raft changes for ever")
}

func (a assembly) count(f func(*NodeInfo) bool) (n int) {
	for _, one := range a {
		if f(one) {
			n++
		}
	}
	return n
}

// Clusters of all sizes grow node by node, over zones, with some that must not vote and some that should; then nodes die and come back. Those who choose
// the members and those who choose the voters come to rest each time, with as many as there should be, and the dead have no seat that a living one could have.
func TestChooseMembers_ComesToRestWithTheLiving(t *testing.T) {
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 1))
		a := assembly{}
		size, zones := 1+random.IntN(40), 1+random.IntN(4)
		for n := range size {
			pin := []cluster.VoterPreference{cluster.VoterAuto, cluster.VoterAuto, cluster.VoterAuto, cluster.VoterNever, cluster.VoterPrefer}[random.IntN(5)]
			if n == 0 {
				pin = cluster.VoterAuto
			}
			id := nodeID(n)
			a[id] = &NodeInfo{ID: id, Zone: fmt.Sprint(random.IntN(zones)), Pin: pin, Member: n == 0, Voter: n == 0}
			a.settle(t, MaxMembers)
		}
		for range 10 {
			for _, n := range a {
				if !n.Voter { // a majority of the voters has to live, or nobody could choose
					n.Lost = random.IntN(4) == 0
				}
			}
			for id, n := range a {
				if n.Voter && !n.Lost && a.count(func(o *NodeInfo) bool { return o.Voter && !o.Lost }) > a.count(func(o *NodeInfo) bool { return o.Voter })/2+1 {
					a[id].Lost = random.IntN(2) == 0
				}
			}
			a.settle(t, MaxMembers)
			alive := a.count(func(n *NodeInfo) bool { return !n.Lost })
			members := a.count(func(n *NodeInfo) bool { return n.Member })
			lost := a.count(func(n *NodeInfo) bool { return n.Member && n.Lost })
			if members < min(size, MaxMembers) || size <= MaxMembers && members != size {
				t.Fatalf("seed %d: %d of %d nodes are in Raft", seed, members, size)
			}
			if alive >= MaxMembers && lost > 0 {
				t.Errorf("seed %d: %d of those in Raft are dead, and %d nodes live", seed, lost, alive)
			}
		}
	}
}

// Nine nodes of one zone are in Raft when others come up in two more zones. Voters are in all three in the end.
func TestChooseMembers_SpreadOverZonesThatComeLater(t *testing.T) {
	a := assembly{}
	for n := range 30 {
		id := nodeID(n)
		a[id] = &NodeInfo{ID: id, Zone: fmt.Sprint(min(n/10, 2)), Pin: cluster.VoterAuto, Member: n == 0, Voter: n == 0}
		a.settle(t, MaxMembers)
	}
	for zone := range 3 {
		if a.count(func(n *NodeInfo) bool { return n.Voter && n.Zone == fmt.Sprint(zone) }) == 0 {
			t.Errorf("nobody votes in zone %d", zone)
		}
	}
}
