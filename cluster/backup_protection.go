package cluster

import (
	"iter"
	"slices"
	"time"

	"github.com/tidwall/btree"
)

// This file keeps protected backups from being deleted. Their deadlines are on the BackupClock, which
// counts the time for which the cluster has run, so no change of a wall clock ends a protection.

// Limits of protection.
const (
	MaxProtection       = 3660 * 24 * time.Hour
	MaxMemberProtection = 366 * 24 * time.Hour // the API enforces it

	// BackupClockStep is how often the leader advances the BackupClock while it has a deadline. One
	// command advances it by at most twice that.
	BackupClockStep = time.Minute
)

// BackupProtection says how long a backup must stay. For a deleted backup, Until and Ends say how long
// it can be recovered.
type BackupProtection struct {
	For   time.Duration `json:"for,omitempty"`   // as requested; it counts from the start of the last attempt
	Until Time          `json:"until,omitempty"` // the end by the wall clock, which another cluster goes by
	Ends  time.Duration `json:"ends,omitempty"`  // the end on the BackupClock; 0 once that has passed

	// Locked says that the target's Object Lock covers the whole protection. LockedUntil is the end of
	// the lock by the target's clock.
	Locked      bool `json:"locked,omitempty"`
	LockedUntil Time `json:"locked_until,omitempty"`

	// Pinned says that it was the last backup of disks that an evacuation has recreated. No retention deletes it.
	Pinned bool `json:"pinned,omitempty"`

	// Recovered says that the backup was deleted and recovered. No retention deletes it again. A member
	// gets that only for a backup that counts towards the quotas.
	Recovered bool `json:"recovered,omitempty"`

	// KeptByDefault says that a deleted backup is kept only for DeleteBackup.ByMember, and
	// does not prevent the removal of its target.
	KeptByDefault bool `json:"kept_by_default,omitempty"`
}

// BackupClock adds up the time that leaders have measured with their monotonic clocks. It is paused
// while no backup has a deadline, and while the cluster has no leader.
type BackupClock struct {
	Number  uint64        `json:"number"` // rises with each change
	Elapsed time.Duration `json:"elapsed,omitempty"`
	At      Time          `json:"at"` // of the last change
}

// ProtectBackup protects a complete backup for a time from now. It is refused if that would shorten
// the protection.
type ProtectBackup struct {
	ID  BackupID      `json:"id"`
	For time.Duration `json:"for"`
}

// AdvanceBackupClock adds the time since the clock's last change. It is Stale unless Number is the clock's.
type AdvanceBackupClock struct {
	Number uint64        `json:"number"`
	By     time.Duration `json:"by"`
}

// ReportBackupLocked records that a backup's objects are locked, or why they are not. It is Stale unless
// Node is the target's collector and Ends is that of the backup's protection.
type ReportBackupLocked struct {
	ID    BackupID      `json:"id"`
	Node  NodeID        `json:"node"`
	Ends  time.Duration `json:"ends"`
	Until Time          `json:"until,omitempty"`
	Error string        `json:"error,omitempty"`
}

func (*ProtectBackup) Kind() Kind      { return 395 }
func (*AdvanceBackupClock) Kind() Kind { return 397 }
func (*ReportBackupLocked) Kind() Kind { return 398 }

type backupProtectionTables struct {
	backupClock     btree.Map[string, *BackupClock] // has at most the empty key
	deletedBackups  btree.Map[BackupID, *Backup]
	backupDeadlines btree.Map[string, BackupID] // of both tables of backups, earliest first
}

func (backupProtectionTables) commands() []commandDef {
	return []commandDef{
		op("ProtectBackup", backupState.protectBackup).
			guards(commandSet15, keepsCopies, noServer),
		op("RecoverBackup", backupState.recoverBackup).
			guards(commandSet15, keepsCopies, noServer),
		op("AdvanceBackupClock", backupState.advanceBackupClock).
			guards(commandSet15, keepsCopies, noServer),
		op("ReportBackupLocked", backupState.reportBackupLocked).
			guards(commandSet15, keepsCopies, noServer),
	}
}

func (backupProtectionTables) tables() []tableDef {
	return []tableDef{
		stored(156, func(t *tables) *btree.Map[string, *BackupClock] { return &t.backupClock }, backupState.putBackupClock),
		stored(157, func(t *tables) *btree.Map[BackupID, *Backup] { return &t.deletedBackups }, backupState.putDeletedBackup),
		derived("deadlines of backups", func(t *tables) *btree.Map[string, BackupID] { return &t.backupDeadlines }),
	}
}

func (s backupState) putBackupClock(c *BackupClock) { s.t.backupClock.Set("", c) }

// BackupClock returns the clock, and the time on it until the next deadline. pending is false if no
// backup has one.
func (v *View) BackupClock() (clock BackupClock, next time.Duration, pending bool) {
	t := tablesOf(v)
	c, _ := lookup(&t.backupClock, "")
	if b, ok := t.nextDeadline(); ok {
		return *c, b.Protection.Ends - c.Elapsed, true
	}
	return *c, 0, false
}

func (t *tables) nextDeadline() (*Backup, bool) {
	for id := range values(&t.backupDeadlines) {
		if b, ok := t.backups.Get(id); ok {
			return b, true
		}
		return t.deletedBackups.Get(id)
	}
	return nil, false
}

// ProtectionLeft returns an upper bound of the time for which a backup is still protected or, if it is
// deleted, can be recovered.
func (v *View) ProtectionLeft(b *Backup) time.Duration {
	c, _ := lookup(&tablesOf(v).backupClock, "")
	return max(b.Protection.Ends-c.Elapsed, 0)
}

// ProtectionEnd returns the time at which ProtectionLeft is expected to run out, or 0 if it has.
func (v *View) ProtectionEnd(b *Backup) Time { return tablesOf(v).protectionEnd(b) }

func (t *tables) protectionEnd(b *Backup) Time {
	if b.Protection.Ends == 0 {
		return 0
	}
	c, _ := lookup(&t.backupClock, "")
	// The promised time stays unless the two clocks have drifted apart, for example in an outage.
	if end := c.At.Add(b.Protection.Ends - c.Elapsed); end.Std().Sub(b.Protection.Until.Std()).Abs() > 2*BackupClockStep {
		return end
	}
	return b.Protection.Until
}

// BackupsToLock yields the protected backups of a target that its Object Lock does not cover.
func (v *View) BackupsToLock(target string) iter.Seq[*Backup] {
	return resolved(&tablesOf(v).backupLists, &tablesOf(v).backups, key(unlockedBackups, target, ""))
}

// LockedBackups returns the backups whose locks may cover objects of b: b itself, and then the others
// of its source, newest first. A chunk that was stored again after damage has no lock, so those that
// were not verified since the target's last damage are left out.
func (v *View) LockedBackups(b *Backup) (locked []*Backup) {
	target, _ := lookup(&tablesOf(v).backupTargets, b.Target)
	for other := range v.Backups(BackupQuery{Source: b.Source.ID, Project: b.Project, Target: b.Target}) {
		switch {
		case other.Protection.LockedUntil == 0:
		case other.ID == b.ID:
			locked = slices.Insert(locked, 0, other)
		case other.Verifiable() && !other.Stored.Damaged && max(other.Times.Data, other.Times.Verified) > target.Health.LastDamage:
			locked = append(locked, other)
		}
	}
	return locked
}

// LockFault returns why a protected backup of the target could not be locked. It is empty once all are.
func (v *View) LockFault(t *BackupTarget) string {
	if t.Policy.ObjectLock {
		for range v.BackupsToLock(t.ID) {
			return t.Health.LockFault
		}
	}
	return ""
}

// Protected reports whether the backup has data that must not be deleted now.
func (b *Backup) Protected() bool {
	return b.Protection.Ends != 0 && b.Stored.Manifest != "" && b.Status != BackupDeleted
}

func (b *Backup) deadlineKey() string { return key(sortable(uint64(b.Protection.Ends)), string(b.ID)) }

func (t *tables) checkProtectionGate(used bool) *Error {
	if used && !t.allKnow(commandSet15) {
		return Errorf(Conflict, "This option of backups cannot be used until all nodes are upgraded.")
	}
	return nil
}

func checkProtection(what string, d time.Duration) *Error {
	if d < 0 || d > MaxProtection {
		return Errorf(Invalid, "%s must be between 0 and %d days.", what, MaxProtection/(24*time.Hour))
	}
	return nil
}

func (t *tables) checkUnprotected(b *Backup) *Error {
	if !b.Protected() {
		return nil
	}
	return Errorf(Conflict, "Backup %s is protected until %s, and nobody can delete it before then.",
		b.ID, t.protectionEnd(b).Std().UTC().Format(time.RFC3339))
}

// clockNow estimates what the BackupClock would show if it were advanced now.
func (t *tables) clockNow() time.Duration {
	c, _ := lookup(&t.backupClock, "")
	return c.Elapsed + min(t.meta.Time.Std().Sub(c.At.Std()), 2*BackupClockStep)
}

// setDeadline sets the end of a backup's protection to a time from now. The caller stores b.
func (s backupState) setDeadline(b *Backup, d time.Duration) {
	if c, _ := lookup(&s.t.backupClock, ""); s.t.backupDeadlines.Len() == 0 { // The clock starts to run.
		s.putBackupClock(&BackupClock{Number: c.Number + 1, Elapsed: c.Elapsed, At: s.t.meta.Time})
	}
	b.Protection.Until, b.Protection.Ends, b.Protection.Locked = s.t.meta.Time.Add(d), s.t.clockNow()+d, false
}

func (s backupState) protectBackup(o *ProtectBackup) ([]string, *Error) {
	if err := checkProtection("The protection", o.For); err != nil {
		return nil, err
	}
	old, ok := s.t.backups.Get(o.ID)
	switch {
	case !ok:
		return nil, missingBackup(o.ID)
	case !old.Verifiable():
		return nil, Errorf(Conflict, "Backup %s has no data to protect: its status is %s.", o.ID, old.Status)
	case old.Stored.Damaged: // It may stop the garbage collection until it is deleted.
		return nil, Errorf(Conflict, "Backup %s is damaged, so it cannot be protected.", o.ID)
	case old.Protected() && s.t.clockNow()+o.For < old.Protection.Ends:
		return nil, Errorf(Conflict, "Backup %s is protected until %s, and a protection cannot be shortened.",
			o.ID, s.t.protectionEnd(old).Std().UTC().Format(time.RFC3339))
	case o.For == 0:
		return nil, Errorf(Invalid, "The protection needs a duration.")
	}
	if err := s.t.checkWritable(old.Target); err != nil {
		return nil, err
	}
	b := *old
	s.setDeadline(&b, o.For)
	s.saveBackup(&b)
	return []string{string(b.ID)}, nil
}

func (s backupState) advanceBackupClock(o *AdvanceBackupClock) ([]string, *Error) {
	old, ok := s.t.backupClock.Get("")
	if !ok || old.Number != o.Number {
		return nil, Errorf(Stale, "The clock of the backups was changed in the meantime.")
	}
	c := &BackupClock{Number: old.Number + 1, Elapsed: old.Elapsed + min(max(o.By, 0), 2*BackupClockStep), At: s.t.meta.Time}
	if s.putBackupClock(c); c.At.Std().Sub(old.At.Std()) > c.Elapsed-old.Elapsed+BackupClockStep {
		s.renewOutlastedLocks()
	}
	for {
		due, ok := s.t.nextDeadline()
		if !ok || due.Protection.Ends > c.Elapsed {
			return nil, nil
		}
		if due.Status == BackupDeleted {
			s.purgeBackup(due)
			continue
		}
		b := *due
		b.Protection.Ends = 0
		s.saveBackup(&b)
		if schedule, ok := s.t.backupSchedules.Get(b.Schedule); ok { // Its retention may have passed over the backup.
			next := *schedule
			next.Unpruned++
			s.putBackupSchedule(&next)
		}
	}
}

// renewOutlastedLocks follows an outage, which has moved the ends of protections, but not of their locks.
func (s backupState) renewOutlastedLocks() {
	for _, id := range collect(values(&s.t.backupDeadlines)) {
		if old, ok := s.t.backups.Get(id); ok && old.Protection.Locked && s.t.protectionEnd(old) > old.Protection.LockedUntil {
			b := *old
			b.Protection.Locked = false
			s.saveBackup(&b)
		}
	}
}

func (s backupState) reportBackupLocked(o *ReportBackupLocked) ([]string, *Error) {
	old, ok := s.t.backups.Get(o.ID)
	if !ok {
		return nil, missingBackup(o.ID)
	}
	target, err := s.t.collectedBy(old.Target, o.Node)
	switch {
	case err != nil:
		return nil, err
	case !old.Protected() || old.Protection.Ends != o.Ends:
		return nil, Errorf(Stale, "The protection of backup %s was changed in the meantime.", o.ID)
	case o.Error != "":
		fault := eventText("Backup "+string(o.ID)+" could not be locked: "+o.Error, maxBackupFault)
		if target.Health.LockFault == "" {
			s.announceBackupTarget(target, "backup_target.locked", true, "%s", fault)
		}
		s.changeBackupHealth(target.ID, func(h *BackupTargetHealth) { h.LockFault = fault })
		return []string{string(o.ID)}, nil
	}
	b := *old
	b.Protection.Locked, b.Protection.LockedUntil = true, max(b.Protection.LockedUntil, o.Until)
	s.saveBackup(&b)
	for range prefixed(&s.t.backupLists, key(unlockedBackups, target.ID, "")) {
		return []string{string(o.ID)}, nil
	}
	if target.Health.LockFault != "" {
		s.announceBackupTarget(target, "backup_target.locked", false, "All protected backups are locked.")
		s.changeBackupHealth(target.ID, func(h *BackupTargetHealth) { h.LockFault = "" })
	}
	return []string{string(o.ID)}, nil
}

// forgetLocks makes the collector lock a target's protected backups again, at a new location.
func (s backupState) forgetLocks(target string) {
	for _, old := range collect(s.t.findBackups(BackupQuery{Target: target})) {
		if old.Protection.LockedUntil != 0 {
			b := *old
			b.Protection.Locked, b.Protection.LockedUntil = false, 0
			s.saveBackup(&b)
		}
	}
}
