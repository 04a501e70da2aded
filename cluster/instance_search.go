package cluster

import (
	"iter"
	"strings"
)

// InstancesOf yields the instances of a project, or of all projects if p is empty, newest first.
// If after is set, it begins behind that instance, so a page costs the same wherever it is.
func (v *View) InstancesOf(p ProjectID, after *Instance) iter.Seq[*Instance] {
	t := tablesOf(v)
	index := &t.newestInProject
	if p == "" {
		index = &t.newest
	}
	first := &instanceEntry{project: p, created: latestTime}
	if after != nil {
		first.created, first.id = after.Times.Created, after.ID
	}
	return instancesOf(t, without(first.id, index.from(first)))
}

// InstancesByName is like InstancesOf in the order of the names. Instances of the same name come
// newest first in either direction.
func (v *View) InstancesByName(p ProjectID, descending bool, after *Instance) iter.Seq[*Instance] {
	t := tablesOf(v)
	index := nameIndex(t, p)
	first := &instanceEntry{project: p, created: latestTime}
	if after != nil {
		first.name, first.created, first.id = after.Spec.Name, after.Times.Created, after.ID
	}
	if !descending {
		return instancesOf(t, without(first.id, index.from(first)))
	}
	return instancesOf(t, without(first.id, func(yield func(*instanceEntry) bool) {
		from, ok := first, true
		if after == nil {
			from, ok = startOfNameBefore(index, &instanceEntry{project: p, name: afterAllText, created: latestTime})
		}
		for ok {
			for e := range index.from(from) {
				if e.name != from.name {
					break
				}
				if !yield(e) {
					return
				}
			}
			from, ok = startOfNameBefore(index, &instanceEntry{project: p, name: from.name, created: latestTime})
		}
	}))
}

// afterAllText sorts after all text, because UTF-8 never has this byte.
const afterAllText = "\xff"

// startOfNameBefore returns a position before all entries of the last name that precedes at.
func startOfNameBefore(names *index[instanceEntry], at *instanceEntry) (start *instanceEntry, found bool) {
	for e := range names.downFrom(at) {
		return &instanceEntry{project: at.project, name: e.name, created: latestTime}, true
	}
	return nil, false
}

// InstanceNames yields the names that begin with prefix and their instances, of one project or of
// all. It reads no instance's record, which makes it much faster than a look at each.
func (v *View) InstanceNames(p ProjectID, prefix string) iter.Seq2[string, InstanceID] {
	index := nameIndex(tablesOf(v), p)
	return func(yield func(string, InstanceID) bool) {
		index.from(&instanceEntry{project: p, name: prefix, created: latestTime})(func(e *instanceEntry) bool {
			return strings.HasPrefix(e.name, prefix) && yield(e.name, e.id)
		})
	}
}

func nameIndex(t *tables, p ProjectID) *index[instanceEntry] {
	if p == "" {
		return &t.byName
	}
	return &t.byNameInProject
}

func without(id InstanceID, entries iter.Seq[*instanceEntry]) iter.Seq[*instanceEntry] {
	return func(yield func(*instanceEntry) bool) {
		for e := range entries {
			if e.id != id && !yield(e) {
				return
			}
		}
	}
}

// InstancesInTransition yields the IDs of the instances that are being built or deleted, have a
// task, or wait to be reclaimed.
func (v *View) InstancesInTransition() iter.Seq[InstanceID] {
	return values(&tablesOf(v).inTransition)
}

// InstancesInTransitionOn yields the instances of InstancesInTransition that are on a node, by ID.
func (v *View) InstancesInTransitionOn(node NodeID) iter.Seq[*Instance] {
	return resolved(&tablesOf(v).inTransition, &tablesOf(v).instances, string(node)+sep)
}

// InactiveInstances yields the IDs of the instances in a VM state other than active and building.
func (v *View) InactiveInstances(state VMState) iter.Seq[InstanceID] {
	return prefixed(&tablesOf(v).inactive, string(state)+sep)
}

// InstancesLackingReplica yields the instances without a current replica that ask for one,
// themselves or through a volume, or that still have an unusable one. It leaves out those whose disks
// a resize is changing, because a replica that began now would have the old sizes.
//
//go:noinline
func (v *View) InstancesLackingReplica() iter.Seq[*Instance] {
	return func(yield func(*Instance) bool) {
		t := tablesOf(v)
		for in := range resolved(&t.lackingReplica, &t.instances, "") {
			if !in.ChangesOwnDisks() && !yield(in) {
				return
			}
		}
		var last string
		for k := range t.asking.Scan {
			id, _, _ := strings.Cut(k, sep)
			if id == last {
				continue
			}
			last = id
			if in, ok := t.instances.Get(InstanceID(id)); ok && in.Replica == nil && !in.Spec.AsksReplica() && !in.ChangesOwnDisks() && !yield(in) {
				return
			}
		}
	}
}

// InstancesWithReplica yields the instances that have a replica in any state.
//
//go:noinline
func (v *View) InstancesWithReplica() iter.Seq[*Instance] {
	return func(yield func(*Instance) bool) {
		for in := range resolved(&tablesOf(v).protected, &tablesOf(v).instances, "") {
			if in.Replica != nil && !yield(in) {
				return
			}
		}
	}
}

// CountInstances returns the numbers of all instances, in total and by VM state.
func (v *View) CountInstances() (InstanceCounts, map[VMState]int) { return sumCounts(tablesOf(v), "") }

// CountInstancesOn is CountInstances for one node.
func (v *View) CountInstancesOn(node NodeID) (InstanceCounts, map[VMState]int) {
	return sumCounts(tablesOf(v), string(node)+sep)
}

func sumCounts(t *tables, prefix string) (total InstanceCounts, byState map[VMState]int) {
	byState = map[VMState]int{}
	t.counts.Ascend(prefix, func(k string, c InstanceCounts) bool {
		if !strings.HasPrefix(k, prefix) {
			return false
		}
		_, state, _ := strings.Cut(k, sep)
		total = total.plus(1, c)
		byState[VMState(state)] += c.All
		return true
	})
	return total, byState
}
