package cluster

// Reserve returns the number of node failures for which the operators want capacity to be reserved.
func (s Settings) Reserve() int {
	if s.ReserveNodes == 0 && !s.NoReserve {
		return 1
	}
	return s.ReserveNodes
}

// ReservedNodes returns the number of node failures for which capacity is reserved now. That is none
// while no server could fail over anyway: failover needs two hosts that take servers, and a third
// node for the quorum.
func (v *View) ReservedNodes() int {
	t, hosts := tablesOf(v), 0
	for n := range v.Hypervisors() {
		if n.Lost == nil && !n.Service.Disabled {
			hosts++
		}
		if hosts == 2 && t.nodes.Len() >= 3 {
			return t.chosen().Reserve()
		}
	}
	return 0
}
