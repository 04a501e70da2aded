package clusterapi

import "github.com/kilonova/kilonova/cluster"

// Servers summarizes the instances of a node, so that a client need not list them all.
type Servers struct {
	VMStates map[cluster.VMState]int `json:"vm_states,omitempty"`

	// StaleReplicas are the first instances whose replica is stale.
	StaleReplicas []cluster.InstanceID `json:"stale_replicas,omitempty"`
}

func (s *Servers) add(in *cluster.Instance) {
	if s.VMStates == nil {
		s.VMStates = map[cluster.VMState]int{}
	}
	s.VMStates[in.Status.VM]++
	c := in.Replica
	if c != nil && (c.State == cluster.ReplicaStale || c.Of != in.Epoch) && len(s.StaleReplicas) < maxNamed {
		s.StaleReplicas = append(s.StaleReplicas, in.ID)
	}
}
