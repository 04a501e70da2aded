package resync

import (
	"cmp"
	"context"
	"io"
	"slices"
	"sync/atomic"

	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
	"github.com/kilonova/kilonova/virt/nbd"
)

const (
	stepBytes  = 256 << 20 // the most data that is read again after an interruption
	pieceBytes = 1 << 20
	smallWrite = 64 << 10
)

// Device is one copy of a disk. It is safe for concurrent use. An error of a local copy wraps
// virt.ErrDamaged if its storage is at fault.
type Device interface {
	disk.Device
	Size() int64
	WriteZeroes(offset, length int64) error

	// DataWithin returns the parts of a range that may hold data, ascending. The others read as zeros.
	DataWithin(ctx context.Context, within virt.Extent) ([]virt.Extent, error)
}

// job is what another copy of a disk still lacks. The ranges are ascending.
type job struct {
	from        io.ReaderAt
	zeros, data []virt.Extent
	left        atomic.Int64
}

// run durably writes the ranges to a device, with the disk.CopyOptions of ctx. After an error, the next
// call continues near the same place.
func (j *job) run(ctx context.Context, to Device) error {
	for ; len(j.zeros) > 0; j.zeros = j.zeros[1:] {
		if err := to.WriteZeroes(j.zeros[0].Offset, j.zeros[0].Length); err != nil {
			return err
		}
		j.left.Add(-smallWrite)
	}
	for writer := disk.RemoteWriter(to); ; {
		step, rest := nbd.Split(j.data, stepBytes)
		left := disk.Length(j.data)
		counted := disk.WithCopyOptions(ctx, disk.CopyOptions{Progress: func(done, _ int64) error {
			j.left.Store(left - done)
			return nil
		}})
		if err := writer.Fill(counted, virt.ExportedDisk{File: j.from, Bytes: to.Size(), Extents: step}); err != nil {
			return err
		}
		if j.data = rest; len(rest) == 0 {
			return nil
		}
	}
}

// used returns ascending ranges without the large parts that are holes on all devices.
func used(ctx context.Context, ranges []virt.Extent, devices ...Device) ([]virt.Extent, error) {
	var all []virt.Extent
	for _, e := range ranges {
		for _, d := range devices {
			data, err := []virt.Extent{e}, error(nil)
			if e.Length > pieceBytes { // Copying a small range is faster than asking.
				data, err = d.DataWithin(ctx, e)
			}
			if err != nil {
				return nil, err
			}
			if all = append(all, data...); disk.Length(data) == e.Length {
				break
			}
		}
	}
	slices.SortFunc(all, func(a, b virt.Extent) int { return cmp.Compare(a.Offset, b.Offset) })
	var merged nbd.ExtentList
	for _, e := range all {
		merged.Add(e.Offset, e.Length)
	}
	return merged.Extents, nil
}

// Intersect returns what two lists of ascending ranges have in common.
func Intersect(a, b []virt.Extent) (both []virt.Extent) {
	for len(a) > 0 && len(b) > 0 {
		endA, endB := a[0].Offset+a[0].Length, b[0].Offset+b[0].Length
		if start, end := max(a[0].Offset, b[0].Offset), min(endA, endB); start < end {
			both = append(both, virt.Extent{Offset: start, Length: end - start})
		}
		if endA < endB {
			a = a[1:]
		} else {
			b = b[1:]
		}
	}
	return both
}

// gaps returns the ranges of a disk that ascending ranges leave out.
func gaps(ranges []virt.Extent, size int64) (all []virt.Extent) {
	at := int64(0)
	for _, e := range ranges {
		all, at = append(all, virt.Extent{Offset: at, Length: e.Offset - at}), e.Offset+e.Length
	}
	return append(all, virt.Extent{Offset: at, Length: size - at})
}
