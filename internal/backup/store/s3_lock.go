package store

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
)

// Version is one of the contents that an object has had.
type Version struct {
	Object
	ID      string
	Current bool
}

// Locker is a Store that may have S3's Object Lock. Such a store keeps each version of an object, and
// a deletion only hides them. A locked version cannot be removed by anybody before its time.
type Locker interface {
	// HasObjectLock reports whether the bucket has Object Lock. The error is ErrDenied if the key may not ask.
	HasObjectLock(ctx context.Context) (bool, error)
	// Lock locks the current version of an object in compliance mode, at least until the given time.
	Lock(ctx context.Context, name string, until time.Time) error
	// LockedUntil returns the end of a version's lock, which may have passed, or the zero time.
	LockedUntil(ctx context.Context, v Version) (time.Time, error)
	// Versions returns the versions of the objects whose names start with prefix, oldest first.
	Versions(ctx context.Context, prefix string) ([]Version, error)
	// GetVersion is like Store.Get.
	GetVersion(ctx context.Context, v Version, buf []byte, limit int) ([]byte, error)
}

func (s *s3Store) HasObjectLock(ctx context.Context) (has bool, err error) {
	err = s.run(ctx, "read the Object Lock setting of", "", func(ctx context.Context) error {
		enabled, _, _, _, err := s.client.GetObjectLockConfig(ctx, s.location.bucket)
		has = enabled == "Enabled"
		// Servers without the feature answer in many ways. Only an outage or a denial leaves the question open.
		status := minio.ToErrorResponse(err).StatusCode
		if errors.As(err, new(*url.Error)) || status == http.StatusForbidden || status == http.StatusTooManyRequests ||
			status >= 500 && status != http.StatusNotImplemented {
			return err
		}
		return ctx.Err()
	})
	return has, err
}

func (s *s3Store) Lock(ctx context.Context, name string, until time.Time) error {
	options := minio.PutObjectRetentionOptions{Mode: new(minio.Compliance), RetainUntilDate: new(until.UTC())}
	return s.run(ctx, "lock", name, func(ctx context.Context) error {
		err := s.client.PutObjectRetention(ctx, s.location.bucket, s.key(name), options)
		if status := minio.ToErrorResponse(err).StatusCode; status >= 400 && status < 500 {
			// A server refuses to shorten a lock that another backup has set.
			mode, end, _ := s.client.GetObjectRetention(ctx, s.location.bucket, s.key(name), "")
			if mode != nil && *mode == minio.Compliance && end != nil && !end.Before(until) {
				return nil
			}
		}
		return s.confirmMissing(ctx, name, err)
	})
}

func (s *s3Store) LockedUntil(ctx context.Context, v Version) (until time.Time, err error) {
	err = s.run(ctx, "read the lock of", v.Name, func(ctx context.Context) error {
		_, end, err := s.client.GetObjectRetention(ctx, s.location.bucket, s.key(v.Name), v.ID)
		if end != nil {
			until = *end
		}
		unlocked := []string{"NoSuchObjectLockConfiguration", "ObjectLockConfigurationNotFoundError", minio.NoSuchVersion}
		if slices.Contains(unlocked, minio.ToErrorResponse(err).Code) {
			return nil
		}
		return err
	})
	return until, err
}

func (s *s3Store) Versions(ctx context.Context, prefix string) (versions []Version, err error) {
	options := minio.ListObjectsOptions{Prefix: s.key(prefix), Recursive: true, WithVersions: true}
	err = s.run(ctx, "list the versions of", prefix, func(context.Context) error {
		// The list has any number of pages, so it times out only while none arrives.
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		stalled := time.AfterFunc(s3Timeout, cancel)
		defer stalled.Stop()
		versions = nil
		for info := range s.client.ListObjectsIter(ctx, s.location.bucket, options) {
			if stalled.Reset(s3Timeout); info.Err != nil {
				return info.Err
			}
			if name, ok := strings.CutPrefix(info.Key, s.location.prefix); ok && !info.IsDeleteMarker {
				versions = append(versions, Version{objectOf(name, info), info.VersionID, info.IsLatest})
			}
		}
		return ctx.Err()
	})
	slices.Reverse(versions) // S3 lists the newest first, which also orders those of one second.
	slices.SortStableFunc(versions, func(a, b Version) int { return a.Modified.Compare(b.Modified) })
	return versions, err
}

func (s *s3Store) GetVersion(ctx context.Context, v Version, buf []byte, limit int) ([]byte, error) {
	return s.get(ctx, v.Name, v.ID, buf, limit)
}
