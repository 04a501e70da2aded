package resync

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"io"
	"slices"
)

const (
	// blockBytes is the unit of comparison. Its hash costs 0.2 % of it.
	blockBytes = 16 << 10

	// maxWrite is the size of the largest write, in bytes.
	maxWrite = 32 << 20
)

// header names the range of a write.
type header struct {
	Offset int64
	Length uint32
}

type readWriter interface {
	io.ReaderAt
	io.WriterAt
}

// A first copy is compared with an empty disk, which needs no hashing on either side.
var (
	zeros    [blockBytes]byte
	zeroHash = sha256.Sum256(zeros[:])
)

func hashes(data []byte) (all []byte) {
	for block := range slices.Chunk(data, blockBytes) {
		sum := zeroHash
		if !bytes.Equal(block, zeros[:]) {
			sum = sha256.Sum256(block)
		}
		all = append(all, sum[:]...)
	}
	return all
}

// compare reads the other side's hashes, and returns one byte for each block that says whether it differs.
func compare(stream io.Reader, data []byte) ([]byte, error) {
	blocks := slices.Collect(slices.Chunk(data, blockBytes))
	theirs := make([]byte, len(blocks)*sha256.Size)
	if _, err := io.ReadFull(stream, theirs); err != nil {
		return nil, err
	}
	differs := make([]byte, len(blocks))
	for i, block := range blocks {
		have, want := zeros[:], block
		if sum := theirs[i*sha256.Size:][:sha256.Size]; !bytes.Equal(sum, zeroHash[:]) {
			have, want = sum, hashes(block)
		}
		if !bytes.Equal(have, want) {
			differs[i] = 1
		}
	}
	return differs, nil
}

// eachRun calls do with each run of blocks that differ, and its position in data.
func eachRun(data, differs []byte, do func(run []byte, at int) error) error {
	for first := 0; first < len(differs); first++ {
		if differs[first] == 0 {
			continue
		}
		end := first + 1
		for end < len(differs) && differs[end] != 0 {
			end++
		}
		if err := do(data[first*blockBytes:min(end*blockBytes, len(data))], first*blockBytes); err != nil {
			return err
		}
		first = end
	}
	return nil
}

// writeDifferences returns when the disk at the other end of the stream has data at offset.
func writeDifferences(stream io.ReadWriter, data []byte, offset int64) error {
	if err := binary.Write(stream, binary.BigEndian, header{offset, uint32(len(data))}); err != nil {
		return err
	}
	differs, err := compare(stream, data)
	if err != nil {
		return err
	}
	send := func(run []byte, _ int) error {
		_, err := stream.Write(run)
		return err
	}
	if err := send(differs, 0); err != nil {
		return err
	}
	if err := eachRun(data, differs, send); err != nil {
		return err
	}
	_, err = io.ReadFull(stream, differs[:1])
	return err
}

// ServeDifferences carries out the writes from a stream until it ends or one fails.
func ServeDifferences(stream io.ReadWriter, disk readWriter) error {
	var data []byte
	for {
		var h header
		if err := binary.Read(stream, binary.BigEndian, &h); err != nil {
			return err
		}
		if h.Offset < 0 || h.Length == 0 || h.Length > maxWrite {
			return fmt.Errorf("a write of %d bytes at offset %d is invalid", h.Length, h.Offset)
		}
		data = slices.Grow(data[:0], int(h.Length))[:h.Length]
		if err := serveOne(stream, disk, data, h.Offset); err != nil {
			return err
		}
	}
}

func serveOne(stream io.ReadWriter, disk readWriter, data []byte, offset int64) error {
	if _, err := disk.ReadAt(data, offset); err != nil {
		return err
	}
	sums := hashes(data)
	if _, err := stream.Write(sums); err != nil {
		return err
	}
	differs := make([]byte, len(sums)/sha256.Size)
	if _, err := io.ReadFull(stream, differs); err != nil {
		return err
	}
	err := eachRun(data, differs, func(run []byte, at int) error {
		if _, err := io.ReadFull(stream, run); err != nil {
			return err
		}
		_, err := disk.WriteAt(run, offset+int64(at))
		return err
	})
	if err == nil {
		_, err = stream.Write([]byte{0})
	}
	return err
}
