package repository

import (
	"context"
	"fmt"
	"sync/atomic"
)

// SegmentChunks is the number of chunk positions that one segment of an index covers.
const SegmentChunks = segmentChunks

// Hash identifies content within one project of the repositories that share a key.
type Hash [32]byte

// Chunk is a part of a disk that is not all zeros.
type Chunk struct {
	Position int64 // in chunks
	Hash     Hash

	generation byte
}

// DiskIndex lets a caller compare a disk of a backup with a copy, and read only what differs. It checks
// everything that it reads against its hash, whoever wrote it. It is safe for concurrent use.
type DiskIndex struct {
	project *project
	disk    Disk
	fetched atomic.Int64
}

// DiskIndex returns the index of a disk of a backup. It makes no request.
func (r *Repository) DiskIndex(m *Manifest, name string) (*DiskIndex, error) {
	disk, ok := m.Disk(name)
	if !ok {
		return nil, fmt.Errorf("disk %q was %w in backup %s", name, ErrNotFound, m.ID)
	}
	p := r.project(m.Project)
	p.suspect = true
	return &DiskIndex{project: p, disk: disk}, nil
}

// Size returns the size of the disk in bytes.
func (x *DiskIndex) Size() int64 { return x.disk.Size }

// FetchedBytes returns the uncompressed size of the segments and chunks that were read.
func (x *DiskIndex) FetchedBytes() int64 { return x.fetched.Load() }

// SegmentHash returns the hash of a segment, or false if the segment has no data. Segments with equal
// hashes have equal chunks.
func (x *DiskIndex) SegmentHash(number int64) (Hash, bool) {
	s, ok := x.disk.segment(number)
	return s.Chunk.hash(), ok
}

// Chunks reads the chunks of a segment, in order.
func (x *DiskIndex) Chunks(ctx context.Context, number int64) ([]Chunk, error) {
	s, ok := x.disk.segment(number)
	if !ok {
		return nil, nil
	}
	entries, err := x.project.readSegment(ctx, s, x.disk.Size)
	x.fetched.Add(int64(len(entries) * entryBytes))
	chunks := make([]Chunk, len(entries))
	for i, e := range entries {
		chunks[i] = Chunk{e.position, e.chunk.hash(), e.chunk[32]}
	}
	return chunks, err
}

// HashOf returns the hash of the content of one chunk, or false if it is all zeros.
func (x *DiskIndex) HashOf(content []byte) (Hash, bool) {
	if isZero(content) {
		return Hash{}, false
	}
	return x.project.refFor(content).hash(), true
}

// Fetch reads chunks that Chunks has returned. It calls use concurrently and in no fixed order. The
// content is valid only during the call.
func (x *DiskIndex) Fetch(ctx context.Context, chunks []Chunk, use func(c Chunk, content []byte) error) error {
	return inParallel(ctx, len(chunks), func(ctx context.Context, i int) error {
		c := chunks[i]
		e := entry{c.Position, ref(append(c.Hash[:], c.generation))}
		return withBuffers(func(b *buffers) error {
			content, err := x.project.readEntry(ctx, e, x.disk.Size, b)
			if err != nil {
				return err
			}
			x.fetched.Add(int64(len(content)))
			return use(c, content)
		})
	})
}
