package cluster

import "slices"

func missingVolumeGroup(id VolumeGroupID) *Error { return missing("Group", string(id)) }

func invalidGroup(format string, args ...any) *Error {
	return Errorf(Invalid, "Invalid Group: "+format, args...)
}

func checkGroupTexts(name, description string) *Error {
	return firstOf(checkText("The name", name), checkLines("The description", description, maxText))
}

func (s volumeState) createVolumeGroup(o *CreateVolumeGroup) ([]string, *Error) {
	g := o.Group
	if _, exists := s.t.volumeGroups.Get(g.ID); exists {
		return nil, Errorf(Conflict, "Group %s exists already", g.ID)
	}
	if err := firstOf(checkID("Group", g.ID), checkID("User", g.User), s.identity().checkProjectIs(g.Project),
		checkGroupTexts(g.Name, g.Description), checkText("The zone", g.Zone)); err != nil {
		return nil, err
	}
	if s.quota().exceeds(g.Project, QuotaVolumeGroups, s.t.volumeGroupCount(g.Project), 1) {
		return nil, Errorf(OverQuota, "GroupLimitExceeded: Maximum number of groups allowed (%d) exceeded.",
			s.quota().limit(g.Project, QuotaVolumeGroups)).usedUp("volume groups")
	}
	copies, err := s.t.groupSource(&g)
	if err == nil {
		err = s.t.resolveGroupTypes(&g)
	}
	if err != nil {
		return nil, err
	}
	if len(o.Volumes) < len(copies) {
		return nil, Errorf(Stale, "The source of the group has changed")
	}
	g.Status, g.Remove, g.Times = VolumeGroupCreating, false, VolumeTimes{Created: s.t.meta.Time}
	for i, asked := range copies {
		asked.ID, asked.Project, asked.User = o.Volumes[i], g.Project, g.User
		v, err := s.makeVolume(asked)
		if err != nil {
			for _, made := range s.t.volumesInGroup(g.ID) {
				s.dropVolume(made)
			}
			return nil, err
		}
		v.Group = g.ID
		s.putVolume(v)
	}
	s.putVolumeGroup(&g)
	s.settleVolumeGroup(g.ID)
	return []string{string(g.ID)}, nil
}

// resolveGroupTypes checks the types of a new group, and stores each volume type once, as volumes
// name it.
func (t *tables) resolveGroupTypes(g *VolumeGroup) *Error {
	if _, ok := t.volumeGroupTypes.Get(g.Type); !ok {
		return missing("Group type", g.Type)
	}
	if err := checkAmount("The number of volume types", int64(len(g.VolumeTypes)), 1, maxVolumeTypes); err != nil {
		return err
	}
	var all []string
	for _, name := range g.VolumeTypes {
		kind, ok := t.volumeType(name)
		if !ok {
			return missingType(name)
		}
		if !slices.Contains(all, kind.reference()) {
			all = append(all, kind.reference())
		}
	}
	g.VolumeTypes = all
	return nil
}

// groupSource gives a new group the types of its source, and returns the volumes to create in it.
func (t *tables) groupSource(g *VolumeGroup) (copies []*Volume, err *Error) {
	from := g.SourceGroup
	switch {
	case g.SourceGroup != "" && g.SourceSnapshot != "":
		return nil, invalidGroup("A group is created from a group or from a group snapshot, not from both.")
	case g.SourceGroup != "":
		copies, err = t.clonesOfGroup(g.Project, from)
	case g.SourceSnapshot != "":
		from, copies, err = t.volumesFromGroupSnapshot(g.Project, g.SourceSnapshot)
	default:
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	if len(copies) == 0 {
		return nil, invalidGroup("The source is empty, so no group can be created from it.")
	}
	original, _ := lookup(&t.volumeGroups, from)
	g.Type, g.VolumeTypes, g.Zone = original.Type, original.VolumeTypes, original.Zone
	return copies, nil
}

// clonesOfGroup returns a clone of each volume of a group. Each is copied by itself.
func (t *tables) clonesOfGroup(p ProjectID, id VolumeGroupID) (clones []*Volume, err *Error) {
	g, ok := t.volumeGroups.Get(id)
	switch {
	case !ok || g.Project != p:
		return nil, missingVolumeGroup(id)
	case g.Status != VolumeGroupAvailable:
		return nil, invalidGroup("Source group %s status must be available, it is %s.", id, g.Status)
	}
	attached := 0
	for _, v := range t.keptVolumes(id) {
		if len(v.Attachments) > 0 && !v.Traits.ReadOnly {
			attached++
		}
		clones = append(clones, &Volume{Name: v.Name, SizeGiB: v.SizeGiB, Type: v.Type, Secret: v.Secret,
			Traits: VolumeTraits{Zone: v.Traits.Zone}, Source: &VolumeSource{Volume: v.ID}})
	}
	if kind, _ := lookup(&t.volumeGroupTypes, g.Type); attached > 1 && kind.Consistent() {
		return nil, invalidGroup("The type of group %s has %s, but clones of several attached volumes do not show "+
			"one point in time. Create a group snapshot, and the new group from that.", id, specConsistentSnapshots)
	}
	return clones, nil
}

// checkJoin refuses a volume that a group does not take in addition to the given number.
func (t *tables) checkJoin(v *Volume, id VolumeGroupID, members int) *Error {
	g, ok := t.volumeGroups.Get(id)
	switch {
	case !ok || g.Project != v.Project:
		return missingVolumeGroup(id)
	case g.Status != VolumeGroupAvailable:
		return invalidGroup("Group %s status must be available to add volumes, it is %s.", id, g.Status)
	case !slices.Contains(g.VolumeTypes, v.Type):
		return invalidVolume("The type of volume %s is not one of the volume types of group %s.", v.ID, id)
	case members >= MaxGroupVolumes:
		return invalidGroup("A group has at most %d volumes.", MaxGroupVolumes)
	}
	return nil
}

// checkNewMember is checkJoin for a volume that is being created, in a group or not.
func (t *tables) checkNewMember(v *Volume) *Error {
	if v.Group == "" {
		return nil
	}
	return t.checkJoin(v, v.Group, len(t.volumesInGroup(v.Group)))
}

// checkUngrouped refuses to do something with a volume that is in a group.
func (v *Volume) checkUngrouped(action string) *Error {
	if v.Group != "" {
		return invalidVolume("Volume %s cannot be %s while it belongs to group %s. Remove it from the group first.", v.ID, action, v.Group)
	}
	return nil
}

func (s volumeState) updateVolumeGroup(o *UpdateVolumeGroup) ([]string, *Error) {
	old, ok := s.t.volumeGroups.Get(o.ID)
	switch {
	case !ok:
		return nil, missingVolumeGroup(o.ID)
	case old.Remove:
		return nil, invalidGroup("Group %s is being deleted.", o.ID)
	case old.Status == VolumeGroupCreating && len(o.Remove) > 0:
		return nil, invalidGroup("Group %s is still being created.", o.ID)
	}
	g := *old
	set(&g.Name, o.Name)
	set(&g.Description, o.Description)
	if o.Status != "" {
		if err := checkGroupStatus(o.Status); err != nil {
			return nil, err
		}
		g.Status = o.Status
	}
	changed, err := s.t.regroup(o)
	if err := firstOf(err, checkGroupTexts(g.Name, g.Description)); err != nil {
		return nil, err
	}
	for _, v := range changed {
		s.saveVolume(v)
	}
	g.Times.Updated = s.t.meta.Time
	s.putVolumeGroup(&g)
	return []string{string(g.ID)}, nil
}

func checkGroupStatus(status VolumeGroupStatus) *Error {
	return oneOf("The status", status, VolumeGroupCreating, VolumeGroupAvailable, VolumeGroupDeleting,
		VolumeGroupError, VolumeGroupErrorDeleting)
}

// regroup returns the volumes that an update adds to a group or removes from it, as they are then.
func (t *tables) regroup(o *UpdateVolumeGroup) (changed []*Volume, err *Error) {
	if err := checkAmount("The number of volumes", int64(max(len(o.Add), len(o.Remove))), 0, MaxGroupVolumes); err != nil {
		return nil, err
	}
	members := len(t.volumesInGroup(o.ID))
	for i, id := range slices.Concat(o.Remove, o.Add) {
		old, ok := t.volumes.Get(id)
		if !ok {
			return nil, missingVolume(id)
		}
		v, adds := old.Clone(), i >= len(o.Remove)
		switch {
		case slices.ContainsFunc(changed, func(c *Volume) bool { return c.ID == id }):
			return nil, invalidVolume("Volume %s is named more than once.", id)
		case !adds && v.Group != o.ID:
			return nil, invalidVolume("Volume %s is not in group %s.", id, o.ID)
		case !adds:
			v.Group = ""
			members--
		case v.Group == o.ID: // It is a member already.
		case v.Group != "":
			return nil, v.checkUngrouped("added to another group")
		case v.Status != VolumeAvailable && v.Status != VolumeInUse:
			return nil, invalidVolume("Volume %s status must be available or in-use to join a group, it is %s.", id, v.Status)
		default:
			if err := t.checkJoin(v, o.ID, members); err != nil {
				return nil, err
			}
			v.Group = o.ID
			members++
		}
		changed = append(changed, v)
	}
	return changed, nil
}

func (s volumeState) deleteVolumeGroup(o *DeleteVolumeGroup) ([]string, *Error) {
	old, ok := s.t.volumeGroups.Get(o.ID)
	if !ok {
		return nil, missingVolumeGroup(o.ID)
	}
	for snapshot := range resolved(&s.t.groupSnapshotsIn, &s.t.groupSnapshots, string(old.Project)+sep) {
		if snapshot.Group == o.ID {
			return nil, invalidGroup("Group %s has group snapshots, such as %s. Delete them first.", o.ID, snapshot.ID)
		}
	}
	members := s.t.volumesInGroup(o.ID)
	for _, v := range members {
		switch {
		case v.File.Remove:
		case !o.Volumes:
			return nil, invalidGroup("Group %s still contains volumes. Remove them, or delete it with delete-volumes.", o.ID)
		case len(v.Attachments) > 0:
			return nil, invalidGroup("Volume %s of group %s is attached. Detach it first.", v.ID, o.ID)
		case s.hasSnapshots(v.ID):
			return nil, invalidGroup("Volume %s of group %s has snapshots. Delete them first.", v.ID, o.ID)
		case s.t.isCopied(v.ID, "") || !slices.Contains(deletable, v.Status) && v.Status != VolumeCreating:
			return nil, invalidGroup("Volume %s of group %s is %s or is being copied, and cannot be deleted now.", v.ID, o.ID, v.Status)
		}
	}
	for _, v := range members {
		s.endVolume(v)
	}
	g := *old
	g.Status, g.Remove, g.Times.Updated = VolumeGroupDeleting, true, s.t.meta.Time
	s.putVolumeGroup(&g)
	s.settleVolumeGroup(g.ID)
	return []string{string(g.ID)}, nil
}

// settleVolumeGroup ends the creation or the deletion of a group once its volumes allow that. It is
// called for each change of a volume, most of which are in no group.
func (s volumeState) settleVolumeGroup(id VolumeGroupID) {
	old, ok := s.t.volumeGroups.Get(id)
	if !ok || !old.Remove && old.Status != VolumeGroupCreating {
		return
	}
	members := s.t.volumesInGroup(id)
	some := func(status VolumeStatus) bool {
		return slices.ContainsFunc(members, func(v *Volume) bool { return v.Status == status })
	}
	g := *old
	switch {
	case g.Remove && len(members) == 0:
		s.dropVolumeGroup(old)
		return
	case g.Remove && some(VolumeErrorDeleting):
		g.Status = VolumeGroupErrorDeleting
	case g.Remove:
		return
	case some(VolumeError):
		g.Status = VolumeGroupError
	case some(VolumeCreating):
		return
	default:
		g.Status = VolumeGroupAvailable
	}
	g.Times.Updated = s.t.meta.Time
	s.putVolumeGroup(&g)
}
