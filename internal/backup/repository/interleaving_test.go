package repository

import (
	"bytes"
	"errors"
	"fmt"
	"sync"
	"testing"
)

// actor runs an operation, and freezes it before one of its requests to the store.
type actor struct {
	frozen, thaw, done chan struct{}
	err                error
}

// startActor returns when the operation has made steps requests and wants to make another, or has
// ended.
func startActor(s *memStore, r *Repository, steps int, operation func(*Repository) error) *actor {
	a := &actor{frozen: make(chan struct{}), thaw: make(chan struct{}), done: make(chan struct{})}
	var mu sync.Mutex
	go func() {
		defer close(a.done)
		a.err = operation(s.as(r, func(string, string) error {
			mu.Lock()
			defer mu.Unlock()
			if steps--; steps == -1 {
				close(a.frozen)
				<-a.thaw
			}
			return nil
		}))
	}()
	select {
	case <-a.frozen:
	case <-a.done:
	}
	return a
}

func (a *actor) finish() {
	close(a.thaw)
	<-a.done
}

// race is a backup and a collection that want the same chunks: the repository has them as garbage.
type race struct {
	writerSteps, collectorSteps int
	writerStarts, writerEnds    bool   // before the collector does
	revoke                      bool   // the collectors take every running backup for abandoned
	meanwhile                   string // what runs whole while both are frozen: b backs up, c collects
}

func (c race) run(t *testing.T, s *memStore, r *Repository, data []byte) {
	complete := map[string]bool{}
	s.oldLeases = c.revoke
	write := func(id string) func(*Repository) error {
		return func(r *Repository) error {
			_, err := tryBackup(t, r, id, source(data))
			complete[id] = err == nil
			if c.revoke && errors.Is(err, errLeaseLost) {
				return nil
			}
			return err
		}
	}
	collect := func(r *Repository) error {
		_, err := r.Collect(t.Context(), CollectOptions{})
		return err
	}
	var writer, collector *actor
	if c.writerStarts {
		writer = startActor(s, r, c.writerSteps, write("frozen"))
	}
	collector = startActor(s, r, c.collectorSteps, collect)
	if !c.writerStarts {
		writer = startActor(s, r, c.writerSteps, write("frozen"))
	}
	for _, step := range c.meanwhile {
		if step == 'b' {
			check(t, write("other")(s.as(r, nil)))
		} else {
			check(t, collect(s.as(r, nil)))
		}
	}
	first, second := collector, writer
	if c.writerEnds {
		first, second = writer, collector
	}
	first.finish()
	second.finish()
	if writer.err != nil || collector.err != nil {
		t.Fatalf("%+v: the backup gives %v, and the collection %v", c, writer.err, collector.err)
	}
	for id, ok := range complete {
		got, err := tryRestore(t, s.as(r, nil), id)
		if ok && (err != nil || !bytes.Equal(got, data)) || !ok && !errors.Is(err, ErrNotFound) {
			t.Fatalf("%+v: backup %s, complete: %v, restores with %v", c, id, ok, err)
		}
	}
	if left := append(s.names(leasePrefix), s.names(tombstonePrefix)...); len(left) > 0 {
		t.Fatalf("%+v: %q were left", c, left)
	}
}

// A backup and a collection freeze before every pair of their requests, and wake in either order,
// while other backups and collections run. A backup whose Commit succeeded must restore, and one
// that failed must not be listed. Without a revoked lease, no backup may fail.
func TestCollect_NoInterleavingDamagesACompleteBackup(t *testing.T) {
	start, data := newMemStore(), content(100)
	r := newRepo(t, start)
	backup(t, r, "old", source(data))
	check(t, r.Delete(t.Context(), "old"))
	var writerSteps, collectorSteps int
	var mu sync.Mutex
	counting := func(n *int) *Repository {
		return start.clone().as(r, func(string, string) error { mu.Lock(); defer mu.Unlock(); *n++; return nil })
	}
	backup(t, counting(&writerSteps), "count", source(content(101)))
	_, err := counting(&collectorSteps).Collect(t.Context(), CollectOptions{})
	check(t, err)

	others := []string{"", "c", "b", "cb", "bc"}
	if testing.Short() {
		others = others[1:2]
	}
	for _, meanwhile := range others {
		t.Run(fmt.Sprintf("meanwhile=%s", meanwhile), func(t *testing.T) {
			for w := range writerSteps + 2 {
				for c := range collectorSteps + 3 {
					for bits := range 8 {
						race{w, c, bits&1 != 0, bits&2 != 0, bits&4 != 0, meanwhile}.run(t, start.clone(), r, data)
					}
				}
			}
		})
	}
}

// A backup is started again under its ID while the first attempt is frozen. The first attempt must
// neither succeed beside the second nor disturb it.
func TestBegin_FrozenAttemptCannotDisturbItsSuccessor(t *testing.T) {
	start := newMemStore()
	r := newRepo(t, start)
	for steps := range 25 {
		s := start.clone()
		first := startActor(s, r, steps, func(r *Repository) error {
			_, err := tryBackup(t, r, "same", source(content(100)))
			return err
		})
		_, err := tryBackup(t, s.as(r, nil), "same", source(content(200)))
		first.finish()
		switch {
		case err == nil && first.err != nil:
			wantRestore(t, s.as(r, nil), "same", content(200))
		case errors.Is(err, ErrExists) && first.err == nil:
			wantRestore(t, s.as(r, nil), "same", content(100))
		case !errors.Is(err, ErrExists):
			t.Fatalf("after %d steps: the first attempt gives %v, and the second %v", steps, first.err, err)
		}
	}
}

// Another cluster adopts the repository while the former owner's backup is frozen. That backup
// counts only if its manifest was there before.
func TestAdopt_EndsTheFormerOwnersRunningBackup(t *testing.T) {
	start := newMemStore()
	r := newRepo(t, start)
	failed := 0
	for steps := range 25 {
		s := start.clone()
		former := startActor(s, r, steps, func(r *Repository) error {
			_, err := tryBackup(t, r, "late", source(content(100)))
			return err
		})
		next, err := Open(t.Context(), s, r.key, Owner{"cluster-b", "token-b"})
		check(t, err)
		check(t, next.Adopt(t.Context()))
		before := len(s.names(manifestPrefix))
		former.finish()
		if after := len(s.names(manifestPrefix)); after > before || (former.err == nil) != (after == 1) {
			t.Fatalf("after %d steps: %d manifests became %d, and the backup gives %v", steps, before, after, former.err)
		}
		if errors.Is(former.err, ErrNotOwner) {
			failed++
		}
	}
	if failed < 10 {
		t.Errorf("only %d backups were refused", failed)
	}
}
