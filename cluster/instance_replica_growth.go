package cluster

import "slices"

// growReplica lets a replica that is in sync follow the disks that are about to grow, and reserves the
// space. The replica is building until they have grown. Its round stays, because it misses no write.
// growReplica changes nothing and returns false if the replica cannot follow.
func (s instanceState) growReplica(in *Instance) bool {
	old := in.Replica
	if !s.t.allKnow(commandSet16) || !old.Whole || old.Round == 0 || old.State != ReplicaCurrent && !old.Growing ||
		!s.t.mirrors(in) {
		return false
	}
	if resizes := in.Arrived() && in.Op.Step == StepFinishing; !resizes && (old.Restored || s.t.uncopied(in) != "") {
		return false
	}
	r := *old
	r.Growing, r.DiskGiB, r.Volumes = true, in.Resources().DiskGiB, slices.Clone(r.Volumes)
	for i, c := range r.Volumes {
		if v, ok := s.t.volumes.Get(c.ID); ok && c.SizeGiB == v.File.SizeGiB && v.extends() {
			r.Volumes[i].SizeGiB = v.SizeGiB
		}
	}
	in.Replica = &r
	follows := s.t.misses(in) == ""
	in.Replica = old
	if !follows || s.volume().acceptsSpace(r.Node, r.Space().Beyond(old.Space())) != nil {
		return false
	}
	s.setReplica(in, ReplicaBuilding, "a disk is being extended") // The kept copy has the old sizes.
	next := in.Replica
	next.Growing, next.DiskGiB, next.Volumes, next.Changes = true, r.DiskGiB, r.Volumes, r.Changes+1
	next.Restored = old.Restored
	return true
}

// extends reports whether the volume's node has yet to make its file larger.
func (v *Volume) extends() bool {
	return v.File.SizeGiB > 0 && v.File.SizeGiB < v.SizeGiB && v.Status == VolumeExtending
}

// GrowsWith reports whether the replica's copy of a volume is being extended together with the volume.
func (r *Replica) GrowsWith(v *Volume) bool {
	c, ok := r.Copy(v.ID)
	return ok && r.Growing && v.extends() && c.SizeGiB == v.SizeGiB
}

// asMirrored returns a volume with the size of file that its copy in the replica stands for.
func (r *Replica) asMirrored(v *Volume) *Volume {
	if r.GrowsWith(v) {
		v = v.Clone()
		v.File.SizeGiB = v.SizeGiB
	}
	return v
}

// ReplicaAwaitsGrowth reports whether a disk of the instance has yet to grow on both sides.
func (v *View) ReplicaAwaitsGrowth(in *Instance) bool { return tablesOf(v).awaitsGrowth(in) }

func (t *tables) awaitsGrowth(in *Instance) bool {
	if in.Replica == nil || !in.Replica.Growing {
		return false
	}
	for v := range t.local(in.ID) {
		if in.Replica.GrowsWith(v) {
			return true
		}
	}
	return in.ChangesOwnDisks()
}
