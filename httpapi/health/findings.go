package health

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// stallLimit is how long HA may be pending without any progress.
const stallLimit = 5 * time.Minute

// Level says how serious a finding is.
type Level string

// The levels.
const (
	Problem Level = "problem" // something has failed
	Gap     Level = "gap"     // some protection is not set up
)

// Kind is one way in which a server or a volume can lack protection.
type Kind struct {
	Code    string // for programs; those of volumes begin with "volume_", and those about a server's volume with "has_"
	Of      string // "server" or "volume"
	Subject string
	Level   Level
	Title   string
	Hint    string // a command that helps where a person has to choose; SERVER or VOLUME stands for one of them
}

// Heading returns what precedes the names of the n servers or volumes that have the finding.
func (k *Kind) Heading(n int) string {
	switch {
	case !strings.HasPrefix(k.Code, "has_"):
		return k.Title + ": "
	case n == 1:
		return k.Title + " on the server "
	}
	return k.Title + " on the servers "
}

// Finding is a Kind that applies to one server or volume.
type Finding struct {
	*Kind
	Detail string // may name hosts
}

// Kinds lists all kinds, in the order in which they are shown.
var Kinds []*Kind

func kind(code, subject string, level Level, title, hint string) *Kind {
	of := "server"
	if strings.HasPrefix(code, "volume_") {
		of = "volume"
	}
	Kinds = append(Kinds, &Kind{code, of, subject, level, title, hint})
	return Kinds[len(Kinds)-1]
}

const (
	recoverServer = "kilonova server recover SERVER"
	showServer    = "kilonova server show SERVER"
)

// The kinds. Those that callers treat specially are exported.
var (
	disksLost      = kind("disks_lost", "disks", Problem, "The disks were lost with their host", "kilonova backup restore --server SERVER --replace")
	diskDamaged    = kind("disk_damaged", "disks", Problem, "A disk is damaged, or its copies differ", recoverServer)
	hasLostVolume  = kind("has_lost_volume", "disks", Problem, "A volume has lost data", recoverServer)
	VolumeLost     = kind("volume_lost", "volumes", Problem, "The file of a volume is lost or outdated", "kilonova volume recover VOLUME")
	unreachable    = kind("server_unreachable", "servers", Problem, "The host or the storage does not answer", showServer)
	volumeAway     = kind("volume_unreachable", "volumes", Problem, "The host or the pool of a volume does not answer", "kilonova volume show VOLUME")
	InError        = kind("server_error", "servers", Problem, "In the state ERROR", showServer)
	CannotFailOver = kind("cannot_fail_over", "failover", Problem, "HA is on, but would not work", showServer)
	needsReplica   = kind("needs_replica", "failover", Problem, "HA is on, but a replica is missing", "")
	unconfirmed    = kind("awaits_confirmation", "failover", Problem, "HA is off until a resize or a migration is confirmed", "kilonova server confirm SERVER")
	HAStalled      = kind("failover_stalled", "failover", Problem, "The setup of HA has made no progress for five minutes", "kilonova cluster check")
	BuildFailed    = kind("replica_failed", "replicas", Problem, "The replica could not be built, and is tried again until the cause is removed", "kilonova cluster check")
	copyFailed     = kind("volume_copy_failed", "volumes", Problem, "The replica of a volume could not be made", "kilonova cluster check")
	haPending      = kind("failover_pending", "failover", Gap, "HA is still being set up", "")
	noFailover     = kind("no_failover", "failover", Gap, "No failover", "")
	noReplica      = kind("replica_missing", "replicas", Gap, "A replica is missing, stale or still being built", showServer)

	StillOneZone = kind("still_one_zone", "zones", Gap, "No copy is in another zone yet", "")
	zoneBound    = kind("zone_bound", "zones", Gap, "Created for one zone, and lost with it", "")
	zoneFull     = kind("zone_full", "zones", Gap, "No host in another zone could take it", showServer)

	volumeStillOneZone = kind("volume_still_one_zone", "zones", Gap, "No copy of a volume is in another zone yet", "")
	volumeZoneBound    = kind("volume_zone_bound", "zones", Gap, "A volume was created for one zone, and is lost with it", "")

	backupDamaged = kind("backup_damaged", "backups", Problem, "The last backup is damaged or cannot be read", "")
	backupFailed  = kind("backup_failed", "backups", Problem, "The last backup has failed", "")
	backupRefused = kind("backup_refused", "backups", Problem, "The last scheduled backup could not begin", "")
	unscheduled   = kind("no_schedule", "backups", Gap, "No scheduled backups", "")
	excluded      = kind("has_excluded_volume", "backups", Gap, "The scheduled backups leave out a volume", "kilonova backup schedule list")
	abandoned     = kind("backups_abandoned", "backups", Gap, "All backups have data that was abandoned", "")
	firstBackup   = kind("no_backup", "backups", Gap, "The first backup is still to come", "")
	unsaved       = kind("has_unsaved_volume", "backups", Gap, "A volume is in no backup yet", "")
	backupOld     = kind("backup_old", "backups", Gap, "The last backup is over a week old", "")

	volumeBackupDamaged = kind("volume_backup_damaged", "backups", Problem, "The last backup of a volume is damaged or cannot be read", "")
	volumeBackupFailed  = kind("volume_backup_failed", "backups", Problem, "The last backup of a volume has failed", "")
	volumeUnscheduled   = kind("volume_no_schedule", "backups", Gap, "No scheduled backups of a detached volume", "")
	volumeWithoutBackup = kind("volume_no_backup", "backups", Gap, "No recent backup of a detached volume", "")

	testFailed = kind("test_failed", "tests", Problem, "The last restore test has failed", "kilonova backup list --server SERVER")
)

// add records a finding, once. What is disposable has only problems.
func (r *Report) add(k *Kind, detail string) {
	if (k.Level == Problem || !r.Disposable) && !slices.ContainsFunc(r.Findings, func(f Finding) bool { return f.Kind == k }) {
		r.Findings = append(r.Findings, Finding{k, detail})
	}
}

// isUnreachable reports whether a copy in use is out of reach, other than for a planned reboot.
func (j *Judge) isUnreachable(c cluster.DiskCopy, onItsNode bool) bool {
	if n, ok := j.View.Node(c.Node); ok && n.ExpectedAway() {
		return false
	}
	return c.Condition == cluster.CopyUnreachable || onItsNode && j.isDown(c.Node)
}

func (j *Judge) findServerFaults(r *Report, in *cluster.Instance) {
	switch primary := j.View.Primary(in); {
	case r.Disks[0].Volume == nil && r.Disks[0].Copy.Condition == cluster.CopyLost:
		r.add(disksLost, "")
	case primary.Volume != "":
		r.add(hasLostVolume, primary.Note)
	case primary.Suspect():
		r.add(diskDamaged, "")
	case j.isUnreachable(primary, true):
		r.add(unreachable, primary.Note)
	case in.Status.VM == cluster.VMError:
		r.add(InError, "")
	}
	keepsFailing := in.FailedBuilds.Count >= 2 && in.Node != ""
	if keepsFailing {
		r.add(BuildFailed, in.FailedBuilds.Last)
	}
	switch f := r.Failover; {
	case in.Node == "" || f.State == Protected: // A shelved server has no host to lose.
	case f.State == Off:
		r.add(noFailover, "")
	case f.State == Pending && keepsFailing:
	case f.State == Pending && in.Lapse.Since != 0 && j.Now.Sub(in.Lapse.Progress.Std()) > stallLimit:
		r.add(HAStalled, "")
	case f.State == Pending:
		r.add(haPending, "")
	case f.NeedsReplica:
		r.add(needsReplica, "")
	case f.Obstacle == Pinned && in.Status.VM == cluster.VMResized:
		r.add(unconfirmed, "")
	default:
		r.add(CannotFailOver, "")
	}
	lacksSecond := !in.HA() && j.View.AsksReplica(in) && in.CurrentReplica() == nil
	if in.Node != "" && !keepsFailing && (lacksSecond || j.View.AsksThird(in) && in.CurrentReplica() != nil && in.CurrentThird() == nil) {
		r.add(noReplica, "")
	}
}

// findBackupFaults looks at the last backups of a server, and at those of its volumes alone.
func (j *Judge) findBackupFaults(r *Report, in *cluster.Instance, schedules []*cluster.BackupSchedule) {
	h := HistoryOf(j.View, cluster.BackupQuery{Project: in.Project, Source: string(in.ID), Inherited: true})
	if r.addHistory(h, backupDamaged, backupFailed); h.Failed == nil && h.Damaged == nil && !r.Disposable && wasRefused(h, in.Times.Launched, schedules) {
		r.add(backupRefused, "")
	}
	for _, d := range r.Disks {
		if d.Volume == nil {
			continue
		}
		own := HistoryOf(j.View, cluster.BackupQuery{Project: d.Volume.Project, Source: string(d.Volume.ID)})
		if last := cmp.Or(own.Failed, own.Damaged, own.Usable); last != nil && last.DataTime() >= d.LastBackup {
			r.addHistory(own, backupDamaged, backupFailed)
		}
	}
}

func (r *Report) addHistory(h History, damaged, failed *Kind) {
	if h.Damaged != nil {
		r.add(damaged, h.Damaged.Fault)
	} else if h.Usable != nil && h.Usable.Stored.Unreadable != 0 {
		r.add(damaged, "")
	}
	if h.Failed != nil {
		r.add(failed, h.Failed.Fault)
	}
}

// findBackupGap adds the most basic thing that a server's backups lack.
func (j *Judge) findBackupGap(r *Report, in *cluster.Instance, hasBackups bool) {
	lacking := func(lacks func(Disk) bool) string {
		for _, d := range r.Disks {
			if d.Volume != nil && !d.Disposable && lacks(d) {
				return cmp.Or(d.Volume.Name, string(d.Volume.ID))
			}
		}
		return ""
	}
	switch left := lacking(func(d Disk) bool { return d.NextBackup == 0 }); {
	case slices.ContainsFunc(r.Findings, func(f Finding) bool { return f.Subject == "backups" }):
	case slices.ContainsFunc(r.Disks, func(d Disk) bool { return d.Copy.Wrong() }): // No backup of it can be taken.
	case r.NextBackup == 0:
		r.add(unscheduled, "")
	case left != "":
		r.add(excluded, left)
	case slices.ContainsFunc(r.Disks, func(d Disk) bool { return !d.Disposable && d.LastBackup != 0 && !d.ownBackup }):
		r.add(firstBackup, "it has only backups of another server, from which a restore of the project does not bring it back")
	case r.LastBackup == 0 && hasBackups:
		r.add(unsaved, lacking(func(d Disk) bool { return d.LastBackup == 0 }))
	case r.LastBackup == 0 && j.View.AbandonedBackup(in) != nil:
		r.add(abandoned, "")
	case r.LastBackup == 0:
		r.add(firstBackup, "")
	case j.IsOld(r.LastBackup):
		r.add(backupOld, "")
	}
}

func (j *Judge) findVolumeFaults(r *Report, v *cluster.Volume) {
	if IsLost(j.View, v) {
		r.add(VolumeLost, "")
	} else if c := r.Disks[0].Copy; j.isUnreachable(c, !v.Backend().ClusterWide()) {
		r.add(volumeAway, c.Note)
	}
	if j.View.WantsCopy(v) && v.File.Copy.Why != "" {
		r.add(copyFailed, v.File.Copy.Why)
	}
	h := HistoryOf(j.View, cluster.BackupQuery{Project: v.Project, Source: string(v.ID)})
	switch r.addHistory(h, volumeBackupDamaged, volumeBackupFailed); {
	case h.Damaged != nil || h.Failed != nil || r.Disks[0].Copy.Wrong():
	case r.NextBackup == 0:
		r.add(volumeUnscheduled, "")
	case j.IsOld(r.LastBackup):
		r.add(volumeWithoutBackup, "")
	}
}
