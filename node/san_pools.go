package node

import (
	"context"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/cephfence"
	"github.com/kilonova/kilonova/node/sanpools"
)

// sanPoolsDir is the directory in the data directory with the lock files and exports of SAN pools.
const sanPoolsDir = "san-pools"

func (n *node) openSAN() *sanpools.Pools {
	c := sanpools.Config{
		Node: n.id.Node, ClusterID: n.id.ClusterID, Dir: n.dir.file(sanPoolsDir), Cluster: n.state, Peers: n.transport.bulk, Log: n.cfg.Log,
		Report: func(ctx context.Context, s cluster.PoolStatus) { n.host.inventory.pools.Report(ctx, s) },
	}
	if !n.cfg.Witness && !n.cfg.Hypervisor.Simulated() {
		c.Host = sanpools.Linux{}
	}
	return sanpools.New(c)
}

// runSANFences fences other nodes in SAN pools, and lifts this node's own fence when it may.
func (n *node) runSANFences(ctx context.Context) {
	cephfence.RunSAN(ctx, cephfence.SANConfig{
		Config: n.cephFenceConfig(), Node: n.id.Node, Driver: n.host.driver,
		Pool:    func(name string) (cephfence.SAN, bool) { return n.host.inventory.san.Pool(name) },
		Answers: func(id cluster.NodeID) bool { return n.members.alive()[id] },
	})
}
