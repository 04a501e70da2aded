package backups

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backup/repository"
	"github.com/kilonova/kilonova/internal/backup/store"
	"github.com/kilonova/kilonova/node/printable"
)

// errNoAnswer is the cause of an Open that took too long.
var errNoAnswer = fmt.Errorf("%w: it does not answer", store.ErrOutage)

// Repository is the open repository of a target.
type Repository struct {
	*repository.Repository
	store store.Store
}

// Close releases the connections to the target.
func (r *Repository) Close() { _ = r.store.Close() }

// Open opens the repository of a target, and checks that it is the one that the target was added
// with. It waits at most 30 seconds. The caller closes the result. Errors name the target and hold no
// secret.
func Open(ctx context.Context, view *cluster.View, t *cluster.BackupTarget) (*Repository, error) {
	return openWithin(ctx, view, t, defaultTiming.open)
}

func openWithin(ctx context.Context, view *cluster.View, t *cluster.BackupTarget, limit time.Duration) (*Repository, error) {
	return openWith(ctx, view, t, limit, repository.Open)
}

func openWith(ctx context.Context, view *cluster.View, t *cluster.BackupTarget, limit time.Duration, open opener) (*Repository, error) {
	r, err := connect(ctx, t, ownerOf(view, t), limit, open)
	if err == nil && r.ID() != t.Repository {
		err = fmt.Errorf("%s holds another repository", r.store)
		r.Close()
	}
	elsewhere := errors.Is(err, repository.ErrNoRepository) || errors.Is(err, repository.ErrWrongKey) ||
		errors.Is(err, store.ErrUnavailable) && !errors.Is(err, store.ErrOutage) || r != nil
	switch {
	case err == nil:
		return r, nil
	case t.Dir != "" && elsewhere:
		err = fmt.Errorf("%w; every node that uses the target must have the same directory mounted", err)
	}
	return nil, fmt.Errorf("open backup target %s: %w", t.Name, err)
}

// ownerOf returns the zero Owner, with which nothing can be written, for a read-only target.
func ownerOf(view *cluster.View, t *cluster.BackupTarget) repository.Owner {
	if t.ReadOnly {
		return repository.Owner{}
	}
	owner := repository.Owner{Token: t.OwnerToken}
	if a := view.Authority(); a != nil {
		owner.Cluster = a.ClusterID
	}
	return owner
}

// opener is repository.Open or repository.Init.
type opener func(context.Context, store.Store, repository.Key, repository.Owner) (*repository.Repository, error)

// toAdopt returns an opener that replaces a lost configuration of the target's repository.
func toAdopt(t *cluster.BackupTarget) opener {
	return func(ctx context.Context, st store.Store, key repository.Key, owner repository.Owner) (*repository.Repository, error) {
		return repository.OpenToAdopt(ctx, st, key, owner, t.Repository)
	}
}

func connect(ctx context.Context, t *cluster.BackupTarget, owner repository.Owner, limit time.Duration, open opener) (*Repository, error) {
	key, err := repository.ParseKey(t.RecoveryKey)
	if err != nil {
		return nil, err
	}
	config := store.Config{Dir: t.Dir}
	if s := t.S3; s != nil {
		config.S3 = &store.S3Config{
			URL: s.URL, Region: s.Region, AccessKey: s.AccessKey, SecretKey: s.SecretKey, CACert: s.CACert,
			VirtualHosted: s.VirtualHosted, Proxy: s.Proxy,
		}
	}
	st, err := store.Open(config)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeoutCause(store.WithRetryFor(ctx, 0), limit, errNoAnswer)
	defer cancel()
	r, err := open(ctx, st, key, owner)
	if err != nil {
		if context.Cause(ctx) == errNoAnswer {
			err = fmt.Errorf("%s: %w within %v", st, errNoAnswer, limit)
		}
		_ = st.Close()
		return nil, err
	}
	return &Repository{r, st}, nil
}

// Targets tries targets for the API. Its errors have a code, hold no secret, and are meant for an
// administrator. The zero value is ready to use.
type Targets struct{}

// Prepare makes a new target ready for cluster.CreateBackupTarget. It creates a repository at the
// target's location, with t.RecoveryKey or else a new key. With adopt, it instead takes over the
// repository that is there, whose former cluster can then no longer write to it. The repository
// of a read-only target is only opened. Prepare sets t.RecoveryKey, t.Repository, t.OwnerToken and
// t.Health.Versioned.
//
// The caller calls undo if the command is refused, but not if its outcome is unknown.
func (Targets) Prepare(ctx context.Context, view *cluster.View, t *cluster.BackupTarget, adopt bool) (undo func(context.Context), err error) {
	key := repository.NewKey()
	if t.RecoveryKey != "" || adopt {
		if key, err = repository.ParseKey(t.RecoveryKey); err != nil {
			return nil, unusableTarget(err)
		}
	}
	t.RecoveryKey, t.OwnerToken = key.Text(), repository.NewOwnerToken()
	open := opener(repository.Init)
	if adopt {
		open = toAdopt(t)
	} else if t.ReadOnly {
		open = repository.Open
	}
	r, err := connect(ctx, t, ownerOf(view, t), defaultTiming.open, open)
	if err != nil {
		return nil, unusableTarget(err)
	}
	defer r.Close() // undo may still use it: Close only drops idle connections.
	if err = r.checkListing(ctx); err == nil && !adopt {
		err = r.checkLock(ctx, t)
	}
	if err != nil {
		if !adopt && !t.ReadOnly {
			_ = r.RemoveIfEmpty(ctx) // If this fails, the next request reports the repository.
		}
		return nil, unusableTarget(err)
	}
	if t.Repository = r.ID(); t.ReadOnly {
		return func(context.Context) {}, nil
	}
	t.Health.Versioned = store.Versioned(ctx, r.store)
	if !adopt {
		return func(ctx context.Context) { _ = r.RemoveIfEmpty(ctx) }, nil
	}
	for other := range view.BackupTargets() {
		if other.Repository == t.Repository {
			return nil, cluster.Errorf(cluster.Conflict, "The backup target %s has this repository already.", other.Name)
		}
	}
	former, err := r.Owner(ctx)
	if err == nil {
		err = r.Adopt(ctx)
	}
	if err != nil {
		return nil, unusableTarget(err)
	}
	return func(ctx context.Context) {
		if again, err := repository.Open(ctx, r.store, key, former); err == nil && r.CheckOwner(ctx) == nil {
			_ = again.Adopt(ctx) // If this fails, the former cluster reports the fault and can adopt it back.
		}
	}, nil
}

// Check reports why Prepare could not create a repository for a new target, as far as reads show that.
func (Targets) Check(ctx context.Context, t cluster.BackupTarget) error {
	t.RecoveryKey = repository.NewKey().Text()
	r, err := connect(ctx, &t, repository.Owner{}, defaultTiming.open, repository.Plan)
	if err != nil {
		return unusableTarget(err)
	}
	r.Close()
	return nil
}

// Try checks that this node can use an existing target, for example with a new location or new
// credentials. A new location must list all backups that the catalog knows. With adopt, Try takes the
// repository over from whichever cluster owns it.
func (Targets) Try(ctx context.Context, view *cluster.View, t *cluster.BackupTarget, adopt bool) error {
	open := opener(repository.Open)
	if adopt {
		open = toAdopt(t)
	}
	r, err := openWith(ctx, view, t, defaultTiming.open, open)
	if err != nil {
		return unusableTarget(err)
	}
	defer r.Close()
	if err := r.checkListing(ctx); err != nil {
		return unusableTarget(err)
	}
	if t.ReadOnly {
		return nil
	}
	if old, ok := view.BackupTarget(t.ID); ok && locationOf(old) != locationOf(t) {
		if err = r.CheckListed(ctx, catalogOf(view, t.ID).Complete); errors.Is(err, repository.ErrUnlisted) {
			err = fmt.Errorf("%w; copy the whole target first, or delete these backups", err)
		}
	}
	switch {
	case err != nil:
	case adopt:
		err = r.Adopt(ctx)
	default:
		err = r.CheckOwner(ctx)
	}
	if err == nil {
		err = r.checkLock(ctx, t)
	}
	if err != nil {
		return unusableTarget(err)
	}
	return nil
}

// checkLock tries Object Lock if the target is to use it.
func (r *Repository) checkLock(ctx context.Context, t *cluster.BackupTarget) error {
	if !t.Policy.ObjectLock || t.ReadOnly {
		return nil
	}
	return r.CheckLock(ctx)
}

// SavedProject returns the project that a backup describes, or nil if it describes none.
func (Targets) SavedProject(ctx context.Context, view *cluster.View, b *cluster.Backup) (*cluster.SavedProject, error) {
	t, _ := view.BackupTarget(b.Target)
	r, err := Open(ctx, view, t)
	if err != nil {
		return nil, unusableTarget(err)
	}
	defer r.Close()
	m, err := r.Manifest(ctx, b.Stored.Manifest)
	if err != nil {
		return nil, unusableTarget(err)
	}
	description := []byte(m.Description)
	if _, shared := m.Disk(cluster.BackupProjectDisk); shared {
		if description, err = r.ReadJSON(ctx, m, cluster.BackupProjectDisk); err != nil {
			return nil, unusableTarget(err)
		}
	}
	return cluster.DecodeSavedProject(description)
}

// checkListing fails unless a listing shows the marker, which was just read. If a host name is wrongly
// taken to begin with the bucket, objects can be read and written, but every listing is empty.
func (r *Repository) checkListing(ctx context.Context) error {
	listed := false
	err := r.store.List(ctx, store.Marker, func(o store.Object) error {
		listed = listed || o.Name == store.Marker
		return nil
	})
	if err == nil && !listed && !r.HasHistory() {
		err = fmt.Errorf("%s has the file %s but does not list it; with --virtual-hosted, the host name must begin with the bucket", r.store, store.Marker)
	}
	return err
}

func locationOf(t *cluster.BackupTarget) string {
	if t.S3 != nil {
		return t.S3.URL
	}
	return t.Dir
}

func unusableTarget(err error) error {
	code := cluster.Invalid
	if errors.Is(err, repository.ErrExists) || errors.Is(err, repository.ErrNotOwner) {
		code = cluster.Conflict
	}
	return cluster.Errorf(code, "The backup target cannot be used: %s.", printable.Text(err.Error(), maxErrorBytes))
}
