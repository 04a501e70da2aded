package libvirt

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/kilonova/kilonova/internal/nbd"
	"github.com/kilonova/kilonova/virt"
)

// snapshotReader reads the snapshot of a copy-before-write filter, and works around two properties
// of that filter (block/copy-before-write.c in QEMU).
type snapshotReader struct {
	client *nbd.Client

	mu       sync.Mutex
	finished *sync.Cond
	reading  []virt.Extent
}

func newSnapshotReader(client *nbd.Client) *snapshotReader {
	r := &snapshotReader{client: client}
	r.finished = sync.NewCond(&r.mu)
	return r
}

func (r *snapshotReader) ReadAt(p []byte, offset int64) (int, error) {
	if len(p) == 0 || offset < 0 || offset >= r.client.Size() {
		return r.client.ReadAt(p, offset)
	}
	defer r.lock(offset, offset+int64(len(p)))()
	n, err := r.client.ReadAt(p, offset)
	if err != nil && err != io.EOF {
		return 0, explainSnapshotError(err)
	}
	if err := r.checkIntact(offset); err != nil {
		return 0, err
	}
	return n, err
}

// lock waits until no other read overlaps the range. Some QEMU versions abort if two reads do.
func (r *snapshotReader) lock(start, end int64) (unlock func()) {
	const alignment = 4096 // QEMU may widen a request to whole blocks.
	start, end = start&^(alignment-1), (end+alignment-1)&^(alignment-1)
	overlaps := func(e virt.Extent) bool { return e.Offset < end && start < e.Offset+e.Length }
	r.mu.Lock()
	defer r.mu.Unlock()
	for slices.ContainsFunc(r.reading, overlaps) {
		r.finished.Wait()
	}
	r.reading = append(r.reading, virt.Extent{Offset: start, Length: end - start})
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.reading = slices.DeleteFunc(r.reading, overlaps)
		r.finished.Broadcast()
	}
}

// checkIntact proves that the snapshot was not broken during earlier requests. Once it breaks, the
// guest's writes no longer wait for reads that are in flight, so those may return newer data without
// an error. Every later read fails.
func (r *snapshotReader) checkIntact(offset int64) error {
	if _, err := r.client.ReadAt(make([]byte, 1), offset); err != nil {
		return explainSnapshotError(err)
	}
	return nil
}

func explainSnapshotError(err error) error {
	why := "the server's QEMU process ended"
	if errors.Is(err, nbd.ErrServer) {
		why = "QEMU could not read the disk, or could not save in time a block that the guest overwrote"
	}
	return fmt.Errorf("%w: %s: %w", virt.ErrBackupInterrupted, why, err)
}
