package chaos

import (
	"context"
	"errors"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/audit"
	"github.com/kilonova/kilonova/e2e/internal/cloud"
)

// nemesis injects faults. It is one goroutine, so its faults come in an order that only the seed decides. A fault that cannot be done at the moment,
// since its victim already has one, is passed over.
type nemesis struct {
	*testCluster
	plan   plan
	dice   *rand.Rand
	agenda []*activeFault
	done   []*activeFault // all that there were, healed or not
	side   sync.WaitGroup // what active faults do beside
	counts map[string]int
	byHand lockViolations
	client *client // shares the inventory of the other clients

	spare    *cloud.Node // a host without a node; nil: not made yet
	renewing bool        // a node is being replaced: one at a time, as an operator would
}

// errLater is what healing gives that is not over yet. It is asked again a little later, so that other active faults are healed meanwhile.
var errLater = errors.New("it is not over yet")

const laterPause = time.Second

// activeFault is a fault that was injected and has to be healed.
type activeFault struct {
	faultKind string // its kind
	what      string
	peers     []*peer    // that nothing else is done to meanwhile
	partition *partition // of the network between the hosts; nil: it is not of that
	all       bool       // it is not the nemesis's, and no node is spared
	due       time.Time
	again     bool // it was tried to heal it, and it was not over yet
	heal      func(context.Context) error

	mild     bool
	from, to time.Time // to: when it was healed; zero: it is not
}

func newNemesis(t *testCluster, p plan) *nemesis {
	return &nemesis{testCluster: t, plan: p, dice: rand.New(rand.NewPCG(p.seed, 1)), counts: map[string]int{}}
}

// run injects faults until ctx ends, and then heals all. What it starts lives as long as all.
func (n *nemesis) run(ctx, all context.Context) {
	names := faultNames(n.plan.driver)
	c := n.plan.draw(n.dice, names, 0)
	next := time.Now().Add(c.after)
	for {
		slices.SortStableFunc(n.agenda, func(a, b *activeFault) int { return a.due.Compare(b.due) })
		at := next
		if len(n.agenda) > 0 && n.agenda[0].due.Before(at) {
			at = n.agenda[0].due
		}
		if !pause(ctx, time.Until(at)) {
			break
		}
		if at.Equal(next) {
			n.inject(all, c)
			c = n.plan.draw(n.dice, names, len(n.done))
			next = time.Now().Add(c.after)
			continue
		}
		n.healFirst(all)
	}
	for len(n.agenda) > 0 {
		slices.SortStableFunc(n.agenda, func(a, b *activeFault) int { return a.due.Compare(b.due) })
		if first := n.agenda[0]; first.again {
			pause(all, time.Until(first.due))
		}
		n.healFirst(all)
	}
	n.side.Wait()
	n.said.say("all faults are healed")
}

func (n *nemesis) healFirst(ctx context.Context) {
	w := n.agenda[0]
	n.agenda = n.agenda[1:]
	switch err := w.heal(ctx); {
	case errors.Is(err, errLater):
		w.due, w.again = time.Now().Add(laterPause), true
		n.agenda = append(n.agenda, w)
	case err != nil:
		n.violation("heal %s: %v", w.what, err)
	default:
		w.to = time.Now()
		n.said.say("healed: %s", w.what)
	}
}

// inject injects a fault, unless one of its victims already has one.
func (n *nemesis) inject(ctx context.Context, c choice) {
	i := slices.IndexFunc(faultKinds, func(h faultKind) bool { return h.name == c.faultKind })
	began := time.Now()
	w, err := faultKinds[i].do(ctx, n, c)
	switch {
	case err != nil:
		n.violation("%s: %v", c.faultKind, err)
	case w == nil:
		n.said.say("not now: %s of node %d", c.faultKind, c.victim+1)
	default:
		n.counts[c.faultKind]++
		n.said.say("%s, for %s", w.what, c.last)
		w.faultKind, w.due, w.from, w.mild = c.faultKind, time.Now().Add(c.last), began, faultKinds[i].mild
		n.agenda, n.done = append(n.agenda, w), append(n.done, w)
	}
}

// longest tells of each kind of fault how long the longest one lasted.
func (n *nemesis) longest() map[string]time.Duration {
	most := map[string]time.Duration{}
	for _, w := range n.done {
		most[w.faultKind] = max(most[w.faultKind], w.to.Sub(w.from).Round(time.Second))
	}
	return most
}

// beside does something beside the nemesis, and gives how it is healed: by waiting for it.
func (n *nemesis) beside(do func() error) (heal func(context.Context) error) {
	over := make(chan error, 1)
	n.side.Go(func() { over <- do() })
	return func(context.Context) error {
		select {
		case err := <-over:
			return err
		default:
			return errLater
		}
	}
}

// free tells whether nothing is done to any of those.
func (n *nemesis) free(peers ...*peer) bool {
	for _, w := range n.agenda {
		for _, p := range peers {
			if slices.Contains(w.peers, p) {
				return false
			}
		}
	}
	return true
}

// wired tells whether the network is whole.
func (n *nemesis) wired() bool {
	return !slices.ContainsFunc(n.agenda, func(w *activeFault) bool { return w.partition != nil })
}

// victim is the node that the dice chose; nil: something is done to it already.
func (n *nemesis) victim(c choice) *peer {
	if p := n.peers[c.victim]; n.free(p) {
		return p
	}
	return nil
}

// leading is the node that leads, as the first one has it that knows, if nothing is done to it; otherwise nil.
func (n *nemesis) leading(ctx context.Context) *peer {
	for _, via := range n.peers {
		if !n.free(via) {
			continue
		}
		var got struct{ Nodes []audit.Machine }
		a, err := n.send(ctx, via, cloud.Request{Path: "/cluster/v1/nodes", Header: map[string]string{"X-Kilonova-Consistency": "stale"}, Timeout: time.Second})
		if err != nil || a.Want(http.StatusOK) != nil || a.Into(&got) != nil {
			continue
		}
		for _, m := range got.Nodes {
			i := slices.IndexFunc(n.peers, func(p *peer) bool { return p.Name() == m.Name })
			if m.Raft == "leader" && i >= 0 && n.free(n.peers[i]) {
				return n.peers[i]
			}
		}
	}
	return nil
}
