package cluster

// FailOverInstance moves an HA-protected instance from a living node that has lost its shared storage
// to a node that reaches it. The guest starts there only after the old node has killed it. Unless
// the new node takes the instance, nothing changes, so no guest is stopped without a place to go.
type FailOverInstance struct {
	ID          InstanceID  `json:"id"`
	Epoch       uint64      `json:"epoch"`
	Node        NodeID      `json:"node"`
	Explanation Explanation `json:"explanation"`
}

// Kind implements Op.
func (*FailOverInstance) Kind() Kind { return 610 }

// LostStorage returns a backend that an instance's guest uses and its node does not reach, if the
// instance may fail over for that reason.
func (v *View) LostStorage(in *Instance) (VolumeBackend, bool) { return tablesOf(v).lostStorage(in) }

func (t *tables) lostStorage(in *Instance) (VolumeBackend, bool) {
	if t.isDead(in.Node) || in.Op != nil || in.Mode.Restore != "" || in.judgeReports().Wrong() || !t.restartable(in) {
		return VolumeBackend{}, false
	}
	if in.Wanted != WantOn || in.Status.VM != VMActive {
		if in.Status.VM == VMBuilding || !t.allKnow(commandSet17) {
			return VolumeBackend{}, false
		}
		if in.Wanted != WantOn { // It can wait for shared storage, but its own pool may be lost for good.
			return t.failedPool(in)
		}
	}
	n, _ := t.nodes.Get(in.Node)
	for v := range resolved(&t.volumesOf, &t.volumes, string(in.ID)+sep) {
		if a, _ := v.AttachmentTo(in.ID); (a.Boot || a.Shown() == Attached) && !n.ReachesBackend(v.Backend()) {
			return v.Backend(), true
		}
	}
	return VolumeBackend{}, false
}

func (s instanceState) failOverInstance(o *FailOverInstance) ([]string, *Error) {
	old, ok := s.t.instances.Get(o.ID)
	if !ok {
		return nil, missingInstance(o.ID)
	}
	backend, lost := s.t.lostStorage(old)
	if !lost || old.Epoch != o.Epoch {
		return nil, Errorf(Stale, "Instance %s, or its node, was changed in the meantime", o.ID)
	}
	in := old.Clone()
	from, _ := s.t.nodes.Get(in.Node)
	s.event().announceInstance(in, "server.storage_lost", true, s.t.unreachable(from, backend).Message+".")
	s.restartElsewhere(in, By{}, true)
	ids, err := s.placeMove(&PlaceMove{ID: o.ID, Operation: in.Op.ID, Node: o.Node, Explanation: o.Explanation,
		Answers: s.t.allKnow(commandSet17)})
	if err != nil {
		return nil, err
	}
	if in, _ = s.t.instances.Get(o.ID); in.Node != o.Node || in.Mode.Await != from.ID {
		return nil, Errorf(Conflict, "Instance %s cannot fail over to node %.64s", o.ID, o.Node)
	}
	in = in.Clone()
	in.Op.Move.StorageLost = true
	in.awaitLiving(from.ID)
	s.saveInstance(in)
	return ids, nil
}

// ReportGuestKilled is a node's report that it has killed the guest that FailOverInstance took from it.
// A QEMU that waits for lost storage may not exit, so its tombstone can stay for long. The failover
// goes on as after the end of a lease: file locks, or the fence in Ceph, shut out its pending writes.
type ReportGuestKilled struct {
	Node      NodeID      `json:"node"`
	ID        InstanceID  `json:"id"`
	Operation OperationID `json:"operation"`
}

// Kind implements Op.
func (*ReportGuestKilled) Kind() Kind { return 611 }

// AwaitsKill reports whether the instance's failover waits for a node's ReportGuestKilled.
func (i *Instance) AwaitsKill(node NodeID) bool {
	return i.startsElsewhere() && i.Op.Move.StorageLost && i.Op.Move.From == node && i.Mode.Await == node
}

func (s instanceState) reportGuestKilled(o *ReportGuestKilled) ([]string, *Error) {
	old, ok := s.t.instances.Get(o.ID)
	if !ok || !old.AwaitsKill(o.Node) || old.Op.ID != o.Operation {
		return nil, Errorf(Stale, "Instance %s was changed in the meantime", o.ID)
	}
	in := old.Clone()
	in.Mode.Await, in.Status.Note = "", ""
	s.awaitHeard(in)
	s.saveInstance(in)
	return []string{string(o.ID)}, nil
}
