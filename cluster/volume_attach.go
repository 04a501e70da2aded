package cluster

import (
	"cmp"
	"slices"
	"strings"
)

// MaxVolumesPerInstance is how many volumes an instance without a DiskLayout has at most.
const MaxVolumesPerInstance = 26

func (s volumeState) attachVolume(o *AttachVolume) ([]string, *Error) {
	if o.New == nil {
		return s.attachExisting(o)
	}
	return transactional(volumeState.attachNew)(s, o)
}

// attachNew leaves the volume's file to the server's node, as giveVolumes does.
func (s volumeState) attachNew(o *AttachVolume) ([]string, *Error) {
	if o.New.ID != o.Volume || o.New.Source != nil {
		return nil, Errorf(Invalid, "A new volume must be the one that is attached, and cannot have a source.")
	}
	v, err := s.makeVolume(o.New)
	if err != nil {
		return nil, err
	}
	s.putVolume(v)
	return s.attachExisting(o)
}

func (s volumeState) attachExisting(o *AttachVolume) ([]string, *Error) {
	v, ok := s.t.volumes.Get(o.Volume)
	if !ok {
		return nil, missingVolume(o.Volume)
	}
	old, ok := s.t.instances.Get(o.Attachment.Instance)
	if !ok {
		return nil, missingInstance(o.Attachment.Instance)
	}
	switch {
	case old.IsStandby():
		return nil, s.t.checkNotStandby(BackupOfServer, string(old.ID))
	case old.Wanted == WantDeleted:
		return nil, Errorf(Conflict, "Instance %s is being deleted", old.ID)
	case old.Op != nil && old.Op.Step != StepWaiting: // it may be about to leave the node that the volume would come to
		return nil, Errorf(Conflict, "Instance %s is in another operation", old.ID)
	case old.nodeless() && old.Status.VM != VMOffloaded: // nobody would give it the volume
		return nil, Errorf(Conflict, "Instance %s is not ready", old.ID)
	}
	in := old.Clone()
	a := o.Attachment
	a.Boot = false
	c, err := s.bindVolume(v, in, a)
	if err != nil {
		return nil, err
	}
	if !v.Backend().ClusterWide() {
		if err := s.t.bereft(in, v); err != nil {
			return nil, err
		}
		if n, ok := s.t.nodes.Get(in.Node); ok && s.t.poolFailed(in.Node, v.Backend()) {
			return nil, s.t.unreachable(n, v.Backend())
		}
	}
	if in.Node != "" {
		if err := s.bringVolume(c, in.Node); err != nil {
			return nil, err
		}
	}
	s.beginJoin(c, in)
	in.Generation++ // its domain gets another disk
	s.t.meta.AttachmentCount++
	s.instance().beginVolume(in, v.ID, actionAttachVolume, o.By.asked(), eventAttachVolume)
	if in.Status.VM == VMOffloaded { // it is put together with the volume when it comes back
		mine, _ := c.AttachmentTo(in.ID)
		mine.State = Attached
		c.Status = c.flow()
		s.instance().endVolumeAction(in, v.ID, resultSuccess, "")
	}
	s.saveVolume(c)
	s.instance().saveInstance(in)
	return []string{string(v.ID), string(a.ID)}, nil
}

const (
	actionAttachVolume = "attach_volume"
	actionDetachVolume = "detach_volume"
	actionExtendVolume = "extend_volume"
	eventExtendVolume  = "compute_extend_volume"
	eventAttachVolume  = "compute_attach_volume"
	eventDetachVolume  = "compute_detach_volume"
)

// bindVolume gives an instance a volume, if both are fit for it. Neither is stored.
func (s volumeState) bindVolume(v *Volume, in *Instance, a Attachment) (*Volume, *Error) {
	_, twice := v.AttachmentTo(in.ID)
	promised := v.Status == VolumeReserved || v.Status == VolumeAttaching && len(v.Attachments) == 0
	free := v.Status == VolumeAvailable || v.SurvivedRestore() || promised || v.Traits.Multiattach && (v.Status == VolumeInUse || v.Status == VolumeAttaching)
	have := s.volumesOf(in.ID)
	switch {
	case v.Project != in.Project:
		return nil, missingVolume(v.ID)
	case twice:
		return nil, Errorf(Invalid, "Invalid volume: volume %s is already attached to instance %s", v.ID, in.ID).Because(CauseVolumeState)
	case !free || len(v.Attachments) > 0 && !v.Traits.Multiattach:
		return nil, invalidVolume("volume '%s' status must be 'available'. Currently in '%s'", v.ID, v.Status)
	case v.goesAlong():
		return nil, invalidVolume("Volume %s is on its way to another node.", v.ID)
	case s.t.judgeFile(v).Wrong() && v.Restore == "" && s.t.allKnow(commandSet18):
		return nil, Errorf(Conflict, "The volume cannot be attached: %s.", s.t.suspicion(v)).WithRemedy(RemedyRecoverVolume, string(v.ID))
	case len(have) >= in.Spec.volumeLimit():
		return nil, Errorf(Forbidden, tooManyDisks, in.Spec.volumeLimit())
	}
	if err := firstOf(checkID("Attachment", a.ID), checkText("The device", a.Device), checkText("The tag", a.Tag)); err != nil {
		return nil, err
	}
	if err := s.t.checkVolumeFeatures(in, v, &a); err != nil {
		return nil, err
	}
	device, err := s.chooseDevice(in, v.ID, have, a)
	if err != nil {
		return nil, err
	}
	c := v.Clone()
	a.Instance, a.Number, a.Device = in.ID, s.t.meta.AttachmentCount+1, device
	a.State, a.At, a.Refused = Attaching, s.t.meta.Time, ""
	c.Attachments = append(c.Attachments, a)
	c.Generation++
	c.Status = c.flow()
	return c, nil
}

// devicePrefix is what the name of a disk begins with in its guest. A CD-ROM needs another bus than virtio.
func devicePrefix(a *Attachment) string {
	switch {
	case a.Bus == "" && !a.CDROM, a.Bus == "virtio":
		return "/dev/vd"
	case a.Bus == "ide":
		return "/dev/hd"
	}
	return "/dev/sd"
}

// chooseDevice names a volume in its guest. Without a layout, that is the first letter that no other disk has, and the
// instance's own disks come first. Before command set 11, a requested name that is free is used instead.
func (s volumeState) chooseDevice(in *Instance, volume VolumeID, have []*Volume, a Attachment) (string, *Error) {
	if in.Spec.Boot.Layout != nil {
		return s.instance().nameAttachment(in, volume, a)
	}
	if s.t.allKnow(commandSet11) {
		a.Device = ""
		if !a.CDROM {
			a.Bus = cmp.Or(a.Bus, in.Spec.Boot.Properties["hw_disk_bus"])
		}
	}
	used := map[string]bool{}
	local := in.Spec.LocalDisks(&in.Spec.Flavor)
	own := len(local.EphemeralGiB)
	if !in.Spec.Boot.Volume || s.t.movedRoot(in.ID) {
		own++
	}
	if local.SwapMiB > 0 {
		own++
	}
	for i := range own {
		used[letter(i)] = true
	}
	for _, v := range have {
		if other, ok := v.AttachmentTo(in.ID); ok {
			used[deviceLetter(other.Device)] = true
		}
	}
	if a.Device != "" && !used[deviceLetter(a.Device)] {
		return a.Device, nil
	}
	for i := range 26 {
		if !used[letter(i)] {
			return devicePrefix(&a) + letter(i), nil
		}
	}
	return "", Errorf(Conflict, "No device name is free on instance %s", in.ID)
}

func letter(i int) string { return string(rune('a' + i)) }

// deviceLetter is what tells a device apart: "c" of /dev/vdc, sdc and xvdc.
func deviceLetter(device string) string {
	name := strings.TrimPrefix(device, "/dev/")
	for _, prefix := range []string{"xvd", "vd", "sd", "hd"} {
		if rest, ok := strings.CutPrefix(name, prefix); ok {
			return rest
		}
	}
	return name
}

// bringVolume sees that a volume can be used on a node: it is there, or shared, or its file can be made there, or go there.
func (s volumeState) bringVolume(v *Volume, id NodeID) *Error {
	if !v.Backend().ClusterWide() && v.File.Node != "" {
		return s.directVolume(v, id)
	}
	if err := s.checkVolumeFits(v, id); err != nil {
		return err
	}
	if v.File.Node == "" || len(v.Attachments) < 2 && v.File.SizeGiB > 0 {
		v.File.Node = id
	}
	return nil
}

func (s volumeState) detachVolume(o *DetachVolume) ([]string, *Error) {
	v, ok := s.t.volumes.Get(o.Volume)
	if !ok {
		return nil, missingVolume(o.Volume)
	}
	a, ok := v.AttachmentTo(o.Instance)
	if !ok {
		return nil, Errorf(NotFound, "Instance %s is not attached to volume %s", o.Instance, o.Volume)
	}
	if a.Shown() == Detaching {
		return []string{string(v.ID)}, nil
	}
	old, ok := s.t.instances.Get(o.Instance)
	if !ok {
		return nil, Errorf(Conflict,
			"Instance %s was deleted, and its node has not confirmed that yet", o.Instance)
	}
	if a.Boot {
		return nil, Errorf(Invalid, "Cannot detach a root device volume")
	}
	if s.t.isOverlaid(v) {
		return nil, Errorf(Conflict, "Volume %s cannot be detached until its restore is complete.", v.ID)
	}
	if err := firstOf(v.checkDetachable(), s.t.checkReleasable(old, v)); err != nil {
		return nil, err
	}
	if _, copied := old.CurrentReplica().Copy(v.ID); copied {
		if err := s.t.bereft(old, v); err != nil {
			return nil, err
		}
	}
	in := old.Clone()
	in.Generation++
	s.instance().beginVolume(in, v.ID, actionDetachVolume, o.By.asked(), eventDetachVolume)
	if in.Node == "" {
		s.unbindVolume(v, in.ID)
		s.instance().endVolumeAction(in, v.ID, resultSuccess, "")
	} else {
		c := v.Clone()
		mine, _ := c.AttachmentTo(in.ID)
		mine.State, mine.Refused = Detaching, ""
		c.Generation++
		c.Status = c.flow()
		s.saveVolume(c)
		if in.rests() {
			s.instance().partWith(in, v.ID)
		}
	}
	s.instance().saveInstance(in)
	return []string{string(v.ID)}, nil
}

func (s volumeState) updateAttachment(o *UpdateAttachment) ([]string, *Error) {
	v, ok := s.t.volumes.Get(o.Volume)
	if !ok {
		return nil, missingVolume(o.Volume)
	}
	c := v.Clone()
	a, ok := c.AttachmentTo(o.Instance)
	if !ok {
		return nil, Errorf(NotFound, "Instance %s is not attached to volume %s", o.Instance, o.Volume)
	}
	a.DeleteOnTermination = o.DeleteOnTermination
	s.saveVolume(c)
	return []string{string(v.ID)}, nil
}

// unbindVolume ends the attachment of a volume to an instance.
func (s volumeState) unbindVolume(v *Volume, id InstanceID) *Volume {
	c := v.Clone()
	c.Attachments = slices.DeleteFunc(c.Attachments, func(a Attachment) bool { return a.Instance == id })
	if len(c.Attachments) == 0 {
		s.recallVolume(c)
	}
	c.Generation++
	c.proceed()
	s.saveVolume(c)
	return c
}

// giveVolumes gives a new instance its volumes, making those that are new. The instance itself is stored later.
func (s volumeState) giveVolumes(in *Instance, volumes []NewVolume, undo *undoVolumes) *Error {
	for i := range volumes {
		nv := &volumes[i]
		old, exists := s.t.volumes.Get(nv.Existing)
		v := old
		switch {
		case nv.New != nil:
			asked := nv.New.Clone()
			asked.Project, asked.User = in.Project, in.User
			made, err := s.makeVolume(asked)
			if err != nil {
				return err
			}
			made.Status = VolumeAvailable // for the moment; what it is follows from its attachment
			v = made
		case !exists:
			return Errorf(Invalid, "Block Device Mapping is Invalid: failed to get volume %s.", nv.Existing)
		}
		c, err := s.bindVolume(v, in, nv.Attachment)
		if err != nil {
			return err
		}
		if exists {
			undo.bound = append(undo.bound, old)
		} else {
			undo.made = append(undo.made, c)
		}
		s.t.meta.AttachmentCount++
		s.saveVolume(c)
	}
	return s.instance().nameNewDisks(in)
}

// undoVolumes is what a create did to volumes, for the case that it is refused half-way.
type undoVolumes struct {
	made  []*Volume
	bound []*Volume // as they were before
	count int64     // of attachments before
}

func (u *undoVolumes) run(s *state) {
	s.t.meta.AttachmentCount = u.count
	for _, v := range slices.Backward(u.bound) { // one that several instances got was kept several times
		s.volume().putVolume(v)
	}
	for _, v := range u.made { // last: another instance of the command may have got it as well
		s.volume().dropVolume(v)
	}
}

// releaseVolumes lets go of the volumes of an instance that is gone, as soon as no node can have a domain of it any more:
// until then a disk could get a second writer. Those that shall go with it do.
func (s volumeState) releaseVolumes(id InstanceID) {
	volumes := s.volumesOf(id)
	if len(volumes) == 0 {
		return
	}
	if _, there := s.t.instances.Get(id); there {
		return
	}
	for n := range values(&s.t.nodes) {
		if _, pending := s.t.tombstones.Get(nodeKey(n.ID, id)); pending {
			return
		}
	}
	for _, v := range volumes {
		a, _ := v.AttachmentTo(id)
		goes := a.DeleteOnTermination
		c := s.unbindVolume(v, id)
		switch {
		case !goes || len(c.Attachments) > 0 || c.Group != "":
		case s.hasSnapshots(c.ID):
			s.keepForTemplates(c)
		default:
			s.endVolume(c)
		}
	}
}

func (b *By) asked() asked { return asked{request: b.Request, project: b.Project, user: b.User} }

// checkNewVolumes judges what can be judged of a new instance's volumes without looking at them.
func (s volumeState) checkNewVolumes(volumes []NewVolume) *Error {
	limit := int64(MaxVolumesPerInstance)
	if len(volumes) > MaxVolumesPerInstance && s.t.allKnow(commandSet11) {
		limit = MaxVolumes
	}
	if err := checkAmount("The number of volumes", int64(len(volumes)), 0, limit); err != nil {
		return err
	}
	for i := range volumes {
		if (volumes[i].New == nil) == (volumes[i].Existing == "") {
			return Errorf(Invalid, "A volume of a new instance is either an existing one or a new one")
		}
	}
	return nil
}

// outlivesServer reports whether releaseVolumes would keep a volume that has only this attachment.
func (s volumeState) outlivesServer(v *Volume, a *Attachment) bool {
	return !a.DeleteOnTermination || v.Group != "" || s.hasSnapshots(v.ID)
}
