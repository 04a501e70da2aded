package cluster

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// transferVolumes moves the volumes of a server and their snapshots to another project. A snapshot
// that an image or a template needs stays with it.
func (s volumeState) transferVolumes(x *transfer) *Error {
	for _, old := range s.volumesOf(x.server.ID) {
		name := cmp.Or(old.Name, string(old.ID))
		switch {
		case len(old.Attachments) > 1:
			return x.refuse("the volume %s is also attached to another server.", name)
		case old.Group != "":
			return x.refuse("the volume %s belongs to a volume group. Remove it from the group first.", name)
		case old.Status != VolumeInUse || old.Retype != nil || old.Upload != nil || old.Restore != "":
			return x.refuse("the volume %s is busy or in error. Its status is %s.", name, old.Status)
		}
		if err := s.t.checkTypeFollows(x, old.Type, "the volume "+name); err != nil {
			return err
		}
		for _, n := range s.goAlong(old, &VolumeTransfer{}) {
			if n.Status == SnapshotCreating || n.GroupSnapshot() != "" {
				return x.refuse("a snapshot of the volume %s is being created, or belongs to a group snapshot.", name)
			}
			if s.t.imageNeeding(n.ID) == nil {
				if err := s.t.checkTypeFollows(x, n.Type, "a snapshot of the volume "+name); err != nil {
					return err
				}
				c := n.Clone()
				c.Project = x.to.ID
				s.saveSnapshot(c)
			}
		}
		if err := s.quota().checkVolumeSize(x.to.ID, old.SizeGiB); err != nil {
			return err
		}
		v := old.Clone()
		v.Project = x.to.ID
		s.saveVolume(v)
	}
	return nil
}

// checkTypeFollows refuses a volume type, and with it a pool, that the new project could not ask for.
func (t *tables) checkTypeFollows(x *transfer, ref, of string) *Error {
	if kind, ok := t.volumeType(ref); ok && !kind.OpenTo(x.to.ID) && t.allKnow(commandSet17) {
		return x.refuse("%s has the type %s in the pool %s, which the project cannot use. Give it access, or move the disk to another pool.",
			of, kind.Name, kind.Backend().Name())
	}
	return nil
}

// imageNeeding returns an image or a template whose data is a volume snapshot, or nil.
func (t *tables) imageNeeding(id SnapshotID) *Image {
	for image := range values(&t.images) {
		if strings.Contains(image.Properties[propMapping], string(id)) ||
			image.Template != nil && slices.ContainsFunc(image.Template.Volumes, func(d MappedDisk) bool { return d.Snapshot == id }) {
			return image
		}
	}
	return nil
}

// volumeTransferNotes names the snapshots that stay behind, because each keeps its volume from being deleted.
func (t *tables) volumeTransferNotes(x *transfer) (notes []string) {
	for v := range resolved(&t.volumesOf, &t.volumes, string(x.server.ID)+sep) {
		for n := range resolved(&t.snapshotsOf, &t.snapshots, string(v.ID)+sep) {
			holder := "snapshot " + cmp.Or(n.Name, string(n.ID))
			switch image := t.imageNeeding(n.ID); {
			case n.File.Remove || n.Project == x.to.ID || n.Project == v.Project && image == nil:
				continue
			case image != nil && image.Template != nil:
				holder = "template " + image.Name
			case image != nil:
				holder = "image " + image.Name
			}
			owner, _ := lookup(&t.projects, n.Project)
			notes = append(notes, fmt.Sprintf("The %s stays in project %s. Until it is deleted, the volume %s cannot be, and uses the quota of project %s.",
				holder, owner.Name, cmp.Or(v.Name, string(v.ID)), x.to.Name))
		}
	}
	return notes
}

// transferDiskMoves gives the new project the records of a server's finished disk moves.
func (s volumeState) transferDiskMoves(x *transfer) {
	for _, old := range chosen(&s.t.diskMoves, func(m *DiskMove) bool { return m.Project == x.from.ID && !m.Pending() }) {
		v, isVolume := lookup(&s.t.volumes, old.Volume)
		if _, attached := v.AttachmentTo(x.server.ID); attached || !isVolume && old.Instance == x.server.ID {
			m := *old
			m.Project = x.to.ID
			s.putDiskMove(&m)
		}
	}
}
