package cluster

import (
	"iter"
	"maps"

	"github.com/tidwall/btree"
)

// Metadefs is a namespace of metadata definitions (Glance's metadefs): what properties of images, servers, flavors and volumes mean, and
// which values they may have. Dashboards and people read them. The cluster does not.
type Metadefs struct {
	Name        string    `json:"name"` // no other namespace has it
	Revision    uint64    `json:"revision"`
	Owner       ProjectID `json:"owner"`
	Title       string    `json:"title,omitempty"`
	Description string    `json:"description,omitempty"`
	Public      bool      `json:"public,omitempty"` // other projects see it, too
	Protected   bool      `json:"protected,omitempty"`

	// Each definition is a JSON object, by its name, which the object does not repeat.
	Resources  map[string]string `json:"resources,omitempty"` // the types of things that have such properties
	Properties map[string]string `json:"properties,omitempty"`
	Objects    map[string]string `json:"objects,omitempty"` // groups of properties
	Tags       map[string]string `json:"tags,omitempty"`

	Created Time `json:"created"`
	Updated Time `json:"updated"`
}

// PutMetadefs creates or replaces a namespace (see the note on Put ops in identity_ops.go). To
// rename one, set Former to its current name.
type PutMetadefs struct {
	Metadefs Metadefs `json:"metadefs"`
	Former   string   `json:"former,omitempty"`
}

// DeleteMetadefs removes a namespace and all that it defines. Forbidden while it is protected.
type DeleteMetadefs struct {
	Name string `json:"name"`
}

// metadefTables holds metadata definitions.
type metadefTables struct {
	metadefs btree.Map[string, *Metadefs]
}

func (metadefTables) commands() []commandDef {
	return []commandDef{
		op("PutMetadefs", catalogState.saveMetadefs).
			guards(ungated, keepsCopies, noServer),
		op("DeleteMetadefs", catalogState.deleteMetadefs).
			guards(ungated, keepsCopies, noServer),
	}
}

func (metadefTables) tables() []tableDef {
	return []tableDef{
		stored(60, func(t *tables) *btree.Map[string, *Metadefs] { return &t.metadefs }, catalogState.putMetadefs),
	}
}

// Kind implements Op.
func (*PutMetadefs) Kind() Kind    { return 230 }
func (*DeleteMetadefs) Kind() Kind { return 231 }

// Clone returns a copy that may be changed.
func (m *Metadefs) Clone() *Metadefs {
	c := *m
	c.Resources, c.Properties = maps.Clone(m.Resources), maps.Clone(m.Properties)
	c.Objects, c.Tags = maps.Clone(m.Objects), maps.Clone(m.Tags)
	return &c
}

// Metadefs finds a namespace of metadata definitions by its name.
func (v *View) Metadefs(name string) (*Metadefs, bool) { return tablesOf(v).metadefs.Get(name) }

// AllMetadefs yields every namespace of metadata definitions, by name.
func (v *View) AllMetadefs() iter.Seq[*Metadefs] { return values(&tablesOf(v).metadefs) }

func (s catalogState) putMetadefs(m *Metadefs) { s.t.metadefs.Set(m.Name, m) }

func (s catalogState) saveMetadefs(o *PutMetadefs) ([]string, *Error) {
	m := o.Metadefs
	at := m.Name
	if o.Former != "" {
		at = o.Former
	}
	if _, taken := s.t.metadefs.Get(m.Name); taken && (m.Revision == 0 || at != m.Name) {
		return nil, Errorf(Conflict, "A metadata definition namespace with namespace=%s already exists.", m.Name)
	}
	old, exists := lookup(&s.t.metadefs, at)
	if err := firstOf(checkMetadefs(&m), revised("Metadata definition namespace", at, m.Revision, old.Revision, exists)); err != nil {
		return nil, err
	}
	m.Revision, m.Created, m.Updated = s.t.meta.Index, firstTime(old.Created, s.t.meta.Time), s.t.meta.Time
	s.t.metadefs.Delete(at)
	s.putMetadefs(&m)
	return []string{m.Name}, nil
}

func (s catalogState) deleteMetadefs(o *DeleteMetadefs) ([]string, *Error) {
	m, ok := s.t.metadefs.Get(o.Name)
	switch {
	case !ok:
		return nil, Errorf(NotFound, "Metadata definition namespace=%s was not found.", o.Name)
	case m.Protected:
		return nil, Errorf(Forbidden, "Metadata definition namespace %s is protected and cannot be deleted.", o.Name)
	}
	s.t.metadefs.Delete(o.Name)
	return []string{o.Name}, nil
}

func checkMetadefs(m *Metadefs) *Error {
	size := 0
	for _, defs := range []map[string]string{m.Resources, m.Properties, m.Objects, m.Tags} {
		if err := checkMap("The definitions of a namespace", defs, maxListed, maxLongText); err != nil {
			return err
		}
		for name, def := range defs {
			size += len(name) + len(def)
		}
	}
	return firstOf(
		checkName("The namespace", m.Name),
		checkOptionalID("Project", m.Owner),
		checkText("The namespace's title", m.Title),
		checkLines("The namespace's description", m.Description, maxLongText),
		checkAmount("The bytes of a namespace's definitions", int64(size), 0, maxMetadefs),
	)
}
