package health

import (
	"cmp"
	"slices"

	"github.com/kilonova/kilonova/cluster"
)

// Outcome says what would become of some data.
type Outcome string

// The outcomes, the best first.
const (
	FailsOver Outcome = "failover" // the server restarts by itself, with all data
	Intact    Outcome = "intact"   // all data survives, and a server waits for its evacuation
	Restore   Outcome = "restore"  // it returns from a backup or an outdated copy
	Partial   Outcome = "partial"  // some of a server's disks are lost
	Lost      Outcome = "lost"

	Unknown Outcome = "unknown" // only of a zone: all data survives if its shared storage does
)

// Loss is what a failure would cost.
type Loss struct {
	Outcome Outcome
	Since   cluster.Time // what returns has every write from before this; 0 if it has all, or nothing returns
}

// with returns the loss of two disks together.
func (a Loss) with(b Loss) Loss {
	sum := Loss{Outcome: a.Outcome, Since: cmp.Or(min(a.Since, b.Since), a.Since, b.Since)}
	switch gone := func(o Outcome) bool { return o == Lost || o == Partial }; {
	case a.Outcome == b.Outcome:
	case gone(a.Outcome) || gone(b.Outcome):
		sum.Outcome = Partial
	default:
		sum.Outcome = Restore
	}
	return sum
}

// Disk is the health of one volume, or of a server's own disks, which are always saved and copied together.
type Disk struct {
	Volume     *cluster.Volume // nil for a server's own disks
	Copy       cluster.DiskCopy
	Disposable bool

	// These are 0 if there is none. The off-site copy is the newest backup on a second target.
	LastBackup, OffSiteCopy, NextBackup cluster.Time

	HostLoss Loss

	ownBackup  bool           // one of its backups is not inherited from another server
	onTarget   cluster.Time   // see restorableUntil
	backupHost cluster.NodeID // that LastBackup is lost with; see hostOfTarget
}

// ClusterLoss returns what it costs to bring the disk back from its backups alone.
func (d *Disk) ClusterLoss() Loss { return restoreOf(d.onTarget) }

func restoreOf(data cluster.Time) Loss {
	if data == 0 {
		return Loss{Outcome: Lost}
	}
	return Loss{Restore, data}
}

// restorableUntil returns the time until which a restore without this cluster's state has the data of a disk's
// newest backup. The target alone does not know that a disk has returned to a branch which it had abandoned, so
// it may offer the other branch, which has only what both share.
func (j *Judge) restorableUntil(newest *cluster.Backup, disk cluster.Timeline) cluster.Time {
	if len(disk) < 2 {
		return newest.DataTime()
	}
	all := slices.Collect(j.View.Backups(cluster.BackupQuery{Source: newest.Source.ID, Target: newest.Target, Status: cluster.BackupAvailable}))
	chosen := cluster.LatestOf(all).Last()
	if chosen == nil || !j.View.BackupAbandoned(chosen) {
		return newest.DataTime()
	}
	for _, p := range timelineOf(chosen) {
		for _, q := range timelineOf(newest) {
			if p.ID == q.ID {
				return min(p.Time, q.Time, newest.DataTime())
			}
		}
	}
	return 0
}

func timelineOf(b *cluster.Backup) cluster.Timeline {
	if b.Saved.Server != nil {
		return b.Saved.Server.Timeline
	}
	return b.Saved.Volumes[0].Timeline
}

// disksOf lists those disks of a server that have data worth saving. There is always one that is not disposable.
func (j *Judge) disksOf(in *cluster.Instance, way *serverReturn, backups []*cluster.Backup, schedules []*cluster.BackupSchedule) (all []Disk) {
	for v, a := range j.View.VolumesOf(in.ID) {
		empty := j.View.Primary(v).Condition == cluster.CopyIncomplete && v.Restore == ""
		if empty || a.Replaces == cluster.SwapDiskID {
			continue
		}
		d := j.volumeDisk(v, in.ID, slices.DeleteFunc(slices.Clone(backups), func(b *cluster.Backup) bool { return !j.hasVolume(b, in, v) }))
		d.Disposable = d.Disposable && !a.Boot
		d.NextBackup = earlier(d.NextBackup, nextRun(slices.DeleteFunc(slices.Clone(schedules), func(s *cluster.BackupSchedule) bool {
			return !a.Boot && slices.Contains(s.Settings().Exclude, string(v.ID))
		})))
		all = append(all, d)
	}
	if !in.Spec.Boot.Volume || in.Spec.HasOwnEphemeral() || !slices.ContainsFunc(all, func(d Disk) bool { return !d.Disposable }) {
		own := Disk{Copy: j.ownCopy(in), NextBackup: nextRun(schedules)}
		j.addBackups(&own, string(in.ID), backups, in.Timeline)
		all = slices.Insert(all, 0, own)
	}
	for i := range all {
		all[i].HostLoss = j.lossOf(&all[i], way)
	}
	return all
}

func (j *Judge) ownCopy(in *cluster.Instance) cluster.DiskCopy {
	c := j.View.Primary(in)
	switch {
	case in.Node == "" && in.Status.VM == cluster.VMError && j.View.HostIsLost(in):
		return cluster.DiskCopy{Role: cluster.CopyInUse, Condition: cluster.CopyLost}
	case c.Volume != "":
		return cluster.DiskCopy{Role: cluster.CopyInUse, Node: c.Node, Condition: cluster.CopyGood}
	}
	return c
}

// volumeDisk describes a volume by its own backups, and by those of its server that have it.
func (j *Judge) volumeDisk(v *cluster.Volume, server cluster.InstanceID, ofServer []*cluster.Backup) Disk {
	d := Disk{Volume: v, Copy: j.View.Primary(v), NextBackup: nextRun(j.schedulesOf(v.Project, cluster.BackupOfVolume, string(v.ID)))}
	d.Disposable, _ = cluster.ParseBool(v.Metadata[cluster.KeyDisposable])
	j.addBackups(&d, string(server), ofServer, v.Timeline)
	j.addBackups(&d, string(v.ID), j.View.BackupsOfVolume(v), v.Timeline)
	return d
}

// serverReturn is what the disks of a server share when its host is lost.
type serverReturn struct {
	server  *cluster.Instance
	plan    cluster.ServerReturn
	replica cluster.DiskCopy
}

// usableReplica returns the replica from which a server would continue. It is zero if there is none.
func (j *Judge) usableReplica(in *cluster.Instance) cluster.DiskCopy {
	if in.CurrentReplica() == nil {
		return cluster.DiskCopy{}
	}
	for _, c := range j.View.Copies(in) {
		isReplica := c.Role == cluster.CopyReplica || c.Role == cluster.CopyThird
		if isReplica && c.Condition != cluster.CopyIncomplete && !j.isDown(c.Node) {
			return c
		}
	}
	return cluster.DiskCopy{}
}

// lossOf says what a disk would lose with its host. way is nil for a detached volume.
func (j *Judge) lossOf(d *Disk, way *serverReturn) Loss {
	v := d.Volume
	shared := v != nil && v.Backend().ClusterWide()
	switch {
	case way != nil && way.server.RunsFromBackup(): // Its writes are on its host, whatever its pools.
	case shared && !d.Copy.Wrong():
		return Loss{Outcome: Intact}
	case v != nil && (way == nil || v.Shelved()):
		if slices.ContainsFunc(j.View.Copies(v), func(c cluster.DiskCopy) bool {
			return c.Role == cluster.CopyReplica && c.Condition == cluster.CopyGood && !j.isDown(c.Node)
		}) {
			return Loss{Outcome: Intact}
		}
	case v == nil && way.server.Mode.Shelved != "": // An image has its data.
		return Loss{Outcome: Intact}
	case !shared && way.replica.Condition == cluster.CopyGood && (way.plan.Way == cluster.ReturnFromReplica || j.View.Stays(way.server) == ""):
		return Loss{Outcome: Intact}
	case j.planRestores(way, v) && (way.plan.Way != cluster.ReturnFromBackup || !d.losesBackupWithHost()):
		return Loss{Restore, way.plan.Data}
	}
	if d.losesBackupWithHost() {
		return d.ClusterLoss()
	}
	return restoreOf(d.LastBackup)
}

func (d *Disk) losesBackupWithHost() bool { return d.backupHost != "" && d.backupHost == d.Copy.Node }

// planRestores reports whether the replacement of a server's host would bring back older data of a disk.
func (j *Judge) planRestores(way *serverReturn, v *cluster.Volume) bool {
	if v != nil && (slices.Contains(way.plan.Kept, v.ID) || slices.Contains(way.plan.Detached, v.ID)) {
		return false
	}
	if way.plan.Way == cluster.ReturnFromCopy {
		c, ok := way.server.KeptCopy(way.plan.Copy)
		return ok && !j.isDown(c.Node)
	}
	return way.plan.Way == cluster.ReturnFromBackup
}

// outlives reports whether the disk is a volume that stays when a server is deleted.
func (d Disk) outlives(in *cluster.Instance) bool {
	if d.Volume == nil {
		return false
	}
	a, attached := d.Volume.AttachmentTo(in.ID)
	return attached && !a.DeleteOnTermination
}
