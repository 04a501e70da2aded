package clusterapi

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/failover"
	"github.com/kilonova/kilonova/httpapi/health"
	"github.com/kilonova/kilonova/httpapi/recyclebin"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// maxCheckedNames is how many servers, hosts or schedules a check names.
const maxCheckedNames = 3

// add adds a check, and returns it for use until the next call.
func (r *statusReport) add(name, level, cure, format string, args ...any) *StatusCheck {
	r.checks = append(r.checks, StatusCheck{Name: name, Level: level, Text: fmt.Sprintf(format, args...), Cure: cure})
	return &r.checks[len(r.checks)-1]
}

func (c *StatusCheck) about(code, objectType string, objects ...Ref) {
	slices.SortFunc(objects, func(a, b Ref) int { return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.ID, b.ID)) })
	c.Code, c.About = code, &Concerned{Type: objectType, Count: len(objects), First: objects[:min(len(objects), maxNamed)]}
}

// naming gives a check a text that lists the objects which it is about.
func (c *StatusCheck) naming(code, objectType, before, after string, objects []Ref) {
	names := make([]string, len(objects))
	for i, o := range objects {
		names[i] = cmp.Or(o.Name, o.ID)
	}
	c.about(code, objectType, objects...)
	c.Text, c.About.Before, c.About.After = before+someNames(names)+after, before, after
}

// someNames lists the first names, and counts the rest.
func someNames(names []string) string {
	if slices.Sort(names); len(names) <= maxCheckedNames {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:maxCheckedNames], ", "), len(names)-maxCheckedNames)
}

// checkFindings adds a check for each kind of finding that some server or volume has.
func (r *statusReport) checkFindings() {
	t, lacking := &r.servers, map[string]bool{}
	for _, kind := range health.Kinds {
		objects := r.having[kind]
		if len(objects) == 0 {
			continue
		}
		lacking[kind.Subject] = true
		r.add(kind.Subject, string(kind.Level), kind.Hint, "").naming(kind.Code, kind.Of, kind.Heading(len(objects)), "."+r.obstacleTo(kind, objects[0]), objects)
	}
	if n := t.hostLoss[health.FailsOver].count; n > 0 && !lacking["failover"] {
		r.add("failover", levelOK, "", "%s would fail over.", counted(n, "server"))
	}
	if saved := t.allLoss[health.Restore]; saved.count > 0 && !lacking[stepBackups] {
		r.add(stepBackups, levelOK, "", "No server's last backup is older than %s.", r.ageLimit(saved.oldest))
	}
	if t.tested > 0 && !lacking[stepTests] {
		r.add(stepTests, levelOK, "", "%d of %s passed a restore test.", t.tested, counted(t.all, "server"))
	}
}

// checkSchedules reports the schedules whose last run has failures.
func (r *statusReport) checkSchedules() {
	var further []string
	shown := 0
	for s := range r.view.BackupSchedules() {
		if s.Disabled || s.Run.Failures == 0 || !r.sees(s.Project) || r.project != "" && s.Project != r.project {
			continue
		}
		if shown++; shown > maxCheckedNames {
			further = append(further, s.Name)
			continue
		}
		objectType := typeBackupSchedule
		if s.Snapshots {
			objectType = typeSnapshotSchedule
		}
		r.add("schedule", levelProblem, "", "").naming("run_failed", objectType, "The last run of schedule ",
			" failed. "+rest.MessageFor(r.view, r.admin, s.RunSummary()), []Ref{{ID: s.ID, Name: s.Name}})
	}
	if len(further) > 0 {
		r.add("schedule", levelProblem, "kilonova backup schedule list", "Further schedules have failed: %s.", someNames(further))
	}
}

// checkOrphanedBackups counts the backups of deleted servers and volumes, which no row of the status has.
func (r *statusReport) checkOrphanedBackups() {
	orphaned := map[string]bool{} // by source
	backups, sources := 0, 0
	for b := range r.view.Backups(cluster.BackupQuery{Project: r.project}) {
		if !b.Verifiable() || !r.sees(b.Project) {
			continue
		}
		is, seen := orphaned[b.Source.ID]
		if !seen {
			is = r.view.BackupOrphaned(b)
			orphaned[b.Source.ID] = is
		}
		if is {
			backups++
		}
		if is && !seen {
			sources++
		}
	}
	if backups > 0 {
		r.add(stepBackups, levelOK, "kilonova backup schedule set SCHEDULE --expire-orphaned PERIOD",
			"Deleted servers and volumes (%d) still have %s.", sources, counted(backups, "backup")).Code = "orphaned_backups"
	}
}

// checkCluster adds what only administrators see.
func (r *statusReport) checkCluster() {
	r.checkHosts()
	r.checkQuorum()
	r.checkFailover()
	r.checkStorage()
	r.checkEncryption()
	r.checkTunnels()
	r.checkDNS()
	r.checkVolumeKeys()
	r.checkKeptGrants()
	r.checkCapacity()
	r.checkCertificates()
	r.checkTargets()
	r.checkOffSite()
	r.checkState()
	r.checkSafeguards()
	r.checkAlerts()
}

func (r *statusReport) checkTargets() {
	for t := range r.view.BackupTargets() {
		target := []Ref{{ID: t.ID, Name: t.Name}}
		fault := r.view.ReplaceHosts(cmp.Or(t.Health.Fault, r.view.LockFault(t), r.view.VerifyFault(t), t.Health.CollectFault), "")
		if h := t.Health; fault == "" && h.VerifyRequested != 0 && h.LastDamage >= h.VerifyRequested {
			fault = "a backup is damaged, and the others are being verified"
		}
		if fault != "" {
			r.add(stepTarget, levelProblem, "kilonova backup target show "+argument(t.Name, t.ID), "").
				naming("target_fault", "backup_target", "Target ", " has a fault: "+strings.TrimSuffix(fault, ".")+".", target)
		}
		if t.Policy.IgnoreTakeovers {
			r.add(stepTarget, levelGap, "", "").naming("takeovers_ignored", "backup_target", "Takeovers on target ",
				" are ignored, so a server that its cluster takes over would run twice.", target)
		}
		if t.Health.DataDisk && !t.ReadOnly {
			r.add(stepTarget, levelGap, "kilonova backup target add NAME --s3 URL --default", "").naming("target_on_data_disk", "backup_target", "Target ",
				" is on the disk of a host's data directory, so its backups are lost with that host.", target)
		}
	}
}

func isOnDataDisk(view *cluster.View, target string) bool {
	t, ok := view.BackupTarget(target)
	return ok && t.Health.DataDisk
}

func (r *statusReport) checkOffSite() {
	var copies *cluster.BackupSchedule // one that leaves the disk, if there is any
	for s := range r.view.BackupSchedulesOf("") {
		if s.Of.Target != "" && !s.Disabled && (copies == nil || r.judge.ShareDisk(copies.Target, copies.Of.Target) || isOnDataDisk(r.view, copies.Target)) {
			copies = s
		}
	}
	copied, all := r.servers.offSite+r.volumes.offSite, r.servers.all+r.volumes.all
	share := fmt.Sprintf("%d of %s", r.servers.offSite, counted(r.servers.all, "server"))
	if r.volumes.all > 0 {
		share += fmt.Sprintf(" and %d of %s", r.volumes.offSite, counted(r.volumes.all, "detached volume"))
	}
	switch _, ok := r.view.BackupTarget(""); {
	case !ok:
	case copies != nil && r.judge.ShareDisk(copies.Target, copies.Of.Target) && (copied < all || all == 0):
		r.add(stepOffSite, levelGap, "", "").naming("same_disk", typeBackupSchedule, "Schedule ",
			" copies backups to the disk or the file server that has their originals.", []Ref{{ID: copies.ID, Name: copies.Name}})
	case copies != nil && copied < all && isOnDataDisk(r.view, copies.Target):
		r.add(stepOffSite, levelGap, "", "").naming("same_disk", typeBackupSchedule, "Schedule ",
			" copies backups to a host's own disk, which does not count as off-site.", []Ref{{ID: copies.ID, Name: copies.Name}})
	case copied == all && (copies != nil || all > 0):
		r.add(stepOffSite, levelOK, "", "A second target has backups of %s.", share)
	case copies != nil:
		r.add(stepOffSite, levelGap, "", "A second target has recent backups of only %s.", share).
			about("copies_missing", typeBackupSchedule, Ref{ID: copies.ID, Name: copies.Name})
	default:
		r.add(stepOffSite, levelGap, "", "Backups are not copied to a second target.").Code = "no_off_site"
	}
}

// checkState counts only backups in targets, because the cluster does not know of those in files.
func (r *statusReport) checkState() {
	h := health.HistoryOf(r.view, cluster.BackupQuery{Kind: cluster.BackupOfCluster, Source: r.view.Authority().ClusterID})
	scheduled := enabledSchedule(r.view, ofState)
	lacks := func(level, format string, args ...any) {
		if c := r.add(stepState, level, "", format, args...); scheduled == nil {
			c.Code = "state_unscheduled"
		} else {
			c.about("state_not_saved", typeBackupSchedule, Ref{ID: scheduled.ID, Name: scheduled.Name})
		}
	}
	var age time.Duration
	if h.Usable != nil {
		age = r.now.Sub(h.Usable.DataTime().Std())
	}
	switch {
	case h.Damaged != nil:
		lacks(levelProblem, "The last backup of the cluster's state cannot be restored. %s", r.view.ReplaceHosts(h.Damaged.Fault, ""))
	case h.Failed != nil:
		lacks(levelProblem, "The last backup of the cluster's state has failed. %s", r.view.ReplaceHosts(h.Failed.Fault, ""))
	case h.Usable == nil && (h.Running || scheduled != nil && scheduled.Run.Open):
		r.add(stepState, levelGap, "", "The first backup of the cluster's state is under way.")
	case h.Usable == nil:
		lacks(levelProblem, "The cluster's state has no backup.")
	case age > health.RecentDays*cluster.Day:
		lacks(levelProblem, "The last backup of the cluster's state is %s old.", periodText(age))
	case scheduled == nil:
		lacks(levelGap, "No schedule saves the cluster's state. Its last backup is %s old.", periodText(age))
	default:
		r.add(stepState, levelOK, "", "The last backup of the cluster's state is %s old.", periodText(age))
	}
}

const checkReserve = "reserve"

func (r *statusReport) checkSafeguards() {
	tests := slices.ContainsFunc(slices.Collect(r.view.BackupSchedules()), func(s *cluster.BackupSchedule) bool {
		return !s.Disabled && s.Settings().TestEvery != 0
	})
	if !tests && r.servers.allLoss[health.Restore].count > 0 {
		r.add(stepTests, levelGap, "", "No schedule has restore tests.").Code = "no_tests"
	}
	switch nodes, kept := r.Placer.Reserve(); {
	case nodes > 0 && !kept:
		r.add(checkReserve, levelProblem, "kilonova cluster check", "The capacity for the loss of %s is not available.", reservedFor(r.view.Settings(), true))
	case nodes > 0: // A server whose replica is in its own zone has no capacity in another.
		r.add(checkReserve, levelOK, "", "Capacity is reserved for the loss of %s.", reservedFor(r.view.Settings(), !r.hasZoneGap()))
	case r.view.Settings().NoReserve && failover.TooFewHosts(r.view) == "":
		r.add(checkReserve, levelGap, "", "New servers can take the capacity that a failover needs.").Code = "no_reserve"
	}
	if keeps := cmp.Or(r.view.Settings().RecycleBin, r.DeferredDelete); keeps > 0 {
		r.add(stepRecycleBin, levelOK, "", "Deleted servers can be restored for %s%s.", periodText(keeps), r.withoutRecycleBin())
	} else {
		r.add(stepRecycleBin, levelGap, "", "Deleted servers are erased at once.").Code = "no_recycle_bin"
	}
}

// withoutRecycleBin returns a clause that names the projects which decline the recycle bin, or "".
func (r *statusReport) withoutRecycleBin() string {
	var names []string
	for p := range r.view.Projects() {
		if recyclebin.Declines(r.view, p.ID) {
			names = append(names, p.Name)
		}
	}
	if len(names) == 0 {
		return ""
	}
	return ", except in " + someNames(names)
}

func (r *statusReport) checkAlerts() {
	receivers := alertReceivers(r.view)
	if len(receivers) == 0 {
		r.add(stepMail, levelGap, "", "Nobody is told of failed backups or dead hosts.").Code = "no_alerts"
		return
	}
	var names []string
	for _, w := range receivers {
		if w.LastError == "" {
			names = append(names, w.Name)
		} else if w.Mail != nil {
			r.add(stepMail, levelProblem, "kilonova mail list", "Mail destination %s fails: %s.", w.Name, strings.TrimSuffix(w.LastError, "."))
		} else {
			r.add(stepMail, levelProblem, "kilonova webhook list", "Webhook %s fails: %s.", w.Name, strings.TrimSuffix(w.LastError, "."))
		}
	}
	if len(names) > 0 {
		r.add(stepMail, levelOK, "", "Failures are reported to %s.", someNames(names))
	}
}
