package cluster

import (
	"fmt"
	"slices"
)

// transferBackups moves the snapshots, the backups and the own schedules of a server to another project.
// The data of a backup keeps the keys of the project that took it; see StoredBackup.Project.
func (s backupState) transferBackups(x *transfer) *Error {
	for _, old := range collect(s.t.snapshotsOfServer(x.server.ID)) {
		if old.Status == ServerSnapshotCreating || s.t.isRestored(BackupID(old.ID)) {
			return x.refuse("its snapshot %s is being created or read.", old.Name)
		}
		n := old.clone()
		n.Project = x.to.ID
		if b, ok := s.t.backupSchedules.Get(n.Schedule); ok && b.Project == x.from.ID && b.Of.Server != x.server.ID {
			n.Schedule = "" // The former project's retention must not delete it.
		}
		s.saveServerSnapshot(n)
	}
	if err := s.transferSchedules(x); err != nil {
		return err
	}
	sources := []string{string(x.server.ID)}
	for v := range resolved(&s.t.volumesOf, &s.t.volumes, string(x.server.ID)+sep) {
		sources = append(sources, string(v.ID))
	}
	for _, source := range sources {
		q := BackupQuery{Project: x.from.ID, Source: source}
		for _, b := range collect(s.t.findBackups(q)) {
			if b.Status == BackupCreating || b.Status == BackupRestoring || s.t.isRestored(b.ID) {
				return x.refuse("one of its backups is being created or restored. Try again when that has ended.")
			}
			s.saveBackup(s.t.backupFor(x, b))
		}
		for _, b := range chosen(&s.t.deletedBackups, q.selects) {
			s.putDeletedBackup(s.t.backupFor(x, b))
		}
	}
	return nil
}

// backupFor returns a backup as it will be in the new project. If its schedule stays behind, the backup
// names one that does not exist, so that the former project's retention cannot delete it.
func (t *tables) backupFor(x *transfer, old *Backup) *Backup {
	b := *old
	b.Project = x.to.ID
	if schedule, ok := t.backupSchedules.Get(b.Schedule); ok && schedule.Project == x.from.ID {
		b.Schedule = derivedUUID(b.Schedule, "transferred")
	}
	return &b
}

func (s backupState) transferSchedules(x *transfer) *Error {
	for _, old := range collect(s.t.backupSchedulesOf(x.from.ID)) {
		if old.Of.Server != x.server.ID {
			continue
		}
		b := *old
		b.Project, b.Revision = x.to.ID, s.t.meta.Index
		if _, taken := s.t.scheduleNames.Get(b.nameKey()); taken {
			return x.refuse("the project has a backup schedule named %s too. Rename one of them first.", b.Name)
		}
		if len(collect(s.t.backupSchedulesOf(b.Project))) >= maxBackupSchedules {
			return x.refuse("the project has %d backup schedules, which is the limit.", maxBackupSchedules)
		}
		s.putBackupSchedule(&b)
	}
	return nil
}

func (t *tables) scheduleTransferNotes(x *transfer) (notes []string) {
	for b := range t.backupSchedulesOf(x.from.ID) {
		if b.Of.Project || b.Of.Tag != "" && slices.Contains(x.server.Spec.Tags, b.Of.Tag) {
			notes = append(notes, fmt.Sprintf("The %s schedule %s of project %s no longer saves it, and no longer deletes its old %[1]ss.",
				b.noun(), b.Name, x.from.Name))
		}
	}
	return notes
}

// transferDescriptions changes what the snapshots and backups of a moved server say about it, as the
// move has changed the server. in is the server with its new ports.
func (s backupState) transferDescriptions(x *transfer, in *Instance) {
	for _, old := range collect(s.t.snapshotsOfServer(in.ID)) {
		n := old.clone()
		n.Saved = s.t.contentsFor(x, in, old.Saved)
		s.saveServerSnapshot(n)
	}
	q := BackupQuery{Project: x.to.ID, Source: string(in.ID)}
	changed := func(old *Backup) *Backup {
		b := *old
		b.Saved = s.t.contentsFor(x, in, old.Saved)
		return &b
	}
	for _, b := range collect(s.t.findBackups(q)) {
		s.saveBackup(changed(b))
	}
	for _, b := range chosen(&s.t.deletedBackups, q.selects) {
		s.putDeletedBackup(changed(b))
	}
}

// contentsFor returns a description without the former owner's data. A NIC on a network that the new
// project cannot use is described as it is now.
func (t *tables) contentsFor(x *transfer, in *Instance, old *BackupContents) *BackupContents {
	if old == nil || old.Server == nil {
		return old
	}
	c, server := *old, *old.Server
	c.Server, server.Spec, server.Ports = &server, server.Spec.ForNewOwner(), slices.Clone(server.Ports)
	for i, was := range server.Ports {
		if n, ok := t.networks.Get(NetworkID(was.Network.ID)); ok && t.mayUseNetwork(x.to.ID, n) {
			continue
		}
		if now, ok := t.describeNIC(in, was.MAC); ok {
			server.Ports[i] = now
		}
	}
	return &c
}

// DescribeNIC describes a server's present port with a MAC address, which a NIC keeps on another network.
func (v *View) DescribeNIC(in *Instance, mac string) (SavedPort, bool) {
	return tablesOf(v).describeNIC(in, mac)
}

func (t *tables) describeNIC(in *Instance, mac string) (SavedPort, bool) {
	for _, id := range in.Ports {
		if p, ok := t.ports.Get(id); ok && p.MAC == mac {
			return t.describeSavedPort(p), true
		}
	}
	return SavedPort{}, false
}
