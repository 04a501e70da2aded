package sanpools

import (
	"cmp"
	"context"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/node/printable"
)

// Check repeats the proof of a pool's fence while guests use the pool, and records the result. It returns nil
// only if the fence is proved. A pool loses its fence only if a node could write without a key, because a
// real fence notices every other failure by itself. It implements clusterapi.SANChecker.
func (ps *Pools) Check(ctx context.Context, nodes []*cluster.Node, pool *cluster.StoragePool) error {
	view, err := ps.cfg.Cluster.Read(ctx)
	if err != nil {
		return err
	}
	if nodes, err = provers(view, nodes, pool); err != nil {
		return err
	}
	hadFence, wwid := pool.LUN.NoFence == "", pool.LUN.WWID
	stillWrites, err := ps.proveInUse(ctx, nodes, wwid, hadFence)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), stepWithin)
	defer cancel()
	result := &cluster.RecordSANProof{Pool: pool.Name, ID: pool.LUN.ID}
	if err != nil {
		result.NoFence = printable.Text(err.Error(), maxReason)
	}
	var unrecorded error
	if err == nil || stillWrites || !hadFence && cluster.CodeOf(err) == cluster.Invalid {
		unrecorded = loop.Commit(ctx, ps.cfg.Cluster, result)
	}
	if err == nil {
		return unrecorded
	}
	if !hadFence { // A node that misses this keeps the reservation, under which all nodes keep their keys.
		_, _ = ps.askAll(ctx, nodes, peer.SANStep{Step: stepRelease, WWID: wwid}, "")
	}
	switch {
	case unrecorded != nil:
		return cluster.Errorf(cluster.Conflict, "The proof failed on %v. That could not be recorded, so check the pool again: %v", err, unrecorded)
	case hadFence && !stillWrites:
		return cluster.Errorf(cluster.Conflict, "The proof could not be finished on %v. The pool keeps its fence.", err)
	}
	return cluster.Errorf(cluster.Conflict, "The proof failed on %v. Failover needs a BMC.", err)
}

// provers returns the nodes that take part in a proof. The first, which is shut out, uses the fewest volumes.
func provers(view *cluster.View, nodes []*cluster.Node, pool *cluster.StoragePool) ([]*cluster.Node, error) {
	nodes = slices.DeleteFunc(slices.Clone(nodes), func(n *cluster.Node) bool {
		c, known := view.CephClient(pool.FenceDomain(), n.ID)
		return !known || c.Fence.State != "" || !n.ReachesBackend(pool.Backend())
	})
	holds := map[cluster.NodeID]int{}
	for h := range view.SANHolds(pool.Name) {
		holds[h.Node]++
	}
	for c := range view.CephClients(pool.FenceDomain()) { // A new reservation would stop the guests of a node without a key.
		n, member := view.Node(c.Node)
		takesPart := slices.ContainsFunc(nodes, func(n *cluster.Node) bool { return n.ID == c.Node })
		if pool.LUN.NoFence != "" && !takesPart && holds[c.Node] > 0 && !(member && n.Dead()) {
			return nil, cluster.Errorf(cluster.Conflict, "The node %s may have guests in the pool, and cannot take part in the proof. "+
				"Check the pool when the node can use it again, or is confirmed dead.", c.NodeName)
		}
	}
	if len(nodes) < 2 {
		return nil, cluster.Errorf(cluster.Conflict, "The proof needs two hosts that can use the pool %s.", pool.Name)
	}
	slices.SortStableFunc(nodes, func(a, b *cluster.Node) int { return cmp.Compare(holds[a.ID], holds[b.ID]) })
	return nodes, nil
}

// proveInUse has the second node shut the first out. If the pool had no fence, all nodes register before the
// LUN is reserved. The error begins with a node's name.
func (ps *Pools) proveInUse(ctx context.Context, nodes []*cluster.Node, wwid string, hadFence bool) (stillWrites bool, err error) {
	if !hadFence {
		errs := make([]error, len(nodes))
		each(len(nodes), func(i int) { _, errs[i] = ps.ask(ctx, nodes[i], peer.SANStep{Step: stepJoin, WWID: wwid}) })
		if err := cmp.Or(errs...); err != nil {
			return false, err
		}
	}
	victim, survivor := nodes[0], nodes[1]
	a, err := ps.ask(ctx, victim, peer.SANStep{Step: stepProve, WWID: wwid, Peer: survivor.ID})
	if a.StillWrites {
		return true, cluster.Errorf(cluster.Invalid, "node %s: %v", victim.Name, errStillWrites)
	}
	if err == nil {
		_, err = ps.ask(ctx, survivor, peer.SANStep{Step: stepRewrite, WWID: wwid})
	}
	return false, err
}
