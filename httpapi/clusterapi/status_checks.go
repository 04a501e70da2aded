package clusterapi

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/internal/failover"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// maxCheckedNames is how many servers, hosts or schedules a check names.
const maxCheckedNames = 3

func (r *statusReport) add(name, level, cure, format string, args ...any) {
	r.checks = append(r.checks, StatusCheck{name, level, fmt.Sprintf(format, args...), cure})
}

// someNames lists the first names, and counts the rest.
func someNames(names []string) string {
	if slices.Sort(names); len(names) <= maxCheckedNames {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:maxCheckedNames], ", "), len(names)-maxCheckedNames)
}

// protectCure returns the command that sets up what is missing.
func (r *statusReport) protectCure() string {
	if _, ok := r.view.BackupTarget(""); ok {
		return "kilonova cluster protect"
	}
	return "kilonova cluster protect --dir PATH"
}

// checkServers adds a check for each kind of gap that some server has.
func (r *statusReport) checkServers() {
	t, lacking := &r.totals, map[string]bool{}
	for _, kind := range gapKinds {
		names, cure := t.gaps[kind], kind.cure
		switch {
		case len(names) == 0:
			continue
		case kind == gapUnplanned && r.admin:
			cure = r.protectCure()
		case kind == gapNoFailover && r.admin && failover.TooFewHosts(r.view) != "":
			cure = "kilonova node token create"
		}
		lacking[kind.name] = true
		r.add(kind.name, kind.level, cure, "%s: %s.", kind.title, someNames(names))
	}
	if t.failOver > 0 && !lacking["failover"] {
		r.add("failover", levelOK, "", "%s would fail over.", counted(t.failOver, "server"))
	}
	if t.backedUp.count > 0 && !lacking[stepBackups] {
		r.add(stepBackups, levelOK, "", "No server's last backup is older than %s.", periodText(r.now.Sub(t.backedUp.oldest)))
	}
	if t.tested > 0 && !lacking[stepTests] {
		r.add(stepTests, levelOK, "", "%d of %s passed a restore test.", t.tested, counted(t.servers, "server"))
	}
}

// checkVolumes reports the volumes that have lost data, also those that no server has.
func (r *statusReport) checkVolumes() {
	var names []string
	for _, v := range lostVolumes(r.view, r.project) {
		if r.sees(v.Project) {
			names = append(names, cmp.Or(v.Name, string(v.ID)))
		}
	}
	if len(names) > 0 {
		r.add("volumes", levelProblem, "kilonova volume recover VOLUME", "The file of a volume is lost or outdated: %s.", someNames(names))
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
		group, name := "backup", argument(s.Name, s.ID)
		if s.Snapshots {
			group = "snapshot"
		}
		if s.Project != "" && s.Project != r.own { // Another project may have the same name.
			name = s.ID
		}
		r.add("schedule", levelProblem, "kilonova "+group+" schedule run "+name, "The last run of schedule %s failed. %s",
			s.Name, rest.MessageFor(r.view, r.admin, s.Run.Summary()))
	}
	if len(further) > 0 {
		r.add("schedule", levelProblem, "kilonova backup schedule list", "Further schedules have failed: %s.", someNames(further))
	}
}

// checkCluster adds what only administrators see.
func (r *statusReport) checkCluster() {
	r.checkHosts()
	r.checkTargets()
	r.checkState()
	r.checkSafeguards()
	r.checkAlerts()
}

func (r *statusReport) checkHosts() {
	var down []string
	members, nodes := r.Members.Members(), 0
	for n := range r.view.Nodes() {
		if nodes++; !members[n.ID].Up {
			down = append(down, n.Name)
		}
	}
	switch why := failover.TooFewHosts(r.view); {
	case len(down) > 0:
		r.add("hosts", levelProblem, "kilonova node list", "No answer from %s.", someNames(down))
	case why != "":
		r.add("hosts", levelGap, "kilonova node token create", "No server can have HA, because %s.", why)
	default:
		r.add("hosts", levelOK, "", "All %d nodes answer.", nodes)
	}
	if alerts := storageAlertsOf(r.view); len(alerts) > 0 {
		r.add("disks", levelProblem, "kilonova cluster check", "The storage has %s. %s: %s",
			counted(len(alerts), "alert"), cmp.Or(alerts[0].Node, "Shared storage"), alerts[0].Message)
	}
}

func (r *statusReport) checkTargets() {
	for t := range r.view.BackupTargets() {
		if fault := cmp.Or(t.Health.Fault, r.view.LockFault(t), r.view.VerifyFault(t), t.Health.CollectFault); fault != "" {
			r.add(stepTarget, levelProblem, "kilonova backup target show "+argument(t.Name, t.ID), "Target %s has a fault: %s.", t.Name, strings.TrimSuffix(fault, "."))
		}
	}
	first, ok := r.view.BackupTarget("")
	copies := slices.IndexFunc(r.schedules[""], func(s *cluster.BackupSchedule) bool { return s.Of.Target != "" })
	switch t := &r.totals; {
	case !ok:
	case t.offSite.count == t.servers && (copies >= 0 || t.servers > 0):
		r.add("off-site", levelOK, "", "A second target has backups of %d of %s.", t.offSite.count, counted(t.servers, "server"))
	case copies >= 0:
		s := r.schedules[""][copies]
		r.add("off-site", levelGap, "kilonova backup schedule run "+argument(s.Name, s.ID),
			"A second target has recent backups of only %d of %s.", t.offSite.count, counted(t.servers, "server"))
	default:
		name := argument(first.Name, first.ID)
		r.add("off-site", levelGap, "kilonova backup target add offsite --s3 URL --for-copies-of "+name+
			" && kilonova backup schedule create offsite --copy-from "+name+" --target offsite --keep-daily 7", "Backups are not copied to a second target.")
	}
}

// checkState counts only backups in targets, because the cluster does not know of those in files.
func (r *statusReport) checkState() {
	h := historyOf(r.view, cluster.BackupQuery{Kind: cluster.BackupOfCluster, Source: r.view.Authority().ClusterID})
	cure, scheduled := "kilonova cluster protect --dir PATH", enabledSchedule(r.view, ofState)
	if scheduled != nil {
		cure = "kilonova backup schedule run " + argument(scheduled.Name, scheduled.ID)
	} else if slices.ContainsFunc(slices.Collect(r.view.BackupTargets()), mayHoldState) {
		cure = "kilonova cluster protect"
	}
	var age time.Duration
	if h.usable != nil {
		age = r.now.Sub(*dataTime(h.usable))
	}
	switch {
	case h.failed != nil:
		r.add(stepState, levelProblem, cure, "The last backup of the cluster's state has failed. %s", h.failed.Fault)
	case h.usable == nil && (h.running || scheduled != nil && scheduled.Run.Open):
		r.add(stepState, levelGap, "", "The first backup of the cluster's state is under way.")
	case h.usable == nil:
		r.add(stepState, levelProblem, cure, "The cluster's state has no backup.")
	case age > recentBackupDays*24*time.Hour:
		r.add(stepState, levelProblem, cure, "The last backup of the cluster's state is %s old.", periodText(age))
	case scheduled == nil:
		r.add(stepState, levelGap, cure, "No schedule saves the cluster's state. Its last backup is %s old.", periodText(age))
	default:
		r.add(stepState, levelOK, "", "The last backup of the cluster's state is %s old.", periodText(age))
	}
}

func (r *statusReport) checkSafeguards() {
	tests := slices.ContainsFunc(slices.Collect(r.view.BackupSchedules()), func(s *cluster.BackupSchedule) bool {
		return !s.Disabled && s.Settings().TestEvery != 0
	})
	if !tests && r.totals.backedUp.count > 0 {
		r.add(stepTests, levelGap, r.protectCure(), "No schedule has restore tests.")
	}
	switch nodes, kept := r.Placer.Reserve(); {
	case nodes > 0 && !kept:
		r.add(stepReserve, levelProblem, "kilonova cluster check", "The capacity for the loss of %s is not available.", counted(nodes, "host"))
	case nodes > 0:
		r.add(stepReserve, levelOK, "", "Capacity is reserved for the loss of %s.", counted(nodes, "host"))
	case failover.TooFewHosts(r.view) == "":
		r.add(stepReserve, levelGap, r.protectCure(), "New servers can take the capacity that a failover needs.")
	}
	if keeps := cmp.Or(r.view.Settings().RecycleBin, r.DeferredDelete); keeps > 0 {
		r.add(stepRecycleBin, levelOK, "", "Deleted servers can be restored for %s.", periodText(keeps))
	} else {
		r.add(stepRecycleBin, levelGap, r.protectCure(), "Deleted servers are erased at once.")
	}
}

func (r *statusReport) checkAlerts() {
	receivers := alertReceivers(r.view)
	if len(receivers) == 0 {
		r.add(stepMail, levelGap, r.protectCure()+" --mail ADDRESS --mail-server HOST", "Nobody is told of failed backups or dead hosts.")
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
