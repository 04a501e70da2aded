package cluster

import (
	"cmp"
	"unicode"
)

// This file has the settings of a backup target that need command set 15.

// Values of BackupTarget.VerifyDays.
const (
	VerifyNever       = -1
	DefaultVerifyDays = 30
	MaxVerifyDays     = 3650
)

// VerifyInterval returns the number of days in which automatic verification reads each chunk once,
// or 0 if it is off. It is off by default for a read-only target, which its owner verifies.
func (t *BackupTarget) VerifyInterval() int {
	if t.VerifyDays == VerifyNever || t.VerifyDays == 0 && t.ReadOnly {
		return 0
	}
	return cmp.Or(t.VerifyDays, DefaultVerifyDays)
}

// VerifyFault returns why backups of a target could not be read for their last verification. It is
// empty once all of those have been read or deleted.
func (v *View) VerifyFault(t *BackupTarget) string { return tablesOf(v).verifyFault(t) }

func (t *tables) verifyFault(target *BackupTarget) string {
	if _, some := t.backupTotals.Get(key(unreadableBackups, target.ID)); !some {
		return ""
	}
	return target.Health.VerifyFault
}

func (t *tables) checkTargetOptionGate(used bool) *Error {
	if used && !t.allKnow(commandSet15) {
		return Errorf(Conflict, "This option of a backup target cannot be used until all nodes are upgraded.")
	}
	return nil
}

func (t *tables) checkTargetOptions(target *BackupTarget) *Error {
	s3 := cmp.Or(target.S3, &BackupS3{})
	switch {
	case target.VerifyDays < VerifyNever || target.VerifyDays > MaxVerifyDays:
		return Errorf(Invalid, "The verification interval must be 1 to %d days, or off.", MaxVerifyDays)
	case target.ReadOnly && target.Default:
		return Errorf(Invalid, "A read-only target cannot be the default.")
	}
	return firstOf(
		t.checkTargetOptionGate(target.ReadOnly || target.VerifyDays != 0 || s3.VirtualHosted || s3.Proxy != ""),
		checkRunes("The proxy's URL", s3.Proxy, maxBackupLocation, unicode.IsControl),
	)
}

// checkWritable refuses a command that would change the repository of a read-only target.
func (t *tables) checkWritable(targetID string) *Error {
	if target, ok := t.backupTargets.Get(targetID); ok && target.ReadOnly {
		return Errorf(Conflict, "The backup target %s is read-only in this cluster.", target.Name)
	}
	return nil
}
