package cluster

import (
	"slices"
	"time"
)

// maxBackupDays is the number of days for which a target keeps its figures.
const maxBackupDays = 31

// BackupDay has a target's figures for one day in UTC on which it was written to or collected.
type BackupDay struct {
	Start     Time  `json:"start"`
	SentBytes int64 `json:"sent_bytes,omitempty"` // by the backups that were completed
	KeptBytes int64 `json:"kept_bytes,omitempty"` // the day's last value of StoredBytes
}

// RecentDays returns the figures of the last days, oldest first. The caller must not change them.
func (h *BackupTargetHealth) RecentDays() []BackupDay {
	if h.Days == nil {
		return nil
	}
	return *h.Days
}

// countBackupDay adds to today's figures, after StoredBytes has changed.
func (t *tables) countBackupDay(h *BackupTargetHealth, sentBytes int64) {
	if !t.allKnow(commandSet17) {
		return
	}
	days, today := slices.Clone(h.RecentDays()), t.meta.Time-t.meta.Time%Time(24*time.Hour)
	if len(days) == 0 || days[len(days)-1].Start < today {
		days = append(days[max(0, len(days)-maxBackupDays+1):], BackupDay{Start: today})
	}
	last := &days[len(days)-1]
	last.SentBytes, last.KeptBytes = last.SentBytes+sentBytes, h.StoredBytes
	h.Days = &days
}
