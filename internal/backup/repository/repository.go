package repository

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/kilonova/kilonova/internal/backup/store"
)

const (
	// format is the newest format that this package reads, and the one that it writes.
	format = 1
	// ChunkSize is the unit of deduplication, in bytes.
	ChunkSize = 1 << 20
	// MaxDiskSize is the size of the largest disk, in bytes.
	MaxDiskSize = 64 << 40

	// workers is the number of chunks that one operation has in flight.
	workers = 16
	// maxRecordBytes limits a manifest and every other object that is not a chunk.
	maxRecordBytes = 32 << 20
	// cleanupTimeout limits the cleanup after an operation whose context may have ended.
	cleanupTimeout = 10 * time.Second
)

// Errors of this package wrap one of these, or one of package store, such as store.ErrFull.
var (
	ErrNoRepository = errors.New("there is no backup repository")
	errNotEmpty     = errors.New("the target is not empty and is not a backup repository")
	ErrExists       = errors.New("already exists")
	ErrWrongKey     = errors.New("the recovery key does not belong to this repository")
	ErrNewerFormat  = errors.New("a newer version of Kilonova is needed")
	ErrNotOwner     = errors.New("the repository belongs to another cluster")
	ErrNotFound     = errors.New("not found")
	ErrUnlisted     = errors.New("backups that the catalog knows have no manifest")
	ErrDamaged      = errors.New("damaged")
	errLeaseLost    = errors.New("the backup was deleted, restarted or taken for abandoned while it was written")
)

// Owner identifies the cluster that writes to a repository. Cluster and Token must both match.
type Owner struct {
	Cluster string `json:"cluster"` // the cluster's ID, which error messages show
	Token   string `json:"token"`   // from NewOwnerToken; not a secret
}

// NewOwnerToken returns a random token. A cluster takes a new one each time it creates or adopts a
// repository, which tells it apart from a copy of itself.
func NewOwnerToken() string { return rand.Text() }

// config is the content of store.Marker.
type config struct {
	About    string    `json:"about"`
	Format   int       `json:"format"`
	ID       string    `json:"id"`
	Created  time.Time `json:"created"`
	KeyCheck string    `json:"key_check"`
	Owner    Owner     `json:"owner"`
}

// Repository is an open repository. It needs no closing; the caller closes the store.
type Repository struct {
	store   store.Store
	key     Key
	owner   Owner
	id      string
	records sealer // for all that is not a chunk

	history     store.Locker // nil unless the store has Object Lock and the repository is only read; see history.go
	lockUnknown bool
	locks       *LockCache // may be nil

	listed map[string][]string // the names of manifests by their IDs; see ForMany
}

func newRepository(st store.Store, key Key, owner Owner) *Repository {
	return &Repository{store: st, key: key, owner: owner, records: newSealer(key.derive("records"))}
}

func (k Key) check() string { return hex.EncodeToString(k.derive("check")[:16]) }

// Init creates a repository in an empty store. It returns ErrExists if the store holds a
// repository, and errNotEmpty if it holds anything else.
func Init(ctx context.Context, st store.Store, key Key, owner Owner) (*Repository, error) {
	if owner.Token == "" {
		return nil, errors.New("a new repository needs an owner token")
	}
	r, err := Plan(ctx, st, key, owner)
	if err != nil {
		return nil, err
	}
	return r.createConfig(ctx, randomHex(16))
}

// Plan makes the checks of Init, and writes nothing.
func Plan(ctx context.Context, st store.Store, key Key, owner Owner) (*Repository, error) {
	switch _, err := st.Get(ctx, store.Marker, nil, maxRecordBytes); {
	case err == nil:
		return nil, fmt.Errorf("a backup repository %w in %s: adopt it with its recovery key", ErrExists, st)
	case !errors.Is(err, store.ErrNotFound):
		return nil, err
	}
	r := newRepository(st, key, owner)
	return r, r.checkEmpty(ctx)
}

func (r *Repository) createConfig(ctx context.Context, id string) (*Repository, error) {
	r.id = id
	return r.saveConfig(ctx, config{
		About:  "Encrypted backups of Kilonova. Read them with 'kilonova backup list' and the recovery key.",
		Format: format, ID: r.id, Created: time.Now().UTC().Truncate(time.Second), KeyCheck: r.key.check(), Owner: r.owner,
	})
}

// saveConfig writes the configuration and reads it back, which reveals most competing writers.
func (r *Repository) saveConfig(ctx context.Context, c config) (*Repository, error) {
	data, err := json.MarshalIndent(c, "", "  ")
	if err == nil {
		err = r.store.Put(ctx, store.Marker, append(data, '\n'))
	}
	if err == nil {
		err = r.CheckOwner(ctx)
	}
	if err != nil {
		return nil, err
	}
	return r, nil
}

// checkEmpty returns errNotEmpty if the store has any object but the marker.
func (r *Repository) checkEmpty(ctx context.Context) error {
	return r.store.List(ctx, "", func(o store.Object) error {
		if o.Name == store.Marker {
			return nil
		}
		return fmt.Errorf("%w: %s holds %q", errNotEmpty, r.store, o.Name)
	})
}

// Open opens a repository. Anybody with the key can read; each operation that writes checks that
// the repository belongs to owner. With the zero Owner nothing is ever written, and in a bucket with
// Object Lock the locked backups are read even if their objects were deleted or overwritten.
func Open(ctx context.Context, st store.Store, key Key, owner Owner) (*Repository, error) {
	r := newRepository(st, key, owner)
	if err := r.open(ctx); err != nil {
		return nil, err
	}
	return r, nil
}

func (r *Repository) open(ctx context.Context) (err error) {
	if r.owner == (Owner{}) {
		r.history, err = lockerOf(ctx, r.store)
		if r.lockUnknown = errors.Is(err, store.ErrDenied); err != nil && !r.lockUnknown {
			return err
		}
	}
	c, err := r.loadConfig(ctx)
	r.id = c.ID
	return err
}

func (r *Repository) loadConfig(ctx context.Context) (c config, err error) {
	use := func(data []byte) (err error) {
		if c, err = decodeConfig(data); err == nil && c.KeyCheck != r.key.check() {
			err = ErrWrongKey
		}
		if err != nil {
			return fmt.Errorf("open %s: %w", r.store, err)
		}
		return nil
	}
	var data []byte
	if r.history != nil {
		_, err = oldestValid(ctx, r.history, store.Marker, nil, maxRecordBytes, use)
	} else if data, err = r.store.Get(ctx, store.Marker, nil, maxRecordBytes); err == nil {
		err = use(data)
	}
	if errors.Is(err, store.ErrNotFound) {
		err = fmt.Errorf("%w in %s: check the location, and that it is mounted", ErrNoRepository, r.store)
	}
	if err != nil {
		return config{}, err
	}
	return c, nil
}

func decodeConfig(data []byte) (c config, err error) {
	if err := checkFormat(data); err != nil {
		return c, fmt.Errorf("%s: %w", store.Marker, err)
	}
	if json.Unmarshal(data, &c) != nil || c.KeyCheck == "" {
		return c, fmt.Errorf("%s is %w", store.Marker, ErrDamaged)
	}
	return c, nil
}

// checkFormat reads only the format number of a JSON object, whose other fields may have changed.
func checkFormat(data []byte) error {
	var head struct{ Format int }
	switch {
	case json.Unmarshal(data, &head) != nil || head.Format < 1:
		return fmt.Errorf("it is %w: it has no format number", ErrDamaged)
	case head.Format > format:
		return fmt.Errorf("%w: it has format %d, and this version reads format %d", ErrNewerFormat, head.Format, format)
	}
	return nil
}

// ID returns the random ID that the repository got when it was created.
func (r *Repository) ID() string { return r.id }

// Owner returns the current owner.
func (r *Repository) Owner(ctx context.Context) (Owner, error) {
	c, err := r.loadConfig(ctx)
	return c.Owner, err
}

// CheckOwner returns ErrNotOwner unless the repository belongs to the owner that opened it.
func (r *Repository) CheckOwner(ctx context.Context) error {
	current, err := r.Owner(ctx)
	if err == nil && (current != r.owner || r.owner.Token == "") {
		err = fmt.Errorf("write to %s: %w, %.64q; adopt the target to take it over", r.store, ErrNotOwner, current.Cluster)
	}
	return err
}

// Adopt makes the owner that opened the repository its only writer. The former owner's backups and
// collections fail from then on, including those that are running.
func (r *Repository) Adopt(ctx context.Context) error {
	if r.owner.Token == "" {
		return errors.New("adopting a repository needs an owner token")
	}
	c, err := r.loadConfig(ctx)
	if err != nil {
		return err
	}
	c.Owner = r.owner
	_, err = r.saveConfig(ctx, c)
	return err
}

// RemoveIfEmpty undoes Init, for a caller that could not record the key. It returns errNotEmpty if
// anything was stored.
func (r *Repository) RemoveIfEmpty(ctx context.Context) error {
	if err := r.CheckOwner(ctx); err != nil {
		return err
	}
	if err := r.checkEmpty(ctx); err != nil {
		return err
	}
	return r.store.Delete(ctx, store.Marker)
}

// list returns the objects with a prefix, of which there are few.
func (r *Repository) list(ctx context.Context, prefix string) (objects []store.Object, err error) {
	err = r.store.List(ctx, prefix, func(o store.Object) error {
		objects = append(objects, o)
		return nil
	})
	return objects, err
}

// deleted reports whether an object is certainly gone. It asks for a list, because a proxy in front
// of S3 may answer 404 for reasons of its own.
func (r *Repository) deleted(ctx context.Context, name string) bool {
	objects, err := r.list(ctx, name)
	return err == nil && len(objects) == 0
}

// getRecord reads an object that is not a chunk. It passes store.ErrNotFound on.
func (r *Repository) getRecord(ctx context.Context, name string) ([]byte, error) {
	data, err := r.store.Get(ctx, name, nil, maxRecordBytes+sealOverhead)
	if err != nil && !errors.Is(err, store.ErrCorrupt) {
		return nil, err
	}
	if err == nil {
		data, err = r.records.unseal(nil, name, data)
	}
	if err != nil {
		return nil, fmt.Errorf("%s is %w: %v", name, ErrDamaged, err)
	}
	return data, nil
}

func randomHex(bytes int) string {
	b := make([]byte, bytes)
	rand.Read(b)
	return hex.EncodeToString(b)
}

// cleanupContext outlives ctx for a short time.
func cleanupContext(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
}
