package cluster

import (
	"iter"
	"time"

	"github.com/tidwall/btree"
)

// This file follows restore tests. The leader restores a backup as a server on isolated networks, the
// server's node reports that the guest has come up, and the leader removes the server again.

// RestoreTestProject is the project of the servers of restore tests. It is created with the first one.
const RestoreTestProject ProjectID = "7e57ba5c0b5e4d0f9a1c6e2d8f3b4a90"

// RestoreTest is a restore test that waits, runs or is being cleaned up.
type RestoreTest struct {
	Backup    BackupID   `json:"backup"`
	Requested Time       `json:"requested"`
	Server    InstanceID `json:"server,omitempty"` // empty while it waits; the server may not exist yet
	Done      bool       `json:"done,omitempty"`   // the result is recorded
}

// RestoreTestResult is the result of a backup's last restore test.
type RestoreTestResult struct {
	At      Time   `json:"at"`
	Passed  bool   `json:"passed,omitempty"`
	Message string `json:"message,omitempty"`
}

// TestBackup requests a restore test of the backup of a server, unless it has one already.
type TestBackup struct {
	ID BackupID `json:"id"`
}

// RestoreTestStep is a step of AdvanceRestoreTest.
type RestoreTestStep string

// The steps of a restore test.
const (
	RestoreTestStart RestoreTestStep = "start"
	RestoreTestPass  RestoreTestStep = "pass"
	RestoreTestFail  RestoreTestStep = "fail"
	RestoreTestEnd   RestoreTestStep = "end" // its server and networks are gone
)

// AdvanceRestoreTest takes a restore test one step further. It is Stale unless the step is the next one
// and, after the start, Server is the test's.
type AdvanceRestoreTest struct {
	Backup  BackupID        `json:"backup"`
	Server  InstanceID      `json:"server"`
	Step    RestoreTestStep `json:"step"`
	Message string          `json:"message,omitempty"` // of the result
}

func (*TestBackup) Kind() Kind         { return 406 }
func (*AdvanceRestoreTest) Kind() Kind { return 407 }

type restoreTestTables struct {
	restoreTests btree.Map[BackupID, *RestoreTest]
}

func (restoreTestTables) commands() []commandDef {
	return []commandDef{
		op("TestBackup", backupState.testBackup).
			guards(commandSet15, keepsCopies, noServer),
		op("AdvanceRestoreTest", backupState.advanceRestoreTest).
			guards(commandSet15, keepsCopies, ignoresLock),
	}
}

func (restoreTestTables) tables() []tableDef {
	return []tableDef{
		stored(158, func(t *tables) *btree.Map[BackupID, *RestoreTest] { return &t.restoreTests }, backupState.putRestoreTest),
	}
}

func (s backupState) putRestoreTest(r *RestoreTest) { s.t.restoreTests.Set(r.Backup, r) }

// RestoreTest finds the restore test of a backup.
func (v *View) RestoreTest(id BackupID) (*RestoreTest, bool) { return tablesOf(v).restoreTests.Get(id) }

// RestoreTests yields all restore tests.
func (v *View) RestoreTests() iter.Seq[*RestoreTest] { return values(&tablesOf(v).restoreTests) }

func (s backupState) testBackup(o *TestBackup) ([]string, *Error) {
	b, ok := s.t.backups.Get(o.ID)
	switch running, has := s.t.restoreTests.Get(o.ID); {
	case !ok:
		return nil, missingBackup(o.ID)
	case b.Kind != BackupOfServer:
		return nil, invalidBackup("Only the backup of a server can have a restore test.")
	case b.Status != BackupAvailable && b.Status != BackupRestoring:
		return nil, invalidBackup("Backup status must be available")
	case has && running.Done:
		return nil, Errorf(Conflict, "The last restore test of backup %s is still being cleaned up. Try again in a moment.", o.ID)
	case !has:
		s.putRestoreTest(&RestoreTest{Backup: b.ID, Requested: s.t.meta.Time})
	}
	return []string{string(b.ID)}, nil
}

// testsAreDue reports whether a run that begins now should test its backups. Runs never begin exactly
// on time, so a tenth of the interval, or at most an hour, may be left.
func (b *BackupSchedule) testsAreDue(now Time) bool {
	every := b.Settings().TestEvery
	return every != 0 && (b.LastTest == 0 || now.Std().Sub(b.LastTest.Std()) >= every-min(every/10, time.Hour))
}

// testNewest requests a test of a schedule's new backup, in place of the waiting tests of older ones.
func (s backupState) testNewest(b *Backup) {
	if s.t.isAbandoned(b) { // It is a copy of an older one.
		return
	}
	for other := range s.t.findBackups(BackupQuery{Source: b.Source.ID, Schedule: b.Schedule}) {
		switch test, ok := s.t.restoreTests.Get(other.ID); {
		case other.age() < b.age() && other.Status != BackupError && !s.t.isAbandoned(other): // Copies may complete in any order.
			return
		case ok && test.Server == "":
			s.t.restoreTests.Delete(other.ID)
		}
	}
	s.putRestoreTest(&RestoreTest{Backup: b.ID, Requested: s.t.meta.Time})
}

func (s backupState) advanceRestoreTest(o *AdvanceRestoreTest) ([]string, *Error) {
	if err := checkID("Instance", o.Server); err != nil {
		return nil, err
	}
	old, ok := s.t.restoreTests.Get(o.Backup)
	if !ok {
		return nil, missingBackup(o.Backup)
	}
	test := *old
	switch ours := test.Server == o.Server; {
	case o.Step == RestoreTestStart && test.Server == "":
		test.Server = o.Server
	case (o.Step == RestoreTestPass || o.Step == RestoreTestFail) && ours && !test.Done:
		test.Done = true
		s.recordRestoreTest(o)
	case o.Step == RestoreTestEnd && ours && test.Done:
		s.t.restoreTests.Delete(o.Backup)
		return []string{string(o.Backup)}, nil
	default:
		return nil, Errorf(Stale, "The restore test of backup %s was changed in the meantime.", o.Backup)
	}
	s.putRestoreTest(&test)
	return []string{string(o.Backup)}, nil
}

// recordRestoreTest stores a result, unless the backup was deleted in the meantime.
func (s backupState) recordRestoreTest(o *AdvanceRestoreTest) {
	old, ok := s.t.backups.Get(o.Backup)
	if !ok || !old.Verifiable() {
		return
	}
	b := *old
	b.Stored.Test = RestoreTestResult{At: s.t.meta.Time, Passed: o.Step == RestoreTestPass, Message: s.t.backupFault(&b, o.Message)}
	s.saveBackup(&b)
	if b.Stored.Test.Passed {
		s.announceBackup(&b, "backup.tested", false, "The restore test of "+b.subject()+" passed. "+b.Stored.Test.Message)
		return
	}
	failure := "The restore test of " + b.subject() + " failed. " + b.Stored.Test.Message
	s.announceBackup(&b, "backup.tested", true, failure)
	if schedule, ok := s.t.backupSchedules.Get(b.Schedule); ok {
		next := *schedule
		s.failScheduledRun(&next, failure)
		s.putBackupSchedule(&next)
	}
}
