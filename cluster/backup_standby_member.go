package cluster

import (
	"cmp"
	"iter"
	"slices"
	"time"
)

// This file adds servers and volumes to a standby, holds them, and removes them.
//
// One rule keeps a member from being used: whenever it is stored, it is marked as being restored, by its
// standby if by nothing else. No node builds or starts such a server, and such a volume cannot be attached.
// A member that is a copy has no ports and no attachments, which only its activation gives it.

// StandbyMember is a server or a volume of a standby. The record with that ID may be gone with its node.
type StandbyMember struct {
	ID      string     `json:"id"`
	Standby string     `json:"standby"`
	Kind    BackupKind `json:"kind"`
	Name    string     `json:"name,omitempty"`

	// Backup is the backup that its disks equal, or will once a committed update is written. It is empty
	// while they equal none. The other fields describe that backup, which may be deleted since.
	Backup BackupID        `json:"backup,omitempty"`
	Data   Time            `json:"data,omitempty"`
	Saved  *BackupContents `json:"saved,omitempty"`
	Lead   time.Duration   `json:"lead,omitempty"` // see BackupTimes

	// Original means that it still has the data that this cluster's own guest wrote.
	Original bool `json:"original,omitempty"`

	// Node keeps the index of its disks, which has the number Since. Only Node has written to them from that
	// log index on. Filled says that a restore has, so that the index is still to be taken from Backup.
	Node   NodeID `json:"node,omitempty"`
	Since  uint64 `json:"since,omitempty"`
	Filled bool   `json:"filled,omitempty"`

	Update *StandbyUpdate `json:"update,omitempty"`
	With   string         `json:"with,omitempty"` // the server whose update includes this volume

	FetchedBytes int64 `json:"fetched_bytes,omitempty"` // by the last update

	// These describe the last failure, until an update succeeds.
	Fault        string   `json:"fault,omitempty"`
	FailedAt     Time     `json:"failed_at,omitempty"`
	FailedBackup BackupID `json:"failed_backup,omitempty"`

	Missing Time `json:"missing,omitempty"` // since when the first site has not had it; see StandbyRetention

	Scrub StandbyScrub `json:"scrub,omitzero"`
}

// AddStandbyMember adds what a backup has of a server or a volume to a standby. With Server or Volume, a restore
// creates the copy. With neither, the member is this cluster's own server or volume.
type AddStandbyMember struct {
	Standby string         `json:"standby"`
	ID      string         `json:"id"`
	Restore RestoreRequest `json:"restore"`

	// Server has the saved IDs and no ports. Its volumes are those of the backup that do not exist.
	Server *RestoreServerBackup `json:"server,omitempty"`

	// Volume may also be a member already, whose data is lost or is not on the node of the server Beside.
	Volume *Volume    `json:"volume,omitempty"`
	Beside InstanceID `json:"beside,omitempty"`
}

// DropStandbyMember deletes a copy. A server or a volume that was not overwritten is only released.
type DropStandbyMember struct {
	ID string `json:"id"`

	// Leaves drops the whole StandbyCopy on that node instead. It is Stale unless that may be fetched again now.
	Leaves NodeID `json:"leaves,omitempty" since:"20"`
}

// Kind implements Op.
func (*AddStandbyMember) Kind() Kind  { return 984 }
func (*DropStandbyMember) Kind() Kind { return 985 }

// StandbyMember finds a member by the ID of its server or volume.
func (v *View) StandbyMember(id string) (*StandbyMember, bool) {
	return tablesOf(v).standbyMembers.Get(id)
}

// StandbyMembers returns the members of a standby, servers first.
func (v *View) StandbyMembers(standby string) []*StandbyMember {
	return tablesOf(v).standbyMembersOf(standby)
}

func (t *tables) standbyMembersOf(standby string) []*StandbyMember {
	return collect(resolved(&t.standbyIndex, &t.standbyMembers, standby+sep))
}

// StandbyUpdatesOn yields the members whose updates a node has to carry out.
func (v *View) StandbyUpdatesOn(node NodeID) iter.Seq[*StandbyMember] {
	return resolved(&tablesOf(v).standbyUpdates, &tablesOf(v).standbyMembers, string(node)+sep)
}

// IsStandby reports whether the instance is a member of a standby.
func (i *Instance) IsStandby() bool { return i.Mode.Standby }

// Problem returns a problem of the member.
func (m *StandbyMember) Problem(reason string) StandbyProblem {
	return StandbyProblem{ID: m.ID, Kind: m.Kind, Name: m.Name, Reason: reason}
}

func (s backupState) putMember(m *StandbyMember) {
	s.forgetMember(m.ID)
	s.t.standbyMembers.Set(m.ID, m)
	s.t.standbyIndex.Set(key(m.Standby, string(m.Kind), m.ID), m.ID)
	if m.Update != nil {
		s.t.standbyUpdates.Set(key(string(m.Node), m.ID), m.ID)
	}
}

func (s backupState) forgetMember(id string) {
	if m, ok := s.t.standbyMembers.Delete(id); ok {
		s.t.standbyIndex.Delete(key(m.Standby, string(m.Kind), m.ID))
		s.t.standbyUpdates.Delete(key(string(m.Node), m.ID))
	}
}

// changeMember stores a changed copy of a member, if there is one.
func (s backupState) changeMember(id string, change func(*StandbyMember)) {
	if old, ok := s.t.standbyMembers.Get(id); ok {
		m := *old
		change(&m)
		s.putMember(&m)
	}
}

func (t *tables) standbyMember(kind BackupKind, id string) (*StandbyMember, bool) {
	m, ok := t.standbyMembers.Get(id)
	return m, ok && m.Kind == kind
}

// holdInstance keeps an instance off that is about to be stored, if it is a member or was taken over.
func (s backupState) holdInstance(in *Instance) {
	m, ok := s.t.standbyMember(BackupOfServer, string(in.ID))
	if in.Mode.Standby = ok; ok && in.Mode.Restore == "" {
		in.Mode.Restore = m.Standby
	}
	held := ok && in.Mode.Restore == m.Standby
	if (held || in.Mode.TakenOver != "") && in.Wanted != WantOff && in.Wanted != WantDeleted {
		in.Wanted = WantOff
		in.Generation++
	}
}

// holdVolume is holdInstance for a volume.
func (s backupState) holdVolume(v *Volume) {
	if m, ok := s.t.standbyMember(BackupOfVolume, string(v.ID)); ok {
		if v.Restore = cmp.Or(v.Restore, m.Standby); v.Status != VolumeError && !v.File.Remove {
			v.Status = VolumeRestoring
		}
	}
}

// checkNotStandby refuses a command for a member.
func (t *tables) checkNotStandby(kind BackupKind, id string) *Error {
	if _, ok := t.standbyMember(kind, id); ok {
		return Errorf(Conflict, "The %s %s belongs to a standby, and cannot be used until an administrator activates that.", kind, id)
	}
	return nil
}

// StandbyBusy reports whether a restore or an update is writing a member, or is about to.
func (v *View) StandbyBusy(m *StandbyMember) bool {
	return m.Update != nil || m.With != "" || tablesOf(v).isBeingFilled(m)
}

func (t *tables) isBeingFilled(m *StandbyMember) bool {
	in, _ := lookup(&t.instances, InstanceID(m.ID))
	v, _ := lookup(&t.volumes, VolumeID(m.ID))
	_, ok := t.backupRestores.Get(cmp.Or(in.Mode.Restore, v.Restore))
	return ok
}

// StandbyHost returns the node that has a member's disks, or "" if it has none.
func (v *View) StandbyHost(m *StandbyMember) NodeID { return tablesOf(v).standbyHost(m) }

func (t *tables) standbyHost(m *StandbyMember) NodeID {
	if m.Kind == BackupOfServer && !m.Scrub.Unreadable {
		in, _ := lookup(&t.instances, InstanceID(m.ID))
		return in.Node
	}
	if v, ok := t.volumes.Get(VolumeID(m.ID)); ok && t.hasMemberFile(v) {
		return v.File.Node
	}
	return ""
}

// hasMemberFile reports whether a member's volume has a file that an update can build on. If not, it is fetched again.
func (t *tables) hasMemberFile(v *Volume) bool {
	m, _ := lookup(&t.standbyMembers, string(v.ID))
	return v.File.SizeGiB > 0 && !m.Scrub.Unreadable && !(t.allKnow(commandSet18) && t.judgeFile(v).Wrong())
}

// standbyBackup returns a backup that a standby may copy.
func (t *tables) standbyBackup(sb *Standby, id BackupID) (*Backup, *Error) {
	b, ok := t.backups.Get(id)
	switch {
	case !ok || b.Target != sb.Target || b.Project != sb.Project:
		return nil, missingBackup(id)
	case b.Status != BackupAvailable && b.Status != BackupRestoring || b.Saved == nil:
		return nil, invalidBackup("Backup status must be available")
	}
	return b, nil
}

func (s backupState) addStandbyMember(o *AddStandbyMember) ([]string, *Error) {
	sb, err := s.t.standbyToChange(o.Standby)
	if err != nil {
		return nil, err
	}
	b, err := s.t.standbyBackup(sb, o.Restore.Backup)
	if err = firstOf(err, checkID("Restore", o.Restore.ID), checkID("Member", o.ID)); err != nil {
		return nil, err
	}
	saved, isVolume := b.Saved.Volume(VolumeID(o.ID))
	isServer := b.Saved.Server != nil && string(b.Saved.Server.ID) == o.ID
	switch {
	case isServer && o.Server != nil:
		err = s.fillServer(sb, b, o)
	case isServer:
		err = s.holdOwnServer(sb, b)
	case isVolume && o.Volume != nil:
		err = s.fillVolume(sb, b, o)
	case isVolume:
		err = s.holdOwnVolume(sb, b, saved)
	default:
		err = invalidBackup("Backup %s has no server or volume %s.", b.ID, o.ID)
	}
	return []string{o.ID}, err
}

func idInUse() *Error {
	return Errorf(Conflict, "Its ID is in use in this cluster, by something that the other cluster has not taken over.")
}

// newMember stores a member whose server or volume the caller then stores.
func (s backupState) newMember(sb *Standby, kind BackupKind, id, name string, original bool) *Error {
	if _, exists := s.t.standbyMembers.Get(id); exists || s.t.allKnow(commandSet18) && s.t.idIsTaken(id, kind) {
		return idInUse()
	}
	s.putMember(&StandbyMember{ID: id, Standby: sb.ID, Kind: kind, Name: clip(name, maxName), Original: original})
	s.endConsent(id)
	return nil
}

func (s backupState) fillServer(sb *Standby, b *Backup, o *AddStandbyMember) *Error {
	create := *o.Server
	create.Restore, create.Project, create.Server.ID, create.Server.Ports, create.Root = o.Restore, sb.Project, InstanceID(o.ID), nil, nil
	create.Restore.Instant = false
	if _, exists := s.t.instances.Get(create.Server.ID); exists {
		return idInUse()
	}
	if err := firstOf(s.t.checkNewRestore(o.Restore.ID), s.t.checkNoLeftovers(o.ID), s.t.checkNewSpec(&create.Spec),
		s.newMember(sb, BackupOfServer, o.ID, create.Server.Name, false)); err != nil {
		return err
	}
	granted := s.t.withLocalGrants(b, &Instance{})
	if s.t.allKnow(commandSet18) {
		create.Spec.Flavor.ExtraSpecs, create.Unprivileged = granted.Saved.Server.Spec.Flavor.ExtraSpecs, true
	}
	part, contents := *b, *granted.Saved
	part.Saved, contents.Volumes = &contents, nil
	for _, nv := range create.Server.Volumes {
		saved, ok := b.Saved.Volume(cmp.Or(nv.New, &Volume{}).ID)
		if !ok {
			return Errorf(Invalid, "A standby's volumes must have their saved IDs.")
		}
		if err := s.t.checkNoLeftovers(string(saved.ID)); err != nil {
			return err
		}
		contents.Volumes = append(contents.Volumes, *saved)
	}
	s.instance().forgetDeletedInstance(create.Server.ID)
	if _, err := s.restoreAsNewServer(&part, &create); err != nil {
		return err
	}
	if last := s.t.lastGiven(o.ID); last > 0 {
		made, _ := s.t.instances.Get(create.Server.ID)
		in := made.Clone()
		in.Epochs.Given = last
		s.instance().saveInstance(in)
	}
	for _, saved := range contents.Volumes {
		if err := s.newMember(sb, BackupOfVolume, string(saved.ID), saved.Name, false); err != nil {
			return err
		}
	}
	restoring, _ := s.t.backups.Get(b.ID)
	whole := *restoring
	whole.Saved = b.Saved
	s.saveBackup(&whole)
	return nil
}

func (s backupState) fillVolume(sb *Standby, b *Backup, o *AddStandbyMember) (err *Error) {
	id := VolumeID(o.ID)
	v, exists := s.t.volumes.Get(id)
	switch m, ok := s.t.standbyMember(BackupOfVolume, o.ID); {
	case exists && (!ok || m.Standby != sb.ID):
		return idInUse()
	case exists && (m.Update != nil || m.With != "" || s.t.isBeingFilled(m)):
		return Errorf(Stale, "The volume is being written.")
	case exists:
		s.detachMember(id)
		old, _ := s.t.volumes.Get(id)
		v = old.Clone()
		err = firstOf(s.t.checkOverwritable(v), s.growMember(v, b))
	default:
		asked := o.Volume.Clone()
		asked.ID, asked.Project, asked.Source = id, sb.Project, nil
		if err = firstOf(s.t.checkNoLeftovers(o.ID), s.newMember(sb, BackupOfVolume, o.ID, asked.Name, false)); err == nil {
			v, err = s.volume().makeVolume(asked)
		}
	}
	if err != nil {
		return err
	}
	r := &BackupRestore{ID: o.Restore.ID, Backup: b.ID}
	if server, ok := s.t.instances.Get(o.Beside); ok && server.Node != "" {
		r.Node, err = server.Node, firstOf(s.instance().serves(server.Node), s.volume().checkVolumeFits(v, server.Node))
	} else {
		r.Node, err = s.chooseRestoreNode(v, &RestoreVolumeBackup{})
	}
	if err = firstOf(err, s.t.checkNewRestore(r.ID), checkRestoredSize(b, id, v)); err != nil {
		return err
	}
	r.setSpace(SpaceIn(v.Backend(), v.SizeGiB))
	s.markRestored(r, v, RestoredVolume{Disk: o.ID, New: !exists})
	s.beginRestore(r, b)
	return nil
}

// detachMember takes a volume that is about to be overwritten from its servers, none of which runs.
func (s backupState) detachMember(id VolumeID) {
	v, _ := s.t.volumes.Get(id)
	for _, a := range v.Attachments {
		v = s.volume().unbindVolume(v, a.Instance)
		if old, ok := s.t.instances.Get(a.Instance); ok {
			in := old.Clone()
			in.Generation++
			s.instance().saveInstance(in)
		}
	}
	v, _ = s.t.volumes.Get(id)
	s.volume().keepOneCopy(v.Clone())
}

// endFill records the result of a restore for the members that it wrote.
func (s backupState) endFill(r *BackupRestore, failure string) {
	ids := []string{string(r.Server.ID)}
	for _, d := range r.Volumes {
		ids = append(ids, string(d.Volume))
	}
	for _, id := range ids {
		m, ok := s.t.standbyMembers.Get(id)
		if !ok {
			continue
		}
		if failure != "" {
			s.failMember(m.ID, r.Backup, "The copy failed: "+failure)
			continue
		}
		b, _ := s.t.backups.Get(r.Backup)
		s.changeMember(id, func(m *StandbyMember) { m.Node, m.Since = r.Node, s.t.meta.Index })
		s.equate(id, b.ID, b.Times, b.Saved, true)
	}
}

// equate records which backup a member's disks equal from now on.
func (s backupState) equate(id string, backup BackupID, times BackupTimes, saved *BackupContents, filled bool) {
	s.changeMember(id, func(m *StandbyMember) {
		m.Backup, m.Data, m.Lead, m.Saved = backup, times.Data, times.Lead, saved
		m.Filled, m.Original, m.Fault = filled, false, ""
		if filled && s.t.allKnow(commandSet18) { // A restore checks each chunk.
			m.Scrub.Ended, m.Scrub.Unreadable = s.t.meta.Time, false
		}
		if v, ok := saved.Volume(VolumeID(id)); ok {
			m.Name = clip(v.Name, maxName)
		} else {
			m.Name = clip(saved.Server.Spec.Name, maxName)
		}
	})
	var seen uint64 // The count outlasts a step back, and the loss of the backups that had it.
	if s.t.allKnow(commandSet18) {
		seen = saved.takeoversOf(id)
	}
	if _, ok := s.t.standbyMember(BackupOfVolume, id); ok {
		s.detachMember(VolumeID(id))
		if old, _ := s.t.volumes.Get(VolumeID(id)); seen > old.Takeovers {
			v := old.Clone()
			v.Takeovers = seen
			s.volume().saveVolume(v)
		}
		return
	}
	old, _ := s.t.instances.Get(InstanceID(id))
	in := old.Clone()
	in.Takeovers = max(in.Takeovers, seen)
	s.instance().endActions(in, resultSuccess, "")
	s.instance().dropReplica(in)
	in.Status, in.Mode.Guard = Status{VM: VMStopped, Power: PowerShutdown}, 0
	if s.t.allKnow(CommandSet20) { // It uses only its disks until its activation.
		in.Times.Launched = 0
	} else {
		in.Times.Launched = cmp.Or(in.Times.Launched, s.t.meta.Time)
	}
	s.instance().saveInstance(in)
}

func (s backupState) failMember(id string, backup BackupID, why string) {
	s.changeMember(id, func(m *StandbyMember) {
		if sb, ok := s.t.standbys.Get(m.Standby); ok && m.Fault == "" {
			s.announceStandby(sb, "standby.failed", true, m.Problem(why).String())
		}
		m.Fault, m.FailedAt, m.FailedBackup = eventText(why, maxBackupFault), s.t.meta.Time, backup
	})
}

func (s backupState) dropStandbyMember(o *DropStandbyMember) ([]string, *Error) {
	m, ok := s.t.standbyMembers.Get(o.ID)
	if !ok {
		return nil, missing("Standby member", clip(o.ID, maxName))
	}
	if o.Leaves != "" {
		return []string{m.ID}, s.dropForRefetch(m.ID, o.Leaves)
	}
	if m.With != "" || slices.ContainsFunc(m.Parts(), func(id string) bool { return id != m.ID }) && m.Update.Committed {
		return nil, Errorf(Stale, "It is being updated.")
	}
	return []string{m.ID}, s.discardMember(m)
}

func (s backupState) discardMember(m *StandbyMember) *Error {
	s.endUpdate(m.ID)
	s.forgetMember(m.ID)
	if old, ok := s.t.instances.Get(InstanceID(m.ID)); ok && m.Kind == BackupOfServer {
		in := old.Clone()
		if in.Mode.Restore == m.Standby {
			in.Mode.Restore = ""
		}
		if s.instance().saveInstance(in); m.Original {
			return nil
		}
		_, err := s.instance().deleteInstance(&DeleteInstance{ID: in.ID, Request: "req-" + m.Standby, User: in.User, Project: in.Project})
		if left, ok := s.t.instances.Get(in.ID); ok && err == nil && !s.t.awaitsDeletionOn(left.Node) {
			s.instance().bury(left)
		}
		return err
	}
	old, ok := s.t.volumes.Get(VolumeID(m.ID))
	if !ok || m.Kind != BackupOfVolume {
		return nil
	}
	if !m.Original && s.t.allKnow(CommandSet20) { // Its server has not run with it, so nothing waits for that.
		s.detachMember(old.ID)
		if old, _ = s.t.volumes.Get(old.ID); !old.Backend().ClusterWide() && !s.t.awaitsDeletionOn(old.File.Node) {
			s.volume().leaveOnDeadNode(old.Clone(), "Its host is confirmed dead.")
			old, _ = s.t.volumes.Get(old.ID)
		}
	}
	v := old.Clone()
	if v.Restore == m.Standby {
		v.Restore = ""
		v.proceed()
	}
	if !m.Original { // It may be attached to a server whose first copy was under way.
		for i := range v.Attachments {
			v.Attachments[i].DeleteOnTermination = true
		}
	}
	if s.volume().saveVolume(v); m.Original || len(v.Attachments) > 0 {
		return nil
	}
	_, err := s.volume().deleteVolume(&DeleteVolume{ID: v.ID, Force: true})
	return err
}
