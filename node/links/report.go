package links

import (
	"context"
	"log/slog"
	"reflect"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/loop"
)

const (
	reportEvery = time.Second

	// neighbours is how many nodes are probed even without a connection to them.
	neighbours = 4

	// A link that reaches no node is reported after downAfter failed attempts. Other faults wait
	// longer, so that a node whose own link is down reports it first, and alone.
	downAfter      = 3
	unreachedAfter = 8
)

// Reporter keeps a node's cluster.NodeLinks current.
type Reporter struct {
	Node    cluster.NodeID
	Cluster loop.Replica
	Log     *slog.Logger

	// These are unset on a node without a data address, which only deletes its former record.
	Network     *Network
	DataAddress string
	Problem     func() string
}

// Run reports until ctx ends.
func (r Reporter) Run(ctx context.Context) {
	var watched []*peer
	for {
		view, _ := r.Cluster.Latest()
		old, now := view.LinksOf(r.Node), cluster.NodeLinks{Node: r.Node, DataAddress: r.DataAddress}
		if r.Network != nil {
			watched = r.Network.rewatch(watched, slices.Concat(neighboursOf(view, r.Node), old.Management.Unreached, old.Data.Unreached))
			now.Management = status(r.observe(view, Management), old.Management)
			now.Data = status(r.observe(view, Data), old.Data)
			now.Problem = r.Problem()
		}
		if !reflect.DeepEqual(old, now) {
			r.report(ctx, now)
		}
		if !backoff.Sleep(ctx, reportEvery) {
			return
		}
	}
}

func (r Reporter) report(ctx context.Context, now cluster.NodeLinks) {
	if err := loop.Propose(ctx, r.Cluster, &cluster.ReportLinks{Links: now}); err != nil {
		r.Log.Debug("failed to report the state of the links, will retry", "err", err)
		return
	}
	view, _ := r.Cluster.Latest()
	r.Log.Info("the state of the links changed", "data_address", now.DataAddress, "faults", view.LinkFaults(r.Node))
}

func (n *Network) rewatch(old []*peer, nodes []cluster.NodeID) (now []*peer) {
	for _, node := range nodes {
		now = append(now, n.watch(node))
	}
	for _, p := range old {
		n.unwatch(p)
	}
	return now
}

// others returns the links of the other nodes that have a data address and are not declared dead.
func others(view *cluster.View, self cluster.NodeID) (all []*cluster.NodeLinks) {
	for l := range view.Links() {
		if n, ok := view.Node(l.Node); ok && n.ID != self && n.Lost == nil && !view.WasRemoved(n.ID) {
			all = append(all, l)
		}
	}
	return all
}

// neighboursOf returns the nodes that follow self in a ring.
func neighboursOf(view *cluster.View, self cluster.NodeID) (nodes []cluster.NodeID) {
	all := others(view, self)
	next := max(0, slices.IndexFunc(all, func(l *cluster.NodeLinks) bool { return l.Node > self }))
	for i := range min(neighbours, len(all)) {
		nodes = append(nodes, all[(next+i)%len(all)].Node)
	}
	return nodes
}

// observation is what is known of one link to one peer.
type observation struct {
	node     cluster.NodeID
	state    state
	failures int
	peerDown bool // the peer has reported that its own link is down
}

func (r Reporter) observe(view *cluster.View, link Link) (all []observation) {
	for _, l := range others(view, r.Node) {
		h := r.Network.healthOf(l.Node)[link]
		all = append(all, observation{l.Node, h.state, h.failures, [...]bool{l.Management.Down, l.Data.Down}[link]})
	}
	return all
}

// status decides what to report about a link. A fault ends only when the link is seen to work, and
// not because either daemon restarts.
func status(peers []observation, old cluster.LinkStatus) (now cluster.LinkStatus) {
	works := slices.ContainsFunc(peers, func(o observation) bool { return o.state == up || o.state == recovering && !old.Down })
	for _, o := range peers {
		faulty := o.failures >= unreachedAfter || !works && o.failures >= downAfter ||
			o.state != up && slices.Contains(old.Unreached, o.node)
		if faulty && !(works && o.peerDown) && len(now.Unreached) < cluster.MaxUnreachedNodes {
			now.Unreached = append(now.Unreached, o.node)
		}
	}
	now.Down = !works && len(now.Unreached) > 0
	return now
}
