package health

import (
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// Placer forecasts placements.
type Placer interface {
	// WithoutNode says where a node's HA instances would restart; "": no node has the capacity.
	WithoutNode(node cluster.NodeID) map[cluster.InstanceID]cluster.NodeID

	// NoPlaceForCopy says why no node can take an instance's replica, or "" if one can.
	NoPlaceForCopy(in *cluster.Instance) (why string)
}

// Judge judges the servers and volumes of one view. All its exported fields must be set.
type Judge struct {
	View   *cluster.View
	Now    time.Time
	Placer Placer

	// Down reports whether a host is lost although the view does not say so. No forecast counts on its copies.
	Down func(cluster.NodeID) bool

	// KeepsQuorum reports whether a quorum would be left without some nodes.
	KeepsQuorum func(...cluster.NodeID) bool

	zones     []*Zone
	zoneOf    map[cluster.NodeID]*Zone // nil until Zones has run
	fates     map[cluster.NodeID]map[cluster.InstanceID]cluster.NodeID
	schedules map[cluster.ProjectID][]*cluster.BackupSchedule // the enabled ones of backups
}

// Report is the health of a server or a detached volume. Its losses and times are those of its least
// protected disk, apart from disposable volumes.
type Report struct {
	Disks      []Disk
	Disposable bool
	Ordered    bool     // the server has a start order
	Failover   Failover // of a server

	HostLoss    Loss
	ClusterLoss Loss

	// ZoneLoss is what the loss of Zone would cost. Zone is nil if the data is on no host, or all hosts are in one zone.
	Zone     *Zone
	ZoneLoss Loss
	Shared   bool // a disk is on shared storage, of which nobody knows which zone it needs

	// These are 0 if there is none. The first two give the time of the data.
	LastBackup, OffSiteCopy, NextBackup cluster.Time

	Test     cluster.RestoreTestResult
	Findings []Finding
}

// IsOwn reports whether this cluster has to protect a server. It need not protect standbys, drills
// and restore tests, nor servers whose data lives on in another server or cluster.
func IsOwn(view *cluster.View, in *cluster.Instance) bool {
	return !in.IsStandby() && in.Mode.TakenOver == "" && !view.IsTrialProject(in.Project) && !view.HasSuccessor(in)
}

// IsLive reports whether a server is neither deleted nor in the recycle bin.
func IsLive(in *cluster.Instance) bool {
	return in.Wanted != cluster.WantDeleted && in.Mode.Reclaim == 0
}

// HasReport reports whether a server has data that this cluster has to protect.
func HasReport(view *cluster.View, in *cluster.Instance) bool {
	return IsLive(in) && in.Times.Launched != 0 && IsOwn(view, in)
}

// IsDetached reports whether a volume has data that this cluster has to protect, and that is part of
// no server's report.
func IsDetached(view *cluster.View, v *cluster.Volume) bool {
	for _, a := range v.Attachments {
		in, ok := view.Instance(a.Instance)
		if ok && (HasReport(view, in) || !IsOwn(view, in) || a.DeleteOnTermination) {
			return false
		}
	}
	return isOwnVolume(view, v) && view.Primary(v).Condition != cluster.CopyIncomplete && !v.Importing()
}

// IsLost reports whether a volume's own file is lost or outdated, and no restore is replacing it.
func IsLost(view *cluster.View, v *cluster.Volume) bool {
	c := view.Primary(v).Condition
	return (c == cluster.CopyLost || c == cluster.CopyOutdated) && v.Restore == "" && isOwnVolume(view, v)
}

func isOwnVolume(view *cluster.View, v *cluster.Volume) bool {
	_, standby := view.StandbyMember(string(v.ID))
	return !standby && !v.File.Remove && !view.IsTrialProject(v.Project)
}

// Server judges a server.
func (j *Judge) Server(in *cluster.Instance) *Report {
	backups := j.View.BackupsOfServer(in)
	schedules := j.schedulesOf(in.Project, cluster.BackupOfServer, string(in.ID))
	r := &Report{Disposable: in.Spec.Disposable(), Failover: j.Failover(in), NextBackup: nextRun(schedules)}
	way := &serverReturn{in, j.View.PlanReturn(in), j.usableReplica(in)}
	r.Disks = j.disksOf(in, way, backups, schedules)
	r.Disposable = r.Disposable && !slices.ContainsFunc(r.Disks, func(d Disk) bool { return d.outlives(in) && !d.Disposable })
	r.Ordered = in.StartOrder() != cluster.Unordered
	if r.sumUp(); r.HostLoss.Outcome == Intact && r.Failover.State == Protected {
		r.HostLoss.Outcome = FailsOver
	}
	for _, b := range backups {
		if b.Stored.Test.At > r.Test.At {
			r.Test = b.Stored.Test
		}
	}
	j.findServerFaults(r, in)
	j.judgeZone(r, way)
	j.findBackupFaults(r, in, schedules)
	j.findBackupGap(r, in, len(backups) > 0)
	if r.Test.At != 0 && !r.Test.Passed {
		r.add(testFailed, r.Test.Message)
	}
	return r
}

// Volume judges a volume without regard to any server.
func (j *Judge) Volume(v *cluster.Volume) *Report {
	d := j.volumeDisk(v, "", nil)
	d.HostLoss = j.lossOf(&d, nil)
	r := &Report{Disposable: d.Disposable, NextBackup: d.NextBackup}
	d.Disposable = false // The row of a disposable volume still says what would be lost.
	r.Disks = []Disk{d}
	r.sumUp()
	j.findVolumeFaults(r, v)
	j.judgeZone(r, nil)
	return r
}

// sumUp gives the report the losses and times of its least protected disk.
func (r *Report) sumUp() {
	first := true
	for i := range r.Disks {
		d := &r.Disks[i]
		switch {
		case d.Disposable:
		case first:
			r.HostLoss, r.ClusterLoss, r.LastBackup, r.OffSiteCopy, first = d.HostLoss, d.ClusterLoss(), d.LastBackup, d.OffSiteCopy, false
		default:
			r.HostLoss, r.ClusterLoss = r.HostLoss.with(d.HostLoss), r.ClusterLoss.with(d.ClusterLoss())
			r.LastBackup, r.OffSiteCopy = min(r.LastBackup, d.LastBackup), min(r.OffSiteCopy, d.OffSiteCopy)
		}
	}
}

func (j *Judge) isDown(node cluster.NodeID) bool {
	n, ok := j.View.Node(node)
	return ok && (n.Lost != nil || j.Down(node))
}
