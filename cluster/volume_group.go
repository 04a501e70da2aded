package cluster

import (
	"iter"
	"slices"
	"strings"

	"github.com/tidwall/btree"
)

// VolumeGroupID and GroupSnapshotID are UUIDs in lower-case canonical form.
type (
	VolumeGroupID   string
	GroupSnapshotID string
)

// VolumeGroupStatus is Cinder's status of a volume group or a group snapshot.
type VolumeGroupStatus string

// The statuses of volume groups and group snapshots.
const (
	VolumeGroupCreating      VolumeGroupStatus = "creating"
	VolumeGroupAvailable     VolumeGroupStatus = "available"
	VolumeGroupDeleting      VolumeGroupStatus = "deleting"
	VolumeGroupError         VolumeGroupStatus = "error"
	VolumeGroupErrorDeleting VolumeGroupStatus = "error_deleting"
)

// MaxGroupVolumes is how many volumes a group has at most.
const MaxGroupVolumes = 256

// specConsistentSnapshots is the spec of a group type whose snapshots must show one point in time.
const specConsistentSnapshots = "consistent_group_snapshot_enabled"

// VolumeGroup is Cinder's generic volume group. Its volumes name it in Volume.Group.
type VolumeGroup struct {
	ID          VolumeGroupID     `json:"id"`
	Project     ProjectID         `json:"project"`
	User        UserID            `json:"user"`
	Name        string            `json:"name,omitempty"`
	Description string            `json:"description,omitempty"`
	Type        string            `json:"type"`         // ID of a VolumeGroupType
	VolumeTypes []string          `json:"volume_types"` // that its volumes may have, as in Volume.Type
	Zone        string            `json:"zone,omitempty"`
	Status      VolumeGroupStatus `json:"status"`
	Remove      bool              `json:"remove,omitempty"` // it is removed with its last volume
	Times       VolumeTimes       `json:"times"`

	// At most one of these names what the group was created from.
	SourceGroup    VolumeGroupID   `json:"source_group,omitempty"`
	SourceSnapshot GroupSnapshotID `json:"source_snapshot,omitempty"`
}

// CreateVolumeGroup creates a group. The proposer fills in ID, Project, User, Name, Description, and
// either Type, VolumeTypes and Zone, or one source. OverQuota past the project's limits.
type CreateVolumeGroup struct {
	Group VolumeGroup `json:"group"`

	// Volumes are IDs for the copies of the source's volumes or snapshots. Stale if there are too few.
	Volumes []VolumeID `json:"volumes,omitempty"`
}

// UpdateVolumeGroup changes a group: everything that it names, or nothing. A nil field stays as it is.
type UpdateVolumeGroup struct {
	ID          VolumeGroupID     `json:"id"`
	Name        *string           `json:"name,omitempty"`
	Description *string           `json:"description,omitempty"`
	Add         []VolumeID        `json:"add,omitempty"`
	Remove      []VolumeID        `json:"remove,omitempty"`
	Status      VolumeGroupStatus `json:"status,omitempty"` // for administrators
}

// DeleteVolumeGroup removes a group that has no group snapshots. It must be empty, unless Volumes
// has its volumes deleted too.
type DeleteVolumeGroup struct {
	ID      VolumeGroupID `json:"id"`
	Volumes bool          `json:"volumes,omitempty"`
}

// Kind implements Op.
func (*CreateVolumeGroup) Kind() Kind { return 422 }
func (*UpdateVolumeGroup) Kind() Kind { return 423 }
func (*DeleteVolumeGroup) Kind() Kind { return 424 }

// volumeGroupTables holds volume groups and group snapshots.
type volumeGroupTables struct {
	volumeGroups     btree.Map[VolumeGroupID, *VolumeGroup]
	volumeGroupsIn   btree.Map[string, VolumeGroupID] // as volumesIn
	groupVolumes     btree.Map[string, VolumeID]      // group, volume
	groupSnapshots   btree.Map[GroupSnapshotID, *GroupSnapshot]
	groupSnapshotsIn btree.Map[string, GroupSnapshotID] // as volumesIn
	groupedSnapshots btree.Map[string, SnapshotID]      // group snapshot, snapshot
}

func (volumeGroupTables) commands() []commandDef {
	return []commandDef{
		op("CreateVolumeGroup", volumeState.createVolumeGroup).
			guards(ungated, outdatesReplica, ignoresLock),
		op("UpdateVolumeGroup", volumeState.updateVolumeGroup).
			guards(ungated, keepsCopies, noServer),
		op("DeleteVolumeGroup", volumeState.deleteVolumeGroup).
			guards(ungated, keepsCopies, noServer),
		op("CreateGroupSnapshot", volumeState.createGroupSnapshot).
			guards(ungated, outdatesReplica, ignoresLock),
		op("ResetGroupSnapshot", volumeState.resetGroupSnapshot).
			guards(ungated, keepsCopies, noServer),
		op("DeleteGroupSnapshot", volumeState.deleteGroupSnapshot).
			guards(ungated, keepsCopies, noServer),
	}
}

func (volumeGroupTables) tables() []tableDef {
	return []tableDef{
		stored(166, func(t *tables) *btree.Map[VolumeGroupID, *VolumeGroup] { return &t.volumeGroups }, volumeState.putVolumeGroup),
		stored(167, func(t *tables) *btree.Map[GroupSnapshotID, *GroupSnapshot] { return &t.groupSnapshots }, volumeState.putGroupSnapshot),
		derived("volume groups of projects", func(t *tables) *btree.Map[string, VolumeGroupID] { return &t.volumeGroupsIn }),
		derived("volumes of groups", func(t *tables) *btree.Map[string, VolumeID] { return &t.groupVolumes }),
		derived("group snapshots of projects", func(t *tables) *btree.Map[string, GroupSnapshotID] { return &t.groupSnapshotsIn }),
		derived("snapshots of group snapshots", func(t *tables) *btree.Map[string, SnapshotID] { return &t.groupedSnapshots }),
	}
}

// Consistent reports whether the type demands that group snapshots show one point in time. Cinder
// writes the spec as "<is> True".
func (t *VolumeGroupType) Consistent() bool {
	value := strings.TrimPrefix(strings.TrimSpace(t.Specs[specConsistentSnapshots]), "<is>")
	return strings.EqualFold(strings.TrimSpace(value), "true")
}

// VolumeGroup finds a volume group by ID.
func (v *View) VolumeGroup(id VolumeGroupID) (*VolumeGroup, bool) {
	return tablesOf(v).volumeGroups.Get(id)
}

// VolumeGroupsIn yields the groups of a project, or of all projects if p is empty, newest first. It
// begins with from, unless that is nil.
func (v *View) VolumeGroupsIn(p ProjectID, from *VolumeGroup) iter.Seq[*VolumeGroup] {
	start := string(p) + sep
	if from != nil {
		start = bornKey(p, from.Times.Created, string(from.ID))
	}
	return resolvedSince(&tablesOf(v).volumeGroupsIn, &tablesOf(v).volumeGroups, string(p)+sep, start)
}

// resolvedSince is resolved for the index entries from the key start on.
func resolvedSince[K ~string, V any](index *btree.Map[string, K], m *btree.Map[K, V], prefix, start string) iter.Seq[V] {
	return func(yield func(V) bool) {
		index.Ascend(start, func(k string, id K) bool {
			x, _ := m.Get(id)
			return strings.HasPrefix(k, prefix) && yield(x)
		})
	}
}

// VolumeGroupCount returns how many volume groups a project has.
func (v *View) VolumeGroupCount(p ProjectID) int64 { return tablesOf(v).volumeGroupCount(p) }

func (t *tables) volumeGroupCount(p ProjectID) (n int64) {
	for range prefixed(&t.volumeGroupsIn, string(p)+sep) {
		n++
	}
	return n
}

// GroupVolumes returns the volumes of a group, by ID.
func (v *View) GroupVolumes(id VolumeGroupID) []*Volume { return tablesOf(v).volumesInGroup(id) }

func (t *tables) volumesInGroup(id VolumeGroupID) []*Volume {
	return collect(resolved(&t.groupVolumes, &t.volumes, string(id)+sep))
}

// keptVolumes returns the volumes of a group that are not being deleted.
func (t *tables) keptVolumes(id VolumeGroupID) []*Volume {
	return slices.DeleteFunc(t.volumesInGroup(id), func(v *Volume) bool { return v.File.Remove })
}

// anyVolumeGroup reports whether a group matches. It looks at all of them, for changes of types.
func (t *tables) anyVolumeGroup(matches func(*VolumeGroup) bool) bool {
	return len(chosen(&t.volumeGroups, matches)) > 0
}

func (s volumeState) putVolumeGroup(g *VolumeGroup) {
	s.t.volumeGroups.Set(g.ID, g)
	for _, p := range []ProjectID{g.Project, ""} {
		s.t.volumeGroupsIn.Set(bornKey(p, g.Times.Created, string(g.ID)), g.ID)
	}
}

func (s volumeState) dropVolumeGroup(g *VolumeGroup) {
	s.t.volumeGroups.Delete(g.ID)
	for _, p := range []ProjectID{g.Project, ""} {
		s.t.volumeGroupsIn.Delete(bornKey(p, g.Times.Created, string(g.ID)))
	}
}

// volumeGroups checks that groups, group snapshots and their members agree.
func (c *verifier) volumeGroups() {
	t := tablesOf(c.v)
	for v := range values(&t.volumes) {
		if g, ok := t.volumeGroups.Get(v.Group); v.Group != "" && (!ok || g.Project != v.Project || !slices.Contains(g.VolumeTypes, v.Type)) {
			c.fail("volume %s is in group %s, which is missing or does not take it", v.ID, v.Group)
		}
	}
	for n := range values(&t.snapshots) {
		if g, ok := t.groupSnapshots.Get(n.GroupSnapshot()); n.GroupSnapshot() != "" && (!ok || g.Project != n.Project) {
			c.fail("snapshot %s is in group snapshot %s, which is missing or of another project", n.ID, n.GroupSnapshot())
		}
	}
	for g := range values(&t.groupSnapshots) {
		if _, ok := t.volumeGroups.Get(g.Group); !ok {
			c.fail("group snapshot %s is of group %s, which is not there", g.ID, g.Group)
		}
	}
}
