package cluster

import (
	"iter"
	"slices"
	"strings"
)

// BackupUsage returns what a project uses of QuotaBackups and QuotaBackupGigabytes.
func (v *View) BackupUsage(p ProjectID) BackupTotal {
	total, _ := tablesOf(v).backupTotals.Get(key(backupsByProject, string(p)))
	return total
}

// BackupTotal adds up the backups of a target that have the given kind and status.
func (v *View) BackupTotal(target string, kind BackupKind, status BackupStatus) BackupTotal {
	total, _ := tablesOf(v).backupTotals.Get(key(backupsByTarget, target, string(kind), string(status)))
	return total
}

// DamagedBackups returns how many backups failed their last verification.
func (v *View) DamagedBackups() int64 {
	total, _ := tablesOf(v).backupTotals.Get(damagedBackups)
	return total.Backups
}

// Backup finds a backup by its ID.
func (v *View) Backup(id BackupID) (*Backup, bool) { return tablesOf(v).backups.Get(id) }

// BackupQuery selects backups. A field that is empty selects all. Every field but Status has an index.
type BackupQuery struct {
	Project  ProjectID
	Kind     BackupKind
	Source   string // the ID of a server or a volume
	Target   string // an ID
	Schedule string
	Parent   BackupID
	Status   BackupStatus
	After    *Backup // the last backup of the previous page

	// Inherited adds the backups of the servers whose place the one in Source has taken.
	Inherited bool
}

// Backups yields the backups that a query selects, newest first.
//
//go:noinline
func (v *View) Backups(q BackupQuery) iter.Seq[*Backup] { return tablesOf(v).findBackups(q) }

func (t *tables) findBackups(q BackupQuery) iter.Seq[*Backup] {
	prefix := key(backupsByProject, string(q.Project), string(q.Kind), "")
	switch in, isServer := t.instances.Get(InstanceID(q.Source)); {
	case q.Status == BackupDeleted:
		return t.findDeletedBackups(q)
	case q.Inherited && isServer && len(in.Predecessors) > 0:
		q.Source = ""
		return slices.Values(slices.DeleteFunc(t.backupHistory(in), func(b *Backup) bool {
			return !q.selects(b) || q.After != nil && b.age() <= q.After.age()
		}))
	case q.Parent != "":
		prefix = key(backupsByParent, string(q.Parent), "")
	case q.Source != "":
		prefix = key(backupsBySource, q.Source, "")
	case q.Schedule != "":
		prefix = key(backupsBySchedule, q.Schedule, "")
	case q.Target != "" && q.Project == "":
		prefix = key(backupsByTarget, q.Target, "")
	}
	from := prefix
	if q.After != nil {
		from += q.After.age() + sep
	}
	return func(yield func(*Backup) bool) {
		t.backupLists.Ascend(from, func(k string, id BackupID) bool {
			if !strings.HasPrefix(k, prefix) {
				return false
			}
			b, _ := t.backups.Get(id)
			return !q.selects(b) || yield(b)
		})
	}
}

func (q *BackupQuery) selects(b *Backup) bool {
	return (q.Project == "" || q.Project == b.Project) && (q.Kind == "" || q.Kind == b.Kind) &&
		(q.Source == "" || q.Source == b.Source.ID) && (q.Target == "" || q.Target == b.Target) &&
		(q.Schedule == "" || q.Schedule == b.Schedule) && (q.Status == "" || q.Status == b.Status)
}

// HasDependentBackups reports whether an incremental backup has the given one as its parent.
func (v *View) HasDependentBackups(id BackupID) bool { return tablesOf(v).hasDependentBackups(id) }

func (t *tables) hasDependentBackups(id BackupID) bool {
	for b := range t.findBackups(BackupQuery{Parent: id}) {
		if b.Status != BackupDeleting {
			return true
		}
	}
	return false
}

// BackupsOn yields the backups that a node has to take, or else the copies, oldest first.
func (v *View) BackupsOn(node NodeID, copies bool) iter.Seq[*Backup] {
	return resolved(&tablesOf(v).backupWork, &tablesOf(v).backups, key(workTake, string(node), takeKind(copies), ""))
}

// BackupsCreating yields all backups that have the status creating.
func (v *View) BackupsCreating() iter.Seq[*Backup] {
	return resolved(&tablesOf(v).backupWork, &tablesOf(v).backups, workTake+sep)
}

func (t *tables) creatingFrom(source string) iter.Seq[*Backup] {
	return resolved(&t.backupWork, &t.backups, key(workSource, source, ""))
}

// ShownVolumeStatus returns the status that the API shows: backing-up while a backup reads a volume
// that is otherwise available or in use. Unlike in Cinder, that status blocks no operation.
func (v *View) ShownVolumeStatus(vol *Volume) VolumeStatus {
	if (vol.Status == VolumeAvailable || vol.Status == VolumeInUse) && tablesOf(v).backingUp(vol.ID, "") {
		return VolumeBackingUp
	}
	return vol.Status
}

// ShownSnapshotStatus is like ShownVolumeStatus, for a snapshot.
func (v *View) ShownSnapshotStatus(n *VolumeSnapshot) SnapshotStatus {
	if n.Status == SnapshotAvailable && tablesOf(v).backingUp(n.Volume, n.ID) {
		return SnapshotBackingUp
	}
	return n.Status
}

func (t *tables) backingUp(volume VolumeID, snapshot SnapshotID) bool {
	if t.backupWork.Len() == 0 {
		return false
	}
	for b := range t.creatingFrom(string(volume)) {
		if b.Source.Snapshot == snapshot {
			return true
		}
	}
	return false
}
