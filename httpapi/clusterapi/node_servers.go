package clusterapi

import "github.com/kilonova/kilonova/cluster"

// Servers summarizes the instances of a node, so that a client need not list them all.
type Servers struct {
	VMStates map[cluster.VMState]int `json:"vm_states,omitempty"`

	// WithoutReplica are the first instances that ask for a replica and have no current one.
	WithoutReplica []cluster.InstanceID `json:"without_replica,omitempty"`
}

func (s *Servers) add(view *cluster.View, in *cluster.Instance) {
	if s.VMStates == nil {
		s.VMStates = map[cluster.VMState]int{}
	}
	s.VMStates[in.Status.VM]++
	if len(s.WithoutReplica) < maxNamed && in.CurrentReplica() == nil && view.AsksReplica(in) {
		s.WithoutReplica = append(s.WithoutReplica, in.ID)
	}
}
