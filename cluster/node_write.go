package cluster

func (s nodeState) putNode(n *Node) {
	s.t.nodeFeed.note(s.t.meta.Index, n.ID)
	s.backup().touchAllRestores()
	var name, address string
	if old, ok := s.t.nodes.Set(n.ID, n); ok {
		name, address = old.Name, old.Address
		s.t.hostsByZone.Delete(key(old.Zone, string(n.ID)))
	}
	if !n.Witness {
		s.t.hostsByZone.Set(key(n.Zone, string(n.ID)), n.Zone)
	}
	reindex(&s.t.nodeByName, name, n.Name, n.ID)
	reindex(&s.t.nodeByAddress, address, n.Address, n.ID)
	if n.Commands < MinCommandVersion {
		s.t.floorNodes.Set(n.ID, n.Commands)
	} else {
		s.t.floorNodes.Delete(n.ID)
	}
	if n.Commands < CommandVersion {
		s.t.olderNodes.Set(n.ID, true)
	} else {
		s.t.olderNodes.Delete(n.ID)
	}
}

func (s nodeState) dropNode(n *Node) {
	s.t.nodeFeed.note(s.t.meta.Index, n.ID)
	s.t.nodes.Delete(n.ID)
	s.backup().touchAllRestores()
	s.t.hostsByZone.Delete(key(n.Zone, string(n.ID)))
	s.t.floorNodes.Delete(n.ID)
	s.t.olderNodes.Delete(n.ID)
	reindex(&s.t.nodeByName, n.Name, "", n.ID)
	reindex(&s.t.nodeByAddress, n.Address, "", n.ID)
}

// putAuthority stores the cluster's keys as they are from now on.
func (s nodeState) putAuthority(a *Authority) {
	a.Revision = s.t.meta.Index
	s.t.authority = a
}

func (s nodeState) putRotation(r *Rotation) { s.t.rotations.Set(r.Keys, r) }

func (s nodeState) putRemoval(r removal) {
	s.t.removed.Set(r.Node, r)
	s.backup().touchAllRestores()
}

func (s nodeState) putJoinToken(j *JoinToken) { s.t.joinTokens.Set(j.ID, j) }

// removal is that a node was taken out for good.
type removal struct {
	Node NodeID `json:"node"`
	At   Time   `json:"at"`
	Name string `json:"name,omitempty"` // for the messages that mention it
}
