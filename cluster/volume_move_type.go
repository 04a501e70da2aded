package cluster

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// typeAfterMove returns the type that a disk gets in its new pool. Unless the op names one, it has
// the encryption, the multiattach setting and the QoS of the present type, and an administrator's
// move creates it if need be.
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
		if fits(t) && keepsQos(t) && (t == plain || t.OpenTo(m.Project)) {
			return t, nil
		}
	}
	if !o.Admin { // No quota would limit a new type.
		return nil, Errorf(Forbidden, "The pool %s has no volume type like %s that the project may use. Ask an administrator.", m.To.Pool, was.Name)
	}
	t := s.t.deriveType(plain, was)
	if t.Revision != 0 && !fits(t) {
		return nil, Errorf(Conflict, "The volume type %s was changed, and is no longer like %s.", t.Name, was.Name)
	}
	if plain.OpenTo(m.Project) && !t.OpenTo(m.Project) { // Its clones and restores need the type.
		t.Projects = append(t.Projects, m.Project)
	}
	_, err := s.saveVolumeType(&PutVolumeType{Type: *t})
	return t, err
}

// deriveType returns a private type that has the pool of plain and the other properties of like. The
// caller may change it.
func (t *tables) deriveType(plain, like *VolumeType) *VolumeType {
	pool, qos := plain.Backend().Name(), cmp.Or(like.Qos, plain.Qos)
	id := derivedUUID(plain.ID, fmt.Sprint(like.Encrypted(), like.Multiattach(), qos))
	if earlier, ok := t.volumeTypes.Get(id); ok {
		return earlier.Clone()
	}
	vt := &VolumeType{
		ID: id, Name: clip(pool+"-"+strings.TrimPrefix(like.Name, like.Backend().Name()+"-"), maxText/2), Private: true,
		Description: "For volumes that have moved to the pool " + pool, Specs: map[string]string{SpecBackend: pool}, Qos: qos,
	}
	if _, taken := t.volumeType(vt.Name); taken {
		vt.Name += "-" + id[:8]
	}
	if like.Multiattach() {
		vt.Specs[SpecMultiattach] = specTrue
	}
	if like.Encrypted() {
		vt.Encryption = new(*like.Encryption)
		vt.Encryption.ID = id
	}
	return vt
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
	v.Type, v.MigrationStatus = m.To.Type, migrationSucceeded
	v.SetBackend(m.Backend())
	if old, ok := s.t.volumeGroups.Get(v.Group); ok && !slices.Contains(old.VolumeTypes, v.Type) {
		g := *old
		g.VolumeTypes = append(slices.Clip(g.VolumeTypes), v.Type)
		s.putVolumeGroup(&g)
	}
}
