package cluster

import (
	"cmp"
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
		for _, n := range s.goAlong(old, &VolumeTransfer{}) {
			if n.Status == SnapshotCreating || n.GroupSnapshot() != "" {
				return x.refuse("a snapshot of the volume %s is being created, or belongs to a group snapshot.", name)
			}
			if !s.t.imageNeeds(n.ID) {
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

func (t *tables) imageNeeds(id SnapshotID) bool {
	for image := range values(&t.images) {
		if strings.Contains(image.Properties[propMapping], string(id)) ||
			image.Template != nil && slices.ContainsFunc(image.Template.Volumes, func(d MappedDisk) bool { return d.Snapshot == id }) {
			return true
		}
	}
	return false
}
