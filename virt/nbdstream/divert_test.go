package nbdstream

import (
	"bytes"
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/virt/nbd/wire"
)

type forwardedStream struct {
	bytes.Buffer
	closed bool
}

func (s *forwardedStream) Close() error {
	s.closed = true
	return nil
}

// Only writes of the chosen sizes are diverted, wherever the stream is cut. Other requests overtake
// them, and each becomes a flush with the same cookie once it is done.
func TestDiverter_ReplacesLargeWritesWithFlushes(t *testing.T) {
	for _, magic := range []uint32{wire.MagicRequest, wire.MagicExtendedRequest} {
		small, large := encodeRequest(magic, wire.CmdWrite, "ab"), encodeRequest(magic, wire.CmdWrite, "large")
		read, flush := encodeRequest(magic, 0, "large"), encodeRequest(magic, wire.CmdFlush, "")
		clear(flush[cookieEnds:])
		for _, size := range []int{1, 3, 1 << 10} {
			var forwarded forwardedStream
			var calls []string
			var calling sync.Mutex
			slow, wanted := make(chan struct{}), true
			d := diverter{To: &forwarded, Least: 5, Most: 8, Wanted: func() bool { return wanted }, Done: func() { calls = append(calls, "done") }}
			d.Divert = func(data []byte, _ int64) error {
				<-slow
				calling.Lock()
				defer calling.Unlock()
				calls = append(calls, string(data))
				return nil
			}
			write := func(stream []byte) {
				for piece := range slices.Chunk(stream, size) {
					if n, err := d.Write(piece); n != len(piece) || err != nil {
						t.Fatalf("Write = %d, %v", n, err)
					}
				}
			}
			write(asked(large, read, large, small))
			wanted = false
			close(slow)
			write(slices.Concat(large, small))
			want := asked(read, small, flush, flush, large, small)
			if !bytes.Equal(forwarded.Bytes(), want) || !slices.Equal(calls, []string{"large", "large", "done"}) {
				t.Errorf("in pieces of %d, the calls were %q, and %q was forwarded, want %q", size, calls, forwarded.Bytes(), want)
			}
		}
	}
}

// Beside a writing guest a large write travels in pieces. If one fails, neither that write nor a later
// one is answered.
func TestDiverter_AnswersNothingAfterAFailedPiece(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		small, large := encodeRequest(wire.MagicRequest, wire.CmdWrite, "ab"), encodeRequest(wire.MagicRequest, wire.CmdWrite, strings.Repeat("x", 3*gentleBytes))
		var forwarded forwardedStream
		var offsets []int64
		d := diverter{To: &forwarded, Least: gentleBytes, Most: 4 << 20, Wanted: func() bool { return true }}
		d.Divert = func(_ []byte, offset int64) error {
			if offsets = append(offsets, offset); len(offsets) == 2 {
				return io.ErrClosedPipe
			}
			return nil
		}
		if _, err := d.Write(asked(small, large, large)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		synctest.Wait()
		if len(offsets) != 2 || offsets[1]-offsets[0] != gentleBytes || !forwarded.closed || !bytes.Equal(forwarded.Bytes(), asked(small)) {
			t.Errorf("the pieces were at %v, and %q was forwarded (closed: %t)", offsets, forwarded.Bytes(), forwarded.closed)
		}
	})
}

// The writes of a build beside an idle guest travel at the same time. They get their flushes together, after the last of them.
func TestDiverter_FlushesWaitingWritesTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		large, flush := encodeRequest(wire.MagicRequest, wire.CmdWrite, "large"), encodeRequest(wire.MagicRequest, wire.CmdFlush, "")
		clear(flush[cookieEnds:])
		var forwarded forwardedStream
		var begun atomic.Int32
		next := make(chan error)
		d := diverter{To: &forwarded, Least: 5, Most: 5, Wanted: func() bool { return true }, Divert: func([]byte, int64) error {
			begun.Add(1)
			return <-next
		}}
		if _, err := d.Write(asked(large, large, large)); err != nil {
			t.Fatal(err)
		}
		if synctest.Wait(); begun.Load() != 3 {
			t.Errorf("%d of the 3 writes have begun", begun.Load())
		}
		for i, want := range [][]byte{asked(), asked(), asked(flush, flush, flush)} {
			next <- nil
			if synctest.Wait(); !bytes.Equal(forwarded.Bytes(), want) {
				t.Errorf("after write %d, %q was forwarded", i, forwarded.Bytes())
			}
		}
	})
}
