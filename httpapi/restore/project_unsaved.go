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

// failLostParts records a failed item for each saved port or volume that an existing server has lost, because nothing brings those.
func (r *projectRestore) failLostParts(b *cluster.Backup, in *cluster.Instance) {
	why := bad("The server %s has it in the backup %s. That server exists, and stays as it is.", in.Spec.Name, b.ID)
	for _, saved := range b.Saved.Server.Ports {
		if !slices.Contains(in.Ports, r.ports[saved.ID]) {
			name := saved.Name
			for _, a := range saved.Addresses {
				name = cmp.Or(name, a.Address)
			}
			r.fail("port", cmp.Or(name, string(saved.ID)), why)
		}
	}
	for i, saved := range b.Saved.Volumes {
		_, exists := r.findVolume(string(saved.ID))
		_, replaced := r.view.ReplacedVolume(in.ID, &b.Saved.Volumes[i])
		if !exists && !replaced && slices.ContainsFunc(r.saved.Volumes, func(v cluster.SavedReference) bool { return v.ID == string(saved.ID) }) {
			r.fail("volume", cmp.Or(saved.Name, string(saved.ID)), why)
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
