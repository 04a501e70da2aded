package cluster

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/tidwall/btree"
)

// This file has the record of a standby: a project of another cluster that this one keeps ready to
// start, from the backups on a target. backup_standby_member.go follows its servers and volumes, and
// backup_standby_activation.go their start.

const (
	// StandbyRetention is how long a standby keeps a server or a volume that the first site has deleted.
	StandbyRetention = 7 * Day

	// DefaultStandbyMaxAge is the MaxAge of a standby that was created without one.
	DefaultStandbyMaxAge = 15 * time.Minute
	MaxStandbyAge        = 366 * Day

	// maxClockLead is how far the first site's clock may be ahead before that is a fault of the standby.
	maxClockLead = time.Minute

	maxStandbyProblems = 256
	maxNetworkMappings = 256
)

// Standby keeps the servers and volumes of a project equal to their newest backups from another cluster.
// Maps, slices and pointers are shared between versions of a record: replace them.
type Standby struct {
	ID      string        `json:"id"`
	Project ProjectID     `json:"project"` // the same at both sites; it has one standby at most
	Target  string        `json:"target"`  // the ID of a BackupTarget
	MaxAge  time.Duration `json:"max_age"`
	Created Time          `json:"created,omitempty"`

	// Overwrite lets it take this cluster's own servers and volumes once another cluster has taken them over:
	// those that were handed over, and once each those with the IDs in Consent.
	Overwrite    bool     `json:"overwrite,omitempty"`
	Consent      []string `json:"consent,omitempty"`
	ConsentUntil Time     `json:"consent_until,omitempty"` // see consentOf

	Mapping NetworkMapping `json:"mapping,omitzero"`

	// Saved is the project as the backup of the cluster DescribedBy with the moment Described has it. Only an
	// activation creates its networking.
	Saved       *SavedProject `json:"saved,omitempty"`
	Described   Time          `json:"described,omitempty"`
	DescribedBy string        `json:"described_by,omitempty"`

	Fault    string           `json:"fault,omitempty"` // why the target cannot be read
	Problems []StandbyProblem `json:"problems,omitempty"`

	Activation *StandbyActivation `json:"activation,omitempty"` // the last one
	Activated  Time               `json:"activated,omitempty"`  // when one of the whole project first ended
	Settled    bool               `json:"settled,omitempty"`    // one of the whole project has ended without a problem
	Complete   bool               `json:"complete,omitempty"`   // see SavedProject.Complete

	// Handover is what the target says of the other site's last one. For Received, see HasReceived.
	Handover HandoverNotice `json:"handover,omitzero"`
	Received []string       `json:"received,omitempty"`
}

// NetworkMapping names this cluster's networks that stand for those which a project does not own.
type NetworkMapping struct {
	Networks map[string]NetworkID `json:"networks,omitempty"` // by the saved name or ID
	External NetworkID            `json:"external,omitempty"` // for all gateways and floating IPs
}

// StandbyProblem says why a server or a volume cannot be copied or activated.
type StandbyProblem struct {
	ID      string     `json:"id,omitempty"` // empty if it concerns the whole project
	Kind    BackupKind `json:"kind,omitempty"`
	Name    string     `json:"name,omitempty"`
	Reason  string     `json:"reason"`
	Waiting bool       `json:"waiting,omitempty"` // it only has no backup yet
}

// PutStandby creates the standby of an existing project, or changes its settings. One that was activated
// follows its target again.
type PutStandby struct {
	ID        string         `json:"id"` // of a new one
	Project   ProjectID      `json:"project"`
	Target    string         `json:"target"`
	MaxAge    time.Duration  `json:"max_age"`
	Overwrite bool           `json:"overwrite,omitempty"`
	Mapping   NetworkMapping `json:"mapping,omitzero"`

	HandedOver bool `json:"handed_over,omitempty"` // limits Overwrite to what a switch has handed over
}

// DeleteStandby deletes a standby with its copies. What it has activated, or has not yet overwritten, stays.
type DeleteStandby struct {
	ID string `json:"id"`
}

// DescribeStandby is the result of a scan of a standby's target.
type DescribeStandby struct {
	ID    string        `json:"id"`
	Saved *SavedProject `json:"saved,omitempty"` // nil: it has not changed
	Data  Time          `json:"data,omitempty"`  // the moment of the backup that has Saved
	Fault string        `json:"fault,omitempty"`

	Cluster string `json:"cluster,omitempty"` // that took that backup

	// Activation is the number of the activation for which the scan was made, or 0.
	Activation uint64 `json:"activation,omitempty"`
}

// ReportStandby is the leader's report. It is Stale unless Activation is the number of the activation that is
// in progress, or 0 if there is none.
type ReportStandby struct {
	ID         string           `json:"id"`
	Problems   []StandbyProblem `json:"problems,omitempty"`
	Activation uint64           `json:"activation,omitempty"`
	Notes      []string         `json:"notes,omitempty"` // are added to those of the activation
	Ended      bool             `json:"ended,omitempty"`
}

// Kind implements Op.
func (*PutStandby) Kind() Kind      { return 980 }
func (*DeleteStandby) Kind() Kind   { return 981 }
func (*DescribeStandby) Kind() Kind { return 982 }
func (*ReportStandby) Kind() Kind   { return 983 }

type standbyTables struct {
	standbys       btree.Map[string, *Standby]
	standbyMembers btree.Map[string, *StandbyMember]
	standbyIndex   btree.Map[string, string] // by standby
	standbyUpdates btree.Map[string, string] // the members with an update, by its node
	handovers      btree.Map[ProjectID, *Handover]
}

func (standbyTables) commands() []commandDef {
	replaced := skipsCopyCheck("the operator has accepted that a standby overwrites or deletes the server's disks")
	return []commandDef{
		op("PutStandby", backupState.saveStandby).
			guards(commandSet17, keepsCopies, noServer),
		op("DeleteStandby", transactional(backupState.deleteStandby)).
			guards(commandSet17, keepsCopies, noServer),
		op("DescribeStandby", backupState.describeStandby).
			guards(commandSet17, keepsCopies, ignoresLock),
		op("ReportStandby", backupState.reportStandby).
			guards(commandSet17, keepsCopies, noServer),
		op("AddStandbyMember", transactional(backupState.addStandbyMember)).
			guards(commandSet17, keepsCopies, ignoresLock),
		op("DropStandbyMember", transactional(backupState.dropStandbyMember)).
			guards(commandSet17, keepsCopies, ignoresLock),
		op("UpdateStandbyMember", backupState.updateStandbyMember).
			guards(commandSet17, keepsCopies, ignoresLock),
		op("ReportStandbyUpdate", backupState.reportStandbyUpdate).
			guards(commandSet17, replaced, ignoresLock),
		op("ActivateStandby", backupState.activateStandby).
			guards(commandSet17, keepsCopies, ignoresLock),
		op("ReleaseStandbyMember", transactional(backupState.releaseStandbyMember)).
			guards(commandSet17, keepsCopies, ignoresLock),
		op("FreeStandbyPort", backupState.freeStandbyPort).
			guards(CommandSet20, keepsCopies, ignoresLock),
		op("HandOverServers", transactional(backupState.handOverServers)).
			guards(commandSet17, keepsCopies, ignoresLock),
		op("NoticeTakeovers", backupState.noticeTakeovers).
			guards(commandSet18, keepsCopies, ignoresLock),
		op("EndTakeoverWait", backupState.endTakeoverWait).
			guards(commandSet18, keepsCopies, noServer),
		op("ReportStandbyScrub", backupState.reportStandbyScrub).
			guards(commandSet18, keepsCopies, noServer),
		op("BeginHandover", backupState.beginHandover).
			guards(commandSet19, keepsCopies, ignoresLock),
		op("AdvanceHandover", backupState.advanceHandover).
			guards(commandSet19, keepsCopies, ignoresLock),
		op("NoticeHandover", backupState.noticeHandover).
			guards(commandSet19, keepsCopies, ignoresLock),
	}
}

func (standbyTables) tables() []tableDef {
	return []tableDef{
		stored(164, func(t *tables) *btree.Map[string, *Standby] { return &t.standbys }, backupState.putStandby),
		stored(165, func(t *tables) *btree.Map[string, *StandbyMember] { return &t.standbyMembers }, backupState.putMember),
		stored(168, func(t *tables) *btree.Map[ProjectID, *Handover] { return &t.handovers }, backupState.putHandover),
		derived("members by standby", func(t *tables) *btree.Map[string, string] { return &t.standbyIndex }),
		derived("updates of standbys by node", func(t *tables) *btree.Map[string, string] { return &t.standbyUpdates }),
	}
}

// Standbys yields all standbys in the order of their IDs.
func (v *View) Standbys() iter.Seq[*Standby] { return values(&tablesOf(v).standbys) }

// Standby finds a standby by its ID or by that of its project.
func (v *View) Standby(id string) (*Standby, bool) { return tablesOf(v).standby(id) }

func (t *tables) standby(id string) (*Standby, bool) {
	if sb, ok := t.standbys.Get(id); ok {
		return sb, true
	}
	for sb := range values(&t.standbys) {
		if string(sb.Project) == id {
			return sb, true
		}
	}
	return nil, false
}

// StandbyBackups returns the backups that other clusters have made of a standby's project, for LatestOf. With a
// time other than 0, it leaves out later ones.
func (v *View) StandbyBackups(sb *Standby, before Time) []*Backup {
	return tablesOf(v).standbyBackups(sb, before)
}

func (t *tables) standbyBackups(sb *Standby, before Time) (all []*Backup) {
	for b := range t.findBackups(BackupQuery{Target: sb.Target, Project: sb.Project}) {
		usable := (b.Status == BackupAvailable || b.Status == BackupRestoring) && b.Source.Snapshot == ""
		if usable && b.checkConsistent() == nil && b.Saved.Cluster != t.clusterID() && (before == 0 || b.DataTime() <= before) {
			all = append(all, b)
		}
	}
	if before != 0 {
		return ofLastWriter(all)
	}
	return all
}

// IsDescribedAfter reports whether the standby has a description of its project that is not older than that of a
// cluster's backup. The times of two clusters are not compared.
func (sb *Standby) IsDescribedAfter(cluster string, data Time) bool {
	return data <= sb.Described && (cluster == "" || cluster == sb.DescribedBy)
}

// Activating reports whether an activation is in progress.
func (sb *Standby) Activating() bool { return sb.Activation != nil && sb.Activation.Ended == 0 }

// Follows reports whether the standby reads its target.
func (sb *Standby) Follows() bool { return sb.Activated == 0 || sb.Activating() }

func (s backupState) putStandby(sb *Standby) { s.t.standbys.Set(sb.ID, sb) }

// standbyToChange returns a copy of a standby.
func (t *tables) standbyToChange(id string) (*Standby, *Error) {
	sb, ok := t.standbys.Get(id)
	if !ok {
		return nil, missing("Standby", clip(id, maxName))
	}
	return new(*sb), nil
}

func (t *tables) checkMapping(m *NetworkMapping) *Error {
	err := checkAmount("The number of mapped networks", int64(len(m.Networks)), 0, maxNetworkMappings)
	for _, saved := range slices.Sorted(maps.Keys(m.Networks)) {
		if _, ok := t.networks.Get(m.Networks[saved]); !ok {
			err = firstOf(err, missing("Network", clip(string(m.Networks[saved]), maxName)))
		}
		err = firstOf(err, checkName("The saved network's name", saved))
	}
	return firstOf(err, checkOptionalID("Network", m.External))
}

func (s backupState) saveStandby(o *PutStandby) ([]string, *Error) {
	if err := firstOf(checkID("Standby", o.ID),
		s.identity().checkProjectIs(o.Project), s.t.checkMapping(&o.Mapping)); err != nil {
		return nil, err
	}
	sb := Standby{ID: o.ID, Project: o.Project, Created: s.t.meta.Time}
	_, hasTarget := s.t.backupTargets.Get(o.Target)
	_, taken := s.t.standbys.Get(o.ID)
	switch old, exists := s.t.standby(string(o.Project)); {
	case !hasTarget:
		return nil, missingBackupTarget(o.Target)
	case o.MaxAge < time.Minute || o.MaxAge > MaxStandbyAge:
		return nil, Errorf(Invalid, "A standby's maximum age must be from a minute to a year.")
	case !exists && taken:
		return nil, Errorf(Conflict, "Standby %s exists already.", o.ID)
	case !exists:
	case old.Activating():
		return nil, Errorf(Conflict, "The standby is being activated.")
	case old.Target != o.Target && len(s.t.standbyMembersOf(old.ID)) > 0:
		return nil, Errorf(Conflict, "The project has a standby from another target. Delete that first.")
	default:
		if sb = *old; sb.Activated != 0 {
			sb.Activated, sb.Activation, sb.Problems, sb.Handover, sb.Received = 0, nil, nil, HandoverNotice{}, nil
			sb.Settled, sb.Complete = false, false
		}
	}
	sb.Target, sb.MaxAge, sb.Overwrite, sb.Mapping = o.Target, o.MaxAge, o.Overwrite, o.Mapping
	sb.Consent, sb.ConsentUntil = s.t.consentOf(o)
	s.putStandby(&sb)
	return []string{sb.ID}, nil
}

func (s backupState) deleteStandby(o *DeleteStandby) ([]string, *Error) {
	sb, err := s.t.standbyToChange(o.ID)
	if err != nil {
		return nil, err
	}
	for _, m := range s.t.standbyMembersOf(sb.ID) {
		if err := s.discardMember(m); err != nil {
			return nil, err
		}
	}
	s.t.standbys.Delete(sb.ID)
	return []string{sb.ID}, nil
}

func (s backupState) describeStandby(o *DescribeStandby) ([]string, *Error) {
	sb, err := s.t.standbyToChange(o.ID)
	switch {
	case err != nil:
		return nil, err
	case o.Saved != nil && (o.Saved.ID != sb.Project || o.Saved.hasEmptyEntry()):
		return nil, Errorf(Invalid, "The backup does not describe the project %s.", sb.Project)
	case o.Saved != nil && s.t.allKnow(commandSet18):
		if err := o.Saved.checkConsistent(); err != nil {
			return nil, err
		}
	}
	fault, saved := eventText(o.Fault, maxBackupFault), o.Saved
	if fault != "" && sb.Fault == "" {
		s.announceStandby(sb, "standby.failed", true, fault)
	}
	if sb.Fault = fault; o.Activation != 0 {
		if !sb.Activating() || sb.Activation.Number != o.Activation {
			return nil, Errorf(Stale, "That activation has ended.")
		}
		a := *sb.Activation
		if a.Scanned, sb.Activation = true, &a; a.Before != 0 {
			a.Saved, saved = cmp.Or(saved, a.Saved), nil
		}
	}
	if saved != nil && !sb.IsDescribedAfter(o.Cluster, o.Data) {
		sb.Saved, sb.Described, sb.DescribedBy = saved, o.Data, clip(o.Cluster, maxName)
		s.markMissing(sb)
	}
	s.putStandby(sb)
	return []string{sb.ID}, nil
}

// markMissing notes since when the first site has not had a member, by this cluster's clock.
func (s backupState) markMissing(sb *Standby) {
	listed := idsOf(slices.Concat(sb.Saved.Servers, sb.Saved.Volumes), func(r SavedReference) string { return r.ID })
	for _, old := range s.t.standbyMembersOf(sb.ID) {
		m := *old
		if listed[m.ID] {
			m.Missing = 0
		} else if m.Data <= sb.Described {
			m.Missing = cmp.Or(m.Missing, s.t.meta.Time)
		}
		s.putMember(&m)
	}
}

func (s backupState) reportStandby(o *ReportStandby) ([]string, *Error) {
	sb, err := s.t.standbyToChange(o.ID)
	if err != nil {
		return nil, err
	}
	if sb.Activating() != (o.Activation != 0) || sb.Activating() && sb.Activation.Number != o.Activation {
		return nil, Errorf(Stale, "The standby was changed in the meantime.")
	}
	known := sb.Problems
	sb.Problems = StoredProblems(o.Problems)
	for _, p := range sb.Problems {
		if !p.Waiting && !slices.ContainsFunc(known, func(k StandbyProblem) bool { return k.ID == p.ID && !k.Waiting }) {
			s.announceStandby(sb, "standby.failed", true, p.String())
		}
	}
	if sb.Activating() {
		s.advanceActivation(sb, o)
	}
	s.putStandby(sb)
	return []string{sb.ID}, nil
}

// StoredProblems returns what Standby.Problems holds after a report of these problems.
func StoredProblems(reported []StandbyProblem) (stored []StandbyProblem) {
	for _, p := range reported[:min(len(reported), maxStandbyProblems)] {
		p.ID, p.Name, p.Reason = eventText(p.ID, maxName), eventText(p.Name, maxName), eventText(p.Reason, maxBackupFault)
		stored = append(stored, p)
	}
	return stored
}

// String returns the problem with the name of what has it.
func (p StandbyProblem) String() string {
	if p.ID == "" {
		return p.Reason
	}
	return "The " + string(p.Kind) + " " + cmp.Or(p.Name, p.ID) + ": " + p.Reason
}

func (s backupState) announceStandby(sb *Standby, action string, failed bool, message string) {
	project, _ := lookup(&s.t.projects, sb.Project)
	e := &LogEvent{Action: action, Failed: failed, Message: message, ObjectType: "standby", Object: sb.ID, ObjectName: project.Name}
	s.event().setEventProject(e, sb.Project)
	s.event().announce(e)
}

// StandbyState sums up a standby.
type StandbyState string

// The states of a standby.
const (
	StandbyFilling    StandbyState = "filling" // a server or a volume has no copy yet
	StandbyReady      StandbyState = "ready"
	StandbyDegraded   StandbyState = "degraded" // something fails, and the copies that exist stay
	StandbyActivating StandbyState = "activating"
	StandbyActive     StandbyState = "active"
)

// StandbyHealth is the condition of a standby at some time.
type StandbyHealth struct {
	State  StandbyState
	Data   Time          // the oldest moment of its copies; 0: it has none
	Age    time.Duration // since Data, or else since it was created
	TooOld bool
	Fault  string // the first of its failures
}

// StandbyHealth returns the condition of a standby. Members that the first site has deleted do not count.
func (v *View) StandbyHealth(sb *Standby, now Time) StandbyHealth {
	h, filling := StandbyHealth{State: StandbyReady, Fault: sb.Fault}, tablesOf(v).lacksCopies(sb)
	for _, p := range sb.Problems {
		if !p.Waiting {
			h.Fault = cmp.Or(h.Fault, p.String())
		}
	}
	var lead time.Duration
	final := sb.Handover.State.Saved() // The copies are those of the last backups, after which nothing was written.
	for _, m := range v.StandbyMembers(sb.ID) {
		if m.Missing != 0 {
			continue
		}
		final = final && slices.Contains(sb.Handover.Backups, m.Backup)
		if m.Fault != "" {
			h.Fault = cmp.Or(h.Fault, m.Problem(m.Fault).String())
		}
		host := v.StandbyHost(m)
		if host != "" && v.DeclaredDead(host) {
			h.Fault = cmp.Or(h.Fault, m.Problem("Its host is down.").String())
		}
		if m.Backup == "" || host == "" {
			filling = true
		} else {
			h.Data, lead = min(cmp.Or(h.Data, m.DataTime()), m.DataTime()), max(lead, m.Lead, m.Data.Sub(now))
		}
	}
	if lead > maxClockLead {
		h.Fault = cmp.Or(h.Fault, fmt.Sprintf("Its backups are dated %v ahead, so the clock of one site is wrong or has been. "+
			"Their age counts from when they arrived.", lead.Round(time.Minute)))
	}
	h.Age = max(0, now.Sub(cmp.Or(h.Data, sb.Created)))
	switch {
	case sb.Activating():
		h.State = StandbyActivating
	case sb.Activated != 0:
		h.State = StandbyActive
	case h.Fault != "":
		h.State = StandbyDegraded
	case filling:
		h.State = StandbyFilling
	}
	h.TooOld = sb.Activated == 0 && !final && h.Age > sb.MaxAge && (h.Data != 0 || h.State != StandbyReady)
	return h
}

// lacksCopies reports whether a server of a standby's project, or all that it has, is not in this cluster yet. A
// volume may have no backups on purpose.
func (t *tables) lacksCopies(sb *Standby) bool {
	lacksServer := func(r SavedReference) bool { _, ok := t.instances.Get(InstanceID(r.ID)); return !ok }
	hasVolume := func(r SavedReference) bool { _, ok := t.volumes.Get(VolumeID(r.ID)); return ok }
	p := sb.Saved
	if p == nil || slices.ContainsFunc(p.Servers, lacksServer) {
		return true
	}
	awaitsOwn := sb.Overwrite && len(p.Servers)+len(p.Volumes) > 0 && sb.Activation == nil && len(t.standbyMembersOf(sb.ID)) == 0
	return awaitsOwn || len(p.Servers) == 0 && len(p.Volumes) > 0 && !slices.ContainsFunc(p.Volumes, hasVolume)
}

// checkNoStandby refuses the deletion of a target or a project that a standby needs.
func (t *tables) checkNoStandby(id string) *Error {
	for sb := range values(&t.standbys) {
		if project, _ := lookup(&t.projects, sb.Project); sb.Target == id || string(sb.Project) == id {
			return Errorf(Conflict, "The standby of project %s needs it. Delete that first", project.Name).
				WithHint(", with `kilonova standby delete`.").WithRemedy(RemedyDeleteStandby, string(sb.Project))
		}
	}
	return nil
}

// standbyRecords checks that standbys have their projects and targets, and that members cannot be used.
func (c *verifier) standbyRecords() {
	t := tablesOf(c.v)
	for sb := range values(&t.standbys) {
		if _, ok := t.projects.Get(sb.Project); !ok {
			c.fail("standby %s has the project %s, which does not exist", sb.ID, sb.Project)
		}
		if _, ok := t.backupTargets.Get(sb.Target); !ok {
			c.fail("standby %s reads target %s, which does not exist", sb.ID, sb.Target)
		}
	}
	for h := range values(&t.handovers) {
		if _, ok := t.projects.Get(h.Asked.Project); !ok {
			c.fail("handover %s has the project %s, which does not exist", h.Asked.Code, h.Asked.Project)
		}
	}
	for m := range values(&t.standbyMembers) {
		if _, ok := t.standbys.Get(m.Standby); !ok {
			c.fail("member %s belongs to standby %s, which does not exist", m.ID, m.Standby)
		}
		c.optionalNode("standby member "+m.ID, m.Node)
		in, isServer := t.instances.Get(InstanceID(m.ID))
		v, isVolume := t.volumes.Get(VolumeID(m.ID))
		if m.Kind == BackupOfServer && isServer && in.Mode.Restore == "" || m.Kind == BackupOfVolume && isVolume && v.Restore == "" {
			c.fail("the %s %s belongs to standby %s, but can be used", m.Kind, m.ID, m.Standby)
		}
		if leader, _ := lookup(&t.standbyMembers, m.With); m.With != "" && !slices.Contains(leader.Parts(), m.ID) {
			c.fail("member %s waits for an update of %s, which does not include it", m.ID, m.With)
		}
	}
}
