package cluster

import (
	"slices"
	"time"
)

// This file follows the update of a standby's member to another backup.
//
// The node first stages the chunks that differ in a file of its own, and touches no disk. Its report of that
// commits the update: the member is the new backup from then on. Only then does the node write the disks,
// which it can repeat from that file alone. A member is not activated in between.

// StandbyUpdate brings a server with its volumes, or one volume, to a backup.
type StandbyUpdate struct {
	Number  uint64          `json:"number"` // the log index at which it began
	Backup  BackupID        `json:"backup"`
	Data    Time            `json:"data"`
	Lead    time.Duration   `json:"lead,omitempty"`
	Saved   *BackupContents `json:"saved"`
	Stored  StoredBackup    `json:"stored"`
	Volumes []VolumeID      `json:"volumes,omitempty"`

	// Disks are a server's own disks with the sizes that they get. Flavor and Server are its settings afterwards.
	Disks  []BackupDisk   `json:"disks,omitempty"`
	Flavor *Flavor        `json:"flavor,omitempty"`
	Server RestoredServer `json:"server,omitzero"`

	Committed bool `json:"committed,omitempty"`
}

// UpdateStandbyMember begins an update. Volumes are the members in the backup that it includes.
type UpdateStandbyMember struct {
	ID      string     `json:"id"`
	Backup  BackupID   `json:"backup"`
	Volumes []VolumeID `json:"volumes,omitempty"`
}

// ReportStandbyUpdate is the report of an update's node. It is Stale if that update has ended.
type ReportStandbyUpdate struct {
	ID     string `json:"id"`
	Number uint64 `json:"number"`
	Node   NodeID `json:"node"`

	// Staged says that the staging file is durable. Firmware and FetchedBytes go with it.
	Staged       bool          `json:"staged,omitempty"`
	Firmware     FirmwareState `json:"firmware,omitzero"`
	FetchedBytes int64         `json:"fetched_bytes,omitempty"`

	Written bool `json:"written,omitempty"` // the disks are complete and durable

	// Error ends an update that is not committed. One that is continues, unless Lost says that its staging
	// file cannot be used. Damaged is as in ReportBackupRestore.
	Error   string `json:"error,omitempty"`
	Lost    bool   `json:"lost,omitempty"`
	Damaged bool   `json:"damaged,omitempty"`
}

// Kind implements Op.
func (*UpdateStandbyMember) Kind() Kind { return 986 }
func (*ReportStandbyUpdate) Kind() Kind { return 987 }

// Parts returns the IDs of the members that the member's update writes, or nil if it has none.
func (m *StandbyMember) Parts() (ids []string) {
	if m.Update == nil {
		return nil
	}
	if m.Kind == BackupOfServer {
		ids = append(ids, m.ID)
	}
	for _, id := range m.Update.Volumes {
		ids = append(ids, string(id))
	}
	return ids
}

// StandbyReaches reports whether a node can write the volume of a member in place.
func (v *View) StandbyReaches(node NodeID, id VolumeID) bool {
	return tablesOf(v).standbyReaches(node, id)
}

func (t *tables) standbyReaches(node NodeID, id VolumeID) bool {
	v, _ := lookup(&t.volumes, id)
	n, ok := t.nodes.Get(node)
	usable := ok && t.hasMemberFile(v) && v.Status == VolumeRestoring && v.File.Next.Node == ""
	return usable && (v.File.Node == node || v.Backend().ClusterWide() && n.ReachesBackend(v.Backend()))
}

func (s backupState) updateStandbyMember(o *UpdateStandbyMember) ([]string, *Error) {
	old, _ := lookup(&s.t.standbyMembers, o.ID)
	sb, err := s.t.standbyToChange(old.Standby)
	if err != nil {
		return nil, err
	}
	b, err := s.t.standbyBackup(sb, o.Backup)
	if err != nil {
		return nil, err
	}
	m, node := *old, s.t.standbyHost(old)
	u := &StandbyUpdate{Number: s.t.meta.Index, Backup: b.ID, Data: b.Times.Data, Lead: b.Times.Lead, Saved: b.Saved, Stored: b.Stored, Volumes: o.Volumes}
	if m.Update = u; m.Kind == BackupOfVolume {
		u.Volumes = []VolumeID{VolumeID(m.ID)}
	}
	for _, id := range m.Parts() {
		part, ok := s.t.standbyMembers.Get(id)
		if !ok || part.Standby != sb.ID || part.Update != nil || part.With != "" || s.t.isBeingFilled(part) {
			return nil, Errorf(Stale, "The standby was changed in the meantime.")
		}
	}
	if err := firstOf(s.instance().serves(node), s.planUpdate(&m, b, node)); err != nil {
		return nil, err
	}
	for _, id := range m.Parts() {
		s.changeMember(id, func(part *StandbyMember) {
			if part.Node != node { // Another node's index says nothing about what this one has written since.
				part.Node, part.Since = node, s.t.meta.Index
			}
			if id == m.ID {
				part.Update = u
			} else {
				part.With = m.ID
			}
		})
	}
	return []string{m.ID}, nil
}

// planUpdate completes a member's new update, and refuses one that does not fit. It changes no record.
func (s backupState) planUpdate(m *StandbyMember, b *Backup, node NodeID) (err *Error) {
	u := m.Update
	for i, id := range u.Volumes {
		_, saved := b.Saved.Volume(id)
		_, stored := b.Disk(string(id))
		if _, ok := s.t.standbyMember(BackupOfVolume, string(id)); !ok || !saved || !stored || slices.Contains(u.Volumes[:i], id) {
			return invalidBackup("Backup %s has no data of volume %.64s.", b.ID, id)
		} else if !s.t.standbyReaches(node, id) {
			return Errorf(Stale, "Volume %s is not on the node of its server.", id)
		}
	}
	if m.Kind == BackupOfServer {
		in, _ := s.t.instances.Get(InstanceID(m.ID))
		if b.Saved.Server == nil || b.Saved.Server.ID != in.ID {
			return invalidBackup("Backup %s is not one of server %s.", b.ID, in.ID)
		}
		b, after := s.t.withLocalGrants(b, in), in.Clone()
		after.Spec = b.Saved.Server.Spec
		if !in.Spec.Boot.Volume && after.Spec.rootGiB(&after.Spec.Flavor) < in.Spec.rootGiB(&in.Spec.Flavor) {
			after.Spec.Flavor = in.Spec.Flavor // A disk does not shrink.
		}
		if u.Server, err = s.t.planRestoredServer(b, in.ID, &after.Spec, in.Images, s.t.imageUser(b)); err != nil {
			return err
		}
		if base := slices.IndexFunc(in.Images, isBootDisk); base >= 0 && !u.Server.Boot.Volume { // The root disk stays on it.
			u.Server.Images = append(u.Server.Images, in.Images[base])
		}
		u.Flavor, u.Disks = &after.Spec.Flavor, (&BackupRestore{Server: u.Server}).RestoredDisks(after, b)
	}
	_ = s.atomically(func() *Error { // The refusal undoes the trial.
		err = s.resizeMembers(m)
		return Errorf(Stale, "This was a trial.")
	})
	return err
}

// resizeMembers gives the parts of an update the sizes and settings of its backup. It may refuse halfway.
func (s backupState) resizeMembers(m *StandbyMember) *Error {
	u := m.Update
	for _, id := range u.Volumes {
		old, _ := s.t.volumes.Get(id)
		v := old.Clone()
		if err := s.growMember(v, &Backup{Stored: u.Stored}); err != nil {
			return err
		}
		v.File.SizeGiB = v.SizeGiB // The update grows the file.
		s.volume().saveVolume(v)
	}
	if m.Kind != BackupOfServer {
		return nil
	}
	old, _ := s.t.instances.Get(InstanceID(m.ID))
	in := old.Clone()
	in.Spec = u.Saved.Server.Spec
	in.Spec.Flavor, in.Spec.Scheduling, in.Spec.Reservation = *u.Flavor, old.Spec.Scheduling, old.Spec.Reservation
	u.Server.applyTo(in)
	if err := firstOf(checkName("The instance's name", in.Spec.Name), checkSpec(&in.Spec), s.t.checkNewSpec(&in.Spec)); err != nil {
		return err
	}
	if more := in.Resources().most(old.Resources()).Sub(old.Resources()); more != (Resources{}) {
		if err := s.instance().fits(in.Node, more); err != nil {
			return err
		}
	}
	if m.Original { // What its node has of the domain and of the firmware's state is out of date.
		in.Epochs.Disk = in.DiskEpoch()
		in.Epoch = in.newEpoch()
		in.Epochs.Firmware, in.Mode.Guard = in.Epoch, 0
	}
	s.instance().saveInstance(in)
	return nil
}

// growMember makes a volume's record as large as its disk in a backup.
func (s backupState) growMember(v *Volume, b *Backup) *Error {
	d, _ := b.Disk(string(v.ID))
	size := giBFor(d.Bytes)
	if size <= v.SizeGiB {
		return nil
	}
	err := s.volume().checkExtension(v, size)
	if n, ok := s.t.nodes.Get(v.File.Node); ok {
		err = firstOf(err, s.t.checkPoolSpace(v.Backend(), n, size-v.SizeGiB))
	}
	v.SizeGiB = size
	return err
}

func (s backupState) reportStandbyUpdate(o *ReportStandbyUpdate) ([]string, *Error) {
	m, ok := s.t.standbyMembers.Get(o.ID)
	if !ok || m.Update == nil || m.Update.Number != o.Number || m.Node != o.Node {
		return nil, Errorf(Stale, "The update of %.64s has ended.", o.ID)
	}
	switch u := m.Update; {
	case o.Error != "":
		s.failMember(m.ID, u.Backup, "The update failed: "+o.Error)
		s.requestVerification(u.Backup, o.Damaged)
		if !u.Committed || o.Lost {
			s.abandonUpdate(m)
		}
	case o.Staged && !u.Committed:
		if err := s.atomically(func() *Error { return s.commitUpdate(m, o) }); err != nil {
			s.failMember(m.ID, u.Backup, "The update failed: "+err.Message)
			s.endUpdate(m.ID)
		}
	case o.Written && u.Committed:
		s.changeMember(m.ID, func(m *StandbyMember) { m.Fault = "" })
		s.endUpdate(m.ID)
	}
	return []string{m.ID}, nil
}

func (s backupState) commitUpdate(m *StandbyMember, o *ReportStandbyUpdate) *Error {
	u := *m.Update
	if s.t.standbyHost(m) == "" || slices.ContainsFunc(u.Volumes, func(id VolumeID) bool { return !s.t.standbyReaches(m.Node, id) }) {
		return Errorf(Conflict, "a disk was lost")
	}
	if err := firstOf(checkRestoredFirmware(&o.Firmware), s.resizeMembers(m)); err != nil {
		return err
	}
	for _, id := range m.Parts() {
		s.equate(id, u.Backup, BackupTimes{Data: u.Data, Lead: u.Lead}, u.Saved, false)
	}
	if in, ok := s.t.instances.Get(InstanceID(m.ID)); ok && m.Kind == BackupOfServer {
		if s.instance().dropFirmware(in.ID); in.HasFirmwareState() {
			s.instance().putFirmware(&firmwareRecord{Instance: in.ID, State: o.Firmware})
		}
	}
	u.Committed = true
	s.changeMember(m.ID, func(m *StandbyMember) { m.Update, m.FetchedBytes = &u, max(0, o.FetchedBytes) })
	return nil
}

func (s backupState) endUpdate(id string) {
	m, _ := lookup(&s.t.standbyMembers, id)
	for _, part := range m.Parts() {
		s.changeMember(part, func(part *StandbyMember) { part.Update, part.With = nil, "" })
	}
}

// abandonUpdate ends an update that will not be written. After its commit, the disks equal no backup.
func (s backupState) abandonUpdate(m *StandbyMember) {
	for _, id := range m.Parts() {
		if m.Update.Committed {
			s.changeMember(id, func(part *StandbyMember) { part.Backup, part.Data, part.Since = "", 0, s.t.meta.Index })
		}
	}
	s.endUpdate(m.ID)
}

// removeStandbysFrom forgets what a node that is being removed knows of members.
func (s backupState) removeStandbysFrom(node NodeID) {
	for _, m := range chosen(&s.t.standbyMembers, func(m *StandbyMember) bool { return m.Node == node }) {
		if m.Update != nil {
			s.abandonUpdate(m)
		}
		s.changeMember(m.ID, func(m *StandbyMember) { m.Node = "" })
	}
}
