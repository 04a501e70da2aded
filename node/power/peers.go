package power

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/peer"
)

const (
	askTimeout = 2 * time.Second

	// silenceLimit is how long a peer's last report on its shutdown counts. Its daemon may restart.
	silenceLimit = 15 * time.Second
)

// peers asks other nodes for their progress. Only the goroutine for the guests uses it.
type peers struct {
	ask     func(context.Context, cluster.NodeID) (peer.PowerStatus, error)
	answers map[cluster.NodeID]answer
	found   cluster.NodeID // by the last call of find
}

// answer is what is known of a peer.
type answer struct {
	latest      peer.PowerStatus
	err         error            // of the latest question
	silentSince time.Time        // the last question that did not follow an error
	stopping    peer.PowerStatus // its last answer during a shutdown
	stoppingAt  time.Time
}

// shutdown returns the peer's progress, if it has recently reported any, and not before since.
func (p answer) shutdown(since time.Time) (peer.PowerStatus, bool) {
	return p.stopping, !p.stoppingAt.Before(since) && time.Since(p.stoppingAt) < silenceLimit
}

// find returns one of nodes whose answer matches, or nil. For as long as one matches, it asks no
// other, so that the nodes of a large cluster do not all poll each other.
func (p *peers) find(ctx context.Context, nodes []*cluster.Node, match func(*cluster.Node, answer) bool) *cluster.Node {
	last := slices.DeleteFunc(slices.Clone(nodes), func(n *cluster.Node) bool { return n.ID != p.found })
	for _, group := range [][]*cluster.Node{last, nodes} {
		p.refresh(ctx, group)
		for _, n := range group {
			if match(n, p.answers[n.ID]) {
				p.found = n.ID
				return n
			}
		}
	}
	p.found = ""
	return nil
}

func (p *peers) refresh(ctx context.Context, nodes []*cluster.Node) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	answers := make([]answer, len(nodes))
	var wg sync.WaitGroup
	for i, n := range nodes {
		wg.Go(func() {
			got := p.answers[n.ID]
			if got.err == nil {
				got.silentSince = time.Now()
			}
			if got.latest, got.err = p.ask(ctx, n.ID); got.err == nil && got.latest.Stopping {
				got.stopping, got.stoppingAt = got.latest, time.Now()
			}
			answers[i] = got
		})
	}
	wg.Wait()
	for i, n := range nodes {
		p.answers[n.ID] = answers[i]
	}
}

// nodesWith returns the other hosts that can be asked and have a matching instance. If match is nil,
// they need none.
func (a *Agent) nodesWith(view *cluster.View, match func(*cluster.Instance) bool) (nodes []*cluster.Node) {
	for n := range view.Nodes() {
		if n.ID != a.Node && !n.Witness && (match == nil || slices.ContainsFunc(slices.Collect(view.InstancesOn(n.ID)), match)) {
			nodes = append(nodes, n)
		}
	}
	return nodes
}
