package crashpoint

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

const (
	// MaxHits is the last hit of a crash point that gets a fault. A point that is reached more
	// often is in a loop.
	MaxHits = 4

	// BehindCommits is the prefix of the crash points that only the leader reaches.
	BehindCommits = "propose/"
)

// Fault is what happens at a crash point.
type Fault string

// The faults that mean the same to everybody.
const (
	None   Fault = ""       // nothing: it is a dry run
	Leader Fault = "leader" // the leader is killed while the daemon that comes by stands still
)

// Side says on which node a crash point is reached.
type Side string

// The sides.
const (
	Home   Side = "home" // at the node that had the guest when its operation began
	Away   Side = "away" // at another
	Either Side = "any"
)

// Case is one fault at one crash point of one operation.
type Case struct {
	Operation string
	Point     string
	Side      Side
	Hit       int // at which time that the place is come by, counted from 1
	Fault     Fault
}

// String returns the name of a case, which CUES and PLACES match.
func (c Case) String() string {
	if c.Fault == None {
		return c.Operation
	}
	return fmt.Sprintf("%s: %s %d*%s at %s", c.Operation, c.Fault, c.Hit, c.Point, c.Side)
}

// Heard returns a case without a fault for each time that a crash point was reached, in a fixed
// order. The keys of counts have no Hit.
func Heard(counts map[Case]int) []Case {
	var all []Case
	for c, n := range counts {
		for i := range n {
			c.Hit = i + 1
			all = append(all, c)
		}
	}
	slices.SortFunc(all, compare)
	return all
}

// Merge adds one node's counts to those of the others. Each daemon counts its own hits, so a point
// that two nodes reach once has no second hit.
func Merge(counts, ofNode map[Case]int) {
	for c, n := range ofNode {
		counts[c] = max(counts[c], n)
	}
}

// All returns every fault at every crash point that was reached. It leaves out Leader at the points
// that only the leader reaches, where the other faults hit the leader anyway.
func All(heard []Case, faults ...Fault) []Case {
	var all []Case
	for _, c := range heard {
		if c.Hit > MaxHits {
			continue
		}
		for _, h := range faults {
			if h == Leader && strings.HasPrefix(c.Point, BehindCommits) {
				continue
			}
			c.Fault = h
			all = append(all, c)
		}
	}
	return all
}

// Shuffled returns the cases in an order that depends only on the seed.
func Shuffled(cases []Case, seed uint64) []Case {
	order := slices.SortedFunc(slices.Values(cases), compare)
	r := rand.New(rand.NewPCG(seed, seed))
	r.Shuffle(len(order), func(i, j int) { order[i], order[j] = order[j], order[i] })
	return order
}

func compare(a, b Case) int {
	return cmp.Or(cmp.Compare(a.Operation, b.Operation), cmp.Compare(a.Point, b.Point), cmp.Compare(a.Side, b.Side), cmp.Compare(a.Hit, b.Hit), cmp.Compare(a.Fault, b.Fault))
}
