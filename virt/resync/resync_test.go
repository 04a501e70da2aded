package resync

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"

	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

// fakeDevice has data in some ranges, and counts what is written to it.
type fakeDevice struct {
	Device
	data   []virt.Extent
	failAt int64 // the next write at or after this offset fails; 0: none does

	mu      sync.Mutex
	written int64
}

func (d *fakeDevice) Size() int64                           { return 1 << 40 }
func (d *fakeDevice) Sync() error                           { return nil }
func (d *fakeDevice) ReadAt(p []byte, _ int64) (int, error) { return len(p), nil }

func (d *fakeDevice) WriteAt(p []byte, offset int64) (int, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.failAt > 0 && offset >= d.failAt {
		return 0, errors.New("the connection was cut")
	}
	d.written += int64(len(p))
	return len(p), nil
}

func (d *fakeDevice) DataWithin(_ context.Context, within virt.Extent) ([]virt.Extent, error) {
	return Intersect(d.data, []virt.Extent{within}), nil
}

// Data that only the target has must be overwritten, too.
func TestUsed_SkipsOnlyWhatIsAHoleOnBothSides(t *testing.T) {
	from, to := &fakeDevice{data: []virt.Extent{{Offset: 4096, Length: 4096}}}, &fakeDevice{data: []virt.Extent{{Offset: 2 << 20, Length: 1 << 30}}}
	got, err := used(t.Context(), []virt.Extent{{Length: 4 << 20}, {Offset: 2 << 30, Length: 10}}, from, to)
	if want := "[{4096 4096} {2097152 2097152} {2147483648 10}]"; err != nil || fmt.Sprint(got) != want {
		t.Errorf("got %v (%v), want %s", got, err, want)
	}
}

func TestJob_ContinuesAfterItsLastStep(t *testing.T) {
	to := &fakeDevice{failAt: stepBytes}
	j := job{from: &fakeDevice{}, data: []virt.Extent{{Length: stepBytes + 5}}}
	if err := j.run(t.Context(), to); err == nil || j.left.Load() != 5 || disk.Length(j.data) != 5 {
		t.Fatalf("the error is %v, with %d bytes left in %v", err, j.left.Load(), j.data)
	}
	to.failAt = 0
	if err := j.run(t.Context(), to); err != nil || to.written != stepBytes+5 || j.left.Load() != 0 {
		t.Errorf("the error is %v, with %d bytes written and %d left", err, to.written, j.left.Load())
	}
}
