package cluster

import (
	"slices"
	"time"
)

// This file has the settings of targets, schedules and backups that need command set 15.

// Limits of the settings.
const (
	minBackupBandwidth = 128 << 10 // bytes per second
	MaxExcludedDisks   = 256
)

// BackupTargetPolicy is how a target treats its backups.
type BackupTargetPolicy struct {
	// KeepDeleted is how long a deleted backup can be recovered, also one that a retention has deleted.
	// 0 stands for the default, unless KeepNone is set. See KeepsDeleted.
	KeepDeleted time.Duration `json:"keep_deleted,omitempty"`
	KeepNone    bool          `json:"keep_none,omitempty"`

	// ObjectLock locks the objects of each protected backup in the bucket.
	ObjectLock bool `json:"object_lock,omitempty"`

	// Bandwidth limits the bytes per second of each node's backups, copies and verifications. 0 is no limit.
	Bandwidth int64 `json:"bandwidth,omitempty"`

	// IgnoreTakeovers keeps the cluster that writes to the target from stopping servers here.
	IgnoreTakeovers bool `json:"ignore_takeovers,omitempty"`
}

// ScheduleOptions are further settings of a schedule.
type ScheduleOptions struct {
	Protect   time.Duration `json:"protect,omitempty"`    // each backup for this long
	Exclude   []string      `json:"exclude,omitempty"`    // as Backup.Excluded
	TestEvery time.Duration `json:"test_every,omitempty"` // between the runs whose backups get a restore test

	// SkipFreeze leaves the file systems of guests unfrozen, unless an image requires the freeze.
	SkipFreeze bool `json:"skip_freeze,omitempty"`

	// ExpireOrphaned deletes all backups of a deleted server or volume once its last one is this old. 0 keeps that one.
	ExpireOrphaned time.Duration `json:"expire_orphaned,omitempty" since:"20"`
}

// Settings returns the schedule's options, which are zero if it has none.
func (b *BackupSchedule) Settings() ScheduleOptions {
	if b.Options == nil {
		return ScheduleOptions{}
	}
	return *b.Options
}

// NeedsProtectionCommands reports whether a schedule has a setting that needs command set 15.
func (b *BackupSchedule) NeedsProtectionCommands() bool {
	return b.Options != nil || b.Of.Target != "" || b.Keep.Hourly != 0 || b.Keep.Yearly != 0
}

func (t *tables) checkTargetPolicy(target *BackupTarget) *Error {
	p := target.Policy
	switch {
	case p.ObjectLock && target.S3 == nil:
		return Errorf(Invalid, "Only a target in S3 can use Object Lock.")
	case p.Bandwidth != 0 && p.Bandwidth < minBackupBandwidth:
		return Errorf(Invalid, "The bandwidth limit must be at least %d KiB per second, or 0 for none.", minBackupBandwidth>>10)
	}
	return firstOf(t.checkProtectionGate(p != BackupTargetPolicy{}), checkProtection("The time to keep deleted backups", p.KeepDeleted))
}

func checkExcluded(disks []string) *Error {
	return checkTexts("The excluded disks", disks, MaxExcludedDisks, maxID)
}

func (t *tables) checkScheduleOptions(b *BackupSchedule) *Error {
	o := b.Settings()
	switch {
	case len(o.Exclude) > 0 && (b.Of.Cluster || b.Of.Target != ""):
		return Errorf(Invalid, "Only a schedule that reads servers and volumes can exclude disks.")
	case o.SkipFreeze && (b.Of.Cluster || b.Of.Target != ""):
		return Errorf(Invalid, "Only a schedule that reads servers and volumes can skip the freeze.")
	case o.SkipFreeze && !t.allKnow(commandSet17):
		return Errorf(Conflict, "A backup schedule cannot skip the freeze until all nodes are upgraded.")
	case o.TestEvery != 0 && b.Of.Cluster:
		return Errorf(Invalid, "Only backups of servers can have restore tests.")
	}
	return firstOf(
		t.checkProtectionGate(b.NeedsProtectionCommands()),
		checkProtection("The protection", o.Protect),
		checkProtection("The time between restore tests", o.TestEvery),
		checkProtection("The age at which orphaned backups expire", o.ExpireOrphaned),
		checkExcluded(o.Exclude),
		checkAmount("The number of hourly backups to keep", int64(b.Keep.Hourly), 0, maxBackupsKept),
		checkAmount("The number of yearly backups to keep", int64(b.Keep.Yearly), 0, maxBackupsKept),
		t.checkCopySchedule(b),
	)
}

// excludes reports whether the backup of a server leaves out one of its volumes. It never leaves out
// the one that the server boots from.
func (b *Backup) excludes(v *Volume) bool {
	a, ok := v.AttachmentTo(InstanceID(b.Source.ID))
	return ok && !a.Boot && (slices.Contains(b.Excluded, string(v.ID)) || a.Replaces == SwapDiskID && slices.Contains(b.Excluded, SwapDiskID))
}

// excludedDisks returns those of the given disks that the backup of a server has to leave out now.
func (t *tables) excludedDisks(b *Backup, disks []string) (excluded []string) {
	asked := &Backup{Source: b.Source, Excluded: disks}
	for v := range resolved(&t.volumesOf, &t.volumes, b.Source.ID+sep) {
		if asked.excludes(v) {
			excluded = append(excluded, string(v.ID))
		}
	}
	if slices.Contains(disks, SwapDiskID) {
		excluded = append(excluded, SwapDiskID)
	}
	return excluded
}
