package clusterapi

import (
	"cmp"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// BackupScheduleOptions are further settings of a schedule. A request leaves out those that stay as they
// are, and a response those that are not set.
type BackupScheduleOptions struct {
	// CopyFrom is a target whose backups the schedule copies, in place of a source. It is for administrators.
	CopyFrom string `json:"copy_from,omitempty"`

	ProtectSeconds   *int64    `json:"protect_seconds,omitempty"`    // of each new backup; 0 is none
	TestEverySeconds *int64    `json:"test_every_seconds,omitempty"` // between runs with restore tests; for administrators
	Exclude          *[]string `json:"exclude,omitempty"`            // volumes, and "swap"
	SkipFreeze       *bool     `json:"skip_freeze,omitempty"`        // the file systems of guests are not frozen

	// ExpireOrphanedSeconds deletes all backups of a deleted server or volume once its last one is this old.
	ExpireOrphanedSeconds *int64 `json:"expire_orphaned_seconds,omitempty"`
}

func describeScheduleOptions(s *cluster.BackupSchedule) BackupScheduleOptions {
	o, out := s.Settings(), BackupScheduleOptions{CopyFrom: s.Of.Target}
	if o.Protect != 0 {
		out.ProtectSeconds = new(int64(o.Protect / time.Second))
	}
	if o.TestEvery != 0 {
		out.TestEverySeconds = new(int64(o.TestEvery / time.Second))
	}
	if o.ExpireOrphaned != 0 {
		out.ExpireOrphanedSeconds = new(int64(o.ExpireOrphaned / time.Second))
	}
	if len(o.Exclude) > 0 {
		out.Exclude = &o.Exclude
	}
	if o.SkipFreeze {
		out.SkipFreeze = &o.SkipFreeze
	}
	return out
}

// editScheduleOptions is the last step of editSchedule.
func (c *call) editScheduleOptions(s *cluster.BackupSchedule, req *BackupScheduleOptions) (err error) {
	o := s.Settings()
	if req.ProtectSeconds != nil && *req.ProtectSeconds != int64(o.Protect/time.Second) {
		if o.Protect, err = c.protection(*req.ProtectSeconds); err != nil {
			return err
		}
	}
	if req.TestEverySeconds != nil && *req.TestEverySeconds != int64(o.TestEvery/time.Second) {
		if o.TestEvery, err = duration("The time between restore tests", *req.TestEverySeconds); err != nil || !c.admin {
			return cmp.Or[error](err, cluster.Errorf(cluster.Forbidden, "Only administrators can set up restore tests."))
		}
	}
	if req.ExpireOrphanedSeconds != nil {
		if o.ExpireOrphaned, err = duration("The age at which orphaned backups expire", *req.ExpireOrphanedSeconds); err != nil {
			return err
		}
	}
	if req.Exclude != nil {
		if o.Exclude, err = c.excludedDisks(*req.Exclude, s.Project); err != nil {
			return err
		}
	}
	o.SkipFreeze = *cmp.Or(req.SkipFreeze, &o.SkipFreeze)
	if s.Options = nil; o.SkipFreeze || o.Protect != 0 || o.TestEvery != 0 || o.ExpireOrphaned != 0 || len(o.Exclude) > 0 {
		s.Options = &o
	}
	return nil
}
