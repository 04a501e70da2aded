package cluster

import (
	"fmt"
	"time"
)

func (s volumeState) copyVolume(o *CopyVolume) ([]string, *Error) {
	old, ok := s.t.volumes.Get(o.ID)
	switch {
	case !ok:
		return nil, missingVolume(o.ID)
	case !s.t.mayCopyVolume(old, s.t.meta.Time):
		return nil, Errorf(Stale, "Volume %s is not waiting for a replica to be placed", o.ID)
	case o.Node == old.File.Node, o.Node == old.File.Next.Node, o.Node == old.File.Copy.Node && old.File.Copy.Serves():
		return nil, Errorf(Invalid,
			"The replica of volume %s cannot be on a node that already holds the volume or its replica", o.ID)
	}
	room, both := s.comes(old, o.Node), old.takenGiB()
	replaces := o.Node == old.File.Copy.Node && s.acceptsSpace(o.Node, SpaceIn(old.Backend(), room+both)) != nil // an old copy goes first where there is no room for two
	if err := s.acceptsSpace(o.Node, SpaceIn(old.Backend(), room)); err != nil {
		return nil, err
	}
	v := old.Clone()
	s.leaveNextCopy(v)
	if replaces {
		s.leaveFormerCopy(v)
	}
	s.makeWay(v, o.Node)
	v.File.Copy.Next = VolumePlace{o.Node, v.newPlace()}
	v.Generation++
	s.saveVolume(v)
	return []string{string(v.ID)}, nil
}

// comes is the room that a volume's file needs on a node besides what is there of it, if that goes first.
func (s volumeState) comes(v *Volume, to NodeID) int64 {
	more := v.takenGiB()
	for r := range prefixed(&s.t.orphanedFiles, key(string(to), string(v.ID), "")) {
		if r.Storage == v.Traits.Storage {
			more -= r.SizeGiB
		}
	}
	for _, at := range []NodeID{v.File.Copy.Node, v.File.Copy.Next.Node} {
		if at == to {
			more -= v.takenGiB()
		}
	}
	return max(0, more)
}

// makeWay has what is left of a volume on a node hold no room: it goes before the file comes.
func (s volumeState) makeWay(v *Volume, to NodeID) {
	for _, r := range collect(prefixed(&s.t.orphanedFiles, key(string(to), string(v.ID), ""))) {
		if r.Storage == v.Traits.Storage {
			c := *r
			c.SizeGiB = 0
			s.putOrphanedFile(&c)
		}
	}
}

// makeRoom gives up what is not worth more than a larger volume, where a node has no room for that to grow: an old copy, and one that is being made.
func (s volumeState) makeRoom(v *Volume, more int64) {
	lacks := func(id NodeID, more int64) bool {
		n, ok := s.t.nodes.Get(id)
		return ok && s.t.checkPoolSpace(v.Backend(), n, more) != nil
	}
	c := &v.File.Copy
	both := more
	if c.Node == c.Next.Node {
		both += more
	}
	former, next := !c.Serves() && lacks(c.Node, both), lacks(c.Next.Node, more)
	if former {
		s.leaveFormerCopy(v)
	}
	if next {
		s.leaveNextCopy(v)
	}
}

// leaveVolumeCopy lets the nodes of a volume's copy, and of the next one, remove them.
func (s volumeState) leaveVolumeCopy(v *Volume) {
	s.leaveNextCopy(v)
	s.leaveFormerCopy(v)
	v.File.Copy = VolumeCopy{}
}

// leaveNextCopy ends the making of another copy of a volume. The one that there is stays.
func (s volumeState) leaveNextCopy(v *Volume) {
	if at := v.File.Copy.Next; at.Node != "" {
		v.File.Copy.Next = VolumePlace{}
		s.leaveFile(v, at)
	}
}

// leaveFormerCopy lets go of the copy that there is. The next one, and what was wrong, stay.
func (s volumeState) leaveFormerCopy(v *Volume) {
	if c := v.File.Copy; c.Node != "" {
		v.File.Copy = VolumeCopy{Next: c.Next, Failed: c.Failed, Why: c.Why, By: c.By}
		s.leaveFile(v, c.At())
	}
}

// leaveCopiesOn lets go of what a node has of the copies of a volume.
func (s volumeState) leaveCopiesOn(v *Volume, node NodeID) {
	if v.File.Copy.Next.Node == node {
		s.leaveNextCopy(v)
	}
	if v.File.Copy.Node == node {
		s.leaveFormerCopy(v)
	}
}

// oldCopiesOn gives the volumes of an instance of which a node has a copy that is old: it is worth less than the replica that is to have them all.
func (t *tables) oldCopiesOn(id InstanceID, node NodeID) (all []*Volume) {
	for v := range t.local(id) {
		if v.File.Copy.Node == node && v.File.Copy.Old != 0 {
			all = append(all, v)
		}
	}
	return all
}

func takenBy(volumes []*Volume) (gib int64) {
	for _, v := range volumes {
		gib += v.takenGiB()
	}
	return gib
}

// replaceCopies has old copies go, and hold no room from now on.
func (s volumeState) replaceCopies(volumes []*Volume, node NodeID) {
	for _, old := range volumes {
		v := old.Clone()
		s.leaveFormerCopy(v)
		s.makeWay(v, node)
		s.saveVolume(v)
	}
}

// mayExchange tells whether the copy of a volume can be the file: it has all, and no server is where the file is that has the volume or had it. What reads the file there is waited for, unless
// that node is dead: then it fails, or is begun anew where the copy is.
func (t *tables) mayExchange(v *Volume) bool {
	return v.File.Copy.Serves() && !t.written(v) && !t.poolFailed(v.File.Copy.Node, v.Backend()) && (t.outOfReach(v.File.Node, v) || t.unread(v))
}

// exchange makes the copy of a volume the file, and the file the copy. Nothing is copied, because the two are equal; nothing writes to either.
func (s volumeState) exchange(v *Volume) {
	s.leaveNextCopy(v) // it is being made of the other file
	f := &v.File
	was := VolumeCopy{Node: f.Node, Place: f.Place, SizeGiB: f.SizeGiB}
	lost := f.LostAt != 0
	s.setFile(v, f.Copy.At(), min(f.Copy.SizeGiB, v.SizeGiB), fromGoodCopy)
	if f.Progress, f.Copy = 0, was; lost {
		s.leaveFormerCopy(v)
	}
	v.Generation++
	v.proceed()
}

// volumeCopied takes in that a node has the whole copy of a volume, as large as the file was, or why it cannot make one: then that is tried again after a while.
func (s volumeState) volumeCopied(old *Volume, node NodeID, r *VolumeReport) {
	v := old.Clone()
	c, at := &v.File.Copy, VolumePlace{node, r.Copied}
	switch {
	case r.Error != "" && r.Generation == old.Generation:
		if c.Next.Node == node {
			s.leaveNextCopy(v)
		}
		c.Failed, c.Why, c.By = s.t.meta.Time, clip(r.Error, maxText), node
	case r.Error != "", r.SizeGiB == 0, s.t.written(old):
		return
	case at == c.Next:
		c.Next = VolumePlace{}
		s.leaveFormerCopy(v)
		*c = VolumeCopy{Node: node, Place: r.Copied, SizeGiB: min(r.SizeGiB, v.File.SizeGiB)}
	case at == c.At() && r.SizeGiB > c.SizeGiB && c.Old == 0:
		c.SizeGiB, c.Failed, c.Why, c.By = min(r.SizeGiB, v.File.SizeGiB), 0, "", ""
	default:
		return
	}
	s.saveVolume(v)
}

// settleCopies looks at the copies of volumes that the present command had to do with, whatever it was: one that a guest may write past from now on is old, one that nobody
// needs goes, and one whose file is on a dead node becomes the file.
func (s volumeState) settleCopies() {
	for len(s.copied) > 0 { // a change is one more to look at
		last := len(s.copied) - 1
		old, ok := s.t.volumes.Get(s.copied[last])
		s.copied = s.copied[:last]
		if !ok || s.settleJoin(old) || !old.copied() {
			continue
		}
		v, f, past := old.Clone(), &old.File, s.t.writtenPast(old)
		switch {
		case f.Whole && s.t.outOfReach(f.Node, old) && !s.t.outOfReach(f.Next.Node, old) && !s.t.written(old): // nobody reads it there any more
			s.volumeArrives(old)
			continue
		case f.Whole:
			continue
		case !s.t.wantsCopy(old), f.Copy.Old != 0 && s.t.mirrored(old):
			s.leaveVolumeCopy(v)
		case old.copiedTo(f.Node):
			s.leaveCopiesOn(v, f.Node)
		case f.Next.Node != "" && old.copiedTo(f.Next.Node):
			s.leaveCopiesOn(v, f.Next.Node)
		case f.Copy.Next.Node != "" && (past || !old.AwaitsCopy() && s.t.copyHolds(old) && !s.t.volumeCopyStrays(old)):
			s.leaveNextCopy(v)
		case past && f.Copy.Serves():
			v.File.Copy.Old = max(1, s.t.meta.Time)
		case (s.t.outOfReach(f.Node, old) || f.LostAt != 0) && !s.t.isDead(f.Copy.Node) && s.t.mayExchange(old):
			s.exchange(v)
		default:
			continue
		}
		s.saveVolume(v)
	}
}

// copied tells whether a volume has a copy, or gets one.
func (v *Volume) copied() bool {
	return v.File.Copy.Node != "" || v.File.Copy.Next.Node != "" || v.File.Whole
}

// copiedTo tells whether a node has a copy of the volume, or makes one.
func (v *Volume) copiedTo(node NodeID) bool {
	return v.File.Copy.Node == node || v.File.Copy.Next.Node == node
}

// writtenPast tells whether a guest may write to the file of a volume, and so past its copy. One that is being deleted, or that is off and is to lose the volume, does no more than
// before.
func (t *tables) writtenPast(v *Volume) bool {
	if v.AwaitsCopy() {
		return false
	}
	for i := range v.Attachments {
		a := &v.Attachments[i]
		in, ok := t.instances.Get(a.Instance)
		if ok && in.Wanted != WantDeleted && in.Node == v.File.Node && !(a.State == Detaching && in.rests()) {
			return true
		}
	}
	return false
}

// rests is isOff for a guest that is not being started either: its node has said that it is off since that was asked for last.
func (i *Instance) rests() bool { return i.isOff() && i.Op == nil && i.Status.Task == TaskNone }

// forgetOff has an instance that was off, and may be starting, not be taken for off when nothing will say any more that it was to start: its node has to say so again.
func (s volumeState) forgetOff(in *Instance) {
	if in.Status.Power == PowerShutdown && !in.rests() {
		in.Status.Power = PowerNoState
	}
}

// handOver has the copy that an instance's current replica has of a volume be the volume's own. The caller knows that the guest is told of no write any more: it is off, or is being
// deleted, from when on nobody says that its replica is stale, and nobody else lets its writes go on.
func (s volumeState) handOver(in *Instance, id VolumeID) {
	old, ok := s.t.volumes.Get(id)
	c, copied := in.CurrentReplica().Copy(id)
	if !ok || !copied || !s.t.wantsCopy(old) || old.File.Node != in.Node || old.SizeGiB != c.SizeGiB {
		return
	}
	r := in.Replica.without(id)
	in.Replica = r
	v := old.Clone()
	s.leaveVolumeCopy(v)
	v.File.Copy = VolumeCopy{Node: r.Node, Place: c.Place, SizeGiB: c.SizeGiB}
	if s.t.doubted(in) != "" {
		v.File.Copy.Old = max(1, r.Since)
	}
	v.Generation++
	s.saveVolume(v)
}

// mirrored tells whether a volume is in the current replica of an instance that has it.
func (t *tables) mirrored(v *Volume) bool {
	for i := range v.Attachments {
		if in, ok := t.instances.Get(v.Attachments[i].Instance); ok {
			if _, copied := in.CurrentReplica().Copy(v.ID); copied {
				return true
			}
		}
	}
	return false
}

// volumesServedBy counts the volumes whose copy on a node is of use.
func (t *tables) volumesServedBy(node NodeID) (n int) {
	for v := range resolved(&t.copiesOn, &t.volumes, string(node)+sep) {
		if v.File.Copy.Node == node && v.File.Copy.Serves() {
			n++
		}
	}
	return n
}

// touchCopies has settleCopies look at what a node has of volumes with a copy.
func (s volumeState) touchCopies(node NodeID) {
	for v := range resolved(&s.t.volumesOn, &s.t.volumes, string(node)+sep) {
		s.touchCopy(v)
	}
	for v := range resolved(&s.t.copiesOn, &s.t.volumes, string(node)+sep) {
		s.touchCopy(v)
	}
}

// touchCopiesIn has settleCopies look at a project's volumes.
func (s volumeState) touchCopiesIn(p ProjectID) {
	for v := range resolved(&s.t.volumesIn, &s.t.volumes, string(p)+sep) {
		s.touchCopy(v)
	}
}

func (s volumeState) touchCopy(v *Volume) {
	if v.copied() || v.Join != "" {
		s.copied = append(s.copied, v.ID)
	}
}

// fallBack has a volume be its copy, because the file is lost; false: it has none. Of what a guest has written since, nothing is left; then an administrator has to say that
// the volume may be used like that.
func (s volumeState) fallBack(v *Volume, why string) bool {
	c := v.File.Copy
	if c.Node == "" {
		return false
	}
	s.exchange(v)
	v.File.Copy = VolumeCopy{}
	if c.Old != 0 {
		v.markOutdated(c.Old)
		v.Upload, v.Status = nil, VolumeError
		v.Fault = clip(fmt.Sprintf(
			"%s Only a replica from %s is left. An administrator can accept it by "+
				"setting the volume's state to available.", why, c.Old.Std().UTC().Format(time.RFC3339)), maxText)
	}
	return true
}
