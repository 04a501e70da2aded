package cluster

import (
	"cmp"
	"iter"
	"slices"
	"time"
)

// This file carries a handover through at the site that gives a project up. Each state is announced on the
// target, which is all that the other site can read. backup_handover_notice.go has that site's half.

// handoverPause is how long a handover that has stopped servers in vain is not repeated, so that a client which
// repeats its request to see the progress learns of the failure.
const handoverPause = 15 * time.Second

// HandoverState says how far a handover has come.
type HandoverState string

// The states of a handover. The first five follow each other.
const (
	HandoverChecking  HandoverState = "checking" // nothing stops until the target has been written
	HandoverStopping  HandoverState = "stopping"
	HandoverSaving    HandoverState = "saving"
	HandoverComplete  HandoverState = "complete"
	HandoverTaken     HandoverState = "taken" // the other site has activated some of it
	HandoverFailed    HandoverState = "failed"
	HandoverWithdrawn HandoverState = "withdrawn"
)

// InProgress reports whether the last backups are still to come.
func (s HandoverState) InProgress() bool {
	return s == HandoverChecking || s == HandoverStopping || s == HandoverSaving
}

// Saved reports whether the last backups have all that the servers have written.
func (s HandoverState) Saved() bool { return s == HandoverComplete || s == HandoverTaken }

// HandoverRequest is what an operator decides about a handover.
type HandoverRequest struct {
	Code    string       `json:"code"` // the handover's ID, by which the other site's activation names it
	Project ProjectID    `json:"project"`
	Servers []InstanceID `json:"servers,omitempty"` // empty: the whole project, with its volumes
	Target  string       `json:"target"`            // the ID of the target for the last backups
	By      By           `json:"by,omitzero"`

	// Reverse is the ID of the other site's target, from which the servers become a standby once that site has
	// activated them. MaxAge is for that standby, unless the project has one already.
	Reverse string        `json:"reverse,omitempty"`
	MaxAge  time.Duration `json:"max_age,omitempty"`
}

// Handover is the last handover of a project. Slices are shared between versions of a record: replace them.
type Handover struct {
	Asked   HandoverRequest `json:"asked"`
	State   HandoverState   `json:"state"`
	Fault   string          `json:"fault,omitempty"`
	Failed  Time            `json:"failed,omitempty"` // when it failed with servers stopped
	Servers []InstanceID    `json:"servers,omitempty"`
	Stopped []InstanceID    `json:"stopped,omitempty"` // those that a failure starts again, or has yet to
	Backups []BackupID      `json:"backups,omitempty"` // the last ones

	// Announced is the state that the target is known to have. Offered says that it may have a saved one, of
	// this handover or an earlier one, so that the other site would accept that code.
	Announced HandoverState `json:"announced,omitempty"`
	Offered   bool          `json:"offered,omitempty"`
}

// BeginHandover begins a handover, unless the project's last one stands and covers the request.
type BeginHandover struct {
	Request HandoverRequest `json:"request"`
}

// AdvanceHandover takes the step of a handover that is due. It is Stale if there is none.
type AdvanceHandover struct {
	Project ProjectID `json:"project"`
	Code    string    `json:"code"`

	// Announced reports that this state was written to the target, or with Fault that it could not be.
	Announced HandoverState `json:"announced,omitempty"`
	Fault     string        `json:"fault,omitempty"`

	Withdraw bool `json:"withdraw,omitempty"` // ends the code, and leaves the servers as they are
}

// Kind implements Op.
func (*BeginHandover) Kind() Kind   { return 994 }
func (*AdvanceHandover) Kind() Kind { return 995 }

// Handovers yields the last handover of each project.
func (v *View) Handovers() iter.Seq[*Handover] { return values(&tablesOf(v).handovers) }

// Handover returns the last handover of a project.
func (v *View) Handover(p ProjectID) (*Handover, bool) { return tablesOf(v).handovers.Get(p) }

func (s backupState) putHandover(h *Handover) { s.t.handovers.Set(h.Asked.Project, h) }

// AwaitsActivation reports whether a server was handed over, and no other site is known to have started it.
func (v *View) AwaitsActivation(in *Instance) bool { return tablesOf(v).awaitsActivation(in) }

func (t *tables) awaitsActivation(in *Instance) bool {
	return in.Mode.TakenOver != "" && in.Mode.Takeover.HandedOver && !in.IsStandby() && !t.isTaken(string(in.ID))
}

// isTaken reports whether another site is known to have activated a server or a volume.
func (t *tables) isTaken(id string) bool {
	in, _ := lookup(&t.instances, InstanceID(id))
	v, _ := lookup(&t.volumes, VolumeID(id))
	_, member := t.standbyMembers.Get(id)
	return member || max(in.Mode.Takeover.Theirs, t.highestTakeovers(id)) > max(in.Takeovers, v.Takeovers)
}

func (s backupState) beginHandover(o *BeginHandover) ([]string, *Error) {
	r := o.Request
	if err := firstOf(checkID("Handover", r.Code), checkText("The request", r.By.Request),
		s.identity().checkProjectIs(r.Project), checkOptionalID("Target", r.Reverse), s.t.checkWritable(r.Target)); err != nil {
		return nil, err
	}
	h := &Handover{Asked: r, State: HandoverChecking, Servers: r.Servers}
	mayGo := func(in *Instance) bool { return in.RunsHere() || s.t.awaitsActivation(in) }
	for in := range s.t.liveServers(r.Project) {
		if len(r.Servers) == 0 && mayGo(in) {
			h.Servers = append(h.Servers, in.ID)
		}
	}
	old, _ := lookup(&s.t.handovers, r.Project)
	_, hasTarget := s.t.backupTargets.Get(r.Target)
	_, hasOldTarget := s.t.backupTargets.Get(old.Asked.Target)
	switch h.Offered = old.Offered && hasOldTarget; {
	case !hasTarget:
		return nil, missingBackupTarget(r.Target)
	case old.State == HandoverFailed && (len(old.Stopped) > 0 || s.t.meta.Time < old.Failed.Add(handoverPause)):
		return nil, Errorf(Conflict, "The last handover has just failed, and its servers are being started again. %s", old.Fault)
	case s.t.covers(old, h):
		if old.State != HandoverTaken {
			kept := *old
			kept.Asked.Reverse, kept.Asked.MaxAge = r.Reverse, r.MaxAge
			s.putHandover(&kept)
		}
		return []string{string(r.Project)}, nil
	case old.State.InProgress(), h.Offered && old.State != HandoverTaken && old.Asked.Target != r.Target:
		return nil, Errorf(Conflict, "The project has another handover. Finish that, or end it").
			WithHint(" with `kilonova standby reclaim`.").WithRemedy(RemedyReclaim, string(r.Project))
	case len(h.Servers) == 0 && (s.t.siteOf(r.Project).State == RunsElsewhere || len(s.t.looseVolumes(r.Project)) == 0):
		return nil, Errorf(Conflict, "The project has no server or volume here that could be handed over.")
	}
	for _, id := range h.Servers {
		if in, ok := s.t.instances.Get(id); !ok || in.Project != r.Project {
			return nil, missingInstance(id)
		} else if !mayGo(in) {
			return nil, Errorf(Conflict, "Server %s does not run at this site.", in.Spec.Name)
		}
	}
	var refusal *Error
	_ = s.atomically(func() *Error { // The refusal undoes the trial.
		if _, refusal = s.handOverServers(&HandOverServers{Servers: h.Servers, By: r.By}); refusal == nil {
			_, refusal = s.runHandoverSchedule(&r)
		}
		return Errorf(Stale, "This was a trial.")
	})
	if refusal != nil {
		return nil, refusal
	}
	s.putHandover(h)
	return []string{string(r.Project)}, nil
}

// covers reports whether a handover stands, and has all that a new one would.
func (t *tables) covers(old, h *Handover) bool {
	lost := func(id BackupID) bool { b, ok := t.backups.Get(id); return !ok || b.Status == BackupError }
	return (old.State.InProgress() || old.State.Saved() && !slices.ContainsFunc(old.Backups, lost)) &&
		old.Asked.Target == h.Asked.Target && (len(old.Asked.Servers) == 0 || len(h.Asked.Servers) > 0) &&
		!slices.ContainsFunc(h.Servers, func(id InstanceID) bool { return !slices.Contains(old.Servers, id) })
}

// looseVolumes returns the volumes of a project that need backups of their own.
func (t *tables) looseVolumes(p ProjectID) []*Volume {
	all := &BackupSchedule{Project: p, Of: ScheduledSources{Project: true}, Disabled: true}
	return slices.DeleteFunc(collect(resolved(&t.volumesIn, &t.volumes, string(p)+sep)), func(v *Volume) bool {
		return !t.schedules(all, ScheduledBackup{Kind: BackupOfVolume, Source: string(v.ID)}) || t.isRetired(v) || t.isTaken(string(v.ID))
	})
}

// wasHandedOver reports whether the last backups of a project's handover include one of a volume alone.
func (t *tables) wasHandedOver(v *Volume) bool {
	h, _ := lookup(&t.handovers, v.Project)
	for b := range t.findBackups(BackupQuery{Source: string(v.ID)}) {
		if slices.Contains(h.Backups, b.ID) {
			return h.State.Saved()
		}
	}
	return false
}

// reclaimLooseVolumes outranks the other site's copies of the volumes that no server has, once the last server
// of their project is back.
func (s backupState) reclaimLooseVolumes(p ProjectID) {
	if len(s.t.siteOf(p).KeptOff) > 0 {
		return
	}
	for _, old := range collect(resolved(&s.t.volumesIn, &s.t.volumes, string(p)+sep)) {
		if _, member := s.t.standbyMembers.Get(string(old.ID)); len(old.Attachments) == 0 && !member && !old.File.Remove {
			v := old.Clone()
			v.Takeovers = max(s.t.highestTakeovers(string(v.ID)), v.Takeovers+1) + 1 // Its backup may be still to come.
			v.Timeline = s.t.continueFrom(v, s.t.presentData(v))
			s.volume().saveVolume(v)
		}
	}
}

// HandoverDue reports whether an AdvanceHandover without a report would change something.
func (v *View) HandoverDue(h *Handover) bool {
	return v.Fork().Try(&AdvanceHandover{Project: h.Asked.Project, Code: h.Asked.Code}) == nil
}

// Ended reports whether a handover has no further step to take.
func (h *Handover) Ended() bool {
	return !h.State.InProgress() && h.State != HandoverComplete && len(h.Stopped) == 0
}

func (s backupState) advanceHandover(o *AdvanceHandover) ([]string, *Error) {
	old, ok := s.t.handovers.Get(o.Project)
	if !ok || old.Asked.Code != o.Code || o.Announced != "" && o.Announced != old.State {
		return nil, Errorf(Stale, "The handover was changed in the meantime.")
	}
	h := *old
	var err *Error
	switch _, hasTarget := s.t.backupTargets.Get(h.Asked.Target); {
	case o.Withdraw:
		h.State, h.Stopped, h.Fault = HandoverWithdrawn, nil, ""
	case o.Fault != "" && h.State == HandoverChecking:
		err = Errorf(Conflict, "Its target cannot be written: %s.", o.Fault)
	case o.Announced != "" && o.Fault == "":
		h.Announced, h.Offered = h.State, h.State.Saved()
	case !hasTarget && h.State.InProgress():
		err = missingBackupTarget(h.Asked.Target)
	case h.State == HandoverChecking && h.Announced == h.State:
		err = s.atomically(func() *Error { return s.stopForHandover(&h) })
	case h.State == HandoverStopping:
		err = s.atomically(func() *Error { return s.requestLastBackups(&h) })
	case h.State == HandoverSaving:
		err = s.awaitLastBackups(&h)
	case h.State == HandoverComplete:
		s.reverseOnceTaken(&h)
	case h.State == HandoverFailed:
		s.restartStopped(&h)
	}
	if err != nil {
		h.State, h.Fault = HandoverFailed, eventText(err.Message, maxBackupFault)
		s.announceHandover(&h, true, "The handover has failed, so the servers that it has stopped start again. "+h.Fault)
		if len(h.Stopped) > 0 { // An operator who has seen them off may have activated them at the other site.
			h.Failed = s.t.meta.Time
			s.beginTakeoverWait(false)
		}
	}
	if h.State == old.State && h.Announced == old.Announced && len(h.Stopped) == len(old.Stopped) {
		return nil, Errorf(Stale, "No step of the handover is due.")
	}
	s.putHandover(&h)
	return []string{string(o.Project)}, nil
}

func (s backupState) announceHandover(h *Handover, failed bool, message string) {
	project, _ := lookup(&s.t.projects, h.Asked.Project)
	e := &LogEvent{Action: "project.handed_over", Failed: failed, Message: message, ObjectType: "project", Object: string(project.ID), ObjectName: project.Name}
	s.event().setEventProject(e, project.ID)
	s.event().announce(e)
}

func (s backupState) stopForHandover(h *Handover) *Error {
	running := slices.DeleteFunc(slices.Clone(h.Servers), func(id InstanceID) bool {
		in, _ := lookup(&s.t.instances, id)
		return in.Mode.TakenOver != ""
	})
	_, err := s.handOverServers(&HandOverServers{Servers: h.Servers, By: h.Asked.By})
	if err == nil {
		h.State, h.Stopped = HandoverStopping, running
	}
	return err
}

// requestLastBackups backs the servers up once all are off.
func (s backupState) requestLastBackups(h *Handover) *Error {
	var requests []*CreateBackup
	off := true
	for _, id := range h.Servers {
		in, ok := s.t.instances.Get(id)
		if !ok {
			return missingInstance(id)
		}
		if !in.DisksAtRest() && in.Status.VM != VMOffloaded {
			if off = false; in.Status.VM == VMError || s.t.isDead(in.Node) {
				return Errorf(Conflict, "Server %s could not be shut down.", in.Spec.Name)
			}
		}
		requests = append(requests, &CreateBackup{ID: s.t.derivedBackupID(string(id), "handover"), Server: id})
	}
	if !off {
		return nil
	}
	r := &h.Asked
	for _, v := range s.t.looseVolumes(r.Project) {
		if len(r.Servers) == 0 {
			requests = append(requests, &CreateBackup{ID: s.t.derivedBackupID(string(v.ID), "handover"), Volume: v.ID})
		}
	}
	schedule, err := s.runHandoverSchedule(r)
	if err != nil {
		return err
	}
	var ids []BackupID
	for _, o := range requests {
		o.Name, o.User, o.Target, o.Schedule, o.Force = "handover", r.By.User, r.Target, schedule, true
		if _, err := s.beginBackup(o, false); err != nil {
			return err
		}
		ids = append(ids, o.ID)
	}
	h.State, h.Backups = HandoverSaving, ids
	return nil
}

// handoverSchedule is the name of a project's schedule for handovers, before the project's ID.
const handoverSchedule = "switch-"

// ForHandovers reports whether a schedule only holds the last backups of its project's handovers.
func (b *BackupSchedule) ForHandovers() bool {
	return b.Managed && b.Disabled && b.Name == handoverSchedule+string(b.Project)
}

// runHandoverSchedule returns the disabled schedule to which the last backups belong, so that they do not count
// against the quota, and replace those of earlier handovers.
func (s backupState) runHandoverSchedule(r *HandoverRequest) (id string, _ *Error) {
	schedule := BackupSchedule{
		ID: derivedUUID(r.Code, "schedule"), Name: handoverSchedule + string(r.Project), Project: r.Project, User: r.By.User, Target: r.Target,
		Of: ScheduledSources{Project: true}, Calendar: "0 0 * * *", Keep: BackupRetention{Last: 1}, Disabled: true, Managed: true,
	}
	for old := range s.t.backupSchedulesOf(r.Project) {
		if old.Name == schedule.Name {
			schedule.ID, schedule.Revision = old.ID, old.Revision
		}
	}
	if _, err := s.saveBackupSchedule(&PutBackupSchedule{Schedule: schedule}); err != nil {
		return "", err
	}
	saved, _ := s.t.backupSchedules.Get(schedule.ID)
	schedule = *saved
	schedule.Run = ScheduledRun{Number: saved.Run.Number + 1, Began: s.t.meta.Time}
	s.putBackupSchedule(&schedule)
	return schedule.ID, nil
}

func (s backupState) awaitLastBackups(h *Handover) *Error {
	done := true
	for _, id := range h.Backups {
		b, ok := s.t.backups.Get(id)
		switch {
		case !ok || b.Status == BackupDeleting:
			return Errorf(Conflict, "Its last backup %s was deleted.", id)
		case b.Status == BackupError:
			return Errorf(Conflict, "The last backup of %s failed. %s", b.subject(), b.Fault)
		}
		done = done && b.Status != BackupCreating
	}
	if done {
		h.State, h.Stopped, h.Offered = HandoverComplete, nil, true
		s.announceHandover(h, false, "Its servers are off and saved, and wait for the other site to activate them.")
	}
	return nil
}

// reverseOnceTaken makes the servers the standby of the other site once that has started one of them.
func (s backupState) reverseOnceTaken(h *Handover) {
	if !slices.ContainsFunc(h.Backups, func(id BackupID) bool { b, ok := s.t.backups.Get(id); return ok && s.t.isTaken(b.Source.ID) }) &&
		!slices.ContainsFunc(h.Servers, func(id InstanceID) bool { return s.t.isTaken(string(id)) }) {
		return
	}
	r := &h.Asked
	if h.State = HandoverTaken; r.Reverse == "" {
		return
	}
	put := &PutStandby{ID: derivedUUID(r.Code, "standby"), Project: r.Project, Target: r.Reverse, Overwrite: true, HandedOver: true}
	put.MaxAge = cmp.Or(r.MaxAge, DefaultStandbyMaxAge)
	if old, ok := s.t.standby(string(r.Project)); ok {
		put.MaxAge, put.Mapping = old.MaxAge, old.Mapping
	}
	if _, err := s.saveStandby(put); err != nil {
		h.Fault = eventText("The servers here did not become a standby. "+err.Message, maxBackupFault)
		s.announceHandover(h, true, h.Fault)
	}
}

// restartStopped reclaims what a failed handover has stopped. A server that cannot start yet is tried again, and
// one that the other site has activated meanwhile stays off.
func (s backupState) restartStopped(h *Handover) {
	h.Stopped = slices.DeleteFunc(slices.Clone(h.Stopped), func(id InstanceID) bool {
		in, ok := s.t.instances.Get(id)
		return !ok || !s.t.awaitsActivation(in) || s.atomically(func() *Error { return s.reclaim(in, h.Asked.By) }) == nil
	})
}

// withdrawHandover ends the code of a project's handover, because its last backups are about to be outdated.
func (s backupState) withdrawHandover(p ProjectID, affected func(*Handover) bool) {
	if old, ok := s.t.handovers.Get(p); ok && old.State != HandoverFailed && affected(old) {
		h := *old
		h.State, h.Stopped, h.Fault = HandoverWithdrawn, nil, ""
		s.putHandover(&h)
	}
}
