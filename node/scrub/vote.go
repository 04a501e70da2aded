package scrub

import (
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/peer"
)

// vote returns what is wrong with the copies of one block, given the hash of each. The findings have no
// disk or offset.
func vote(copies []cluster.ScrubCopy, hashes []string) (all []cluster.ScrubFinding) {
	votes, majority, decided := map[string]int{}, "", false
	for i, hash := range hashes {
		if hash == peer.Unreadable {
			all = append(all, cluster.ScrubFinding{Kind: cluster.FindingUnreadable, Node: copies[i].Node})
		} else if votes[hash]++; 2*votes[hash] > len(copies) {
			majority, decided = hash, true
		}
	}
	if len(votes) > 1 && !decided {
		return append(all, cluster.ScrubFinding{Kind: cluster.FindingUndecided})
	}
	for i, hash := range hashes {
		if decided && hash != majority && hash != peer.Unreadable {
			all = append(all, cluster.ScrubFinding{Kind: cluster.FindingOutvoted, Node: copies[i].Node})
		}
	}
	return all
}

// unknown removes the findings of a kind that is already known for their copy. They would not change the
// result, so a copy that is wrong throughout costs one pause of the guest.
func unknown(found, known []cluster.ScrubFinding) []cluster.ScrubFinding {
	return slices.DeleteFunc(found, func(f cluster.ScrubFinding) bool {
		return slices.ContainsFunc(known, func(k cluster.ScrubFinding) bool { return k.Kind == f.Kind && k.Node == f.Node })
	})
}
