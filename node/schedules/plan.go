package schedules

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/google/uuid"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backup/schedule"
)

// maxClockSkew is the difference between two leaders' clocks that is not taken for an error. A leader
// that is behind by less does not repeat the run that the last one has just begun.
const maxClockSkew = 10 * time.Minute

// corrections returns a command for each schedule whose next run is later than its calendar allows.
func corrections(view *cluster.View, now time.Time) []cluster.Op {
	if view.Restored().Held() {
		return nil
	}
	var ops []cluster.Op
	calendars := map[[2]string]*schedule.Calendar{}
	for s := range view.BackupSchedulesDue() {
		key := [2]string{s.Calendar, s.TimeZone}
		if calendars[key] == nil {
			calendars[key], _ = schedule.Parse(s.Calendar, s.TimeZone) // the next run reports an error
		}
		if c := calendars[key]; c != nil && s.NextRun > cluster.At(c.Next(now.Add(maxClockSkew))) {
			ops = append(ops, &cluster.CorrectNextRun{ID: s.ID, Revision: s.Revision, Wrong: s.NextRun, Next: cluster.At(c.Next(now))})
		}
	}
	return ops
}

// plan returns the next commands of a schedule that is due, to be committed in order.
func plan(view *cluster.View, s *cluster.BackupSchedule, now time.Time) []cluster.Op {
	calendar, err := schedule.Parse(s.Calendar, s.TimeZone)
	zone := time.UTC
	if err == nil {
		zone = calendar.Zone()
	}
	switch {
	case s.Run.Open:
		return requests(view, s, zone, now)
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
	case s.Run.RetryAt != 0 && s.Run.RetryAt <= cluster.At(now):
		return []cluster.Op{&cluster.RetryScheduledRun{ID: s.ID, Number: s.Run.Number, Retries: s.Run.Retries, Due: s.Run.RetryAt}}
	case err != nil: // without the time zone, the wrong backups might expire
		return deletions(s, nil)
	case s.Snapshots:
		return deletions(s, expiredSnapshots(view, s, zone, now))
	}
	return deletions(s, expired(view, s, zone, now))
}

// requests returns the commands that finish an open run.
func requests(view *cluster.View, s *cluster.BackupSchedule, zone *time.Location, now time.Time) []cluster.Op {
	const longestPrefix = 200 // characters, which leaves room for the time
	name := fmt.Sprintf("%.*s-%s", longestPrefix, s.Name, s.Run.Began.Std().In(zone).Format("20060102-150405"))
	var ops []cluster.Op
	for pending, after := pendingSources(view, s, zone, now), s.Run.After; ; {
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

// series is the set of backups to which a retention applies. Copies are grouped by the schedule of their
// originals, so that manual backups push no copy of a scheduled one out.
type series struct{ source, schedule string }

func seriesOf(b *cluster.Backup) series {
	if b.IsCopy() {
		return series{b.Source.ID, b.Source.Series}
	}
	return series{b.Source.ID, b.Schedule}
}

// pendingSources returns what an open run has yet to save. A schedule that copies a target leaves out
// the backups that its retention would delete at once.
func pendingSources(view *cluster.View, s *cluster.BackupSchedule, zone *time.Location, now time.Time) []cluster.ScheduledBackup {
	pending := view.PendingSources(s)
	if s.Of.Target == "" {
		return pending
	}
	bySeries := map[series][]*cluster.Backup{}
	for _, p := range pending {
		original, _ := view.Backup(cluster.BackupID(p.Source))
		bySeries[seriesOf(original)] = append(bySeries[seriesOf(original)], original)
	}
	unwanted := map[string]bool{}
	for of, backups := range bySeries {
		for b := range view.Backups(cluster.BackupQuery{Source: of.source, Schedule: s.ID}) {
			if seriesOf(b) == of && b.Status != cluster.BackupError && b.Status != cluster.BackupDeleting && !b.Protection.Recovered {
				backups = append(backups, b)
			}
		}
		slices.SortStableFunc(backups, func(a, b *cluster.Backup) int { return cmp.Compare(b.Times.Created, a.Times.Created) })
		for _, b := range notKept(view, s, backups, zone, now) {
			unwanted[string(b.ID)] = true
		}
	}
	return slices.DeleteFunc(pending, func(p cluster.ScheduledBackup) bool { return unwanted[p.Source] })
}

// notKept returns the backups of one series that a schedule's retention does not keep. backups has the newest
// first. The series of a deleted source thins out to its last backup, which stays unless the schedule expires it.
func notKept(view *cluster.View, s *cluster.BackupSchedule, backups []*cluster.Backup, zone *time.Location, now time.Time) (all []*cluster.Backup) {
	keep, maxAge := schedule.Retention(s.Keep), time.Duration(0)
	if len(backups) > 0 && view.BackupOrphaned(backups[0]) {
		last := backups[0].Times.Created
		keep, maxAge = keep.After(last.Std(), now, s.RunsAfter(last), zone), s.Settings().ExpireOrphaned
	}
	created := make([]time.Time, len(backups))
	for i, b := range backups {
		created[i] = b.Times.Created.Std()
	}
	if maxAge != 0 && now.Sub(created[0]) >= maxAge {
		return backups
	}
	for _, i := range keep.Expired(created, zone) {
		all = append(all, backups[i])
	}
	return all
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
//
// Backups that are dated in the future are left out. After a leader's clock was ahead, the cluster's
// time hardly advances until that time has come, so their days and hours are not known.
func expired(view *cluster.View, s *cluster.BackupSchedule, zone *time.Location, now time.Time) []cluster.BackupID {
	bySeries := map[series][]*cluster.Backup{}
	for b := range view.Backups(cluster.BackupQuery{Schedule: s.ID}) {
		if b.Verifiable() && !b.Protection.Recovered && b.Times.Created <= cluster.At(now.Add(maxClockSkew)) {
			bySeries[seriesOf(b)] = append(bySeries[seriesOf(b)], b)
		}
	}
	var ids []cluster.BackupID
	collect := func(backups []*cluster.Backup, status cluster.BackupStatus) {
		for _, b := range notKept(view, s, backups, zone, now) {
			if b.Status == status && !b.Protected() {
				ids = append(ids, b.ID)
			}
		}
	}
	for _, backups := range bySeries {
		collect(backups, cluster.BackupError)
		collect(slices.DeleteFunc(backups, func(b *cluster.Backup) bool { return b.Status == cluster.BackupError }), cluster.BackupAvailable)
	}
	return ids
}

// Expired returns the backups or snapshots that a schedule's retention would delete now.
func Expired(view *cluster.View, s *cluster.BackupSchedule) []cluster.BackupID {
	calendar, err := schedule.Parse(s.Calendar, s.TimeZone)
	switch {
	case err != nil:
		return nil
	case s.Snapshots:
		return expiredSnapshots(view, s, calendar.Zone(), time.Now())
	}
	return expired(view, s, calendar.Zone(), time.Now())
}
