package cluster

import (
	"fmt"
	"time"
)

// scheduleRetryDelays are the times from the first failure of each try of a run to the next try.
var scheduleRetryDelays = [...]time.Duration{10 * time.Minute, time.Hour, 4 * time.Hour}

// RetryScheduledRun opens a run again, for the sources that it has not saved. It is Stale unless Due
// is the RetryAt of the schedule's run, and Number and Retries are that run's.
type RetryScheduledRun struct {
	ID      string `json:"id"`
	Number  uint64 `json:"number"`
	Retries int    `json:"retries,omitempty"`
	Due     Time   `json:"due"`
}

// CorrectNextRun brings forward a NextRun that a leader with a wrong clock has set. It is Stale unless
// Wrong and Revision are the schedule's NextRun and Revision.
type CorrectNextRun struct {
	ID       string `json:"id"`
	Revision uint64 `json:"revision"`
	Wrong    Time   `json:"wrong"`
	Next     Time   `json:"next"`
}

func (*RetryScheduledRun) Kind() Kind { return 415 }
func (*CorrectNextRun) Kind() Kind    { return 416 }

// failScheduledBackup records the failure of one backup of a run, and plans the run's next try. The
// caller stores b.
func (s backupState) failScheduledBackup(b *BackupSchedule, fault string) {
	if b.Run.RetryAt == 0 && b.Run.Retries < len(scheduleRetryDelays) && !b.Disabled && s.t.allKnow(commandSet15) {
		b.Run.RetryAt = s.t.meta.Time.Add(scheduleRetryDelays[b.Run.Retries])
	}
	s.failScheduledRun(b, fault)
}

// savedByRun reports whether a source has a backup from the present run that has not failed, or one
// from an earlier run that is still under way.
func (t *tables) savedByRun(b *BackupSchedule, source string) bool {
	for backup := range t.findBackups(BackupQuery{Source: source, Schedule: b.ID}) {
		if backup.Status == BackupCreating || backup.Status != BackupError && backup.Times.Created >= b.Run.Began {
			return true
		}
	}
	return false
}

func (s backupState) retryScheduledRun(o *RetryScheduledRun) ([]string, *Error) {
	b, err := s.t.scheduleToChange(o.ID, func(b *BackupSchedule) bool {
		return o.Due != 0 && o.Due == b.Run.RetryAt && o.Number == b.Run.Number && o.Retries == b.Run.Retries && !b.Run.Open
	})
	if err != nil {
		return nil, err
	}
	b.Run = ScheduledRun{Number: b.Run.Number, Began: b.Run.Began, Open: true, Retries: b.Run.Retries + 1, Tests: b.Run.Tests}
	s.putBackupSchedule(b)
	return []string{b.ID}, nil
}

func (s backupState) correctNextRun(o *CorrectNextRun) ([]string, *Error) {
	b, err := s.t.scheduleToChange(o.ID, func(b *BackupSchedule) bool { return o.Wrong == b.NextRun && o.Revision == b.Revision })
	switch {
	case err != nil:
		return nil, err
	case !s.t.allKnow(commandSet15): // Its release looked the schedule up first, so this is not its guard.
		return nil, errNeedsUpgrade(o.Kind())
	case o.Next <= 0 || o.Next >= o.Wrong:
		return nil, Errorf(Invalid, "The next run of a backup schedule can only be brought forward.")
	}
	b.NextRun = o.Next
	s.announceSchedule(b, "backup_schedule.rescheduled", true, fmt.Sprintf(
		"Its next run was set for %s, probably by a node with a wrong clock. It is now at %s.",
		o.Wrong.Std().UTC().Format(time.RFC3339), o.Next.Std().UTC().Format(time.RFC3339)))
	s.putBackupSchedule(b)
	return []string{b.ID}, nil
}
