package cluster

import (
	"slices"
	"strings"
)

// This file keeps the backups of other clusters from being taken for this cluster's own. Sites that read each
// other's targets know all IDs, so an equal ID shows no equal origin.

// ForeignBackup reports whether another cluster has made a backup, other than one that this cluster was
// restored from. A backup on a read-only target is never this cluster's, whatever it claims.
func (v *View) ForeignBackup(b *Backup) bool { return tablesOf(v).isForeign(b) }

func (t *tables) isForeign(b *Backup) bool {
	if b.Saved == nil {
		return false
	}
	target, _ := lookup(&t.backupTargets, b.Target)
	if r := t.meta.Restored; r != nil && (b.Saved.Cluster == r.From || !target.ReadOnly && t.inherited(b)) {
		return false
	}
	return target.ReadOnly || b.Saved.Cluster != t.clusterID()
}

// withoutForeign removes from a server's backups those of other clusters, unless the server came from there.
// Its timeline then has an ancestor to which this cluster has not written.
func (t *tables) withoutForeign(in *Instance, all []*Backup) []*Backup {
	if !t.allKnow(commandSet18) || in.IsStandby() || !slices.ContainsFunc(all, t.isForeign) {
		return all
	}
	own := map[string]bool{} // the timelines of this cluster's backups
	for _, b := range all {
		if !t.isForeign(b) && b.Saved.Server != nil {
			own[b.Saved.serverTimeline(0)[0].ID] = true
		}
	}
	if _, exists := t.instances.Get(in.ID); !exists && len(own) == 0 { // There is nothing that they could displace.
		return all
	}
	timeline := t.timelineOf(in)
	return slices.DeleteFunc(all, func(b *Backup) bool {
		switch {
		case !t.isForeign(b) || b.ID == in.RestoredFrom:
			return false
		case b.Saved.Server == nil:
			return true
		}
		id := b.Saved.serverTimeline(0)[0].ID
		return timeline.index(id) <= 0 || own[id] || strings.HasPrefix(id, t.clusterID()+"/")
	})
}

// dropOwnReferences removes what ties a foreign backup to this cluster's schedules and backups. It would otherwise
// count in their retention, or pass for a copy.
func (t *tables) dropOwnReferences(b *Backup) {
	if !t.allKnow(commandSet18) || !t.isForeign(b) {
		return
	}
	isOwn := func(id BackupID) bool {
		other, ok := t.backups.Get(id)
		return ok && !t.isForeign(other)
	}
	if _, ok := t.backupSchedules.Get(b.Schedule); ok {
		b.Schedule = ""
	}
	if isOwn(b.Cinder.Parent) {
		b.Cinder.Parent = ""
	}
	if isOwn(b.Source.Original) {
		b.Source.Original, b.Source.Series = "", ""
	}
}
