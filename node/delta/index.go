package delta

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/kilonova/kilonova/internal/backup/repository"
)

const (
	segmentBytes = repository.SegmentChunks * repository.ChunkSize
	hashBytes    = len(repository.Hash{})
	entryBytes   = 2 + hashBytes
)

// version identifies one state of an index file. The zero version stands for a file that is missing or
// damaged.
type version struct {
	Update  string `json:"update"`  // the random ID of the call of Stage or Record that led to it
	Writing bool   `json:"writing"` // the disk is half written, and the file has no segments
}

// indexHeader begins an index file. The segments that have data follow, in order.
type indexHeader struct {
	version
	Manifest string `json:"manifest"`
	Size     int64  `json:"size"` // of the backup's disk; the rest of a larger local disk is zeros
}

func (h indexHeader) usable() bool { return h.Update != "" && !h.Writing }

// segment is the part of an index for 4 GiB of a disk.
type segment struct {
	hash   repository.Hash // zero unless it is from a backup
	chunks []repository.Chunk
}

func segmentsIn(size int64) int64 { return (size + segmentBytes - 1) / segmentBytes }

// encodeSegment returns the segment's hash, and for each chunk its place in the segment and its hash.
func encodeSegment(s segment) []byte {
	out := append(make([]byte, 0, hashBytes+len(s.chunks)*entryBytes), s.hash[:]...)
	for _, c := range s.chunks {
		out = append(binary.BigEndian.AppendUint16(out, uint16(c.Position%repository.SegmentChunks)), c.Hash[:]...)
	}
	return out
}

func decodeSegment(data []byte, number int64) (s segment, err error) {
	if len(data) < hashBytes || (len(data)-hashBytes)%entryBytes != 0 {
		return s, errDamaged
	}
	s.hash = repository.Hash(data)
	previous := int64(-1)
	for raw := range slices.Chunk(data[hashBytes:], entryBytes) {
		slot := int64(binary.BigEndian.Uint16(raw))
		if slot <= previous || slot >= repository.SegmentChunks {
			return segment{}, errDamaged
		}
		previous = slot
		s.chunks = append(s.chunks, repository.Chunk{Position: number*repository.SegmentChunks + slot, Hash: repository.Hash(raw[2:])})
	}
	return s, nil
}

// readIndexHeader returns the header of an index, or the zero header if it cannot be read.
func (d Dir) readIndexHeader(key string) (h indexHeader) {
	r, err := d.openFile(key, indexSuffix, &h)
	if err != nil {
		return indexHeader{}
	}
	r.close()
	return h
}

// Applied returns the ID of the manifest that a disk equals, or "" if that is not known.
func (d Dir) Applied(key string) string {
	if h := d.readIndexHeader(key); h.usable() {
		return h.Manifest
	}
	return ""
}

// Record notes that a disk equals a disk of a backup, as it does after a restore.
func (d Dir) Record(ctx context.Context, repo *repository.Repository, m *repository.Manifest, disk Disk) error {
	index, err := repo.DiskIndex(m, disk.Name)
	if err != nil {
		return err
	}
	header := indexHeader{version{Update: rand.Text()}, m.ID, index.Size()}
	err = d.writeFile(disk.Key, indexSuffix, header, func(w *fileWriter) error {
		for number := range segmentsIn(index.Size()) {
			s, err := fetchSegment(ctx, index, number)
			if err == nil {
				err = w.addSegment(0, number, s)
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("keep the index of disk %s: %w", disk.Name, err)
	}
	return nil
}

func fetchSegment(ctx context.Context, index *repository.DiskIndex, number int64) (s segment, err error) {
	s.hash, _ = index.SegmentHash(number)
	s.chunks, err = index.Chunks(ctx, number)
	return s, err
}

func (w *fileWriter) addSegment(disk int, number int64, s segment) error {
	if len(s.chunks) == 0 {
		return nil
	}
	return w.add(record{kindSegment, disk, number, encodeSegment(s)})
}

// keptIndex reads the segments of an index file.
type keptIndex struct {
	file   *fileReader
	header indexHeader
	next   record // the first one that segment has not returned
}

// openIndex returns the index of a disk, or false unless all of it can be read and used.
func (d Dir) openIndex(key string) (*keptIndex, bool) {
	k := &keptIndex{}
	r, err := d.openFile(key, indexSuffix, &k.header)
	if err != nil {
		return nil, false
	}
	err = r.each(func(record) error { return nil })
	r.close()
	if err != nil || !k.header.usable() {
		return nil, false
	}
	k.file, err = d.openFile(key, indexSuffix, &k.header)
	return k, err == nil
}

func (k *keptIndex) size() int64 { return k.header.Size }
func (k *keptIndex) close()      { k.file.close() }

func (k *keptIndex) segment(_ context.Context, number int64) (s segment, err error) {
	for k.next.kind != kindEnd && (k.next.kind != kindSegment || k.next.number < number) {
		if k.next, err = k.file.decodeRecord(); err != nil {
			return s, err
		}
	}
	if k.next.kind == kindEnd || k.next.number != number {
		return s, nil
	}
	return decodeSegment(k.next.body, number)
}
