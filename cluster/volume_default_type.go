package cluster

import (
	"iter"

	"github.com/tidwall/btree"
)

// ProjectVolumeType is the type that a project's volumes get when they name none, in place of
// DefaultVolumeType.
type ProjectVolumeType struct {
	Project ProjectID `json:"project"`
	Type    string    `json:"type,omitempty"` // the ID of a volume type
}

// SetProjectVolumeType sets a project's default volume type. An empty Type unsets it.
type SetProjectVolumeType struct {
	Default ProjectVolumeType `json:"default"`
}

// Kind implements Op.
func (*SetProjectVolumeType) Kind() Kind { return 281 }

// defaultTypeTables holds the default volume types of projects.
type defaultTypeTables struct {
	defaultTypes btree.Map[ProjectID, *ProjectVolumeType]
}

func (defaultTypeTables) commands() []commandDef {
	return []commandDef{
		op("SetProjectVolumeType", volumeState.setProjectVolumeType).
			guards(ungated, keepsCopies, noServer),
	}
}

func (defaultTypeTables) tables() []tableDef {
	return []tableDef{
		stored(98, func(t *tables) *btree.Map[ProjectID, *ProjectVolumeType] { return &t.defaultTypes },
			volumeState.putProjectVolumeType),
	}
}

// ProjectVolumeType finds the default volume type that was set for a project.
func (v *View) ProjectVolumeType(p ProjectID) (*ProjectVolumeType, bool) {
	return tablesOf(v).defaultTypes.Get(p)
}

// ProjectVolumeTypes yields the default volume types that were set, by project.
func (v *View) ProjectVolumeTypes() iter.Seq[*ProjectVolumeType] {
	return values(&tablesOf(v).defaultTypes)
}

// DefaultVolumeTypeOf returns the name or the ID of the type for a project's volumes that name none.
func (v *View) DefaultVolumeTypeOf(p ProjectID) string {
	if d, ok := tablesOf(v).defaultTypes.Get(p); ok {
		return d.Type
	}
	return DefaultVolumeType
}

func (s volumeState) putProjectVolumeType(d *ProjectVolumeType) { s.t.defaultTypes.Set(d.Project, d) }

func (s volumeState) setProjectVolumeType(o *SetProjectVolumeType) ([]string, *Error) {
	d := o.Default
	if d.Type == "" {
		s.t.defaultTypes.Delete(d.Project)
		return []string{string(d.Project)}, nil
	}
	if err := s.identity().checkProjectIs(d.Project); err != nil {
		return nil, err
	}
	t, ok := s.t.volumeType(d.Type)
	if !ok {
		return nil, missingType(d.Type)
	}
	d.Type = t.ID
	s.putProjectVolumeType(&d)
	return []string{string(d.Project)}, nil
}

// isDefaultType reports whether a volume type is some project's default.
func (t *tables) isDefaultType(id string) bool {
	return len(chosen(&t.defaultTypes, func(d *ProjectVolumeType) bool { return d.Type == id })) > 0
}
