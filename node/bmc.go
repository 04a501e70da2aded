package node

import (
	"context"

	"github.com/kilonova/kilonova/internal/bmc"
	"github.com/kilonova/kilonova/node/bmcfence"
)

func (n *node) bmcConfig() bmcfence.Config {
	return bmcfence.Config{Client: bmcfence.Client{Name: n.cfg.Name, Open: bmc.Open}, Self: n.id.Node, Cluster: n.state, Log: n.cfg.Log}
}

// checkBMCs takes this node's share of the routine checks of BMCs.
func (n *node) checkBMCs(ctx context.Context) { bmcfence.RunChecks(ctx, n.bmcConfig()) }

// leadBMCFences fences hosts until ctx ends. This node must have just begun its term.
func (n *node) leadBMCFences(ctx context.Context) {
	bmcfence.RunLeader(ctx, n.bmcConfig(), n.state.Local().Term(), &n.state.bmcGate)
}
