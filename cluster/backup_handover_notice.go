package cluster

import "slices"

// This file has what the site with a standby knows of the other site's handover.

// maxLastBackups limits the notice of another site.
const maxLastBackups = 1 << 14

// HandoverNotice is what a cluster announces of a project's last handover.
type HandoverNotice struct {
	Project ProjectID     `json:"project,omitempty"`
	Code    string        `json:"code,omitempty"`
	State   HandoverState `json:"state,omitempty"`
	Backups []BackupID    `json:"backups,omitempty"` // the last ones, if the state is a saved one
	Servers []InstanceID  `json:"servers,omitempty"` // empty: the whole project
}

// Notice returns what the other site is told of a handover.
func (h *Handover) Notice() HandoverNotice {
	n := HandoverNotice{Project: h.Asked.Project, Code: h.Asked.Code, State: h.State, Servers: h.Asked.Servers}
	if h.State.Saved() {
		n.Backups = h.Backups
	}
	return n
}

// NoticeHandover records what a standby's target says of its project's handover. Saved is the project as the
// last backups describe it, for the activation with that number.
type NoticeHandover struct {
	ID         string         `json:"id"`
	Notice     HandoverNotice `json:"notice,omitzero"`
	Activation uint64         `json:"activation,omitempty"`
	Saved      *SavedProject  `json:"saved,omitempty"`
}

// Kind implements Op.
func (*NoticeHandover) Kind() Kind { return 996 }

func (s backupState) noticeHandover(o *NoticeHandover) ([]string, *Error) {
	sb, err := s.t.standbyToChange(o.ID)
	n := &o.Notice
	err = firstOf(err, checkOptionalID("Handover", n.Code), checkOptionalID("State", n.State),
		checkOptionalID("Project", n.Project), checkAmount("The number of last backups", int64(max(len(n.Backups), len(n.Servers))), 0, maxLastBackups))
	for _, id := range n.Servers {
		err = firstOf(err, checkID("Instance", id))
	}
	for _, id := range n.Backups {
		err = firstOf(err, checkID("Backup", id))
	}
	if err != nil {
		return nil, err
	}
	if sb.Handover = *n; o.Saved != nil && sb.Activating() && sb.Activation.Number == o.Activation {
		if o.Saved.ID != sb.Project || o.Saved.hasEmptyEntry() {
			return nil, Errorf(Invalid, "The backup does not describe the project %s.", sb.Project)
		} else if err := o.Saved.checkConsistent(); err != nil {
			return nil, err
		}
		a := *sb.Activation
		a.Saved, sb.Activation = o.Saved, &a
	}
	sb.limitToHandover()
	s.putStandby(sb)
	return []string{sb.ID}, nil
}

// limitToHandover lets an activation that names only a handover take only that one's servers. The standby then
// keeps following the others.
func (sb *Standby) limitToHandover() {
	if sb.Activating() && len(sb.Activation.Servers) == 0 && sb.Activation.Handover != "" && sb.Activation.Handover == sb.Handover.Code {
		a := *sb.Activation
		a.Servers, sb.Activation = sb.Handover.Servers, &a
	}
}

// LastBackups returns the backups of the handover that a standby's activation names. The error is Stale while
// they are still to come. Any other means that they may lack writes, or cannot be had.
func (v *View) LastBackups(sb *Standby) (all []*Backup, _ error) {
	t, n, a := tablesOf(v), &sb.Handover, sb.Activation
	withdrawn := Errorf(Conflict, "The other site has withdrawn that handover, and its servers may have written since. Hand the project over again.")
	switch {
	case !a.Scanned:
		return nil, Errorf(Stale, "The target has not been read yet.")
	case sb.Fault != "":
		return nil, Errorf(Conflict, "Nothing shows that the handover still stands. %s", sb.Fault)
	case n.Code != a.Handover:
		return nil, Errorf(Conflict, "The target lists no handover of the project with that code. A later one may have replaced it.")
	case n.State == HandoverFailed:
		return nil, Errorf(Conflict, "That handover has failed, so the servers run at the other site.")
	case n.State.InProgress(), n.State.Saved() && a.Saved == nil:
		return nil, Errorf(Stale, "The last backups are still to come.")
	case !n.State.Saved():
		return nil, withdrawn
	}
	for _, id := range n.Backups {
		b, err := t.standbyBackup(sb, id)
		if err == nil {
			err = b.checkConsistent()
		}
		if err != nil {
			return nil, Errorf(Conflict, "The last backup %s cannot be used. %s", id, err.Message)
		}
		// A site that could not write its withdrawal, or whose target has gone back in time, may still show it this way.
		last := b.Saved.sourceTimeline(b)[0].ID
		for later := range t.findBackups(BackupQuery{Source: b.Source.ID, Project: sb.Project}) {
			if later.Saved != nil && later.Saved.Cluster == b.Saved.Cluster && later.Saved.sourceTimeline(later).index(last) > 0 {
				return nil, withdrawn
			}
		}
		all = append(all, b)
	}
	return all, nil
}

// sourceTimeline returns the timeline of what a backup saves.
func (c *BackupContents) sourceTimeline(b *Backup) Timeline {
	if c.Server != nil {
		return c.serverTimeline(b.DataTime())
	}
	return c.volumeTimeline(VolumeID(b.Source.ID), b.DataTime()).orFirst(c.Cluster, b.Source.ID, b.DataTime())
}

// HasReceived reports whether a handover has brought the data of one of its last backups here before. The other
// site never writes to a timeline that it has handed over.
func (sb *Standby) HasReceived(b *Backup) bool { return slices.Contains(sb.Received, receipt(b)) }

func receipt(b *Backup) string { return key(b.Source.ID, b.Saved.sourceTimeline(b)[0].ID) }

// noteReceived records that a handover's activation releases a member. The caller stores the standby.
func (t *tables) noteReceived(sb *Standby, m *StandbyMember) {
	if b, ok := t.backups.Get(m.Backup); ok && b.Saved != nil && sb.Activation.Handover != "" && !sb.HasReceived(b) {
		sb.Received = append(slices.Clone(sb.Received), receipt(b))
	}
}
