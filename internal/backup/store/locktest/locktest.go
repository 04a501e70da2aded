// Package locktest sets up a bucket with Object Lock on a test's own S3 server, and does to it what a
// stolen key could.
package locktest

import (
	"context"
	"net/http"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
)

// Bucket is a bucket on a server that speaks plain HTTP, with a key.
type Bucket struct {
	client *minio.Client
	name   string
}

// Open returns the bucket of that name on the server at http://HOST:PORT.
func Open(server, name, accessKey, secretKey string) (*Bucket, error) {
	client, err := minio.New(strings.TrimPrefix(server, "http://"), &minio.Options{
		Creds: credentials.NewStaticV4(accessKey, secretKey, ""), Transport: &http.Transport{DisableKeepAlives: true}, MaxRetries: 1,
	})
	return &Bucket{client, name}, err
}

// Create creates the bucket with Object Lock, and without a default retention.
func (b *Bucket) Create(ctx context.Context) error {
	return b.client.MakeBucket(ctx, b.name, minio.MakeBucketOptions{ObjectLocking: true})
}

// SetPolicy sets the bucket's policy, which is JSON.
func (b *Bucket) SetPolicy(ctx context.Context, policy string) error {
	return b.client.SetBucketPolicy(ctx, b.name, policy)
}

// Destroy tries to shorten each lock and to remove each version. It then overwrites every object, and
// deletes every second one. It returns how many versions the server removed and how many it kept.
func (b *Bucket) Destroy(ctx context.Context) (removed, kept int, err error) {
	_ = b.client.SuspendVersioning(ctx, b.name) // A server must refuse this and the changes of locks.
	var versions []minio.ObjectInfo
	for v := range b.client.ListObjectsIter(ctx, b.name, minio.ListObjectsOptions{Recursive: true, WithVersions: true}) {
		if v.Err != nil {
			return 0, 0, v.Err
		}
		versions = append(versions, v)
	}
	names := map[string]bool{}
	for _, v := range versions {
		names[v.Key] = true
		_ = b.client.PutObjectRetention(ctx, b.name, v.Key, minio.PutObjectRetentionOptions{
			GovernanceBypass: true, Mode: new(minio.Governance), RetainUntilDate: new(time.Now().Add(time.Minute)), VersionID: v.VersionID,
		})
		if b.client.RemoveObject(ctx, b.name, v.Key, minio.RemoveObjectOptions{VersionID: v.VersionID, GovernanceBypass: true}) == nil {
			removed++
		} else {
			kept++
		}
	}
	hide := false
	for name := range names {
		const garbage = "This object was overwritten by somebody who wants a ransom."
		_, err := b.client.PutObject(ctx, b.name, name, strings.NewReader(garbage), int64(len(garbage)), minio.PutObjectOptions{SendContentMd5: true})
		if hide = !hide; err == nil && hide {
			err = b.client.RemoveObject(ctx, b.name, name, minio.RemoveObjectOptions{})
		}
		if err != nil && minio.ToErrorResponse(err).StatusCode != http.StatusForbidden {
			return removed, kept, err
		}
	}
	return removed, kept, nil
}
