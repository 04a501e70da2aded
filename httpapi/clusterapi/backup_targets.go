package clusterapi

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// BackupRepositories reaches the repositories of backup targets from this node. Its errors have a
// code, and quote no secret.
type BackupRepositories interface {
	// Prepare creates the repository of a new target, or with adopt takes over the one that is there.
	// It sets the fields of t that identify the repository. undo reverses it.
	Prepare(ctx context.Context, view *cluster.View, t *cluster.BackupTarget, adopt bool) (undo func(context.Context), err error)

	// Check reports why Prepare could not create a repository. It writes nothing.
	Check(ctx context.Context, t cluster.BackupTarget) error

	// Try checks that this cluster can use the repository of an existing target at t's location.
	// With adopt, it takes the repository back from another cluster.
	Try(ctx context.Context, view *cluster.View, t *cluster.BackupTarget, adopt bool) error
}

// BackupTarget is a backup target as administrators see it. Others see only ID, Name, Default,
// ReadOnly, Status and KeepDeletedSeconds.
type BackupTarget struct {
	ID            string     `json:"id"`
	Name          string     `json:"name"`
	Default       bool       `json:"default"`
	HoldsState    bool       `json:"may_hold_cluster_state"` // root added it on a node
	Dir           string     `json:"dir,omitempty"`
	S3            *BackupS3  `json:"s3,omitempty"`
	Status        string     `json:"status"` // "available", "degraded" or "error"
	Fault         string     `json:"fault"`
	StoredBytes   int64      `json:"stored_bytes"`
	Collector     string     `json:"collector"`     // the name of the node that verifies and collects garbage
	Verifying     bool       `json:"verifying"`     // a requested verification has not ended
	Collecting    bool       `json:"collecting"`    // a requested garbage collection has not ended
	CollectFault  string     `json:"collect_fault"` // why the last garbage collection failed
	LastVerified  *time.Time `json:"last_verified"`
	LastCollected *time.Time `json:"last_collected"`
	Created       time.Time  `json:"created"`

	RepositoryID string `json:"repository_id,omitempty"` // the same in every cluster that has the target

	ReadOnly bool `json:"read_only"`         // another cluster writes to it
	Adopted  bool `json:"adopted,omitempty"` // the fault is that another cluster has taken it over
	BackupTargetMaintenance
	BackupTargetPolicy

	RecoveryKey string `json:"recovery_key,omitempty"` // only in the response that creates the target
}

// BackupTargetMaintenance has more on the verification and the garbage collection of a target.
type BackupTargetMaintenance struct {
	VerifyDays   int    `json:"verify_days"`   // in which each chunk is verified once; 0 if that is off
	VerifyFault  string `json:"verify_fault"`  // why a verification could not read a backup
	WaitingBytes int64  `json:"waiting_bytes"` // of StoredBytes, unused at the last garbage collection
	Warning      string `json:"warning"`       // about a setting of the storage
	LockFault    string `json:"lock_fault"`    // why a protected backup is not locked

	Days *[]BackupTargetDay `json:"days,omitempty"` // the last 31 with a backup or a collection, oldest first
}

// BackupTargetDay has the figures of a target for one day in UTC, after compression.
type BackupTargetDay struct {
	Date      string `json:"date"` // such as 2027-01-31
	SentBytes int64  `json:"sent_bytes"`
	KeptBytes int64  `json:"kept_bytes"` // at the end of the day
}

// BackupTargetRequest is the body of a request to create or change a target, below the key
// "backup_target". A change leaves the empty fields as they are.
type BackupTargetRequest struct {
	Name    string    `json:"name,omitempty"`
	Default *bool     `json:"default,omitempty"`
	Dir     string    `json:"dir,omitempty"`
	S3      *BackupS3 `json:"s3,omitempty"`

	// Adopt takes a repository over from another cluster. A new target needs RecoveryKey for that.
	RecoveryKey string `json:"recovery_key,omitempty"`
	Adopt       bool   `json:"adopt,omitempty"`

	// ReadOnly adds another cluster's repository without taking it over. It needs RecoveryKey too.
	ReadOnly   bool `json:"read_only,omitempty"`
	VerifyDays *int `json:"verify_days,omitempty"` // 0 turns automatic verification off

	// ForCopiesOf names a target whose recovery key a new one gets, so that its backups can be copied there.
	ForCopiesOf string `json:"for_copies_of,omitempty"`

	// Shared says that another cluster gets the recovery key of a new target, so it never holds this one's state.
	Shared bool `json:"shared,omitempty"`

	// These are as in BackupTargetPolicy.
	KeepDeletedSeconds *int64 `json:"keep_deleted_seconds,omitempty"`
	ObjectLock         *bool  `json:"object_lock,omitempty"`
	BandwidthLimit     *int64 `json:"bandwidth_limit,omitempty"`
	IgnoreTakeovers    *bool  `json:"ignore_takeovers,omitempty"`

	// SkipTakeoverCheck starts the servers that wait after an outage until this target has been read.
	SkipTakeoverCheck bool `json:"skip_takeover_check,omitempty"`
}

func (c *call) describeTarget(t *cluster.BackupTarget) BackupTarget {
	h := &t.Health
	out := BackupTarget{
		ID: t.ID, Name: t.Name, Default: t.Default, Dir: t.Dir, HoldsState: !t.AddedThroughAPI,
		Status: "available", Fault: h.Fault, StoredBytes: h.StoredBytes,
		Verifying: h.VerifyRequested != 0, Collecting: h.CollectRequested != 0, CollectFault: h.CollectFault,
		LastVerified: optionalTime(h.LastVerified), LastCollected: optionalTime(h.LastCollected), Created: t.Created.Std(),
		RepositoryID: t.Repository, ReadOnly: t.ReadOnly, BackupTargetPolicy: describePolicy(t.Policy),
	}
	out.VerifyDays, out.VerifyFault, out.WaitingBytes = t.VerifyInterval(), c.view.VerifyFault(t), h.WaitingBytes
	out.LockFault, out.Adopted = c.view.LockFault(t), h.IsAdopted()
	for _, fault := range []*string{&out.Fault, &out.CollectFault, &out.VerifyFault, &out.LockFault} {
		*fault = c.view.ReplaceHosts(*fault, "")
	}
	var days []BackupTargetDay
	for _, d := range h.RecentDays() {
		days = append(days, BackupTargetDay{d.Start.Std().UTC().Format(time.DateOnly), d.SentBytes, d.KeptBytes})
		out.Days = &days
	}
	if t.S3 != nil {
		out.S3 = describeS3(t.S3)
	}
	if h.Fault != "" {
		out.Status = "error"
	} else if out.CollectFault != "" || out.VerifyFault != "" || out.LockFault != "" {
		out.Status = "degraded"
	}
	if h.Versioned && t.S3 != nil {
		out.Warning = "The bucket keeps old versions, so deleted backups free no space until a lifecycle rule " +
			"expires those. The stored size leaves them out."
	}
	if n, ok := c.view.Node(t.Collector); ok {
		out.Collector = n.Name
	}
	return out
}

func (c *call) renderTarget(t *cluster.BackupTarget) any {
	if !c.admin {
		all := c.describeTarget(t)
		return map[string]any{
			"id": t.ID, "name": t.Name, "default": t.Default, "read_only": t.ReadOnly, "status": all.Status,
			"keep_deleted_seconds": all.KeepDeletedSeconds,
		}
	}
	return c.describeTarget(t)
}

// findTarget finds a target by its ID or its name, or the default target if text is empty.
func (c *call) findTarget(text string) (*cluster.BackupTarget, error) {
	t, ok := c.view.BackupTarget(text)
	switch {
	case ok:
		return t, nil
	case text == "":
		return nil, cluster.NoBackupTarget()
	}
	id := func(t *cluster.BackupTarget) string { return t.ID }
	return only("Backup target", text, withShortID(text, c.view.BackupTargets(), id), id)
}

func (c *call) pathTarget() (*cluster.BackupTarget, error) {
	return c.findTarget(rest.Param(c.r, "target"))
}

func (c *call) replyTarget(id string, err error) (BackupTarget, error) {
	if err != nil {
		return BackupTarget{}, err
	}
	t, err := c.findTarget(id)
	if err != nil {
		return BackupTarget{}, err
	}
	return c.describeTarget(t), nil
}

var ListTargets = httpRoute[None, []BackupTarget]("GET /backup-targets", forReaders, classRead, (*call).listTargets,
	spec{reply: "backup_targets", summary: "List the backup targets", doc: "#backup-targets"})

// listTargets sends its reply itself, as showTarget does, because renderTarget gives only
// administrators a whole BackupTarget.
func (c *call) listTargets() error {
	all := []any{}
	for _, t := range slices.SortedFunc(c.view.BackupTargets(), func(a, b *cluster.BackupTarget) int { return cmp.Compare(a.Name, b.Name) }) {
		all = append(all, c.renderTarget(t))
	}
	return c.reply(all, nil)
}

var ShowTarget = httpRoute[None, BackupTarget]("GET /backup-targets/{target}", forReaders, classRead, (*call).showTarget,
	spec{reply: "backup_target", summary: "Show a backup target", doc: "#backup-targets"})

func (c *call) showTarget() error {
	t, err := c.pathTarget()
	if err != nil {
		return err
	}
	return c.reply(c.renderTarget(t), nil)
}

// newTarget returns the target that a request describes, without its repository.
func (c *call) newTarget(req *BackupTargetRequest) (t cluster.BackupTarget, err error) {
	switch {
	case req.Adopt && req.ReadOnly:
		return t, cluster.Errorf(cluster.Invalid, "A target is either adopted or read-only.")
	case req.Shared && req.ForCopiesOf != "":
		return t, cluster.Errorf(cluster.Invalid, "A shared target needs a recovery key of its own.")
	case req.ReadOnly && req.RecoveryKey == "":
		return t, cluster.Errorf(cluster.Invalid, "A read-only target needs the recovery_key of its repository.")
	case !req.ReadOnly && req.Adopt != (req.RecoveryKey != ""):
		return t, cluster.Errorf(cluster.Invalid, "Taking over an existing repository needs both adopt and recovery_key. A new repository needs neither.")
	}
	t = cluster.BackupTarget{
		ID: rest.NewUUID(), Name: req.Name, Default: req.Default != nil && *req.Default, Dir: req.Dir,
		RecoveryKey: req.RecoveryKey, Home: c.Self, AddedThroughAPI: !c.socket || req.Shared, ReadOnly: req.ReadOnly,
	}
	if t.S3, err = req.S3.over(nil); err == nil {
		t.VerifyDays, err = req.verifyDays()
	}
	if err == nil {
		t.Policy, err = req.policyOver(t.Policy)
	}
	if err == nil && req.ForCopiesOf != "" {
		err = c.shareKey(&t, req.ForCopiesOf)
	}
	return t, err
}

var CreateTarget = bodyRoute("POST /backup-targets", forUnrestrictedAdmins, classSlow, (*call).createTarget,
	spec{body: "backup_target", reply: "backup_target", status: http.StatusCreated, bodyLimit: rest.MaxBodyWithCA,
		summary: "Add a backup target", doc: "#backup-targets"})

func (c *call) createTarget(req BackupTargetRequest) (BackupTarget, error) {
	t, err := c.newTarget(&req)
	if err != nil {
		return BackupTarget{}, err
	}
	var undo func(context.Context)
	if !rest.Repeats(c.r, c.view) {
		err := c.reachTarget(&t, req.Adopt, func(ctx context.Context) (err error) {
			undo, err = c.Repositories.Prepare(ctx, c.view, &t, req.Adopt)
			if cluster.CodeOf(err) == cluster.Conflict && !req.Adopt {
				return errRepositoryExists
			}
			return err
		})
		if err != nil {
			return BackupTarget{}, err
		}
	}
	id, err := c.change(&cluster.CreateBackupTarget{Target: t})
	if err != nil {
		if code := cluster.CodeOf(err); undo != nil && (code == cluster.Conflict || code == cluster.Invalid) {
			ctx, cancel := context.WithTimeout(c.r.Context(), targetTimeout)
			defer cancel()
			undo(ctx)
		}
		return BackupTarget{}, err
	}
	created, err := c.findTarget(id)
	if err != nil {
		return BackupTarget{}, err
	}
	out := c.describeTarget(created)
	if c.socket || created.AddedThroughAPI {
		out.RecoveryKey = created.RecoveryKey
	}
	return out, nil
}

// targetTimeout is how long a request waits for a target's storage.
const targetTimeout = 20 * time.Second

var errRepositoryExists = cluster.Errorf(cluster.Conflict, "This location already holds a backup repository. Give its recovery key "+
	"to take it over with its backups (--adopt --recovery-key-file FILE), or only to restore from it (--read-only). Otherwise use an empty location.").
	Plainly("This location already holds a backup repository. Give its recovery key to take it over with its backups, " +
		"or only to restore from it. Otherwise use an empty location.")

// reachTarget runs a call to BackupRepositories. It first makes the checks of Apply, so that a
// request that is going to be refused changes nothing on the target.
func (c *call) reachTarget(t *cluster.BackupTarget, adopt bool, call func(context.Context) error) error {
	switch {
	case c.Repositories == nil:
		return cluster.Errorf(cluster.Unsupported, "This node does not support backup targets.")
	case adopt && c.view.Restored().Held():
		return cluster.Errorf(cluster.Conflict, "No backup target can be adopted until the restore of the cluster is confirmed.")
	}
	if err := c.view.CheckBackupTarget(*t); err != nil {
		return err
	}
	return rest.WaitOutside(c.r, func() error {
		ctx, cancel := context.WithTimeoutCause(c.r.Context(), targetTimeout, errors.New("it does not answer"))
		defer cancel()
		return call(ctx)
	})
}

var UpdateTarget = lateBodyRoute("PATCH /backup-targets/{target}", forUnrestrictedAdmins, classSlow, (*call).updateTarget,
	spec{body: "backup_target", reply: "backup_target", bodyLimit: rest.MaxBodyWithCA,
		summary: "Change a backup target", doc: "#backup-targets"})

func (c *call) updateTarget(read lateBody[BackupTargetRequest]) (BackupTarget, error) {
	old, err := c.pathTarget()
	if err != nil {
		return BackupTarget{}, err
	}
	req, err := read()
	if err != nil {
		return BackupTarget{}, err
	}
	switch {
	case req.RecoveryKey != "", req.ForCopiesOf != "":
		return BackupTarget{}, cluster.Errorf(cluster.Invalid, "A target's recovery key cannot be changed. Add another target instead.")
	case req.Shared:
		return BackupTarget{}, cluster.Errorf(cluster.Invalid, "Only a new target can be made a shared one.")
	case req.Default != nil && !*req.Default && old.Default:
		return BackupTarget{}, cluster.Errorf(cluster.Invalid, "One target is always the default. Make another target the default instead.")
	case req.ReadOnly && (!old.ReadOnly || req.Adopt):
		return BackupTarget{}, cluster.Errorf(cluster.Invalid, "Only a new target can be made read-only. Remove this one and add it again.")
	}
	if u := old.Unread; req.SkipTakeoverCheck && u.Index != 0 && !u.Overdue {
		if c.view, err = c.commitStep(&cluster.EndTakeoverWait{Target: old.ID, Index: u.Index, Overdue: true}); err != nil {
			return BackupTarget{}, err
		}
	}
	op := &cluster.UpdateBackupTarget{ID: old.ID, Name: req.Name, Default: req.Default != nil && *req.Default, Dir: req.Dir}
	if op.S3, err = req.S3.over(old.S3); err == nil {
		op.VerifyDays, err = req.verifyDays()
	}
	if err != nil {
		return BackupTarget{}, err
	}
	op.Writable = old.ReadOnly && req.Adopt
	next, moves := *old, op.Dir != "" || op.S3 != nil
	if next.Name = cmp.Or(op.Name, old.Name); moves {
		next.Dir, next.S3 = op.Dir, op.S3
	}
	next.VerifyDays, next.ReadOnly = cmp.Or(op.VerifyDays, old.VerifyDays), old.ReadOnly && !op.Writable
	if next.Policy, err = req.policyOver(old.Policy); err != nil {
		return BackupTarget{}, err
	} else if next.Policy != old.Policy {
		op.Policy = &next.Policy
	}
	if err := c.view.CheckBackupTarget(next); (op.VerifyDays != 0 || op.Policy != nil) && err != nil {
		return BackupTarget{}, err
	}
	if moves || req.Adopt || next.Policy.ObjectLock && !old.Policy.ObjectLock {
		try := func(ctx context.Context) error { return c.Repositories.Try(ctx, c.view, &next, req.Adopt) }
		if err := c.reachTarget(&next, req.Adopt, try); err != nil {
			return BackupTarget{}, err
		}
	}
	return c.replyTarget(c.change(op))
}

var DeleteTarget = action("DELETE /backup-targets/{target}?force", forUnrestrictedAdmins, classWrite, (*call).deleteTarget,
	spec{summary: "Remove a backup target", doc: "#backup-targets"})

func (c *call) deleteTarget() error {
	t, err := c.pathTarget()
	if err != nil {
		return c.unlessRepeated(err)
	}
	force, err := c.flag("force")
	if err == nil {
		asRoot := force && c.socket
		_, err = c.change(&cluster.DeleteBackupTarget{ID: t.ID, Force: force, ForgetProtected: asRoot})
	}
	return err
}

var ShowRecoveryKey = route("GET /backup-targets/{target}/recovery-key", forUnrestrictedAdmins, classRead, (*call).showRecoveryKey,
	spec{reply: "recovery_key", prepare: (*call).markSecret,
		summary: "Return the `recovery_key`, and record an event. Only the local socket shows the key of a target that was added there."})

func (c *call) showRecoveryKey() (string, error) {
	t, err := c.pathTarget()
	if err != nil {
		return "", err
	}
	if !c.socket && !t.AddedThroughAPI {
		return "", cluster.Errorf(cluster.Forbidden, "Root added this target on a node, and it may hold the cluster's state. "+
			"Only root on a node can read its key, with `kilonova backup target recovery-key`.")
	}
	return t.RecoveryKey, nil
}

// markSecret records a request for a secret even if it is refused, and keeps the reply out of
// caches.
func (c *call) markSecret() {
	rest.AuditRead(c.r)
	c.w.Header().Set("Cache-Control", "no-store")
}

var VerifyTarget = route("POST /backup-targets/{target}/verify", forAdmins, classWrite, (*call).verifyTarget,
	spec{reply: "backup_target", status: http.StatusAccepted, summary: "Verify all of a target's backups"})

func (c *call) verifyTarget() (BackupTarget, error) {
	return c.maintainTarget(&cluster.MaintainBackupTarget{Verify: true})
}

var CollectTarget = route("POST /backup-targets/{target}/collect?now", forAdmins, classWrite, (*call).collectTarget,
	spec{reply: "backup_target", status: http.StatusAccepted, routerChecks: forMembers, summary: "Collect a target's garbage"})

func (c *call) collectTarget() (BackupTarget, error) {
	now, err := c.flag("now")
	if err = cmp.Or(err, c.requireAdmin()); err != nil {
		return BackupTarget{}, err
	}
	return c.maintainTarget(&cluster.MaintainBackupTarget{Collect: true, Now: now})
}

func (c *call) maintainTarget(op *cluster.MaintainBackupTarget) (BackupTarget, error) {
	t, err := c.pathTarget()
	if err != nil {
		return BackupTarget{}, err
	}
	op.ID = t.ID
	return c.replyTarget(c.change(op))
}
