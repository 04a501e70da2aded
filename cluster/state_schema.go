package cluster

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"

	"github.com/tidwall/btree"
)

// A tableGroup is a struct that holds the tables of one resource, or of a few related ones, and
// declares them and their commands. It is embedded in the tables struct.
type tableGroup interface {
	commands() []commandDef
	tables() []tableDef
}

// commandDef declares one kind of command. Use op to make one.
type commandDef struct {
	kind  Kind
	name  string
	newOp func() Op // returns an empty op for the decoder
	apply func(*state, Op) (ids []string, refusal *Error, known bool)
	guard *commandGuards
}

// op declares a command. The name appears in logs and names the golden files, so it does not change
// when the Go type is renamed. The op's type, and with it the kind and the decoder, follows
// from apply. Call guards on the result.
func op[D receiver, T any, P interface {
	*T
	Op
}](name string, apply func(D, P) ([]string, *Error)) commandDef {
	return commandDef{
		kind:  P(new(T)).Kind(),
		name:  name,
		newOp: func() Op { return P(new(T)) },
		apply: func(s *state, op Op) (ids []string, refusal *Error, known bool) {
			o, known := op.(P)
			if known {
				ids, refusal = apply(D{s}, o)
			}
			return ids, refusal, known
		},
	}
}

// tableDef declares one table. Use stored or one of its variants, single, derived, ordered or ranked
// to make one.
type tableDef struct {
	create  func(*tables)                            // nil if the zero value is ready for use
	section *section                                 // nil if snapshots do not hold the table
	freeze  func(*tables)                            // nil if the table is replaced and never changed in place
	verify  func(c *verifier, kept, rebuilt *tables) // nil if the table is not derived from others
}

// endOfSections is the number that no section has.
const endOfSections = 0

// section is a table in a snapshot. Sections are written in the order of their numbers, which is
// also the order in which their records are put back. A number is never reused.
type section struct {
	id     byte
	count  func(*tables) int
	each   func(*tables, func(record any) bool)
	decode func([]byte) (record any, err error)
	put    func(s *state, record any) // stores one record that each yielded or decode returned
}

// optional reports whether a snapshot omits the section when it has no records.
func (s *section) optional() bool { return s.id > lastFirstSection }

// stored declares a table that snapshots hold as the section id. put stores one record under its
// key and updates the tables that are derived from it.
func stored[D receiver, K ~string, V any](id byte, get func(*tables) *btree.Map[K, V], put func(D, V)) tableDef {
	return tableDef{
		create: mapField[K, V](get).create,
		freeze: mapField[K, V](get).freeze,
		section: newSection(id, put, func(t *tables) int { return get(t).Len() }, func(t *tables, yield func(any) bool) {
			get(t).Scan(func(_ K, x V) bool { return yield(x) })
		}),
	}
}

// newSection returns a section whose records have the type V.
func newSection[D receiver, V any](id byte, put func(D, V), count func(*tables) int, each func(*tables, func(any) bool)) *section {
	return &section{
		id: id, count: count, each: each,
		decode: func(b []byte) (any, error) {
			var x V
			err := decodeRecord(b, &x)
			return x, err
		},
		put: func(s *state, x any) { put(D{s}, x.(V)) },
	}
}

// single declares a record that exists at most once, and that snapshots hold as the section id.
func single[D receiver, T any](id byte, get func(*tables) *T, put func(D, *T)) tableDef {
	return tableDef{section: &section{
		id: id,
		count: func(t *tables) int {
			if get(t) == nil {
				return 0
			}
			return 1
		},
		each: func(t *tables, yield func(any) bool) {
			if x := get(t); x != nil {
				yield(x)
			}
		},
		decode: func(b []byte) (any, error) {
			x := new(T)
			return x, decodeRecord(b, x)
		},
		put: func(s *state, x any) { put(D{s}, x.(*T)) },
	}}
}

// derived declares an index or a total that the put functions of stored tables maintain. Snapshots
// do not hold it. View.Verify rebuilds it and reports differences under the given name.
func derived[K ~string, V comparable](name string, get func(*tables) *btree.Map[K, V]) tableDef {
	return tableDef{
		create: mapField[K, V](get).create,
		freeze: mapField[K, V](get).freeze,
		verify: func(c *verifier, kept, rebuilt *tables) { sameTable(c, name, get(kept), get(rebuilt)) },
	}
}

// ranked is like derived, for a ranking.
func ranked(name string, get func(*tables) *ranking) tableDef {
	return tableDef{
		freeze: func(t *tables) { get(t).freeze() },
		verify: func(c *verifier, kept, rebuilt *tables) {
			sameTable(c, name, &get(kept).counts, &get(rebuilt).counts)
			sameTable(c, name+" by count", &get(kept).ranks, &get(rebuilt).ranks)
		},
	}
}

// mapField selects one table.
type mapField[K ~string, V any] func(*tables) *btree.Map[K, V]

func (get mapField[K, V]) create(t *tables) { *get(t) = *btree.NewMap[K, V](tableDegree) }

// freeze makes the table copy a tree node before it next changes one, so that a view keeps the
// present nodes. Copy has that effect on the original. The view does not need the result, because
// nothing writes to a view's tables.
//
// It is a method because the compiler does not inline Copy into a closure here, and Copy allocates
// unless it is inlined. It runs for every table each time a view is published.
func (get mapField[K, V]) freeze(t *tables) { get(t).Copy() }

// stateSchema is the declarations of all domains, arranged for the code that uses them.
type stateSchema struct {
	commands []commandDef // indexed by Kind; unused numbers have the zero value
	sections []section    // sorted by number
	derived  []tableDef
	create   []func(*tables)
	freeze   []func(*tables)
	settle   [settleStages][]settleStep
	objects  map[string]eventObjectType
}

var schema = loadSchema()

// loadSchema collects the declarations of the domains, and of the groups that the tables struct
// embeds. It uses reflection once, at startup, so that embedding a group is all that it takes to
// add one.
func loadSchema() stateSchema {
	all := stateSchema{objects: make(map[string]eventObjectType)}
	for _, d := range domainsOf(nil) {
		all.addDomain(d)
	}
	all.addTable(single(1, func(t *tables) *meta { return &t.meta }, func(s coreState, m *meta) { s.t.meta = *m }))
	fields := reflect.TypeFor[tables]()
	for i := range fields.NumField() {
		if f := fields.Field(i); f.Anonymous {
			d := reflect.Zero(f.Type).Interface().(tableGroup)
			for _, def := range d.commands() {
				all.addCommand(def)
			}
			for _, def := range d.tables() {
				all.addTable(def)
			}
		}
	}
	return all
}

func (s *stateSchema) addDomain(d domain) {
	for _, step := range d.settleSteps() {
		s.settle[step.stage] = append(s.settle[step.stage], step)
	}
	for name, def := range d.eventObjects() {
		if _, taken := s.objects[name]; taken {
			panic(fmt.Sprintf("cluster: two domains declare the event object type %q", name))
		}
		s.objects[name] = def
	}
}

func (s *stateSchema) addCommand(def commandDef) {
	for len(s.commands) <= int(def.kind) {
		s.commands = append(s.commands, commandDef{})
	}
	if other := s.commands[def.kind]; other.apply != nil {
		panic(fmt.Sprintf("cluster: %s and %s both have kind %d", other.name, def.name, uint16(def.kind)))
	}
	s.commands[def.kind] = def
}

func (s *stateSchema) addTable(def tableDef) {
	if def.create != nil {
		s.create = append(s.create, def.create)
	}
	if def.freeze != nil {
		s.freeze = append(s.freeze, def.freeze)
	}
	if def.verify != nil {
		s.derived = append(s.derived, def)
	}
	if def.section == nil {
		return
	}
	i, taken := slices.BinarySearchFunc(s.sections, def.section.id, func(sec section, id byte) int {
		return cmp.Compare(sec.id, id)
	})
	if taken || def.section.id == endOfSections {
		panic(fmt.Sprintf("cluster: snapshot section %d is already in use", def.section.id))
	}
	s.sections = slices.Insert(s.sections, i, *def.section)
}
