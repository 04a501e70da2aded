package cluster

import (
	"errors"
)

// Cause tells programs why something was refused, so that none has to read the message. Causes are
// sent to peers and clients, so their text must not change. They are not stored, and need no version gate.
type Cause string

// The causes. Most errors have none.
const (
	CauseComputeQuota Cause = "compute_quota" // of instances, cores or memory
	CauseDeviceQuota  Cause = "device_quota"
	CausePortQuota    Cause = "port_quota"
	CauseVolumeQuota  Cause = "volume_quota" // of their number or size
	CauseGroupQuota   Cause = "group_quota"  // of the members of a server group

	CauseNoValidHost     Cause = "no_valid_host"
	CauseHostCapacity    Cause = "host_capacity"
	CausePoolSpace       Cause = "pool_space"
	CauseVolumeState     Cause = "volume_state"
	CauseProjectNotEmpty Cause = "project_not_empty"
	CauseImportType      Cause = "import_type"   // an import cannot write to this volume, but could to a new local one
	CauseMayRunTwice     Cause = "may_run_twice" // nobody has confirmed that another cluster's servers are off

	CauseNoQuorum     Cause = "no_quorum"
	CausePreparing    Cause = "preparing"     // the disk of a replica is not ready yet
	CauseNotInstalled Cause = "not_installed" // a host lacks a program
)

// Because sets the cause of a new error, and returns the error. It accepts nil.
func (e *Error) Because(cause Cause) *Error {
	if e != nil {
		e.Cause = cause
	}
	return e
}

// CauseOf finds the cause of err, or returns "".
func CauseOf(err error) Cause {
	e, ok := errors.AsType[*Error](err)
	if !ok {
		return ""
	}
	return e.Cause
}

func (n QuotaName) cause() Cause {
	switch n {
	case QuotaInstances, QuotaCores, QuotaRAM:
		return CauseComputeQuota
	case QuotaPorts:
		return CausePortQuota
	case QuotaVolumes, QuotaGigabytes:
		return CauseVolumeQuota
	}
	return ""
}
