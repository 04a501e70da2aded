package restore

import "github.com/kilonova/kilonova/cluster"

// sourceIndex finds a project's servers or volumes by the saved ones that they are, or were restored from.
// It reads each record once, and also sees those that another restore creates meanwhile.
type sourceIndex[ID ~string] struct {
	newest   cluster.Time // when the newest of its records was created
	since    cluster.Time // the same, when the present reading began
	known    map[ID]bool
	bySource map[string][]ID
}

// add indexes a record. A caller adds records newest first, while add reports that older ones may be unknown.
func (x *sourceIndex[ID]) add(id ID, created cluster.Time, metadata map[string]string) bool {
	if x.known[id] {
		return created >= x.since // Records of one moment come in any order.
	} else if x.known == nil {
		x.known, x.bySource = map[ID]bool{}, map[string][]ID{}
	}
	x.known[id], x.newest = true, max(x.newest, created)
	for _, source := range []string{string(id), metadata[keyRestoredFrom]} {
		x.bySource[source] = append(x.bySource[source], id)
	}
	return true
}

// findServer returns the saved server itself, or the one that was restored from it.
func (r *projectRestore) findServer(source string) (*cluster.Instance, bool) {
	r.serverIndex.since = r.serverIndex.newest
	for in := range r.view.InstancesOf(r.project, nil) {
		if !r.serverIndex.add(in.ID, in.Times.Created, in.Spec.Metadata) {
			break
		}
	}
	for _, id := range r.serverIndex.bySource[source] {
		if in, ok := r.view.Instance(id); ok && in.Project == r.project && in.Wanted != cluster.WantDeleted {
			return in, true
		}
	}
	return nil, false
}

// findVolume returns the saved volume itself, or the one that was restored from it.
func (r *projectRestore) findVolume(source string) (*cluster.Volume, bool) {
	r.volumeIndex.since = r.volumeIndex.newest
	for v := range r.view.VolumesIn(r.project) {
		if !r.volumeIndex.add(v.ID, v.Times.Created, v.Metadata) {
			break
		}
	}
	for _, id := range r.volumeIndex.bySource[source] {
		if v, ok := r.view.Volume(id); ok && v.Project == r.project {
			return v, true
		}
	}
	return nil, false
}
