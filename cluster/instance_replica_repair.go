package cluster

import "slices"

// ReplicaRepair is what the state knows about the records of an instance's recent writes. After a
// crash, the two copies differ only in the regions that those records mark.
type ReplicaRepair struct {
	// Recorded means that the instance's node keeps a record. It is a hint: the record may be gone.
	Recorded bool `json:"recorded,omitempty"`

	// Pending means that the marked regions have yet to be copied to the replica. The hypervisor does
	// not know them, so its mirrors must not reach the replica until then.
	Pending bool `json:"pending,omitempty"`

	// Former is the epoch in which the replica's files were the instance's disks, before a failover. It is
	// 0 once the instance's node has added the record of that epoch to its own.
	Former uint64 `json:"former,omitempty"`

	// Unstarted means that no guest has been started since the failover, so the instance's node needs no record yet.
	Unstarted bool `json:"unstarted,omitempty"`

	// Origin is the epoch by which the records know a replica that was a third copy; see Replica.Lineage.
	// FormerOrigin is that of the replica that the instance has failed over to.
	Origin       uint64 `json:"origin,omitempty"`
	FormerOrigin uint64 `json:"former_origin,omitempty"`

	// WasThird means that the replica was the third copy before a failover. The instance's node wrote it,
	// and knows where it may differ for as long as its daemon runs.
	WasThird bool `json:"was_third,omitempty"`
}

// RepairStep is a change of a ReplicaRepair.
type RepairStep string

// The steps that an instance's node reports.
const (
	RepairRecorded RepairStep = "recorded" // sets Recorded
	RepairBegun    RepairStep = "begun"    // sets Pending and clears Unstarted, before the guest starts
	RepairMerged   RepairStep = "merged"   // clears Former
	RepairDone     RepairStep = "done"     // clears Pending

	RepairStopped RepairStep = "stopped" // clears Replica.Restored, after the node has recorded a clean stop
)

// reportRepair applies a ReportReplica that has a step. It changes neither the state nor the round.
func (s instanceState) reportRepair(old *Instance, o *ReportReplica) ([]string, *Error) {
	steps := []RepairStep{RepairRecorded, RepairBegun, RepairMerged, RepairDone}
	if s.t.allKnow(CommandSet20) {
		steps = append(steps, RepairStopped)
	}
	if err := oneOf("The step of a repair", o.Repair, steps...); err != nil {
		return nil, err
	}
	r := *old.Replica
	valid := r.State == o.State && r.Round == o.Round && r.State != ReplicaStale
	switch repair := &r.Repair; o.Repair {
	case RepairRecorded:
		repair.Recorded = true
	case RepairBegun:
		valid, repair.Pending, repair.Unstarted = valid && r.Behind, true, false
	case RepairMerged:
		valid, repair.Former = valid && !repair.Unstarted, 0
	case RepairDone:
		valid, repair.Pending = valid && repair.Former == 0, false
	case RepairStopped:
		r.Restored = false
	}
	if !valid {
		return nil, Errorf(Stale, "The repair of the replica of instance %s is at another step", o.ID)
	}
	in := old.Clone()
	in.Replica, in.Revision = &r, s.t.meta.Index
	s.putInstance(in)
	return []string{string(o.ID)}, nil
}

// formerDisks describes the disks of an instance that is about to fail over as its next replica. It
// returns nil if they have to be compared in full instead.
func (s instanceState) formerDisks(in *Instance, promoted *Replica, answers bool) *Replica {
	from, ok := s.t.nodes.Get(in.Node)
	if promoted == nil || !promoted.Repair.Recorded || !promoted.Whole || promoted.Doubt || !ok || from.DeadForGood() || answers ||
		in.judgeReports().Wrong() || s.t.disputed(in) || in.Wanted != WantOn || in.Op.Move.Stopped || s.t.misses(in) != "" || s.t.parted(in) {
		return nil
	}
	r := &Replica{Node: in.Node, Epoch: in.DiskEpoch(), DiskGiB: in.Resources().DiskGiB, State: ReplicaBuilding,
		Since: s.t.meta.Time, Note: "the server has failed over from this node", Whole: true, Round: 2, Behind: true,
		Volumes: slices.Clone(promoted.Volumes), Repair: ReplicaRepair{Pending: true, Former: in.Epoch, FormerOrigin: promoted.Repair.Origin, Unstarted: true}}
	for i, c := range r.Volumes {
		v, ok := s.t.volumes.Get(c.ID)
		if !ok {
			return nil
		}
		r.Volumes[i] = v.copyAt(v.File.Place)
	}
	return r
}

// leaveFailedNode is leaveSource for a failover. Unless former is nil, it becomes the replica.
func (s instanceState) leaveFailedNode(in *Instance, former *Replica, room Resources) {
	m := in.Op.Move
	if former == nil || !s.t.asksReplica(in) || in.Mode.Await != "" {
		s.leaveSource(in, m, room)
		return
	}
	for _, c := range former.Volumes {
		if file, ok := s.t.orphanedFiles.Get(orphanedFileKey(&OrphanedFile{Volume: c.ID, Node: m.From, Place: c.Place})); ok {
			s.volume().dropOrphanedFile(file)
		}
	}
	former.Of, in.Replica = in.Epoch, former
	s.entomb(in, m.From, m.WasEpoch, 0, Resources{})
}

// finishesFailover reports whether the instance is being started after a failover that has made its
// former disks, or its third copy, its replica.
func (i *Instance) finishesFailover() bool {
	op, r := i.Op, i.Replica
	return op != nil && op.Kind == OpEvacuate && op.Step == StepFinishing && r != nil && r.Of == i.Epoch &&
		(r.Node == op.Move.From || r.Repair.WasThird) && r.Round > 0
}

// OnFormerNode reports whether the replica stands for the disks that the instance left on a node, and
// nothing has been written to them since.
func (r *Replica) OnFormerNode() bool { return r.FormerPrimary() || r.Repair.Former != 0 }
