package schedules

import (
	"fmt"
	"slices"
	"time"

	"github.com/google/uuid"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backup/schedule"
)

// plan returns the next commands of a schedule that is due, to be committed in order.
func plan(view *cluster.View, s *cluster.BackupSchedule, now time.Time) []cluster.Op {
	calendar, err := schedule.Parse(s.Calendar, s.TimeZone)
	zone := time.UTC
	if err == nil {
		zone = calendar.Zone()
	}
	switch {
	case s.Run.Open:
		return requests(view, s, zone)
	case s.NextRun != 0 && s.NextRun <= cluster.At(now):
		begin := &cluster.BeginScheduledRun{ID: s.ID, Revision: s.Revision, Due: s.NextRun}
		if err == nil {
			begin.Next = cluster.At(calendar.Next(now))
		} else {
			begin.Fault = fmt.Sprintf("The schedule will not run again until it is changed: %v.", err)
		}
		if begin.Next == 0 && err == nil {
			begin.Fault = "The schedule has no further time."
		}
		return []cluster.Op{begin}
	case err != nil: // without the time zone, the wrong backups might expire
		return deletions(s, nil)
	}
	return deletions(s, expired(view, s, zone))
}

// requests returns the commands that finish an open run.
func requests(view *cluster.View, s *cluster.BackupSchedule, zone *time.Location) []cluster.Op {
	const longestPrefix = 200 // characters, which leaves room for the time
	name := fmt.Sprintf("%.*s-%s", longestPrefix, s.Name, s.Run.Began.Std().In(zone).Format("20060102-150405"))
	var ops []cluster.Op
	for pending, after := view.PendingSources(s), s.Run.After; ; {
		batch := pending[:min(len(pending), cluster.MaxScheduledBatch)]
		pending = pending[len(batch):]
		for i := range batch {
			batch[i].ID = cluster.BackupID(uuid.NewString())
		}
		ops = append(ops, &cluster.AdvanceScheduledRun{
			ID: s.ID, Revision: s.Revision, Number: s.Run.Number, After: after, Name: name, Backups: batch, Done: len(pending) == 0,
		})
		if len(pending) == 0 {
			return ops
		}
		after = batch[len(batch)-1].Source
	}
}

// deletions returns the commands that delete the given backups and end a pass of the retention.
func deletions(s *cluster.BackupSchedule, backups []cluster.BackupID) []cluster.Op {
	var ops []cluster.Op
	for ; len(backups) > cluster.MaxScheduledBatch; backups = backups[cluster.MaxScheduledBatch:] {
		ops = append(ops, &cluster.PruneScheduledBackups{ID: s.ID, Revision: s.Revision, Backups: backups[:cluster.MaxScheduledBatch]})
	}
	return append(ops, &cluster.PruneScheduledBackups{ID: s.ID, Revision: s.Revision, Backups: backups, Unpruned: s.Unpruned})
}

// expired returns the backups that a schedule's retention does not keep. A backup in error never
// takes the place of a good one. If it has data, it expires when it would have as a good one.
func expired(view *cluster.View, s *cluster.BackupSchedule, zone *time.Location) []cluster.BackupID {
	bySource := map[string][]*cluster.Backup{}
	for b := range view.Backups(cluster.BackupQuery{Schedule: s.ID}) {
		if b.Verifiable() {
			bySource[b.Source.ID] = append(bySource[b.Source.ID], b)
		}
	}
	var ids []cluster.BackupID
	collect := func(backups []*cluster.Backup, status cluster.BackupStatus) {
		created := make([]time.Time, len(backups))
		for i, b := range backups {
			created[i] = b.Times.Created.Std()
		}
		for _, i := range schedule.Retention(s.Keep).Expired(created, zone) {
			if backups[i].Status == status {
				ids = append(ids, backups[i].ID)
			}
		}
	}
	for _, backups := range bySource {
		collect(backups, cluster.BackupError)
		collect(slices.DeleteFunc(backups, func(b *cluster.Backup) bool { return b.Status == cluster.BackupError }), cluster.BackupAvailable)
	}
	return ids
}
