package cluster

import "slices"

// BackupOrphaned reports whether the server or the volume of a complete backup has been deleted. One in the
// recycle bin has not, nor has one that lives on in a successor, in a standby or at another site.
func (v *View) BackupOrphaned(b *Backup) bool { return tablesOf(v).isOrphaned(b) }

func (t *tables) isOrphaned(b *Backup) bool {
	id := b.Source.ID
	_, server := t.instances.Get(InstanceID(id))
	_, volume := t.volumes.Get(VolumeID(id))
	_, standby := t.standbyMembers.Get(id)
	if server || volume || standby || b.Kind == BackupOfCluster || b.Saved == nil || !t.allKnow(CommandSet20) {
		return false
	}
	for range prefixed(&t.successors, id+sep) {
		return false
	}
	all := slices.DeleteFunc(collect(t.findBackups(BackupQuery{Source: id})), func(b *Backup) bool { return b.Saved == nil })
	// A restored state has another ID, and lacks the servers that were created after its backup.
	elsewhere := func(b *Backup) bool { return t.isForeign(b) || b.Saved.Cluster != t.clusterID() }
	if !slices.ContainsFunc(all, elsewhere) {
		return true
	}
	last := LatestOf(all).Last() // Only the cluster that had the source last knows whether it is deleted.
	return last != nil && !elsewhere(last)
}

// mayExpireOrphan reports whether a schedule may delete an orphaned backup although no newer one supersedes it.
func (t *tables) mayExpireOrphan(s *BackupSchedule, b *Backup) bool {
	return s.Settings().ExpireOrphaned != 0 && !b.Protection.Pinned && !t.hasLatestData(b)
}

// recordRun adds the run that has just begun to RecentRuns.
func (b *BackupSchedule) recordRun() {
	runs := slices.Concat(b.RecentRuns, []Time{b.Run.Began})
	b.RecentRuns = append([]Time(nil), runs[max(0, len(runs)-b.Keep.Last):]...)
}

// RunsAfter counts the schedule's runs that began after a time, up to Keep.Last.
func (b *BackupSchedule) RunsAfter(t Time) int {
	i, _ := slices.BinarySearch(b.RecentRuns, t+1)
	return len(b.RecentRuns) - i
}
