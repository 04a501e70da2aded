package cluster

import (
	"iter"
	"maps"

	"github.com/tidwall/btree"
)

// VolumeGroupType is Cinder's group type: a named set of specs for groups of volumes.
type VolumeGroupType struct {
	ID          string            `json:"id"` // a UUID
	Revision    uint64            `json:"revision"`
	Name        string            `json:"name"` // differs from all others
	Description string            `json:"description,omitempty"`
	Private     bool              `json:"private,omitempty"` // only administrators see it
	Specs       map[string]string `json:"specs,omitempty"`
	Created     Time              `json:"created"`
}

// PutVolumeGroupType creates or replaces a group type. Conflict if another one has its name.
type PutVolumeGroupType struct {
	Type VolumeGroupType `json:"type"`
}

// DeleteVolumeGroupType removes a group type.
type DeleteVolumeGroupType struct {
	ID string `json:"id"`
}

// Kind implements Op.
func (*PutVolumeGroupType) Kind() Kind { return 279 }

// Kind implements Op.
func (*DeleteVolumeGroupType) Kind() Kind { return 280 }

// volumeGroupTypeTables holds group types.
type volumeGroupTypeTables struct {
	volumeGroupTypes btree.Map[string, *VolumeGroupType]
}

func (volumeGroupTypeTables) commands() []commandDef {
	return []commandDef{
		op("PutVolumeGroupType", volumeState.saveVolumeGroupType).
			guards(ungated, keepsCopies, noServer),
		op("DeleteVolumeGroupType", volumeState.deleteVolumeGroupType).
			guards(ungated, keepsCopies, noServer),
	}
}

func (volumeGroupTypeTables) tables() []tableDef {
	return []tableDef{
		stored(97, func(t *tables) *btree.Map[string, *VolumeGroupType] { return &t.volumeGroupTypes },
			volumeState.putVolumeGroupType),
	}
}

// Clone returns a copy that may be changed.
func (t *VolumeGroupType) Clone() *VolumeGroupType {
	c := *t
	c.Specs = maps.Clone(t.Specs)
	return &c
}

// VolumeGroupType finds a group type by its ID.
func (v *View) VolumeGroupType(id string) (*VolumeGroupType, bool) {
	return tablesOf(v).volumeGroupTypes.Get(id)
}

// VolumeGroupTypes yields all group types, by ID.
func (v *View) VolumeGroupTypes() iter.Seq[*VolumeGroupType] {
	return values(&tablesOf(v).volumeGroupTypes)
}

func (s volumeState) putVolumeGroupType(t *VolumeGroupType) { s.t.volumeGroupTypes.Set(t.ID, t) }

func (s volumeState) saveVolumeGroupType(o *PutVolumeGroupType) ([]string, *Error) {
	t := o.Type.Clone()
	old, exists := lookup(&s.t.volumeGroupTypes, t.ID)
	if err := firstOf(
		checkID("Group type", t.ID),
		checkName("The group type's name", t.Name),
		checkLines("The group type's description", t.Description, maxText),
		checkMap("The group specs", t.Specs, maxProperties, maxText),
		revised("Group type", t.ID, t.Revision, old.Revision, exists),
	); err != nil {
		return nil, err
	}
	for other := range values(&s.t.volumeGroupTypes) {
		if other.Name == t.Name && other.ID != t.ID {
			return nil, Errorf(Conflict, "Group Type %s already exists.", t.Name)
		}
	}
	if !exists && s.t.volumeGroupTypes.Len() >= maxVolumeTypes {
		return nil, Errorf(OverQuota, "There are %d group types already", maxVolumeTypes)
	}
	t.Revision, t.Created = s.t.meta.Index, firstTime(old.Created, s.t.meta.Time)
	s.putVolumeGroupType(t)
	return []string{t.ID}, nil
}

func (s volumeState) deleteVolumeGroupType(o *DeleteVolumeGroupType) ([]string, *Error) {
	if s.t.anyVolumeGroup(func(g *VolumeGroup) bool { return g.Type == o.ID }) {
		return nil, Errorf(Invalid, "Group type %s cannot be deleted while there are groups of that type.", o.ID)
	}
	if _, ok := s.t.volumeGroupTypes.Delete(o.ID); !ok {
		return nil, missing("Group type", o.ID)
	}
	return []string{o.ID}, nil
}
