package cluster

import (
	"cmp"
	"fmt"
	"iter"
	"log/slog"
	"path"
	"strings"
	"unicode"

	"github.com/tidwall/btree"
)

// Limits of backup targets.
const (
	maxBackupTargets  = 64
	maxBackupLocation = 2048
	maxBackupFault    = 1024
)

// BackupTarget is a directory or an S3 bucket that holds one backup repository. The record holds
// secrets, so it prints and logs as its name only.
type BackupTarget struct {
	ID          string    `json:"id"`
	Revision    uint64    `json:"revision,omitempty"`
	Name        string    `json:"name"` // unique
	Default     bool      `json:"default,omitempty"`
	Dir         string    `json:"dir,omitempty"`         // an absolute path, the same on every node
	S3          *BackupS3 `json:"s3,omitempty"`          // nil for a directory
	RecoveryKey string    `json:"recovery_key"`          // in the form that an operator is shown
	Repository  string    `json:"repository"`            // the ID of the repository
	OwnerToken  string    `json:"owner_token,omitempty"` // with the cluster's ID, names the repository's only writer
	Created     Time      `json:"created,omitempty"`

	// AddedThroughAPI says that an administrator added the target, and so may know its recovery key.
	// Otherwise only root on a node does. See checkMayHoldState.
	AddedThroughAPI bool `json:"added_through_api,omitempty"`

	// Home is the node that tried the target when it was added, and so is known to reach it.
	Home NodeID `json:"home,omitempty"`

	// Collector is the one node that deletes, verifies and collects garbage. It also takes the
	// backups that need no particular node. It is empty until the leader replaces a removed one.
	Collector NodeID `json:"collector,omitempty"`

	Health BackupTargetHealth `json:"health,omitzero"`

	// ReadOnly says that another cluster owns the repository. This one only lists, verifies and
	// restores its backups.
	ReadOnly   bool `json:"read_only,omitempty"`
	VerifyDays int  `json:"verify_days,omitempty"` // 0 means the default; see VerifyInterval

	Policy BackupTargetPolicy `json:"policy,omitzero"`

	Unread UnreadTarget `json:"unread,omitzero"`
}

// BackupS3 locates a bucket, or a prefix in one.
type BackupS3 struct {
	URL       string `json:"url"`
	Region    string `json:"region,omitempty"`
	AccessKey string `json:"access_key"`
	SecretKey string `json:"secret_key"`
	CACert    string `json:"ca_cert,omitempty"` // PEM; empty means the host's CAs

	VirtualHosted bool   `json:"virtual_hosted,omitempty"` // the URL's host name begins with the bucket
	Proxy         string `json:"proxy,omitempty"`          // a URL, which may hold a password
}

// BackupTargetHealth is the state of a target and of its maintenance.
type BackupTargetHealth struct {
	Fault       string `json:"fault,omitempty"`        // why the collector cannot use the target
	StoredBytes int64  `json:"stored_bytes,omitempty"` // at the last collection, plus later uploads
	LastBackup  Time   `json:"last_backup,omitempty"`  // when the newest backup became available
	LastFailure Time   `json:"last_failure,omitempty"` // when a backup last failed
	LastDamage  Time   `json:"last_damage,omitempty"`  // when a verification last found damage

	Adopted bool `json:"adopted,omitempty"` // the fault is that another cluster owns it; see IsAdopted

	// Disk identifies the disk or the file server of a directory, as the collector has last seen it.
	// DataDisk says that the collector's data directory is on that disk too.
	Disk     string `json:"disk,omitempty"`
	DataDisk bool   `json:"data_disk,omitempty"`

	CollectFault string `json:"collect_fault,omitempty"` // why the last garbage collection failed

	// These are the times at which the last complete runs began.
	LastVerified  Time `json:"last_verified,omitempty"`
	LastCollected Time `json:"last_collected,omitempty"`

	// These are the times of the requests that no run has answered yet, or 0.
	VerifyRequested  Time `json:"verify_requested,omitempty"`
	CollectRequested Time `json:"collect_requested,omitempty"`

	CollectNow   bool   `json:"collect_now,omitempty"`   // see MaintainBackupTarget.Now
	WaitingBytes int64  `json:"waiting_bytes,omitempty"` // unused, but kept by the last collection
	Versioned    bool   `json:"versioned,omitempty"`     // the bucket keeps what is deleted
	VerifyFault  string `json:"verify_fault,omitempty"`  // the newest one; see View.VerifyFault
	LockFault    string `json:"lock_fault,omitempty"`    // the newest one; see View.LockFault

	Days *[]BackupDay `json:"days,omitempty"` // see RecentDays
}

// String returns the name, which keeps the secrets out of formatted text.
func (t BackupTarget) String() string { return t.Name }

// LogValue returns the name, which keeps the secrets out of logs.
func (t BackupTarget) LogValue() slog.Value { return slog.StringValue(t.Name) }

// CreateBackupTarget adds a target whose repository exists. The first writable target becomes the
// default. Target.Home should name the node that tried it. Apply sets Collector, Created and, except
// for Versioned, Health.
type CreateBackupTarget struct {
	Target BackupTarget `json:"target"`
}

// UpdateBackupTarget changes the fields that are set. A new location must hold the same repository,
// which the proposer checks.
type UpdateBackupTarget struct {
	ID      string    `json:"id"`
	Name    string    `json:"name,omitempty"`
	Default bool      `json:"default,omitempty"` // makes it the default
	Dir     string    `json:"dir,omitempty"`
	S3      *BackupS3 `json:"s3,omitempty"`

	VerifyDays int  `json:"verify_days,omitempty"`
	Writable   bool `json:"writable,omitempty"` // the proposer has adopted a read-only target

	Policy *BackupTargetPolicy `json:"policy,omitempty"` // replaces the whole policy
}

// DeleteBackupTarget removes a target from the catalog, and never changes its repository. It is
// refused while a writable target has backups or schedules. With Force, they are forgotten too.
type DeleteBackupTarget struct {
	ID    string `json:"id"`
	Force bool   `json:"force,omitempty"`

	// ForgetProtected lets Force forget protected backups too. It is for root on a node, and needs
	// command set 15.
	ForgetProtected bool `json:"forget_protected,omitempty"`
}

func (*CreateBackupTarget) Kind() Kind    { return 380 }
func (*UpdateBackupTarget) Kind() Kind    { return 381 }
func (*DeleteBackupTarget) Kind() Kind    { return 382 }
func (*MaintainBackupTarget) Kind() Kind  { return 383 }
func (*AssignBackupCollector) Kind() Kind { return 384 }
func (*ReportBackupTarget) Kind() Kind    { return 385 }

type backupTargetTables struct {
	backupTargets btree.Map[string, *BackupTarget]
}

func (backupTargetTables) commands() []commandDef {
	return []commandDef{
		op("CreateBackupTarget", backupState.createBackupTarget).
			guards(commandSet14, keepsCopies, noServer),
		op("UpdateBackupTarget", backupState.updateBackupTarget).
			guards(ungated, keepsCopies, noServer),
		op("DeleteBackupTarget", backupState.deleteBackupTarget).
			guards(ungated, keepsCopies, noServer),
		op("MaintainBackupTarget", backupState.maintainBackupTarget).
			guards(ungated, keepsCopies, noServer),
		op("AssignBackupCollector", backupState.assignBackupCollector).
			guards(ungated, keepsCopies, noServer),
		op("ReportBackupTarget", backupState.reportBackupTarget).
			guards(ungated, keepsCopies, noServer),
	}
}

func (backupTargetTables) tables() []tableDef {
	return []tableDef{
		stored(153, func(t *tables) *btree.Map[string, *BackupTarget] { return &t.backupTargets }, backupState.putBackupTarget),
	}
}

// BackupTarget finds a target by its ID or its name. The empty string finds the default target.
func (v *View) BackupTarget(idOrName string) (*BackupTarget, bool) {
	return tablesOf(v).backupTarget(idOrName)
}

// BackupTargets yields all targets in the order of their IDs.
func (v *View) BackupTargets() iter.Seq[*BackupTarget] { return values(&tablesOf(v).backupTargets) }

func (t *tables) backupTarget(idOrName string) (*BackupTarget, bool) {
	if target, ok := t.backupTargets.Get(idOrName); ok {
		return target, true
	}
	for target := range values(&t.backupTargets) {
		if target.Name == idOrName || idOrName == "" && target.Default {
			return target, true
		}
	}
	return nil, false
}

func (s backupState) putBackupTarget(t *BackupTarget) { s.t.backupTargets.Set(t.ID, t) }

func (s backupState) saveBackupTarget(t BackupTarget) {
	t.Revision = s.t.meta.Index
	s.putBackupTarget(&t)
}

// NoBackupTarget refuses a request that needs the default backup target, while there is none.
func NoBackupTarget() *Error {
	return Errorf(Conflict, "There is no backup target. An administrator can add one").
		WithHint(" with `kilonova backup target add`.").WithRemedy(RemedyAddTarget, "")
}

func missingBackupTarget(id string) *Error {
	if id == "" {
		return NoBackupTarget()
	}
	return missing("Backup target", clip(id, maxName))
}

// CheckBackupTarget makes the checks of Apply on a new or changed target whose repository may not
// have been opened yet.
func (v *View) CheckBackupTarget(t BackupTarget) error {
	t.RecoveryKey, t.Repository = "unchecked", cmp.Or(t.Repository, "unknown")
	if err := tablesOf(v).checkBackupTarget(&t); err != nil {
		return err
	}
	return nil
}

// checkBackupTarget validates a target. Its errors quote no secret and no URL.
func (all *tables) checkBackupTarget(t *BackupTarget) *Error {
	if err := firstOf(
		checkID("Backup target", t.ID),
		checkName("The backup target's name", t.Name),
		checkName("The recovery key", t.RecoveryKey),
		checkName("The repository's ID", t.Repository),
		checkText("The owner token", t.OwnerToken),
		checkRunes("The directory", t.Dir, maxBackupLocation, unicode.IsControl),
		all.checkTargetOptions(t),
		all.checkTargetPolicy(t),
	); err != nil {
		return err
	}
	if _, exists := all.backupTargets.Get(t.ID); !exists && all.backupTargets.Len() >= maxBackupTargets {
		return Errorf(Conflict, "A cluster can have at most %d backup targets.", maxBackupTargets)
	}
	for other := range values(&all.backupTargets) {
		switch {
		case other.ID == t.ID:
		case other.Name == t.Name || other.ID == t.Name:
			return Errorf(Conflict, "The backup target %s exists already.", t.Name)
		case other.Repository == t.Repository:
			return Errorf(Conflict, "The backup target %s has this repository already.", other.Name)
		}
	}
	switch {
	case strings.Contains(t.Name, "/"):
		return Errorf(Invalid, "The backup target's name must not contain a slash.")
	case (t.Dir == "") == (t.S3 == nil):
		return Errorf(Invalid, "A backup target needs either a directory or an S3 URL.")
	case t.S3 == nil && !path.IsAbs(t.Dir):
		return Errorf(Invalid, "The backup target's directory must be an absolute path.")
	case t.S3 == nil:
		return nil
	case t.S3.URL == "":
		return Errorf(Invalid, "The S3 URL must not be empty.")
	}
	return firstOf(
		checkRunes("The S3 URL", t.S3.URL, maxBackupLocation, unicode.IsControl),
		checkText("The S3 region", t.S3.Region),
		checkText("The S3 access key", t.S3.AccessKey),
		checkText("The S3 secret key", t.S3.SecretKey),
		checkLines("The CA certificate", t.S3.CACert, all.caLimit()),
	)
}

func (s backupState) createBackupTarget(o *CreateBackupTarget) ([]string, *Error) {
	t := o.Target
	if err := s.t.checkBackupTarget(&t); err != nil {
		return nil, err
	}
	if _, exists := s.t.backupTarget(t.ID); exists {
		return nil, Errorf(Conflict, "The backup target %s exists already.", t.ID)
	}
	if !s.node().hasNode(t.Home) {
		t.Home = ""
	}
	if t.Default = t.Default || s.t.becomesDefault(&t); t.Default {
		s.clearDefaultBackupTarget()
	}
	t.Unread = UnreadTarget{}
	t.Created, t.Collector, t.Health = s.t.meta.Time, t.Home, BackupTargetHealth{Versioned: t.Health.Versioned}
	s.saveBackupTarget(t)
	return []string{t.ID}, nil
}

// becomesDefault reports whether a target is the first that this cluster can write to.
func (t *tables) becomesDefault(target *BackupTarget) bool {
	_, taken := t.backupTarget("")
	return !taken && !target.ReadOnly
}

func (s backupState) clearDefaultBackupTarget() {
	if old, ok := s.t.backupTarget(""); ok {
		t := *old
		t.Default = false
		s.saveBackupTarget(t)
	}
}

func (s backupState) updateBackupTarget(o *UpdateBackupTarget) ([]string, *Error) {
	old, ok := s.t.backupTargets.Get(o.ID)
	if !ok {
		return nil, missingBackupTarget(o.ID)
	}
	t := *old
	t.VerifyDays, t.ReadOnly = cmp.Or(o.VerifyDays, t.VerifyDays), t.ReadOnly && !o.Writable
	t.Name, t.Default = cmp.Or(o.Name, t.Name), t.Default || o.Default || s.t.becomesDefault(&t)
	if o.Dir != "" || o.S3 != nil {
		t.Dir, t.S3 = o.Dir, o.S3
	}
	set(&t.Policy, o.Policy)
	if err := s.t.checkBackupTarget(&t); err != nil {
		return nil, err
	}
	if t.S3 == nil || old.S3 == nil || t.S3.URL != old.S3.URL {
		s.forgetLocks(t.ID)
	}
	if old.ReadOnly && !t.ReadOnly && s.t.allKnow(CommandSet20) {
		s.quota().remeterReadOnlyTargets()
	}
	if o.Default {
		s.clearDefaultBackupTarget()
	}
	s.saveBackupTarget(t)
	return []string{t.ID}, nil
}

func (s backupState) announceBackupTarget(t *BackupTarget, action string, failed bool, format string, args ...any) {
	s.event().announce(&LogEvent{
		Action: action, Failed: failed, Message: fmt.Sprintf(format, args...), Node: s.node().nodeName(t.Collector),
		ObjectType: "backup_target", Object: t.ID, ObjectName: t.Name,
	})
}

// checkMayHoldState keeps the cluster's state from administrators. It has the CA's private key,
// which gives root on every host.
func (t *BackupTarget) checkMayHoldState() *Error {
	if !t.AddedThroughAPI {
		return nil
	}
	return Errorf(Forbidden, "The cluster's state holds the keys of all hosts, and administrators may know the recovery key of target %s. "+
		"Use a target that root added on a node with 'kilonova backup target add'.", t.Name)
}
