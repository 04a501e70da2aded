package cluster

import (
	"iter"
	"slices"
	"strconv"
)

// KeyConsistent is the metadata key of a snapshot that tells whether all snapshots of its group
// snapshot show one point in time: "true" or "false".
const KeyConsistent = "kilonova:consistent"

// GroupSnapshot is a snapshot of each volume of a group. The snapshots name it in their purpose.
// The volumes that are attached to one instance are copied at one point in time.
type GroupSnapshot struct {
	ID          GroupSnapshotID   `json:"id"`
	Project     ProjectID         `json:"project"`
	User        UserID            `json:"user"`
	Group       VolumeGroupID     `json:"group"`
	Name        string            `json:"name,omitempty"`
	Description string            `json:"description,omitempty"`
	Snapshots   int               `json:"snapshots"` // how many it has when it is complete
	Status      VolumeGroupStatus `json:"status"`
	Remove      bool              `json:"remove,omitempty"` // it is removed with its last snapshot
	Times       VolumeTimes       `json:"times"`
}

// CreateGroupSnapshot begins a snapshot of every volume of a group, or of none. The proposer fills
// in ID, User, Group, Name and Description. Invalid if the group's type demands one point in time
// and that cannot be promised.
type CreateGroupSnapshot struct {
	Snapshot GroupSnapshot `json:"snapshot"`

	// Snapshots are IDs for the snapshots of the volumes. Stale if there are too few.
	Snapshots []SnapshotID `json:"snapshots"`
}

// ResetGroupSnapshot sets the status of a group snapshot, for an administrator.
type ResetGroupSnapshot struct {
	ID     GroupSnapshotID   `json:"id"`
	Status VolumeGroupStatus `json:"status"`
}

// DeleteGroupSnapshot removes a group snapshot with its snapshots.
type DeleteGroupSnapshot struct {
	ID GroupSnapshotID `json:"id"`
}

// Kind implements Op.
func (*CreateGroupSnapshot) Kind() Kind { return 425 }
func (*ResetGroupSnapshot) Kind() Kind  { return 426 }
func (*DeleteGroupSnapshot) Kind() Kind { return 427 }

// GroupSnapshot returns the group snapshot that the snapshot is a part of, or "".
func (n *VolumeSnapshot) GroupSnapshot() GroupSnapshotID {
	if n.For == nil {
		return ""
	}
	return n.For.GroupSnapshot
}

// GroupSnapshot finds a group snapshot by ID.
func (v *View) GroupSnapshot(id GroupSnapshotID) (*GroupSnapshot, bool) {
	return tablesOf(v).groupSnapshots.Get(id)
}

// GroupSnapshotsIn is VolumeGroupsIn for group snapshots.
func (v *View) GroupSnapshotsIn(p ProjectID, from *GroupSnapshot) iter.Seq[*GroupSnapshot] {
	start := string(p) + sep
	if from != nil {
		start = bornKey(p, from.Times.Created, string(from.ID))
	}
	return resolvedSince(&tablesOf(v).groupSnapshotsIn, &tablesOf(v).groupSnapshots, string(p)+sep, start)
}

// VolumeAwaitsGroupSnapshot reports whether a group snapshot that includes the volume is still being
// taken. No guest gets the volume meanwhile: what it wrote to its other volumes could otherwise be
// in their snapshots, while what it wrote to this one before is not.
func (v *View) VolumeAwaitsGroupSnapshot(id VolumeID) bool {
	for n := range v.SnapshotsOf(id) {
		if n.GroupSnapshot() != "" && slices.ContainsFunc(tablesOf(v).snapshotsInGroup(n.GroupSnapshot()), beingTaken) {
			return true
		}
	}
	return false
}

func beingTaken(n *VolumeSnapshot) bool { return n.Status == SnapshotCreating && n.File.Format == "" }

func (t *tables) snapshotsInGroup(id GroupSnapshotID) []*VolumeSnapshot {
	return collect(resolved(&t.groupedSnapshots, &t.snapshots, string(id)+sep))
}

func (s volumeState) putGroupSnapshot(g *GroupSnapshot) {
	s.t.groupSnapshots.Set(g.ID, g)
	for _, p := range []ProjectID{g.Project, ""} {
		s.t.groupSnapshotsIn.Set(bornKey(p, g.Times.Created, string(g.ID)), g.ID)
	}
}

func (s volumeState) dropGroupSnapshot(g *GroupSnapshot) {
	s.t.groupSnapshots.Delete(g.ID)
	for _, p := range []ProjectID{g.Project, ""} {
		s.t.groupSnapshotsIn.Delete(bornKey(p, g.Times.Created, string(g.ID)))
	}
}

func missingGroupSnapshot(id GroupSnapshotID) *Error { return missing("GroupSnapshot", string(id)) }

func invalidGroupSnapshot(format string, args ...any) *Error {
	return Errorf(Invalid, "Invalid GroupSnapshot: "+format, args...)
}

// checkUngrouped refuses to do something with a snapshot that is a part of a group snapshot.
func (n *VolumeSnapshot) checkUngrouped(action string) *Error {
	if id := n.GroupSnapshot(); id != "" {
		return Errorf(Invalid, "Invalid snapshot: Snapshot %s cannot be %s, because it is a part of group snapshot %s.", n.ID, action, id)
	}
	return nil
}

func (s volumeState) createGroupSnapshot(o *CreateGroupSnapshot) ([]string, *Error) {
	g := o.Snapshot
	group, ok := s.t.volumeGroups.Get(g.Group)
	if !ok {
		return nil, missingVolumeGroup(g.Group)
	}
	_, exists := s.t.groupSnapshots.Get(g.ID)
	members := s.t.keptVolumes(group.ID)
	switch {
	case exists:
		return nil, Errorf(Conflict, "Group snapshot %s exists already", g.ID)
	case group.Status != VolumeGroupAvailable:
		return nil, invalidGroup("Group %s status must be available, it is %s.", group.ID, group.Status)
	case len(members) == 0:
		return nil, invalidGroup("Group %s has no volumes.", group.ID)
	case len(o.Snapshots) < len(members):
		return nil, Errorf(Stale, "The volumes of group %s have changed", group.ID)
	}
	if err := firstOf(checkID("Group snapshot", g.ID), checkGroupTexts(g.Name, g.Description)); err != nil {
		return nil, err
	}
	consistent := s.t.oneMoment(members)
	if kind, _ := lookup(&s.t.volumeGroupTypes, group.Type); !consistent && kind.Consistent() {
		return nil, invalidGroup("The type of group %s has %s, but its volumes cannot be copied at one point in time. "+
			"They may be attached to one server only, which is not shelved, and those in a Ceph pool cannot be combined with attached volumes elsewhere.",
			group.ID, specConsistentSnapshots)
	}
	g.Project, g.Snapshots, g.Remove = group.Project, len(members), false
	g.Status, g.Times = VolumeGroupCreating, VolumeTimes{Created: s.t.meta.Time}
	if err := s.snapshotMembers(&g, members, o.Snapshots, consistent); err != nil {
		for _, n := range s.t.snapshotsInGroup(g.ID) {
			s.dropSnapshot(n)
		}
		return nil, err
	}
	s.putGroupSnapshot(&g)
	s.settleGroupSnapshot(g.ID)
	return []string{string(g.ID)}, nil
}

// momentOf returns the purpose that a volume's snapshot shares with those that are taken at the
// same point in time: one node can do that for the volumes of one instance on one kind of storage.
func (t *tables) momentOf(v *Volume) SnapshotPurpose {
	candidates := t.writers(v)
	for i := range v.Attachments {
		if in, ok := t.instances.Get(v.Attachments[i].Instance); ok && in.Node != "" {
			candidates = append(candidates, in)
		}
	}
	if len(candidates) == 0 || v.Traits.ReadOnly {
		return SnapshotPurpose{}
	}
	p := SnapshotPurpose{Instance: candidates[0].ID, Together: true}
	if b := v.Backend(); !b.Files() {
		p.Backend = b.Name()
	}
	return p
}

// oneMoment reports whether snapshots of the volumes show one point in time. Those that no guest
// can write to do not change until all are copied.
func (t *tables) oneMoment(volumes []*Volume) bool {
	moments := map[SnapshotPurpose]bool{}
	for _, v := range volumes {
		if len(v.Attachments) == 0 || v.Traits.ReadOnly {
			continue
		}
		p := t.momentOf(v)
		if !p.Together || len(v.Attachments) > 1 { // A shelved or a second instance may be started at any time.
			return len(volumes) == 1
		}
		moments[p] = true
	}
	return len(moments) <= 1
}

// snapshotMembers creates the snapshots of a group snapshot. After an error, some may be left.
func (s volumeState) snapshotMembers(g *GroupSnapshot, members []*Volume, ids []SnapshotID, consistent bool) *Error {
	for i, v := range members {
		purpose := s.t.momentOf(v)
		purpose.GroupSnapshot = g.ID
		asked := VolumeSnapshot{ID: ids[i], Volume: v.ID, Project: g.Project, User: g.User, Name: g.Name, Description: g.Description,
			For: &purpose, Metadata: map[string]string{KeyConsistent: strconv.FormatBool(consistent)}}
		if _, err := s.createSnapshot(&CreateVolumeSnapshot{Snapshot: asked, Force: true, Encrypted: true}); err != nil {
			return err
		}
		n, _ := s.t.snapshots.Get(asked.ID)
		if in, ok := s.t.instances.Get(purpose.Instance); ok && n.Backend().NeedsOwner() && n.File.Node != "" {
			n = n.Clone()
			n.File.Node = in.Node // Another node may own the volume.
			s.putSnapshot(n)
		}
		if beingTaken(n) && n.File.Node != "" && s.t.isDead(n.File.Node) {
			return invalidGroup("The host of volume %s is down.", v.ID)
		}
	}
	s.alignReflinks(s.t.snapshotsInGroup(g.ID))
	return nil
}

// volumesFromGroupSnapshot returns the group of a group snapshot, and a volume for each snapshot.
func (t *tables) volumesFromGroupSnapshot(p ProjectID, id GroupSnapshotID) (_ VolumeGroupID, volumes []*Volume, _ *Error) {
	g, ok := t.groupSnapshots.Get(id)
	snapshots := t.snapshotsInGroup(id)
	switch {
	case !ok || g.Project != p:
		return "", nil, missingGroupSnapshot(id)
	case g.Status != VolumeGroupAvailable:
		return "", nil, invalidGroupSnapshot("Group snapshot %s status must be available, it is %s.", id, g.Status)
	case len(snapshots) < g.Snapshots:
		return "", nil, invalidGroupSnapshot("A snapshot of group snapshot %s was deleted.", id)
	}
	for _, n := range snapshots {
		original, _ := lookup(&t.volumes, n.Volume)
		if original.Project != p { // It was transferred without its snapshots.
			original = &Volume{}
		}
		volumes = append(volumes, &Volume{Name: original.Name, SizeGiB: n.SizeGiB, Type: n.Type, Secret: n.Secret,
			Traits: VolumeTraits{Zone: original.Traits.Zone}, Source: &VolumeSource{Snapshot: n.ID}})
	}
	return g.Group, volumes, nil
}

func (s volumeState) resetGroupSnapshot(o *ResetGroupSnapshot) ([]string, *Error) {
	old, ok := s.t.groupSnapshots.Get(o.ID)
	switch {
	case !ok:
		return nil, missingGroupSnapshot(o.ID)
	case old.Remove:
		return nil, invalidGroupSnapshot("Group snapshot %s is being deleted.", o.ID)
	}
	if err := checkGroupStatus(o.Status); err != nil {
		return nil, err
	}
	g := *old
	g.Status, g.Times.Updated = o.Status, s.t.meta.Time
	s.putGroupSnapshot(&g)
	return []string{string(g.ID)}, nil
}

func (s volumeState) deleteGroupSnapshot(o *DeleteGroupSnapshot) ([]string, *Error) {
	old, ok := s.t.groupSnapshots.Get(o.ID)
	switch {
	case !ok:
		return nil, missingGroupSnapshot(o.ID)
	case old.Status == VolumeGroupCreating:
		return nil, invalidGroupSnapshot("Group snapshot %s status must be available or error, it is %s.", o.ID, old.Status)
	}
	members := s.t.snapshotsInGroup(o.ID)
	for _, n := range members {
		if n.Status == SnapshotRestoring || s.t.isCopied("", n.ID) {
			return nil, invalidGroupSnapshot("Snapshot %s is being copied to a volume.", n.ID)
		}
	}
	g := *old
	g.Status, g.Remove, g.Times.Updated = VolumeGroupDeleting, true, s.t.meta.Time
	s.putGroupSnapshot(&g)
	for _, n := range members {
		s.endSnapshot(n)
	}
	s.settleGroupSnapshot(g.ID)
	return []string{string(g.ID)}, nil
}

// settleGroupSnapshot derives the status of a group snapshot from its snapshots. It is called for
// each change of a snapshot, most of which are in no group snapshot.
func (s volumeState) settleGroupSnapshot(id GroupSnapshotID) {
	old, ok := s.t.groupSnapshots.Get(id)
	if !ok {
		return
	}
	members := s.t.snapshotsInGroup(id)
	some := func(statuses ...SnapshotStatus) bool {
		return slices.ContainsFunc(members, func(n *VolumeSnapshot) bool { return slices.Contains(statuses, n.Status) })
	}
	g := *old
	switch {
	case g.Remove && len(members) == 0:
		s.dropGroupSnapshot(old)
		return
	case g.Remove && some(SnapshotErrorDeleting):
		g.Status = VolumeGroupErrorDeleting
	case g.Remove:
		g.Status = VolumeGroupDeleting
	case len(members) < g.Snapshots || some(SnapshotError, SnapshotDeleting, SnapshotErrorDeleting):
		g.Status = VolumeGroupError
		s.failSnapshots(members)
	case g.Status == VolumeGroupCreating && !some(SnapshotCreating):
		g.Status = VolumeGroupAvailable
	}
	if g.Status != old.Status {
		g.Times.Updated = s.t.meta.Time
		s.putGroupSnapshot(&g)
	}
}

// failGroupSnapshotsOn fails the group snapshots that wait for a node which is dead or being removed.
// They would otherwise block their other volumes and the servers of those.
func (s volumeState) failGroupSnapshotsOn(node NodeID) {
	for _, listed := range collect(resolved(&s.t.snapshotsOn, &s.t.snapshots, string(node)+sep)) {
		old, _ := s.t.snapshots.Get(listed.ID) // It may have failed with another of its group.
		if old.GroupSnapshot() != "" && beingTaken(old) {
			n := old.Clone()
			n.Status, n.Fault = SnapshotError, "The volume's host went down or was removed before the snapshot was taken."
			n.Generation++
			s.saveSnapshot(n)
		}
	}
}

// failSnapshots ends the snapshots of a failed group snapshot that have not been taken yet.
func (s volumeState) failSnapshots(members []*VolumeSnapshot) {
	for _, old := range members {
		if beingTaken(old) {
			n := old.Clone()
			n.Status, n.Fault = SnapshotError, "Another snapshot of the group snapshot failed or was deleted."
			n.Generation++
			n.Revision, n.Times.Updated = s.t.meta.Index, s.t.meta.Time
			s.putSnapshot(n)
		}
	}
}
