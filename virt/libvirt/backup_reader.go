package libvirt

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
	"github.com/kilonova/kilonova/virt/libvirt/scratch"
	"github.com/kilonova/kilonova/virt/nbd"
)

// snapshotReader reads the snapshot of a copy-before-write filter, and works around defects of that
// filter (block/copy-before-write.c in QEMU).
//
// If a request begins in saved blocks and ends in others, QEMU 7.2 answers from the disk as it is
// now, because hbitmap_status returns the wrong value. The reader therefore takes saved blocks from
// the scratch itself, after QEMU has answered. A block that is not saved by then has not changed.
type snapshotReader struct {
	client  *nbd.Client
	scratch *scratch.File

	mu       sync.Mutex
	finished *sync.Cond
	reading  []virt.Extent
}

func newSnapshotReader(client *nbd.Client, saved *scratch.File) *snapshotReader {
	r := &snapshotReader{client: client, scratch: saved}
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
	if err := errors.Join(r.checkIntact(offset), r.scratch.Overlay(p[:n], offset)); err != nil {
		return 0, err
	}
	return n, err
}

// data returns the ranges that may hold data, given those of the disk's base image. No read may be
// under way.
func (r *snapshotReader) data(ctx context.Context, image []virt.Extent) ([]virt.Extent, error) {
	reported, err := r.client.OverlayData(ctx, image)
	if err != nil {
		return nil, explainSnapshotError(err)
	}
	return union(reported, r.scratch.Saved(0, r.client.Size())), r.checkIntact(0)
}

// describeContainer sets Header and Stored from the file of a LUKS volume. A block that has become a
// hole since the moment was saved before that. No read may be under way.
func (r *snapshotReader) describeContainer(path string, out *virt.DiskReader) error {
	if err := disk.DescribeContainer(path, out); err != nil || out.Header == nil {
		return err
	}
	out.Stored = union(out.Stored, r.scratch.Saved(0, out.Size))
	return r.checkIntact(0)
}

func union(a, b []virt.Extent) (merged []virt.Extent) {
	all := slices.Concat(a, b)
	slices.SortFunc(all, func(x, y virt.Extent) int { return cmp.Compare(x.Offset, y.Offset) })
	for _, e := range all {
		if n := len(merged); n > 0 && e.Offset <= merged[n-1].Offset+merged[n-1].Length {
			merged[n-1].Length = max(merged[n-1].Length, e.Offset+e.Length-merged[n-1].Offset)
		} else {
			merged = append(merged, e)
		}
	}
	return merged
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
