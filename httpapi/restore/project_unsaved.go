package restore

import (
	"cmp"
	"slices"

	"github.com/kilonova/kilonova/cluster"
)

// unsaved is a server or a volume that a project had, and that no chosen backup brings back.
type unsaved struct {
	kind cluster.BackupKind
	cluster.SavedReference
	why error
}

// whyUnsaved names the damaged backup of a server or a volume that has no usable one.
func (r *projectRestore) whyUnsaved(id string) error {
	for _, b := range r.request.Damaged {
		if _, has := b.Saved.Volume(cluster.VolumeID(id)); has || b.Source.ID == id {
			return bad("It has no usable backup on this target, because %s is damaged.", b.ID)
		}
	}
	return bad("It has no backup on this target.")
}

// failUnsaved records a failed item for each of them that the project does not have any more.
func (r *projectRestore) failUnsaved() {
	for _, u := range r.unsaved {
		_, hasServer := r.findServer(u.ID)
		_, hasVolume := r.findVolume(u.ID)
		if name := cmp.Or(u.Name, u.ID); u.kind == cluster.BackupOfServer && hasServer || u.kind == cluster.BackupOfVolume && hasVolume {
			r.note("The %s %s exists, and is left as it is. %v", u.kind, name, u.why)
		} else {
			r.fail(string(u.kind), name, u.why)
		}
	}
}

// listUndescribed notes the servers and volumes that the project has here, and its description lacks.
func (r *projectRestore) listUndescribed() {
	here, saved := r.view.DescribeProject(r.project), map[string]bool{}
	if here == nil || r.scope == createsMissing {
		return
	}
	for _, ref := range slices.Concat(r.saved.Servers, r.saved.Replaced, r.saved.Volumes, r.saved.Outliving) {
		saved[ref.ID] = true
	}
	for _, s := range here.Servers {
		if in, _ := r.view.Instance(cluster.InstanceID(s.ID)); !saved[s.ID] && !saved[in.Spec.Metadata[keyRestoredFrom]] {
			r.note("The server %s stays as it is, although it does not exist %s.", cmp.Or(s.Name, s.ID), r.origin)
		}
	}
	for _, ref := range here.Volumes {
		v, _ := r.view.Volume(cluster.VolumeID(ref.ID))
		isOwnDisk := slices.ContainsFunc(v.Attachments, func(a cluster.Attachment) bool { return a.Boot || a.Replaces != "" })
		if !saved[ref.ID] && v.Metadata[keyRestoredFrom] == "" && !isOwnDisk {
			r.note("The volume %s stays as it is, although it does not exist %s.", cmp.Or(ref.Name, ref.ID), r.origin)
		}
	}
}
