package repository

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
)

func tryCopy(ctx context.Context, from, to *Repository, id string) (*Manifest, error) {
	m, err := from.Manifest(ctx, id)
	if err != nil {
		return nil, err
	}
	w, err := to.Begin(ctx, m.Info)
	if err != nil {
		return nil, err
	}
	defer w.Close()
	if err := w.CopyDisks(ctx, from, m, nil); err != nil {
		return nil, err
	}
	return w.Commit(ctx)
}

func secondRepo(t *testing.T, first *Repository, st *memStore) *Repository {
	r, err := Init(t.Context(), st, first.key, testOwner)
	check(t, err)
	return r
}

type byteCounter struct{ atomic.Int64 }

func (c *byteCounter) WaitN(_ context.Context, n int) error {
	c.Add(int64(n))
	return nil
}

// The copy of a second backup reads and sends only its index and its one new chunk. A chunk that has a
// tombstone on the second target gets another generation there.
func TestCopy_SendsOnlyMissingChunks(t *testing.T) {
	st := newMemStore()
	from := newRepo(t, st)
	to := secondRepo(t, from, newMemStore())
	backup(t, from, "first", source(content(9, 1, 0, 2, 3)))
	backup(t, from, "second", source(content(9, 1, 0, 2, 4)))
	p := to.project("p")
	doomed := p.refFor(content(0, 2))
	check(t, to.writeTombstones(t.Context(), tombstonePrefix+p.dir+"/"+randomHex(16), []garbage{{chunk: doomed}}))
	_, err := tryCopy(t.Context(), from, to, "first")
	check(t, err)

	var read atomic.Int64
	counted := st.as(from, func(op, name string) error {
		if op == "get" && strings.HasPrefix(name, chunkPrefix) {
			read.Add(1)
		}
		return nil
	})
	var throttled byteCounter
	m, err := tryCopy(WithThrottle(t.Context(), &throttled), counted, to, "second")
	if check(t, err); read.Load() != 2 || m.UploadedBytes == 0 || throttled.Load() < m.UploadedBytes {
		t.Errorf("the copy read %d chunks and sent %d bytes, and %d passed the throttle", read.Load(), m.UploadedBytes, throttled.Load())
	}
	check(t, to.store.Delete(t.Context(), chunkName(p.dir, doomed)))
	wantRestore(t, to, "first", content(9, 1, 0, 2, 3))
	wantRestore(t, to, "second", content(9, 1, 0, 2, 4))
}

func TestCopy_RefusesDamageAndAnotherKey(t *testing.T) {
	st := newMemStore()
	from := newRepo(t, st)
	backup(t, from, "b", source(content(0, 1)))
	if _, err := tryCopy(t.Context(), from, newRepo(t, newMemStore()), "b"); err == nil {
		t.Error("the backup was copied to a repository with another key")
	}
	p := from.project("p")
	st.flipBit(chunkName(p.dir, p.refFor(content(0, 1))))
	to := secondRepo(t, from, newMemStore())
	_, err := tryCopy(t.Context(), from, to, "b")
	wantError(t, err, ErrDamaged)
	_, err = to.Manifest(t.Context(), "b")
	wantError(t, err, ErrNotFound)
}
