package clusterapi

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/health"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// BackupCoverage says which servers have a disk without a recent backup.
type BackupCoverage struct {
	Days    int `json:"days"`    // the age up to which a backup is recent
	Servers int `json:"servers"` // that were checked
	Missing int `json:"missing"` // of them have none

	// WithoutBackup has at most 1000 of those: first the ones that have never had a backup, and then the
	// ones with the oldest.
	WithoutBackup []ServerWithoutBackup `json:"without_backup"`
}

// ServerWithoutBackup is a server that has no recent backup.
type ServerWithoutBackup struct {
	ID         string     `json:"id"`
	Name       string     `json:"name"`
	ProjectID  string     `json:"project_id"`
	LastBackup *time.Time `json:"last_backup"`
}

var ShowCoverage = route("GET /backup-coverage?days&project_id&all_projects", forReaders, classRead, (*call).showCoverage,
	spec{reply: "backup_coverage", summary: "List the servers without a recent backup"})

func (c *call) showCoverage() (BackupCoverage, error) {
	project, err := c.listedProject()
	if err != nil {
		return BackupCoverage{}, err
	}
	days, err := strconv.Atoi(cmp.Or(c.r.URL.Query().Get("days"), strconv.Itoa(health.RecentDays)))
	if err != nil || days < 1 || days > cluster.MaxVerifyDays {
		return BackupCoverage{}, cluster.Errorf(cluster.Invalid, "The parameter days must be between 1 and %d.", cluster.MaxVerifyDays)
	}
	out, since := BackupCoverage{Days: days, WithoutBackup: []ServerWithoutBackup{}}, time.Now().AddDate(0, 0, -days)
	judge := c.judge(c.view)
	for in := range c.view.InstancesOf(project, nil) {
		if !health.HasReport(c.view, in) || in.Spec.Disposable() {
			continue
		}
		out.Servers++
		server := ServerWithoutBackup{ID: string(in.ID), Name: in.Spec.Name, ProjectID: string(in.Project)}
		if server.LastBackup = optionalTime(judge.Server(in).LastBackup); server.LastBackup == nil || !server.LastBackup.After(since) {
			out.WithoutBackup = append(out.WithoutBackup, server)
		}
	}
	last := func(s ServerWithoutBackup) time.Time { return *cmp.Or(s.LastBackup, &time.Time{}) }
	slices.SortFunc(out.WithoutBackup, func(a, b ServerWithoutBackup) int {
		return cmp.Or(last(a).Compare(last(b)), cmp.Compare(a.Name, b.Name))
	})
	out.Missing = len(out.WithoutBackup)
	out.WithoutBackup = out.WithoutBackup[:min(out.Missing, rest.MaxPage)]
	return out, nil
}
