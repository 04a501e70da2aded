package cluster

import "slices"

// This file keeps a replica through the move of one of its disks to another pool. The mirror goes on while both
// nodes copy their own file, and the switch gives the replica its new file together with the server.

// ReplicaMove is the part of a DiskMove on the node of its server's replica. It is zero if the replica is not kept.
type ReplicaMove struct {
	Node  NodeID `json:"node"`
	Epoch uint64 `json:"epoch"`           // of the replica
	Place uint64 `json:"place,omitempty"` // of its new file; 0: the target is cluster-wide, so it needs none
	Begun bool   `json:"begun,omitempty"` // a daemon of the node is making that file, and no other may continue

	// Ready means that the new file has every write that the replica has acknowledged.
	Ready bool `json:"ready,omitempty"`
}

// ReplicaCopy returns the new file of the replica.
func (m *DiskMove) ReplicaCopy() ReplicaVolume {
	return ReplicaVolume{ID: m.Volume, Place: m.Run.Replica.Place, SizeGiB: m.SizeGiB, Storage: m.Backend().ref()}
}

// AwaitsReplica reports whether the move must not switch yet, because the replica's node is still copying.
func (m *DiskMove) AwaitsReplica() bool { return m.Run.Replica.Node != "" && !m.Run.Replica.Ready }

// ReportReplicaMove is a report of a replica's node on its part of a DiskMove. With neither Ready nor Error, it
// begins that part, which is refused with Stale the second time. After Ready, the node must commit an Error before
// it acknowledges a write that the new file lacks. The move then goes on, and the replica is built again after it.
type ReportReplicaMove struct {
	ID    string `json:"id"`
	Node  NodeID `json:"node"`
	Ready bool   `json:"ready,omitempty"`
	Error string `json:"error,omitempty"`
}

// Kind implements Op.
func (*ReportReplicaMove) Kind() Kind { return 705 }

func (s volumeState) reportReplicaMove(o *ReportReplicaMove) ([]string, *Error) {
	old, ok := s.t.diskMoves.Get(o.ID)
	if !ok || !old.running() || old.Run.Replica.Node != o.Node || o.Error == "" && old.Run.Replica.Begun != o.Ready {
		return nil, Errorf(Stale, "The node has no replica to copy for disk move %s.", clip(o.ID, maxID))
	}
	m := *old
	if o.Error != "" {
		in, _ := s.t.instances.Get(m.Instance)
		s.event().announceInstance(in, "server.replica_failed", true,
			clip("The replica will be built again after the move of a disk. Cause: "+o.Error, maxText))
		s.leaveReplicaMove(&m)
		s.updateMovedServer(&m, m.State == DiskMoveSwitching)
	} else {
		m.Run.Replica.Begun, m.Run.Replica.Ready = true, o.Ready
	}
	s.putDiskMove(&m)
	return []string{o.ID}, nil
}

// inOrder reports whether the instance has a replica that lacks no write, although it may not be recorded as current.
func (t *tables) inOrder(in *Instance) bool {
	r := in.Replica
	return t.mirrors(in) && r.Whole && r.Round > 0 && !r.Behind && !r.Repair.Pending && !r.Build.Full && !r.Changing && !r.Growing &&
		!t.isDead(r.Node)
}

// beginReplicaMove lets the replica follow a move that begins, if it can. v is the volume that moves, or nil.
func (s volumeState) beginReplicaMove(m *DiskMove, v *Volume) {
	in, ok := s.t.instances.Get(m.Instance)
	if !ok || !s.t.allKnow(CommandSet20) || !s.t.inOrder(in) {
		return
	}
	r := in.Replica
	switch _, copied := r.Copy(m.Volume); {
	case v != nil && !copied:
	case m.Backend().ClusterWide():
		m.Run.Replica = ReplicaMove{Node: r.Node, Epoch: r.Epoch, Ready: true}
	case s.acceptsSpace(r.Node, SpaceIn(m.Backend(), m.SizeGiB)) != nil:
	case v != nil:
		m.Run.Replica = ReplicaMove{Node: r.Node, Epoch: r.Epoch, Place: v.newPlace()}
	default:
		m.Run.Replica = ReplicaMove{Node: r.Node, Epoch: r.Epoch, Place: m.Run.Place + 1}
	}
}

// followsMove reports whether the replica of a move's server can still be kept.
func (t *tables) followsMove(m *DiskMove) bool {
	in, ok := t.instances.Get(m.Instance)
	return ok && m.Run.Replica.Node != "" && t.inOrder(in) && in.Replica.Epoch == m.Run.Replica.Epoch
}

// leaveReplicaMove lets the replica's node remove its new file. The caller stores the move.
func (s volumeState) leaveReplicaMove(m *DiskMove) {
	if r := m.Run.Replica; r.Place != 0 {
		s.instance().leaveCopy(r.Node, m.ReplicaCopy())
	}
	m.Run.Replica = ReplicaMove{}
}

// beforeSwitch is for a live move whose mirrors are about to end. The replica is building until they run again.
func (s volumeState) beforeSwitch(m *DiskMove) {
	old, ok := s.t.instances.Get(m.Instance)
	switch {
	case !ok || !s.t.allKnow(CommandSet20):
	case !s.t.followsMove(m):
		s.updateMovedServer(m, true)
	default:
		in := old.Clone()
		s.instance().setReplica(in, ReplicaBuilding, "a disk is switching to the pool "+m.To.Pool)
		in.Replica.Round++
		s.instance().saveInstance(in)
	}
}

// switchesDisk reports whether the mirrors of an instance may end at any time, or have ended, for the switch of a disk.
func (t *tables) switchesDisk(id InstanceID) bool {
	m, ok := t.movingDisk(id)
	return ok && m.State == DiskMoveSwitching && m.Run.Replica.Node != ""
}

// switchReplica gives the replica the new file of a disk that has just been switched, in the place of its former one.
func (s volumeState) switchReplica(m *DiskMove) {
	old, _ := s.t.instances.Get(m.Instance)
	in, r := old.Clone(), *old.Replica
	r.Volumes = slices.Clone(r.Volumes)
	for i := range r.Volumes {
		r.Volumes[i].Slot = r.SlotOf(i)
	}
	if former, ok := r.Copy(m.Volume); ok {
		s.instance().leaveCopy(r.Node, former)
		r = *r.without(m.Volume)
	}
	if c := m.ReplicaCopy(); c.Place != 0 {
		c.Slot = r.freeSlot()
		r.Volumes = append(r.Volumes, c)
	}
	r.DiskGiB, r.Moves, r.Round, r.Since = in.Resources().DiskGiB, r.Moves+1, r.Round+1, s.t.meta.Time
	r.Restored, in.Replica = !m.Run.Live, &r
	s.instance().saveInstance(in)
}
