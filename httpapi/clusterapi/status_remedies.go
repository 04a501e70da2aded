package clusterapi

import (
	"slices"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/health"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// Remedy is an action that ends a finding, and that the caller's role can take now.
type Remedy = rest.Remedy

// remedyRule says which findings an action cures, and when.
type remedyRule struct {
	action cluster.Remedy
	of     string // the type of its objects, or "" if it takes none
	codes  string // separated by spaces

	// works reports whether the action would cure an object, or without objects the finding.
	works func(r *statusReport, id string) bool
}

const (
	typeBackupSchedule   = "backup_schedule"
	typeSnapshotSchedule = "snapshot_schedule"
)

// remedyRules are tried in order. TestRemedies_CureTheirFindings needs a case for each code of each.
var remedyRules = []remedyRule{
	{"turn_on_ha", "server", "no_failover needs_replica", (*statusReport).mayHaveHA},
	{"back_up", "server", "backup_damaged backup_failed backup_refused backups_abandoned no_backup has_unsaved_volume backup_old",
		(*statusReport).maySaveServer},
	{"back_up", "volume", "volume_backup_damaged volume_backup_failed volume_no_backup",
		(*statusReport).maySaveVolume},

	{"protect", "", "no_schedule volume_no_schedule",
		func(r *statusReport, _ string) bool {
			return r.mayProtect() && enabledSchedule(r.view, ofAllProjects) == nil
		}},
	{"protect", "", "no_tests no_recycle_bin", func(r *statusReport, _ string) bool { return r.mayProtect() }},
	{"protect", "", "state_unscheduled", func(r *statusReport, _ string) bool {
		return r.mayProtect() && slices.ContainsFunc(slices.Collect(r.view.BackupTargets()), mayHoldState)
	}},
	{"protect_as_root", "", "state_unscheduled", always},
	{"schedule_backups", "", "no_schedule volume_no_schedule",
		func(r *statusReport, _ string) bool { return !r.admin && r.targetWorks("") }},
	{"add_off_site", "", "no_off_site same_disk", always},
	{"add_alerts", "", "no_alerts", always},

	{"delete_schedule", typeBackupSchedule, "run_failed", (*statusReport).hasNoSource},
	{"delete_schedule", typeSnapshotSchedule, "run_failed", (*statusReport).hasNoSource},
	{"run_schedule", typeBackupSchedule, "run_failed state_not_saved", (*statusReport).mayRun},
	{"run_schedule", typeSnapshotSchedule, "run_failed", (*statusReport).mayRun},
	{"run_schedule", typeBackupSchedule, "copies_missing",
		func(r *statusReport, id string) bool {
			return r.mayRun(id) && r.servers.uncopied+r.volumes.uncopied > 0
		}},

	{"add_host", "", "too_few_hosts", always},
	{"confirm_dead", "node", "awaits_fencing cold_start servers_stranded",
		func(r *statusReport, id string) bool { return !r.Members.Members()[cluster.NodeID(id)].Up }},
	{"resume_failover", "", "failover_paused", always},
	{"reserve_capacity", "", "no_reserve", always},
	{"heed_takeovers", "backup_target", "takeovers_ignored", always},
}

// addRemedy gives a finding the first remedy that works, also as a command.
func (r *statusReport) addRemedy(c *StatusCheck, about *Concerned) {
	for _, rule := range remedyRules {
		if !slices.Contains(strings.Fields(rule.codes), c.Code) {
			continue
		}
		remedy := &Remedy{Action: rule.action, Type: rule.of}
		if about != nil && about.Type == rule.of {
			remedy.Objects = slices.DeleteFunc(slices.Clone(about.First), func(o Ref) bool { return !rule.works(r, o.ID) })
		}
		if len(remedy.Objects) > 0 || rule.of == "" && rule.works(r, "") {
			c.Remedy, c.Cure = remedy, r.commandOf(rule, remedy.Objects)
			return
		}
	}
}

// commandOf writes a remedy as a command. Several objects become one word in capitals.
func (r *statusReport) commandOf(rule remedyRule, objects []Ref) string {
	object := strings.ToUpper(rule.of)
	if len(objects) == 1 {
		object = objects[0].ID
		// The names of servers and volumes need not be unique, nor those of other projects' schedules.
		if s, ok := r.view.BackupSchedule(object); ok && (s.Project == "" || s.Project == r.call.project) || rule.of == "node" || rule.of == "backup_target" {
			object = argument(objects[0].Name, object)
		}
	}
	command := Remedy{Action: rule.action, Type: rule.of}.Command(object)
	if _, ok := r.view.BackupTarget(""); !ok && rule.action == "protect" {
		command += " --dir PATH" // for the first target
	}
	return command
}

func always(*statusReport, string) bool { return true }

// targetWorks reports whether backups can be written to a target, or with "" to the default one.
func (r *statusReport) targetWorks(id string) bool {
	t, ok := r.view.BackupTarget(id)
	return ok && !t.ReadOnly && t.Health.Fault == ""
}

func (r *statusReport) mayProtect() bool {
	_, hasTarget := r.view.BackupTarget("")
	return r.admin && (!hasTarget || r.targetWorks(""))
}

// mayHaveHA makes the checks of the request that turns HA on.
func (r *statusReport) mayHaveHA(id string) bool {
	in, _ := r.view.Instance(cluster.InstanceID(id))
	_, err := (&call{server: r.server, view: r.view}).protectedMetadata(in, ProtectionChange{HA: new(true)})
	return err == nil
}

func (r *statusReport) maySaveServer(id string) bool {
	in, _ := r.view.Instance(cluster.InstanceID(id))
	return r.maySave(id, r.view.Primary(in))
}

func (r *statusReport) maySaveVolume(id string) bool {
	v, _ := r.view.Volume(cluster.VolumeID(id))
	return r.maySave(id, r.view.Primary(v))
}

func (r *statusReport) maySave(source string, data cluster.DiskCopy) bool {
	return r.targetWorks("") && data.Condition == cluster.CopyGood && (data.Node == "" || !r.judge.Down(data.Node)) &&
		!health.HistoryOf(r.view, cluster.BackupQuery{Source: source}).Running
}

// hasNoSource reports whether the caller may change a schedule whose server or tag is gone.
func (r *statusReport) hasNoSource(id string) bool {
	s, _ := r.view.BackupSchedule(id)
	return (r.admin || !s.Managed) && sourceIsGone(r.view, s)
}

func (r *statusReport) mayRun(id string) bool {
	s, _ := r.view.BackupSchedule(id)
	return (r.admin || !s.Managed) && !s.Run.Open && whyRunFails(r.view, s) == ""
}
