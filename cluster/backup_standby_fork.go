package cluster

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// This file decides when a standby may overwrite a server or a volume that has run in this cluster.
//
// It needs two things. The data must have been handed over, or an operator must have accepted its loss
// on this occasion. And a backup of this cluster must have all of it.

// originalRetry is the pause after the backup of an original has failed.
const originalRetry = 2 * time.Minute

// consentLead is how long after a request to overwrite the backups that show its takeover may still be read.
const consentLead = time.Minute

// Takeover says how a server came to be kept off for another cluster.
type Takeover struct {
	Since      Time `json:"since,omitempty"`       // no backup that begins later misses a write
	HandedOver bool `json:"handed_over,omitempty"` // an operator stopped it for a switch

	Theirs uint64 `json:"theirs,omitempty"` // the other cluster's count, if a TakeoverNotice has told it
}

// consentOf returns the servers and volumes of this cluster that a request to overwrite covers. If no
// takeover is known yet, until is the time by which it must be.
func (t *tables) consentOf(o *PutStandby) (ids []string, until Time) {
	if !o.Overwrite || !t.allKnow(commandSet18) {
		return nil, 0
	}
	own := slices.DeleteFunc(collect(values(&t.instances)), func(in *Instance) bool { return in.Project != o.Project || in.IsStandby() })
	runsHere := func(in *Instance) bool {
		return in.Mode.TakenOver == "" && in.Wanted != WantDeleted && in.Mode.Reclaim == 0
	}
	// While no takeover is known, the backups that show it are still to be read.
	early := !o.HandedOver && !slices.ContainsFunc(own, func(in *Instance) bool { return in.Mode.TakenOver != "" })
	for _, in := range own {
		if early || in.Mode.TakenOver != "" && !o.HandedOver {
			ids = append(ids, string(in.ID))
		}
	}
	whole := !slices.ContainsFunc(own, runsHere)
	for v := range resolved(&t.volumesIn, &t.volumes, string(o.Project)+sep) {
		_, member := t.standbyMembers.Get(string(v.ID))
		named := early || whole || !o.HandedOver && t.highestTakeovers(string(v.ID)) > v.Takeovers
		if _, recorded := t.handovers.Get(o.Project); recorded && o.HandedOver {
			named = t.wasHandedOver(v)
		}
		if !member && len(v.Attachments) == 0 && named {
			ids = append(ids, string(v.ID))
		}
	}
	if early {
		until = t.meta.Time.Add(consentLead)
	}
	return ids, until
}

// outdateConsent ends the consent for whatever a backup that is about to be listed shows a later takeover of.
func (s backupState) outdateConsent(b *Backup) {
	sb, ok := s.t.standby(string(b.Project))
	if !ok || sb.ConsentUntil == 0 || s.t.meta.Time <= sb.ConsentUntil {
		return
	}
	for _, id := range sb.Consent {
		if theirs := b.Saved.takeoversOf(id); theirs > 0 && theirs > s.t.highestTakeovers(id) {
			s.endConsent(id)
		}
	}
}

// endConsent uses up the consent to overwrite a server or a volume.
func (s backupState) endConsent(id string) {
	for _, old := range chosen(&s.t.standbys, func(sb *Standby) bool { return slices.Contains(sb.Consent, id) }) {
		sb := *old
		if sb.Consent = slices.DeleteFunc(slices.Clone(sb.Consent), func(one string) bool { return one == id }); len(sb.Consent) == 0 {
			sb.Consent = nil
		}
		s.putStandby(&sb)
	}
}

// highestTakeovers returns the highest count of a server or a volume that this cluster has seen.
func (t *tables) highestTakeovers(id string) uint64 {
	in, _ := lookup(&t.instances, InstanceID(id))
	v, _ := lookup(&t.volumes, VolumeID(id))
	most, sources := max(in.Takeovers, v.Takeovers), []string{id}
	if m, ok := t.standbyMembers.Get(id); ok && m.Saved != nil && m.Saved.Server != nil && m.Kind == BackupOfVolume {
		sources = append(sources, string(m.Saved.Server.ID))
	}
	project := cmp.Or(in.Project, v.Project)
	if in.Mode.TakenOver != "" && t.allKnow(CommandSet20) { // The other site may have it in another project.
		project = ""
	}
	for _, source := range sources {
		for b := range t.findBackups(BackupQuery{Source: source, Project: project}) {
			most = max(most, b.Saved.takeoversOf(id))
		}
	}
	return most
}

func (c *BackupContents) takeoversOf(id string) uint64 {
	if c == nil {
		return 0
	}
	if v, ok := c.Volume(VolumeID(id)); ok {
		return v.Takeovers
	}
	if c.Server != nil && string(c.Server.ID) == id {
		return c.Server.Takeovers
	}
	return 0
}

// nextTakeover returns the count that a member gets at its activation. One that steps back in time must
// still outrank the site that it takes over from.
func (t *tables) nextTakeover(m *StandbyMember) uint64 {
	if !t.allKnow(commandSet18) {
		return m.Saved.takeoversOf(m.ID) + 1
	}
	return max(m.Saved.takeoversOf(m.ID), t.highestTakeovers(m.ID)) + 1
}

// hasAllOf reports whether another cluster's data of a server continues from its handover. Without
// timelines, the handover alone has to do.
func (t *tables) hasAllOf(in *Instance, theirs Timeline) bool {
	i := theirs.index(t.timelineOf(in)[0].ID)
	return in.Mode.Takeover.HandedOver && (i < 0 && !theirs.relatedTo(t.timelineOf(in)) || i > 0 && theirs[i].Time >= in.Mode.Takeover.Since)
}

// checkConsent refuses to overwrite a server or a volume whose loss nobody has accepted. An attached
// volume goes with its servers.
func (t *tables) checkConsent(sb *Standby, b *Backup, id string) *Error {
	if !t.allKnow(commandSet18) || slices.Contains(sb.Consent, id) {
		return nil
	}
	if in, ok := t.instances.Get(InstanceID(id)); ok && t.hasAllOf(in, b.Saved.serverTimeline(b.DataTime())) {
		return nil
	}
	if v, ok := t.volumes.Get(VolumeID(id)); ok && len(v.Attachments) > 0 && !slices.ContainsFunc(v.Attachments, func(a Attachment) bool {
		in, _ := lookup(&t.instances, a.Instance)
		return !in.IsStandby() && !in.Mode.Takeover.HandedOver && !slices.Contains(sb.Consent, string(in.ID))
	}) {
		return nil
	}
	return Errorf(Conflict, "Both sites have written to it, and both keep their data. `kilonova standby reclaim` keeps this site's, "+
		"and `kilonova standby create --overwrite` takes the other's.").
		Plainly("Both sites have written to it, and both keep their data. Reclaim the project to keep this site's, " +
			"or make it the standby to take the other's.")
}

// saveOriginal reports whether a backup of this cluster has all that a server or a volume has written. If
// none has, it requests one. A disk that is known to be wrong cannot be saved.
func (s backupState) saveOriginal(d Disk) (saved bool, err *Error) {
	if !s.t.allKnow(commandSet18) || s.t.primary(d).Wrong() && s.t.suspicion(d) != "" {
		return true, nil
	}
	id, _ := d.timeline()
	since, sources := s.t.lastWrite(d)
	for _, source := range sources {
		for b := range s.t.findBackups(BackupQuery{Source: source}) {
			switch own := source == id; {
			case b.Status == BackupCreating && own && !b.IsCopy():
				return false, Errorf(Stale, "It is being backed up.")
			case b.Status == BackupError && own && b.Name == originalBackupName && s.t.meta.Time < b.Times.Finished.Add(originalRetry):
				return false, Errorf(Conflict, "It is not overwritten, because its backup has failed. %s", b.Fault)
			case b.Status == BackupAvailable && b.DataTime() >= since && !s.t.isForeign(b) && s.t.holdsAll(b, d):
				return true, nil
			}
		}
	}
	if err := s.requestBackupOf(d, originalBackupName); err != nil {
		return false, Errorf(Conflict, "It is not overwritten, because it cannot be backed up first. %s", err.Message)
	}
	return false, nil
}

const originalBackupName = "before-takeover"

// lastWrite returns a time after which nothing has written to a disk, and the sources whose backups may have it.
func (t *tables) lastWrite(d Disk) (since Time, sources []string) {
	id, _ := d.timeline()
	if in, ok := d.(*Instance); ok {
		return cmp.Or(in.Mode.Takeover.Since, in.Times.Updated), []string{id}
	}
	v, sources := d.(*Volume), []string{id}
	for _, a := range v.Attachments {
		if in, ok := t.instances.Get(a.Instance); ok {
			since, sources = max(since, cmp.Or(in.Mode.Takeover.Since, v.Times.Updated)), append(sources, string(in.ID))
		}
	}
	return cmp.Or(since, v.Times.Updated), sources
}

func (t *tables) holdsAll(b *Backup, d Disk) bool {
	if v, ok := d.(*Volume); ok {
		_, has := b.Saved.Volume(v.ID)
		return has && b.Source.Snapshot == ""
	}
	return !slices.ContainsFunc(b.Excluded, func(id string) bool { return id != SwapDiskID })
}

// requestBackupOf creates a backup that nobody has asked for, on the default target or else on any that can be
// written. One that a standby reads comes last, because the other cluster may have adopted it.
func (s backupState) requestBackupOf(d Disk, name string) *Error {
	id, _ := d.timeline()
	o := &CreateBackup{ID: s.t.derivedBackupID(id, name), Name: name, Force: true}
	if v, ok := d.(*Volume); ok {
		o.Volume, o.User = v.ID, v.User
	} else {
		o.Server, o.User = InstanceID(id), d.(*Instance).User
	}
	own := func(t *BackupTarget) bool { return !t.ReadOnly && s.t.checkNoStandby(t.ID) == nil }
	if target, ok := s.t.backupTarget(""); !ok || !own(target) {
		writable := append(chosen(&s.t.backupTargets, own), chosen(&s.t.backupTargets, func(t *BackupTarget) bool { return !t.ReadOnly })...)
		if len(writable) == 0 {
			return Errorf(Conflict, "This cluster has no backup target of its own. Add one").
				WithHint(" with `kilonova backup target add`.").WithRemedy(RemedyAddTarget, "")
		}
		o.Target = writable[0].ID
	}
	_, err := s.beginBackup(o, false)
	return err
}

func (t *tables) derivedBackupID(source, purpose string) BackupID {
	return BackupID(derivedUUID(source, fmt.Sprint(t.clusterID(), purpose, t.meta.Index, int64(t.meta.Time))))
}

// announceTakeover backs up a server that has just been activated, so that the first site learns of that
// without waiting for a schedule. It uses the schedules that save the server, if there are any.
func (s backupState) announceTakeover(id InstanceID) *Error {
	if !s.t.allKnow(commandSet18) {
		return nil
	}
	const name = "after-activation"
	for _, old := range collect(values(&s.t.backupSchedules)) {
		next := ScheduledBackup{ID: s.t.derivedBackupID(string(id), old.ID), Kind: BackupOfServer, Source: string(id)}
		if b := *old; !b.Disabled && !b.Snapshots && b.Of.Target == "" && s.t.schedules(&b, next) {
			s.requestScheduledBackup(&b, next, name)
			s.putBackupSchedule(&b)
		}
	}
	for range s.t.creatingFrom(string(id)) {
		return nil
	}
	in, _ := s.t.instances.Get(id)
	return s.requestBackupOf(in, name)
}

// checkMoveTogether refuses to move only some of the servers that share a volume.
// sharers returns those that share one with a server, and have not moved yet.
func checkMoveTogether(moving []InstanceID, sharers func(InstanceID) map[InstanceID]string) *Error {
	for _, id := range moving {
		var left []string
		for other, name := range sharers(id) {
			if !slices.Contains(moving, other) {
				left = append(left, name)
			}
		}
		if slices.Sort(left); len(left) > 0 {
			return Errorf(Conflict, "Server %s shares a volume with server %s. Move them together, or each site would write to its own copy.", id, left[0])
		}
	}
	return nil
}

// ownSharers returns the servers that run here and have one of a server's volumes, with their names.
func (t *tables) ownSharers(id InstanceID) map[InstanceID]string {
	all := map[InstanceID]string{}
	for v := range resolved(&t.volumesOf, &t.volumes, string(id)+sep) {
		for _, a := range v.Attachments {
			if in, ok := t.instances.Get(a.Instance); ok && in.Mode.TakenOver == "" && !in.IsStandby() && in.Wanted != WantDeleted {
				all[in.ID] = in.Spec.Name
			}
		}
	}
	return all
}

// memberSharers is ownSharers for the servers of a standby.
func (t *tables) memberSharers(id InstanceID) map[InstanceID]string {
	all := map[InstanceID]string{}
	m, _ := lookup(&t.standbyMembers, string(id))
	for _, other := range t.standbyMembersOf(m.Standby) {
		if m.Saved != nil && other.Saved != nil && other.Kind == BackupOfServer && other.Missing == 0 &&
			slices.ContainsFunc(other.Saved.Volumes, func(v SavedVolume) bool { _, has := m.Saved.Volume(v.ID); return has && v.Traits.Multiattach }) {
			all[InstanceID(other.ID)] = other.Name
		}
	}
	return all
}

// RunsElsewhereToo returns the last backup of a server from another cluster, if that shows that the server
// has run there since this cluster took it over.
func (v *View) RunsElsewhereToo(in *Instance) (*Backup, bool) {
	t := tablesOf(v)
	if in.Takeovers == 0 || in.Mode.TakenOver != "" || in.IsStandby() || len(in.Timeline) == 0 {
		return nil, false
	}
	for b := range t.findBackups(BackupQuery{Source: string(in.ID), Project: in.Project}) {
		if b.Saved != nil && b.Saved.Server != nil && b.Saved.Cluster != t.clusterID() {
			there := b.Saved.Server
			return b, there.Timeline != nil && !there.KeptOff && there.Power != WantOff && t.backupStanding(in, b, false).descent == abandoned &&
				b.DataTime() > in.Activated
		}
	}
	return nil, false
}

// checkOwnsVolumes refuses to reclaim a server if a standby has taken a volume of its last own backup.
func (t *tables) checkOwnsVolumes(in *Instance) *Error {
	for b := range t.findBackups(BackupQuery{Source: string(in.ID), Status: BackupAvailable}) {
		if b.Saved == nil || t.isForeign(b) || !t.allKnow(commandSet18) {
			continue
		}
		for _, v := range b.Saved.Volumes {
			if _, taken := t.standbyMember(BackupOfVolume, string(v.ID)); taken {
				return Errorf(Conflict, "Server %s cannot be reclaimed, because a standby has its volume %s. Switch it back, or restore its backup %s.",
					in.Spec.Name, cmp.Or(v.Name, string(v.ID)), b.ID)
			}
		}
		break
	}
	return nil
}
