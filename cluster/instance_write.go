package cluster

import "iter"

func nodeKey(n NodeID, i InstanceID) string { return key(string(n), string(i)) }

// putInstance stores an instance. Its ID and time of creation never change.
func (s instanceState) putInstance(in *Instance) {
	s.t.feed.note(s.t.meta.Index, in.ID)
	old, had := s.t.instances.Set(in.ID, in)
	if had {
		s.former.noteInstance(old)
		s.backup().touchRestore(old.Mode.Restore)
	}
	if had && old.Node != in.Node {
		s.t.byNode.Delete(old)
	}
	s.t.byNode.Set(in)
	s.backup().touchBackupsOfInstance(in.ID)
	s.indexInstance(old, in)
	s.network().portsMoved(old, in)
	s.underWay(old, in)
	s.listProtected(old, in)
	s.account(old, in)
	s.enlist(old, in)
	s.quota().accountUser(old, in)
	s.quota().remeter(UsageOfServer, string(in.ID))
}

// underWay keeps the indexes of instances with an operation and of those that no node has built yet, and the record of their moves.
func (s instanceState) underWay(old, in *Instance) {
	if in != nil && (in.Refused() || in.HeldUp()) {
		s.t.refused.Set(string(in.ID), in.ID)
	} else if old != nil && (old.Refused() || old.HeldUp()) {
		s.t.refused.Delete(string(old.ID))
	}
	if in != nil && in.Op != nil {
		s.t.operations.Set(string(in.ID), in.ID)
	} else if old != nil && old.Op != nil {
		s.t.operations.Delete(string(old.ID))
		s.touched = append(s.touched, old.ID) // its replica did not heed its volumes until now
	}
}

// listProtected keeps the index behind View.ProtectedOn.
func (s instanceState) listProtected(old, in *Instance) {
	if old != nil && old.protected() {
		s.t.protected.Delete(nodeKey(old.Node, old.ID))
	}
	if in != nil && in.protected() {
		s.t.protected.Set(nodeKey(in.Node, in.ID), in.ID)
	}
}

func (s instanceState) dropInstance(in *Instance) {
	s.t.feed.note(s.t.meta.Index, in.ID)
	stored, _ := s.t.instances.Delete(in.ID)
	if stored != nil {
		s.backup().touchRestore(stored.Mode.Restore)
		s.indexInstance(stored, nil)
		s.t.byNode.Delete(stored)
	}
	s.backup().touchBackupsOfInstance(in.ID)
	s.underWay(in, nil)
	s.listProtected(in, nil)
	s.account(in, nil)
	s.enlist(in, nil)
	s.quota().accountUser(in, nil)
	s.quota().remeter(UsageOfServer, string(in.ID))
}

// claim is room that is taken on a node.
type claim struct {
	node NodeID
	Resources
}

// claims are the rooms that an instance takes: on its own node, on the other one of a move, and on those of its replica and third copy.
func (i *Instance) claims() (c [4]claim) {
	if i.holdsRoom() {
		c[0] = claim{i.Node, i.Resources()}
	}
	if node, r := i.held(); node != "" {
		c[1] = claim{node, r}
	}
	if i.Replica != nil && !i.Swaps() { // in a swap, its files are those of the move
		c[2] = claim{i.Replica.Node, i.Replica.room()}
	}
	if i.Third != nil {
		c[3] = claim{i.Third.Node, i.Third.room()}
	}
	return c
}

// charged is what an instance takes of quotas. Between two flavors that is the larger of both: it may end with either.
func (i *Instance) charged() Resources {
	r := i.Spec.Size()
	if i.Op != nil && i.Op.Move != nil {
		r = r.most(i.Spec.sizeAs(&i.Op.Move.Was)).most(i.Spec.sizeAs(&i.Op.Move.Flavor))
	}
	return r
}

// account moves what an instance takes from how it was to how it is; nil: not there.
func (s instanceState) account(old, in *Instance) {
	s.mayReleaseHardware(old)
	s.quota().chargeDevices(old, -1)
	s.quota().chargeDevices(in, 1)
	s.reserveCopies(old, -1)
	s.reserveCopies(in, 1)
	var before, after [4]claim
	if old != nil {
		before = old.claims()
	}
	if in != nil {
		after = in.claims()
	}
	if old != nil && in != nil && before == after && old.charged() == in.charged() && old.Project == in.Project {
		return
	}
	if old != nil {
		s.quota().use(old.Project, Usage{Instances: -1, Resources: Resources{}.Sub(old.charged())})
	}
	if in != nil {
		s.quota().use(in.Project, Usage{Instances: 1, Resources: in.charged()})
	}
	for i := range before {
		if before[i].node != "" {
			s.allocate(before[i].node, Resources{}.Sub(before[i].Resources))
		}
		if after[i].node != "" {
			s.allocate(after[i].node, after[i].Resources)
		}
	}
}

// allocate adds to what is promised of a node. A node that promised nothing has no entry.
func (s instanceState) allocate(id NodeID, more Resources) {
	if id == "" {
		return
	}
	s.t.nodeFeed.note(s.t.meta.Index, id)
	r, _ := s.t.allocated.Get(id)
	if r = r.Add(more); r == (Resources{}) {
		s.t.allocated.Delete(id)
		return
	}
	s.t.allocated.Set(id, r)
}

func (s instanceState) putTombstone(t *Tombstone) {
	s.t.feed.note(s.t.meta.Index, t.Instance)
	old, had := s.t.tombstones.Set(nodeKey(t.Node, t.Instance), t)
	if had {
		s.allocate(old.Node, Resources{}.Sub(old.Resources))
	}
	s.allocate(t.Node, t.Resources)
}

func (s instanceState) dropTombstone(t *Tombstone) {
	s.t.feed.note(s.t.meta.Index, t.Instance)
	s.t.tombstones.Delete(nodeKey(t.Node, t.Instance))
	s.unsettledClaims = append(s.unsettledClaims, nodeKey(t.Node, t.Instance))
	s.allocate(t.Node, Resources{}.Sub(t.Resources))
	if in, ok := s.t.instances.Get(t.Instance); ok && in.Mode.Await == t.Node {
		c := in.Clone()
		c.Mode.Await = ""
		s.awaitHeard(c)
		s.saveInstance(c)
	}
	s.volume().releaseVolumes(t.Instance)
}

func deletedKey(in *Instance) string {
	return key(sortable(uint64(in.Times.Terminated)), string(in.ID))
}

func (s instanceState) putDeleted(in *Instance) {
	s.t.deleted.Set(deletedKey(in), in)
	s.t.deletedID.Set(in.ID, deletedKey(in))
	s.t.deletedOf.Set(key(string(in.Project), deletedKey(in)), in.ID)
	s.t.deletedBy.count(in.Project, 1)
}

// dropDeleted removes what is left of an instance that is gone: its record and its actions.
func (s instanceState) dropDeleted(in *Instance) {
	s.t.deleted.Delete(deletedKey(in))
	s.t.deletedID.Delete(in.ID)
	s.t.deletedOf.Delete(key(string(in.Project), deletedKey(in)))
	s.t.deletedBy.count(in.Project, -1)
	for _, a := range s.actionsOf(in.ID) {
		s.t.actions.Delete(a)
	}
}

// actionOrder is also the order of actions in snapshots.
func actionOrder() indexOrder[Action] {
	return indexOrder[Action]{
		prefix: func(a *Action) uint64 { return textPrefix(a.Instance) },
		less: func(a, b *Action) bool {
			return a.Instance < b.Instance || a.Instance == b.Instance && uint64(a.Number) < uint64(b.Number)
		},
	}
}

func (s instanceState) putAction(a *Action) { s.t.actions.Set(a) }

//go:noinline
func (t *tables) instanceActions(id InstanceID) iter.Seq[*Action] {
	return func(yield func(*Action) bool) {
		for a := range t.actions.from(&Action{Instance: id}) {
			if a.Instance != id || !yield(a) {
				return
			}
		}
	}
}

// actionsOf gives the actions of an instance, oldest first.
func (s instanceState) actionsOf(id InstanceID) []*Action { return collect(s.t.instanceActions(id)) }

func migrationKey(m *Migration) string { return sortable(uint64(m.Number)) }

func (s instanceState) putMigration(m *Migration) { s.t.migrations.Set(migrationKey(m), m) }

// forgetDeleted drops the records of instances that are gone for long, and, when there are too many, the oldest of the project that has most: none loses its own for what
// another one deletes. How long they ran is kept.
func (s instanceState) forgetDeleted() {
	now := s.t.meta.Time
	for {
		_, in, ok := s.t.deleted.Min()
		switch {
		case !ok:
			return
		case in.Times.Terminated.Add(DeletedMemory) < now:
		case s.t.deleted.Len() <= maxDeleted:
			return
		default:
			for id := range prefixed(&s.t.deletedOf, string(s.t.deletedBy.most())+sep) {
				in, _ = named(&s.t.deletedID, &s.t.deleted, id)
				break
			}
		}
		s.quota().archiveUsage(in)
		s.dropDeleted(in)
	}
}
