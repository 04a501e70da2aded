package cluster

import "slices"

// This file tells the guards of commands which instances an op on volumes acts on; see serverOp.

func (o *AttachVolume) servers(*View) []InstanceID   { return []InstanceID{o.Attachment.Instance} }
func (o *CaptureVolumes) servers(*View) []InstanceID { return []InstanceID{o.ID} }
func (o *DetachVolume) servers(*View) []InstanceID   { return []InstanceID{o.Instance} }

func (o *CreateVolume) servers(v *View) []InstanceID   { return tablesOf(v).mirroringSource(&o.Volume) }
func (o *ScheduleVolume) servers(v *View) []InstanceID { return tablesOf(v).mirroringSource(&o.Volume) }
func (o *ExtendVolume) servers(v *View) []InstanceID   { return tablesOf(v).mirroring(o.ID) }
func (o *UpdateVolume) servers(v *View) []InstanceID   { return tablesOf(v).mirroring(o.ID) }
func (o *UploadVolume) servers(v *View) []InstanceID   { return tablesOf(v).mirroring(o.ID) }

func (o *CreateVolumeSnapshot) servers(v *View) []InstanceID {
	return tablesOf(v).mirroring(o.Snapshot.Volume)
}

func (o *UpdateVolumeSnapshot) servers(v *View) []InstanceID {
	t := tablesOf(v)
	n, _ := lookup(&t.snapshots, o.ID)
	return t.mirroring(n.Volume)
}

func (o *CreateVolumeGroup) servers(v *View) []InstanceID {
	return tablesOf(v).mirroringGroup(o.Group.SourceGroup)
}

func (o *CreateGroupSnapshot) servers(v *View) []InstanceID {
	return tablesOf(v).mirroringGroup(o.Snapshot.Group)
}

func (o *AttachVolume) isLocal(v *View) bool {
	if o.New != nil {
		t, ok := tablesOf(v).volumeType(o.New.Type)
		return ok && !t.Backend().ClusterWide()
	}
	volume, ok := tablesOf(v).volumes.Get(o.Volume)
	return ok && !volume.Backend().ClusterWide()
}

func (o *DetachVolume) isLocal(v *View) bool          { return len(tablesOf(v).mirroring(o.Volume)) > 0 }
func (o *UpdateVolume) setsStatus(*View) bool         { return o.Status != "" }
func (o *UpdateVolumeSnapshot) setsStatus(*View) bool { return o.Status != "" }

func (o *RetypeVolume) servers(v *View) []InstanceID  { return tablesOf(v).serversOfVolume(o.ID) }
func (o *ReimageVolume) servers(v *View) []InstanceID { return tablesOf(v).serversOfVolume(o.ID) }

// retypedServers selects the servers of a volume to which an UpdateVolume gives another type.
func retypedServers(v *View, op Op) []InstanceID {
	if o := op.(*UpdateVolume); o.Type != "" {
		return tablesOf(v).serversOfVolume(o.ID)
	}
	return nil
}

func (t *tables) serversOfVolume(id VolumeID) (ids []InstanceID) {
	v, _ := lookup(&t.volumes, id)
	for i := range v.Attachments {
		ids = append(ids, v.Attachments[i].Instance)
	}
	return ids
}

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
