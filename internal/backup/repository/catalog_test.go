package repository

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/internal/backup/backuptest"
)

const day = 24 * time.Hour

// simulation takes and deletes backups that share chunks, and collects garbage through a client whose
// listings omit objects. Backups also advance between the requests of a collection.
type simulation struct {
	t       *testing.T
	random  *rand.Rand
	store   *memStore
	repo    *Repository
	checker *backuptest.Checker
	plant   func(*Catalog) // a bug in what the collector is told

	complete []string
	writing  string // the ID of the running backup, if there is one
	writer   *Writer
	stage    int
	backups  int
	deleted  int64
}

func (s *simulation) catalog(context.Context) (Catalog, error) {
	c := Catalog{Complete: slices.Clone(s.complete)}
	if s.writing != "" {
		c.Writing = map[string]string{s.writing: "p"}
	}
	s.plant(&c)
	return c, nil
}

// advance takes the next step of a backup, in the order in which a node does.
func (s *simulation) advance() {
	ctx := s.t.Context()
	var err error
	switch s.stage++; s.stage {
	case 1:
		s.backups++
		s.writing = fmt.Sprint("b", s.backups)
	case 2:
		s.writer, err = s.repo.Begin(ctx, Info{ID: s.writing, Project: "p"})
	case 3:
		_, err = s.writer.WriteDisk(ctx, source(content(100+s.random.IntN(4))))
	case 4:
		_, err = s.writer.Commit(ctx)
	case 5:
		s.complete, s.writing, s.stage = append(s.complete, s.writing), "", 0
	}
	if errors.Is(err, errLeaseLost) {
		s.writer.Close()
		s.writing, s.stage, err = "", 0, nil
	}
	check(s.t, err)
}

func (s *simulation) change() {
	if s.random.IntN(3) > 0 || len(s.complete) == 0 {
		for range 1 + s.random.IntN(5) {
			s.advance()
		}
		return
	}
	i := s.random.IntN(len(s.complete))
	id := s.complete[i]
	s.complete = slices.Delete(s.complete, i, i+1)
	check(s.t, s.repo.Delete(s.t.Context(), id))
}

func (s *simulation) collect() {
	client := s.store.as(s.repo, func(op, _ string) error {
		if op == "list" && s.random.IntN(4) == 0 { // Only lists are never made in parallel.
			s.change()
		}
		return nil
	})
	salt, share := s.random.Uint32(), []uint32{0, 0, 2, 4}[s.random.IntN(4)]
	client.store.(*memStore).unlisted = func(name string) bool {
		stable, _, _ := strings.Cut(name, ".") // The rest of a manifest's or a lease's name is random.
		return (crc32.ChecksumIEEE([]byte(stable))+salt)%4 < share
	}
	report, err := client.Collect(s.t.Context(), CollectOptions{Catalog: s.catalog, Wait: time.Duration(s.random.IntN(2)) * day})
	if !errors.Is(err, ErrUnlisted) {
		check(s.t, err)
	}
	s.deleted += report.DeletedChunks
}

// simulate returns the number of chunks that were deleted, and the checker's first complaint.
func simulate(t *testing.T, seed uint64, plant func(*Catalog)) (int64, error) {
	s := &simulation{t: t, random: rand.New(rand.NewPCG(seed, 0)), store: newMemStore(), plant: plant}
	var err error
	s.repo, err = Init(t.Context(), s.store, Key{1}, testOwner)
	check(t, err)
	s.checker = backuptest.NewChecker(s.store, s.repo)
	for step := 0; step < 60 && err == nil; step++ {
		switch s.random.IntN(6) {
		case 0:
			s.store.now = s.store.now.Add(day)
		case 1, 2:
			s.collect()
		default:
			s.change()
		}
		err = s.checker.Check(t.Context(), s.complete)
	}
	if s.writer != nil {
		s.writer.Close()
	}
	return s.deleted, err
}

func TestCollect_NeverDeletesAChunkOfABackupInTheCatalog(t *testing.T) {
	seeds, deleted := uint64(300), int64(0)
	if testing.Short() {
		seeds = 50
	}
	for seed := range seeds {
		n, err := simulate(t, seed, func(*Catalog) {})
		if deleted += n; err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
	}
	if deleted < int64(seeds) {
		t.Errorf("%d seeds deleted only %d chunks", seeds, deleted)
	}
}

// The collector trusts its listing of the manifests, or that of the leases. The checker must notice.
func TestChecker_FindsAPlantedBug(t *testing.T) {
	for name, plant := range map[string]func(*Catalog){
		"manifests": func(c *Catalog) { c.Complete = nil },
		"leases":    func(c *Catalog) { c.Writing = nil },
	} {
		var err error
		for seed := uint64(0); seed < 200 && err == nil; seed++ {
			_, err = simulate(t, seed, plant)
		}
		if !errors.Is(err, backuptest.ErrLostChunk) {
			t.Errorf("with trust in the listing of %s, the checker says %v", name, err)
		}
	}
}

// A backup is deleted while the collection lists the manifests. That is no reason to stop.
func TestCollect_AcceptsABackupThatIsDeletedMeanwhile(t *testing.T) {
	_, r := withGarbage(t)
	known := []string{"kept", "deleted"}
	report, err := r.Collect(t.Context(), CollectOptions{Catalog: func(context.Context) (Catalog, error) {
		defer func() { known = known[:1] }()
		return Catalog{Complete: known}, nil
	}})
	if err != nil || report.DeletedChunks != 2 {
		t.Errorf("the collection gives %+v, %v", report, err)
	}
}

func TestCollect_UnusedChunksWaitADay(t *testing.T) {
	s, r := withGarbage(t)
	after := func(d time.Duration, deleted int64) {
		t.Helper()
		s.now = s.now.Add(d)
		report, err := r.Collect(t.Context(), CollectOptions{Wait: day})
		if err != nil || report.DeletedChunks != deleted || (report.WaitingBytes == 0) != (deleted > 0) {
			t.Fatalf("the collection gives %+v, %v; want %d chunks deleted", report, err, deleted)
		}
	}
	after(7*day, 0) // The wait begins with the first collection, however old the chunks are.
	after(day-time.Minute, 0)
	after(time.Minute, 2)

	s.now = s.now.Add(time.Hour)
	backup(t, r, "again", source(content(200)))
	check(t, r.Delete(t.Context(), "again"))
	after(day, 0) // The same chunks were stored again, so they wait again.
	r.store = quotaStore{s, s.size() - 1}
	if _, err := r.Collect(t.Context(), CollectOptions{Wait: day}); err == nil || !strings.Contains(err.Error(), "--now") {
		t.Errorf("a full target gives %v", err)
	}
	r.store = s
	after(day, 2)
}

func TestRepository_IgnoresTheFilesOfOtherPrograms(t *testing.T) {
	s, r := withGarbage(t)
	dir := r.project("p").dir
	foreign := []string{"backups/Thumbs.db", "backups/@eaDir/x", "backups/deleted.txt", "tombstones/" + dir + "/Thumbs.db", "unused/Thumbs.db"}
	for _, name := range foreign {
		check(t, s.Put(t.Context(), name, []byte("foreign")))
	}
	check(t, r.Delete(t.Context(), "deleted"))
	backup(t, r, "new", source(content(100)))
	if report := collect(t, r); report.DeletedChunks != 2 {
		t.Errorf("the collection gives %+v", report)
	}
	for _, name := range foreign {
		if len(s.names(name)) != 1 {
			t.Errorf("%s was deleted", name)
		}
	}
}

// A crashed collector has left tombstones, but the writer's NFS client remembers that their folder did
// not exist. The writer must not use those chunks.
func TestBegin_DoesNotTrustAnEmptyListOfTombstones(t *testing.T) {
	s := newMemStore()
	r := newRepo(t, s)
	p := r.project("p")
	doomed := p.refFor(content(100))
	check(t, r.writeTombstones(t.Context(), tombstonePrefix+p.dir+"/"+randomHex(16), []garbage{{chunk: doomed}}))
	stale := true
	client := s.as(r, func(op, name string) error {
		if op == "put" && strings.HasPrefix(name, tombstonePrefix) {
			stale = false
		}
		return nil
	})
	client.store.(*memStore).unlisted = func(name string) bool { return strings.HasPrefix(name, tombstonePrefix) && stale }
	backup(t, client, "b", source(content(100)))
	if used, err := r.Chunks(t.Context(), "b"); err != nil || slices.Contains(used, chunkName(p.dir, doomed)) {
		t.Errorf("the backup uses %q, %v", used, err)
	}
}
