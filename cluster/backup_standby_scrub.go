package cluster

import (
	"cmp"
	"time"
)

// This file records the scrubs of a standby's members, which compare their disks with the index of
// their backup. A member that differs equals no backup. It is not activated, and its next update hashes
// it and fetches what differs. One that cannot be read is fetched in full.

// StandbyScrub is the state of a member's scrubs.
type StandbyScrub struct {
	Ended      Time   `json:"ended,omitempty"` // the last one, or the first copy
	Requested  bool   `json:"requested,omitempty"`
	Damage     string `json:"damage,omitempty"`     // what the last one found
	Unreadable bool   `json:"unreadable,omitempty"` // until it is fetched again
}

// ReportStandbyScrub is the result of a scrub. Damage is Stale unless the member still equals Backup,
// and nothing writes to it.
type ReportStandbyScrub struct {
	ID         string   `json:"id"`
	Node       NodeID   `json:"node"`
	Backup     BackupID `json:"backup"`
	Damage     string   `json:"damage,omitempty"`
	Unreadable bool     `json:"unreadable,omitempty"`
}

// Kind implements Op.
func (*ReportStandbyScrub) Kind() Kind { return 993 }

// StandbyAtRest reports whether a member's disks equal its backup, and nothing is about to write them.
func (v *View) StandbyAtRest(m *StandbyMember) bool { return tablesOf(v).standbyAtRest(m) }

func (t *tables) standbyAtRest(m *StandbyMember) bool {
	leader, _ := lookup(&t.standbyMembers, cmp.Or(m.With, m.ID))
	return m.Backup != "" && t.standbyHost(m) != "" && !t.isBeingFilled(m) && (leader.Update == nil || !leader.Update.Committed)
}

// StandbyScrubDue reports whether a member is to be scrubbed.
func (v *View) StandbyScrubDue(m *StandbyMember, now time.Time) bool {
	days := v.Settings().Scrubs.IntervalDays()
	return m.Scrub.Requested || days > 0 && At(now) >= m.Scrub.Ended.Add(time.Duration(days)*Day)
}

// StandbyParts returns the members that have a standby server's disks: its own, and those of its volumes.
func (v *View) StandbyParts(id InstanceID) []*StandbyMember { return tablesOf(v).standbyParts(id) }

func (t *tables) standbyParts(id InstanceID) (all []*StandbyMember) {
	m, ok := t.standbyMember(BackupOfServer, string(id))
	if !ok {
		return nil
	}
	all = append(all, m)
	for _, saved := range cmp.Or(m.Saved, &BackupContents{}).Volumes {
		if part, ok := t.standbyMember(BackupOfVolume, string(saved.ID)); ok {
			all = append(all, part)
		}
	}
	return all
}

// requestStandbyScrub reports whether a server belongs to a standby, and if so has its disks scrubbed.
func (s backupState) requestStandbyScrub(id InstanceID) bool {
	if !s.t.allKnow(commandSet18) {
		return false
	}
	parts := s.t.standbyParts(id)
	for _, part := range parts {
		s.changeMember(part.ID, func(m *StandbyMember) { m.Scrub.Requested = true })
	}
	return len(parts) > 0
}

func (s backupState) reportStandbyScrub(o *ReportStandbyScrub) ([]string, *Error) {
	m, ok := s.t.standbyMembers.Get(o.ID)
	if !ok || m.Node != o.Node || !s.t.standbyAtRest(m) || o.Damage != "" && m.Backup != o.Backup {
		return nil, Errorf(Stale, "The standby was changed in the meantime.")
	}
	scrub := StandbyScrub{Ended: s.t.meta.Time, Damage: eventText(o.Damage, maxBackupFault)}
	if scrub.Damage != "" {
		scrub.Unreadable = o.Unreadable
		s.endUpdate(cmp.Or(m.With, m.ID)) // It has relied on the index.
		s.failMember(m.ID, "", scrub.Damage+", and is fetched again.")
		s.changeMember(m.ID, func(m *StandbyMember) { m.Backup, m.Data, m.Since, m.Filled = "", 0, s.t.meta.Index, false })
	}
	s.changeMember(m.ID, func(m *StandbyMember) { m.Scrub = scrub })
	return []string{m.ID}, nil
}
