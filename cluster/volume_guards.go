package cluster

import "slices"

// This file tells the guards of commands which instances an op on volumes acts on; see serverOp.

func (o *AttachVolume) servers(*tables) []InstanceID   { return []InstanceID{o.Attachment.Instance} }
func (o *CaptureVolumes) servers(*tables) []InstanceID { return []InstanceID{o.ID} }
func (o *DetachVolume) servers(*tables) []InstanceID   { return []InstanceID{o.Instance} }

func (o *CreateVolume) servers(t *tables) []InstanceID   { return t.mirroringSource(&o.Volume) }
func (o *ScheduleVolume) servers(t *tables) []InstanceID { return t.mirroringSource(&o.Volume) }
func (o *ExtendVolume) servers(t *tables) []InstanceID   { return t.mirroring(o.ID) }
func (o *UpdateVolume) servers(t *tables) []InstanceID   { return t.mirroring(o.ID) }
func (o *UploadVolume) servers(t *tables) []InstanceID   { return t.mirroring(o.ID) }

func (o *CreateVolumeSnapshot) servers(t *tables) []InstanceID { return t.mirroring(o.Snapshot.Volume) }

func (o *UpdateVolumeSnapshot) servers(t *tables) []InstanceID {
	n, _ := lookup(&t.snapshots, o.ID)
	return t.mirroring(n.Volume)
}

func (o *CreateVolumeGroup) servers(t *tables) []InstanceID {
	return t.mirroringGroup(o.Group.SourceGroup)
}

func (o *CreateGroupSnapshot) servers(t *tables) []InstanceID {
	return t.mirroringGroup(o.Snapshot.Group)
}

func (o *AttachVolume) isLocal(t *tables) bool {
	v, ok := t.volumes.Get(o.Volume)
	return ok && !v.Backend().ClusterWide()
}

func (o *DetachVolume) isLocal(t *tables) bool          { return len(t.mirroring(o.Volume)) > 0 }
func (o *UpdateVolume) setsStatus(*tables) bool         { return o.Status != "" }
func (o *UpdateVolumeSnapshot) setsStatus(*tables) bool { return o.Status != "" }

// mirroring returns the instances whose replicas would include a volume.
func (t *tables) mirroring(id VolumeID) (ids []InstanceID) {
	if v, ok := t.volumes.Get(id); ok && !v.Backend().ClusterWide() {
		for i := range v.Attachments {
			ids = append(ids, v.Attachments[i].Instance)
		}
	}
	return ids
}

// mirroringSource is mirroring for the volume of which a new one is a clone.
func (t *tables) mirroringSource(v *Volume) []InstanceID {
	if v.Source == nil {
		return nil
	}
	return t.mirroring(v.Source.Volume)
}

func (t *tables) mirroringGroup(id VolumeGroupID) (ids []InstanceID) {
	for _, v := range t.keptVolumes(id) {
		ids = append(ids, t.mirroring(v.ID)...)
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}
