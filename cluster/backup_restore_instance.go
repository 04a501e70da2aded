package cluster

import (
	"cmp"
	"slices"
)

// This file follows the instance of a restore. Mode.Restore keeps its node's reconciler from building
// or changing its domain until the restore ends.

func (t *tables) serverObstacle(r *BackupRestore) string {
	if r.Server.ID == "" {
		return ""
	}
	in, ok := t.instances.Get(r.Server.ID)
	waits := ok && in.Status.VM == VMBuilding && (in.Status.Task == TaskScheduling || in.Status.Task == TaskSpawning)
	switch {
	case !ok || in.Wanted == WantDeleted || in.Mode.Reclaim != 0:
		return "the server was deleted"
	case r.Server.Replaces == 0 && in.Status.Fault != nil:
		return in.Status.Fault.Message
	case in.Op != nil, in.Mode.Restore != r.ID,
		r.Node != "" && (in.Node != r.Node || in.Epoch != cmp.Or(r.Server.Replaces, r.Server.Epoch)),
		r.Server.Replaces == 0 && !waits,
		r.Server.Replaces != 0 && in.Status.Task != replaceTransition.task:
		return "another operation on the server interrupted it"
	}
	return ""
}

// followPlacement assigns a restore to the node that its server was given, if it has one by now.
func (s backupState) followPlacement(old *BackupRestore) {
	placed, _ := s.t.instances.Get(old.Server.ID)
	if placed.Node == "" {
		return
	}
	r, in := *old, placed.Clone()
	r.Node, r.Server.Epoch = in.Node, in.Epoch
	for _, d := range r.Volumes { // A volume without a file has its space on the node already.
		if v, _ := s.t.volumes.Get(d.Volume); !v.Backend().ClusterWide() && (v.File.SizeGiB > 0 || v.File.Node != r.Node) {
			r.setSpace(r.space().Add(SpaceIn(v.Backend(), v.SizeGiB)))
		}
	}
	s.putBackupRestore(&r)
	in.Mode.Unclaimed = 0 // Another node would not have the disks.
	n, _ := s.t.nodes.Get(in.Node)
	if r.FromSnapshot { // It had to be built where the snapshot is, and may move from now on.
		in.Spec.Scheduling.Host = ""
	}
	b, _ := s.t.restoreSource(&r)
	if was := b.Saved.Server.Platform; was.Machine != "" && n.Host.Platform.Machines.Has(was.Machine) {
		in.Platform.Requested, in.Platform.Machine = was.Requested, was.Machine
	}
	s.instance().saveInstance(in)
}

func checkRestoredFirmware(f *FirmwareState) *Error {
	return firstOf(
		checkText("The firmware's path", f.Loader),
		checkAmount("The size of the UEFI variables", int64(len(f.Variables)), 0, maxFirmwarePartBytes),
		checkAmount("The size of the TPM state", int64(len(f.TPM)), 0, maxFirmwarePartBytes),
	)
}

// switchServer lets the server of a restore start from its new disks. Its volumes have theirs already.
func (s backupState) switchServer(r *BackupRestore, firmware FirmwareState) {
	old, ok := s.t.instances.Get(r.Server.ID)
	if !ok {
		return
	}
	in := old.Clone()
	if r.Server.Replaces != 0 || in.Mode.away() {
		r.Server.applyTo(in)
	}
	if r.Server.Replaces != 0 { // From here on it is like a rebuild.
		through := max(in.Epoch, in.Epochs.Given)
		in.Epoch, in.Epochs.Disk = in.newEpoch(), r.Server.Epoch
		s.node().protectNext(in, old)
		if r.Overlay == nil { // See completeOverlays.
			s.instance().entomb(in, in.Node, through, r.Server.Epoch, Resources{DiskGiB: old.Resources().DiskGiB})
		}
		if in.Wanted != WantOff {
			in.Wanted = WantOn
		}
		in.Mode.Rescue, in.Status.Fault = nil, nil
		s.switchReplica(r, in)
		if r.FromSnapshot && len(collect(resolved(&s.t.volumesOf, &s.t.volumes, string(in.ID)+sep))) == len(r.Volumes) {
			in.Mode.SkipShutdown = in.Epoch
		}
	}
	in.Mode.Restore, in.Mode.Restored, in.Status.Progress = "", r.Server.Epoch, 0
	if r.Overlay != nil {
		in.Mode.Overlay = r.ID
	}
	in.Generation++
	in.renewGenerationID()
	if !r.Server.KeepsRoot {
		b, _ := s.t.restoreSource(r)
		in.Timeline = s.t.fork(in, b.Saved.serverTimeline(b.DataTime()))
		if s.instance().dropFirmware(in.ID); in.HasFirmwareState() {
			s.instance().putFirmware(&firmwareRecord{Instance: in.ID, State: firmware})
		}
	}
	s.attachRestoredVolumes(r, in)
	s.inheritSchedules(in)
	s.instance().saveInstance(in)
}

// attachRestoredVolumes gives a server the new volumes that stand for those which it no longer had.
func (s backupState) attachRestoredVolumes(r *BackupRestore, in *Instance) {
	b, _ := s.t.restoreSource(r)
	for _, d := range r.Volumes {
		saved, ok := b.Saved.Volume(VolumeID(d.Disk))
		if d.Attach == "" || !ok {
			continue
		}
		v, _ := s.t.volumes.Get(d.Volume)
		free := v.Clone()
		free.Status = VolumeAvailable // In an instant restore it is still being written.
		bound, err := s.volume().bindVolume(free, in, saved.NewAttachment(d.Attach))
		if err != nil { // Other volumes were attached meanwhile.
			bound = v.Clone()
			bound.Fault = clip("The volume was restored, but could not be attached: "+err.Message, maxText)
		} else {
			s.t.meta.AttachmentCount++
		}
		s.volume().saveVolume(bound)
	}
}

// NewAttachment returns the request for an attachment like the saved one.
func (v *SavedVolume) NewAttachment(id AttachmentID) Attachment {
	a := cmp.Or(v.Attachment, &Attachment{})
	return Attachment{
		ID: id, Tag: a.Tag, Boot: a.Boot, BootIndex: a.BootIndex, Bus: a.Bus, CDROM: a.CDROM, DeleteOnTermination: a.DeleteOnTermination,
		FlavorRoot: a.FlavorRoot, Replaces: a.Replaces,
	}
}

// releaseRestoredServer takes a server out of a restore that failed. One that has no disks also loses
// its node, so that nothing can start it with empty ones.
func (s backupState) releaseRestoredServer(r *BackupRestore, why string) {
	why = clip("The restore failed: "+why, maxText)
	if r.Overlay != nil {
		s.leaveOverlays(r, why)
		return
	}
	old, ok := s.t.instances.Get(r.Server.ID)
	if !ok || old.Mode.Restore != r.ID {
		return
	}
	in := old.Clone()
	in.Mode.Restore, in.Status.Progress = "", 0
	switch {
	case in.Wanted == WantDeleted:
	case r.Server.Replaces == 0:
		s.takeNodeFrom(in, why)
	case in.Op == nil && in.Status.Task == replaceTransition.task:
		in.Status.Task = TaskNone
		s.instance().endActions(in, resultError, why)
	}
	s.instance().saveInstance(in)
}

// takeNodeFrom ends the build of a server that has no disks. The caller stores it.
func (s backupState) takeNodeFrom(in *Instance, why string) {
	s.instance().dropOperation(in)
	if in.Node != "" {
		s.instance().entomb(in, in.Node, max(in.Epoch, in.Epochs.Given), 0, in.Resources())
	}
	in.Node, in.Epoch, in.Epochs.Disk = "", in.newEpoch(), 0
	in.Generation++
	in.Status = Status{VM: VMError, Fault: &Fault{Code: faultCode, Message: why, Created: s.t.meta.Time}}
	if in.Mode.away() {
		in.Wanted, in.Status = WantOff, Status{VM: VMOffloaded, Power: PowerShutdown}
	}
	s.instance().endActions(in, resultError, why)
}

// rootIsRestored reports whether the instance's root disk came from a backup, and lies on no image.
func (i *Instance) rootIsRestored() bool {
	return i.Mode.Restored != 0 && !i.Spec.Boot.Volume && (i.Spec.Boot.Layout == nil || !i.Spec.Boot.Layout.ISO) &&
		!slices.ContainsFunc(i.Images, isBootDisk)
}

// needsReplica reports whether only a replica can give an instance a root disk after an evacuation.
func (t *tables) needsReplica(in *Instance) bool {
	_, hasImage := t.storedImage(in.Spec.Image)
	return !hasImage && (in.rootIsRestored() || in.lacksInstaller())
}

// lacksInstaller reports whether the instance was made from an ISO image that is no longer in its drive.
func (i *Instance) lacksInstaller() bool {
	l := i.Spec.Boot.Layout
	return l != nil && l.ISO && !i.Spec.Boot.Volume &&
		!slices.ContainsFunc(i.Images, func(b BootImage) bool { return b.Part == BootDisk || b.Part == BootCDROM })
}

const evacuationNeedsReplica = "The instance was restored from a backup, and the destination has neither its replica nor " +
	"its image. Evacuate it to the host of its replica, or restore the backup again."

// checkRebuildable refuses to evacuate a restored server that would come up with an empty root disk.
func (t *tables) checkRebuildable(in *Instance) *Error {
	if !t.needsReplica(in) || in.CurrentReplica() != nil {
		return nil
	}
	if in.lacksInstaller() {
		return Errorf(Conflict, "Instance %s cannot be evacuated: it has neither a replica nor the ISO image that it was installed from.", in.ID)
	}
	return Errorf(Conflict, "Instance %s cannot be evacuated: it was restored from a backup, and has neither a replica nor "+
		"its image. Restore the backup again.", in.ID)
}

// rebuildFromImage has a restored server that is evacuated without its disks start from its image, as
// any other does. Every server that starts from its image again gets a new generation ID.
func (t *tables) rebuildFromImage(in *Instance) {
	if !in.Spec.Boot.Volume {
		in.renewGenerationID()
		in.Timeline = t.fork(in, nil)
	}
	if img, ok := t.storedImage(in.Spec.Image); ok && in.rootIsRestored() {
		in.Images = append(slices.Clone(in.Images), t.bootImageOf(BootDisk, img))
	} else if ok && in.lacksInstaller() {
		in.Images = append(slices.Clone(in.Images), t.bootImageOf(BootCDROM, img))
	}
}
