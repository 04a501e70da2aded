package repository

import (
	"bytes"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kilonova/kilonova/internal/backup/store"
)

func nameOf(r *Repository, chunk []byte) string {
	p := r.project("p")
	return chunkName(p.dir, p.refFor(chunk))
}

// A chunk that two of three backups share is damaged. Verification names those two, and the next
// backup repairs them, although its source says that nothing has changed.
func TestVerify_NamesDamagedBackupsAndTheNextBackupRepairsThem(t *testing.T) {
	for name, damage := range map[string]func(s *memStore, name, other string){
		"missing":   func(s *memStore, name, _ string) { delete(s.objects, name) },
		"altered":   func(s *memStore, name, _ string) { s.flipBit(name) },
		"truncated": func(s *memStore, name, _ string) { s.objects[name] = memoryObject{} },
		"swapped":   func(s *memStore, name, other string) { s.objects[name] = s.objects[other] },
	} {
		t.Run(name, func(t *testing.T) {
			ctx, s := t.Context(), newMemStore()
			r, data := newRepo(t, s), content(0, 1, 2)
			m := backup(t, r, "a", source(data))
			backup(t, r, "b", source(content(0, 2, 3)))
			backup(t, r, "c", source(content(0, 1, 3)))
			damage(s, nameOf(r, content(0, 2)), nameOf(r, content(0, 1)))

			_, err := tryRestore(t, r, "a")
			wantError(t, err, ErrDamaged)
			d, err := r.OpenDisk(ctx, m, "vda")
			check(t, err)
			defer d.Close()
			_, err = d.ReadAt(make([]byte, 10), ChunkSize-5)
			wantError(t, err, ErrDamaged)

			report, err := r.Verify(ctx, VerifyOptions{})
			if err != nil || !slices.Equal(report.Intact, []string{"c"}) || len(report.Damaged) != 2 ||
				report.Chunks != 3 || report.DamagedChunks != 1 {
				t.Fatalf("the verification gives %+v, %v", report, err)
			}
			src := source(data)
			src.Parent, src.Changed = "a", []Range{}
			if m := backup(t, r, "d", src); m.ReadBytes != ChunkSize {
				t.Errorf("the next backup read %d bytes, want the damaged chunk", m.ReadBytes)
			}
			report, err = r.Verify(ctx, VerifyOptions{})
			if err != nil || len(report.Intact) != 4 || len(s.names(damagePrefix)) != 0 {
				t.Errorf("after the next backup: %+v, %v, and the marks %q", report, err, s.names(damagePrefix))
			}
			if got := make([]byte, len(data)); !readsAll(d, got) || !bytes.Equal(got, data) {
				t.Error("the open reader keeps its failure")
			}
		})
	}
}

func readsAll(d *DiskReader, into []byte) bool {
	n, _ := d.ReadAt(into, 0)
	return n == len(into)
}

func TestVerify_ReadsEachChunkOnceAndTellsAnOutageFromDamage(t *testing.T) {
	s := newMemStore()
	r := newRepo(t, s)
	backup(t, r, "a", source(content(0, 1, 1)))
	backup(t, r, "b", source(content(0, 1)))
	shared := nameOf(r, content(0, 1))
	var reads atomic.Int64
	var last Progress
	report, err := s.as(r, func(_, name string) error {
		if name == shared {
			reads.Add(1)
		}
		return nil
	}).Verify(t.Context(), VerifyOptions{IDs: []string{"a", "b", "none"}, Progress: func(p Progress) { last = p }})
	if err != nil || reads.Load() != 1 || len(report.Intact) != 2 || last.Done != 3*ChunkSize || last.Total != last.Done {
		t.Fatalf("%d reads, %+v, %+v, %v", reads.Load(), last, report, err)
	}
	wantError(t, report.Damaged[0].Err, ErrNotFound)

	_, err = s.as(r, func(_, name string) error {
		if name == shared {
			return store.ErrUnavailable
		}
		return nil
	}).Verify(t.Context(), VerifyOptions{})
	wantError(t, err, store.ErrUnavailable)

	s.flipBit(shared)
	reader, err := Open(t.Context(), s, r.key, Owner{})
	check(t, err)
	if report, err := reader.Verify(t.Context(), VerifyOptions{}); len(report.Damaged) != 2 || len(s.names(damagePrefix)) > 0 {
		t.Errorf("a reader's verification gives %+v, %v, and writes %q", report, err, s.names(damagePrefix))
	}
}

func TestList_UnreadableManifestDoesNotHideTheOthers(t *testing.T) {
	s := newMemStore()
	r := newRepo(t, s)
	good, bad := backup(t, r, "good", source(content(1))), backup(t, r, "bad", source(content(2)))
	s.flipBit(bad.object)
	// A manifest is bound to its name, so a copy cannot pass for another backup.
	s.objects[strings.Replace(good.object, "good", "copy", 1)] = s.objects[good.object]
	backups, unreadable, err := r.List(t.Context())
	if err != nil || len(backups) != 1 || backups[0].ID != "good" || len(unreadable) != 2 {
		t.Fatalf("the list is %v, %v, %v", backups, unreadable, err)
	}
	wantError(t, unreadable[0].Err, ErrDamaged)
}

func TestList_FailsIfAListedManifestIsNotReturned(t *testing.T) {
	s := newMemStore()
	r := newRepo(t, s)
	m := backup(t, r, "there", source(content(1)))
	_, _, err := s.as(r, func(op, name string) error {
		if op == "get" && name == m.object {
			return store.ErrNotFound
		}
		return nil
	}).List(t.Context())
	wantError(t, err, store.ErrUnavailable)
}

// A round reads a chunk again only if it may have changed: it was written since, or another
// verification has found it damaged.
func TestVerify_ARoundSkipsOnlyChunksThatAreUnchanged(t *testing.T) {
	s := newMemStore()
	r := newRepo(t, s)
	backup(t, r, "a", source(content(100)))
	verify := func(o VerifyOptions, chunks int64, damaged int) {
		t.Helper()
		s.now = s.now.Add(time.Second)
		if report, err := r.Verify(t.Context(), o); err != nil || report.Chunks != chunks || len(report.Damaged) != damaged {
			t.Fatalf("the verification gives %+v, %v", report, err)
		}
	}
	round := VerifyOptions{Round: time.Unix(1e9, 0)}
	verify(round, 1, 0)
	verify(round, 0, 0)
	verify(VerifyOptions{Round: round.Round.Add(time.Hour)}, 1, 0)

	name := nameOf(r, content(100))
	intact := s.objects[name]
	s.flipBit(name)
	verify(round, 1, 1)
	s.objects[name] = memoryObject{s.objects[name].data, intact.modified} // as if it had rotted
	verify(round, 1, 1)
	check(t, s.Delete(t.Context(), damageMark(r.project("p").dir, r.project("p").refFor(content(100)))))
	delete(s.objects, name)
	verify(round, 1, 1)
}
