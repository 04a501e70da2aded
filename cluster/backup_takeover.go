package cluster

import "cmp"

// This file lets a cluster learn that another one has taken its servers over, before they run twice.
//
// A first backup takes as long as its disks are large. So each cluster also keeps a short list of its
// takeovers on its own targets. After an outage, a cluster reads the other sites' targets before it
// starts a server of which they may have a standby. That includes its own targets, because another
// cluster may have adopted them.

// TakeoverNotice says that a cluster runs a server, and with which count of takeovers.
type TakeoverNotice struct {
	Server    InstanceID `json:"server"`
	Project   ProjectID  `json:"project"`
	Takeovers uint64     `json:"takeovers"`
}

// UnreadTarget says that a target has not been read since an outage of this cluster.
type UnreadTarget struct {
	Index   uint64 `json:"index,omitempty"` // of the entry that recorded the outage; 0: it has been read
	Since   Time   `json:"since,omitempty"`
	Overdue bool   `json:"overdue,omitempty"` // servers no longer wait for it
}

// NoticeTakeovers stops the servers that another cluster runs with a higher count, and keeps them off.
type NoticeTakeovers struct {
	Notices []TakeoverNotice `json:"notices"`
}

// EndTakeoverWait says that a target has been read since the outage with an index. With Overdue, it says
// instead that servers shall start without that. It is Stale if that is known, or after another outage.
type EndTakeoverWait struct {
	Target  string `json:"target"`
	Index   uint64 `json:"index"`
	Overdue bool   `json:"overdue,omitempty"`
}

// Kind implements Op.
func (*NoticeTakeovers) Kind() Kind { return 991 }
func (*EndTakeoverWait) Kind() Kind { return 992 }

// TakeoverNotices returns what this cluster has to tell other sites, in the order of its own servers' IDs.
func (v *View) TakeoverNotices() (all []TakeoverNotice) {
	for in := range values(&tablesOf(v).instances) {
		if in.IsStandby() || in.Mode.TakenOver != "" || in.Wanted == WantDeleted {
			continue
		}
		if in.Takeovers > 0 {
			all = append(all, TakeoverNotice{in.ID, in.Project, in.Takeovers})
		}
		if in.TookOver != nil {
			all = append(all, *in.TookOver)
		}
	}
	return all
}

// takeoverByRestore returns the notice that stops the original of a server that is restored from an
// adopted target. It is nil if the original is this cluster's, or if its cluster still owns the target.
func (t *tables) takeoverByRestore(b *Backup) *TakeoverNotice {
	target, _ := lookup(&t.backupTargets, b.Target)
	id := b.Saved.Server.ID
	if in, here := t.instances.Get(id); here && !in.IsStandby() || target.ReadOnly || !t.isForeign(b) {
		return nil
	}
	return &TakeoverNotice{id, b.Project, max(b.Saved.Server.Takeovers, t.highestTakeovers(string(id))) + 1}
}

// IsNews reports whether a notice tells this cluster of a takeover that it does not know.
func (v *View) IsNews(n TakeoverNotice) bool {
	in, ok := tablesOf(v).outranked(n)
	return ok && n.Takeovers > in.Mode.Takeover.Theirs
}

// outranked returns this cluster's own server if another cluster has a higher count of it. Either site may
// have moved the server to another project.
func (t *tables) outranked(n TakeoverNotice) (*Instance, bool) {
	in, ok := t.instances.Get(n.Server)
	return in, ok && (in.Project == n.Project || t.allKnow(CommandSet20)) && n.Takeovers > in.Takeovers && !in.IsStandby() && in.Wanted != WantDeleted &&
		(!t.allKnow(commandSet19) || t.mayRunElsewhere(in))
}

// mayRunElsewhere reports whether another cluster can have a server's disks. A claim for any other server
// is false. The backup that was activated need not exist any more, because a retention may have expired it.
func (t *tables) mayRunElsewhere(in *Instance) bool {
	if in.BackedUp || in.Takeovers > 0 || in.Mode.TakenOver != "" {
		return true
	}
	for b := range t.findBackups(BackupQuery{Source: string(in.ID)}) { // BackedUp is newer than some backups.
		if b.Saved != nil && !t.isForeign(b) {
			return true
		}
	}
	return false
}

// markBackedUp records that a backup of a server has been completed.
func (s backupState) markBackedUp(b *Backup) {
	if old, ok := s.t.instances.Get(InstanceID(b.Source.ID)); ok && !old.BackedUp && !b.IsCopy() && s.t.allKnow(commandSet19) {
		in := old.Clone()
		in.BackedUp = true
		s.instance().saveInstance(in)
	}
}

// ignoreTakeoversFrom stops accepting takeovers from a target.
func (s backupState) ignoreTakeoversFrom(target string) {
	if old, ok := s.t.backupTargets.Get(target); ok && old.ReadOnly && s.t.allKnow(commandSet19) {
		t := *old
		t.Policy.IgnoreTakeovers = true
		s.saveBackupTarget(t)
	}
}

func (s backupState) noticeTakeovers(o *NoticeTakeovers) (ids []string, _ *Error) {
	for _, n := range o.Notices {
		s.stopIfTakenOver(n, "req-"+string(s.t.derivedBackupID(string(n.Server), "notice")))
		if old, ok := s.t.outranked(n); ok && n.Takeovers > old.Mode.Takeover.Theirs {
			in := old.Clone()
			in.Mode.Takeover.Theirs = n.Takeovers
			s.instance().saveInstance(in)
			ids = append(ids, string(in.ID))
		}
	}
	return ids, nil
}

// noticeTakeover stops the server of an imported backup if that shows that another cluster runs it.
func (s backupState) noticeTakeover(b *Backup) {
	if target, _ := lookup(&s.t.backupTargets, b.Target); target.Policy.IgnoreTakeovers {
		return
	}
	saved := cmp.Or(b.Saved.Server, &SavedServer{})
	s.stopIfTakenOver(TakeoverNotice{saved.ID, b.Project, saved.Takeovers}, "req-"+string(b.ID))
}

func (s backupState) stopIfTakenOver(n TakeoverNotice, request string) {
	in, ok := s.t.outranked(n)
	if !ok || in.Mode.TakenOver != "" {
		return
	}
	s.event().announceInstance(in, "server.taken_over", true, "Another cluster has activated its standby, so it is kept off here.")
	s.keepOff(in, By{Request: request, User: in.User, Project: in.Project}, true)
	// The backup also tells the other cluster that the server is off. A standby that needs it asks again.
	in, _ = s.t.instances.Get(in.ID)
	_, _ = s.saveOriginal(in)
}

// outrankNotice raises the counts of a server that is reclaimed above a notice that no backup has
// followed yet. The other cluster has raised those of its volumes as far. The caller stores the server.
func (s backupState) outrankNotice(in *Instance) {
	theirs := in.Mode.Takeover.Theirs
	if theirs == 0 || theirs < in.Takeovers {
		return
	}
	rise := theirs + 1 - in.Takeovers
	in.Takeovers += rise
	for _, old := range collect(resolved(&s.t.volumesOf, &s.t.volumes, string(in.ID)+sep)) {
		v := old.Clone()
		v.Takeovers += rise
		s.volume().saveVolume(v)
	}
}

// beginTakeoverWait makes servers wait for the targets that other clusters write to. After an outage
// of the whole cluster, that may be true of any target.
func (s backupState) beginTakeoverWait(outage bool) {
	if !s.t.allKnow(commandSet18) {
		return
	}
	mayHaveNews := func(t *BackupTarget) bool {
		return !t.Policy.IgnoreTakeovers && (t.ReadOnly || s.t.allKnow(CommandSet20) && (outage || t.Health.IsAdopted()))
	}
	for _, old := range chosen(&s.t.backupTargets, mayHaveNews) {
		t := *old
		t.Unread = UnreadTarget{Index: s.t.meta.Index, Since: s.t.meta.Time}
		s.saveBackupTarget(t)
	}
}

func (s backupState) endTakeoverWait(o *EndTakeoverWait) ([]string, *Error) {
	t, _ := lookup(&s.t.backupTargets, o.Target)
	if t.Unread.Index == 0 || t.Unread.Index != o.Index || o.Overdue && t.Unread.Overdue {
		return nil, Errorf(Stale, "That wait has ended.")
	}
	next := *t
	if next.Unread.Overdue = true; !o.Overdue {
		next.Unread = UnreadTarget{}
	} else {
		s.event().announce(&LogEvent{
			Action: "backup_target.unread", Failed: true, ObjectType: "backup_target", Object: t.ID, ObjectName: t.Name,
			Message: "It could not be read after an outage, so the servers start. If the other site has activated them, they run twice.",
		})
	}
	s.saveBackupTarget(next)
	return []string{t.ID}, nil
}

// AwaitsTakeoverCheck reports whether a server must not start yet, because another site may have
// taken it over during an outage. That takes a backup from before the outage, which a site that
// has adopted a target has found on that one.
func (v *View) AwaitsTakeoverCheck(in *Instance) bool {
	t := tablesOf(v)
	for target := range values(&t.backupTargets) {
		u := target.Unread
		if u.Index == 0 || u.Overdue {
			continue
		}
		for b := range t.findBackups(BackupQuery{Source: string(in.ID)}) {
			if b.Saved != nil && !t.isForeign(b) && b.DataTime() <= u.Since && (target.ReadOnly || b.Target == target.ID) {
				return true
			}
		}
	}
	return false
}
