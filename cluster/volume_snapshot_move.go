package cluster

import "iter"

// MoveSnapshot has a local snapshot copied to another node. One command then makes the copy the
// snapshot's file, and the original an orphaned file. Conflict if the snapshot cannot move now, and
// NoRoom if the node does not take it.
//
// A snapshot needs no place numbers, because its data never changes. Its orphaned files have its ID
// in the place of a volume's, and it does not move to a node that still has one of them.
type MoveSnapshot struct {
	ID   SnapshotID `json:"id"`
	Node NodeID     `json:"node"`
}

// Kind implements Op.
func (*MoveSnapshot) Kind() Kind { return 421 }

// Movable reports whether the snapshot has a complete file on one node, and is not being deleted or
// restored.
func (n *VolumeSnapshot) Movable() bool {
	return !n.Backend().ClusterWide() && n.File.Node != "" && n.File.Format != "" && !n.File.Remove && n.File.RevertPlace == 0
}

// SnapshotsComing yields the snapshots that are being moved to a node, by ID.
func (v *View) SnapshotsComing(id NodeID) iter.Seq[*VolumeSnapshot] {
	return resolved(&tablesOf(v).snapshotsTo, &tablesOf(v).snapshots, string(id)+sep)
}

// SnapshotMayCome reports whether the node that a snapshot is moving to may copy it now: nothing
// needs the file where it is.
func (v *View) SnapshotMayCome(n *VolumeSnapshot) bool { return tablesOf(v).snapshotMayCome(n) }

func (t *tables) snapshotMayCome(n *VolumeSnapshot) bool {
	return n.File.Next != "" && n.Movable() && !t.isCopied("", n.ID) && !t.backingUp(n.Volume, n.ID)
}

// SnapshotAwaitsVolume reports whether a snapshot's volume is on the same node, and leaves it in a
// drain, by itself or with its instance.
func (v *View) SnapshotAwaitsVolume(n *VolumeSnapshot) bool {
	vol, ok := v.Volume(n.Volume)
	return ok && !vol.Backend().ClusterWide() && vol.File.Node == n.File.Node && (vol.Leaves() || len(vol.Attachments) > 0)
}

// SnapshotHome returns the node of a snapshot's local volume, if that is another live node, or "".
func (v *View) SnapshotHome(n *VolumeSnapshot) NodeID {
	vol, ok := v.Volume(n.Volume)
	if !ok || vol.Backend().ClusterWide() || vol.Home() == n.File.Node || v.DeclaredDead(vol.Home()) {
		return ""
	}
	return vol.Home()
}

// SnapshotAsVolume returns a volume that asks of placement what the snapshot does.
func (v *View) SnapshotAsVolume(n *VolumeSnapshot) *Volume {
	vol, _ := lookup(&tablesOf(v).volumes, n.Volume)
	return &Volume{ID: VolumeID(n.ID), SizeGiB: n.ChargedGiB(), Traits: VolumeTraits{Zone: vol.Traits.Zone, Storage: n.File.Storage},
		File: VolumeFile{Node: n.File.Node, Next: VolumePlace{Node: n.File.Next}}}
}

func (s volumeState) moveSnapshot(o *MoveSnapshot) ([]string, *Error) {
	old, ok := s.t.snapshots.Get(o.ID)
	switch {
	case !ok:
		return nil, missingSnapshot(o.ID)
	case !old.Movable():
		return nil, Errorf(Conflict, "Snapshot %s is %s, and has no complete file on a single node", o.ID, old.Status)
	case o.Node == old.File.Node || o.Node == old.File.Next:
		return []string{string(o.ID)}, nil
	case s.t.isDead(old.File.Node):
		return nil, Errorf(Conflict, "Snapshot %s is on node %s, which is dead", o.ID, s.t.hostInText(old.File.Node))
	case s.t.crowded(o.Node, VolumeID(o.ID)):
		return nil, Errorf(NoRoom, "The node %s has not deleted an earlier copy of snapshot %s yet", s.t.hostInText(o.Node), o.ID)
	}
	if err := s.acceptsSpace(o.Node, old.space()); err != nil {
		return nil, err
	}
	n := old.Clone()
	s.recallSnapshot(n)
	n.File.Next = o.Node
	n.Generation++
	s.saveSnapshot(n)
	return []string{string(o.ID)}, nil
}

// recallSnapshot cancels the move of a snapshot that is being changed, if there is one.
func (s volumeState) recallSnapshot(n *VolumeSnapshot) {
	if n.File.Next != "" {
		s.orphanSnapshotFile(n, n.File.Next)
		n.File.Next = ""
		n.Generation++
	}
}

// orphanSnapshotFile permits a node to remove what it has of a local snapshot.
func (s volumeState) orphanSnapshotFile(n *VolumeSnapshot, node NodeID) {
	s.orphanFile(&Volume{ID: VolumeID(n.ID), SizeGiB: n.ChargedGiB()}, VolumePlace{Node: node}, n.Backend())
}

// snapshotMoveReported handles the report of the node that a snapshot is moving to. A report of an
// earlier generation may be about a copy that has been deleted since.
func (s volumeState) snapshotMoveReported(old *VolumeSnapshot, r *SnapshotReport) {
	n := old.Clone()
	switch {
	case r.Generation != old.Generation:
		return
	case r.Error != "":
		n.Fault = clip("The snapshot could not be moved to another node, and stays where it is: "+r.Error, maxText)
		s.recallSnapshot(n)
	case r.Came && s.t.snapshotMayCome(old):
		s.orphanSnapshotFile(n, n.File.Node)
		n.File.Node, n.File.Next, n.Fault = n.File.Next, "", ""
		n.Generation++
	default:
		return
	}
	s.saveSnapshot(n)
}

// settleSnapshotMove cancels the move of a snapshot that is being deleted or was lost.
func (s volumeState) settleSnapshotMove(n *VolumeSnapshot) {
	if n.File.Remove || n.File.Node == "" {
		s.recallSnapshot(n)
	}
}

// recallSnapshotsFrom cancels the moves to a node that is being removed.
func (s volumeState) recallSnapshotsFrom(node NodeID) {
	for _, old := range collect(resolved(&s.t.snapshotsTo, &s.t.snapshots, string(node)+sep)) {
		n := old.Clone()
		s.recallSnapshot(n)
		s.saveSnapshot(n)
	}
}

// snapshotPlaces checks that no node may remove the file of a snapshot, or the copy that it awaits.
func (c *verifier) snapshotPlaces(n *VolumeSnapshot) {
	t := tablesOf(c.v)
	if _, ok := t.nodes.Get(n.File.Next); n.File.Next != "" && (!ok || n.File.Next == n.File.Node || n.File.Remove || n.File.Format == "") {
		c.fail("snapshot %s has the invalid move %+v", n.ID, n.File)
	}
	if t.crowded(n.File.Node, VolumeID(n.ID)) || t.crowded(n.File.Next, VolumeID(n.ID)) {
		c.fail("the file of snapshot %s at %+v may be removed", n.ID, n.File)
	}
}
