package repository

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// spread is a disk with one small run of data at the start of each segment.
type spread struct{}

func (spread) ReadAt(p []byte, offset int64) (int, error) {
	clear(p)
	copy(p, fmt.Sprint(offset))
	return len(p), nil
}

func spreadSource(segments int64) Source {
	src := Source{Name: "vda", Reader: spread{}, Size: segments * segmentChunks * ChunkSize}
	for i := range segments {
		src.Data = append(src.Data, Range{i * segmentChunks * ChunkSize, 1})
	}
	return src
}

func unchanged(src Source, parent string) Source {
	src.Parent, src.Changed, src.TrustParent = parent, []Range{}, time.Hour
	return src
}

// A collector that crashed has left tombstones for good.
func TestWriteDisk_UnchangedBackupMakesTheSameRequestsAtAnySize(t *testing.T) {
	var requests [2]atomic.Int64
	for i, segments := range []int64{1, 20} {
		s := newMemStore()
		r := newRepo(t, s)
		check(t, r.writeTombstones(t.Context(), tombstonePrefix+r.project("p").dir+"/"+randomHex(16), []garbage{{chunk: ref{1}}}))
		first := backup(t, r, "first", spreadSource(segments))
		counting := s.as(r, func(string, string) error { requests[i].Add(1); return nil })
		second := backup(t, counting, "second", unchanged(spreadSource(segments), "first"))
		if got, want := fmt.Sprint(second.Disks), fmt.Sprint(first.Disks); got != want {
			t.Errorf("the second backup has %s, want %s", got, want)
		}
	}
	if small, large := requests[0].Load(), requests[1].Load(); small != large || small > 20 {
		t.Errorf("the backups made %d and %d requests", small, large)
	}
}

// The trust ends an hour after the check, however many backups have relied on it since.
func TestWriteDisk_LostChunkIsStoredAgainWhenTheCheckIsOld(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, data := newMemStore(), content(0, 1, 2)
		r := newRepo(t, s)
		backup(t, r, "a", source(data))
		chunks, err := r.Chunks(t.Context(), "a")
		check(t, err)
		delete(s.objects, chunks[1])
		time.Sleep(40 * time.Minute)
		if m := backup(t, r, "b", unchanged(source(data), "a")); m.ReadBytes != 0 {
			t.Errorf("a backup within the hour read %d bytes", m.ReadBytes)
		}
		time.Sleep(40 * time.Minute)
		backup(t, r, "c", unchanged(source(data), "b"))
		wantRestore(t, r, "c", data)

		s.flipBit(chunks[2])
		_, err = r.Verify(t.Context(), VerifyOptions{})
		check(t, err)
		backup(t, r, "d", unchanged(source(data), "c"))
		wantRestore(t, r, "d", data)
	})
}

// A collector has found the chunks unused. The parent then uses them, and is deleted while its child is
// written. The collector freezes before each of its requests.
func TestCollect_SparesWhatABackupTakesFromADeletedParent(t *testing.T) {
	start, data := newMemStore(), content(100)
	r := newRepo(t, start)
	backup(t, r, "old", source(data))
	check(t, r.Delete(t.Context(), "old"))
	for parentAt := range 20 {
		for childAt := parentAt; childAt < 20; childAt++ {
			s := start.clone()
			other := s.as(r, nil)
			var w *Writer
			var step atomic.Int64
			_, err := s.as(r, func(op, name string) (err error) {
				if op == "delete" && strings.HasPrefix(name, chunkPrefix) {
					return nil // These are concurrent.
				}
				now := int(step.Add(1) - 1)
				if now == parentAt {
					backup(t, other, "parent", source(data))
				}
				if now == childAt {
					if w, err = other.Begin(t.Context(), Info{ID: "child", Project: "p"}); err == nil {
						_, err = w.WriteDisk(t.Context(), unchanged(source(data), "parent"))
					}
					check(t, err)
					check(t, other.Delete(t.Context(), "parent"))
				}
				return nil
			}).Collect(t.Context(), CollectOptions{})
			if check(t, err); w != nil {
				_, err = w.Commit(t.Context())
				check(t, err)
				wantRestore(t, other, "child", data)
			}
		}
	}
}

// The project always has a running backup. The first one uses a chunk that was garbage.
func TestCollect_GetsItsTurnBetweenOverlappingBackups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRepo(t, newMemStore())
		backup(t, r, "old", source(content(0, 1, 2)))
		check(t, r.Delete(t.Context(), "old"))
		begin := func(id string, seed byte) *Writer {
			w, err := r.Begin(context.Background(), Info{ID: id, Project: "p"})
			check(t, err)
			_, err = w.WriteDisk(t.Context(), source(content(0, seed)))
			check(t, err)
			return w
		}
		first := begin("first", 1)
		if report, err := r.Collect(t.Context(), CollectOptions{AwaitBackups: time.Minute}); err != nil || report.DeletedChunks != 0 || report.DeferredBytes == 0 {
			t.Fatalf("beside a backup that does not end, the collection gives %+v, %v", report, err)
		}
		done := make(chan CollectReport)
		go func() {
			report, err := r.Collect(t.Context(), CollectOptions{AwaitBackups: time.Hour})
			if err != nil {
				t.Error(err)
			}
			done <- report
		}()
		time.Sleep(time.Minute)
		second := begin("second", 2)
		_, err := first.Commit(t.Context())
		check(t, err)
		if report := <-done; report.DeletedChunks != 2 || report.DeferredBytes != 0 {
			t.Errorf("the collection gives %+v, want one chunk and the old index deleted", report)
		}
		_, err = second.Commit(t.Context())
		check(t, err)
		wantRestore(t, r, "first", content(0, 1))
		wantRestore(t, r, "second", content(0, 2))
	})
}
