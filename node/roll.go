package node

import (
	"cmp"
	"context"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/node/internal/roll"
)

// DefaultHooksDir is the folder with the programs that "kilonova cluster roll" runs on a host.
const DefaultHooksDir = "/etc/kilonova/hooks"

// runRollHooks runs this node's hook in its turn of a roll, until ctx ends.
func (n *node) runRollHooks(ctx context.Context) {
	(&roll.Agent{
		Node: n.id.Node, Cluster: n.state, Hooks: absolute(cmp.Or(n.cfg.Hypervisor.HooksDir, DefaultHooksDir)), Dir: n.dir.file("roll"), Boot: incarnation(),
		Simulated: n.cfg.Hypervisor.Driver == "sim", Log: n.cfg.Log,
	}).Run(ctx)
}

func (n *node) newRollDirector() *roll.Director {
	return &roll.Director{
		Self: n.id.Node, Cluster: n.state.raft,
		Silent: func(id cluster.NodeID) bool { return n.members.hints()[id].Silent },
		Spare:  func(id cluster.NodeID) bool { return clusterapi.KeepsQuorumWithout(n.members.Members(), id) },
	}
}
