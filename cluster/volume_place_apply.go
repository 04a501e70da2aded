package cluster

import "time"

// MoveVolume moves the file of a detached local volume to another node, for an administrator or for
// a drain. Repeating it during the move changes nothing. It is refused with Invalid if the volume
// is attached or busy, Conflict if it is not stored on a single node or that node is dead, and
// NoRoom if the destination cannot take it.
type MoveVolume struct {
	ID   VolumeID `json:"id"`
	Node NodeID   `json:"node"`
}

// Kind implements Op.
func (*MoveVolume) Kind() Kind { return 116 }

func (s volumeState) moveVolume(o *MoveVolume) ([]string, *Error) {
	old, ok := s.t.volumes.Get(o.ID)
	switch {
	case !ok:
		return nil, missingVolume(o.ID)
	case old.Backend().ClusterWide() || old.File.Node == "":
		return nil, Errorf(Conflict, "Volume %s is not stored on a single node", o.ID)
	case !old.free() || len(old.Attachments) > 0 || !s.t.atRest(old):
		return nil, invalidVolume(
			"Volume %s must be available and not being copied to move to another node; its status is %s.",
			o.ID, old.Status)
	}
	v := old.Clone()
	err := s.instance().accepts(o.Node, Resources{})
	if err == nil {
		err = s.directVolume(v, o.Node)
	}
	if err != nil {
		return nil, err
	}
	if v.File != old.File {
		s.saveVolume(v)
	}
	return []string{string(v.ID)}, nil
}

// directVolume has the file of a volume go to a node, or stay if it is there. v is being changed; nothing is when it is refused.
func (s volumeState) directVolume(v *Volume, to NodeID) *Error {
	switch {
	case v.Backend().ClusterWide() || v.File.Node == "" || v.Home() == to:
		return nil
	case v.File.Node == to:
		s.recallVolume(v)
		return nil
	case v.File.Copy.Node == to && s.t.mayExchange(v):
		s.recallVolume(v)
		s.exchange(v)
		return nil
	}
	if err := s.mayMove(v, to); err != nil {
		return err
	}
	s.recallVolume(v)
	v.File.Progress = 0
	if v.File.SizeGiB == 0 && !v.Source.Copies() { // it can be made there as well
		was := v.File.At()
		s.setFile(v, VolumePlace{to, v.newPlace()}, 0, fromSameData)
		v.Generation++
		s.leaveFile(v, was)
		return nil
	}
	v.Generation++
	if c := &v.File.Copy; c.Node == to && c.Serves() && c.SizeGiB == v.File.SizeGiB { // the file is being read where it is: the node, which has it all, says so when that is over
		s.leaveNextCopy(v)
		v.File.Next, v.File.Copy, v.File.Whole = c.At(), VolumeCopy{}, true
		return nil
	}
	s.leaveCopiesOn(v, to)
	s.makeWay(v, to)
	v.File.Next = VolumePlace{to, v.newPlace()}
	return nil
}

// mayMove tells why the file of a volume cannot go to a node; nil: it can.
func (s volumeState) mayMove(v *Volume, to NodeID) *Error {
	from, _ := s.t.nodes.Get(v.File.Node)
	n, ok := s.t.nodes.Get(to)
	switch {
	case !ok:
		return Errorf(NoRoom, "The node %.64s is not in the cluster", to)
	case len(v.Attachments) > 1:
		return Errorf(Conflict,
			"Volume %s cannot leave node %s while it is attached to several instances", v.ID, s.t.hostInText(from.ID))
	case s.t.isDead(v.File.Node):
		return Errorf(Conflict, "Volume %s is on node %s, which is dead", v.ID, s.t.hostInText(from.ID))
	case s.t.swapsTo(v, to): // The replica's copy becomes the file, which needs neither room nor the source's pool.
		return nil
	case v.File.SizeGiB > 0 && s.t.poolFailed(v.File.Node, v.Backend()) && !s.t.replicatedTo(v, to):
		return s.t.unreachable(from, v.Backend())
	case s.t.isLost(v) && !s.t.replicatedTo(v, to): // Its destination would take an outdated file for a good one.
		return Errorf(Conflict, "Volume %s cannot leave node %s. %s", v.ID, s.t.hostInText(from.ID), v.Fault)
	case !n.ReachesBackend(v.Backend()):
		return s.t.unreachable(n, v.Backend())
	case v.Backend().named() && s.t.replicatedTo(v, to): // volumesAccept knows whether that copy becomes the file.
		return nil
	}
	if more := s.comes(v, to); more > 0 {
		return s.t.checkPoolSpace(v.Backend(), n, more)
	}
	return nil
}

// replicatedTo reports whether a volume's instance is moving, and has its current replica on a node.
func (t *tables) replicatedTo(v *Volume, node NodeID) bool {
	if len(v.Attachments) != 1 {
		return false
	}
	in, _ := lookup(&t.instances, v.Attachments[0].Instance)
	_, copied := in.CurrentReplica().Copy(v.ID)
	return copied && in.Op != nil && in.Replica.Node == node
}

// swapsTo reports whether a volume's instance has begun a swap with a replica on a node that includes the volume.
func (t *tables) swapsTo(v *Volume, node NodeID) bool {
	if len(v.Attachments) != 1 || !t.allKnow(commandSet17) {
		return false
	}
	in, _ := lookup(&t.instances, v.Attachments[0].Instance)
	_, copied := in.Replica.Copy(v.ID)
	return copied && in.Swaps() && in.Replica.Node == node
}

// DeclaredDead reports whether a node has lost its lease, was declared dead by an operator, or was
// removed.
func (v *View) DeclaredDead(id NodeID) bool { return tablesOf(v).isDead(id) }

func (v *Volume) newPlace() uint64 {
	v.File.Given++
	return v.File.Given
}

// recallVolume has the file of a volume stay where it is. What was copied of it is left over, or the volume's copy again.
func (s volumeState) recallVolume(v *Volume) {
	if v.File.Next.Node == "" {
		return
	}
	next, whole := v.File.Next, v.File.Whole
	v.File.Next, v.File.Progress, v.File.Whole = VolumePlace{}, 0, false
	v.Generation++
	if whole && v.File.Copy.Node == "" {
		v.File.Copy.Node, v.File.Copy.Place, v.File.Copy.SizeGiB = next.Node, next.Place, v.File.SizeGiB
		return
	}
	s.leaveFile(v, next)
}

// landVolume makes the copy of a volume's file the file. The caller knows that it is complete, and that nothing has written to the other since.
func (s volumeState) landVolume(v *Volume) {
	was, from, whole := v.File.At(), fromSameData, v.File.LostAt == 0
	if v.File.Whole {
		from = fromGoodCopy
	}
	s.setFile(v, v.File.Next, v.File.SizeGiB, from)
	v.File.Next, v.File.Progress, v.File.Whole = VolumePlace{}, 0, false
	if v.File.Old == 0 {
		v.Fault = ""
	}
	v.Generation++
	s.leaveFile(v, was)
	if r, ok := s.t.orphanedFiles.Get(orphanedFileKey(&OrphanedFile{Volume: v.ID, Node: was.Node, Place: was.Place})); ok {
		c := *r
		c.Whole = whole
		s.putOrphanedFile(&c)
	}
}

// resumeFiles has the volumes that an instance took along be what they were before its move, as its own disks are: its destination is given up. Their
// old files are there, because their node keeps them until the move is decided.
func (s volumeState) resumeFiles(in *Instance) { s.resumeFilesOf(in, s.volumesOf(in.ID)) }

// resumeStrandedFiles is resumeFiles for the volumes that a revert cannot bring back from the destination.
// Their files there are set aside, in case their pool or their node returns.
func (s volumeState) resumeStrandedFiles(in *Instance) {
	n, _ := lookup(&s.t.nodes, in.Node)
	for _, old := range collect(s.t.local(in.ID)) {
		if !s.t.allKnow(commandSet18) || !s.t.isLost(old) && !n.Dead() && !s.t.poolFailed(old.File.Node, old.Backend()) {
			continue
		}
		s.resumeFilesOf(in, []*Volume{old})
		if v, _ := s.t.volumes.Get(old.ID); v.File.At() != old.File.At() {
			s.announceVolume(v, "volume.recovered", false, "The volume continues from its file on "+s.t.hostInText(v.File.Node)+
				", without what was written since its server moved. Its file on "+s.t.hostInText(n.ID)+" cannot be used.")
		}
	}
}

func (s volumeState) resumeFilesOf(in *Instance, volumes []*Volume) {
	m := in.Op.Move
	for _, old := range volumes {
		for _, r := range collect(prefixed(&s.t.orphanedFiles, key(string(m.From), string(old.ID), ""))) {
			if old.File.Node != m.To || !r.Whole || r.Storage != old.Traits.Storage || !s.t.reserved(r) {
				continue
			}
			v := old.Clone()
			was := v.File.At()
			s.dropOrphanedFile(r)
			s.setFile(v, VolumePlace{r.Node, r.Place}, min(v.File.SizeGiB, r.SizeGiB), s.t.beforeMove(v, in.Op))
			v.Generation++
			s.leaveFile(v, was)
			if n, ok := s.t.nodes.Get(r.Node); ok && s.t.checkPoolSpace(v.Backend(), n, v.takenGiB()) != nil {
				s.t.forgetExtension(v) // it was made larger since, and here is no room for that
				v.proceed()
			}
			s.saveVolume(v)
			break
		}
	}
}

// beforeMove is the origin of the file that a volume has left at the source of its server's move.
func (t *tables) beforeMove(v *Volume, op *Operation) fileOrigin {
	if !t.allKnow(commandSet18) || v.File.Old != 0 {
		return fromSameData
	}
	return fromData(t.dataAtSource(v, op))
}

// leaveFile lets a node remove what it has of a volume at a place. A node that is gone has nothing.
func (s volumeState) leaveFile(v *Volume, at VolumePlace) {
	if s.node().hasNode(at.Node) {
		s.putOrphanedFile(&OrphanedFile{Volume: v.ID, Node: at.Node, Place: at.Place, SizeGiB: v.takenGiB(), Storage: v.Traits.Storage, Created: s.t.meta.Time})
	}
}

// followedBy has the volumes of an instance be where it is, or where it goes. It is called whenever an instance is stored, so whatever became of
// a move, however it ended, its volumes follow. Where one cannot, the volume says why, and it is tried again with the next change.
func (s volumeState) followedBy(in *Instance) {
	s.yieldRetypes(in)
	home := in.volumesAt()
	for _, old := range s.volumesOf(in.ID) {
		s.touchCopy(old)
		if old.Backend().ClusterWide() || old.File.Node == "" || old.Home() == home || len(old.Attachments) > 1 || home == "" && old.File.Next.Node == "" {
			continue
		}
		v := old.Clone()
		if home == "" {
			s.recallVolume(v)
		} else if err := s.directVolume(v, home); err != nil {
			v.noteFault(clip(err.Message, maxText))
		}
		if v.File != old.File || v.Fault != old.Fault {
			s.saveVolume(v)
		}
	}
}

// takeAlong has the files of the volumes that an instance took with it be where it is now. It is called when the node that it went to has them:
// copied while it was off, or by the hypervisors while it ran.
func (s volumeState) takeAlong(in *Instance) {
	for _, old := range s.volumesOf(in.ID) {
		if !in.takesAlong(old) {
			continue
		}
		v := old.Clone()
		s.landVolume(v)
		s.saveVolume(v)
	}
}

// loseTaken gives up the volumes that an instance took with it to a node where it never arrived, and whose files were with the node that is gone.
func (s volumeState) loseTaken(in *Instance, why string) {
	for _, old := range s.volumesOf(in.ID) {
		a, _ := old.AttachmentTo(in.ID)
		if old.Backend().ClusterWide() || old.File.Node != in.Node || len(old.Attachments) > 1 || a.Shown() == Attaching { // what it was still to get was there before
			continue
		}
		v := old.Clone()
		was := v.File.At()
		s.loseFile(v, why)
		v.Generation++
		s.leaveFile(v, was)
		s.saveVolume(v)
	}
}

// checkTaken refuses to begin a move while one of the volumes that would go along is being made, copied, attached or the like. That passes. What the replica has
// from which the instance goes on, if there is one, does not go along.
func (s volumeState) checkTaken(in *Instance, to NodeID, r *Replica) *Error {
	for _, v := range s.volumesOf(in.ID) {
		if _, copied := r.Copy(v.ID); copied || v.Backend().ClusterWide() || v.File.Node != in.Node || v.File.Node == to || v.File.SizeGiB == 0 && !v.Source.Copies() {
			continue
		}
		a, _ := v.AttachmentTo(in.ID)
		if !s.t.atRest(v) || in.Op.Kind == OpLive && a.State != Attached {
			return Errorf(Stale,
				"Volume %s of instance %s cannot move yet: it is %s, or is being copied", v.ID, in.ID, v.Status)
		}
	}
	return nil
}

// volumeCame takes in that a node has the whole of a file that was being brought to it.
func (s volumeState) volumeCame(old *Volume, node NodeID, r *VolumeReport) {
	if old.File.Next != (VolumePlace{node, r.Came}) || s.t.written(old) || !s.t.unread(old) {
		return
	}
	s.volumeArrives(old)
}

// volumeArrives is landVolume, and tells the guests that wait for the volume.
func (s volumeState) volumeArrives(old *Volume) {
	v := old.Clone()
	if s.landVolume(v); s.t.isLost(old) && !old.File.Whole { // It was lost while it was being copied.
		v.Fault = old.Fault
	}
	s.saveVolume(v)
	for i := range v.Attachments {
		if in, ok := s.t.instances.Get(v.Attachments[i].Instance); ok && v.Attachments[i].State == Attaching {
			s.changeDomain(in) // it was built without
		}
	}
}

// volumeKept takes in why a node could not bring a file to itself. What an instance is still to get is taken back from it; one that has the volume
// needs it, and the node tries again.
func (s volumeState) volumeKept(old *Volume, node NodeID, r *VolumeReport) {
	if old.File.Next.Node != node || r.Generation != old.Generation {
		return
	}
	why := clip(r.Error, maxText)
	v := old.Clone()
	v.noteFault(why)
	if len(v.Attachments) == 0 {
		s.recallVolume(v)
	}
	s.saveVolume(v)
	for _, a := range v.Attachments {
		in, ok := s.t.instances.Get(a.Instance)
		if now, there := s.t.volumes.Get(v.ID); ok && there && a.State == Attaching && a.optional(in) { // its node has never had the file
			s.failAttachment(now, in, why)
		}
	}
}

// cleared takes in that a node has removed what was left of a volume.
func (s volumeState) cleared(node NodeID, c *ClearedPlace) {
	if r, ok := s.t.orphanedFiles.Get(orphanedFileKey(&OrphanedFile{Node: node, Volume: c.Volume, Place: c.Place})); ok {
		s.dropOrphanedFile(r)
	}
}

// skipLostPlaces keeps cluster-wide volumes from reusing the names of files and images that were
// created after the backup. One backup can be restored several times, so the numbers also continue
// from the time of the restore.
func (s volumeState) skipLostPlaces() {
	for _, old := range collect(values(&s.t.volumes)) {
		if old.Backend().ClusterWide() {
			v := old.Clone()
			v.File.Given = max(v.File.Given+placesLost, uint64(max(s.t.meta.Time, 0)/Time(time.Millisecond)))
			s.markUnchecked(v, old, nil)
			v.Revision = s.t.meta.Index
			s.putVolume(v)
		}
	}
}
