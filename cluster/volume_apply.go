package cluster

import (
	"cmp"
	"maps"
	"slices"
)

// maxVolumeGiB is how large a volume may be: the largest disk that a guest is given, 16 TiB.
const maxVolumeGiB = 16 << 10

func missingVolume(id VolumeID) *Error { return missing("Volume", string(id)) }

// invalidVolume begins as Cinder's refusals of what a volume's state does not allow do.
func invalidVolume(format string, args ...any) *Error {
	return Errorf(Invalid, "Invalid volume: "+format, args...).Because(CauseVolumeState)
}

func (s volumeState) createVolume(o *CreateVolume) ([]string, *Error) {
	v, err := s.makeVolume(&o.Volume)
	if err == nil {
		v.Origin = o.Origin
		err = firstOf(checkOptionalID("Snapshot", v.Origin.Snapshot), checkOptionalID("Volume", v.Origin.Volume))
	}
	if err == nil {
		err = s.assignPoolOwner(v, nil)
	}
	if err != nil {
		return nil, err
	}
	s.putVolume(v)
	return []string{string(v.ID)}, nil
}

// makeVolume works out what a new volume is. It is not stored yet.
func (s volumeState) makeVolume(asked *Volume) (*Volume, *Error) {
	v := asked.Clone()
	if _, exists := s.t.volumes.Get(v.ID); exists {
		return nil, Errorf(Conflict, "Volume %s exists already", v.ID)
	}
	if err := firstOf(s.checkVolume(v), s.identity().checkProjectIs(v.Project), s.t.resolveSource(v), s.t.checkNewMember(v)); err != nil {
		return nil, err
	}
	if err := firstOf(s.quota().checkVolumeSize(v.Project, v.SizeGiB), s.quota().checkStorage(v.Project, v.charge())); err != nil {
		return nil, err
	}
	t, _ := s.t.volumeType(v.Type)
	if why := t.Trouble(); why != "" {
		return nil, Errorf(Invalid, "%s", why)
	}
	v.Traits.Encrypted, v.Traits.Multiattach = t.Encrypted(), t.Multiattach() || v.Traits.Multiattach
	v.SetBackend(t.Backend())
	v.Traits.ReadOnly, v.Traits.ModeSaid = false, false
	v.Generation, v.Revision, v.Takeovers, v.Origin = 1, s.t.meta.Index, 0, VolumeOrigin{}
	v.Attachments, v.Upload, v.Transfer, v.Fault, v.Times = nil, nil, nil, "", VolumeTimes{Created: s.t.meta.Time}
	v.Retype, v.MigrationStatus, v.Restore, v.Import, v.Move, v.DeletedAt, v.Timeline = nil, "", "", nil, "", 0, nil
	if err := firstOf(s.t.checkPoolTakes(v.Backend(), v.SizeGiB), s.checkVolumeFits(v, v.File.Node)); err != nil {
		return nil, err
	}
	v.Status = v.flow()
	return v, nil
}

func (s volumeState) checkVolume(v *Volume) *Error {
	t, ok := s.t.volumeType(v.Type)
	if !ok {
		return Errorf(NotFound, "Volume type with name %.64s could not be found.", v.Type)
	}
	v.Type = t.reference()
	if t.Encrypted() != (len(v.Secret) > 0) {
		return Errorf(Invalid,
			"A passphrase is required for an encrypted volume type and not allowed for other types")
	}
	if len(v.Secret) > maxText {
		return Errorf(Invalid, "The passphrase is too long")
	}
	return firstOf(
		checkID("Volume", v.ID),
		checkID("User", v.User),
		checkText("The volume's name", v.Name),
		checkLines("The volume's description", v.Description, maxText),
		checkText("The zone", v.Traits.Zone),
		checkAmount("size", v.SizeGiB, 1, maxVolumeGiB),
		checkMap("The volume's metadata", v.Metadata, maxListed, maxText),
		checkMap("The volume's image metadata", v.ImageMetadata, maxProperties, maxLongText),
	)
}

// checkVolumeFits refuses a volume that a node has no room for, or no directory. An empty node has room for anything.
func (s volumeState) checkVolumeFits(v *Volume, id NodeID) *Error {
	if id == "" {
		return nil
	}
	n, ok := s.t.nodes.Get(id)
	switch {
	case !ok:
		return Errorf(NoRoom, "The node %.64s is not in the cluster", id)
	case !n.ReachesBackend(v.Backend()):
		return s.t.unreachable(n, v.Backend())
	case v.Backend().ClusterWide():
		return nil
	}
	return s.t.checkPoolSpace(v.Backend(), n, v.SizeGiB)
}

// SharesVolumes reports whether the node has the shared volume directory.
func (n *Node) SharesVolumes() bool { return slices.Contains(n.Host.Traits, TraitSharedVolumes) }

func (s volumeState) updateVolume(o *UpdateVolume) ([]string, *Error) {
	old, ok := s.t.volumes.Get(o.ID)
	switch {
	case !ok:
		return nil, missingVolume(o.ID)
	case o.Revision != 0 && o.Revision != old.Revision:
		return nil, Errorf(Stale, "Volume %s was changed in the meantime", o.ID)
	case len(o.From) > 0 && !slices.Contains(o.From, old.Status):
		return nil, invalidVolume("Volume %s status must be %s, it is %s.", o.ID, joined(o.From), old.Status)
	case o.ReadOnly != nil && len(old.Attachments) > 0:
		return nil, invalidVolume("Volume %s status must be available to update readonly flag, but current status is: %s.", o.ID, old.Status)
	}
	v := old.Clone()
	v.DeletedAt = 0 // Somebody still wants it.
	set(&v.Name, o.Name)
	set(&v.Description, o.Description)
	set(&v.Traits.Bootable, o.Bootable)
	set(&v.Traits.ReadOnly, o.ReadOnly)
	v.Traits.ModeSaid = v.Traits.ModeSaid || o.ReadOnly != nil
	if o.Metadata != nil {
		v.Metadata = maps.Clone(*o.Metadata)
	}
	if o.ImageMetadata != nil {
		v.ImageMetadata = maps.Clone(*o.ImageMetadata)
	}
	if o.Type != "" {
		if err := s.retype(v, o.Type); err != nil {
			return nil, err
		}
	}
	if o.Status != "" {
		if err := s.resetVolume(v, o.Status); err != nil {
			return nil, err
		}
	}
	if err := s.checkVolume(v); err != nil {
		return nil, err
	}
	s.saveVolume(v)
	if v.File.Old != old.File.Old || old.Lost() && !v.Lost() {
		s.giveOld(v)
	}
	return []string{string(v.ID)}, nil
}

// giveOld has the guests that have a volume get its file, which they did not as long as nobody had said that it may be used though it is old.
func (s volumeState) giveOld(v *Volume) {
	for i := range v.Attachments {
		if in, ok := s.t.instances.Get(v.Attachments[i].Instance); ok && in.Node != "" {
			s.changeDomain(in)
		}
	}
}

// resetVolume sets a volume's status by hand. One that is being deleted stays so: its file may be gone already.
func (s volumeState) resetVolume(v *Volume, to VolumeStatus) *Error {
	if err := oneOf("Volume status", to, VolumeCreating, VolumeAvailable, VolumeReserved, VolumeAttaching, VolumeInUse, VolumeDetaching,
		VolumeExtending, VolumeUploading, VolumeMaintenance, VolumeDeleting, VolumeError, VolumeErrorDeleting, VolumeErrorExtending); err != nil {
		return err
	}
	if v.File.Remove {
		return invalidVolume("Volume %s is being deleted by its node.", v.ID)
	}
	if m, ok := s.t.diskMoves.Get(v.Move); ok && m.State == DiskMoveSwitching {
		return invalidVolume("Volume %s is switching to another pool.", v.ID)
	}
	if v.Importing() && to != VolumeError {
		return invalidVolume("Volume %s has only a part of its data. Finish its import, or delete it.", v.ID)
	}
	if v.Unrestored() && to != VolumeError {
		return invalidVolume("Volume %s has no data. Restore a backup to it, or delete it.", v.ID)
	}
	if err := s.t.promoted(v); err != nil { // its node may go on with what it could not do
		return err
	}
	if v.Source.Copies() && v.File.SizeGiB == 0 {
		if err := s.t.promotedOriginal(v.Source.Volume); err != nil {
			return err
		}
	}
	switch {
	case to == VolumeError || to == VolumeErrorDeleting || to == VolumeErrorExtending:
	case to == VolumeAvailable || to == VolumeInUse || to == VolumeAttaching || !s.t.judgeFile(v).Wrong() || !s.t.allKnow(commandSet18):
		s.acceptFile(v)
	case v.File.SizeGiB == 0:
		if v.Lost() { // Its node would make an empty file.
			return invalidVolume("Volume %s has no data. Recover it, restore a backup to it, or delete it.", v.ID)
		}
		v.Fault = ""
	}
	v.Status = to
	if v.Upload != nil && to != VolumeUploading {
		v.Upload = nil
	}
	v.Transfer = nil
	if to == VolumeAvailable && v.File.SizeGiB > 0 {
		s.t.forgetExtension(v)
	}
	v.Generation++
	return nil
}

// forgetExtension gives up to make a volume larger.
func (t *tables) forgetExtension(v *Volume) { v.SizeGiB = min(v.SizeGiB, v.File.SizeGiB) }

func joined[T ~string](list []T) string {
	out := ""
	for i, s := range list {
		if i > 0 {
			out += " or "
		}
		out += string(s)
	}
	return out
}

func (s volumeState) extendVolume(o *ExtendVolume) ([]string, *Error) {
	old, ok := s.t.volumes.Get(o.ID)
	if !ok {
		return nil, missingVolume(o.ID)
	}
	attached := old.Status == VolumeInUse && o.InUse
	switch {
	case old.Status != VolumeAvailable && !attached:
		return nil, invalidVolume("Volume %s status must be '%s' to extend, currently %s.", o.ID,
			cmp.Or(map[bool]string{true: "('available', 'in-use')"}[o.InUse], "available"), old.Status)
	case o.SizeGiB <= old.SizeGiB:
		return nil, Errorf(Invalid, "Invalid input received: New size for extend must be greater than current size. (current: %d, extended: %d).",
			old.SizeGiB, o.SizeGiB)
	}
	more := o.SizeGiB - old.SizeGiB
	if err := firstOf(s.checkExtension(old, o.SizeGiB), s.t.checkPoolTakes(old.Backend(), more)); err != nil {
		return nil, err
	}
	places := []NodeID{old.File.Node, old.File.Next.Node}
	if old.File.Copy.Serves() {
		places = append(places, old.File.Copy.Node)
	}
	for _, id := range places {
		if n, ok := s.t.nodes.Get(id); ok {
			if err := s.t.checkPoolSpace(old.Backend(), n, more); err != nil {
				return nil, err
			}
		}
	}
	v := s.growVolume(old, o.SizeGiB)
	for i := range v.Attachments {
		if in, ok := s.t.instances.Get(v.Attachments[i].Instance); ok {
			s.instance().beginVolume(in, v.ID, actionExtendVolume, o.By.asked(), eventExtendVolume)
		}
	}
	return []string{string(v.ID)}, nil
}

// checkExtension checks a volume's new size against the limits and quotas.
func (s volumeState) checkExtension(v *Volume, sizeGiB int64) *Error {
	return firstOf(
		s.t.promoted(v),
		checkAmount("new_size", sizeGiB, 1, maxVolumeGiB),
		s.quota().checkVolumeSize(v.Project, sizeGiB),
		s.quota().checkStorage(v.Project, charge{v.Type, Usage{GiB: sizeGiB - v.SizeGiB}}),
	)
}

// growVolume stores a volume with a larger size, which its node then gives the file.
func (s volumeState) growVolume(old *Volume, sizeGiB int64) *Volume {
	v := old.Clone()
	s.makeRoom(v, sizeGiB-old.SizeGiB)
	v.SizeGiB = sizeGiB
	v.Generation++
	v.Status = v.flow()
	s.saveVolume(v)
	return v
}

// uploadVolume begins to make an image of a volume.
func (s volumeState) uploadVolume(o *UploadVolume) ([]string, *Error) {
	old, ok := s.t.volumes.Get(o.ID)
	switch {
	case !ok:
		return nil, missingVolume(o.ID)
	case old.Status != VolumeAvailable && (old.Status != VolumeInUse || !o.Force):
		return nil, invalidVolume("Volume %s status must be available, currently %s.", o.ID, old.Status)
	case old.goesAlong():
		return nil, invalidVolume("Volume %s is on its way to another node.", o.ID)
	case old.Traits.Encrypted:
		return nil, invalidVolume(
			"An encrypted volume cannot be uploaded to an image, because the image would not be encrypted.")
	}
	at, err := s.t.copier(old)
	if err := firstOf(err, s.t.promoted(old), s.t.checkUploadFormat(o.Image.Format)); err != nil {
		return nil, err
	}
	v := old.Clone()
	v.File.Node = at
	if v.File.Node == "" || v.Backend().NeedsOwner() && len(v.Attachments) == 0 {
		if err := s.checkVolumeFits(v, o.Node); err != nil {
			return nil, err
		}
		v.File.Node = o.Node
	}
	if _, err := s.catalog().saveImage(&PutImage{Image: o.Image}); err != nil {
		return nil, err
	}
	v.Upload = &VolumeUpload{Image: o.Image.ID, Format: o.Image.Format.Disk}
	v.Generation++
	v.Status = v.flow()
	s.saveVolume(v)
	return []string{string(v.ID), string(o.Image.ID)}, nil
}
