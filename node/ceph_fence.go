package node

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/cephfence"
)

func (n *node) cephFenceConfig() cephfence.Config {
	return cephfence.Config{Cluster: n.state, Log: n.cfg.Log, Connect: func(pool string) (cephfence.Ceph, error) {
		p, err := n.host.inventory.cephPools.Pool(pool)
		if err != nil {
			return nil, err
		}
		return p.Client, nil
	}}
}

// tendCephFence records this node's addresses towards Ceph, and lifts its fence when it may.
func (n *node) tendCephFence(ctx context.Context) {
	if !n.cfg.Witness {
		cephfence.RunAgent(ctx, n.cephFenceConfig(), n.id.Node, n.host.driver)
	}
}

// leadCephFences fences nodes in Ceph for one term of leadership.
func (n *node) leadCephFences(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { n.yieldWithoutCeph(ctx) })
	cephfence.RunLeader(ctx, n.cephFenceConfig(), func(id cluster.NodeID) bool { return n.members.alive()[id] })
}

// yieldWithoutCeph hands the leadership over while guests wait for a fence that only another node can add.
func (n *node) yieldWithoutCeph(ctx context.Context) {
	const every = 30 * time.Second
	for backoff.Sleep(ctx, every) {
		if !blocksCephFence(n.state.Local(), n.id.Node) {
			continue
		}
		n.cfg.Log.Warn("cannot reach Ceph to fence a node, transferring leadership")
		if err := n.state.raft.Transfer(ctx); err != nil && ctx.Err() == nil {
			n.cfg.Log.Warn("failed to transfer leadership, will retry", "err", err)
		}
	}
}

// blocksCephFence reports whether a fence is pending in a Ceph cluster that other nodes reach, but not the leader.
func blocksCephFence(view *cluster.View, leader cluster.NodeID) bool {
	for ceph, pools := range view.CephClusters() {
		pending := false
		for c := range view.FencedCephClients(ceph) {
			pending = pending || c.Fence.State == cluster.CephFenceRequired || c.Fence.State == cluster.CephFenceAdding
		}
		var able []cluster.NodeID
		for n := range view.Nodes() {
			if n.Lost == nil && slices.ContainsFunc(pools, func(p *cluster.CephPool) bool { return n.ReachesBackend(p.Backend()) }) {
				able = append(able, n.ID)
			}
		}
		if pending && len(able) > 0 && !slices.Contains(able, leader) {
			return true
		}
	}
	return false
}

var (
	cephFencesDesc = prometheus.NewDesc("kilonova_ceph_fences",
		"Fences of nodes in Ceph, by state: required, adding, active or lifting. Guests wait for the first two. Leader only.",
		[]string{"state"}, nil)
	cephProblemsDesc = prometheus.NewDesc("kilonova_ceph_fence_problems",
		"Nodes that cannot be fenced or unfenced in Ceph, or that are on its blocklist without a fence. Leader only.", nil, nil)
)

func collectCephFences(w gaugeWriter, view *cluster.View) {
	states, problems := map[cluster.CephFenceState]int{}, 0
	for ceph := range view.CephClusters() {
		for c := range view.CephClients(ceph) {
			if states[c.Fence.State]++; c.Problem != "" {
				problems++
			}
		}
	}
	for _, s := range []cluster.CephFenceState{
		cluster.CephFenceRequired, cluster.CephFenceAdding, cluster.CephFenceActive, cluster.CephFenceLifting,
	} {
		w.number(cephFencesDesc, float64(states[s]), string(s))
	}
	w.number(cephProblemsDesc, float64(problems))
}
