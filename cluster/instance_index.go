package cluster

import (
	"cmp"
	"iter"
	"strings"

	"github.com/tidwall/btree"
)

// instanceIndexTables let lists and loops find instances without looking at all of them.
type instanceIndexTables struct {
	newest          index[instanceEntry]
	newestInProject index[instanceEntry]
	byName          index[instanceEntry]
	byNameInProject index[instanceEntry]

	inTransition   btree.Map[string, InstanceID]     // node, ID
	inactive       btree.Map[string, InstanceID]     // VM state, ID; without active and building ones
	lackingReplica btree.Map[string, InstanceID]     // node, ID
	withThird      btree.Map[string, InstanceID]     // node, ID
	counts         btree.Map[string, InstanceCounts] // node, VM state
}

func (instanceIndexTables) commands() []commandDef { return nil }

func (instanceIndexTables) tables() []tableDef {
	type entries = index[instanceEntry]
	return []tableDef{
		ordered("instances by age", func(t *tables) *entries { return &t.newest }, ageOrder(nil)),
		ordered("instances of projects", func(t *tables) *entries { return &t.newestInProject }, ageOrder(projectOfEntry)),
		ordered("instances by name", func(t *tables) *entries { return &t.byName }, nameOrder(nil)),
		ordered("instances of projects by name", func(t *tables) *entries { return &t.byNameInProject }, nameOrder(projectOfEntry)),
		derived("instances in transition", func(t *tables) *btree.Map[string, InstanceID] { return &t.inTransition }),
		derived("inactive instances", func(t *tables) *btree.Map[string, InstanceID] { return &t.inactive }),
		derived("instances that lack a replica", func(t *tables) *btree.Map[string, InstanceID] { return &t.lackingReplica }),
		derived("instances with a third copy", func(t *tables) *btree.Map[string, InstanceID] { return &t.withThird }),
		derived("numbers of instances", func(t *tables) *btree.Map[string, InstanceCounts] { return &t.counts }),
	}
}

// instanceEntry is what lists sort an instance by. All four ordered indexes share one.
type instanceEntry struct {
	created Time
	name    string
	project ProjectID
	id      InstanceID
}

// latestTime sorts before every time of creation in an order that has the newest first.
const latestTime = Time(1<<63 - 1)

func entryOf(in *Instance) *instanceEntry {
	return &instanceEntry{created: in.Times.Created, name: in.Spec.Name, project: in.Project, id: in.ID}
}

// newerFirst is Nova's default order: the newest first, and then by descending ID.
func newerFirst(a, b *instanceEntry) bool {
	if a.created != b.created {
		return a.created > b.created
	}
	return a.id > b.id
}

func nameFirst(a, b *instanceEntry) bool {
	if c := strings.Compare(a.name, b.name); c != 0 {
		return c < 0
	}
	return newerFirst(a, b)
}

func projectOfEntry(e *instanceEntry) string { return string(e.project) }

// newestPrefix sorts later times first.
func newestPrefix(t Time) uint64 { return uint64(latestTime - t) }

func ageOrder(group func(*instanceEntry) string) indexOrder[instanceEntry] {
	return indexOrder[instanceEntry]{group, func(e *instanceEntry) uint64 { return newestPrefix(e.created) }, newerFirst}
}

func nameOrder(group func(*instanceEntry) string) indexOrder[instanceEntry] {
	return indexOrder[instanceEntry]{group, func(e *instanceEntry) uint64 { return textPrefix(e.name) }, nameFirst}
}

// nodeOrder sorts the instances of each node by ID.
func nodeOrder() indexOrder[Instance] {
	return indexOrder[Instance]{
		group:  func(in *Instance) string { return string(in.Node) },
		prefix: func(in *Instance) uint64 { return textPrefix(in.ID) },
		less:   func(a, b *Instance) bool { return a.ID < b.ID },
	}
}

//go:noinline
func (t *tables) instancesOn(node NodeID) iter.Seq[*Instance] {
	return t.byNode.from(&Instance{Node: node})
}

// InstanceCounts are numbers of instances.
type InstanceCounts struct {
	All        int
	WithTask   int // with a task state
	Protected  int // see Instance.Protected
	Replicated int // with a current replica
}

func (c InstanceCounts) plus(sign int, d InstanceCounts) InstanceCounts {
	return InstanceCounts{c.All + sign*d.All, c.WithTask + sign*d.WithTask, c.Protected + sign*d.Protected, c.Replicated + sign*d.Replicated}
}

// indexed is all that the tables with string keys depend on. The zero value is in none of them.
type indexed struct {
	node           NodeID
	vm             VMState
	inTransition   bool
	lackingReplica bool
	withThird      bool
	counts         InstanceCounts
}

func indexedOf(in *Instance) (x indexed) {
	if in == nil {
		return x
	}
	one := func(b bool) int {
		if b {
			return 1
		}
		return 0
	}
	replicated := in.CurrentReplica() != nil
	return indexed{
		node: in.Node, vm: in.Status.VM,
		inTransition:   in.Status.Task != TaskNone || in.Status.VM == VMBuilding || in.Wanted == WantDeleted || in.Mode.Reclaim != 0,
		lackingReplica: !replicated && (in.Replica != nil || in.Spec.AsksReplica()),
		withThird:      in.Third != nil || in.Spec.AsksThird(),
		counts:         InstanceCounts{1, one(in.Status.Task != TaskNone), one(in.Protected()), one(replicated)},
	}
}

func (x *indexed) inactive() bool { return x.counts.All > 0 && x.vm != VMActive && x.vm != VMBuilding }

// indexInstance updates the indexes when old is replaced by in. Either may be nil.
func (s instanceState) indexInstance(old, in *Instance) {
	if old == nil || in == nil || old.Spec.Name != in.Spec.Name || old.Project != in.Project {
		indexes := [...]*index[instanceEntry]{&s.t.newest, &s.t.newestInProject, &s.t.byName, &s.t.byNameInProject}
		if old != nil {
			entry := entryOf(old)
			for _, index := range indexes {
				index.Delete(entry)
			}
		}
		if in != nil {
			entry := entryOf(in)
			for _, index := range indexes {
				index.Set(entry)
			}
		}
	}
	was, now, id := indexedOf(old), indexedOf(in), cmp.Or(in, old).ID
	move := func(index *btree.Map[string, InstanceID], had bool, from string, has bool, to string) {
		if had && (!has || from != to) {
			index.Delete(key(from, string(id)))
		}
		if has && (!had || from != to) {
			index.Set(key(to, string(id)), id)
		}
	}
	if old != nil {
		for _, lost := range old.Predecessors {
			s.t.successors.Delete(key(string(lost), string(id)))
		}
	}
	if in != nil {
		for _, lost := range in.Predecessors {
			s.t.successors.Set(key(string(lost), string(id)), id)
		}
	}
	move(&s.t.inTransition, was.inTransition, string(was.node), now.inTransition, string(now.node))
	move(&s.t.inactive, was.inactive(), string(was.vm), now.inactive(), string(now.vm))
	move(&s.t.lackingReplica, was.lackingReplica, string(was.node), now.lackingReplica, string(now.node))
	move(&s.t.withThird, was.withThird, string(was.node), now.withThird, string(now.node))
	if was != now {
		s.countInstance(-1, &was)
		s.countInstance(1, &now)
	}
}

func (s instanceState) countInstance(sign int, x *indexed) {
	if x.counts.All == 0 {
		return
	}
	k := key(string(x.node), string(x.vm))
	counts, _ := s.t.counts.Get(k)
	if counts = counts.plus(sign, x.counts); counts.All == 0 {
		s.t.counts.Delete(k)
	} else {
		s.t.counts.Set(k, counts)
	}
}

// instancesOf yields the records of index entries.
func instancesOf(t *tables, entries iter.Seq[*instanceEntry]) iter.Seq[*Instance] {
	return func(yield func(*Instance) bool) {
		for e := range entries {
			if in, ok := t.instances.Get(e.id); ok && !yield(in) {
				return
			}
		}
	}
}
