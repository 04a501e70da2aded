package vmimport

import (
	"bytes"
	"context"
	"errors"
	"sync"
	"testing"

	"github.com/kilonova/kilonova/internal/sparse"
	"github.com/kilonova/kilonova/virt"
)

// markedDisk has a byte of data at the start of each MiB.
type markedDisk struct{}

func (markedDisk) ReadAt(p []byte, offset int64) (int, error) {
	clear(p)
	for at := 0; at < len(p); at += 1 << 20 {
		p[at] = 1 + byte((offset+int64(at))>>20%200)
	}
	return len(p), nil
}

// A transfer fails in its second extent, and continues from its checkpoint. Every mark arrives, and
// the second run repeats less than 256 MiB.
func TestSend_ContinuesFromItsCheckpoint(t *testing.T) {
	const size, failAt = 1 << 40, 1<<39 + 150<<20
	c := &Content{ReaderAt: markedDisk{}, Data: []virt.Extent{{Length: 50 << 20}, {Offset: 1 << 39, Length: 170 << 20}}}
	var mu sync.Mutex
	marks, checkpoint, broken := map[int64]byte{}, int64(0), errors.New("the network is down")
	to := Target{
		Write: func(_ context.Context, stream []byte) error {
			return sparse.Read(bytes.NewReader(stream), size, func(data []byte, offset int64) error {
				mu.Lock()
				defer mu.Unlock()
				if offset == failAt && broken != nil {
					return broken
				}
				marks[offset>>20] = data[0]
				return nil
			})
		},
		Checkpoint: func(_ context.Context, offset int64) error { checkpoint = offset; return nil },
		Progress:   func(int64) {},
	}
	if err := c.Send(t.Context(), 0, to); !errors.Is(err, broken) || checkpoint == 0 || checkpoint > failAt {
		t.Fatalf("the first run ends at %d with %v", checkpoint, err)
	}
	broken = nil
	if err := c.Send(t.Context(), checkpoint, to); err != nil || len(marks) != 220 {
		t.Fatalf("%d marks have arrived: %v", len(marks), err)
	}
	for mib, mark := range marks {
		if mark != 1+byte(mib%200) {
			t.Errorf("MiB %d has the mark %d", mib, mark)
		}
	}
	if most := checkpointBytes + (partsInFlight+1)*partBytes; most > 256<<20 {
		t.Errorf("a run may repeat %d bytes", most)
	}
}
