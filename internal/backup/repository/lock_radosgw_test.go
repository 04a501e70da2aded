package repository

import (
	"errors"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/internal/backup/store"
	"github.com/kilonova/kilonova/internal/backup/store/locktest"
	"github.com/kilonova/kilonova/internal/cephtest"
)

// The key has only the rights that the guide lists. They are enough to write, lock, collect and read, and
// the locked backups survive even the key of the bucket's owner.
func TestLock_WithTheDocumentedRightsOnRadosgw(t *testing.T) {
	c, ctx := cephtest.Local(t, 1), t.Context()
	g, err := c.StartGateway(ctx)
	check(t, err)
	owner, err := g.AddUser(ctx, "owner")
	check(t, err)
	user, err := g.AddUser(ctx, "cluster")
	check(t, err)
	bucket, err := locktest.Open(g.URL, "vault", owner.AccessKey, owner.SecretKey)
	check(t, err)
	check(t, bucket.Create(ctx))
	guide, err := os.ReadFile("../../../docs/operations/backups.md")
	check(t, err)
	policy := string(regexp.MustCompile("(?s)```json(.*?)```").FindSubmatch(guide)[1])
	check(t, bucket.SetPolicy(ctx, strings.ReplaceAll(policy, `"Effect"`, `"Principal": {"AWS": ["arn:aws:iam:::user/cluster"]}, "Effect"`)))
	st, err := store.Open(store.Config{S3: &store.S3Config{URL: g.URL + "/vault/site", AccessKey: user.AccessKey, SecretKey: user.SecretKey}})
	check(t, err)
	defer st.Close()

	r := newRepo(t, st)
	check(t, r.CheckLock(ctx))
	backups := map[string][]byte{"long": content(7, 1, 2), "short": content(7, 1, 3), "unprotected": content(7, 1, 4)}
	for id, data := range backups {
		backup(t, r, id, source(data))
	}
	for _, step := range []struct {
		id string
		d  time.Duration
	}{{"long", time.Hour}, {"long", month}, {"long", month}, {"short", time.Hour}} {
		_, err := r.Lock(ctx, step.id, LockOptions{For: step.d})
		check(t, err)
	}
	check(t, r.Delete(ctx, "unprotected"))
	if report, err := r.Collect(ctx, CollectOptions{}); err != nil || report.DeletedChunks != 2 {
		t.Fatalf("the collection ended with %+v, %v", report, err)
	}

	_, _, err = bucket.Destroy(ctx)
	check(t, err)
	reader, err := OpenToRead(ctx, st, r.key)
	check(t, err)
	wantRestore(t, reader, "long", backups["long"])
	wantRestore(t, reader, "short", backups["short"])
	// Destroy removed this manifest and put garbage in its place, which it may or may not have hidden.
	if _, err = reader.Manifest(ctx, "unprotected"); !errors.Is(err, ErrNotFound) && !errors.Is(err, ErrDamaged) {
		t.Errorf("reading the backup without a lock returned %v, want not found or damaged", err)
	}
}
