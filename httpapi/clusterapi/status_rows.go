package clusterapi

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/health"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// ServerStatus is the protection of one server. Its losses and its last backups are those of its least protected disk.
type ServerStatus struct {
	ID      string `json:"id"`
	Name    string `json:"name"`
	Project Ref    `json:"project"`

	Level string        `json:"level"` // the worst of its gaps, or "ok"
	Gaps  []StatusCheck `json:"gaps"`

	Disposable bool   `json:"disposable"`
	Failover   string `json:"failover"` // "off", "protected", "pending" or "unprotected"

	// These give the time of the data. The off-site copy is the newest backup on a second target.
	LastBackup  *time.Time `json:"last_backup"`
	OffSiteCopy *time.Time `json:"off_site_copy"`

	NextBackup *time.Time `json:"next_backup"`
	LastTest   *time.Time `json:"last_test"`
	TestPassed bool       `json:"test_passed"`

	HostLoss    DataLoss     `json:"host_loss"`
	ZoneLoss    DataLoss     `json:"zone_loss,omitzero"` // only if the hosts are in several zones
	ClusterLoss DataLoss     `json:"cluster_loss"`
	Disks       []DiskStatus `json:"disks"`
}

// VolumeStatus is the protection of a detached volume.
type VolumeStatus struct {
	DiskStatus
	Project Ref           `json:"project"`
	Level   string        `json:"level"` // the worst of its gaps, or "ok"
	Gaps    []StatusCheck `json:"gaps"`

	ZoneLoss DataLoss `json:"zone_loss,omitzero"` // only if the hosts are in several zones
}

// DiskStatus is the protection of a volume, or of a server's own disks together.
type DiskStatus struct {
	ID   string `json:"id,omitempty"` // of the volume; absent for a server's own disks
	Name string `json:"name,omitempty"`

	Condition  string `json:"condition"`  // of the copy in use: good, incomplete, unreachable, disputed, changed, damaged, outdated, lost
	Disposable bool   `json:"disposable"` // a volume with the property kilonova:disposable=true counts as no loss

	LastBackup  *time.Time `json:"last_backup"`
	OffSiteCopy *time.Time `json:"off_site_copy"`
	NextBackup  *time.Time `json:"next_backup"`

	HostLoss    DataLoss `json:"host_loss"`
	ClusterLoss DataLoss `json:"cluster_loss"`
}

// DataLoss is what the loss of a host, or of all, would cost.
type DataLoss struct {
	// Outcome is "failover" or "intact" if nothing is lost, "restore" if older data returns, "partial" if some of
	// a server's disks do not return, and "lost" if none does. For a zone it is "unknown" if shared storage decides.
	Outcome string `json:"outcome"`

	Since *time.Time `json:"since,omitempty"` // what is restored has every write from before this
}

func renderLoss(l health.Loss) DataLoss { return DataLoss{string(l.Outcome), optionalTime(l.Since)} }

// statusRow is a server or a detached volume that has been judged.
type statusRow struct {
	*health.Report
	Ref
	server  *cluster.Instance
	project Ref
	level   string
}

func (r *statusReport) newRow(report *health.Report, ref Ref, project cluster.ProjectID, totals *statusTotals) statusRow {
	row := statusRow{Report: report, Ref: ref, project: Ref{ID: string(project)}, level: levelOK}
	if p, ok := r.view.Project(project); ok {
		row.project.Name = p.Name
	}
	for _, f := range report.Findings {
		if r.having[f.Kind] = append(r.having[f.Kind], ref); row.level != levelProblem {
			row.level = string(f.Level)
		}
	}
	totals.add(r.judge, report)
	return row
}

func (r *statusReport) judgeServers() (rows []statusRow) {
	for in := range r.view.InstancesOf(r.project, nil) {
		switch ref := (Ref{ID: string(in.ID), Name: in.Spec.Name}); {
		case !r.seesServer(in):
		case health.HasReport(r.view, in):
			rows = append(rows, r.newRow(r.judge.Server(in), ref, in.Project, &r.servers))
			rows[len(rows)-1].server = in
		case in.Status.VM == cluster.VMError && health.IsLive(in) && health.IsOwn(r.view, in): // It has never run.
			r.having[health.InError] = append(r.having[health.InError], ref)
		}
	}
	return rows
}

func (r *statusReport) judgeVolumes() (rows []statusRow) {
	for v := range r.view.VolumesIn(r.project) {
		switch ref := (Ref{ID: string(v.ID), Name: v.Name}); {
		case !r.sees(v.Project):
		case health.IsDetached(r.view, v):
			rows = append(rows, r.newRow(r.judge.Volume(v), ref, v.Project, &r.volumes))
		case health.IsLost(r.view, v):
			r.having[health.VolumeLost] = append(r.having[health.VolumeLost], ref)
		}
	}
	return rows
}

// worstRows renders the least protected rows.
func worstRows[T any](rows []statusRow, limit int, render func(statusRow) T) []T {
	slices.SortFunc(rows, func(a, b statusRow) int {
		if a.level != b.level || len(a.Findings) != len(b.Findings) {
			return cmp.Or(levelOrder[a.level]-levelOrder[b.level], len(b.Findings)-len(a.Findings))
		}
		return cmp.Or(strings.Compare(a.project.Name, b.project.Name), strings.Compare(a.Name, b.Name), strings.Compare(a.ID, b.ID))
	})
	shown := make([]T, min(limit, len(rows)))
	for i := range shown {
		shown[i] = render(rows[i])
	}
	return shown
}

func (r *statusReport) renderServer(row statusRow) ServerStatus {
	s := ServerStatus{
		ID: row.ID, Name: row.Name, Project: row.project, Level: row.level, Gaps: r.renderFindings(row),
		Disposable: row.Disposable, Failover: string(row.Failover.State),
		LastBackup: optionalTime(row.LastBackup), OffSiteCopy: optionalTime(row.OffSiteCopy), NextBackup: optionalTime(row.NextBackup),
		LastTest: optionalTime(row.Test.At), TestPassed: row.Test.Passed,
		HostLoss: renderLoss(row.HostLoss), ZoneLoss: renderLoss(row.ZoneLoss), ClusterLoss: renderLoss(row.ClusterLoss),
	}
	for _, d := range row.Disks {
		s.Disks = append(s.Disks, renderDisk(&d))
	}
	return s
}

func (r *statusReport) renderVolume(row statusRow) VolumeStatus {
	v := VolumeStatus{DiskStatus: renderDisk(&row.Disks[0]), Project: row.project, Level: row.level, Gaps: r.renderFindings(row)}
	v.Disposable, v.ZoneLoss = row.Disposable, renderLoss(row.ZoneLoss)
	return v
}

func renderDisk(d *health.Disk) DiskStatus {
	out := DiskStatus{
		Condition: string(d.Copy.Condition), Disposable: d.Disposable, HostLoss: renderLoss(d.HostLoss), ClusterLoss: renderLoss(d.ClusterLoss()),
		LastBackup: optionalTime(d.LastBackup), OffSiteCopy: optionalTime(d.OffSiteCopy), NextBackup: optionalTime(d.NextBackup),
	}
	if d.Volume != nil {
		out.ID, out.Name = string(d.Volume.ID), d.Volume.Name
	}
	return out
}

func (r *statusReport) renderFindings(row statusRow) []StatusCheck {
	all := []StatusCheck{}
	for _, f := range row.Findings {
		text, detail := f.Title, f.Detail
		if f.Kind == health.CannotFailOver || f.Kind == health.HAStalled {
			detail = row.Failover.Why(r.view, row.server, r.admin)
		}
		if detail != "" {
			text += ": " + strings.TrimSuffix(rest.MessageFor(r.view, r.admin, detail), ".")
		}
		hint := strings.NewReplacer("SERVER", row.ID, "VOLUME", row.ID).Replace(f.Hint)
		c := StatusCheck{Name: f.Subject, Level: string(f.Level), Text: text + ".", Cure: hint, Code: f.Code}
		r.addRemedy(&c, &Concerned{Type: f.Of, First: []Ref{row.Ref}})
		all = append(all, c)
	}
	return all
}
