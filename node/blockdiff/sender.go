package blockdiff

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"io"
	"iter"
	"sync"

	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

// blockBytes is the unit of comparison. Its hash costs 0.2 % of it.
const blockBytes = 16 << 10

// A description is a gzip stream that has, for each block, its guest offset in 8 bytes and its hash.
// For zeros and qcow2 tables, which compress well, it has the offset inline and the block itself.
const inline = -1

var compressors = sync.Pool{New: func() any {
	w, _ := gzip.NewWriterLevel(nil, gzip.BestSpeed) // The level is valid.
	return w
}}

// blocks cuts extents at each multiple of blockBytes.
func blocks(extents []virt.Extent) iter.Seq[virt.Extent] {
	return func(yield func(virt.Extent) bool) {
		for _, e := range extents {
			for e.Length > 0 {
				n := min(e.Length, blockBytes-e.Offset%blockBytes)
				if !yield(virt.Extent{Offset: e.Offset, Length: n}) {
					return
				}
				e.Offset, e.Length = e.Offset+n, e.Length-n
			}
		}
	}
}

// Sender is a file that does not change, and can describe its blocks.
type Sender struct {
	io.ReaderAt
	clusters func() (*disk.ClusterMap, error) // nil for a raw file
}

// NewSender returns the Sender for a file of the given size.
func NewSender(file io.ReaderAt, size int64, qcow2 bool) *Sender {
	s := &Sender{ReaderAt: file}
	if qcow2 {
		s.clusters = sync.OnceValues(func() (*disk.ClusterMap, error) { return disk.MapClusters(file, size) })
	}
	return s
}

func (s *Sender) guestOffset(offset int64) int64 {
	if s.clusters == nil {
		return offset
	}
	if m, err := s.clusters(); err == nil { // A file that cannot be mapped is sent whole.
		if guest, ok := m.GuestOffset(offset); ok {
			return guest
		}
	}
	return inline
}

// Describe returns what a Receiver needs to know about extents of the file.
func (s *Sender) Describe(extents []virt.Extent) ([]byte, error) {
	var out bytes.Buffer
	w := compressors.Get().(*gzip.Writer)
	defer compressors.Put(w)
	w.Reset(&out)
	var buffer, zeros [blockBytes]byte
	for b := range blocks(extents) {
		data, guest := buffer[:b.Length], s.guestOffset(b.Offset)
		if n, err := s.ReadAt(data, b.Offset); n < len(data) {
			return nil, err
		}
		if bytes.Equal(data, zeros[:b.Length]) {
			guest = inline
		} else if guest != inline {
			sum := sha256.Sum256(data)
			data = sum[:]
		}
		if err := errors.Join(binary.Write(w, binary.BigEndian, guest), binary.Write(w, binary.BigEndian, data)); err != nil {
			return nil, err
		}
	}
	err := w.Close()
	return out.Bytes(), err
}
