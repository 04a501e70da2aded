package disk

import (
	"bytes"
	"crypto/rand"
	"io"
	"testing"

	"github.com/kilonova/kilonova/virt"
)

type readCounter struct {
	io.ReaderAt
	reads int
}

func (r *readCounter) ReadAt(p []byte, offset int64) (int, error) {
	r.reads++
	return r.ReaderAt.ReadAt(p, offset)
}

// Close extents cover more than one buffer, and a last one lies far behind them. That takes three reads.
func TestSpanReader_JoinsCloseExtents(t *testing.T) {
	data := make([]byte, 2*blockBytes)
	rand.Read(data)
	var extents []virt.Extent
	for i := range int64(300) {
		extents = append(extents, virt.Extent{Offset: 512 + i*8192, Length: 4096})
	}
	extents = append(extents, virt.Extent{Offset: 2*blockBytes - 512, Length: 512})
	var want []byte
	for _, e := range extents {
		want = append(want, data[e.Offset:][:e.Length]...)
	}
	from, got := &readCounter{ReaderAt: bytes.NewReader(data)}, make([]byte, len(want))
	if err := (spanReader{from}).ReadBlock(t.Context(), extents, got); err != nil || !bytes.Equal(got, want) || from.reads != 3 {
		t.Errorf("%d reads, %v; the data is right: %t", from.reads, err, bytes.Equal(got, want))
	}
}
