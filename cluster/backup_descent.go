package cluster

import (
	"cmp"
	"slices"
	"time"
)

// This file chooses among backups and kept copies by their timelines, and says which backups a
// retention must leave.

// forkRetention is how long a retention keeps the last backup from before a fork.
const forkRetention = 7 * 24 * time.Hour

// standing is the place of a backup or a kept copy among those that could replace a disk.
type standing struct {
	descent descent
	forks   int           // of an ancestor: between it and the disk
	point   TimelinePoint // of an ancestor
	clock   Time
}

// compare puts the latest ancestor first, then what only the clock can order, and abandoned data last.
func (a standing) compare(b standing) int {
	if a.descent == ancestor && b.descent == ancestor {
		return cmp.Or(cmp.Compare(a.forks, b.forks), b.point.compare(a.point))
	}
	return cmp.Or(cmp.Compare(a.descent, b.descent), cmp.Compare(b.clock, a.clock))
}

// standingOf places the data of a disk. Data that has no recorded timeline can be shown to be
// abandoned, but never to be an ancestor.
func (t *tables) standingOf(d Disk, saved Timeline, recorded bool, clock Time) standing {
	s := standing{point: saved[0], clock: clock}
	switch s.descent, s.forks = t.timelineOf(d).descentOf(saved); {
	case !t.allKnow(commandSet18):
		s.descent = undecided
	case !recorded:
		s.descent = max(s.descent, undecided)
	}
	return s
}

// backupStanding places a backup of a server. It is abandoned if it would give any of the server's
// disks abandoned data. After the loss of the host, a restore leaves cluster-wide volumes alone.
func (t *tables) backupStanding(in *Instance, b *Backup, hostLost bool) standing {
	saved, data := b.Saved, b.DataTime()
	if saved.Server == nil {
		return standing{descent: undecided, clock: data}
	}
	s := t.standingOf(in, saved.serverTimeline(data), saved.hasTimelines(), data)
	judge := func(v *Volume, id VolumeID) {
		stays := hostLost && v.Backend().ClusterWide() && t.hasSurvived(v)
		if !stays && t.standingOf(v, saved.volumeTimeline(id, data), true, data).descent == abandoned {
			s.descent = abandoned
		}
	}
	for i := range saved.Volumes {
		if v, ok := t.replacedVolume(in.ID, &saved.Volumes[i]); ok {
			judge(v, saved.Volumes[i].ID)
		}
	}
	for v := range resolved(&t.volumesOf, &t.volumes, string(in.ID)+sep) {
		if _, wasOwnDisk := b.Disk(v.Replaces()); wasOwnDisk {
			judge(v, "")
		}
	}
	return s
}

// copyStanding places a kept copy of an instance's disks, like backupStanding.
func (t *tables) copyStanding(in *Instance, c *KeptCopy) standing {
	s := t.standingOf(in, t.keptData(in, c), c.Timelines != nil, c.Time)
	for v := range t.local(in.ID) {
		if _, has := c.Volume(v.ID); has && t.standingOf(v, t.keptData(v, c), true, c.Time).descent == abandoned {
			s.descent = abandoned
		}
	}
	return s
}

// keptData describes what a kept copy has of a disk.
func (t *tables) keptData(d Disk, c *KeptCopy) Timeline {
	id, _ := d.timeline()
	return c.Timelines[id].orFirst(t.clusterID(), id, c.Time)
}

// BackupsOfServer returns the backups from which a server can be restored in place, without those whose
// data it has abandoned. The latest ancestor of its disks comes first. They are its own, those of the
// servers whose place it took, and the one that it was created from. Those of another cluster count only if
// the server came from there.
func (v *View) BackupsOfServer(in *Instance) []*Backup {
	return tablesOf(v).backupsOfServer(in, tablesOf(v).hostIsLost(in))
}

func (t *tables) backupsOfServer(in *Instance, hostLost bool) []*Backup {
	all := t.restorableHistory(in)
	standings := make(map[*Backup]standing, len(all))
	for _, b := range all {
		standings[b] = t.backupStanding(in, b, hostLost)
	}
	all = slices.DeleteFunc(all, func(b *Backup) bool { return standings[b].descent == abandoned })
	slices.SortStableFunc(all, func(a, b *Backup) int { // An original comes before its copies.
		return cmp.Or(standings[a].compare(standings[b]), cmp.Compare(a.Source.Original, b.Source.Original))
	})
	return all
}

// BackupsOfVolume is like BackupsOfServer, for this cluster's backups of a volume alone.
func (v *View) BackupsOfVolume(vol *Volume) []*Backup {
	t := tablesOf(v)
	all := slices.DeleteFunc(collect(t.findBackups(BackupQuery{Source: string(vol.ID), Project: vol.Project})), func(b *Backup) bool {
		return !b.Restorable() || t.isForeign(b) || t.isAbandoned(b)
	})
	place := func(b *Backup) standing {
		return t.standingOf(vol, b.Saved.volumeTimeline(vol.ID, b.DataTime()), b.Saved.hasTimelines(), b.DataTime())
	}
	slices.SortStableFunc(all, func(a, b *Backup) int {
		return cmp.Or(place(a).compare(place(b)), cmp.Compare(a.Source.Original, b.Source.Original))
	})
	return all
}

// Restorable reports whether the backup is complete, and not known to be damaged.
func (b *Backup) Restorable() bool {
	return (b.Status == BackupAvailable || b.Status == BackupRestoring) && !b.Stored.Damaged && b.Saved != nil
}

// AbandonedBackup returns the last backup that BackupsOfServer leaves out because of its data, or nil.
func (v *View) AbandonedBackup(in *Instance) *Backup {
	return tablesOf(v).abandonedBackup(in, tablesOf(v).hostIsLost(in))
}

func (t *tables) abandonedBackup(in *Instance, hostLost bool) *Backup {
	for _, b := range t.restorableHistory(in) {
		if t.backupStanding(in, b, hostLost).descent == abandoned {
			return b
		}
	}
	return nil
}

// ChosenByClock reports whether no timeline shows that a server descends from a backup, so that
// BackupsOfServer has ordered it by its time.
func (v *View) ChosenByClock(in *Instance, b *Backup) bool {
	return b.Saved != nil && tablesOf(v).backupStanding(in, b, true).descent == undecided
}

// CopyChosenByClock is ChosenByClock for a kept copy.
func (v *View) CopyChosenByClock(in *Instance, c KeptCopy) bool {
	return tablesOf(v).copyStanding(in, &c).descent == undecided
}

func (t *tables) restorableHistory(in *Instance) []*Backup {
	return t.withoutForeign(in, slices.DeleteFunc(t.backupHistory(in), func(b *Backup) bool {
		return !b.Restorable() || b.Project != in.Project
	}))
}

// backupHistory returns all backups that count as a server's, in the order of findBackups.
func (t *tables) backupHistory(in *Instance) []*Backup {
	all := collect(t.findBackups(BackupQuery{Source: string(in.ID)}))
	for _, id := range in.Predecessors {
		all = slices.AppendSeq(all, t.findBackups(BackupQuery{Source: string(id), Project: in.Project}))
	}
	if b, ok := t.backups.Get(in.RestoredFrom); ok && b.Project == in.Project && !slices.Contains(all, b) {
		all = append(all, b)
	}
	if len(in.Predecessors) > 0 || in.RestoredFrom != "" {
		slices.SortFunc(all, func(a, b *Backup) int { return cmp.Compare(a.age(), b.age()) })
	}
	return all
}

// BackupAbandoned reports whether a backup has data that its server or volume has gone back on. The backups
// of a replaced server are judged by its successor.
func (v *View) BackupAbandoned(b *Backup) bool { return tablesOf(v).isAbandoned(b) }

func (t *tables) isAbandoned(b *Backup) bool {
	_, member := t.standbyMembers.Get(b.Source.ID)
	if b.Saved == nil || member {
		return false
	}
	if v, ok := t.volumes.Get(VolumeID(b.Source.ID)); ok && b.Kind == BackupOfVolume {
		saved := b.Saved.Volumes[0].Timeline.orFirst(b.Saved.Cluster, b.Source.ID, b.DataTime())
		return t.standingOf(v, saved, true, 0).descent == abandoned
	}
	in, ok := t.instances.Get(InstanceID(b.Source.ID))
	if !ok || t.hasSuccessor(in) {
		in, ok = t.successorOf(InstanceID(b.Source.ID))
	}
	return ok && in.Mode.TakenOver == "" && t.backupStanding(in, b, false).descent == abandoned
}

// AsLastSeen returns a stand-in for the deleted server of some backups, which BackupsOfServer can judge them by.
func (v *View) AsLastSeen(id InstanceID, project ProjectID) *Instance {
	t, in := tablesOf(v), &Instance{ID: id, Project: project}
	if deleted, ok := named(&t.deletedID, &t.deleted, id); ok {
		in.Timeline = deleted.Timeline
	} else if b := LatestOf(t.restorableHistory(in)).Server(string(id)); b != nil {
		in.Timeline = b.Saved.Server.Timeline
	}
	return in
}

// pinLastBackups exempts a server's newest backup on each target from retention.
func (s backupState) pinLastBackups(in *Instance) {
	seen := map[string]bool{}
	for _, old := range s.t.backupsOfServer(in, true) {
		if !seen[old.Target] {
			b := *old
			seen[b.Target], b.Protection.Pinned = true, true
			s.saveBackup(&b)
		}
	}
}

// mayPrune reports whether a retention may delete a backup. Its schedule must have a newer one, which
// has abandoned data only if this one has too. The latest backup of each disk stays while that disk exists, and
// the last one before a fork for forkRetention.
func (t *tables) mayPrune(b *Backup) bool {
	if b.Protection.Pinned || t.allKnow(commandSet19) && t.hasLatestData(b) {
		return false
	}
	var next *Backup
	superseded := t.isAbandoned(b)
	for newer := range t.findBackups(BackupQuery{Source: b.Source.ID, Schedule: b.Schedule, Status: BackupAvailable}) {
		if newer.age() >= b.age() {
			break
		}
		next, superseded = newer, superseded || !t.isAbandoned(newer)
	}
	if next == nil || !superseded {
		return false
	}
	if b.Saved == nil || next.Saved == nil {
		return true
	}
	before := b.Saved.timelines(b.DataTime())
	for id, after := range next.Saved.timelines(next.DataTime()) {
		if was, ok := before[id]; ok && was[0].ID != after[0].ID && t.meta.Time < after[0].Began.Add(forkRetention) {
			return false
		}
	}
	return true
}
