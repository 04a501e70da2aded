package clusterapi

import (
	"cmp"
	"net/http"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// BackupSafety is what keeps a backup, and what is known of its use.
type BackupSafety struct {
	ProtectedUntil   *time.Time   `json:"protected_until"`   // null unless it is protected now
	LockedUntil      *time.Time   `json:"locked_until"`      // by the target's Object Lock
	RecoverableUntil *time.Time   `json:"recoverable_until"` // null unless its status is deleted
	CopyOf           string       `json:"copy_of"`           // the ID of its original on another target
	Excluded         []string     `json:"excluded"`          // the IDs of the volumes that it leaves out, and "swap"
	RestoreTest      *RestoreTest `json:"restore_test"`      // null if it has had none

	// Pinned means that no retention deletes it, because it was the last backup of disks that an evacuation has recreated.
	Pinned bool `json:"pinned,omitempty"`
}

// RestoreTest is a backup's present restore test, or else its last one.
type RestoreTest struct {
	Status   string     `json:"status"` // "queued", "running", "passed" or "failed"
	Finished *time.Time `json:"finished"`
	Message  string     `json:"message"`
}

// BackupProtection is the body of a request to protect a backup, below the key "protection".
type BackupProtection struct {
	Seconds int64 `json:"seconds"` // from now
}

func (c *call) describeSafety(b *cluster.Backup) BackupSafety {
	out := BackupSafety{LockedUntil: optionalTime(b.Protection.LockedUntil), CopyOf: string(b.Source.Original), Excluded: append([]string{}, b.Excluded...)}
	out.Pinned = b.Protection.Pinned
	if end := optionalTime(c.view.ProtectionEnd(b)); b.Status == cluster.BackupDeleted {
		out.RecoverableUntil = end
	} else if b.Protected() {
		out.ProtectedUntil = end
	}
	switch test, ok := c.view.RestoreTest(b.ID); {
	case ok && test.Server == "":
		out.RestoreTest = &RestoreTest{Status: "queued"}
	case ok && !test.Done:
		out.RestoreTest = &RestoreTest{Status: "running"}
	case b.Stored.Test.At != 0:
		out.RestoreTest = &RestoreTest{Status: "failed", Finished: optionalTime(b.Stored.Test.At), Message: b.Stored.Test.Message}
		if b.Stored.Test.Passed {
			out.RestoreTest.Status = "passed"
		}
	}
	return out
}

// duration reads a number of seconds from a request.
func duration(field string, seconds int64) (time.Duration, error) {
	if seconds < 0 || seconds > int64(cluster.MaxProtection/time.Second) {
		return 0, cluster.Errorf(cluster.Invalid, "%s must be between 0 and %d days.", field, cluster.MaxProtection/(24*time.Hour))
	}
	return time.Duration(seconds) * time.Second, nil
}

// protection reads the duration of a protection that the caller may ask for.
func (c *call) protection(seconds int64) (time.Duration, error) {
	d, err := duration("The protection", seconds)
	if d > cluster.MaxMemberProtection && !c.admin {
		return 0, cluster.Errorf(cluster.Forbidden, "Only administrators can protect a backup for more than %d days.", cluster.MaxMemberProtection/(24*time.Hour))
	}
	return d, err
}

// excludedDisks resolves the names of volumes in a project, which is empty for all projects. A rename
// then changes nothing about what is saved.
func (c *call) excludedDisks(names []string, project cluster.ProjectID) (ids []string, err error) {
	if len(names) > cluster.MaxExcludedDisks {
		return nil, cluster.Errorf(cluster.Invalid, "At most %d disks can be excluded.", cluster.MaxExcludedDisks)
	}
	for _, name := range names {
		if name == cluster.SwapDiskID {
			ids = append(ids, name)
			continue
		}
		v, err := c.findVolumeIn(name, project)
		if err == nil && project != "" && v.Project != project {
			err = notFound("Volume", name)
		}
		if err != nil {
			return nil, err
		}
		for _, a := range v.Attachments {
			if a.Boot {
				return nil, cluster.Errorf(cluster.Invalid, "Volume %.64q cannot be excluded, because a server boots from it.", name)
			}
		}
		ids = append(ids, string(v.ID))
	}
	return ids, nil
}

// findDeletedBackup finds a deleted backup that the caller sees by its ID.
func (c *call) findDeletedBackup(text string) (*cluster.Backup, error) {
	id, _ := rest.CanonicalUUID(text)
	if b, ok := c.view.DeletedBackup(cluster.BackupID(id)); ok && c.sees(b.Project) {
		return b, nil
	}
	return nil, notFound("Deleted backup", text)
}

var ProtectBackup = lateBodyRoute("POST /backups/{backup}/protect", forMembers, classWrite, (*call).protectBackup,
	spec{body: "protection", reply: "backup", summary: "Protect a backup", doc: "#backups"})

func (c *call) protectBackup(read lateBody[BackupProtection]) (Backup, error) {
	b, err := c.findBackup(rest.Param(c.r, "backup"))
	if err != nil {
		return Backup{}, err
	}
	if b.Schedule != "" && !b.Charged && !c.admin {
		return Backup{}, cluster.Errorf(cluster.Forbidden, "An administrator's schedule made this backup, so only administrators can protect it.")
	}
	req, err := read()
	if err != nil {
		return Backup{}, err
	}
	d, err := c.protection(req.Seconds)
	if err != nil {
		return Backup{}, err
	}
	return c.replyBackup(c.change(&cluster.ProtectBackup{ID: b.ID, For: d}))
}

var RecoverBackup = route("POST /backups/{backup}/recover", forMembers, classWrite, (*call).recoverBackup,
	spec{reply: "backup", summary: "Recover a deleted backup", doc: "#backups"})

func (c *call) recoverBackup() (Backup, error) {
	id := rest.Param(c.r, "backup")
	b, err := c.findDeletedBackup(id)
	if err != nil {
		return c.replyBackup(id, c.unlessRepeated(err))
	}
	return c.replyBackup(c.change(&cluster.RecoverBackup{ID: b.ID, OverQuota: c.admin}))
}

var TestBackup = route("POST /backups/{backup}/test", forAdmins, classWrite, (*call).testBackup,
	spec{reply: "backup", status: http.StatusAccepted, routerChecks: forMembers,
		summary: "Request a restore test", doc: "#backups"})

// testBackup is for administrators, because the server of a test counts towards no quota.
func (c *call) testBackup() (Backup, error) {
	b, err := c.findBackup(rest.Param(c.r, "backup"))
	if err = cmp.Or(err, c.requireAdmin()); err != nil {
		return Backup{}, err
	}
	return c.replyBackup(c.change(&cluster.TestBackup{ID: b.ID}))
}
