package cluster

// JoinStage is how far a volume that is being attached to an instance has come into that instance's replica.
// The volume is attaching until the replica is current again, or has been given up.
type JoinStage string

// The stages. A volume without data begins with the last.
const (
	JoinCopying   JoinStage = "copying"   // the guest waits for it, and the replica's node makes its second copy
	JoinCopied    JoinStage = "copied"    // the guest gets it, and that copy lacks only what the guest writes
	JoinMirroring JoinStage = "mirroring" // the guest gets it, and its mirror copies it
)

// AwaitsCopy reports whether the guest must not get the volume yet.
func (v *Volume) AwaitsCopy() bool { return v.Join == JoinCopying }

// takesVolumes reports whether the instance has a replica that a volume can join while the other disks stay in sync.
func (t *tables) takesVolumes(in *Instance) bool {
	r := in.Replica
	return t.mirrors(in) && r.Whole && (r.State == ReplicaCurrent || r.Changing) && !r.Behind && !t.isDead(r.Node) &&
		t.mayChangeVolumes(in)
}

// changesPower reports whether the guest is being started or stopped.
func (i *Instance) changesPower() bool {
	return i.Status.Task == TaskPoweringOn || i.Status.Task == TaskPoweringOff
}

// takesVolumesSoon reports whether a volume should wait, so that the instance's current copies stay
// current: its guest is being started or stopped, or its third copy is about to replace the replica.
func (t *tables) takesVolumesSoon(in *Instance) bool {
	return in.CurrentReplica() != nil && in.changesPower() || in.CurrentThird() != nil && t.isDead(in.Replica.Node)
}

// awaitedVolume returns the first volume of the instance that awaits its copy, or nil.
func (t *tables) awaitedVolume(in *Instance) *Volume {
	for v := range t.local(in.ID) {
		if v.AwaitsCopy() {
			return v
		}
	}
	return nil
}

// waitsBehind reports whether an earlier volume of the instance awaits its copy. Guests get their volumes in order.
func (t *tables) waitsBehind(v *Volume, in *Instance) bool {
	for other := range t.local(in.ID) {
		if other.ID == v.ID {
			break
		} else if other.AwaitsCopy() {
			return true
		}
	}
	return false
}

// beginJoin is for a volume that has just been given to an instance.
func (s volumeState) beginJoin(v *Volume, in *Instance) {
	switch {
	case !s.t.allKnow(CommandSet20) || v.Backend().ClusterWide() || v.Uncopied() != "" || !s.t.takesVolumes(in):
	case v.File.SizeGiB == 0 && v.Source == nil && !s.t.waitsBehind(v, in):
		v.Join = JoinMirroring
	default:
		v.Join = JoinCopying
	}
}

// settleJoin begins the copy of a volume that awaits it, and ends a join that is complete or of no use. It reports
// whether it has stored the volume.
func (s volumeState) settleJoin(old *Volume) bool {
	if old.Join == "" {
		return false
	}
	var a Attachment
	if len(old.Attachments) == 1 {
		a = old.Attachments[0]
	}
	in, ok := s.t.instances.Get(a.Instance)
	switch {
	case ok && old.AwaitsCopy() && (in.givenUp() || s.t.primaryFailed(in)): // A failover or a recovery must not wait for it.
		s.failAttachment(old, in, "The server's host or one of its disks failed before the guest had the volume.")
	case ok && old.AwaitsCopy() && a.State != Detaching && s.t.takesVolumesSoon(in):
		return false
	case !ok || a.State == Detaching || !s.t.takesVolumes(in), a.State == Attached && !in.Replica.Changing && s.t.mirrored(old):
		s.setJoin(old, in, "")
		s.instance().ageTouched()
	case old.AwaitsCopy() && old.File.Node == in.Node && s.t.wantsCopy(old): // settleCopies drops any other copy again.
		return s.copyAhead(old, in.Replica.Node, a.At)
	default:
		return false
	}
	return true
}

// setJoin stores a volume at another stage, and gives it to the guest if it has waited. in may be nil.
func (s volumeState) setJoin(old *Volume, in *Instance, stage JoinStage) {
	v := old.Clone()
	v.Join = stage
	v.proceed()
	s.saveVolume(v)
	if in != nil && old.AwaitsCopy() {
		s.changeDomain(in)
	}
}

// copyAhead has a node make the second copy of a volume that has waited since a time, unless that has been tried. It
// reports whether it has stored the volume.
func (s volumeState) copyAhead(old *Volume, node NodeID, since Time) bool {
	if c := old.File.Copy; c.Node == node && c.Serves() || c.Next.Node == node || c.Failed >= since {
		return false
	}
	v := old.Clone()
	c := &v.File.Copy
	if err := s.acceptsSpace(node, SpaceIn(v.Backend(), 2*v.takenGiB())); err != nil { // The replica reserves its own space for it.
		c.Failed, c.Why, c.By = s.t.meta.Time, clip(err.Message, maxText), node
	} else {
		s.leaveNextCopy(v)
		s.makeWay(v, node)
		c.Next, c.Failed = VolumePlace{node, v.newPlace()}, 0
		v.Generation++
	}
	s.saveVolume(v)
	return true
}

// MayJoin reports whether the wait for a volume's copy is over. Only the instance's node gives the volume to the guest,
// with AttachmentReport.Joins. A copy also ends when that node has died, and the failover must then still be possible.
func (v *View) MayJoin(vol *Volume, in *Instance) bool { return tablesOf(v).nextJoin(vol, in) != "" }

// nextJoin returns the stage at which a volume that awaits its copy goes on, or "" if it still waits.
func (t *tables) nextJoin(v *Volume, in *Instance) JoinStage {
	switch c := v.File.Copy; {
	case !v.AwaitsCopy() || in.Replica == nil || in.changesPower() || t.waitsBehind(v, in) || v.File.Node != in.Node:
	case c.Node == in.Replica.Node && c.Serves() && c.SizeGiB == v.File.SizeGiB:
		return JoinCopied
	case c.Failed >= v.Attachments[0].At:
		return JoinMirroring
	}
	return ""
}

// joinsFrom reports whether the second copy is on a node, and can become the volume's copy in a replica there.
func (v *Volume) joinsFrom(node NodeID) bool {
	return v.Join == JoinCopied && v.File.Copy.Node == node && v.File.Copy.SizeGiB == v.File.SizeGiB
}
