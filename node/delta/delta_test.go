package delta

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/kilonova/kilonova/internal/backup/repository"
	"github.com/kilonova/kilonova/internal/backup/store"
	"github.com/kilonova/kilonova/virt"
)

const (
	mib   = repository.ChunkSize
	block = mib / 4
)

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// disk is a sparse disk whose blocks each repeat one byte. It loses unsynced writes in a power cut.
type disk struct {
	size           int64
	blocks, synced map[int64]byte
	fail           func() error
}

func newDisk(size int64, blocks map[int64]byte) *disk {
	return &disk{size: size, blocks: maps.Clone(blocks), synced: maps.Clone(blocks), fail: func() error { return nil }}
}

func (d *disk) Size() int64  { return d.size }
func (d *disk) Close() error { return nil }

func (d *disk) Data(context.Context) (data []virt.Extent, err error) {
	for _, b := range slices.Sorted(maps.Keys(d.blocks)) {
		data = append(data, virt.Extent{Offset: b * block, Length: block})
	}
	return data, nil
}

func (d *disk) ReadAt(p []byte, offset int64) (int, error) {
	for at := 0; at < len(p); at += block {
		copy(p[at:], bytes.Repeat([]byte{d.blocks[(offset+int64(at))/block]}, block))
	}
	return len(p), nil
}

func (d *disk) WriteAt(p []byte, offset int64) (int, error) {
	if offset+int64(len(p)) > d.size {
		return 0, errors.New("a write beyond the end")
	}
	for at := 0; at < len(p); at += block {
		if d.blocks[(offset+int64(at))/block] = p[at]; p[at] == 0 {
			delete(d.blocks, (offset+int64(at))/block)
		}
	}
	return len(p), d.fail()
}

func (d *disk) WriteZeroes(offset, length int64) error {
	if offset+length > d.size {
		return errors.New("zeros beyond the end")
	}
	maps.DeleteFunc(d.blocks, func(b int64, _ byte) bool { return b*block >= offset && b*block < offset+length })
	return d.fail()
}

func (d *disk) Sync() error {
	err := d.fail()
	if err == nil {
		d.synced = maps.Clone(d.blocks)
	}
	return err
}

// sites has the disks of a server, their backups, and the disks of its standby.
type sites struct {
	*testing.T
	target   string
	repo     *repository.Repository
	dir      Dir
	from, to map[string]*disk
	backups  int
}

var (
	keys  = []string{"a", "b"}
	disks = []Disk{{"a", "disk-a"}, {"b", "disk-b"}}
)

// newSites returns a standby that is up to date. Disk a has data in three segments.
func newSites(t *testing.T) (*sites, *repository.Manifest) {
	s := &sites{T: t, target: t.TempDir(), dir: Dir{filepath.Join(t.TempDir(), "standbys"), "secret"}, to: map[string]*disk{}}
	st, err := store.Open(store.Config{Dir: s.target})
	check(t, err)
	s.repo, err = repository.Init(t.Context(), st, repository.NewKey(), repository.Owner{Cluster: "c", Token: "t"})
	check(t, err)
	s.from = map[string]*disk{
		"a": newDisk(3*segmentBytes, map[int64]byte{0: 1, 5: 2, segmentBytes / block: 3, 2 * segmentBytes / block: 4}),
		"b": newDisk(2*mib+block, map[int64]byte{1: 5, 8: 6}),
	}
	m := s.backup()
	for _, d := range disks {
		s.to[d.Key] = newDisk(s.from[d.Key].size, s.from[d.Key].blocks)
		check(t, s.dir.Record(t.Context(), s.repo, m, d))
	}
	return s, m
}

func (s *sites) backup() *repository.Manifest {
	s.backups++
	w, err := s.repo.Begin(s.Context(), repository.Info{ID: fmt.Sprint("backup-", s.backups), Project: "p"})
	check(s, err)
	defer w.Close()
	for _, d := range disks {
		from := s.from[d.Key]
		src := repository.Source{Name: d.Name, Reader: from, Size: from.size, Data: []repository.Range{}}
		data, _ := from.Data(s.Context())
		for _, e := range data {
			src.Data = append(src.Data, repository.Range(e))
		}
		_, err := w.WriteDisk(s.Context(), src)
		check(s, err)
	}
	m, err := w.Commit(s.Context())
	check(s, err)
	return m
}

func (s *sites) request(m *repository.Manifest) Request {
	return Request{Repo: s.repo, Manifest: m, Disks: disks, Open: func(_ context.Context, d Disk) (Reader, error) { return s.to[d.Key], nil }}
}

func (s *sites) stage(m *repository.Manifest) Stats {
	s.Helper()
	stats, err := s.dir.Stage(s.Context(), "server", s.request(m))
	check(s, err)
	return stats
}

// apply grows disks as encrypted ones do: the new part is not zeros.
func (s *sites) apply(m *repository.Manifest) error {
	return s.dir.Apply(s.Context(), "server", m.ID, keys, func(_ context.Context, d Disk, size int64) (Writer, error) {
		to := s.to[d.Key]
		if size > to.size {
			to.blocks[size/block-1], to.synced[size/block-1], to.size = 0xee, 0xee, size
		}
		return to, nil
	})
}

func (s *sites) wantEqual(m *repository.Manifest) {
	s.Helper()
	for _, key := range keys {
		if from, to := s.from[key], s.to[key]; !maps.Equal(from.blocks, to.synced) || to.size < from.size || s.dir.Applied(key) != m.ID {
			s.Fatalf("disk %s has %v of backup %q, want %v of %s", key, to.synced, s.dir.Applied(key), from.blocks, m.ID)
		}
	}
}

// The former backup is gone, and so is the target when the update is applied.
func TestStage_FetchesOnlyWhatDiffers(t *testing.T) {
	s, first := newSites(t)
	s.from["a"].blocks[1] = 9
	delete(s.from["a"].blocks, 2*segmentBytes/block)
	m := s.backup()
	check(t, s.repo.Delete(t.Context(), first.ID))
	_, err := s.repo.Collect(t.Context(), repository.CollectOptions{})
	check(t, err)
	if got, want := s.stage(m), (Stats{ChangedBytes: mib, FetchedBytes: mib + 2*36}); got != want {
		t.Errorf("the figures are %+v, want %+v: one chunk, and one segment with two entries", got, want)
	}
	if id, err := s.dir.Staged("server"); id != m.ID || err != nil || s.dir.Applied("a") != first.ID {
		t.Errorf("%q is staged (%v), and %q applied", id, err, s.dir.Applied("a"))
	}
	staged, err := os.ReadFile(filepath.Join(s.dir.Path, "server.staged"))
	if err != nil || bytes.Contains(staged, bytes.Repeat([]byte{9}, 64)) {
		t.Errorf("the staging file is not encrypted: %v", err)
	}
	check(t, os.RemoveAll(s.target))
	s.to["b"].fail = func() error { return errors.New("an unchanged disk is written") }
	check(t, s.apply(m))
	check(t, s.apply(m))
	s.wantEqual(m)
	if got := s.stage(m); got != (Stats{}) {
		t.Errorf("an update without changes has the figures %+v", got)
	}
	if names, err := s.dir.List(); err != nil || !slices.Equal(names, []string{"a", "b", "server"}) {
		t.Errorf("the directory has %v, %v", names, err)
	}
}

// A guest has written to the disks, as before a failback.
func TestStage_HashesDisksWithoutAnIndex(t *testing.T) {
	s, m := newSites(t)
	check(t, s.dir.Forget(keys...))
	s.to["a"].blocks[5], s.to["a"].blocks[40] = 7, 8
	if got := s.stage(m); got.ChangedBytes != mib || got.HashedBytes != 6*mib+block {
		t.Errorf("the figures are %+v, want one changed chunk of seven", got)
	}
	check(t, s.apply(m))
	s.wantEqual(m)
}

// Disks grow and shrink, indexes get lost, and the power fails in most updates.
func TestApply_RandomHistoriesEndEqualToTheBackup(t *testing.T) {
	s, _ := newSites(t)
	random, errCut := rand.New(rand.NewPCG(1, 2)), errors.New("power cut")
	for range 20 {
		for _, key := range keys {
			d := s.from[key]
			if random.IntN(3) == 0 {
				d.size = random.Int64N(2)*segmentBytes + (1+random.Int64N(12))*block
			}
			for range random.IntN(4) {
				d.blocks[d.size/block-1-random.Int64N(min(8, d.size/block))] = byte(random.IntN(3))
			}
			maps.DeleteFunc(d.blocks, func(b int64, v byte) bool { return v == 0 || b*block >= d.size })
			if random.IntN(6) == 0 {
				check(t, s.dir.Forget(key))
			}
		}
		m := s.backup()
		s.stage(m)
		for steps := random.IntN(3); ; steps += 2 {
			left := steps
			for _, d := range s.to {
				d.fail = func() error {
					if left--; left < 0 {
						return errCut
					}
					return nil
				}
			}
			err := s.apply(m)
			if !errors.Is(err, errCut) {
				check(t, err)
				break
			}
			for _, key := range keys {
				if d := s.to[key]; random.IntN(2) == 0 {
					d.blocks = maps.Clone(d.synced)
				} else {
					d.synced = maps.Clone(d.blocks)
				}
			}
			if random.IntN(4) == 0 {
				check(t, s.dir.Forget("server"))
				s.stage(m)
			}
		}
		s.wantEqual(m)
	}
}

func TestApply_WritesNothingFromAFileThatDoesNotFit(t *testing.T) {
	for name, spoil := range map[string]func(s *sites, path string, first *repository.Manifest){
		"missing":        func(s *sites, path string, _ *repository.Manifest) { check(s, os.Remove(path)) },
		"cut short":      func(s *sites, path string, _ *repository.Manifest) { check(s, os.Truncate(path, mib+mib/2)) },
		"another backup": func(s *sites, _ string, first *repository.Manifest) { s.stage(first) },
		"another base":   func(s *sites, _ string, _ *repository.Manifest) { check(s, s.dir.Forget("b")) },
		"altered": func(s *sites, path string, _ *repository.Manifest) {
			data, err := os.ReadFile(path)
			check(s, err)
			data[len(data)-100] ^= 1
			check(s, os.WriteFile(path, data, 0o600))
		},
	} {
		t.Run(name, func(t *testing.T) {
			s, first := newSites(t)
			s.from["a"].blocks[0], s.from["b"].blocks[0] = 8, 9
			m := s.backup()
			s.stage(m)
			spoil(s, filepath.Join(s.dir.Path, "server.staged"), first)
			if err := s.apply(m); !errors.Is(err, ErrLost) || s.to["a"].blocks[0] != 1 || s.dir.Applied("a") != first.ID {
				t.Fatalf("the error is %v, and the disk has %v", err, s.to["a"].blocks)
			}
			s.stage(m)
			check(t, s.apply(m))
			s.wantEqual(m)
		})
	}
}

func TestStage_AFailureLeavesTheStandbyAsItWas(t *testing.T) {
	s, first := newSites(t)
	s.from["a"].blocks[0] = 8
	m := s.backup()
	r, errFull := s.request(m), errors.New("full")
	r.Reserve = func(bytes int64) error { return fmt.Errorf("%w for %d", errFull, bytes) }
	if _, err := s.dir.Stage(t.Context(), "server", r); !errors.Is(err, errFull) || err.Error() != "full for 1048576" {
		t.Errorf("without space the error is %v", err)
	}
	chunks, err := s.repo.Chunks(t.Context(), m.ID)
	check(t, err)
	check(t, os.Remove(filepath.Join(s.target, chunks[1])))
	if _, err := s.dir.Stage(t.Context(), "server", s.request(m)); !errors.Is(err, repository.ErrDamaged) {
		t.Errorf("without a chunk the error is %v", err)
	}
	if names, _ := s.dir.List(); !slices.Equal(names, keys) || s.dir.Applied("a") != first.ID {
		t.Errorf("the directory has %v", names)
	}
}

func FuzzDecodeFile(f *testing.F) {
	d := Dir{f.TempDir(), "secret"}
	body := encodeSegment(segment{chunks: []repository.Chunk{{Position: 1}, {Position: 7}}})
	check(f, d.writeFile("a", indexSuffix, indexHeader{version{Update: "u"}, "m", 8 * mib}, func(w *fileWriter) error {
		return w.add(record{kind: kindSegment, body: body})
	}))
	path := filepath.Join(d.Path, "a"+indexSuffix)
	valid, err := os.ReadFile(path)
	check(f, err)
	f.Add(valid)
	f.Add(valid[:len(valid)-1])
	f.Add(body)
	f.Fuzz(func(t *testing.T, data []byte) {
		if s, err := decodeSegment(data, 3); err == nil && !bytes.Equal(encodeSegment(s), data) {
			t.Error("a segment is not written as it was read")
		}
		check(t, os.WriteFile(path, data, 0o600))
		if index, ok := d.openIndex("a"); ok {
			defer index.close()
			if s, err := index.segment(t.Context(), 0); err != nil || !bytes.Equal(encodeSegment(s), body) || len(data) < len(valid) {
				t.Errorf("an altered index is accepted: %v", err)
			}
		}
	})
}

// A disk is compared in steps of one chunk. Each kind of change is found, also in a hole and in the short last chunk.
func TestCompare_FindsTheFirstChunkThatDiffers(t *testing.T) {
	const none = -1
	for name, c := range map[string]struct {
		disk   int
		change func(*disk)
		want   int64
	}{
		"equal":         {0, func(*disk) {}, none},
		"written zeros": {0, func(d *disk) { d.blocks[40] = 0 }, none},
		"larger":        {1, func(d *disk) { d.size += 2 * mib; d.blocks[12] = 9 }, none},
		"changed":       {0, func(d *disk) { d.blocks[2*segmentBytes/block]++ }, 2 * segmentBytes},
		"lost":          {0, func(d *disk) { delete(d.blocks, 5) }, mib},
		"in a hole":     {0, func(d *disk) { d.blocks[40] = 1 }, 10 * mib},
		"last chunk":    {1, func(d *disk) { d.blocks[8]++ }, 2 * mib},
		"truncated":     {1, func(d *disk) { d.size = mib }, mib},
	} {
		s, m := newSites(t)
		local := s.to[disks[c.disk].Key]
		c.change(local)
		index, err := s.repo.DiskIndex(m, disks[c.disk].Name)
		check(t, err)
		var found Comparison
		for !found.Done && !found.Differs {
			found, err = Compare(t.Context(), index, local, found.Next, mib)
			check(t, err)
		}
		if found.Differs != (c.want != none) || found.Differs && found.Next != c.want {
			t.Errorf("%s: got %+v, want a difference at %d", name, found, c.want)
		}
	}
}
