package repository

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
)

// The index of a disk is cut into segments, which are stored as chunks. Only the segments in use
// are in memory.
const (
	segmentChunks = 4096
	// entryBytes is the size of an entry: the chunk's position in the segment, a location, a ref.
	entryBytes = 2 + 1 + len(ref{})
	// locationObject says that the chunk is an object of its own. Other values are left for packs.
	locationObject = 1
)

// segment is a manifest's reference to a part of an index. Parts without data are left out.
type segment struct {
	Number    int64 `json:"number"`
	Chunk     ref   `json:"chunk"`
	DataBytes int64 `json:"data_bytes,omitempty"` // in its chunks; 0 in older manifests
}

// entry says which chunk is at a position of a disk, counted in chunks.
type entry struct {
	position int64
	chunk    ref
}

func encodeSegment(entries []entry) []byte {
	out := make([]byte, 0, len(entries)*entryBytes)
	for _, e := range entries {
		out = binary.BigEndian.AppendUint16(out, uint16(e.position%segmentChunks))
		out = append(append(out, locationObject), e.chunk[:]...)
	}
	return out
}

func decodeSegment(data []byte, number, diskSize int64) ([]entry, error) {
	if len(data) == 0 || len(data)%entryBytes != 0 {
		return nil, errors.New("it has the wrong length")
	}
	entries := make([]entry, 0, len(data)/entryBytes)
	previous := int64(-1)
	for raw := range slices.Chunk(data, entryBytes) {
		slot := int64(binary.BigEndian.Uint16(raw))
		position := number*segmentChunks + slot
		if slot <= previous || slot >= segmentChunks || position >= chunksIn(diskSize) || raw[2] != locationObject {
			return nil, fmt.Errorf("entry %d is invalid", len(entries))
		}
		previous = slot
		entries = append(entries, entry{position, ref(raw[3:])})
	}
	return entries, nil
}

// readSegment returns the entries of a segment, in order.
func (p *project) readSegment(ctx context.Context, s segment, diskSize int64) (entries []entry, err error) {
	err = withBuffers(func(b *buffers) error {
		data, err := p.read(ctx, s.Chunk, b)
		if err != nil {
			return fmt.Errorf("read index: %w", err)
		}
		if entries, err = decodeSegment(data, s.Number, diskSize); err != nil {
			return fmt.Errorf("read index: %s is %w: %v", chunkName(p.dir, s.Chunk), ErrDamaged, err)
		}
		return nil
	})
	return entries, err
}

// readEntry returns the content of a disk's chunk, which lies in b.
func (p *project) readEntry(ctx context.Context, e entry, diskSize int64, b *buffers) ([]byte, error) {
	data, err := p.read(ctx, e.chunk, b)
	if want := chunkLength(e.position, diskSize); err == nil && int64(len(data)) != want {
		err = fmt.Errorf("%s is %w: it has %d bytes instead of %d", chunkName(p.dir, e.chunk), ErrDamaged, len(data), want)
	}
	if err != nil {
		return nil, fmt.Errorf("read offset %d: %w", e.position*ChunkSize, err)
	}
	return data, nil
}

func chunksIn(size int64) int64 { return (size + ChunkSize - 1) / ChunkSize }

// chunkLength is ChunkSize for every chunk but the last.
func chunkLength(position, diskSize int64) int64 { return min(ChunkSize, diskSize-position*ChunkSize) }

// findEntry returns the chunk at a position, or false if it is all zeros.
func findEntry(entries []entry, position int64) (ref, bool) {
	i, ok := slices.BinarySearchFunc(entries, position, func(e entry, p int64) int { return int(e.position - p) })
	if !ok {
		return ref{}, false
	}
	return entries[i].chunk, true
}

// Range is a part of a disk, in bytes.
type Range struct{ Offset, Length int64 }

// appendRange adds a range that follows the others, and joins it with the last if they touch.
func appendRange(ranges []Range, r Range) []Range {
	if last := len(ranges) - 1; last >= 0 && ranges[last].Offset+ranges[last].Length == r.Offset {
		ranges[last].Length += r.Length
		return ranges
	}
	return append(ranges, r)
}

// chunkSet has one bit for each chunk of a disk.
type chunkSet []uint64

// chunksTouching returns the chunks that overlap the ranges, or all chunks if ranges is nil.
func chunksTouching(ranges []Range, size int64) (chunkSet, error) {
	if ranges == nil {
		ranges = []Range{{0, size}}
	}
	set := make(chunkSet, (chunksIn(size)+63)/64)
	for _, r := range ranges {
		if r.Offset < 0 || r.Length < 0 || r.Offset > size || r.Length > size-r.Offset {
			return nil, fmt.Errorf("the range of %d bytes at %d is outside the disk of %d bytes", r.Length, r.Offset, size)
		}
		if r.Length > 0 {
			set.add(r.Offset/ChunkSize, chunksIn(r.Offset+r.Length))
		}
	}
	return set, nil
}

func (s chunkSet) add(from, to int64) {
	for i := from; i < to; i++ {
		s[i/64] |= 1 << (i % 64)
	}
}

func (s chunkSet) has(i int64) bool { return s[i/64]&(1<<(i%64)) != 0 }
