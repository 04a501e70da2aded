package cluster

// Backend returns the pool that holds the copy. The volume may have left it since.
func (c ReplicaVolume) Backend() VolumeBackend { return recordedBackend(c.Storage, "", false, "") }

// copyAt describes a copy of the volume's file in the same pool.
func (v *Volume) copyAt(place uint64) ReplicaVolume {
	return ReplicaVolume{ID: v.ID, Place: place, SizeGiB: v.File.SizeGiB, Storage: v.Traits.Storage}
}

// Space returns what the replica reserves in each pool of its node.
func (r *Replica) Space() Space {
	all := Space{DiskGiB: r.DiskGiB}
	for _, c := range r.Volumes {
		all = all.Add(SpaceIn(c.Backend(), c.SizeGiB))
	}
	return all
}

// ReplicaSpace returns what a new replica of the instance needs in each pool.
func (v *View) ReplicaSpace(in *Instance) Space { return tablesOf(v).newReplica(in).Space() }

// ReplicaGiB returns the disk space that a new replica of the instance needs in all pools together.
func (v *View) ReplicaGiB(in *Instance) int64 { return tablesOf(v).newReplica(in).RoomGiB() }

// newReplica returns a replica with the sizes that a new one of the instance would have.
func (t *tables) newReplica(in *Instance) *Replica {
	r := &Replica{DiskGiB: in.Resources().DiskGiB}
	for v := range t.local(in.ID) {
		r.Volumes = append(r.Volumes, v.copyAt(0))
	}
	return r
}

// OldCopySpace returns what a node has in outdated copies of an instance's volumes; see OldCopies.
func (v *View) OldCopySpace(id InstanceID, node NodeID) Space {
	return spaceOf(tablesOf(v).oldCopiesOn(id, node))
}

func spaceOf(volumes []*Volume) (all Space) {
	for _, v := range volumes {
		all = all.Add(v.space())
	}
	return all
}
