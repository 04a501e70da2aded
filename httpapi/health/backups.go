package health

import (
	"cmp"
	"slices"

	"github.com/kilonova/kilonova/cluster"
)

// RecentDays is the age up to which a backup is recent. It suits a weekly schedule.
const RecentDays = 8

// IsOld reports whether data from some time is no longer recent.
func (j *Judge) IsOld(data cluster.Time) bool { return j.Now.Sub(data.Std()) > RecentDays*cluster.Day }

// addBackups counts backups that have the disk, of which the latest ancestor comes first. Without this cluster,
// only those of the source itself bring it back, and none that it has inherited from another server.
func (j *Judge) addBackups(d *Disk, source string, backups []*cluster.Backup, timeline cluster.Timeline) {
	if len(backups) == 0 {
		return
	}
	newest := backups[0]
	if newest.DataTime() >= d.LastBackup {
		d.LastBackup, d.backupHost = newest.DataTime(), j.hostOfTarget(newest.Target)
	}
	d.ownBackup = d.ownBackup || slices.ContainsFunc(backups, func(b *cluster.Backup) bool { return b.Source.ID == source })
	backups = slices.DeleteFunc(slices.Clone(backups), func(b *cluster.Backup) bool { return b.Source.ID != source || j.hostOfTarget(b.Target) != "" })
	if len(backups) > 0 {
		d.onTarget = max(d.onTarget, j.restorableUntil(backups[0], timeline))
	}
	if i := slices.IndexFunc(backups, func(b *cluster.Backup) bool { return j.isOffSite(b, newest) }); i >= 0 {
		d.OffSiteCopy = max(d.OffSiteCopy, backups[i].DataTime())
	}
}

// hostOfTarget returns the node whose data directory shares a disk with a target, or "". Such a target is lost
// with that node.
func (j *Judge) hostOfTarget(id string) cluster.NodeID {
	if t, ok := j.View.BackupTarget(id); ok && t.Health.DataDisk {
		return t.Collector
	}
	return ""
}

// isOffSite reports whether a backup would outlive the target of its original, or else that of the newest backup.
func (j *Judge) isOffSite(b, newest *cluster.Backup) bool {
	if !b.IsCopy() {
		return b.Target != newest.Target && !j.ShareDisk(b.Target, newest.Target)
	}
	first := "" // the default target
	if original, ok := j.View.Backup(b.Source.Original); ok {
		first = original.Target
	}
	return !j.ShareDisk(b.Target, first)
}

// ShareDisk reports whether two targets are different directories of one disk or one file server.
func (j *Judge) ShareDisk(target, other string) bool {
	a, hasA := j.View.BackupTarget(target)
	b, hasB := j.View.BackupTarget(other)
	return hasA && hasB && a.ID != b.ID && a.Health.Disk != "" && a.Health.Disk == b.Health.Disk
}

// hasVolume reports whether a server's backup has the data of one of its present volumes.
func (j *Judge) hasVolume(b *cluster.Backup, in *cluster.Instance, v *cluster.Volume) bool {
	_, saved := b.Saved.Volume(v.ID)
	_, wasOwnDisk := b.Disk(v.Replaces())
	return saved || wasOwnDisk || slices.ContainsFunc(b.Saved.Volumes, func(one cluster.SavedVolume) bool {
		replaced, ok := j.View.ReplacedVolume(in.ID, &one)
		return ok && replaced.ID == v.ID
	})
}

// History is how the last backups of a source have ended.
type History struct {
	Usable  *cluster.Backup // the last one that can be restored
	Failed  *cluster.Backup // a later one that did not complete
	Damaged *cluster.Backup // a later one, or the same on another target
	Running bool
}

// HistoryOf looks at the backups that a query selects, apart from foreign and abandoned ones.
func HistoryOf(view *cluster.View, q cluster.BackupQuery) (h History) {
	var damaged []*cluster.Backup
	var intactOn []string
	for b := range view.Backups(q) {
		if h.Usable != nil && b.Times.Created != h.Usable.Times.Created { // A copy has the time of its original.
			break
		}
		switch {
		case b.Status == cluster.BackupDeleting || view.ForeignBackup(b) || view.BackupAbandoned(b):
		case b.Status == cluster.BackupCreating:
			h.Running = true
		case b.Restorable():
			h.Usable, intactOn = cmp.Or(h.Usable, b), append(intactOn, b.Target)
		case b.Stored.Damaged:
			damaged = append(damaged, b)
		case h.Usable == nil && !b.IsCopy():
			h.Failed = cmp.Or(h.Failed, b)
		}
	}
	for _, b := range damaged {
		if copiedAgain := slices.Contains(intactOn, b.Target) && b.Times.Created == h.Usable.Times.Created; !copiedAgain {
			h.Damaged = cmp.Or(h.Damaged, b)
		}
	}
	return h
}

// schedulesOf returns the enabled schedules that save a server or a volume.
func (j *Judge) schedulesOf(project cluster.ProjectID, kind cluster.BackupKind, id string) []*cluster.BackupSchedule {
	if j.schedules == nil {
		j.schedules = map[cluster.ProjectID][]*cluster.BackupSchedule{}
		for s := range j.View.BackupSchedules() {
			if !s.Disabled && !s.Snapshots && s.Of.Target == "" {
				j.schedules[s.Project] = append(j.schedules[s.Project], s)
			}
		}
	}
	return slices.DeleteFunc(slices.Concat(j.schedules[""], j.schedules[project]), func(s *cluster.BackupSchedule) bool {
		return !j.View.Schedules(s, cluster.ScheduledBackup{Kind: kind, Source: id})
	})
}

func nextRun(schedules []*cluster.BackupSchedule) (next cluster.Time) {
	for _, s := range schedules {
		next = earlier(next, s.NextRun)
	}
	return next
}

// earlier returns the earlier of two times, where 0 means never.
func earlier(a, b cluster.Time) cluster.Time { return cmp.Or(min(a, b), a, b) }

// wasRefused reports whether a run with failures has left a source without a backup. A refusal leaves no record.
func wasRefused(h History, created cluster.Time, schedules []*cluster.BackupSchedule) bool {
	return !h.Running && slices.ContainsFunc(schedules, func(s *cluster.BackupSchedule) bool {
		run := s.Run
		return !run.Open && run.Failures > 0 && created < run.Began && (h.Usable == nil || h.Usable.Times.Created < run.Began)
	})
}
