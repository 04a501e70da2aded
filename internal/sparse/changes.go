package sparse

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"slices"
)

const (
	// BlockBytes is the unit in which two disks are compared.
	BlockBytes = blockBytes

	// HashBytes is how much of a block's SHA-256 is compared.
	HashBytes = 16

	// maxHashed is how many bytes one call of Hash reads at most.
	maxHashed = 32 << 20
)

// ByteRange is a part of a disk.
type ByteRange struct {
	Offset int64 `json:"offset"`
	Length int64 `json:"length"`
}

// DiskSummary tells a sender what a disk already holds.
type DiskSummary struct {
	Data   []ByteRange `json:"data,omitempty"`   // the ranges that may hold data, ascending
	Hashes []byte      `json:"hashes,omitempty"` // of each block of the ranges that were asked for
}

var zeroSum = sha256.Sum256(zeros[:])

func hash(block []byte) [HashBytes]byte {
	sum := zeroSum
	if !bytes.Equal(block, zeros[:]) {
		sum = sha256.Sum256(block)
	}
	return [HashBytes]byte(sum[:])
}

// Hash returns the hashes of the blocks in ranges of a disk of size bytes. The last block of a range
// may be short.
func Hash(disk io.ReaderAt, size int64, ranges []ByteRange) (hashes []byte, err error) {
	buffer, left := make([]byte, maxFrame), int64(maxHashed)
	for _, r := range ranges {
		if r.Offset < 0 || r.Length <= 0 || r.Length > left || r.Offset > size-r.Length {
			return nil, fmt.Errorf("%w: the ranges must lie in a disk of %d bytes, and have at most %d bytes in all", ErrInvalid, size, maxHashed)
		}
		left -= r.Length
		for at, end := r.Offset, r.Offset+r.Length; at < end; at += maxFrame {
			data := buffer[:min(end-at, maxFrame)]
			if n, err := disk.ReadAt(data, at); n < len(data) {
				return nil, fmt.Errorf("read at offset %d: %w", at, err)
			}
			for block := range slices.Chunk(data, blockBytes) {
				sum := hash(block)
				hashes = append(hashes, sum[:]...)
			}
		}
	}
	return hashes, nil
}

// AppendChanges adds frames for the blocks of data that do not match the next hashes, including
// blocks of zeros. It also returns the remaining hashes. A block without a hash counts as changed.
func AppendChanges(stream, data []byte, offset int64, hashes []byte) (_, rest []byte) {
	const same, zeroed, written = 0, 1, 2
	start, run := 0, same
	endRun := func(end int) {
		switch run {
		case zeroed:
			stream = appendHeader(stream, offset+int64(start), uint32(end-start)|zeroFlag)
		case written:
			stream = append(appendHeader(stream, offset+int64(start), uint32(end-start)), data[start:end]...)
		}
	}
	for at := 0; at < len(data); at += blockBytes {
		block, kind := data[at:min(at+blockBytes, len(data))], written
		if sum := hash(block); bytes.HasPrefix(hashes, sum[:]) {
			kind = same
		} else if bytes.Equal(block, zeros[:len(block)]) {
			kind = zeroed
		}
		hashes = hashes[min(HashBytes, len(hashes)):]
		if kind != run || at-start == maxFrame {
			endRun(at)
			start, run = at, kind
		}
	}
	endRun(len(data))
	return stream, hashes
}
