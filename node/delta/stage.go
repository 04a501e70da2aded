package delta

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync"

	"github.com/kilonova/kilonova/internal/backup/repository"
	"github.com/kilonova/kilonova/virt"
)

const maxDisks = 1024

// Request says which backup some disks are to equal. It may be older than the one that they equal now.
type Request struct {
	Repo     *repository.Repository
	Manifest *repository.Manifest
	Disks    []Disk

	// Open is called for a disk without a usable index, which is then hashed.
	Open func(context.Context, Disk) (Reader, error)
	// Reserve, if not nil, is told the size of the chunks before any is fetched. An error ends the call.
	Reserve func(bytes int64) error
	// Progress, if not nil, is called often and never concurrently. Done and Total count the chunks to
	// fetch, and Read what was hashed.
	Progress func(repository.Progress)
}

// Stats describes the work of Stage. No figure is of compressed data.
type Stats struct {
	ChangedBytes int64 // in the backup's chunks that the disks do not have
	FetchedBytes int64 // from the target, in chunks and segments of indexes
	HashedBytes  int64 // read from the local disks
}

// stagedHeader begins a staging file. The new indexes of all disks follow, and then for one disk after
// the other its zeros and its data.
type stagedHeader struct {
	Update   string       `json:"update"`
	Manifest string       `json:"manifest"`
	Disks    []stagedDisk `json:"disks"`
}

type stagedDisk struct {
	Disk
	Size int64   `json:"size"`
	Base version `json:"base"` // of the disk's index when the differences were computed
}

// localIndex describes what a local disk holds.
type localIndex interface {
	size() int64
	// segment is called with ascending numbers.
	segment(ctx context.Context, number int64) (segment, error)
	close()
}

// difference is what turns a local disk into a disk of a backup. The zeros are written first.
type difference struct {
	index  *repository.DiskIndex
	zeros  []virt.Extent
	chunks []repository.Chunk
}

type stager struct {
	Request
	dir         Dir
	differences []difference // one for each disk

	mu       sync.Mutex // guards progress and the file
	progress repository.Progress
}

// Stage writes and syncs the staging file with a name, and changes no disk. It replaces an earlier file
// only if it succeeds. The figures are valid as far as it came.
func (d Dir) Stage(ctx context.Context, name string, r Request) (Stats, error) {
	if len(r.Disks) > maxDisks {
		return Stats{}, fmt.Errorf("an update has %d disks, and the limit is %d", len(r.Disks), maxDisks)
	}
	s := &stager{Request: r, dir: d}
	header := stagedHeader{Update: rand.Text(), Manifest: r.Manifest.ID}
	for i, disk := range r.Disks {
		if !validName.MatchString(disk.Key) || slices.ContainsFunc(r.Disks[:i], func(o Disk) bool { return o.Key == disk.Key }) {
			return Stats{}, fmt.Errorf("the key %.200q of disk %s is invalid or used twice", disk.Key, disk.Name)
		}
		index, err := r.Repo.DiskIndex(r.Manifest, disk.Name)
		if err != nil {
			return Stats{}, err
		}
		s.differences = append(s.differences, difference{index: index})
		header.Disks = append(header.Disks, stagedDisk{disk, index.Size(), d.readIndexHeader(disk.Key).version})
	}
	err := d.writeFile(name, stagedSuffix, header, func(w *fileWriter) error { return s.fill(ctx, w) })
	stats := Stats{ChangedBytes: s.progress.Total, HashedBytes: s.progress.Read}
	for _, diff := range s.differences {
		stats.FetchedBytes += diff.index.FetchedBytes()
	}
	return stats, err
}

// Staged returns the ID of the manifest that a staging file leads to, or "" if there is no such file.
// It does not check the rest of the file.
func (d Dir) Staged(name string) (manifestID string, err error) {
	var header stagedHeader
	r, err := d.openFile(name, stagedSuffix, &header)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return "", nil
	case err != nil:
		return "", lostIfDamaged(err)
	}
	r.close()
	return header.Manifest, nil
}

func (s *stager) fill(ctx context.Context, w *fileWriter) error {
	for i, disk := range s.Disks {
		if err := s.compare(ctx, w, i); err != nil {
			return fmt.Errorf("compare disk %s with its backup: %w", disk.Name, err)
		}
	}
	if s.Reserve != nil {
		if err := s.Reserve(s.progress.Total); err != nil {
			return err
		}
	}
	for i, disk := range s.Disks {
		if err := s.fetch(ctx, w, i); err != nil {
			return fmt.Errorf("fetch the changes of disk %s: %w", disk.Name, err)
		}
	}
	return nil
}

func (s *stager) advance(p repository.Progress) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.progress.Done += p.Done
	s.progress.Total += p.Total
	s.progress.Read += p.Read
	if s.Progress != nil {
		s.Progress(s.progress)
	}
}

func (s *stager) openLocal(ctx context.Context, disk Disk, index *repository.DiskIndex) (localIndex, error) {
	if kept, ok := s.dir.openIndex(disk.Key); ok {
		return kept, nil
	}
	if s.Open == nil {
		return nil, errors.New("the local disk has no index")
	}
	r, err := s.Open(ctx, disk)
	if err != nil {
		return nil, err
	}
	data, err := r.Data(ctx)
	if err != nil {
		r.Close()
		return nil, err
	}
	return &hashedDisk{r, data, index, func(bytes int64) { s.advance(repository.Progress{Read: bytes}) }}, nil
}

// compare finds the difference of one disk, and adds the disk's new index to the file.
func (s *stager) compare(ctx context.Context, w *fileWriter, disk int) error {
	diff := &s.differences[disk]
	local, err := s.openLocal(ctx, s.Disks[disk], diff.index)
	if err != nil {
		return err
	}
	defer local.close()
	size := diff.index.Size()
	for number := range segmentsIn(max(size, local.size())) {
		have, err := local.segment(ctx, number)
		if err != nil {
			return err
		}
		want := have
		if hash, ok := diff.index.SegmentHash(number); !ok || hash != have.hash {
			if want, err = fetchSegment(ctx, diff.index, number); err != nil {
				return err
			}
			s.advance(repository.Progress{Total: diff.add(have.chunks, want.chunks, local.size())})
		}
		if err := w.addSegment(disk, number, want); err != nil {
			return err
		}
	}
	if size > local.size() { // The new part of an encrypted disk does not read as zeros.
		diff.zero(virt.Extent{Offset: local.size(), Length: size - local.size()})
	}
	return nil
}

// add compares the chunks of one segment, and returns the size of those to fetch.
func (d *difference) add(have, want []repository.Chunk, localSize int64) (bytes int64) {
	wanted := make(map[int64]bool, len(want))
	held := make(map[int64]repository.Hash, len(have))
	for _, c := range have {
		held[c.Position] = c.Hash
	}
	for _, c := range want {
		wanted[c.Position] = true
		if hash, ok := held[c.Position]; !ok || hash != c.Hash {
			d.chunks = append(d.chunks, c)
			bytes += chunkExtent(c.Position, d.index.Size()).Length
		}
	}
	for _, c := range have {
		// The last chunk of a smaller disk overwrites only a part of the local one.
		if at := chunkExtent(c.Position, localSize); !wanted[c.Position] || at.Offset+at.Length > d.index.Size() {
			d.zero(at)
		}
	}
	return bytes
}

func (d *difference) zero(e virt.Extent) {
	if last := len(d.zeros) - 1; last >= 0 && d.zeros[last].Offset+d.zeros[last].Length == e.Offset {
		d.zeros[last].Length += e.Length
	} else {
		d.zeros = append(d.zeros, e)
	}
}

// fetch adds the difference of one disk to the file.
func (s *stager) fetch(ctx context.Context, w *fileWriter, disk int) error {
	diff := s.differences[disk]
	for _, e := range diff.zeros {
		if err := w.add(record{kindZeros, disk, e.Offset, binary.BigEndian.AppendUint64(nil, uint64(e.Length))}); err != nil {
			return err
		}
	}
	return diff.index.Fetch(ctx, diff.chunks, func(c repository.Chunk, content []byte) error {
		s.mu.Lock()
		err := w.add(record{kindData, disk, c.Position * repository.ChunkSize, content})
		s.mu.Unlock()
		s.advance(repository.Progress{Done: int64(len(content))})
		return err
	})
}
