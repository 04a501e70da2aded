package cluster

import (
	"maps"
	"slices"
	"strings"
)

// typeAfterMove returns the type that a disk gets in its new pool. Unless the op names one, it has
// the encryption, the multiattach setting and the QoS of the present type, and is created if need be.
func (s volumeState) typeAfterMove(o *MoveDisks, m *DiskMove) (*VolumeType, *Error) {
	was := &builtInTypes[0]
	v, isVolume := lookup(&s.t.volumes, m.Volume)
	if t, ok := s.t.volumeType(v.Type); ok && isVolume {
		was = t
	}
	fits := func(t *VolumeType) bool {
		return t.Backend() == m.Backend() && t.Trouble() == "" && t.Encrypted() == was.Encrypted() && t.Multiattach() == was.Multiattach()
	}
	if o.Type != "" {
		t, ok := s.t.volumeType(o.Type)
		switch {
		case !ok:
			return nil, missingType(o.Type)
		case v.Group != "":
			return nil, v.checkUngrouped("retyped")
		case !fits(t):
			return nil, invalidVolume("Volume %s must keep its encryption and its multiattach setting while its server runs.", m.Volume)
		}
		return t, nil
	}
	plain, ok := s.t.poolVolumeType(m.Backend())
	if !ok || !o.Admin && !plain.OpenTo(m.Project) {
		return nil, Errorf(Forbidden, "The pool %s has no volume type that the project may use.", m.To.Pool)
	}
	keepsQos := func(t *VolumeType) bool { return t.Qos == was.Qos || was.Qos == "" && t.Qos == plain.Qos }
	candidates := []*VolumeType{plain}
	for i := range builtInTypes {
		candidates = append(candidates, &builtInTypes[i])
	}
	for _, t := range slices.AppendSeq(candidates, values(&s.t.volumeTypes)) {
		if fits(t) && keepsQos(t) && (o.Admin || t.OpenTo(m.Project)) {
			return t, nil
		}
	}
	return s.deriveType(derivedUUID(m.ID, "type"), plain, was, m.Project)
}

// deriveType creates a type that has the pool of plain and the other properties of like.
func (s volumeState) deriveType(id string, plain, like *VolumeType, project ProjectID) (*VolumeType, *Error) {
	pool := plain.Backend().Name()
	t := VolumeType{
		ID: id, Name: clip(pool+"-"+strings.TrimPrefix(like.Name, like.Backend().Name()+"-"), maxText/2),
		Description: "For volumes that have moved to the pool " + pool, Specs: map[string]string{}, Qos: plain.Qos,
	}
	if _, taken := s.t.volumeType(t.Name); taken {
		t.Name += "-" + id[:8]
	}
	if maps.Copy(t.Specs, plain.Specs); like.Multiattach() {
		t.Specs[SpecMultiattach] = SpecTrue
	} else {
		delete(t.Specs, SpecMultiattach)
	}
	if like.Encrypted() {
		t.Encryption = new(*like.Encryption)
		t.Encryption.ID = id
	}
	if like.Qos != "" {
		t.Qos = like.Qos
	}
	if t.Private = plain.Private || like.Private; t.Private && plain.OpenTo(project) && like.OpenTo(project) {
		t.Projects = []ProjectID{project}
	}
	_, err := s.saveVolumeType(&PutVolumeType{Type: t})
	return &t, err
}

// checkMoveQuota refuses moves that would exceed a quota of their project. A server's own disk
// counts as a new volume. A volume counts only towards the quotas of its new type.
func (s volumeState) checkMoveQuota(moves ...*DiskMove) *Error {
	added := map[string]Usage{}
	for _, m := range moves {
		if m.IgnoreQuota {
			continue
		}
		kinds, more := []string{m.To.Type}, Usage{Volumes: 1, GiB: m.SizeGiB}
		if m.Own() {
			kinds = append(kinds, "")
		}
		for _, kind := range kinds {
			if err := s.quota().checkStorageOf(m.Project, kind, s.t.storageOf(m.Project, kind).storing(added[kind]), more); err != nil {
				return err
			}
			added[kind] = added[kind].storing(more)
		}
	}
	return nil
}

// takeMovedType gives a volume the pool and the type of its move. Its group, if any, accepts that type.
func (s volumeState) takeMovedType(v *Volume, m *DiskMove) {
	v.Type, v.MigrationStatus = m.To.Type, MigrationSucceeded
	v.SetBackend(m.Backend())
	if old, ok := s.t.volumeGroups.Get(v.Group); ok && !slices.Contains(old.VolumeTypes, v.Type) {
		g := *old
		g.VolumeTypes = append(slices.Clip(g.VolumeTypes), v.Type)
		s.putVolumeGroup(&g)
	}
}
