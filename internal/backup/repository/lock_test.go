package repository

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/internal/backup/store"
)

// lockingStore is a bucket with Object Lock. Its clock advances by a second with each write.
type lockingStore struct {
	*memStore
	versions []*lockedVersion
	locks    int // requests
}

type lockedVersion struct {
	store.Version
	data  []byte
	until time.Time
}

func (s *lockingStore) hide(name string) {
	for _, v := range s.versions {
		v.Current = v.Current && v.Name != name
	}
}

func (s *lockingStore) Put(_ context.Context, name string, data []byte) error {
	return s.do("put", name, func() error {
		s.now = s.now.Add(time.Second)
		s.objects[name] = memoryObject{bytes.Clone(data), s.now}
		s.hide(name)
		version := store.Version{Object: store.Object{Name: name, Modified: s.now}, ID: fmt.Sprint(s.now.Unix()), Current: true}
		s.versions = append(s.versions, &lockedVersion{Version: version, data: bytes.Clone(data)})
		return nil
	})
}

func (s *lockingStore) Delete(_ context.Context, name string) error {
	return s.do("delete", name, func() error {
		delete(s.objects, name)
		s.hide(name)
		return nil
	})
}

func (s *lockingStore) NewBatch() store.Batch                       { return s }
func (s *lockingStore) HasObjectLock(context.Context) (bool, error) { return true, nil }

func (s *lockingStore) Lock(_ context.Context, name string, until time.Time) error {
	return s.do("lock", name, func() error {
		s.locks++
		for _, v := range s.versions {
			if v.Current && v.Name == name {
				if until.After(v.until) {
					v.until = until
				}
				return nil
			}
		}
		return store.ErrNotFound
	})
}

func (s *lockingStore) version(v store.Version) *lockedVersion {
	return s.versions[slices.IndexFunc(s.versions, func(other *lockedVersion) bool { return other.ID == v.ID })]
}

func (s *lockingStore) LockedUntil(_ context.Context, v store.Version) (time.Time, error) {
	return s.version(v).until, nil
}

func (s *lockingStore) GetVersion(_ context.Context, v store.Version, buf []byte, _ int) ([]byte, error) {
	return append(buf[:0], s.version(v).data...), nil
}

func (s *lockingStore) Versions(_ context.Context, prefix string) (found []store.Version, _ error) {
	for _, v := range s.versions {
		if strings.HasPrefix(v.Name, prefix) {
			found = append(found, v.Version)
		}
	}
	return found, nil
}

// removeUnlocked removes every version that is not locked, and hides the others.
func (s *lockingStore) removeUnlocked() {
	s.versions = slices.DeleteFunc(s.versions, func(v *lockedVersion) bool {
		v.Current = false
		return !v.until.After(s.now)
	})
	clear(s.objects)
}

const month = 30 * 24 * time.Hour

// A backup reuses chunks whose first lock has almost run out. They stay for as long as the new backup,
// and a third one in the same step locks only what it adds.
func TestLock_ExtendsTheLocksOfReusedChunks(t *testing.T) {
	st := &lockingStore{memStore: newMemStore()}
	r := newRepo(t, st)
	lock := func(id string, data []byte, o LockOptions) time.Time {
		backup(t, r, id, source(data))
		st.locks, o.For = 0, month
		until, err := r.Lock(t.Context(), id, o)
		if check(t, err); until.Sub(st.now) < month-time.Minute || until.Sub(st.now) > month+maxLockStep {
			t.Fatalf("backup %s is locked for %v", id, until.Sub(st.now))
		}
		return until
	}
	first := lock("first", content(0, 1, 2, 3), LockOptions{})
	st.now = first.Add(-time.Hour)
	second := lock("second", content(0, 1, 2, 4), LockOptions{Locked: []LockedBackup{{"first", first}}})
	lock("third", content(0, 1, 2, 5), LockOptions{Locked: []LockedBackup{{"first", first}, {"second", second}}})
	if st.locks != 4 {
		t.Errorf("the third backup took %d locks, want those of a chunk, its index, its manifest and the configuration", st.locks)
	}

	st.now = second.Add(-time.Second)
	st.removeUnlocked()
	reader, err := OpenToRead(t.Context(), st, r.key)
	check(t, err)
	wantRestore(t, reader, "second", content(0, 1, 2, 4))
	wantRestore(t, reader, "third", content(0, 1, 2, 5))
	_, err = reader.Manifest(t.Context(), "first")
	wantError(t, err, ErrNotFound)
}

// Somebody has the recovery key too, and replaces each object with one that decrypts: the chunks, the
// manifest and the configuration. A later attempt under the backup's ID does not count either.
func TestHistory_IgnoresForgedVersions(t *testing.T) {
	st := &lockingStore{memStore: newMemStore()}
	r, data := newRepo(t, st), content(100, 1, 2)
	m := backup(t, r, "b", source(data))
	_, err := r.Lock(t.Context(), "b", LockOptions{For: month})
	check(t, err)
	chunks, err := r.Chunks(t.Context(), "b")
	check(t, err)

	forged := backup(t, r, "forged", source(content(100, 7, 8)))
	forged.ID = "b"
	manifest, err := encodeManifest(forged)
	check(t, err)
	for _, name := range []string{m.object, manifestPrefix + "b." + strings.Repeat("f", 32)} {
		check(t, st.Put(t.Context(), name, r.records.seal(nil, name, manifest)))
	}
	for _, name := range chunks {
		check(t, st.Put(t.Context(), name, r.project("p").sealer.seal(nil, name, content(0, 9))))
	}
	check(t, st.Put(t.Context(), store.Marker, []byte(`{"format":99}`)))

	reader, err := Open(t.Context(), st, r.key, Owner{})
	if check(t, err); reader.ID() != r.ID() {
		t.Errorf("the repository has the ID %q", reader.ID())
	}
	wantRestore(t, reader, "b", data)

	st.versions = slices.DeleteFunc(st.versions, func(v *lockedVersion) bool { return v.Name == chunks[1] && !v.Current })
	_, err = tryRestore(t, reader, "b")
	wantError(t, err, ErrDamaged)
}

// refusingStore refuses to return the current versions, as a server does for those with a client's own key.
type refusingStore struct{ *lockingStore }

func (refusingStore) Get(context.Context, string, []byte, int) ([]byte, error) {
	return nil, store.ErrUnavailable
}

func (s refusingStore) GetVersion(ctx context.Context, v store.Version, buf []byte, limit int) ([]byte, error) {
	if v.Current {
		return nil, store.ErrUnavailable
	}
	return s.lockingStore.GetVersion(ctx, v, buf, limit)
}

// Versions that cannot be read hide neither a locked chunk nor the list of backups.
func TestHistory_PassesOverUnreadableVersions(t *testing.T) {
	st := &lockingStore{memStore: newMemStore()}
	r, data := newRepo(t, st), content(100, 1)
	backup(t, r, "b", source(data))
	_, err := r.Lock(t.Context(), "b", LockOptions{For: month})
	check(t, err)
	for _, name := range append(st.names(""), manifestPrefix+"x."+strings.Repeat("0", 32)) {
		check(t, st.Put(t.Context(), name, nil))
	}
	reader, err := OpenToRead(t.Context(), refusingStore{st}, r.key)
	check(t, err)
	if all, problems, err := reader.List(t.Context()); err != nil || len(all) != 1 || len(problems) != 1 {
		t.Errorf("the list has %d backups and the problems %v: %v", len(all), problems, err)
	}
	wantRestore(t, reader, "b", data)
}

type secretiveStore struct{ *lockingStore }

func (secretiveStore) HasObjectLock(context.Context) (bool, error) { return false, store.ErrDenied }

// A key that may not ask for Object Lock finds no old versions, but takes no forged chunk either.
func TestHistory_RefusesForgedChunksWithoutTheRightToAsk(t *testing.T) {
	st := &lockingStore{memStore: newMemStore()}
	r := newRepo(t, st)
	backup(t, r, "b", source(content(0, 1)))
	p := r.project("p")
	name := chunkName(p.dir, p.refFor(content(0, 1)))
	check(t, st.Put(t.Context(), name, p.sealer.seal(nil, name, content(0, 9))))
	reader, err := OpenToRead(t.Context(), secretiveStore{st}, r.key)
	check(t, err)
	_, err = tryRestore(t, reader, "b")
	wantError(t, err, ErrDamaged)
}

func TestLock_NeedsObjectLock(t *testing.T) {
	wantError(t, newRepo(t, newMemStore()).CheckLock(t.Context()), errNoObjectLock)
}
