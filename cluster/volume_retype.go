package cluster

import (
	"cmp"
	"slices"
)

// VolumeRetyping is the status of a volume whose data is being copied for another type.
const VolumeRetyping VolumeStatus = "retyping"

// The values of Volume.MigrationStatus, which are Cinder's.
const (
	migrationRunning   = "migrating"
	migrationSucceeded = "success"
	migrationFailed    = "error"
)

// RetypeVolume gives a volume another type, and has its data copied if the type has another backend
// or another encryption. The volume must then be detached, or attached to one instance that is
// stopped or shelved.
type RetypeVolume struct {
	ID   VolumeID `json:"id"`
	Type string   `json:"type"`

	// Secret is a new passphrase. It is used only if the type is encrypted and the volume is not.
	Secret []byte `json:"secret,omitempty"`
}

// Kind implements Op.
func (*RetypeVolume) Kind() Kind { return 270 }

// VolumeRetype is a retype under way. The node of the volume's file copies it to a new place, and
// nothing writes to either meanwhile. One command then makes the copy the volume's file. Until then
// the volume is whole and of its old type, so a retype can be cancelled at any time.
type VolumeRetype struct {
	Type   string `json:"type"` // as Volume.Type
	Shared bool   `json:"shared,omitempty"`
	Secret []byte `json:"secret,omitempty"` // of the copy; nil: it is not encrypted
	Place  uint64 `json:"place"`            // of the copy
	Pool   string `json:"pool,omitempty"`   // as VolumeTraits.Pool

	Storage PoolRef `json:"storage,omitempty"` // as VolumeTraits.Storage
}

// Backend returns the storage that holds the copy.
func (r *VolumeRetype) Backend() VolumeBackend {
	return recordedBackend(r.Storage, r.Pool, r.Shared, "")
}

// retypeTaken is the room that the copy of a retype takes on the node of the volume's file.
func (v *Volume) retypeTaken() Space {
	if v.Retype == nil {
		return Space{}
	}
	return SpaceIn(v.Retype.Backend(), v.SizeGiB)
}

func (s volumeState) retypeVolume(o *RetypeVolume) ([]string, *Error) {
	old, ok := s.t.volumes.Get(o.ID)
	if !ok {
		return nil, missingVolume(o.ID)
	}
	t, ok := s.t.volumeType(o.Type)
	if !ok {
		return nil, missingType(o.Type)
	}
	r := &VolumeRetype{Type: t.reference()}
	r.setBackend(t.Backend())
	if t.Encrypted() {
		if r.Secret = old.Secret; len(r.Secret) == 0 {
			r.Secret = o.Secret
		}
	}
	if err := s.checkRetype(old, t, r); err != nil {
		return nil, err
	}
	v := old.Clone()
	flattens := poolKinds[t.Backend().kind].layers && t.Multiattach() && !v.Traits.Multiattach
	if t.Backend() == v.Backend() && t.Encrypted() == v.Traits.Encrypted && !flattens {
		v.takeType(t, r)
	} else if err := s.beginRetype(v, t, r); err != nil {
		return nil, err
	}
	s.saveVolume(v)
	return []string{string(v.ID)}, nil
}

// checkRetype refuses what no retype allows, whether or not it copies data.
func (s volumeState) checkRetype(v *Volume, t *VolumeType, r *VolumeRetype) *Error {
	switch {
	case v.Group != "":
		return v.checkUngrouped("retyped")
	case v.Status != VolumeAvailable && v.Status != VolumeInUse:
		return invalidVolume("Volume %s status must be available or in-use to retype, it is %s.", v.ID, v.Status)
	case t.Multiattach() != v.Traits.Multiattach && len(v.Attachments) > 0:
		return invalidVolume("Volume %s must be available to change its multiattach setting.", v.ID)
	case t.Trouble() != "":
		return Errorf(Invalid, "%s", t.Trouble())
	case t.Encrypted() && (len(r.Secret) == 0 || len(r.Secret) > maxText):
		return Errorf(Invalid, "An encrypted volume type needs a passphrase of at most %d bytes", maxText)
	}
	after := v.Clone()
	after.takeType(t, r)
	if why := s.t.unreplicable(after); why != "" && after.AsksCopy() {
		return invalidVolume("Volume %s requests a replica (%s), which a volume of type %s cannot have: it %s.", v.ID, KeyReplicas, t.Name, why)
	}
	if after.AsksCopy() && after.Traits.Encrypted != v.Traits.Encrypted && s.t.allKnow(commandSet15) {
		return invalidVolume("Volume %s requests a replica, whose encryption cannot be changed. Remove %s from its metadata for the retype.", v.ID, KeyReplicas)
	}
	return s.checkRetypeQuota(v, r)
}

func (s volumeState) checkRetypeQuota(v *Volume, r *VolumeRetype) *Error {
	if r.Type == v.Type {
		return nil
	}
	return s.quota().checkStorageOf(v.Project, r.Type, s.t.storageOf(v.Project, r.Type), v.charge().more)
}

// takeType sets what follows from a volume's new type.
func (v *Volume) takeType(t *VolumeType, r *VolumeRetype) {
	v.Type, v.Secret = r.Type, r.Secret
	v.Traits.Encrypted, v.Traits.Multiattach = t.Encrypted(), t.Multiattach()
	v.SetBackend(r.Backend())
}

// beginRetype asks a node for the copy. A volume that has no file yet just gets the type. Nothing is
// changed if the retype is refused.
func (s volumeState) beginRetype(v *Volume, t *VolumeType, r *VolumeRetype) *Error {
	if err := firstOf(s.t.checkNotLost(v), s.t.checkCopyable(v), s.checkIdle(v)); err != nil {
		return err
	}
	if v.File.SizeGiB == 0 {
		v.takeType(t, r)
		v.MigrationStatus = migrationSucceeded
		return nil
	}
	node, err := s.retypeNode(v, r)
	if err != nil {
		return err
	}
	r.Place = v.newPlace()
	v.File.Node, v.Retype, v.MigrationStatus, v.Fault = node, r, migrationRunning, ""
	v.Generation++
	v.Status = v.flow()
	return nil
}

// checkIdle refuses to migrate a volume that something reads or may write.
func (s volumeState) checkIdle(v *Volume) *Error {
	if v.File.SizeGiB == 0 && (v.File.Node != "" || v.Source.Copies()) {
		return invalidVolume("Volume %s has not been created yet.", v.ID)
	}
	if v.File.Next.Node != "" || v.File.SizeGiB > 0 && !s.t.atRest(v) {
		return invalidVolume("Volume %s is being moved or copied.", v.ID)
	}
	for clone := range values(&s.t.volumes) { // Even one that has failed may be tried again.
		if clone.Source.Copies() && clone.Source.Volume == v.ID && clone.File.SizeGiB == 0 && !clone.File.Remove {
			return invalidVolume("Volume %s is being copied to volume %s.", v.ID, clone.ID)
		}
	}
	if len(v.Attachments) > 1 {
		return invalidVolume("Volume %s cannot be migrated while it is attached to several servers.", v.ID)
	}
	for _, a := range v.Attachments {
		in, ok := s.t.instances.Get(a.Instance)
		if !ok || !in.leavesVolumesAlone() {
			return invalidVolume("Retype needs to migrate volume %s, which is not possible while server %s may use it: "+
				"stop the server or detach the volume first.", v.ID, a.Instance)
		}
		if in.Replica != nil {
			return invalidVolume("Retype needs to migrate volume %s, which is not possible while server %s has a replica.", v.ID, in.ID)
		}
	}
	return nil
}

// leavesVolumesAlone reports whether an instance has no guest, and nothing is about to give it one.
func (i *Instance) leavesVolumesAlone() bool {
	if i.Status.VM == VMOffloaded {
		return i.Node == "" && i.Op == nil && i.Status.Task == TaskNone && i.Wanted != WantDeleted
	}
	return i.Status.VM == VMStopped && i.rests()
}

// retypeNode chooses the node that copies a volume, and that keeps the copy if that is local. It is
// the node of the file or of the instance, if there is one; only a free shared volume can go anywhere.
func (s volumeState) retypeNode(v *Volume, r *VolumeRetype) (NodeID, *Error) {
	bound := cmp.Or(s.t.attachedOn(v)...)
	if !v.Backend().ClusterWide() {
		if bound != "" && bound != v.File.Node {
			return "", invalidVolume("Volume %s is on its way to another node.", v.ID)
		}
		bound = v.File.Node
	}
	if bound != "" {
		return bound, s.checkRetypeNode(v, r, bound)
	}
	candidates := collect(values(&s.t.nodes))
	if owner, ok := s.t.nodes.Get(v.File.Node); ok {
		candidates = slices.Insert(candidates, 0, owner)
	}
	for _, n := range candidates {
		inZone := r.Backend().ClusterWide() || v.Traits.Zone == "" || v.Traits.Zone == s.t.zoneOf(n)
		if inZone && s.instance().accepts(n.ID, Resources{}) == nil && s.checkRetypeNode(v, r, n.ID) == nil {
			return n.ID, nil
		}
	}
	if !v.Backend().BuiltIn() || !r.Backend().BuiltIn() {
		return "", invalidVolume("No enabled node reaches the backends %s and %s and has free space for volume %s.", v.Backend().Name(), r.Backend().Name(), v.ID)
	}
	return "", invalidVolume("No enabled node has both the shared directory and free space for volume %s.", v.ID)
}

func (s volumeState) checkRetypeNode(v *Volume, r *VolumeRetype, id NodeID) *Error {
	n, ok := s.t.nodes.Get(id)
	switch {
	case !ok || s.t.isDead(id):
		return invalidVolume("The node that has volume %s is down.", v.ID)
	case !v.Backend().BuiltIn() && !n.ReachesBackend(v.Backend()):
		return invalidVolume("The node that has volume %s cannot reach the %s %s.", v.ID, v.Backend().noun(), v.Backend().Name())
	case !r.Backend().BuiltIn() && !n.ReachesBackend(r.Backend()):
		return invalidVolume("The node that has volume %s cannot reach the %s %s.", v.ID, r.Backend().noun(), r.Backend().Name())
	case !n.ReachesBackend(v.Backend()) || !n.ReachesBackend(r.Backend()):
		return invalidVolume("The node that has volume %s does not have the directory for shared volumes.", v.ID)
	case r.Backend().named():
		return s.t.checkPoolSpace(r.Backend(), n, v.SizeGiB)
	case s.t.checkPoolSpace(r.Backend(), n, v.SizeGiB) != nil:
		return invalidVolume("The node that has volume %s does not have %d GiB of free disk space for the copy.", v.ID, v.SizeGiB)
	}
	return nil
}

// retypeSaid takes in that a node has made the copy of a retype, or why it could not.
func (s volumeState) retypeSaid(old *Volume, node NodeID, r *VolumeReport) {
	if old.Retype == nil || old.File.Node != node {
		return
	}
	v := old.Clone()
	switch {
	case r.Error != "" && r.Generation == old.Generation:
		s.cancelRetype(v, node, r.Error)
	case r.Error != "" || r.Retyped != old.Retype.Place:
		return
	default:
		s.finishRetype(v)
	}
	s.saveVolume(v)
	if v.MigrationStatus == migrationSucceeded {
		s.giveOld(v) // The domain of a stopped server names the old file.
	}
}

// finishRetype makes the copy the volume's file, and permits the removal of the original.
func (s volumeState) finishRetype(v *Volume) {
	r := v.Retype
	t, ok := s.t.volumeType(r.Type)
	if !ok {
		s.cancelRetype(v, v.File.Node, "the volume type no longer exists")
		return
	}
	if err := s.checkRetypeQuota(v, r); err != nil { // Other volumes may have used it up meanwhile.
		s.cancelRetype(v, v.File.Node, err.Message)
		return
	}
	s.leaveVolumeCopy(v)
	s.orphanFile(v, v.File.At(), v.Backend())
	v.takeType(t, r)
	s.setFile(v, VolumePlace{v.File.Node, r.Place}, v.File.SizeGiB, fromSameData)
	v.Retype, v.MigrationStatus = nil, migrationSucceeded
	v.Generation++
	v.proceed()
}

// cancelRetype leaves a volume as it was, and permits the node to remove what it has copied.
func (s volumeState) cancelRetype(v *Volume, node NodeID, why string) {
	s.orphanFile(v, VolumePlace{node, v.Retype.Place}, v.Retype.Backend())
	v.Retype, v.MigrationStatus = nil, migrationFailed
	v.Fault = cmp.Or(v.Fault, clip("The retype failed, and the volume keeps its type and its data: "+why, maxText))
	v.Generation++
	if v.Status == VolumeRetyping {
		v.Status = v.flow()
	}
}

// orphanFile permits a node to remove a volume's file at a place in a backend.
func (s volumeState) orphanFile(v *Volume, at VolumePlace, b VolumeBackend) {
	r := &OrphanedFile{Volume: v.ID, Node: at.Node, Place: at.Place, Created: s.t.meta.Time}
	r.setBackend(b)
	if !b.ClusterWide() {
		r.SizeGiB = v.SizeGiB
	}
	if s.node().hasNode(at.Node) {
		s.putOrphanedFile(r)
	} else {
		s.handOverOrphan(r)
	}
}

// handOverOrphan has another node remove a shared file that a removed node was to remove.
func (s volumeState) handOverOrphan(r *OrphanedFile) {
	if !r.Backend().ClusterWide() {
		return
	}
	c := *r
	if c.Node = s.chooseOwner(r.Backend(), r.Node); c.Node != "" {
		s.putOrphanedFile(&c)
	}
}

// settleRetype cancels a retype whose premises another command has changed. Every change of a volume
// passes through it, so the other commands need not know of retypes.
func (s volumeState) settleRetype(v *Volume) {
	old, ok := s.t.volumes.Get(v.ID)
	if !ok || old.Retype == nil || v.MigrationStatus != migrationRunning {
		return
	}
	sameAttachment := func(a, b Attachment) bool { return a.ID == b.ID && a.State == b.State }
	switch {
	case v.File.At() != old.File.At() || v.File.Next.Node != "":
		s.cancelRetype(v, old.File.Node, "the node that was copying it became unavailable")
	case v.Status != VolumeRetyping:
		s.cancelRetype(v, old.File.Node, "its status was changed to "+string(v.Status))
	case !slices.EqualFunc(v.Attachments, old.Attachments, sameAttachment):
		s.cancelRetype(v, old.File.Node, "it was detached")
	}
}

// yieldRetypes cancels the retypes of an instance's volumes as soon as the instance may use them. A
// server's start never waits for a copy.
func (s volumeState) yieldRetypes(in *Instance) {
	for _, old := range s.volumesOf(in.ID) {
		if old.Retype != nil && (!in.leavesVolumesAlone() || in.Replica != nil) {
			v := old.Clone()
			s.cancelRetype(v, v.File.Node, "its server was started or changed")
			s.saveVolume(v)
		}
	}
}
