package clusterfile

import (
	"maps"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// snapshotSchedule also has what backup schedules share with it. One named PROJECT/NAME is for that project.
type snapshotSchedule struct {
	AllProjects bool      `json:"all_projects" rule:"fixed"`
	Tag         string    `json:"tag" export:"always" doc:"Only the project's servers that have this tag."`
	Schedule    string    `json:"schedule" rule:"stays" doc:"A time such as 02:30 or sun 02:30, hourly, daily, weekly, monthly, or five cron fields."`
	TimeZone    string    `json:"time_zone"`
	Keep        retention `json:"keep" export:"always"`
	Disabled    bool      `json:"disabled" export:"always"`
}

// retention converts to cluster.BackupRetention.
type retention struct {
	Last    int `json:"last"`
	Daily   int `json:"daily"`
	Weekly  int `json:"weekly"`
	Monthly int `json:"monthly"`
	Hourly  int `json:"hourly"`
	Yearly  int `json:"yearly"`
}

type backupSchedule struct {
	Cluster  bool   `json:"cluster" rule:"fixed" doc:"It saves the cluster's state."`
	CopyFrom string `json:"copy_from" ref:"backup_targets" rule:"fixed" doc:"It copies the backups of this target."`
	snapshotSchedule
	Target     string        `json:"target" ref:"backup_targets" rule:"stays"`
	Protect    time.Duration `json:"protect" as:"period" doc:"How long nobody can delete each new backup."`
	TestEvery  time.Duration `json:"test_every" as:"period" doc:"The time between restore tests."`
	Exclude    []string      `json:"exclude" export:"always" doc:"Volumes, and swap."`
	SkipFreeze bool          `json:"skip_freeze" export:"always"`

	ExpireOrphaned time.Duration `json:"expire_orphaned" export:"always" as:"period" doc:"The age at which even the last backup of a deleted server or volume expires."`
}

func scheduleKind(snapshots bool) *kind {
	what := map[bool]string{false: "backup", true: "snapshot"}[snapshots]
	path := "/cluster/v1/" + what + "-schedules"
	k := &kind{
		key: what + "_schedules", noun: what + " schedule", doc: "Administrators' schedules. One of a project is named PROJECT/NAME.",
		remove: func(c *client, id string) {
			if n := countSaved(c.view(), id); n > 0 {
				c.note("The file omits it. %d of its %ss stay, and no longer expire.", n, what)
			}
			deleteAt(path)(c, id)
		},
		names: func(v *cluster.View) map[string]bool {
			return namesOf(v.BackupSchedules(), func(s *cluster.BackupSchedule) (string, bool) {
				if s.Snapshots != snapshots {
					return "", false
				}
				return strings.TrimPrefix(projectName(v, s.Project)+"/", "/") + s.Name, s.Managed && s.Of.Server == "" && !s.ForHandovers()
			})
		},
	}
	defaults := snapshotSchedule{TimeZone: "UTC"}
	put := func(c *client, name, id string, have, want backupSchedule) {
		fields, initial := c.scheduleFields(name, id, have, want)
		c.save("PATCH", path, what+"_schedule", id, fields, initial)
	}
	if !snapshots {
		return withType(k, access[backupSchedule]{
			get: func(v *cluster.View, name string) (backupSchedule, string) { return getSchedule(v, name, false) }, put: put,
			defaults: func(*cluster.View) backupSchedule { return backupSchedule{snapshotSchedule: defaults} },
		})
	}
	return withType(k, access[snapshotSchedule]{
		defaults: func(*cluster.View) snapshotSchedule { return defaults },
		get: func(v *cluster.View, name string) (snapshotSchedule, string) {
			s, id := getSchedule(v, name, true)
			return s.snapshotSchedule, id
		},
		put: func(c *client, name, id string, have, want snapshotSchedule) {
			put(c, name, id, backupSchedule{snapshotSchedule: have}, backupSchedule{snapshotSchedule: want})
		},
	})
}

// countSaved counts the backups and snapshots that a schedule has made.
func countSaved(v *cluster.View, id string) (n int) {
	for b := range v.Backups(cluster.BackupQuery{Schedule: id}) {
		if b.Status != cluster.BackupDeleted {
			n++
		}
	}
	for snapshot := range v.ServerSnapshots("") {
		if snapshot.Schedule == id {
			n++
		}
	}
	return n
}

// findSchedule does not find a member's schedule, because a change would leave it in the member's hands.
func findSchedule(v *cluster.View, text string, snapshots bool) *cluster.BackupSchedule {
	project, name := inProject(v, text)
	for in, name := range map[cluster.ProjectID]string{"": text, project: name} {
		for s := range v.BackupSchedulesOf(in) {
			if s.Name == name && s.Snapshots == snapshots && s.Managed && s.Of.Server == "" {
				return s
			}
		}
	}
	return nil
}

func getSchedule(v *cluster.View, name string, snapshots bool) (backupSchedule, string) {
	s := findSchedule(v, name, snapshots)
	if s == nil {
		return backupSchedule{}, ""
	}
	o := s.Settings()
	out := backupSchedule{
		s.Of.Cluster, targetName(v, s.Of.Target), snapshotSchedule{s.Of.AllProjects, s.Of.Tag, s.Calendar, s.TimeZone, retention(s.Keep), s.Disabled},
		targetName(v, s.Target), o.Protect, o.TestEvery, nil, o.SkipFreeze, o.ExpireOrphaned,
	}
	for _, id := range o.Exclude {
		if volume, ok := v.Volume(cluster.VolumeID(id)); ok {
			out.Exclude = append(out.Exclude, volumeName(v, s.Project, volume))
		} else if id == cluster.SwapDiskID {
			out.Exclude = append(out.Exclude, id)
		}
	}
	return out, s.ID
}

// volumeName returns the ID of a volume that its name does not identify.
func volumeName(v *cluster.View, in cluster.ProjectID, volume *cluster.Volume) string {
	for other := range v.VolumesIn(in) {
		if volume.Name == "" || volume.Name == cluster.SwapDiskID || other.Name == volume.Name && other.ID != volume.ID {
			return string(volume.ID)
		}
	}
	return volume.Name
}

func (c *client) scheduleFields(text, id string, have, want backupSchedule) (fields, initial object) {
	changes := changed(have, want)
	fields = changes.pick("all_projects cluster copy_from tag schedule time_zone keep disabled target exclude skip_freeze")
	for key, d := range changes.pick("protect=protect_seconds test_every=test_every_seconds expire_orphaned=expire_orphaned_seconds") {
		fields[key] = d.(time.Duration) / time.Second
	}
	initial = object{"name": text}
	project, name := inProject(c.view(), text)
	switch {
	case want.Schedule == "":
		c.refuse("It needs a schedule, such as \"02:30\".")
	case want.AllProjects || want.Cluster || want.CopyFrom != "":
		if want.Tag != "" || project != "" && id == "" {
			c.refuse("A schedule with a tag, or named PROJECT/NAME, is only for that project.")
		}
	case project != "":
		maps.Copy(initial, object{"name": name, "project_id": project})
		if want.Tag == "" && (id == "" || have.Tag != "") {
			fields["project"] = true
		}
	case strings.Contains(text, "/"):
		c.refuseProject(text)
	default:
		c.refuse("Say what it saves: name it PROJECT/NAME, or give it all_projects (or for backups, cluster or copy_from).")
	}
	return fields, initial
}
