// Package store keeps the named objects of a backup repository in a directory or an S3 bucket.
//
// A store promises that an object is either whole or absent, that a write is durable once it is
// acknowledged, and that reads and lists see every acknowledged write and deletion. It needs no
// locks and no conditional writes. All methods are safe for concurrent use, and return when their
// context ends, even if the target hangs.
//
// An operation that returned an error may still take effect later, and may still use the buffer
// that it was given. The caller must not reuse that buffer.
package store

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"
)

// Marker is the object that makes a directory or a prefix a repository, and the only one whose name
// has no slash. A directory without it counts as unmounted, and accepts no other object.
const Marker = "kilonova-backups.json"

// TempPrefix is where a directory keeps files that are not complete. A crash leaves them behind.
const TempPrefix = "tmp/"

// The errors of a store wrap one of these, unless the context ended.
var (
	ErrNotFound    = errors.New("no such object")
	ErrCorrupt     = errors.New("the object cannot be read")
	ErrFull        = errors.New("the backup target is full")
	ErrDenied      = errors.New("the backup target denies access")
	ErrUnavailable = errors.New("the backup target is unavailable")
	ErrArchived    = errors.New("the object was moved to an archive storage class")

	// ErrOutage is an ErrUnavailable that may end without a change of the configuration.
	ErrOutage = fmt.Errorf("%w", ErrUnavailable)
)

// Object describes a stored object.
type Object struct {
	Name     string
	Size     int64
	Modified time.Time // by the target's clock
	Archived bool      // it cannot be read until it is restored from an archive storage class
}

// Store is a set of objects with slash-separated names.
type Store interface {
	// Put creates or replaces an object.
	Put(ctx context.Context, name string, data []byte) error
	// Get returns an object's content, in buf if it fits there. An object of more than limit bytes
	// is ErrCorrupt. Unlike that of Stat, its ErrNotFound is confirmed by a second request.
	Get(ctx context.Context, name string, buf []byte, limit int) ([]byte, error)
	// Stat describes an object.
	Stat(ctx context.Context, name string) (Object, error)
	// List calls each, in no particular order, for the objects whose names start with prefix. It
	// stops at the first error of each and returns that error.
	List(ctx context.Context, prefix string, each func(Object) error) error
	// Delete removes an object. Removing one that does not exist is not an error.
	Delete(ctx context.Context, name string) error
	// NewBatch starts a group of writes that need not be durable one by one.
	NewBatch() Batch
	// Close releases idle connections.
	Close() error
	// String returns the directory or the URL. It holds no secret.
	String() string
}

// Batch writes many objects faster than Store.Put does.
type Batch interface {
	// Put creates or replaces an object, at the latest when Flush is called.
	Put(ctx context.Context, name string, data []byte) error
	// Size returns the size of an object in the batch or in the store, ErrNotFound or ErrArchived.
	Size(ctx context.Context, name string) (int64, error)
	// Flush makes the objects durable that Put wrote or Size found. No Put may run at the same time.
	Flush(ctx context.Context) error
	// Discard drops what was not flushed, as far as that is possible. It ends the batch.
	Discard(ctx context.Context)
}

// Config names a target. Exactly one field is set.
type Config struct {
	Dir string
	S3  *S3Config
}

// Open checks the configuration and returns its store. It does not contact the target.
func Open(c Config) (Store, error) {
	switch {
	case (c.Dir == "") == (c.S3 == nil):
		return nil, errors.New("a backup target needs either a directory or an S3 URL")
	case c.S3 != nil:
		return openS3(*c.S3)
	}
	return openDir(c.Dir)
}

type noRetryKey struct{}

// WithoutRetry returns a context in which each operation is sent at most once. If such an operation
// succeeds, no copy of it can reach the target later.
func WithoutRetry(ctx context.Context) context.Context {
	return context.WithValue(ctx, noRetryKey{}, true)
}

type retryForKey struct{}

// WithRetryFor returns a context in which a request to S3 that meets ErrOutage is retried for at
// least the given time. Otherwise it is retried for a few seconds.
func WithRetryFor(ctx context.Context, d time.Duration) context.Context {
	return context.WithValue(ctx, retryForKey{}, d)
}

// Versioned reports whether a store is known to keep deleted objects as old versions.
func Versioned(ctx context.Context, s Store) bool {
	bucket, ok := s.(*s3Store)
	return ok && bucket.versioned(ctx)
}

func checkName(name string) error {
	if !fs.ValidPath(name) || name == "." {
		return fmt.Errorf("%q is not a valid object name", name)
	}
	return nil
}

// sized returns a slice of n bytes, which is buf if that is large enough.
func sized(buf []byte, n int64, limit int) ([]byte, error) {
	switch {
	case n < 0 || n > int64(limit):
		return nil, fmt.Errorf("%w: it has %d bytes, and the limit is %d", ErrCorrupt, n, limit)
	case n > int64(cap(buf)):
		return make([]byte, n), nil
	}
	return buf[:n], nil
}
