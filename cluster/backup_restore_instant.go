package cluster

import (
	"cmp"
	"slices"
)

// This file follows an instant restore, whose server starts before its disks are written.
//
// The node first reports Started. The server then switches to its new epoch, and its guest writes to an
// overlay on each disk of the backup. The node writes the disks as in any restore, merges the overlays
// into them, and reports Done. Only then do the volumes switch, and may the former disks go.
//
// Between the two reports the overlays have writes that exist nowhere else. So no failure abandons the
// restore, and commands that need the disks are refused. Only CancelRestore gives the server its former
// disks again. A deletion is refused while a volume would outlive it, and whatever else ends the restore
// leaves its volumes marked as lost.

// CancelRestore abandons the restore of a server, which gets back the disks that it had before, if any.
// What it has written since an instant restore started it is lost.
type CancelRestore struct {
	Server InstanceID `json:"server"`

	// KeepWrites refuses the command if the server has started from its backup.
	KeepWrites bool `json:"keep_writes,omitempty"`
}

// Kind implements Op.
func (*CancelRestore) Kind() Kind { return 408 }

func (o *CancelRestore) servers(*View) []InstanceID { return []InstanceID{o.Server} }

// OverlayRestore is the state of an instant restore whose server has started.
type OverlayRestore struct {
	Percent int          `json:"percent,omitempty"`
	Fault   string       `json:"fault,omitempty"` // why the guest or the copy is waiting
	Former  *FormerDisks `json:"former,omitempty"`
}

// FormerDisks are the own disks that a server had before an instant restore in place, and what it booted with.
type FormerDisks struct {
	Server   RestoredServer `json:"server"`
	Restored uint64         `json:"restored,omitempty"` // as Mode.Restored
	DiskGiB  int64          `json:"disk_gib,omitempty"`
	Firmware *FirmwareState `json:"firmware,omitempty"`
	Timeline Timeline       `json:"timeline,omitempty"`
}

// RunsFromBackup reports whether the instance's disks are still overlays on a backup.
func (i *Instance) RunsFromBackup() bool { return i.Mode.Overlay != "" }

// BackupRestores returns the restores that read a backup, without the abandoned ones.
func (v *View) BackupRestores(id BackupID) []*BackupRestore {
	return chosen(&tablesOf(v).backupRestores, func(r *BackupRestore) bool { return r.Backup == id && !r.Abandoned })
}

// OverlaidDisks returns the disks that get an overlay in an instant restore, by their names in the guest:
// that of an own disk, or the ID of a volume.
func (v *View) OverlaidDisks(r *BackupRestore) (ids []string) {
	t := tablesOf(v)
	in, ok := t.instances.Get(r.Server.ID)
	b, stored := t.backups.Get(r.Backup)
	if !ok || !stored {
		return nil
	}
	for _, d := range r.RestoredDisks(in, b) {
		ids = append(ids, d.Name)
	}
	for _, d := range r.Volumes {
		ids = append(ids, string(d.Volume))
	}
	return ids
}

// CopiesNothing reports whether the server of an instant restore stays on its overlays. That of a restore
// test or a drill does, until its node is drained or its project is no drill any more.
func (v *View) CopiesNothing(r *BackupRestore) bool {
	t := tablesOf(v)
	in, _ := lookup(&t.instances, r.Server.ID)
	n, _ := lookup(&t.nodes, r.Node)
	return r.Instant && r.Trial && t.isTrialProject(in.Project) && !n.Service.Draining
}

// planInstantRestore decides whether a restore that is about to begin can be instant, and whether it is a trial.
func (s backupState) planInstantRestore(r *BackupRestore) {
	if !s.t.allKnow(commandSet17) || r.FromSnapshot {
		r.Instant = false
		return
	}
	in, isServer := lookup(&s.t.instances, r.Server.ID)
	project, why := in.Project, ""
	if in.Mode.away() {
		why = "the server is shelved"
	}
	for _, d := range r.Volumes {
		v, _ := s.t.volumes.Get(d.Volume)
		project, why = v.Project, cmp.Or(why, v.overlayObstacle())
	}
	r.Trial = s.t.isTrialProject(project)
	if r.Instant = isServer && (r.Instant || r.Trial); r.Instant && why != "" {
		r.Instant, r.InFull = false, why
	}
}

// overlayObstacle says why a guest cannot use an overlay in place of the volume, or returns "".
func (v *Volume) overlayObstacle() string {
	switch name := "volume " + cmp.Or(v.Name, string(v.ID)); {
	case len(v.Secret) > 0:
		return name + " is encrypted"
	case v.Traits.Multiattach:
		return name + " can be attached to several servers"
	case v.Traits.ReadOnly || slices.ContainsFunc(v.Attachments, func(a Attachment) bool { return a.CDROM }):
		return name + " is read-only"
	}
	return ""
}

// reportInstantRestore takes the reports that only an instant restore has. It returns false for any other.
func (s backupState) reportInstantRestore(old *BackupRestore, o *ReportBackupRestore) bool {
	r := *old
	r.Attempt = o.Attempt
	switch {
	case r.Overlay != nil && o.Done:
		s.completeOverlays(old)
	case r.Overlay != nil && !o.Started:
		s.showOverlayProgress(&r, o)
	case r.Overlay != nil: // The report was repeated.
	case o.InFull != "":
		r.Instant, r.InFull = false, eventText(o.InFull, maxBackupFault)
		s.putBackupRestore(&r)
	case !o.Started:
		return false
	case checkRestoredFirmware(&o.Firmware) != nil:
		s.abandonRestore(old, checkRestoredFirmware(&o.Firmware).Message, "")
	case r.Instant:
		s.startOnOverlays(&r, o.Firmware)
	}
	return true
}

func (s backupState) startOnOverlays(r *BackupRestore, firmware FirmwareState) {
	r.Overlay = &OverlayRestore{}
	if in, _ := s.t.instances.Get(r.Server.ID); r.Server.Replaces != 0 {
		boot := in.Spec.Boot
		r.Overlay.Former = &FormerDisks{Restored: in.Mode.Restored, DiskGiB: in.Resources().DiskGiB, Timeline: s.t.presentData(in),
			Server: RestoredServer{Epoch: in.DiskEpoch(), Image: in.Spec.Image, Boot: &boot, Images: in.Images}}
		if f, ok := s.t.firmware.Get(in.ID); ok {
			r.Overlay.Former.Firmware = &f.State
		}
	}
	s.putBackupRestore(r)
	s.switchServer(r, firmware)
}

func (s backupState) showOverlayProgress(r *BackupRestore, o *ReportBackupRestore) {
	state := *r.Overlay
	state.Percent, state.Fault = min(max(o.Percent, 0), 99), eventText(o.Error, maxBackupFault)
	if in, _ := s.t.instances.Get(r.Server.ID); state.Fault != r.Overlay.Fault {
		message := "The restore continues."
		if state.Fault != "" {
			message = "The restore is waiting, and the server keeps its writes: " + state.Fault + "."
		}
		s.event().announceInstance(in, "server.restoring", state.Fault != "", message)
		s.requestVerification(r.Backup, o.Damaged)
	}
	r.Overlay = &state
	s.putBackupRestore(r)
	s.showRestoreProgress(r, state.Percent)
}

func (s backupState) completeOverlays(r *BackupRestore) {
	s.dropBackupRestore(r)
	s.switchVolumes(r)
	old, _ := s.t.instances.Get(r.Server.ID)
	in := old.Clone()
	if in.Mode.Overlay = ""; r.Overlay.Former != nil {
		s.instance().entomb(in, in.Node, r.Server.Epoch, r.Server.Epoch, Resources{DiskGiB: r.Overlay.Former.DiskGiB})
	}
	s.instance().saveInstance(in)
	s.endRestore(r, "", "")
}

// settleOverlays is settleRestores for a server that has started.
func (s backupState) settleOverlays(r *BackupRestore) {
	in, ok := s.t.instances.Get(r.Server.ID)
	if !ok || in.Wanted == WantDeleted {
		s.loseOverlays(r, "the server was deleted")
		return
	}
	if in.Node != r.Node || in.DiskEpoch() != r.Server.Epoch {
		s.loseOverlays(r, "the server has left its host")
		return
	}
	next := *r
	for i, d := range r.Volumes { // A volume's former file may be lost, or its status reset.
		if old, _ := s.t.volumes.Get(d.Volume); old.Status != VolumeRestoring {
			v := old.Clone()
			next.Volumes = slices.Clone(next.Volumes)
			next.Volumes[i].Lost = d.Lost || v.File.SizeGiB == 0 && !v.Unrestored()
			v.Status, v.Fault = VolumeRestoring, ""
			s.volume().saveVolume(v)
			s.putBackupRestore(&next)
		}
	}
}

// loseOverlays abandons a restore without its user's consent. The files that its volumes are left with are
// from before it, and lack all that the guest has written.
func (s backupState) loseOverlays(r *BackupRestore, why string) {
	s.abandonRestore(r, why, "")
	for _, d := range r.Volumes {
		old, ok := s.t.volumes.Get(d.Volume)
		if !ok || old.File.SizeGiB == 0 || old.File.Remove || !s.t.allKnow(commandSet18) {
			continue
		}
		v := old.Clone()
		s.volume().outdateCopies(v)
		s.volume().markLost(v, 0, "The volume has only its data from before an instant restore, which ended because "+why)
		v.Status = v.flow()
		s.volume().saveVolume(v)
		if in, ok := s.t.instances.Get(r.Server.ID); ok && in.Wanted != WantDeleted { // A deleted one takes it along.
			s.volume().announceVolume(v, "volume.copy_lost", true, v.Fault)
		}
	}
}

// checkOverlaysMayGo refuses to delete a server whose overlays have the writes of a volume that stays.
// Nobody keeps what the server of a restore test or a drill has written.
func (s backupState) checkOverlaysMayGo(in *Instance) *Error {
	if !in.RunsFromBackup() || s.t.isTrialProject(in.Project) || !s.t.allKnow(commandSet18) {
		return nil
	}
	for _, v := range s.volume().volumesOf(in.ID) {
		if a, _ := v.AttachmentTo(in.ID); s.t.isOverlaid(v) && s.volume().outlivesServer(v, a) {
			return Errorf(Conflict, "Cannot 'delete' instance %s: %s, and its volume %s would lose what it has written since. "+
				"Wait for that, or discard those writes", in.ID, runsFromBackup, v.ID).
				WithHint(" with `kilonova backup cancel-restore %s`.", in.ID).WithRemedy(RemedyCancelRestore, string(in.ID))
		}
	}
	return nil
}

// leaveOverlays takes a server that has started out of a restore that was abandoned.
func (s backupState) leaveOverlays(r *BackupRestore, why string) {
	old, ok := s.t.instances.Get(r.Server.ID)
	if !ok {
		return
	}
	for _, d := range r.Volumes {
		if v, _ := s.t.volumes.Get(d.Volume); d.Attach != "" {
			s.volume().unbindVolume(v, old.ID)
		}
	}
	in, former := old.Clone(), r.Overlay.Former
	through := max(in.Epoch, in.Epochs.Given)
	switch in.Mode.Overlay = ""; {
	case in.Wanted == WantDeleted || in.Node != r.Node || in.DiskEpoch() != r.Server.Epoch:
	case former == nil:
		s.takeNodeFrom(in, why)
		s.instance().await(in, r.Node)
	default:
		former.Server.applyTo(in)
		in.Epoch, in.Epochs.Disk, in.Mode.Restored = in.newEpoch(), former.Server.Epoch, former.Restored
		s.instance().entomb(in, in.Node, through, former.Server.Epoch, Resources{})
		if s.instance().dropFirmware(in.ID); former.Firmware != nil {
			s.instance().putFirmware(&firmwareRecord{Instance: in.ID, State: *former.Firmware})
		}
		if in.Wanted != WantOff {
			in.Wanted = WantOn
		}
		if !s.t.isDead(in.Node) && in.Mode.Reclaim == 0 {
			in.Status.Task = replaceTransition.task
		}
		in.Generation++
		in.renewGenerationID()
		in.Timeline = s.t.fork(in, former.Timeline.orFirst(s.t.clusterID(), string(in.ID), s.t.meta.Time))
	}
	s.instance().saveInstance(in)
}

func (s backupState) cancelRestore(o *CancelRestore) ([]string, *Error) {
	in, ok := s.t.instances.Get(o.Server)
	if !ok {
		return nil, missingInstance(o.Server)
	}
	r, ok := s.t.backupRestores.Get(cmp.Or(in.Mode.Overlay, in.Mode.Restore))
	if !ok {
		return nil, Errorf(Conflict, "Server %s is not being restored.", in.Spec.Name)
	}
	if o.KeepWrites && in.RunsFromBackup() {
		return nil, cancelDiscardsWrites(in)
	}
	why := "it was cancelled"
	if r.Overlay != nil && s.t.allKnow(commandSet18) {
		why += ", which has discarded what the server had written since it started from the backup"
	}
	s.abandonRestore(r, why, "")
	return []string{string(in.ID)}, nil
}

// CheckCancelKeepsWrites returns Conflict if a CancelRestore would discard what the server has written.
func CheckCancelKeepsWrites(in *Instance) error {
	if in.RunsFromBackup() {
		return cancelDiscardsWrites(in)
	}
	return nil
}

func cancelDiscardsWrites(in *Instance) *Error {
	return Errorf(Conflict, "Server %s has started from its backup, and would lose what it has written since. Wait until the "+
		"restore is complete, or cancel it", in.Spec.Name).
		WithHint(" with `--discard-writes`.").WithRemedy(RemedyCancelRestore, string(in.ID))
}

const runsFromBackup = "it runs from a backup until its restore is complete"

// checkHasDisks refuses an action that needs a server's disks while those are still overlays.
func (i *Instance) checkHasDisks(action *transition) *Error {
	switch action.action {
	case actionStart, actionStop, actionReboot, "pause", "unpause", restoreTransition.action,
		attachPortTransition.action, detachPortTransition.action, changeNICTransition.action:
		return nil
	}
	if !i.RunsFromBackup() {
		return nil
	}
	return Errorf(Conflict, "Cannot '%s' instance %s: %s. Wait for that, or discard what it has written", action.name(), i.ID, runsFromBackup).
		WithHint(" with `kilonova backup cancel-restore`.").WithRemedy(RemedyCancelRestore, string(i.ID))
}

// isOverlaid reports whether a guest uses an overlay in place of a volume.
func (t *tables) isOverlaid(v *Volume) bool {
	r, ok := t.backupRestores.Get(v.Restore)
	return ok && r.Overlay != nil
}

// hasOverlays reports whether a server runs from a backup.
func (t *tables) hasOverlays(id BackupID) bool {
	return len(chosen(&t.backupRestores, func(r *BackupRestore) bool { return r.Backup == id && r.Overlay != nil && !r.Abandoned })) > 0
}
