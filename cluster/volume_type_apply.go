package cluster

import "slices"

// maxVolumeTypes is how many types administrators make at most.
const maxVolumeTypes = 256

// PutVolumeType creates or replaces a volume type (see the note on Put ops in identity_ops.go). It
// is refused with Conflict if the name is taken, and with Invalid if it changes the backend,
// multiattach or encryption of a type that is in use.
type PutVolumeType struct {
	Type VolumeType `json:"type"`
}

// DeleteVolumeType deletes a volume type. It is refused with Invalid if the type is built in, in
// use, or a project's default.
type DeleteVolumeType struct {
	ID string `json:"id"`
}

// Kind implements Op.
func (*PutVolumeType) Kind() Kind    { return 114 }
func (*DeleteVolumeType) Kind() Kind { return 115 }

func missingType(id string) *Error {
	return Errorf(NotFound, "Volume type %.64s could not be found.", id)
}

func (s volumeState) saveVolumeType(o *PutVolumeType) ([]string, *Error) {
	t := o.Type.Clone()
	old, exists := s.t.volumeTypes.Get(t.ID)
	before := VolumeType{}
	if exists {
		before = *old
	}
	if err := firstOf(checkVolumeType(t), revised("Volume type", t.ID, t.Revision, before.Revision, exists)); err != nil {
		return nil, err
	}
	if other, taken := s.t.volumeType(t.Name); taken && other.ID != t.ID {
		return nil, Errorf(Conflict, "Volume Type %s already exists.", t.Name)
	}
	for _, p := range t.Projects {
		if err := s.identity().checkProjectIs(p); err != nil {
			return nil, err
		}
	}
	if _, ok := s.t.qos.Get(t.Qos); t.Qos != "" && !ok {
		return nil, missing("QoS specs", t.Qos)
	}
	t.Created = s.t.meta.Time
	t.ScopedSpecs = before.ScopedSpecs || s.t.allKnow(commandSet11) && !s.t.typeInUse(t.ID)
	t.Storage, t.Pool, _ = s.t.poolOf(t).recorded()
	if exists {
		t.Created, t.Updated = before.Created, s.t.meta.Time
		kind := before.Backend() != t.Backend() || before.Multiattach() != t.Multiattach() || !sameEncryption(before.Encryption, t.Encryption)
		if kind && s.t.typeInUse(t.ID) {
			return nil, Errorf(Invalid, "Volume Type is currently in use.").Because(CauseVolumeState)
		}
	} else if s.t.volumeTypes.Len() >= maxVolumeTypes {
		return nil, Errorf(OverQuota, "There are %d volume types already", maxVolumeTypes)
	}
	t.Revision = s.t.meta.Index
	s.putVolumeType(t)
	return []string{t.ID}, nil
}

func checkVolumeType(t *VolumeType) *Error {
	if t.BuiltIn() {
		return Errorf(Invalid, "The volume type %s is built in and cannot be changed", t.ID)
	}
	if len(t.Projects) > maxListed || !slices.IsSorted(t.Projects) || len(slices.Compact(slices.Clone(t.Projects))) != len(t.Projects) {
		return Errorf(Invalid, "The projects of a volume type must be sorted and unique, and at most %d", maxListed)
	}
	if err := firstOf(
		checkID("Volume type", t.ID),
		checkName("The volume type's name", t.Name),
		checkLines("The volume type's description", t.Description, maxText),
		checkMap("The extra specs", t.Specs, maxListed, maxText),
	); err != nil {
		return err
	}
	if e := t.Encryption; e != nil {
		return firstOf(
			checkID("Encryption", e.ID),
			checkName("The encryption's provider", e.Provider),
			checkText("The cipher", e.Cipher),
			checkAmount("key_size", e.KeyBits, 0, maxKeyBits),
			oneOf("The encryption's control location", e.Location, FrontEnd, BackEnd),
		)
	}
	return nil
}

const maxKeyBits = 1 << 20

// sameEncryption tells whether two types encrypt alike.
func sameEncryption(a, b *TypeEncryption) bool {
	if a == nil || b == nil {
		return a == b
	}
	return *a == *b
}

func (s volumeState) deleteVolumeType(o *DeleteVolumeType) ([]string, *Error) {
	t, ok := s.t.volumeType(o.ID)
	switch {
	case !ok:
		return nil, missingType(o.ID)
	case t.BuiltIn():
		return nil, Errorf(Invalid, "The volume type %s is built in and cannot be deleted", t.Name)
	case s.t.typeInUse(t.ID):
		return nil, Errorf(Invalid, "Volume Type %s deletion is not allowed with volumes present with the type.", t.ID).
			Plainly("Volumes still have this type.")
	case s.t.isDefaultType(t.ID):
		return nil, Errorf(Invalid, "Volume type %s is the default type of a project and cannot be deleted.", t.ID)
	}
	s.t.volumeTypes.Delete(t.ID)
	s.t.typeByName.Delete(t.Name)
	s.quota().forgetLimits(t)
	return []string{t.ID}, nil
}

// withdrawProjects takes projects that are removed out of the volume types that they might use: a type that names one could not be changed any more.
func (s volumeState) withdrawProjects(gone map[ProjectID]bool) {
	for p := range gone {
		s.t.defaultTypes.Delete(p)
	}
	named := func(p ProjectID) bool { return gone[p] }
	for _, old := range chosen(&s.t.volumeTypes, func(t *VolumeType) bool { return slices.ContainsFunc(t.Projects, named) }) {
		t := old.Clone()
		t.Projects, t.Revision = slices.DeleteFunc(t.Projects, named), s.t.meta.Index
		s.putVolumeType(t)
	}
}

// typeInUse tells whether a volume, a snapshot or a volume group has a type. It looks at all of them: types seldom change.
func (t *tables) typeInUse(id string) bool {
	if slices.ContainsFunc(t.allPendingDiskMoves(), func(m *DiskMove) bool { return m.To.Type == id }) {
		return true
	}
	for v := range values(&t.volumes) {
		if v.Type == id || v.Retype != nil && v.Retype.Type == id {
			return true
		}
	}
	for n := range values(&t.snapshots) {
		if n.Type == id {
			return true
		}
	}
	return t.anyVolumeGroup(func(g *VolumeGroup) bool { return slices.Contains(g.VolumeTypes, id) })
}

func (s volumeState) putVolumeType(t *VolumeType) {
	if old, ok := s.t.volumeTypes.Get(t.ID); ok {
		s.t.typeByName.Delete(old.Name)
	}
	s.t.volumeTypes.Set(t.ID, t)
	s.t.typeByName.Set(t.Name, t.ID)
}

// retype gives a volume another type. Its bytes stay where and as they are, so the two must be of one kind.
func (s volumeState) retype(v *Volume, name string) *Error {
	t, ok := s.t.volumeType(name)
	switch {
	case !ok:
		return missingType(name)
	case v.Group != "":
		return v.checkUngrouped("retyped")
	case v.Status != VolumeAvailable && v.Status != VolumeInUse:
		return invalidVolume("Volume %s status must be available or in-use to retype, it is %s.", v.ID, v.Status)
	case t.Backend() != v.Backend(), t.Encrypted() || v.Traits.Encrypted:
		return invalidVolume(
			"Retype needs volume migration but migration policy is set to never: the data of "+
				"volume %s would have to be moved or re-encrypted.", v.ID)
	case t.Multiattach() != v.Traits.Multiattach && (v.Status != VolumeAvailable || v.Join != ""):
		return invalidVolume("Volume %s must be available to change its multiattach setting.", v.ID)
	case t.Trouble() != "":
		return Errorf(Invalid, "%s", t.Trouble())
	}
	if t.reference() != v.Type {
		now := charge{t.reference(), v.charge().more}
		if err := s.quota().checkStorageOf(v.Project, now.kind, s.t.storageOf(v.Project, now.kind), now.more); err != nil {
			return err
		}
	}
	v.Type, v.Traits.Multiattach = t.reference(), t.Multiattach()
	return nil
}
