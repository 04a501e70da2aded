package cluster

import "iter"

// InstancesFrom yields the instances by ID, beginning at first.
//
//go:noinline
func (v *View) InstancesFrom(first InstanceID) iter.Seq[*Instance] {
	return func(yield func(*Instance) bool) {
		tablesOf(v).instances.Ascend(first, func(_ InstanceID, in *Instance) bool { return yield(in) })
	}
}

// DeletedFrom yields the records of deleted instances by ID, beginning at first.
//
//go:noinline
func (v *View) DeletedFrom(first InstanceID) iter.Seq[*Instance] {
	return func(yield func(*Instance) bool) {
		t := tablesOf(v)
		t.deletedID.Ascend(first, func(_ InstanceID, at string) bool {
			in, ok := t.deleted.Get(at)
			return !ok || yield(in)
		})
	}
}

// DeletedOf yields the records of a project's deleted instances, by time of deletion.
//
//go:noinline
func (v *View) DeletedOf(p ProjectID) iter.Seq[*Instance] {
	return func(yield func(*Instance) bool) {
		for id := range prefixed(&tablesOf(v).deletedOf, string(p)+sep) {
			if in, ok := v.DeletedInstance(id); ok && !yield(in) {
				return
			}
		}
	}
}
