package repository

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kilonova/kilonova/internal/backup/store"
)

// forge stores a manifest, as anybody with the recovery key can.
func forge(t *testing.T, r *Repository, id, fields string) string {
	name := manifestPrefix + id + "." + strings.Repeat("0", 32)
	text := fmt.Sprintf(`{"format":%d,"id":%q,%s}`, format, id, fields)
	check(t, r.store.Put(t.Context(), name, r.records.seal(nil, name, []byte(text))))
	return name
}

func liveBytes() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

// Each of many small files expands to a large manifest. A list for a scan holds none of them.
func TestListExcept_HoldsNoDescriptions(t *testing.T) {
	r := newRepo(t, newMemStore())
	const count, size = 30, 1 << 20
	for i := range count {
		forge(t, r, fmt.Sprint("b", i), `"description":"`+strings.Repeat("x", size)+`"`)
	}
	before := liveBytes()
	all, _, err := r.ListExcept(t.Context(), func(string) bool { return false })
	if held := liveBytes() - before; err != nil || len(all) != count || held > count*size/3 {
		t.Errorf("a list of %d backups holds %d bytes: %v", len(all), held, err)
	}
	runtime.KeepAlive(all)
}

// Two bytes of a list would each become a large record.
func TestManifest_WithEndlessListsIsRefused(t *testing.T) {
	r := newRepo(t, newMemStore())
	forge(t, r, "lists", `"description":{"volumes":[`+strings.Repeat("0,", 1<<20)+`0]}`)
	forge(t, r, "text", `"description":["\"[`+strings.Repeat("0,", 1<<20)+`"]`)
	_, err := r.Manifest(t.Context(), "lists")
	wantError(t, err, ErrDamaged)
	_, err = r.Manifest(t.Context(), "text")
	check(t, err)
}

// slowLocks counts the requests for locks, and the most that were in flight.
type slowLocks struct {
	*lockingStore
	asked, busy atomic.Int64
	listedAll   atomic.Int64 // lists of the versions of all manifests
	overlapped  atomic.Bool
}

func (s *slowLocks) LockedUntil(ctx context.Context, v store.Version) (time.Time, error) {
	s.asked.Add(1)
	if s.busy.Add(1) > 1 {
		s.overlapped.Store(true)
	}
	defer s.busy.Add(-1)
	time.Sleep(2 * time.Millisecond)
	return s.lockingStore.LockedUntil(ctx, v)
}

// A bucket has many deleted manifests, of which one is locked. Scans ask about each only once, and in parallel.
func TestHistory_AsksOnceForTheLockOfADeletedManifest(t *testing.T) {
	st := &slowLocks{lockingStore: &lockingStore{memStore: newMemStore()}}
	r, locks := newRepo(t, st), new(LockCache)
	scan := func(deleted ...string) {
		t.Helper()
		for _, id := range deleted {
			name := forge(t, r, id, `"name":"n"`)
			if id == "locked" {
				check(t, st.Lock(t.Context(), name, st.now.Add(month)))
			}
			check(t, st.Delete(t.Context(), name))
		}
		reader, err := OpenToRead(t.Context(), st, r.key)
		check(t, err)
		reader.UseLockCache(locks)
		st.asked.Store(0)
		all, _, err := reader.ListExcept(t.Context(), func(string) bool { return false })
		if asked := st.asked.Load(); err != nil || len(all) != 1 || all[0].ID != "locked" || asked != int64(len(deleted)) {
			t.Errorf("after %d deletions, a scan asks for %d locks and finds %v: %v", len(deleted), asked, all, err)
		}
	}
	scan(strings.Fields("locked a b c d e f g h i j k l m n o p q r s t u v w x y z")...)
	scan()
	locks.nextAll = time.Now()
	scan("new")
	if !st.overlapped.Load() {
		t.Error("the requests were made one at a time")
	}
}

func (s *slowLocks) Versions(ctx context.Context, prefix string) ([]store.Version, error) {
	if prefix == manifestPrefix {
		s.listedAll.Add(1)
	}
	return s.lockingStore.Versions(ctx, prefix)
}

// Scans follow new and deleted backups without a list of all versions. They still find what a reader without a memory
// finds, whatever is hidden or forged.
func TestHistory_RoutineScansLeaveOldVersionsAlone(t *testing.T) {
	st := &slowLocks{lockingStore: &lockingStore{memStore: newMemStore()}}
	r, locks := newRepo(t, st), new(LockCache)
	add := func(id string, lockedUntil time.Time) string {
		name := forge(t, r, id, `"name":"n"`)
		if !lockedUntil.IsZero() {
			check(t, st.Lock(t.Context(), name, lockedUntil))
		}
		return name
	}
	hide := func(name string) { check(t, st.Delete(t.Context(), name)) }
	scan := func(wantAll int64, want ...string) {
		t.Helper()
		reader, err := OpenToRead(t.Context(), st, r.key)
		check(t, err)
		reader.UseLockCache(locks)
		st.listedAll.Store(0)
		names, err := reader.manifestNames(t.Context(), "")
		if slices.Sort(want); err != nil || !slices.Equal(names, want) || st.listedAll.Load() != wantAll {
			t.Fatalf("a scan lists all versions %d times, and finds %v, want %d and %v: %v", st.listedAll.Load(), names, wantAll, want, err)
		}
	}
	later := time.Now().Add(month)
	plain, ended, locked := add("plain", time.Time{}), add("ended", time.Now().Add(-time.Hour)), add("locked", later)
	scan(1, plain, ended, locked)
	hide(plain)
	hide(ended)
	fresh := add("fresh", time.Time{})
	scan(0, ended, locked, fresh)
	check(t, st.Put(t.Context(), manifestPrefix+"locked."+strings.Repeat("f", 32), []byte("a later attempt")))
	scan(0, ended, locked, fresh)

	unseen := add("unseen", later)
	hide(unseen)
	hide(locked)
	scan(1, ended, locked, fresh, unseen)
	scan(0, ended, locked, fresh, unseen)

	paused := add("paused", later)
	hide(paused)
	locks.listed = locks.listed.Add(-maxListPause)
	scan(1, ended, locked, fresh, unseen, paused)
}

// shortLists ends each list of current objects after one, and reports no error.
type shortLists struct{ *lockingStore }

func (s shortLists) List(ctx context.Context, prefix string, each func(store.Object) error) error {
	var all []store.Object
	err := s.lockingStore.List(ctx, prefix, func(o store.Object) error { all = append(all, o); return nil })
	if err != nil || len(all) == 0 {
		return err
	}
	return each(slices.MinFunc(all, func(a, b store.Object) int { return strings.Compare(a.Name, b.Name) }))
}

func TestHistory_FindsNewBackupsOnAServerThatEndsListsEarly(t *testing.T) {
	st := shortLists{&lockingStore{memStore: newMemStore()}}
	r, locks := newRepo(t, st), new(LockCache)
	want := []string{forge(t, r, "a", `"name":"n"`)}
	for _, id := range []string{"b", "c", "d"} {
		want = append(want, forge(t, r, id, `"name":"n"`))
		reader, err := OpenToRead(t.Context(), st, r.key)
		check(t, err)
		reader.UseLockCache(locks)
		if names, err := reader.manifestNames(t.Context(), ""); err != nil || !slices.Equal(names, want) {
			t.Fatalf("a scan finds %v, want %v: %v", names, want, err)
		}
	}
}

// manifestLists counts the lists of manifests.
type manifestLists struct {
	store.Store
	count int
}

func (s *manifestLists) List(ctx context.Context, prefix string, each func(store.Object) error) error {
	if strings.HasPrefix(prefix, manifestPrefix) {
		s.count++
	}
	return s.Store.List(ctx, prefix, each)
}

// An increment needs no list of manifests if its writer has the parent's name. A wrong name costs only that list.
func TestWriter_FindsItsParentByName(t *testing.T) {
	st := &manifestLists{Store: dirStore(t, t.TempDir())}
	r, data := newRepo(t, st), content(0, 1, 2)
	parent, other := backup(t, r, "parent", source(data)), backup(t, r, "other", source(content(0, 3, 4)))
	for id, c := range map[string]struct {
		object string
		lists  int
	}{"named": {parent.Object(), 0}, "stranger": {other.Object(), 1}, "gone": {manifestPrefix + "parent.0", 1}} {
		st.count = 0
		w, err := r.BeginFirst(t.Context(), Info{ID: id, Project: "p", Kind: "volume"})
		check(t, err)
		src := source(data)
		src.Parent, src.ParentObject, src.Changed = "parent", c.object, []Range{}
		progress, err := w.WriteDisk(t.Context(), src)
		check(t, err)
		_, err = w.Commit(t.Context())
		if err != nil || st.count != c.lists || progress.Read != 0 {
			t.Errorf("%s: %d lists, %d bytes read, and the error %v", id, st.count, progress.Read, err)
		}
		wantRestore(t, r, id, data)
	}
}
