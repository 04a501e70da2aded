package nbd

import (
	"bytes"
	"slices"
	"testing"
)

// Only writes of the chosen sizes are diverted, wherever the stream is cut. Each becomes a flush
// with the same cookie.
func TestDiverter_ReplacesLargeWritesWithFlushes(t *testing.T) {
	for _, magic := range []uint32{requestMagic, extendedRequestMagic} {
		small, large := encodeRequest(magic, commandWrite, "ab"), encodeRequest(magic, commandWrite, "large")
		read, flush := encodeRequest(magic, 0, "large"), encodeRequest(magic, commandFlush, "")
		clear(flush[cookieEnds:])
		for _, size := range []int{1, 3, 1 << 10} {
			var forwarded bytes.Buffer
			var diverted []string
			d := Diverter{To: &forwarded, Least: 4, Most: 8, Wanted: func() bool { return len(diverted) < 2 }}
			d.Divert = func(data []byte, _ int64) error {
				diverted = append(diverted, string(data))
				return nil
			}
			for piece := range slices.Chunk(asked(small, large, read, large, large), size) {
				if n, err := d.Write(piece); n != len(piece) || err != nil {
					t.Fatalf("Write = %d, %v", n, err)
				}
			}
			if want := asked(small, flush, read, flush, large); !bytes.Equal(forwarded.Bytes(), want) || !slices.Equal(diverted, []string{"large", "large"}) {
				t.Errorf("in pieces of %d, %q was diverted and %q forwarded, want %q", size, diverted, forwarded.Bytes(), want)
			}
		}
	}
}
