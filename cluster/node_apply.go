package cluster

import "slices"

func (s nodeState) initCluster(o *InitCluster) ([]string, *Error) {
	if s.t.authority != nil {
		return nil, Errorf(Conflict, "The cluster %s already exists", s.t.authority.ClusterID)
	}
	if err := firstOf(checkAuthority(&o.Authority), checkNode(&o.Node), checkProject(&o.Project), checkUser(&o.Admin)); err != nil {
		return nil, err
	}
	admin := -1
	for i := range o.Roles {
		if err := checkRole(&o.Roles[i]); err != nil {
			return nil, err
		}
		if o.Roles[i].Name == RoleAdmin {
			admin = i
		}
	}
	if admin < 0 {
		return nil, Errorf(Invalid, "A cluster needs a role named %s", RoleAdmin)
	}

	now, index := s.t.meta.Time, s.t.meta.Index
	authority, node, project, user := o.Authority, o.Node, o.Project, o.Admin
	authority.Revision, authority.Created = index, now
	s.t.authority = &authority
	s.t.meta.NodeCount++
	node.Revision, node.Number, node.Enrolled, node.Updated = index, s.t.meta.NodeCount, now, now
	s.putNode(&node)
	for _, r := range o.Roles {
		r.Revision, r.BuiltIn = index, true
		s.identity().putRole(&r)
	}
	project.Revision, user.Revision = index, index
	s.identity().putProject(&project)
	s.t.meta.NetworksClosed = node.Commands >= commandSet19
	if o.NeutronDefaults {
		s.startWithNeutronDefaults(project.ID)
	}
	s.startWithAPIAddress(o.APIAddress)
	if o.GuestOverheadMiB > 0 {
		settings := s.t.chosen()
		settings.Revision, settings.GuestOverheadMiB = index, min(o.GuestOverheadMiB, maxOverheadMiB)
		s.t.settings = &settings
	}
	if o.ShortLease {
		s.startWithShortLease()
	}
	if len(o.TunnelSecret) > 0 || o.PlainTunnels {
		s.startWithEncryption(o.TunnelSecret)
	}
	s.identity().putUser(&user)
	role := o.Roles[admin].ID
	s.identity().putAssignment(Assignment{User: user.ID, Project: project.ID, Role: role})
	s.identity().putAssignment(Assignment{User: user.ID, Role: role})
	return []string{string(node.ID)}, nil
}

func (s nodeState) replaceAuthority(o *PutAuthority) ([]string, *Error) {
	old := s.t.authority
	if old == nil {
		return nil, Errorf(NotFound, "There is no cluster yet")
	}
	if o.Authority.Revision != old.Revision {
		return nil, Errorf(Stale, "The cluster's CA or keys were changed in the meantime")
	}
	if err := checkAuthority(&o.Authority); err != nil {
		return nil, err
	}
	if o.Authority.ClusterID != old.ClusterID {
		return nil, Errorf(Invalid, "The ID of a cluster cannot be changed")
	}
	a := o.Authority
	a.Revision, a.Created = s.t.meta.Index, old.Created
	s.t.authority = &a
	return []string{a.ClusterID}, nil
}

func (s nodeState) enrolNode(o *EnrolNode) ([]string, *Error) {
	if err := checkNode(&o.Node); err != nil {
		return nil, err
	}
	token, ok := s.t.joinTokens.Get(o.Token)
	if !ok || token.Hash != o.Secret {
		return nil, Errorf(Unauthorized, "The join token is not known to this cluster")
	}
	if token.Expired(s.t.meta.Time) {
		return nil, Errorf(Forbidden, "The join token has expired")
	}
	if o.Authority != 0 && o.Authority != s.t.authority.Revision {
		return nil, Errorf(Stale, "The cluster's CA or keys were changed in the meantime")
	}
	if _, gone := s.t.removed.Get(o.Node.ID); gone {
		return nil, Errorf(Conflict,
			"The node %s was removed from the cluster and may not come back; join it as "+
				"a new node with an empty data directory", o.Node.ID)
	}
	if old, ok := s.t.nodes.Get(o.Node.ID); ok {
		return s.enrolAgain(old, o)
	}
	if token.Uses <= 0 {
		return nil, Errorf(Forbidden, "The join token is used up")
	}
	if err := s.checkNodeUnique(&o.Node); err != nil {
		return nil, err
	}
	used := *token
	used.Uses--
	used.Revision = s.t.meta.Index
	s.putJoinToken(&used)

	n := o.Node
	n.Lost, n.Roll, n.Offers, n.DeviceData = nil, nil, nil, nil
	s.t.meta.NodeCount++
	n.Number = s.t.meta.NodeCount
	n.Token, n.Revision = o.Token, s.t.meta.Index
	n.Enrolled, n.Updated = s.t.meta.Time, s.t.meta.Time
	if n.Zone == "" {
		n.Zone = token.Zone
	}
	s.putNode(&n)
	s.event().announceNode("node.joined", n.ID, false, "")
	return []string{string(n.ID)}, nil
}

// enrolAgain answers a machine that repeats its enrolment because the answer to the first was lost. It must
// show the token and the key of the first time.
func (s nodeState) enrolAgain(old *Node, o *EnrolNode) ([]string, *Error) {
	n := &o.Node
	if old.Token != o.Token || old.Key != n.Key || old.Name != n.Name || old.Address != n.Address {
		return nil, Errorf(Conflict, "The node %s is in the cluster already", n.ID)
	}
	return []string{string(n.ID)}, nil
}

// checkNodeUnique refuses a name or an address that belongs to another node.
func (s nodeState) checkNodeUnique(n *Node) *Error {
	if id, ok := s.t.nodeByName.Get(n.Name); ok && id != n.ID {
		return Errorf(Conflict, "The name %s belongs to the node %s", n.Name, id)
	}
	if id, ok := s.t.nodeByAddress.Get(n.Address); ok && id != n.ID {
		return Errorf(Conflict, "The address %s belongs to the node %s", n.Address, id)
	}
	if api := s.t.chosen().APIAddress; api != "" && api == n.Address {
		return Errorf(Conflict, "The address %s is the cluster's virtual API address", n.Address)
	}
	return nil
}

func (s nodeState) updateNode(o *UpdateNode) ([]string, *Error) {
	old, ok := s.t.nodes.Get(o.Node.ID)
	if !ok {
		return nil, missing("Node", string(o.Node.ID))
	}
	if err := checkNode(&o.Node); err != nil {
		return nil, err
	}
	n := o.Node
	n.Address = old.Address // see RelocateNode
	if err := s.checkNodeUnique(&n); err != nil {
		return nil, err
	}
	n.Number, n.Zone, n.Voter, n.Witness, n.Service = old.Number, old.Zone, old.Voter, old.Witness, old.Service
	n.Token, n.Key, n.Enrolled, n.Lost, n.Roll = old.Token, old.Key, old.Enrolled, old.Lost, old.Roll
	n.Offers, n.DeviceData = old.Offers, old.DeviceData
	n.followEncryption(old)
	s.volume().dropStalePoolTraits(&n)
	n.Revision, n.Updated = s.t.meta.Index, s.t.meta.Time
	s.putNode(&n)
	s.recordPresentDeviceData(n.ID)
	s.instance().heardOf(n.ID)
	s.volume().adoptOwnerless(&n)
	if !slices.Equal(old.Host.Traits, n.Host.Traits) && s.t.allKnow(commandSet17) {
		s.notifyNodeChange(nodeChange{kind: nodePoolsChanged, node: &n})
	}
	return []string{string(n.ID)}, nil
}

func (s nodeState) setNodeService(o *SetNodeService) ([]string, *Error) {
	old, ok := s.t.nodes.Get(o.ID)
	if !ok {
		return nil, missing("Node", string(o.ID))
	}
	if err := checkLines("The reason", o.Service.Reason, maxText); err != nil {
		return nil, err
	}
	if o.Revision != 0 && o.Revision != old.Revision {
		return nil, Errorf(Stale, "The node %s was changed in the meantime", old.Name)
	}
	n := old.Clone()
	n.Service = o.Service
	if !s.t.allKnow(commandSet15) {
		n.Service.Agents = AgentDescriptions{}
	}
	if err := n.Service.Agents.check(); err != nil {
		return nil, err
	}
	n.Revision, n.Updated = s.t.meta.Index, s.t.meta.Time
	s.putNode(n)
	s.notifyNodeChange(nodeChange{kind: nodeServiceSet, node: n})
	return []string{string(n.ID)}, nil
}

func (s nodeState) removeNode(o *RemoveNode) ([]string, *Error) {
	n, ok := s.t.nodes.Get(o.ID)
	if !ok {
		return nil, missing("Node", string(o.ID))
	}
	if s.t.nodes.Len() == 1 {
		return nil, Errorf(Conflict, "The node %s is the last node in the cluster", n.Name)
	}
	var placed []*Instance
	for in := range s.t.instancesOn(o.ID) {
		placed = append(placed, in)
	}
	if len(placed) > 0 && !o.Force {
		return nil, Errorf(Conflict, "The node %s has %d instances; move or delete them first", n.Name, len(placed))
	}
	for _, in := range placed {
		if in.Swaps() || in.CurrentReplica() != nil && s.t.mirrorsDuringMove(in) {
			return nil, Errorf(Conflict, "Instance %s is leaving node %s, and would lose its replica; evacuate it first", in.ID, n.Name)
		}
		if in.CurrentReplica() != nil && s.t.mirrorsDuringOp(in) {
			return nil, Errorf(Conflict, "An image of instance %s is being made, and it would lose its replica; evacuate it first", in.ID)
		}
	}
	if lost := s.volume().countVolumesOn(o.ID); lost > 0 && !o.Force {
		if s.t.allKnow(commandSet14) {
			return nil, Errorf(Conflict, "The node %s has %d volumes and snapshots, which would be lost with it; drain it first", n.Name, lost)
		}
		return nil, Errorf(Conflict, "The node %s has %d volumes and snapshots, which would be lost with it", n.Name, lost)
	}
	if err := firstOf(s.t.checkNoServerSnapshots(n), s.t.checkNoNeededCopies(n)); err != nil && !o.Force {
		return nil, err
	}
	if kept := s.t.volumesServedBy(o.ID); kept > 0 && !o.Force {
		return nil, Errorf(Conflict,
			"The node %s holds the replicas of %d volumes; drain it first", n.Name, kept)
	}
	if o.Writers {
		if err := s.heedWriters(n, placed, o.Force); err != nil {
			return nil, err
		}
	}
	if o.Copies {
		if err := s.heedCopies(o, n, placed); err != nil {
			return nil, err
		}
	}
	s.volume().fenceRemoved(o.ID, placed)
	s.takeOut(nodeChange{kind: nodeLeaving, node: n, placed: placed, copies: o.Copies})
	s.turnAll()
	return []string{string(o.ID)}, nil
}

// startWithNeutronDefaults gives a new cluster Neutron's defaults, also for its first project.
func (s nodeState) startWithNeutronDefaults(first ProjectID) {
	if !s.t.allKnow(commandSet12) {
		return
	}
	s.t.settings = &Settings{Revision: s.t.meta.Index, Lease: DefaultLease(), NeutronDefaults: true}
	s.network().closeDefaultGroup(first)
}

// takeOut removes a node from all domains and deletes its record. c is of the kind nodeLeaving.
func (s nodeState) takeOut(c nodeChange) {
	s.notifyNodeChange(c)
	gone := removal{Node: c.node.ID, At: s.t.meta.Time}
	if s.t.allKnow(commandSet18) { // The leaving node counts, or the last one would always pass.
		gone.Name = c.node.Name
	}
	s.dropNode(c.node)
	s.putRemoval(gone)
	s.notifyNodeChange(nodeChange{kind: nodeRemoved, node: c.node})
}
