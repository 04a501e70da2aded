package cluster

import "iter"

// Volume finds a volume by ID.
func (v *View) Volume(id VolumeID) (*Volume, bool) { return tablesOf(v).volumes.Get(id) }

// Volumes yields every volume, by ID.
func (v *View) Volumes() iter.Seq[*Volume] { return values(&tablesOf(v).volumes) }

// VolumesIn yields the volumes of a project, newest first; those of all projects when it is empty.
func (v *View) VolumesIn(p ProjectID) iter.Seq[*Volume] {
	return resolved(&tablesOf(v).volumesIn, &tablesOf(v).volumes, string(p)+sep)
}

// VolumesOn yields the volumes whose file a node stores, is creating or owns, by ID.
func (v *View) VolumesOn(id NodeID) iter.Seq[*Volume] {
	return resolved(&tablesOf(v).volumesOn, &tablesOf(v).volumes, string(id)+sep)
}

// VolumesOf yields the volumes of an instance with their attachments, in the order in which they were attached.
//
//go:noinline
func (v *View) VolumesOf(id InstanceID) iter.Seq2[*Volume, *Attachment] {
	return func(yield func(*Volume, *Attachment) bool) {
		for vol := range resolved(&tablesOf(v).volumesOf, &tablesOf(v).volumes, string(id)+sep) {
			if a, ok := vol.AttachmentTo(id); ok && !yield(vol, a) {
				return
			}
		}
	}
}

// OfferedVolume finds the volume that a transfer offers.
func (v *View) OfferedVolume(id TransferID) (*Volume, bool) {
	return named(&tablesOf(v).transfers, &tablesOf(v).volumes, string(id))
}

// OfferedVolumes yields the volumes that are offered to other projects, by the IDs of the transfers.
func (v *View) OfferedVolumes() iter.Seq[*Volume] {
	return resolved(&tablesOf(v).transfers, &tablesOf(v).volumes, "")
}

// VolumesMoving yields the volumes that are being attached or detached, once for each such
// attachment.
func (v *View) VolumesMoving() iter.Seq[*Volume] {
	return resolved(&tablesOf(v).moving, &tablesOf(v).volumes, "")
}

// Snapshot finds a volume snapshot by ID.
func (v *View) Snapshot(id SnapshotID) (*VolumeSnapshot, bool) { return tablesOf(v).snapshots.Get(id) }

// SnapshotsIn yields the volume snapshots of a project, newest first; those of all projects when it is empty.
func (v *View) SnapshotsIn(p ProjectID) iter.Seq[*VolumeSnapshot] {
	return resolved(&tablesOf(v).snapshotsIn, &tablesOf(v).snapshots, string(p)+sep)
}

// SnapshotsOn yields the snapshots whose file a node stores, is creating or owns, by ID.
func (v *View) SnapshotsOn(id NodeID) iter.Seq[*VolumeSnapshot] {
	return resolved(&tablesOf(v).snapshotsOn, &tablesOf(v).snapshots, string(id)+sep)
}

// SnapshotsOf yields the snapshots of a volume, by ID.
func (v *View) SnapshotsOf(id VolumeID) iter.Seq[*VolumeSnapshot] {
	return resolved(&tablesOf(v).snapshotsOf, &tablesOf(v).snapshots, string(id)+sep)
}

// VolumeCopied reports whether a volume's file is being copied, and so must not be changed or
// deleted.
func (v *View) VolumeCopied(id VolumeID) bool { return tablesOf(v).isCopied(id, "") }

// SnapshotCopied is like VolumeCopied, for a snapshot.
func (v *View) SnapshotCopied(id SnapshotID) bool { return tablesOf(v).isCopied("", id) }

// VolumeNeeds is what an instance's volumes require of its node.
type VolumeNeeds struct {
	Node    NodeID // it has the file of a volume that is not shared; "": none has
	Shared  bool   // the node must have the directory for shared volumes
	DiskGiB int64  // room for the volumes whose file will be made there
	Split   bool   // the files are on several nodes

	// Bound means that the files cannot be moved, so only Node is suitable, and with Split no node
	// is. Otherwise they can be moved to any node that has another ComeGiB of free space.
	Bound   bool
	ComeGiB int64

	// DiskGiB and ComeGiB are in the default pool. These are the same for the node's named pools.
	NewInPools, ComeToPools PoolSpace

	Pools   NameList // the Ceph pools that the node must reach
	Storage NameList // the PoolRef of each StoragePool that the node must reach
}

func (t *tables) add(n *VolumeNeeds, v *Volume) {
	size := SpaceIn(v.Backend(), v.SizeGiB)
	if !v.Backend().ClusterWide() && v.File.Node != "" {
		n.ComeGiB, n.ComeToPools = n.ComeGiB+size.DiskGiB, n.ComeToPools.Add(size.Pools)
		n.Bound = n.Bound || len(v.Attachments) > 1 || t.isDead(v.File.Node)
	}
	n.require(v.Backend())
	switch {
	case v.Backend().ClusterWide():
	case v.File.Node == "":
		n.DiskGiB, n.NewInPools = n.DiskGiB+size.DiskGiB, n.NewInPools.Add(size.Pools)
	case n.Node == "" || n.Node == v.Home():
		n.Node = v.Home()
	default:
		n.Split = true
	}
}

// VolumeNeeds tells what the volumes that an instance has ask of its node.
func (v *View) VolumeNeeds(id InstanceID) VolumeNeeds { return v.VolumeNeedsBeside(id, nil) }

// VolumeNeedsBeside is like VolumeNeeds, for an instance that fails over to the replica r and so
// already has the volumes in it.
func (v *View) VolumeNeedsBeside(id InstanceID, r *Replica) VolumeNeeds {
	n := tablesOf(v).volumeNeeds(id, r)
	if in, ok := tablesOf(v).instances.Get(id); ok && n.Node != "" {
		n.Bound = n.Bound || tablesOf(v).leavesFiles(in, r)
	}
	return n
}

// NewVolumeNeeds tells what the volumes of a new instance ask of its node.
func (v *View) NewVolumeNeeds(volumes []NewVolume) VolumeNeeds {
	var n VolumeNeeds
	for i := range volumes {
		nv := &volumes[i]
		if nv.New == nil {
			if vol, ok := tablesOf(v).volumes.Get(nv.Existing); ok {
				tablesOf(v).add(&n, vol)
			}
			continue
		}
		made := *nv.New
		if t, ok := tablesOf(v).volumeType(made.Type); ok {
			made.SetBackend(t.Backend())
		}
		if tablesOf(v).resolveSource(&made) == nil {
			tablesOf(v).add(&n, &made)
		}
	}
	return n
}

func (t *tables) volumeNeeds(id InstanceID, r *Replica) VolumeNeeds {
	var n VolumeNeeds
	for vol := range resolved(&t.volumesOf, &t.volumes, string(id)+sep) {
		n.NewInPools = n.NewInPools.Add(SpaceIn(vol.Backend(), 0).Pools) // Even a copy needs its pool.
		if _, copied := r.Copy(vol.ID); !copied {
			t.add(&n, vol)
		}
	}
	return n
}

// describeTransfer names a transfer after its volume.
func (t *tables) describeTransfer(id string) eventObject {
	if v, ok := named(&t.transfers, &t.volumes, id); ok {
		return eventObject{id: id, name: v.Name, owner: v.Project, found: true}
	}
	return eventObject{}
}

// describeAttachment names an attachment after its volume. Attachments have no index by ID.
func (t *tables) describeAttachment(id string) eventObject {
	for v := range values(&t.volumes) {
		for i := range v.Attachments {
			if string(v.Attachments[i].ID) == id {
				return eventObject{id: id, name: v.Name, owner: v.Project, found: true}
			}
		}
	}
	return eventObject{}
}
