package cluster

import (
	"fmt"
	"time"
)

func (s *state) restoreCluster(o *RestoreCluster) ([]string, *Error) {
	old := s.t.authority
	switch {
	case old == nil:
		return nil, Errorf(NotFound, "There is no cluster yet")
	case o.From != old.ClusterID:
		return nil, s.t.wording.errorf(Stale, "The state belongs to cluster %s, not %s", old.ClusterID, o.From)
	case o.Authority.ClusterID == old.ClusterID:
		return nil, s.t.wording.errorf(Conflict, "The cluster %s must be restored under a new ID", old.ClusterID)
	}
	if err := firstOf(s.t.wording.checkAuthority(&o.Authority), s.t.wording.checkNode(&o.Node), checkProject(&o.Project), checkUser(&o.Admin)); err != nil {
		return nil, err
	}
	if _, ok := s.t.nodes.Get(o.Node.ID); ok {
		return nil, s.t.wording.errorf(Conflict, "The node %s belongs to the original cluster", o.Node.ID)
	}
	if _, ok := s.t.roleByName.Get(RoleAdmin); !ok {
		return nil, Errorf(Invalid, "A cluster needs a role named %s", RoleAdmin)
	}
	now, index := s.t.meta.Time, s.t.meta.Index
	s.t.meta.Restored = &Restoration{From: o.From, Index: index, At: now}
	s.t.meta.Term = ""
	s.forgetUnfinishedBackups()
	s.leaveFormerNodes()
	s.fenceUnknown(s.t.departed)
	for _, t := range collect(values(&s.t.joinTokens)) {
		s.t.joinTokens.Delete(t.ID)
	}
	s.t.rotations.Clear() // of keys that are no longer in use
	for _, t := range collect(values(&s.t.consoleTokens)) {
		s.dropConsoleToken(t)
	}
	authority, node := o.Authority, o.Node
	authority.Revision, authority.Created = index, now
	s.t.authority = &authority
	s.t.meta.NodeCount++
	node.Revision, node.Number, node.Enrolled, node.Updated, node.Lost = index, s.t.meta.NodeCount, now, now, nil
	s.putNode(&node)
	if s.t.allKnow(CephCommands) { // The new node is the only one.
		s.skipLostPlaces()
	}
	if s.t.chosen().APIAddress == node.Address {
		s.setAPIAddress("") // the operator has given the address to this node
	}
	s.admit(&o.Admin, &o.Project)
	s.announceRewind("cluster.restored", node.ID, "The cluster was restored from a backup. Events after the backup are lost.")
	return []string{string(node.ID)}, nil
}

// skipLostPlaces keeps cluster-wide volumes from reusing the names of files and images that were
// created after the backup. One backup can be restored several times, so the numbers also continue
// from the time of the restore.
func (s *state) skipLostPlaces() {
	for _, old := range collect(values(&s.t.volumes)) {
		if old.Backend().ClusterWide() {
			v := old.Clone()
			v.File.Given = max(v.File.Given+placesLost, uint64(max(s.t.meta.Time, 0)/Time(time.Millisecond)))
			v.Revision = s.t.meta.Index
			s.putVolume(v)
		}
	}
}

// leaveFormerNodes removes every node, and with it what it alone had.
func (s *state) leaveFormerNodes() {
	for _, n := range collect(values(&s.t.nodes)) {
		s.withdrawOperations(n.ID)
		s.withdrawReplicas(n.ID)
		for _, in := range collect(s.t.instancesOn(n.ID)) {
			if now, ok := s.t.instances.Get(in.ID); ok && now.Node == n.ID {
				s.leaveBehind(now, n)
			}
		}
		for _, t := range collect(prefixed(&s.t.tombstones, string(n.ID)+sep)) {
			s.dropTombstone(t)
		}
		s.withdrawImages(n.ID)
		s.withdrawHost(n.ID)
		s.removeVolumesFrom(n)
		s.removeBackupsFrom(n.ID)
		s.dropNode(n)
		s.putRemoval(removal{Node: n.ID, At: s.t.meta.Time})
		s.moveRoutersOff(n.ID)
		s.moveBalancersOff(n.ID)
	}
}

// leaveBehind takes an instance off a node of the former cluster. One that is made of shared volumes alone is put away in them, and may be
// brought back; of any other, something was on its node.
func (s *state) leaveBehind(in *Instance, n *Node) {
	if in.Wanted == WantDeleted || in.Mode.Reclaim != 0 || !in.Spec.Boot.Volume || s.t.tied(in) != "" || in.Op != nil {
		s.lose(in, n, false)
		if c, ok := s.t.instances.Get(in.ID); ok {
			c = c.Clone()
			c.Status.Fault.Message = s.t.wording.sprintf(
				"The instance was on node %s of the original cluster when the backup was taken.", n.Name)
			c.Mode.Reclaim = 0
			s.saveInstance(c)
		}
		return
	}
	c := in.Clone()
	s.endActions(c, resultError, fmt.Sprintf("The cluster that node %s was part of was restored from a backup.", n.Name))
	s.offload(c, "")
	s.saveInstance(c)
}

// admit gives the administrator a password, and every right.
func (s *state) admit(admin *User, project *Project) {
	u, p, before := *admin, *project, &User{}
	if id, ok := s.t.projectByName.Get(project.Name); ok {
		had, _ := s.t.projects.Get(id)
		p = *had
		p.Disabled = false
	}
	p.Revision = s.t.meta.Index
	if _, exists := s.t.projects.Get(p.ID); !exists {
		s.closeDefaultGroup(p.ID)
	}
	s.putProject(&p)
	if id, ok := s.t.userByName.Get(admin.Name); ok {
		before, _ = s.t.users.Get(id)
		u = *before
		u.PasswordHash, u.PasswordSet, u.Disabled = admin.PasswordHash, admin.PasswordSet, false
	}
	s.voidTokens(before, &u)
	u.Revision = s.t.meta.Index
	s.putUser(&u)
	role, _ := s.t.roleByName.Get(RoleAdmin)
	s.putAssignment(Assignment{User: u.ID, Project: p.ID, Role: role})
	s.putAssignment(Assignment{User: u.ID, Role: role})
}

func (s *state) confirmRestore(o *ConfirmRestore) ([]string, *Error) {
	old := s.t.meta.Restored
	switch {
	case old == nil:
		return nil, Errorf(Conflict, "This cluster was not restored from a backup")
	case !old.Held():
		return nil, s.t.wording.errorf(Conflict, "The restore is already confirmed")
	}
	r := *old
	r.Confirmed, r.By = max(1, s.t.meta.Time), o.By.User
	s.t.meta.Restored = &r
	return []string{r.From}, nil
}
