package chaos

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"time"
)

// simulated is the driver whose hypervisors are simulated.
const simulated = "sim"

// plan describes a run. The same plan gives the same faults.
type plan struct {
	seed     uint64
	nodes    int
	driver   string
	duration time.Duration // of the faults
	clients  int
	networks bool          // private networks, routers and floating IPs take part
	long     bool          // faults may last for minutes
	only     string        // names of the only faults, with commas between them, which are done in turn; "": all
	last     time.Duration // of every fault, and then no two are at the same time; 0: the dice say
	former   string        // the program of an earlier release, which one node runs for half of the faults; "": none
}

// again is how to run it again.
func (p plan) again() string {
	return fmt.Sprintf("make chaos SEED=%d DURATION=%s CHAOS='-nodes %d -driver %s -clients %d -networks=%t -long=%t -last %s -former=%s -only \"%s\"'",
		p.seed, p.duration, p.nodes, p.driver, p.clients, p.networks, p.long, p.last, p.former, p.only)
}

// choice is one fault as the dice have it.
type choice struct {
	faultKind string
	after     time.Duration // rest before it
	victim    int           // number of a node
	order     []int         // all nodes, shuffled: for faults of several
	last      time.Duration
	dice      uint64 // for what the fault itself leaves to chance
}

const (
	leastPeace, mostPeace = 500 * time.Millisecond, 6 * time.Second

	recovery = 10 * time.Second // more, between faults that come one at a time
)

// lasting are how long faults last: one of the first ones, or, if they may be long, of all.
var lasting = []time.Duration{500 * time.Millisecond, 2 * time.Second, 5 * time.Second, 9 * time.Second, 13 * time.Second, 30 * time.Second, 75 * time.Second, 120 * time.Second}

// shortOnes are how many of lasting are short.
const shortOnes = 5

// chosen are the only faults; nil: all.
func (p plan) chosen() []string {
	return strings.FieldsFunc(p.only, func(r rune) bool { return r == ',' })
}

// draw gives the next fault after so many were done. It looks at nothing else but the dice.
func (p plan) draw(dice *rand.Rand, names []string, done int) choice {
	long := shortOnes
	if p.long && dice.IntN(4) == 0 {
		long = len(lasting)
	}
	c := choice{
		faultKind: names[dice.IntN(len(names))], after: leastPeace + time.Duration(dice.Int64N(int64(mostPeace-leastPeace))),
		victim: dice.IntN(p.nodes), order: dice.Perm(p.nodes), last: lasting[dice.IntN(long)], dice: dice.Uint64(),
	}
	if only := p.chosen(); len(only) > 0 {
		c.faultKind = only[done%len(only)]
	}
	if p.last > 0 {
		c.last = p.last
		if done > 0 {
			c.after += p.last + recovery
		}
	}
	return c
}
