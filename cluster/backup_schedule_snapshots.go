package cluster

import (
	"fmt"
	"slices"
)

// This file has what differs for a schedule that takes snapshots of servers instead of backups. Its
// runs, retries and retention are those of every BackupSchedule.

// maxSnapshotsKept limits the sum of the rules of a snapshot schedule. It leaves a server some of its
// maxServerSnapshots for manual snapshots.
const maxSnapshotsKept = 48

// Total returns the most backups of one source that the retention keeps, or 0 if it keeps all.
func (r BackupRetention) Total() int {
	return r.Last + r.Hourly + r.Daily + r.Weekly + r.Monthly + r.Yearly
}

// noun is what messages call the things that the schedule creates.
func (b *BackupSchedule) noun() string {
	if b.Snapshots {
		return "snapshot"
	}
	return "backup"
}

// checkSnapshotSchedule accepts every schedule of backups. old is empty for a new schedule.
func (t *tables) checkSnapshotSchedule(b, old *BackupSchedule) *Error {
	switch kept := b.Keep.Total(); {
	case old.ID != "" && b.Snapshots != old.Snapshots:
		return Errorf(Invalid, "A schedule cannot change between backups and snapshots.")
	case !b.Snapshots:
		return nil
	case b.Of.Cluster || b.Of.Target != "":
		return Errorf(Invalid, "A snapshot schedule needs a server, a tag, a project or all projects.")
	case b.Target != "" || b.Options != nil:
		return Errorf(Invalid, "A snapshot schedule has no target, protection, restore tests or excluded disks.")
	case kept < 1 || kept > maxSnapshotsKept:
		return Errorf(Invalid, "A snapshot schedule needs a retention whose rules keep 1 to %d snapshots in all.", maxSnapshotsKept)
	}
	return t.checkUpgraded(commandSet17, "Snapshot schedules")
}

// requestScheduledSnapshot takes one snapshot of a run, in place of the schedule's failed ones. It
// passes over a shelved server, whose disks do not change. The caller stores b.
func (s backupState) requestScheduledSnapshot(b *BackupSchedule, next ScheduledBackup, name string) {
	in, _ := s.t.instances.Get(InstanceID(next.Source))
	if in.Mode.away() || in.Status.VM == VMShelved {
		return
	}
	for _, earlier := range collect(s.t.snapshotsOfServer(in.ID)) {
		switch {
		case earlier.Schedule != b.ID:
		case earlier.Status == ServerSnapshotError:
			s.endServerSnapshot(earlier, ServerSnapshotDeleted, "")
		case earlier.Created >= b.Run.Began && b.Run.Retries > 0, earlier.Name == name:
			return // The run has taken it already.
		case earlier.Status == ServerSnapshotCreating:
			s.announceSchedule(b, "backup_schedule.skipped", false, "The previous snapshot of server "+in.Spec.Name+" is still under way.", in.ID)
			return
		}
	}
	if _, err := s.createServerSnapshot(&CreateServerSnapshot{ID: string(next.ID), Server: in.ID, Name: name}); err != nil {
		s.failScheduledBackup(b, fmt.Sprintf("The snapshot of server %s was refused. %s", in.Spec.Name, err.Message))
		return
	}
	created, _ := s.t.serverSnapshots.Get(string(next.ID))
	n := created.clone()
	n.Schedule = b.ID
	s.saveServerSnapshot(n)
}

// endScheduledSnapshot tells its schedule, if it has one, that a snapshot is complete or has a fault.
func (s backupState) endScheduledSnapshot(n *ServerSnapshot, fault string) {
	old, ok := s.t.backupSchedules.Get(n.Schedule)
	if !ok {
		return
	}
	b := *old
	if in, _ := lookup(&s.t.instances, n.Server); fault != "" {
		s.failScheduledBackup(&b, "Server "+in.Spec.Name+": "+fault)
	} else {
		b.Unpruned++
	}
	s.putBackupSchedule(&b)
}

// pruneScheduledSnapshot deletes an expired snapshot, unless its server has no newer one from the
// schedule. A member's schedule deletes nothing of a server that an administrator has locked.
func (s backupState) pruneScheduledSnapshot(b *BackupSchedule, id string) {
	n, ok := s.t.serverSnapshots.Get(id)
	if !ok || n.Schedule != b.ID {
		return
	}
	if in, _ := lookup(&s.t.instances, n.Server); in.Spec.Locked == "admin" && !b.Managed {
		return
	}
	if slices.ContainsFunc(collect(s.t.snapshotsOfServer(n.Server)), func(other *ServerSnapshot) bool {
		return other.Schedule == b.ID && other.Status == ServerSnapshotAvailable && other.Created > n.Created
	}) {
		_, _ = s.deleteServerSnapshot(&DeleteServerSnapshot{ID: id}) // The next pass tries a refused one again.
	}
}
