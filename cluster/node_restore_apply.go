package cluster

func (s nodeState) restoreCluster(o *RestoreCluster) ([]string, *Error) {
	old := s.t.authority
	switch {
	case old == nil:
		return nil, Errorf(NotFound, "There is no cluster yet")
	case o.From != old.ClusterID:
		return nil, Errorf(Stale, "The state belongs to cluster %s, not %s", old.ClusterID, o.From)
	case o.Authority.ClusterID == old.ClusterID:
		return nil, Errorf(Conflict, "The cluster %s must be restored under a new ID", old.ClusterID)
	}
	if err := firstOf(checkAuthority(&o.Authority), checkNode(&o.Node), checkProject(&o.Project), checkUser(&o.Admin)); err != nil {
		return nil, err
	}
	if _, ok := s.t.nodes.Get(o.Node.ID); ok {
		return nil, Errorf(Conflict, "The node %s belongs to the original cluster", o.Node.ID)
	}
	if _, ok := s.t.roleByName.Get(RoleAdmin); !ok {
		return nil, Errorf(Invalid, "A cluster needs a role named %s", RoleAdmin)
	}
	now, index := s.t.meta.Time, s.t.meta.Index
	s.t.meta.Restored = &Restoration{From: o.From, Index: index, At: now}
	s.t.meta.Term, s.t.meta.Pause, s.t.meta.ColdStart = "", nil, nil
	s.t.meta.Shutdown, s.t.meta.DueStarts = nil, nil
	s.backup().forgetUnfinishedBackups()
	for _, n := range collect(values(&s.t.nodes)) {
		s.takeOut(nodeChange{kind: nodeLeaving, node: n, restoring: true})
	}
	s.volume().fenceUnknown(s.t.departed)
	for _, t := range collect(values(&s.t.joinTokens)) {
		s.t.joinTokens.Delete(t.ID)
	}
	s.t.rotations.Clear() // of keys that are no longer in use
	for _, t := range collect(values(&s.t.consoleTokens)) {
		s.instance().dropConsoleToken(t)
	}
	authority, node := o.Authority, o.Node
	authority.Revision, authority.Created = index, now
	s.t.authority = &authority
	s.t.meta.NodeCount++
	node.Revision, node.Number, node.Enrolled, node.Updated, node.Lost = index, s.t.meta.NodeCount, now, now, nil
	s.putNode(&node)
	if s.t.allKnow(commandSet14) { // The new node is the only one.
		s.volume().skipLostPlaces()
	}
	if s.t.chosen().APIAddress == node.Address {
		s.setAPIAddress("") // the operator has given the address to this node
	}
	s.identity().admit(&o.Admin, &o.Project)
	s.event().announceRewind("cluster.restored", node.ID, "The cluster was restored from a backup. Events after the backup are lost.")
	return []string{string(node.ID)}, nil
}

func (s nodeState) confirmRestore(o *ConfirmRestore) ([]string, *Error) {
	old := s.t.meta.Restored
	switch {
	case old == nil:
		return nil, Errorf(Conflict, "This cluster was not restored from a backup")
	case !old.Held():
		return nil, Errorf(Conflict, "The restore is already confirmed")
	}
	r := *old
	r.Confirmed, r.By = max(1, s.t.meta.Time), o.By.User
	s.t.meta.Restored = &r
	return []string{r.From}, nil
}
