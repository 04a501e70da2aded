package cluster

// JoinStage is how far a volume that is being attached to a running instance has come into that instance's replica.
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
		in.withoutWait().uncopied() == ""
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

// settleJoin takes a volume to its next stage. It reports whether it has stored the volume.
func (s volumeState) settleJoin(old *Volume) bool {
	if old.Join == "" {
		return false
	}
	var a Attachment
	if len(old.Attachments) == 1 {
		a = old.Attachments[0]
	}
	in, ok := s.t.instances.Get(a.Instance)
	v := old.Clone()
	switch {
	case ok && old.AwaitsCopy() && in.givenUp(): // The failover must not wait for it.
		s.failAttachment(old, in, "The server's host failed before the guest had the volume.")
		return true
	case !ok || a.State == Detaching || !s.t.takesVolumes(in), a.State == Attached && !in.Replica.Changing && s.t.mirrored(old):
		v.Join = ""
	case !old.AwaitsCopy() || old.File.Node != in.Node || old.File.SizeGiB == 0:
		return false
	case !s.copyAhead(v, in.Replica.Node, a.At), !v.AwaitsCopy() && s.t.waitsBehind(v, in):
		return false
	}
	v.proceed()
	s.saveVolume(v)
	if ok && old.AwaitsCopy() && !v.AwaitsCopy() {
		s.changeDomain(in)
	}
	return true
}

// copyAhead has a node make the second copy of a volume that has waited since a time, or ends the wait. It reports
// whether it has changed the volume.
func (s volumeState) copyAhead(v *Volume, node NodeID, since Time) bool {
	c := &v.File.Copy
	switch {
	case c.Node == node && c.Serves() && c.SizeGiB == v.File.SizeGiB:
		v.Join = JoinCopied
	case c.Failed >= since:
		v.Join = JoinMirroring
	case c.Next.Node == node, c.Node == node && c.Serves(): // It is being made or extended.
		return false
	case s.acceptsSpace(node, SpaceIn(v.Backend(), 2*v.takenGiB())) != nil: // The replica reserves its own space for it.
		v.Join = JoinMirroring
	default:
		s.leaveNextCopy(v)
		s.makeWay(v, node)
		c.Next, c.Failed = VolumePlace{node, v.newPlace()}, 0
		v.Generation++
	}
	return true
}

// joinsFrom reports whether the second copy is on a node, and can become the volume's copy in a replica there.
func (v *Volume) joinsFrom(node NodeID) bool {
	return v.Join == JoinCopied && v.File.Copy.Node == node && v.File.Copy.SizeGiB == v.File.SizeGiB
}
