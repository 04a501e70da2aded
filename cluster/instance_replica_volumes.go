package cluster

import (
	"fmt"
	"iter"
	"slices"
)

// ReplicaVolume is a replica's copy of a volume's file. It is stored where the file would be on
// that node, and becomes the volume's file when the instance fails over to the replica.
type ReplicaVolume struct {
	ID      VolumeID `json:"id"`
	Place   uint64   `json:"place"` // on the replica's node; see VolumePlace
	SizeGiB int64    `json:"size_gib"`
	Slot    int      `json:"slot,omitempty"` // see Replica.SlotOf
	New     bool     `json:"new,omitempty"`  // it was added under the running guest, and is being filled

	// Copied means that the second copy of a New volume is on the replica's node, and lacks only what the guest has written.
	Copied bool `json:"copied,omitempty"`

	Storage PoolRef `json:"storage,omitempty"` // as VolumeTraits.Storage
}

// Copy finds the copy that a replica has of a volume. A nil replica has none.
func (r *Replica) Copy(id VolumeID) (ReplicaVolume, bool) {
	if r != nil {
		if i := slices.IndexFunc(r.Volumes, func(c ReplicaVolume) bool { return c.ID == id }); i >= 0 {
			return r.Volumes[i], true
		}
	}
	return ReplicaVolume{}, false
}

// AsksCopy reports whether the volume requests a replica of the instance that it is attached to. A
// volume on a cluster-wide backend never does.
func (v *Volume) AsksCopy() bool {
	return v.Metadata[KeyReplicas] == twoReplicas && !v.Backend().ClusterWide()
}

// Uncopied returns why this kind of volume can never be replicated, or "". See View.Unreplicable.
func (v *Volume) Uncopied() string {
	if v.Traits.Multiattach {
		return "is a multiattach volume"
	}
	return ""
}

// Unreplicable returns why this kind of volume cannot be replicated in this cluster, or "" if it can.
func (v *View) Unreplicable(vol *Volume) string { return tablesOf(v).unreplicable(vol) }

func (t *tables) unreplicable(v *Volume) string {
	if (v.Traits.Encrypted || len(v.Secret) > 0) && !t.allKnow(commandSet15) {
		return "is encrypted, and its replica would not be"
	}
	return v.Uncopied()
}

// volumeAsks tells whether an instance has a volume that asks for a copy.
func (t *tables) volumeAsks(id InstanceID) bool {
	for range prefixed(&t.asking, string(id)+sep) {
		return true
	}
	return false
}

// local yields the volumes of an instance that are on one node, in the order in which they were attached.
func (t *tables) local(id InstanceID) iter.Seq[*Volume] {
	return func(yield func(*Volume) bool) {
		for v := range resolved(&t.volumesOf, &t.volumes, string(id)+sep) {
			if !v.Backend().ClusterWide() && !yield(v) {
				return
			}
		}
	}
}

func (t *tables) hasLocal(id InstanceID) bool {
	for range t.local(id) {
		return true
	}
	return false
}

// copyable tells whether a volume is its instance's for good, and nothing but its guest has to do with the file.
func (t *tables) copyable(v *Volume, in *Instance) bool {
	a, ok := v.AttachmentTo(in.ID)
	stays := v.File.Next.Node == "" || in.Swaps() && in.takesAlong(v)
	return ok && a.State == Attached && v.File.Node == in.Node && stays && v.File.Old == 0 && t.mirrorable(v)
}

// barred tells whether an instance can have no replica as long as it has the volumes that it has.
func (t *tables) barred(in *Instance) bool {
	for v := range t.local(in.ID) {
		if t.unreplicable(v) != "" {
			return true
		}
	}
	return false
}

// uncopiedVolume says which of an instance's volumes keeps its replica from being begun, and why; "": none does. In a cluster with older nodes volumes do not matter.
func (t *tables) uncopiedVolume(in *Instance) string {
	if t.movesDisks(in.ID) {
		return "its disks are being moved to another pool"
	}
	if v := t.lostVolumeOf(in); v != nil {
		return fmt.Sprintf("its volume %s is lost, and waits for `kilonova volume recover`", v.ID)
	}
	for v := range t.local(in.ID) {
		why := t.unreplicable(v)
		if why == "" && (!t.copyable(v, in) || !in.copyCounts() && t.hypervisorReads(v)) {
			why = "is being attached, detached, changed or copied"
		}
		if why != "" {
			return fmt.Sprintf("its volume %s %s", v.ID, why)
		}
	}
	return ""
}

// misses says in what a replica differs from the volumes that its instance has now; "": in nothing.
func (t *tables) misses(in *Instance) string {
	n := 0
	for v := range t.local(in.ID) {
		if v.AwaitsCopy() || in.rests() && t.partedFrom(v, in) {
			continue
		}
		c, ok := in.Replica.Copy(v.ID)
		v = in.Replica.asMirrored(v)
		switch n++; {
		case !ok:
			return fmt.Sprintf("the replica does not include volume %s", v.ID)
		case c.SizeGiB != v.File.SizeGiB, c.Storage != v.Traits.Storage, t.unreplicable(v) != "", !t.copyable(v, in):
			return fmt.Sprintf("volume %s is being detached, changed or copied", v.ID)
		}
	}
	if n < len(in.Replica.Volumes) {
		return "a volume was detached"
	}
	return ""
}

// ReplicaMisses describes the volumes that the instance's replica lacks because an earlier build
// created it, or returns "". Later changes of the volumes are handled when they are made.
func (v *View) ReplicaMisses(in *Instance) string {
	if !in.copyCounts() || in.Op != nil || len(in.Replica.Volumes) > 0 || in.Replica.Changing {
		return ""
	}
	return tablesOf(v).misses(in)
}

// OldCopies returns the node with the most data in outdated copies of the instance's volumes, and
// the space that they use, which a new replica there may reuse. The node is "" if there are no such
// copies.
func (v *View) OldCopies(in *Instance) (most NodeID, gib int64) {
	for vol := range tablesOf(v).local(in.ID) {
		if node := vol.File.Copy.Node; node != "" {
			if taken := takenBy(tablesOf(v).oldCopiesOn(in.ID, node)); taken > gib {
				most, gib = node, taken
			}
		}
	}
	return most, gib
}

// placeCopies gives the volumes of an instance places for their copies on the node of its replica.
func (s instanceState) placeCopies(in *Instance) []ReplicaVolume {
	var all []ReplicaVolume
	for _, v := range s.volume().volumesOf(in.ID) {
		if !v.Backend().ClusterWide() {
			all = append(all, s.placeCopy(v))
		}
	}
	return all
}

// placeCopy gives a volume a place for a new copy.
func (s instanceState) placeCopy(old *Volume) ReplicaVolume {
	v := old.Clone()
	c := v.copyAt(v.newPlace())
	v.Revision = s.t.meta.Index
	s.volume().putVolume(v)
	return c
}

// leaveCopy lets a node remove the copy of a volume that no replica has any more. A node that is gone has nothing.
func (s instanceState) leaveCopy(node NodeID, c ReplicaVolume) {
	if s.node().hasNode(node) {
		s.volume().putOrphanedFile(&OrphanedFile{Volume: c.ID, Node: node, Place: c.Place, SizeGiB: c.SizeGiB, Storage: c.Storage, Created: s.t.meta.Time})
	}
}

// partWith has the current replica of an instance that is off be without a volume that is being taken off, and be current all the same: nothing is written to its other disks meanwhile. The copy is the
// volume's own if that wants one, else it is left over. It is never all that there is; see bereft.
func (s instanceState) partWith(in *Instance, id VolumeID) {
	s.volume().handOver(in, id)
	c, copied := in.CurrentReplica().Copy(id)
	if !copied {
		return
	}
	in.Replica = in.Replica.without(id)
	s.leaveCopy(in.Replica.Node, c)
}

// partedFrom tells whether the replica of an instance has let go of a volume that is still being taken off; see partWith.
func (t *tables) partedFrom(v *Volume, in *Instance) bool {
	a, _ := v.AttachmentTo(in.ID)
	_, copied := in.Replica.Copy(v.ID)
	return a != nil && a.State == Detaching && !copied
}

func (t *tables) parted(in *Instance) bool {
	for v := range t.local(in.ID) {
		if t.partedFrom(v, in) {
			return true
		}
	}
	return false
}

func (r *Replica) without(id VolumeID) *Replica {
	rest := *r
	rest.Volumes = slices.DeleteFunc(slices.Clone(r.Volumes), func(one ReplicaVolume) bool { return one.ID == id })
	return &rest
}

// landCopies has the volumes of an instance be the copies that its replica has of them. The caller knows that it is current, and that the instance goes on from
// it or nowhere. A copy of what is not the instance's any more is left over, and so are the former files.
func (s instanceState) landCopies(in *Instance, r *Replica) {
	for _, c := range r.Volumes {
		old, ok := s.t.volumes.Get(c.ID)
		if ok {
			_, ok = old.AttachmentTo(in.ID)
		}
		if !ok {
			s.leaveCopy(r.Node, c)
			continue
		}
		for _, left := range collect(prefixed(&s.t.orphanedFiles, key(string(r.Node), string(c.ID), ""))) { // a move that comes back never goes on from an older file
			former := *left
			former.Whole = false
			s.volume().putOrphanedFile(&former)
		}
		v := old.Clone()
		s.volume().recallVolume(v)
		was := v.File.At()
		s.volume().setFile(v, VolumePlace{r.Node, c.Place}, c.SizeGiB, fromGoodCopy)
		v.File.Progress, v.Fault = 0, ""
		v.Generation++
		s.volume().leaveFile(v, was)
		if v.Status == VolumeErrorExtending { // what it did not get there it is not to wait for here, nor is its instance
			s.t.forgetExtension(v)
			v.Status = v.flow()
		}
		v.proceed()
		s.volume().saveVolume(v)
	}
}

// keepCopied has the volumes of an instance whose node is given up, or being removed, be the copies in its current replica: they may be all that is left of them,
// whatever becomes of the instance.
func (s instanceState) keepCopied(in *Instance) {
	if in.CurrentThird() != nil && s.t.isDead(in.Replica.Node) {
		s.promoteThird(in, "its node is down")
	}
	r := in.CurrentReplica()
	if r == nil || len(r.Volumes) == 0 {
		return
	}
	s.landCopies(in, r)
	rest := *r
	rest.Volumes = nil
	in.Replica = &rest
}

// VolumeOutlives reports whether a volume survives the forced removal of its node, because it has
// its own current copy or is in the current replica of its instance.
func (v *View) VolumeOutlives(vol *Volume) bool {
	return vol.File.Copy.Serves() && !tablesOf(v).outOfReach(vol.File.Copy.Node, vol) || slices.ContainsFunc(vol.Attachments, func(a Attachment) bool {
		in, ok := v.Instance(a.Instance)
		if ok {
			_, ok = in.CurrentReplica().Copy(vol.ID)
		}
		return ok
	})
}

// promoted refuses what would be done to a volume on its node when the instance that has it is about to go on from the replica. The guest may still run there, if
// somebody's word that the node is dead is wrong, and would write on without its mirror.
func (t *tables) promoted(v *Volume) *Error {
	for i := range v.Attachments {
		in, ok := t.instances.Get(v.Attachments[i].Instance)
		if !ok {
			continue
		}
		if _, copied := in.CurrentReplica().Copy(v.ID); !copied && (!in.judgeReports().Wrong() || !in.HasOtherCopy() || v.Backend().ClusterWide()) {
			continue
		}
		if in.givenUp() || t.doubted(in) != "" {
			return invalidVolume("Volume %s is on its way to another node, with instance %s.", v.ID, in.ID)
		}
		if err := t.bereft(in, v); err != nil {
			return err
		}
	}
	return nil
}

// bereft refuses what would make the current replica of an instance stale by one of its volumes, or of those that it is to have, while that may be all that is left of them and of its own disks: its node is
// dead, or was silent when the cluster was recovered.
func (t *tables) bereft(in *Instance, v *Volume) *Error {
	if in.judgeReports().Wrong() && in.HasOtherCopy() {
		return invalidVolume("Volume %s cannot be changed, attached or detached now: a disk of instance %s is damaged.", v.ID, in.ID)
	}
	if pool, failed := t.failedPool(in); failed && in.CurrentReplica() != nil {
		return invalidVolume("Volume %s cannot be changed, attached or detached now: the host of instance %s cannot use the pool %s, and "+
			"its replica may be the last copy. Wait for the failover", v.ID, in.ID, pool.name).
			WithHint(", or run `kilonova server recover %s`.", in.ID).WithRemedy(RemedyRecoverServer, string(in.ID))
	}
	if in.Node == "" || in.CurrentReplica() == nil || !t.isDead(in.Node) && t.doubted(in) == "" {
		return nil
	}
	return invalidVolume(
		"Volume %s cannot be changed, attached or detached now: the host of instance %s is "+
			"down, and its replica may be the last copy.", v.ID, in.ID)
}

// promotedOriginal is promoted for the volume that another volume, or a snapshot, is a copy of.
func (t *tables) promotedOriginal(id VolumeID) *Error {
	if v, ok := t.volumes.Get(id); ok {
		return t.promoted(v)
	}
	return nil
}

// touch notes the instances that have a volume, if something could make their replicas stale; see ageTouched.
func (s instanceState) touch(v *Volume) {
	for i := range v.Attachments {
		id := v.Attachments[i].Instance
		if last := len(s.touched) - 1; last >= 0 && s.touched[last] == id { // one command says something of many volumes of one instance
			continue
		}
		if in, ok := s.t.instances.Get(id); ok && in.copyCounts() {
			s.touched = append(s.touched, id)
		}
	}
}

// touchOriginal is touch for the volume that another volume, or a snapshot, is a copy of.
func (s instanceState) touchOriginal(id VolumeID) {
	if v, ok := s.t.volumes.Get(id); ok {
		s.touch(v)
	}
}

// ageTouched makes the replicas stale that lack something by what a command did to volumes, also where it did nothing to their instances. One that an instance is
// being started from has what the instance had, whatever becomes of the volumes on the node that is given up.
func (s instanceState) ageTouched() {
	for len(s.touched) > 0 { // a change may touch more
		last := len(s.touched) - 1
		old, ok := s.t.instances.Get(s.touched[last])
		s.touched = s.touched[:last]
		if !ok || !old.copyCounts() || old.Op != nil && !s.t.mirrorsDuringOp(old) || old.Node == "" {
			continue
		}
		why := s.t.misses(old)
		if old.Replica.Changing && !s.t.asksReplica(old) {
			why = "the volume that asked for the replica was detached"
		}
		if why == "" {
			continue
		}
		if in := old.Clone(); s.growReplica(in) {
			s.saveInstance(in)
		} else if !s.followVolumes(old, why) {
			s.setReplica(in, ReplicaStale, why)
			s.saveInstance(in)
		}
	}
}
