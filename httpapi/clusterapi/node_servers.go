package clusterapi

import (
	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/health"
)

// Servers summarizes the instances of a node, so that a client need not list them all.
type Servers struct {
	VMStates map[cluster.VMState]int `json:"vm_states,omitempty"`

	// WithoutReplica are the first instances that ask for a replica and have no current one.
	WithoutReplica []cluster.InstanceID `json:"without_replica,omitempty"`
}

// firstWithoutReplica returns Servers.WithoutReplica for each node.
func firstWithoutReplica(view *cluster.View) map[cluster.NodeID][]cluster.InstanceID {
	first := map[cluster.NodeID][]cluster.InstanceID{}
	for in := range view.InstancesLackingReplica() {
		if len(first[in.Node]) < maxNamed && view.AsksReplica(in) && health.IsOwn(view, in) {
			first[in.Node] = append(first[in.Node], in.ID)
		}
	}
	return first
}
