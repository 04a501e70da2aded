package repository

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/kilonova/kilonova/internal/backup/store"
)

// withGarbage returns a repository with the backup "kept", and the chunks of a deleted one.
func withGarbage(t *testing.T) (*memStore, *Repository) {
	s := newMemStore()
	r := newRepo(t, s)
	backup(t, r, "kept", source(content(100)))
	backup(t, r, "deleted", source(content(200)))
	check(t, r.Delete(t.Context(), "deleted"))
	return s, r
}

func collect(t *testing.T, r *Repository) CollectReport {
	t.Helper()
	report, err := r.Collect(t.Context(), CollectOptions{})
	check(t, err)
	return report
}

func TestCollect_DeletesNothingIfABackupIsUnreadable(t *testing.T) {
	for name, damage := range map[string]func(s *memStore, r *Repository, m *Manifest, index string){
		"altered manifest": func(s *memStore, _ *Repository, m *Manifest, _ string) { s.flipBit(m.object) },
		"altered index":    func(s *memStore, _ *Repository, _ *Manifest, index string) { s.flipBit(index) },
		"missing index":    func(s *memStore, _ *Repository, _ *Manifest, index string) { delete(s.objects, index) },
		"newer manifest": func(s *memStore, r *Repository, m *Manifest, _ string) {
			s.Put(t.Context(), m.object, r.records.seal(nil, m.object, []byte(`{"format":2}`)))
		},
		"proxy answers 404": func(s *memStore, _ *Repository, m *Manifest, _ string) {
			s.before = func(op, name string) error {
				if name == m.object && (op == "get" || op == "stat") {
					return store.ErrNotFound
				}
				return nil
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			s, r := withGarbage(t)
			m, err := r.Manifest(t.Context(), "kept")
			check(t, err)
			damage(s, r, m, chunkName(r.project("p").dir, m.Disks[0].index[0].Chunk))
			before := s.names("")
			if _, err := r.Collect(t.Context(), CollectOptions{}); err == nil || !strings.Contains(err.Error(), `"kept"`) {
				t.Errorf("the collection gives %v, want an error that names the backup", err)
			}
			if after := s.names(""); !slices.Equal(before, after) {
				t.Errorf("the objects %q became %q", before, after)
			}
			check(t, r.Delete(t.Context(), "kept"))
			if report := collect(t, r); report.StoredBytes != 0 || len(s.names("")) != 1 {
				t.Errorf("after the backup was deleted, %q are left: %+v", s.names(""), report)
			}
		})
	}
}

// A running backup defers the collection of its own project, until its lease times out.
func TestCollect_WaitsForARunningBackupUntilItsLeaseTimesOut(t *testing.T) {
	ctx := t.Context()
	s, r := withGarbage(t)
	other, err := r.Begin(ctx, Info{ID: "other", Project: "q"})
	check(t, err)
	defer other.Close()
	w, err := r.Begin(ctx, Info{ID: "running", Project: "p"})
	check(t, err)
	defer w.Close()

	s.now = s.now.Add(2 * leaseTimeout)
	check(t, s.Put(ctx, w.lease.name()+heartbeatSuffix, nil))
	if report := collect(t, r); report.DeletedChunks != 0 || report.DeferredBytes == 0 {
		t.Errorf("beside a running backup: %+v", report)
	}
	s.now = s.now.Add(leaseTimeout)
	if report := collect(t, r); report.DeletedChunks != 2 || report.DeferredBytes != 0 {
		t.Errorf("after the timeout: %+v", report)
	}
	_, err = w.Commit(ctx)
	wantError(t, err, errLeaseLost)
	_, err = other.Commit(ctx)
	check(t, err)
}

// A deletion times out, and reaches the store long after its collection has ended.
func TestCollect_LateDeletionCannotHitALaterBackup(t *testing.T) {
	s, r := withGarbage(t)
	var late sync.Map
	collect(t, s.as(r, func(op, name string) error {
		if op == "delete" && strings.HasPrefix(name, chunkPrefix) {
			if _, retried := late.LoadOrStore(name, true); !retried {
				return store.ErrUnavailable
			}
		}
		return nil
	}))
	collect(t, r)
	backup(t, r, "again", source(content(200)))
	for name := range late.Range {
		check(t, s.Delete(t.Context(), name.(string)))
	}
	wantRestore(t, r, "again", content(200))
	if m := backup(t, r, "once-more", source(content(200))); m.UploadedBytes != 0 {
		t.Errorf("the next generation is not deduplicated: %d bytes were uploaded", m.UploadedBytes)
	}
}

// The collector loses its right after it has published the tombstones.
func TestCollect_StopsWhenItLosesItsRight(t *testing.T) {
	s, r := withGarbage(t)
	before, deposed := s.names(""), errors.New("deposed")
	_, err := r.Collect(t.Context(), CollectOptions{Confirm: func(context.Context) error {
		if len(s.names(tombstonePrefix)) > 0 {
			return deposed
		}
		return nil
	}})
	wantError(t, err, deposed)

	next, err := Open(t.Context(), s, r.key, Owner{"cluster-b", testOwner.Token})
	check(t, err)
	_, err = next.Collect(t.Context(), CollectOptions{})
	wantError(t, err, ErrNotOwner)
	_, err = s.as(r, func(op, name string) error {
		if op == "list" && name == leasePrefix {
			return next.Adopt(t.Context())
		}
		return nil
	}).Collect(t.Context(), CollectOptions{})
	wantError(t, err, ErrNotOwner)
	if after := s.names(""); !slices.Equal(before, after) {
		t.Errorf("the objects %q became %q", before, after)
	}
	if report := collect(t, next); report.DeletedChunks != 2 {
		t.Errorf("the new owner's collection gives %+v", report)
	}
}

// quotaStore refuses writes beyond a total size.
type quotaStore struct {
	*memStore
	limit int
}

func (s *memStore) size() (total int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, o := range s.objects {
		total += len(o.data)
	}
	return total
}

func (q quotaStore) Put(ctx context.Context, name string, data []byte) error {
	if q.size()+len(data) > q.limit {
		return store.ErrFull
	}
	return q.memStore.Put(ctx, name, data)
}

// Deleting one backup frees enough for a collection, even if the target has not a byte left.
func TestCollect_FreesAFullTarget(t *testing.T) {
	s, r := withGarbage(t)
	for i := range 300 {
		p := r.project("p")
		check(t, s.Put(t.Context(), chunkName(p.dir, p.refFor(content(1000+i))), make([]byte, 100)))
	}
	r.store = quotaStore{s, s.size()}
	_, err := tryBackup(t, r, "new", source(content(300)))
	wantError(t, err, store.ErrFull)
	wantRestore(t, r, "kept", content(100))
	check(t, r.Delete(t.Context(), "kept"))
	if report := collect(t, r); report.StoredBytes != 0 {
		t.Errorf("the collection gives %+v", report)
	}
}

func TestCollect_DeletesOnlyItsOwnTemporaryFiles(t *testing.T) {
	s := newMemStore()
	r := newRepo(t, s)
	own, foreign := store.TempPrefix+strings.Repeat("A", 26), store.TempPrefix+"notes/list.txt"
	check(t, s.Put(t.Context(), own, nil))
	check(t, s.Put(t.Context(), foreign, nil))
	collect(t, r)
	if left := s.names(store.TempPrefix); len(left) != 1 || left[0] != foreign {
		t.Errorf("%q are left", left)
	}
}
