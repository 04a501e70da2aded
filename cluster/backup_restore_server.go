package cluster

import (
	"cmp"
	"slices"
)

// RestoreServerBackup creates a server from a backup. The leader then places it like any other. The
// result names the server.
type RestoreServerBackup struct {
	Restore RestoreRequest `json:"restore"`
	Project ProjectID      `json:"project"`

	// Spec's image and boot source are replaced by those of the backup.
	Spec Spec `json:"spec"`

	// Server has a new volume for each of the backup's, in the same order, and no node. Since
	// commandSet19, an existing volume can stand for a saved multiattach one, and keeps its data.
	Server NewInstance `json:"server"`

	// Root, if set, is a new volume that takes the place of the server's own root disk. Apply chooses
	// its size, and of its attachment only the ID counts.
	Root *NewVolume `json:"root,omitempty"`

	// TakeOver has the original stopped, if it is in the cluster from which the target was adopted.
	TakeOver bool `json:"take_over,omitempty" since:"20"`

	// Unprivileged leaves out the saved images that the project cannot use, and the granted CPU
	// features that Spec does not have too.
	Unprivileged bool `json:"unprivileged,omitempty"`
}

// ReplaceServer gives the server that a backup saved the disks of that backup. Its flavor, ports and
// metadata stay, and so do volumes that the backup does not have. The guest runs on its old disks
// until the new ones are complete. The result names the server.
type ReplaceServer struct {
	Restore RestoreRequest `json:"restore"`

	// Volumes has a new volume for each saved one that View.ReplacedVolume does not find, by the
	// saved one's ID. Of its attachment only the ID counts.
	Volumes map[VolumeID]NewVolume `json:"volumes,omitempty"`

	// Server is empty for the saved server. Another one must have the backup in View.BackupsOfServer.
	Server InstanceID `json:"server,omitempty"`

	Lost *LostHost `json:"lost,omitempty"` // see View.HostIsLost
}

// Kind implements Op.
func (*RestoreServerBackup) Kind() Kind { return 401 }
func (*ReplaceServer) Kind() Kind       { return 402 }

var replaceTransition = transition{
	action: "restoreBackup", words: "restore", event: "compute_restore_backup", task: TaskRebuilding, unplaced: true,
	from: []VMState{VMActive, VMStopped, VMPaused, VMSuspended, VMRescued, VMOffloaded, VMError}, during: []TaskState{TaskNone},
}

// MACInUse reports whether a new port on the network could not have the MAC address.
func (v *View) MACInUse(network NetworkID, mac string) bool {
	return tablesOf(v).macTaken(&Port{Network: network, MAC: mac})
}

// ReplacedVolume returns the volume of a server that ReplaceServer overwrites with a saved one: the
// same volume if it is still attached, or else one that was restored from it, or for a boot volume the
// present one.
func (v *View) ReplacedVolume(id InstanceID, saved *SavedVolume) (*Volume, bool) {
	return tablesOf(v).replacedVolume(id, saved)
}

func (t *tables) replacedVolume(id InstanceID, saved *SavedVolume) (*Volume, bool) {
	boots := saved.Attachment != nil && saved.Attachment.Boot
	var restored *Volume
	for v := range resolved(&t.volumesOf, &t.volumes, string(id)+sep) {
		switch a, _ := v.AttachmentTo(id); {
		case a.Boot != boots:
		case boots || v.ID == saved.ID:
			return v, true
		case v.Source != nil && v.Source.Saved == saved.ID && id != saved.instance():
			restored = v
		}
	}
	return restored, restored != nil
}

// instance returns the server that had the volume, if any.
func (v *SavedVolume) instance() InstanceID { return cmp.Or(v.Attachment, &Attachment{}).Instance }

// planRestoredServer works out what a server with the given spec boots with after a restore. present
// are the images that it has now. Unless user is empty, it gets no other image that this project cannot use.
func (t *tables) planRestoredServer(b *Backup, id InstanceID, spec *Spec, present []BootImage, user ProjectID) (RestoredServer, *Error) {
	saved := b.Saved.Server
	boot := saved.Spec.Boot
	boot.Moved = b.movedDisks()
	boot.Properties = t.restoredProperties(b, id, boot.Properties)
	plan := RestoredServer{ID: id, Image: saved.Spec.Image, Boot: &boot}
	for _, img := range saved.Images {
		switch stored, ok := t.storedImage(img.Image); {
		case img.Part == BootDisk && b.Kind == backupOfSnapshot: // See ServerSnapshot.Base.
			plan.Images = append(plan.Images, img)
		case img.Part == BootDisk: // The restored root disk stands alone.
		case ok && stored.Data.Root == img.Root && (user == "" || stored.OpenTo(user)) || slices.Contains(present, img):
			plan.Images = append(plan.Images, img)
		case boot.Layout != nil && boot.Layout.Drives > 0 && slices.Contains(driveParts[:], img.Part): // Its drive stays empty.
		case img.Part == BootCDROM && boot.Layout != nil:
			layout := *boot.Layout
			layout.ISO = false
			boot.Layout = &layout
		case ok && stored.Data.Root == img.Root:
			return plan, Errorf(Forbidden, "The server boots with the %s in image %s, which the project cannot use.", img.Part, img.Image)
		default:
			return plan, Errorf(Conflict, "The server boots with the %s in image %s, which is not part of the %s and is "+
				"no longer available. Upload the same file again with that ID.", img.Part, img.Image, b.noun())
		}
	}
	after := *spec
	after.Boot = boot
	if root, ok := b.Disk(RootDiskID); ok && !boot.Volume {
		need := giBFor(root.Bytes)
		if have := spec.Flavor.DiskGiB; have != 0 && have < need {
			return plan, Errorf(Invalid, "Flavor %s has a root disk of %d GiB, and the %s needs %d GiB.", spec.Flavor.Name, have, b.noun(), need)
		}
		boot.MinDiskGiB = max(boot.MinDiskGiB, need)
	} else if !boot.Volume {
		return plan, invalidBackup("Backup %s has no root disk.", b.ID)
	}
	sizes := after.LocalDisks(&spec.Flavor).EphemeralGiB
	for i := range MaxEphemeral {
		d, ok := b.Disk(EphemeralDiskID(i))
		if ok && (i >= len(sizes) || sizes[i]*gib < d.Bytes) || after.EphemeralGiB() > spec.Flavor.Ephemeral {
			return plan, Errorf(Invalid, "Flavor %s has too little space for the %s's ephemeral disks.", spec.Flavor.Name, b.noun())
		}
	}
	return plan, checkSpec(&after)
}

// storedImage finds an active image whose data some node has.
func (t *tables) storedImage(id ImageID) (*Image, bool) {
	img, ok := t.images.Get(id)
	return img, ok && img.Status == ImageActive && img.Data != nil && len(img.Data.Nodes) > 0
}

func (p *RestoredServer) applyTo(in *Instance) {
	in.Spec.Image, in.Spec.Boot, in.Images = p.Image, *p.Boot, p.Images
}

// RestoredDisks returns the server's own disks that a restore writes, with the sizes that they get.
// Swap space of another size is left out, and the driver creates it like any other missing disk.
func (r *BackupRestore) RestoredDisks(in *Instance, b *Backup) []BackupDisk {
	spec := in.Spec
	spec.Boot = *r.Server.Boot
	var disks []BackupDisk
	if !spec.Boot.Volume {
		disks = append(disks, BackupDisk{RootDiskID, spec.rootGiB(&spec.Flavor) * gib})
	}
	local := spec.LocalDisks(&spec.Flavor)
	for i, size := range local.EphemeralGiB {
		if _, ok := b.Disk(EphemeralDiskID(i)); ok {
			disks = append(disks, BackupDisk{EphemeralDiskID(i), size * gib})
		}
	}
	if swap, ok := b.Disk(SwapDiskID); ok && swap.Bytes == local.SwapMiB<<20 {
		disks = append(disks, swap)
	}
	return slices.DeleteFunc(disks, func(d BackupDisk) bool { return spec.Boot.IsMoved(d.Name) })
}

func (s backupState) restoreServerBackup(o *RestoreServerBackup) ([]string, *Error) {
	b, err := s.t.restorableBackup(&o.Restore, BackupOfServer, o.Project)
	if err != nil {
		return nil, err
	}
	return s.restoreAsNewServer(b, o)
}

func (s backupState) restoreAsNewServer(b *Backup, o *RestoreServerBackup) ([]string, *Error) {
	var user ProjectID
	if o.Unprivileged || s.t.limitsRestore(b) {
		user = o.Project
	}
	plan, err := s.t.planRestoredServer(b, o.Server.ID, &o.Spec, nil, user)
	if err != nil {
		return nil, err
	}
	if s.t.limitsRestore(b) {
		s.t.keepCPUGrants(plan.Boot, &Instance{})
	}
	if o.Unprivileged {
		plan.Boot.GrantedCPUFlags = plan.Boot.GrantedCPUFlags.Common(o.Spec.Boot.GrantedCPUFlags)
	}
	root, err := s.t.planRootVolume(b, o, &plan)
	if err != nil {
		return nil, err
	}
	by := o.Restore.By
	create := &CreateInstances{Request: by.Request, Project: o.Project, User: by.User, Spec: o.Spec, Items: []NewInstance{o.Server}}
	create.Spec.Image, create.Spec.Boot = "", *plan.Boot // The images may be gone.
	create.Spec.Boot.Kernel, create.Spec.Boot.Ramdisk = "", ""
	create.Spec.Boot.SwapMiB = min(plan.Boot.SwapMiB, o.Spec.Flavor.SwapMiB)
	create.Items[0].Volumes = append(root, o.Server.Volumes...)
	create.Items[0].Node, create.Items[0].Explanation = "", nil
	if len(o.Server.Volumes) != len(b.Saved.Volumes) {
		return nil, Errorf(Invalid, "The server needs one new volume for each of the backup's %d.", len(b.Saved.Volumes))
	}
	var shared []RestoredVolume
	for i, nv := range o.Server.Volumes {
		if saved := &b.Saved.Volumes[i]; nv.New == nil && nv.Existing != "" && saved.Traits.Multiattach && s.t.allKnow(commandSet19) {
			shared = append(shared, RestoredVolume{Disk: string(saved.ID), Volume: nv.Existing})
		} else if err := checkNewRestoredVolume(b, b.Saved.Volumes[i].ID, nv); err != nil {
			return nil, err
		}
	}
	if _, err := s.instance().createInstances(create); err != nil {
		return nil, err
	}
	r := &BackupRestore{ID: o.Restore.ID, Backup: b.ID, Server: plan, Instant: o.Restore.Instant}
	for _, nv := range root {
		made, _ := s.t.volumes.Get(nv.New.ID)
		s.markRestored(r, made.Clone(), RestoredVolume{Disk: RootDiskID, New: true})
	}
	for i, nv := range o.Server.Volumes {
		if nv.New == nil {
			continue
		}
		made, _ := s.t.volumes.Get(nv.New.ID)
		v, saved := made.Clone(), &b.Saved.Volumes[i]
		v.Traits.ReadOnly, v.Traits.ModeSaid = saved.Traits.ReadOnly, saved.Traits.ModeSaid
		s.markRestored(r, v, RestoredVolume{Disk: string(saved.ID), New: true})
	}
	made, _ := s.t.instances.Get(o.Server.ID)
	in := made.Clone()
	r.Server.Boot.Layout = in.Spec.Boot.Layout // It has the names of the disks by now.
	r.Server.applyTo(in)
	in.Platform.Slots = s.t.restoredSlots(b.Saved, in, append(shared, r.Volumes...))
	if b.Kind == BackupOfServer && s.t.allKnow(commandSet16) {
		in.RestoredFrom = b.ID
	}
	if o.TakeOver {
		in.TookOver = s.t.takeoverByRestore(b)
	}
	in.Mode.Restore = r.ID
	s.instance().saveInstance(in)
	s.beginRestore(r, b)
	return []string{string(in.ID)}, nil
}

func checkNewRestoredVolume(b *Backup, saved VolumeID, nv NewVolume) *Error {
	if nv.New == nil || nv.New.Source != nil {
		return Errorf(Invalid, "The saved volume %s needs a new volume without a source.", saved)
	}
	return firstOf(checkID("Attachment", nv.Attachment.ID), checkRestoredSize(b, saved, nv.New))
}

func (s backupState) replaceServer(o *ReplaceServer) ([]string, *Error) {
	if o.Lost != nil {
		return transactional(backupState.replaceLostServer)(s, o)
	}
	b, old, err := s.replaceable(o)
	if err != nil {
		return nil, err
	}
	return s.replaceWith(b, old, o, &replaceTransition)
}

// replaceWith begins a restore in place, which the server's action log shows as the given transition.
func (s backupState) replaceWith(b *Backup, old *Instance, o *ReplaceServer, as *transition) (_ []string, err *Error) {
	in := old.Clone()
	var present []BootImage
	if in.Node != "" || in.Mode.Shelved != "" {
		present = in.Images
	}
	r := &BackupRestore{ID: o.Restore.ID, Backup: b.ID, Node: in.Node, Instant: o.Restore.Instant}
	var user ProjectID
	if !o.Restore.AnyProject && s.t.allKnow(commandSet17) || s.t.limitsRestore(b) {
		user = in.Project
	}
	if r.Server, err = s.t.planRestoredServer(b, in.ID, &in.Spec, present, user); err != nil {
		return nil, err
	}
	if user != "" && s.t.allKnow(commandSet18) {
		s.t.keepCPUGrants(r.Server.Boot, in)
	}
	volumes, disks, err := s.replacedVolumes(o, b, in)
	if err != nil {
		return nil, err
	}
	moved, ownDisks, err := s.t.followMovedDisks(b, in, &r.Server, o.restoresOnlyLost())
	if err != nil {
		return nil, err
	}
	volumes, disks = append(volumes, moved...), append(disks, ownDisks...)
	s.t.keepSurvivors(in, o, &r.Server)
	after := in.Clone()
	r.Server.applyTo(after)
	if err := in.Spec.checkSameHardware(&after.Spec.Boot); err != nil {
		return nil, err
	}
	if in.Node != "" {
		if err := s.t.checkSANTakes(volumes); err != nil {
			return nil, err
		}
		r.setSpace(s.t.replacementSpace(b, after, volumes, disks))
		if err := s.checkReplacementFits(b, after, volumes, r.space()); err != nil {
			return nil, err
		}
		r.Server.Replaces, r.Server.Epoch = in.Epoch, in.newEpoch()
		in.Status.Task, in.Status.Note, in.Status.Progress = replaceTransition.task, "", 0
	} else { // It is shelved or its node was removed, so it is built like a new server.
		if !in.Mode.away() { // A shelved one must stay as it is if the restore fails.
			in = after
		}
		in.scheduleAgain(o.Lost != nil && in.Wanted == WantOff)
	}
	for i, v := range volumes {
		s.markRestored(r, v, disks[i])
	}
	in.Mode.Restore = r.ID
	s.instance().began(in, as, o.Restore.By)
	s.instance().awaitHeard(in)
	s.instance().saveInstance(in)
	s.beginRestore(r, b)
	return []string{string(in.ID)}, nil
}

// scheduleAgain has an instance without a node wait for one.
func (i *Instance) scheduleAgain(stopped bool) {
	if !stopped {
		i.Wanted = WantOn
	}
	i.Placement, i.Status = nil, Status{VM: VMBuilding, Task: TaskScheduling}
	i.Mode.Rescue, i.Mode.Refusals, i.Spec.Scheduling.Host, i.Spec.Scheduling.Forced = nil, nil, "", false
	i.Generation++
}

// replacement returns the backup and the server that a ReplaceServer names.
func (t *tables) replacement(o *ReplaceServer) (*Backup, *Instance, *Error) {
	named, _ := lookup(&t.backups, o.Restore.Backup)
	id := cmp.Or(o.Server, InstanceID(named.Source.ID))
	in, ok := lookup(&t.instances, id)
	b, err := t.restorableBackup(&o.Restore, BackupOfServer, cmp.Or(in.Project, named.Project))
	switch {
	case err != nil:
	case !ok:
		err = Errorf(Conflict, "Server %.64s no longer exists. Restore the backup as a new server.", id)
	case string(id) != b.Source.ID && !slices.Contains(t.backupHistory(in), b):
		err = Errorf(Conflict, "Backup %s is not one of server %s, or of a server whose place it took.", b.ID, in.Spec.Name)
	}
	return b, in, err
}

func (t *tables) checkSameRoot(in *Instance, b *Backup) *Error {
	if in.Spec.Boot.Volume != b.Saved.Server.Spec.Boot.Volume && !t.movedRoot(in.ID) {
		return Errorf(Conflict, "Only one of server %s and its backup boots from a volume. Restore the backup as a new server.", in.ID)
	}
	return nil
}

// replaceable returns the backup and its server, if one may replace the other now.
func (s backupState) replaceable(o *ReplaceServer) (*Backup, *Instance, *Error) {
	b, in, err := s.t.replacement(o)
	if err != nil {
		return nil, nil, err
	}
	if _, err := s.instance().permitted(in.ID, &replaceTransition); err != nil {
		return nil, nil, err
	}
	switch {
	case in.Spec.Locked != "":
		err = Errorf(Conflict, "Instance %s is locked", in.ID)
	case in.Op != nil || in.Mode.Await != "" || in.Mode.Reclaim != 0:
		err = Errorf(Conflict, "Instance %s is in another operation", in.ID)
	case in.Node != "" && s.instance().serves(in.Node) != nil && s.t.allKnow(commandSet17):
		err = Errorf(Conflict, "The host of server %s is down. An administrator must first confirm that it is off", in.ID).
			WithHint(", with `kilonova node confirm-dead`.").WithRemedy(RemedyConfirmDead, string(in.Node))
	case in.Node != "" && s.instance().serves(in.Node) != nil:
		err = Errorf(Conflict, "The host of server %s is down. Restore the backup as a new server, or have an administrator "+
			"remove the host first.", in.ID)
	default:
		err = s.t.checkSameRoot(in, b)
	}
	for range s.t.creatingFrom(string(in.ID)) {
		err = firstOf(err, Errorf(Conflict, "Server %s is being backed up.", in.ID))
	}
	return b, in, err
}

// replacedVolumes returns the volumes that replace those of the backup. None is stored.
func (s backupState) replacedVolumes(o *ReplaceServer, b *Backup, in *Instance) (volumes []*Volume, disks []RestoredVolume, err *Error) {
	var made []*Volume
	defer func() { // Each was stored only so that quotas count it against the next.
		for _, v := range made {
			s.volume().dropVolume(v)
		}
	}()
	for i := range b.Saved.Volumes {
		saved := &b.Saved.Volumes[i]
		d := RestoredVolume{Disk: string(saved.ID)}
		v, attached := s.t.replacedVolume(in.ID, saved)
		if o.restoresOnlyLost() && (!attached || s.t.hasSurvived(v)) {
			continue
		}
		if attached {
			err = firstOf(s.t.checkReplacedVolume(v, in), checkRestoredSize(b, saved.ID, v))
		} else if v, err = s.makeReplacement(b, saved.ID, o.Volumes[saved.ID], in); err == nil {
			v.Traits.ReadOnly, v.Traits.ModeSaid = saved.Traits.ReadOnly, saved.Traits.ModeSaid
			s.volume().putVolume(v)
			made, d.New, d.Attach = append(made, v), true, o.Volumes[saved.ID].Attachment.ID
		}
		if err != nil {
			return nil, nil, err
		}
		volumes, disks = append(volumes, v.Clone()), append(disks, d)
	}
	if limit := in.Spec.volumeLimit(); len(s.volume().volumesOf(in.ID))+len(made) > limit {
		return nil, nil, Errorf(Forbidden, tooManyDisks, limit)
	}
	return volumes, disks, nil
}

func (s backupState) makeReplacement(b *Backup, saved VolumeID, nv NewVolume, in *Instance) (*Volume, *Error) {
	if nv.New == nil {
		return nil, Errorf(Stale, "The volumes of server %s were changed in the meantime.", in.ID)
	}
	if err := checkNewRestoredVolume(b, saved, nv); err != nil {
		return nil, err
	}
	asked := nv.New.Clone()
	asked.Project = in.Project
	return s.volume().makeVolume(asked)
}

func (t *tables) checkReplacedVolume(v *Volume, in *Instance) *Error {
	a, _ := v.AttachmentTo(in.ID)
	switch {
	case len(v.Attachments) > 1:
		return Errorf(Conflict, "Volume %s is also attached to other servers, which would lose its data.", v.ID)
	case v.Status == VolumeError, v.Status == VolumeErrorRestoring:
	case v.Status != VolumeInUse || a.State != Attached:
		return Errorf(Conflict, "Volume %s cannot be restored while it is %s.", v.ID, v.Status)
	}
	return t.checkOverwritable(v)
}

// checkReplacementFits refuses new disks that a server's node cannot hold beside the old ones.
func (s backupState) checkReplacementFits(b *Backup, in *Instance, volumes []*Volume, need Space) *Error {
	n, _ := s.t.nodes.Get(in.Node)
	for _, v := range volumes {
		if !n.ReachesBackend(v.Backend()) {
			return Errorf(Conflict, "The host of server %s does not reach the backend %s.", in.ID, v.Backend().Name())
		}
	}
	if why := s.t.poolShortage(n.ID, need); why != "" {
		return Errorf(Conflict, "The %s's disks do not fit beside the present ones: the host of server %s %s.", b.noun(), in.ID, why)
	}
	if s.t.checkSpace(n, need) != nil {
		if b.Kind == backupOfSnapshot {
			return Errorf(Conflict, "The host of server %s does not have %d GiB free for the snapshot's disks beside the "+
				"present ones. Delete another snapshot, or move the server.", in.ID, need.DiskGiB)
		}
		return Errorf(Conflict, "The host of server %s does not have %d GiB free for the restored disks beside the "+
			"present ones. Restore the backup as a new server.", in.ID, need.DiskGiB)
	}
	return nil
}
