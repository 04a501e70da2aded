package cluster

import "slices"

func (s instanceState) placeReplica(o *PlaceReplica) ([]string, *Error) {
	in, ok := s.t.instances.Get(o.ID)
	if !ok {
		return nil, missingInstance(o.ID)
	}
	was := uint64(0)
	if in.Replica != nil {
		was = in.Replica.Epoch
	}
	if in.Epoch != o.Epoch || was != o.Was {
		return nil, Errorf(Stale, "Instance %s was changed in the meantime", o.ID)
	}
	in = in.Clone()
	if o.Node == "" {
		if !s.t.spareReplica(in) {
			return nil, Errorf(Stale, "The replica of instance %s is still needed", o.ID)
		}
		s.dropReplica(in)
		s.saveInstance(in)
		return []string{string(o.ID)}, nil
	}
	if !s.t.mayPlaceReplica(in) {
		return nil, Errorf(Stale, "Instance %s is not waiting for a replica to be placed", o.ID)
	}
	if o.Node == in.Node {
		return nil, Errorf(Invalid,
			"The replica of instance %s cannot be on the same node as the instance", o.ID)
	}
	if in.Third != nil && in.Third.Node == o.Node { // Both are stale, and the new replica reuses the files there.
		in.Replica, in.Third = in.Third, in.Replica
	}
	room, old := s.t.newReplica(in).Space(), s.t.oldCopiesOn(in.ID, o.Node)
	replaces := in.Replica != nil && in.Replica.Node == o.Node && s.t.allKnow(commandSet15)
	if replaces {
		room = room.Beyond(in.Replica.Space())
	}
	if len(old) > 0 && s.volume().acceptsSpace(o.Node, room) != nil { // it has room for the replica in place of those
		room = room.Beyond(spaceOf(old))
	} else {
		old = nil
	}
	if err := firstOf(s.volume().acceptsSpace(o.Node, room), checkText("The note", o.Note)); err != nil { // the replica before holds its room until it is gone
		return nil, err
	}
	if replaces {
		s.releaseReplica(in)
	}
	s.dropReplica(in)
	s.volume().replaceCopies(old, o.Node)
	in.Replica = &Replica{Node: o.Node, Epoch: in.newEpoch(), Of: in.Epoch, DiskGiB: in.Resources().DiskGiB,
		State: ReplicaBuilding, Since: s.t.meta.Time, Note: o.Note, Whole: o.Whole, Volumes: s.placeCopies(in), Round: 1}
	in.Replica.Build.Full = s.t.allKnow(commandSet16)
	s.saveInstance(in)
	return []string{string(o.ID)}, nil
}

// dropReplica lets the replica's node remove it.
func (s instanceState) dropReplica(in *Instance) {
	r := in.Replica
	if r == nil {
		return
	}
	in.Replica = nil
	// A node acts on a tombstone's epoch only once. After a swap, the node has had one for r.Epoch.
	through, keep := max(r.Epoch, r.Of), uint64(0)
	t, pending := s.t.tombstones.Get(nodeKey(r.Node, in.ID))
	if pending {
		through, keep = max(through, t.Epoch), t.Keep
		if keep == r.Epoch {
			if keep = 0; through == t.Epoch && !in.usesNode(r.Node) { // A new epoch would cover the guest too.
				through = in.newEpoch()
			}
		}
	}
	s.entomb(in, r.Node, through, keep, Resources{DiskGiB: r.DiskGiB})
	if pending && r.OnFormerNode() && s.t.allKnow(commandSet15) { // A Ceph fence waits for tombstones from before it.
		merged, _ := s.t.tombstones.Get(nodeKey(r.Node, in.ID))
		older := *merged
		older.Created = t.Created
		s.putTombstone(&older)
	}
	for _, c := range r.Volumes {
		s.leaveCopy(r.Node, c)
	}
}

func (s instanceState) reportReplica(o *ReportReplica) ([]string, *Error) {
	old, ok := s.t.instances.Get(o.ID)
	if !ok {
		return nil, missingInstance(o.ID)
	}
	if err := firstOf(oneOf("The state of a replica", o.State, ReplicaCurrent, ReplicaStale, ReplicaBuilding), checkText("The note", o.Note)); err != nil {
		return nil, err
	}
	r := old.Replica
	switch {
	case old.Node != o.Node || old.Epoch != o.Epoch || r == nil || r.Epoch != o.Replica || r.Of != old.Epoch:
		return nil, Errorf(Stale, "Instance %s, or its replica, was changed in the meantime", o.ID)
	case old.givenUp(), old.Wanted == WantDeleted:
		return nil, Errorf(Stale, "Instance %s no longer belongs to this node", o.ID)
	case o.Repair != "" && s.t.allKnow(commandSet16):
		return s.reportRepair(old, o)
	case o.State == ReplicaCurrent && r.Repair.Pending:
		return nil, Errorf(Stale, "The replica of instance %s has not been repaired yet", o.ID)
	case r.State == o.State && (o.State != ReplicaBuilding || o.Round+1 == r.Round):
		return []string{string(o.ID)}, nil
	case o.State == ReplicaCurrent && (r.State != ReplicaBuilding || !s.t.mirrors(old)):
		return nil, Errorf(Stale, "The replica of instance %s is stale", o.ID)
	case o.State == ReplicaCurrent && (o.Changes != r.Changes || s.t.awaitsVolume(old)):
		return nil, Errorf(Stale, "The volumes of instance %s are being changed", o.ID)
	case o.State == ReplicaBuilding && (r.State == ReplicaStale || r.Round == 0), o.State != ReplicaStale && o.Round != r.Round:
		return nil, Errorf(Stale,
			"The replica of instance %s has been replaced or is being resynchronized", o.ID)
	}
	in := old.Clone()
	if r.State == ReplicaBuilding && o.State == ReplicaStale && in.Status.Task == TaskNone && s.t.allKnow(CommandSet20) { // A restart is no failure.
		s.failBuild(in, o.Note)
	}
	s.setReplica(in, o.State, o.Note)
	if o.State == ReplicaBuilding {
		in.Replica.Round++
		in.Replica.Build.Progress.BytesPerSecond = 0
		in.Replica.Behind = r.Behind || !o.InOrder && s.t.allKnow(commandSet16)
	}
	s.saveInstance(in)
	return []string{string(o.ID)}, nil
}

func (s instanceState) setReplica(in *Instance, to ReplicaState, note string) {
	r := *in.Replica
	if to == ReplicaCurrent {
		in.dropCopies(unpinned)
	} else if r.State == ReplicaCurrent {
		s.keepReplica(in, &r, note)
	}
	r.State, r.Since, r.Note = to, s.t.meta.Time, clip(note, maxText)
	r.Restored = false
	if to != ReplicaBuilding {
		r.endChanges()
		r.Behind = false
		r.Build, r.Growing = ReplicaBuild{}, false
	}
	in.Replica = &r
}

// ageReplica makes a replica stale in the entry in which something begins that the disk goes through without it. What becomes of volumes: see ageTouched.
func (s instanceState) ageReplica(in *Instance) {
	r := in.Replica
	if r == nil || r.State == ReplicaStale {
		return
	}
	switch {
	case in.Op != nil && in.Op.Kind != OpEvacuate && !s.t.mirrorsDuringOp(in):
		s.setReplica(in, ReplicaStale, "a "+string(in.Op.Kind)+" began")
	case in.Op != nil && in.Op.Kind == OpEvacuate && r.State == ReplicaBuilding && len(r.Volumes) > 0 && !in.finishesFailover(): // nothing keeps its volumes as they are meanwhile; see promoted
		s.setReplica(in, ReplicaStale, "the server's node was declared dead before the replica was in sync")
	case in.Wanted == WantSaved && (r.State != ReplicaCurrent || !s.t.allKnow(commandSet15)):
		s.setReplica(in, ReplicaStale, "the guest's saved memory is only on its node")
	case r.Repair.Unstarted && (in.Wanted != WantOn || !in.finishesFailover()):
		s.setReplica(in, ReplicaStale, "the server was not started after its failover")
	case r.State == ReplicaBuilding && in.withoutWait().Op == nil && s.t.lostVolumeOf(in) != nil:
		s.setReplica(in, ReplicaStale, "a volume of the server is lost")
	case r.Of != in.Epoch:
		s.setReplica(in, ReplicaStale, "the server's disks were replaced")
	case s.t.stopsWhileChanging(in):
		s.setReplica(in, ReplicaStale, "the server was stopped while its volumes were being changed")
	case in.Op == nil && !in.rests() && !r.Changing && s.t.parted(in):
		s.setReplica(in, ReplicaStale, "the guest was started before a volume was detached")
	}
}

// promotes gives the replica that an evacuation to the node goes on from; nil: what is there is built anew. An instance that has
// one goes nowhere else, unless an operator names another node.
func (s instanceState) promotes(in *Instance, node NodeID) (*Replica, *Error) {
	r, m := in.CurrentReplica(), in.Op.Move
	if in.Op.Kind != OpEvacuate || r == nil {
		return nil, nil
	}
	if t, pending := s.t.tombstones.Get(nodeKey(r.Node, in.ID)); pending && t.Epoch >= r.Epoch && t.Keep != r.Epoch {
		return nil, nil
	}
	if why := s.t.doubted(in); why != "" {
		return nil, Errorf(Stale, "Instance %s cannot fail over yet: %s", in.ID, why)
	}
	if r.Node == node {
		return r, nil
	}
	if m.Host == "" {
		return nil, Errorf(Invalid, "Instance %s must be evacuated to the node that holds its replica", in.ID)
	}
	return nil, nil
}

// withdrawReplicas forgets the replicas on a node that is removed. What the cluster was about to start from one stays where it is, or is lost: built anew it would be empty,
// and nobody asked for that.
func (s instanceState) withdrawReplicas(node NodeID) {
	s.withdrawThirds(node)
	for _, old := range slices.Collect(values(&s.t.instances)) {
		if old.Replica != nil && old.Replica.Node == node {
			in := old.Clone()
			in.Replica = nil
			if in.givenUp() && in.Op.Move.Auto && s.t.tied(in) != "" {
				s.failOperation(in, "The node that held the instance's replica was removed from the cluster.")
			}
			s.saveInstance(in)
		}
	}
}
