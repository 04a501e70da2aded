package cluster

import "slices"

func (s nodeState) recoverCluster(o *RecoverCluster) ([]string, *Error) {
	if err := checkID("Recovery", o.ID); err != nil {
		return nil, err
	}
	if _, ok := s.t.nodes.Get(o.Leader); !ok {
		return nil, missing("Node", string(o.Leader))
	}
	if slices.Contains(o.Lost, o.Leader) {
		return nil, Errorf(Invalid, "The node %s leads the recovery and cannot be listed as lost", o.Leader)
	}
	if last := s.t.meta.Recovered; last != nil && last.ID == o.ID {
		return []string{o.ID}, nil
	}
	s.t.meta.Recovered = &Recovery{ID: o.ID, At: s.t.meta.Time, Node: o.Leader, Lost: slices.Clone(o.Lost)}
	s.t.meta.Term = "" // what an earlier leader meant to do is void
	for _, id := range o.Lost {
		s.putRemoval(removal{Node: id, At: s.t.meta.Time})
		if old, ok := s.t.nodes.Get(id); ok { // its record stays: what it ran is found another place as if it were lost
			n := old.Clone()
			n.Revision, n.Updated = s.t.meta.Index, s.t.meta.Time
			s.putNode(n)
		}
	}
	unheard := func(id NodeID) bool { return s.expelled(id) || slices.Contains(o.Silent, id) }
	s.doubtCopies(unheard, o.Silent)
	s.doubtReplicas(unheard)
	s.volume().fenceUnknown(unheard)
	s.instance().assumeClaimed()
	s.event().announceRewind("cluster.recovered", o.Leader, "The cluster recovered from the loss of its quorum. Later events may be lost.")
	return []string{o.ID}, nil
}

// placesLost is more than the places of a volume's file that can have been given in entries which a cluster that is recovered does not have.
const placesLost = 1 << 20

// doubtCopies heeds that the log with which the cluster goes on may lack the last entries of the former one. In those, a guest on a node that was not heard may have been given a volume: its
// copy elsewhere is old as far as anybody can know. And a node may have files in places that the state knows nothing of: none of them is given again.
func (s nodeState) doubtCopies(unheard func(NodeID) bool, silent []NodeID) {
	for _, old := range collect(values(&s.t.volumes)) {
		if old.Backend().ClusterWide() && !s.t.allKnow(commandSet11) { // a retype gives shared volumes places, too
			continue
		}
		v := old.Clone()
		v.File.Given += placesLost
		s.volume().markUnchecked(v, old, silent)
		c := &v.File.Copy
		if unheard(v.File.Node) || unheard(c.Next.Node) {
			s.volume().leaveNextCopy(v)
		}
		if c.Serves() && (unheard(v.File.Node) || unheard(c.Node)) { // the volume may have been given to a guest on either
			c.Old = max(1, old.Times.Updated) // then it had all, and the guest came later
		}
		v.Revision = s.t.meta.Index
		s.volume().putVolume(v)
	}
}

// doubtReplicas is doubtCopies for the replicas of instances. One that was current may be all that is left, so an operator decides about it; see doubted. One that was
// being filled is given up: what its node fills may be another one by now.
func (s nodeState) doubtReplicas(unheard func(NodeID) bool) {
	s.instance().doubtThirds(unheard)
	for _, old := range collect(values(&s.t.instances)) {
		if !old.copyCounts() || !unheard(old.Node) {
			continue
		}
		in := old.Clone()
		if in.Replica.State == ReplicaCurrent {
			r := *in.Replica
			r.Doubt, in.Replica = true, &r
		} else {
			s.instance().setReplica(in, ReplicaStale, "quorum was recovered without the server's node")
		}
		in.Revision = s.t.meta.Index
		s.instance().putInstance(in)
	}
}

// expelled tells whether a node that the state has a record of was given up: such a one is removed, and its instances are not.
func (s nodeState) expelled(id NodeID) bool { _, gone := s.t.removed.Get(id); return gone }
