package node

import (
	"cmp"
	"context"
	"os"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/internal/hostsystem"
	"github.com/kilonova/kilonova/node/roll"
)

// defaultHooksDir is the folder with the programs that "kilonova cluster roll" runs on a host.
const defaultHooksDir = "/etc/kilonova/hooks"

// runRollHooks runs this node's hook in its turn of a roll, until ctx ends.
func (n *node) runRollHooks(ctx context.Context) {
	system, boot := n.hostSystem(), n.cfg.boot()
	if system.Root != "" {
		boot = system.BootID()
	}
	(&roll.Agent{
		Node: n.id.Node, Cluster: n.state, Hooks: n.hooksDir(), Dir: n.dir.file("roll"), Boot: boot,
		Simulated: n.cfg.Hypervisor.Simulated(), System: system, Log: n.cfg.Log,
	}).Run(ctx)
}

func (n *node) hooksDir() string { return absolute(cmp.Or(n.cfg.Hypervisor.HooksDir, defaultHooksDir)) }

// hostSystem returns the host's operating system. A simulated node has one only if a test has made a
// root in its data directory.
func (n *node) hostSystem() *hostsystem.Host {
	h := &hostsystem.Host{Staging: absolute(n.dir.file("packages")), Consent: n.hooksDir() + "/allow-uploads"}
	if n.cfg.Hypervisor.Simulated() {
		root := absolute(n.dir.file("system"))
		if _, err := os.Stat(root + "/etc/apt/apt.conf"); err == nil {
			h.Root = root
		}
		h.Unmanaged = h.Root == ""
	}
	return h
}

func (n *node) newRollDirector() *roll.Director {
	return &roll.Director{
		Self: n.id.Node, Cluster: n.state.raft, NoPlaceForCopy: n.state.chooser.NoPlaceForCopy,
		Silent: func(id cluster.NodeID) bool { return n.members.hints()[id].Silent },
		Spare:  func(id cluster.NodeID) bool { return clusterapi.KeepsQuorumWithout(n.members.Members(), id) },
	}
}
