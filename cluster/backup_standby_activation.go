package cluster

import (
	"cmp"
	"maps"
	"slices"
)

// This file activates a standby, and keeps the servers off that another cluster has activated.
//
// Each server and volume counts its takeovers, and its backups have that number. So a cluster can tell from a
// backup that another one has continued from its data, whatever the clocks say. See also backup_takeover.go.

// StandbyActivation is an operator's request to start the servers of a standby, and its progress. The leader
// carries it out.
type StandbyActivation struct {
	Servers []InstanceID   `json:"servers,omitempty"` // empty: the whole project
	Mapping NetworkMapping `json:"mapping,omitzero"`  // takes precedence over the standby's
	By      By             `json:"by,omitzero"`

	// By default, members first get their newest backups, and are activated as they are if that fails. Now skips
	// that. With Before or NotBefore, only those are activated that have reached a backup with such a moment.
	Now       bool `json:"now,omitempty"`
	Before    Time `json:"before,omitempty"`
	NotBefore Time `json:"not_before,omitempty"`

	// Handover is the code of the other site's handover. Only those are activated that have exactly its last
	// backups, and have been compared with them.
	Handover string `json:"handover,omitempty"`

	// Apply sets the rest.
	Number   uint64        `json:"number,omitempty"` // the log index at which it began
	Began    Time          `json:"began,omitempty"`
	Ended    Time          `json:"ended,omitempty"`
	Scanned  bool          `json:"scanned,omitempty"` // the target was read since, or has failed
	Saved    *SavedProject `json:"saved,omitempty"`   // as it was at Before, or at the handover
	Released []InstanceID  `json:"released,omitempty"`
	Notes    []string      `json:"notes,omitempty"` // what differs from the first site

	Problems []StandbyProblem `json:"problems,omitempty"` // what it has left out, once it has ended
}

// ActivateStandby begins an activation, in place of any that is in progress.
type ActivateStandby struct {
	ID         string            `json:"id"`
	Activation StandbyActivation `json:"activation"`
}

// ReleaseStandbyMember makes a member an ordinary volume, or an ordinary server with its volumes and with
// these existing ports. The server starts if it was running. The command is Stale unless that activation is in
// progress, and the member equals Backup.
type ReleaseStandbyMember struct {
	ID          string         `json:"id"`
	Activation  uint64         `json:"activation"`
	Backup      BackupID       `json:"backup"`
	Ports       []PortID       `json:"ports,omitempty"`       // one for each saved port
	Attachments []AttachmentID `json:"attachments,omitempty"` // one for each saved volume
}

// HandOverServers stops servers and keeps them off, so that another cluster can take them over. Reclaim undoes
// that and any takeover, and starts those that were running.
type HandOverServers struct {
	Servers []InstanceID `json:"servers"`
	Reclaim bool         `json:"reclaim,omitempty"`
	By      By           `json:"by,omitzero"`
}

// Kind implements Op.
func (*ActivateStandby) Kind() Kind      { return 988 }
func (*ReleaseStandbyMember) Kind() Kind { return 989 }
func (*HandOverServers) Kind() Kind      { return 990 }

func (s backupState) activateStandby(o *ActivateStandby) ([]string, *Error) {
	sb, err := s.t.standbyToChange(o.ID)
	if err != nil {
		return nil, err
	}
	asked := &o.Activation
	switch {
	case sb.Saved == nil:
		return nil, Errorf(Conflict, "The standby has not read a backup yet.")
	case asked.Before != 0 && (asked.Now || asked.NotBefore != 0):
		return nil, Errorf(Invalid, "An activation cannot both step back and take the present copies.")
	case asked.Handover != "" && (asked.Now || asked.Before != 0 || checkID("Handover", asked.Handover) != nil):
		return nil, Errorf(Invalid, "An activation from a handover needs its whole code, and takes no other backups.")
	case s.t.meta.Shutdown != nil:
		return nil, Errorf(Conflict, "No server can start while the cluster is shut down.")
	}
	for _, id := range asked.Servers {
		if m, ok := s.t.standbyMember(BackupOfServer, string(id)); !ok || m.Standby != sb.ID {
			return nil, Errorf(NotFound, "The standby has no server %.64s.", id)
		}
	}
	if err := firstOf(s.t.checkMapping(&asked.Mapping), checkText("The request", asked.By.Request)); err != nil {
		return nil, err
	}
	if err := checkMoveTogether(asked.Servers, s.t.memberSharers); err != nil && s.t.allKnow(commandSet18) {
		return nil, err
	}
	for _, m := range s.t.standbyMembersOf(sb.ID) {
		if m.Update != nil && !m.Update.Committed && (asked.Now || asked.Before != 0) {
			s.endUpdate(m.ID)
		}
	}
	sb.Problems, sb.Activation = nil, &StandbyActivation{
		Servers: asked.Servers, Mapping: asked.Mapping, By: asked.By, Now: asked.Now, Before: asked.Before, NotBefore: asked.NotBefore,
		Handover: asked.Handover, Number: s.t.meta.Index, Began: s.t.meta.Time,
	}
	sb.limitToHandover()
	for _, m := range s.t.standbyMembersOf(sb.ID) {
		if asked.Handover != "" { // The other site's disks will be overwritten with whatever starts here.
			s.changeMember(m.ID, func(m *StandbyMember) { m.Scrub.Requested = true })
		}
	}
	s.putStandby(sb)
	return []string{sb.ID}, nil
}

// advanceActivation takes the leader's report. The caller stores the standby.
func (s backupState) advanceActivation(sb *Standby, o *ReportStandby) {
	a := *sb.Activation
	sb.Activation, a.Notes = &a, slices.Clone(a.Notes)
	for _, note := range o.Notes {
		if note = eventText(note, maxBackupFault); len(a.Notes) < maxStandbyProblems && !slices.Contains(a.Notes, note) {
			a.Notes = append(a.Notes, note)
		}
	}
	if !o.Ended {
		return
	}
	if a.Ended, a.Saved = s.t.meta.Time, nil; len(a.Servers) == 0 && (len(a.Released) > 0 || len(sb.Problems) == 0) {
		sb.Activated = cmp.Or(sb.Activated, a.Ended)
		if len(sb.Problems) == 0 && !sb.Settled && s.t.allKnow(CommandSet20) {
			sb.Settled, sb.Complete = true, s.t.hasNetworkingOf(sb.Saved)
		}
	}
	if s.t.allKnow(commandSet18) { // The next pass replaces those of the standby.
		a.Problems = sb.Problems
	}
	message := "The activation is complete."
	if len(sb.Problems) > 0 {
		message = "The activation is incomplete. " + sb.Problems[0].String()
	}
	s.announceStandby(sb, "standby.activated", len(sb.Problems) > 0, message)
}

func (s backupState) releaseStandbyMember(o *ReleaseStandbyMember) ([]string, *Error) {
	m, _ := lookup(&s.t.standbyMembers, o.ID)
	sb, err := s.t.standbyToChange(m.Standby)
	switch {
	case err != nil:
		return nil, err
	case !sb.Activating() || sb.Activation.Number != o.Activation || m.Backup != o.Backup:
		return nil, Errorf(Stale, "The standby was changed in the meantime.")
	}
	s.t.noteReceived(sb, m)
	s.withdrawHandover(sb.Project, func(h *Handover) bool { return h.State == HandoverTaken })
	if m.Kind == BackupOfVolume {
		s.putStandby(sb)
		return []string{m.ID}, s.releaseVolume(m)
	}
	a := *sb.Activation
	a.Released, sb.Activation = append(slices.Clone(a.Released), InstanceID(m.ID)), &a
	if err := s.releaseServer(m, o, a.By); err != nil {
		return nil, err
	}
	if a.Before != 0 { // Whoever has corrupted the later backups may still control the first site.
		s.ignoreTakeoversFrom(sb.Target)
	}
	if err := s.announceTakeover(InstanceID(m.ID)); err != nil {
		s.advanceActivation(sb, &ReportStandby{Notes: []string{"The first site cannot learn of the activation until the project is backed up here. " + err.Message}})
	}
	s.putStandby(sb)
	return []string{m.ID}, nil
}

// endHold removes a member whose disks equal its backup. The caller stores its server or volume.
func (s backupState) endHold(m *StandbyMember) *Error {
	leader, _ := lookup(&s.t.standbyMembers, cmp.Or(m.With, m.ID))
	switch {
	case m.Backup == "" || s.t.standbyHost(m) == "":
		return Errorf(Conflict, "It has no complete copy.")
	case leader.Update != nil && leader.Update.Committed || s.t.isBeingFilled(m):
		return Errorf(Stale, "Its disks are being written.")
	}
	s.endUpdate(leader.ID)
	s.forgetMember(m.ID)
	return nil
}

func (s backupState) releaseVolume(m *StandbyMember) *Error {
	takeovers := s.t.nextTakeover(m)
	if err := s.endHold(m); err != nil {
		return err
	}
	old, _ := s.t.volumes.Get(VolumeID(m.ID))
	v := old.Clone()
	saved, _ := m.Saved.Volume(v.ID)
	v.Name, v.Description, v.Metadata, v.ImageMetadata = saved.Name, saved.Description, maps.Clone(saved.Metadata), saved.ImageMetadata
	v.Traits.Bootable, v.Traits.ReadOnly, v.Traits.ModeSaid = saved.Traits.Bootable, saved.Traits.ReadOnly, saved.Traits.ModeSaid
	if s.t.unreplicable(v) != "" {
		delete(v.Metadata, KeyReplicas)
	}
	v.Restore, v.Takeovers, v.Origin = "", takeovers, saved.Origin
	v.Timeline = s.t.continueFrom(v, m.Saved.volumeTimeline(v.ID, m.Data))
	v.Generation++
	v.proceed()
	s.volume().saveVolume(v)
	return firstOf(checkText("The volume's name", v.Name), checkLines("The volume's description", v.Description, maxLongText),
		checkOptionalID("Snapshot", v.Origin.Snapshot), checkOptionalID("Volume", v.Origin.Volume))
}

func (s backupState) releaseServer(m *StandbyMember, o *ReleaseStandbyMember, by By) *Error {
	takeovers := s.t.nextTakeover(m)
	if err := s.endHold(m); err != nil {
		return err
	}
	old, _ := s.t.instances.Get(InstanceID(m.ID))
	in, saved := old.Clone(), m.Saved.Server
	if len(o.Ports) != len(saved.Ports) || len(o.Attachments) != len(m.Saved.Volumes) {
		return Errorf(Invalid, "The server needs a port for each saved one, and an attachment for each saved volume.")
	}
	if err := firstOf(s.instance().serves(in.Node), s.instance().replacePorts(in, o.Ports, saved.Ports), s.reattachVolumes(in, m, o)); err != nil {
		return err
	}
	in.Epochs.Disk = in.DiskEpoch()
	in.Epoch = in.newEpoch()
	in.Mode, in.Status = Mode{Restored: in.Epochs.Disk}, Status{VM: VMStopped, Power: PowerShutdown}
	in.Takeovers, in.Crashes, in.Platform.Slots = takeovers, nil, s.t.restoredSlots(m.Saved, in, nil)
	in.Times.Launched = cmp.Or(in.Times.Launched, s.t.meta.Time)
	in.Generation++
	in.renewGenerationID()
	if in.Timeline = s.t.continueFrom(in, m.Saved.serverTimeline(m.Data)); in.Timeline != nil {
		in.Activated = s.t.meta.Time
	}
	if err := firstOf(s.instance().refitHardware(in), s.instance().nameNewDisks(in)); err != nil {
		return err
	}
	s.node().protectAgain(in)
	s.instance().saveInstance(in)
	if saved.Power == WantOff {
		return nil
	}
	_, err := s.instance().setPower(&SetPower{ID: in.ID, Request: by.Request, User: by.User, Project: by.Project, Wanted: WantOn})
	return err
}

// reattachVolumes gives a server the volumes of its backup, except those that have left it since.
// A volume with newer data than the server's has been detached, and would show another moment.
func (s backupState) reattachVolumes(in *Instance, server *StandbyMember, o *ReleaseStandbyMember) *Error {
	for _, v := range s.volume().volumesOf(in.ID) { // This cluster's own server may have had others.
		s.volume().unbindVolume(v, in.ID)
	}
	for i := range server.Saved.Volumes {
		saved := &server.Saved.Volumes[i]
		v, _ := lookup(&s.t.volumes, saved.ID)
		m, held := s.t.standbyMember(BackupOfVolume, string(saved.ID))
		shared := held && v.Traits.Multiattach && m.Data == server.Data && s.t.allKnow(commandSet18) // It is in another server's backup.
		left := held && m.Backup != "" && (m.Data > server.Data || shared) || !held && v.Takeovers > saved.Takeovers
		switch a := saved.NewAttachment(""); {
		case held && (m.Backup == server.Backup || left && v.Traits.Multiattach):
			if err := s.releaseVolume(m); err != nil {
				return err
			}
			v, _ = s.t.volumes.Get(saved.ID)
		case !left || a.Boot:
			return Errorf(Conflict, "Its volume %s has no copy of the same moment.", cmp.Or(saved.Name, string(saved.ID)))
		case !v.Traits.Multiattach:
			continue
		}
		bound, err := s.volume().bindVolume(v, in, saved.NewAttachment(o.Attachments[i]))
		if err == nil {
			err = s.volume().bringVolume(bound, in.Node)
		}
		if err != nil {
			return err
		}
		s.t.meta.AttachmentCount++
		a, _ := bound.AttachmentTo(in.ID)
		a.State = Attached // The domain is built with it.
		bound.Status = bound.flow()
		s.volume().saveVolume(bound)
	}
	return nil
}

// checkNotTakenOver refuses an action that would use a server which another cluster has taken over.
func (i *Instance) checkNotTakenOver(action *transition) *Error {
	if i.Mode.TakenOver == "" || action.action == actionStop {
		return nil
	}
	return Errorf(Conflict, "Cannot '%s' instance %s: another cluster has taken it over. If it must run here instead, an "+
		"administrator can use `kilonova standby reclaim`.", action.name(), i.ID).
		Plainly("Another cluster has taken over the server %s. If it must run here instead, an administrator can reclaim it.", i.ID).
		WithRemedy(RemedyReclaim, string(i.Project))
}

// keepOff marks a server as taken over, and stops it.
func (s backupState) keepOff(old *Instance, by By, cutPower bool) {
	in := old.Clone()
	if s.t.allKnow(commandSet18) {
		in.Mode.Takeover = Takeover{Since: s.t.meta.Time, HandedOver: !cutPower}
	}
	in.Mode.TakenOver = cmp.Or(in.Mode.TakenOver, in.Wanted)
	if in.Wanted != WantOff {
		in.Wanted = WantOff
		if in.Generation++; cutPower {
			in.Mode.CutPower = in.Generation
		}
		if in.Op == nil && in.Node != "" && in.Mode.Restore == "" && in.Status.VM != VMBuilding {
			in.Status.Task, in.Mode.Rescue = TaskPoweringOff, nil
			s.instance().began(in, &stopTransition, by)
		}
	}
	s.instance().saveInstance(in)
}

func (s backupState) handOverServers(o *HandOverServers) (ids []string, err *Error) {
	if err := checkText("The request", o.By.Request); err != nil {
		return nil, err
	}
	if err := checkMoveTogether(o.Servers, s.t.ownSharers); err != nil && !o.Reclaim && s.t.allKnow(commandSet18) {
		return nil, err
	}
	for _, id := range o.Servers {
		in, ok := s.t.instances.Get(id)
		switch {
		case !ok:
			err = missingInstance(id)
		case in.IsStandby():
			err = s.t.checkNotStandby(BackupOfServer, string(id))
		case o.Reclaim:
			err = s.reclaim(in, o.By)
		case in.Mode.TakenOver != "":
		case in.Op != nil || in.Status.Task != TaskNone || in.Status.VM != VMActive && in.Status.VM != VMStopped && in.Status.VM != VMOffloaded:
			err = Errorf(Conflict, "Server %s must be running or stopped, and have no operation in progress.", in.Spec.Name)
		default:
			s.keepOff(in, o.By, false)
		}
		if ids = append(ids, string(id)); err != nil {
			return nil, err
		}
	}
	return ids, nil
}

func (s backupState) reclaim(old *Instance, by By) *Error {
	if old.Mode.TakenOver == "" {
		return nil
	}
	if err := s.t.checkOwnsVolumes(old); err != nil {
		return err
	}
	s.withdrawHandover(old.Project, func(h *Handover) bool { return slices.Contains(h.Servers, old.ID) })
	in, lead := old.Clone(), uint64(0)
	if s.t.allKnow(commandSet18) { // The other cluster then keeps its server off in turn.
		lead = 1
	}
	for b := range s.t.findBackups(BackupQuery{Source: string(in.ID)}) {
		if b.Saved != nil && b.Saved.Server != nil {
			if theirs := b.Saved.Server.Takeovers; theirs > old.Takeovers {
				in.Takeovers = max(in.Takeovers, theirs+lead)
			}
			for _, saved := range b.Saved.Volumes {
				if v, ok := s.t.volumes.Get(saved.ID); ok && v.Project == in.Project && v.Takeovers < saved.Takeovers {
					v = v.Clone()
					v.Takeovers = saved.Takeovers + lead
					s.volume().saveVolume(v)
				}
			}
		}
	}
	s.outrankNotice(in)
	// New timelines show that what the other cluster has written is abandoned.
	for _, v := range collect(resolved(&s.t.volumesOf, &s.t.volumes, string(in.ID)+sep)) {
		if next := s.t.continueFrom(v, s.t.presentData(v)); next != nil {
			v = v.Clone()
			v.Timeline = next
			s.volume().saveVolume(v)
		}
	}
	in.Timeline = s.t.continueFrom(in, s.t.presentData(in))
	in.Mode.TakenOver, in.Mode.Takeover = "", Takeover{}
	s.endConsent(string(in.ID))
	var err *Error
	if s.instance().saveInstance(in); old.Mode.TakenOver != WantOff {
		_, err = s.instance().setPower(&SetPower{ID: in.ID, Request: by.Request, User: by.User, Project: by.Project, Wanted: WantOn})
	}
	if err == nil && in.Takeovers > old.Takeovers {
		if s.t.allKnow(commandSet19) {
			s.reclaimLooseVolumes(in.Project)
		}
		_ = s.announceTakeover(in.ID) // Its next scheduled backup says the same.
	}
	return err
}
