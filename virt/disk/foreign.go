package disk

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"sync"
	"time"
)

// FormatOf returns qemu-img's name for one of Glance's disk formats. Formats without a header, such
// as iso and ami, are Raw.
func FormatOf(diskFormat string) Format {
	if diskFormat == "vhd" {
		return VHD
	}
	if f := Format(diskFormat); readable(f) {
		return f
	}
	return Raw
}

// ConvertUntrusted writes the disk in a user's image to path as a sparse raw file. The image must have
// passed inspection, which found a disk of sizeBytes. The conversion opens no other file that the image
// may name, and fails with ErrFull before it uses the space that is reserved for the node. If path
// exists, the error wraps fs.ErrExist.
func ConvertUntrusted(ctx context.Context, from string, as Format, sizeBytes int64, path string) error {
	if err := convertUntrusted(ctx, from, as, sizeBytes, path); err != nil {
		return fmt.Errorf("convert %s image to raw: %w", as, err)
	}
	return nil
}

func convertUntrusted(ctx context.Context, from string, as Format, sizeBytes int64, path string) error {
	if err := errors.Join(checkPaths(from, path), checkSize(sizeBytes)); err != nil {
		return err
	}
	if !readable(as) {
		return errors.New("the format is not supported")
	}
	options := map[string]any{"driver": as, "backing": nil, "file": map[string]string{"driver": "file", "filename": from}}
	if as == VHD {
		// By default QEMU derives the size of most VHDs from their geometry, which can cut off the
		// end of the disk (vpc_open in block/vpc.c).
		options["force_size_calc"] = "current_size"
	}
	encoded, err := json.Marshal(options)
	if err != nil {
		return err
	}
	name := "json:" + string(encoded)
	out, err := run(ctx, quick, "info", "--output=json", "--", name)
	if err != nil {
		return err
	}
	switch info, err := parseInfo(out); {
	case err != nil:
		return err
	case info.Backing != "":
		return errors.New("the image names a backing file")
	case max(info.VirtualSize-sizeBytes, sizeBytes-info.VirtualSize) >= sector:
		return fmt.Errorf("qemu-img finds a disk of %d bytes, but the inspection found %d", info.VirtualSize, sizeBytes)
	}
	return whole(path, func(temp string) error {
		return whileFreeSpace(ctx, filepath.Dir(path), func(ctx context.Context) error {
			return runConvert(ctx, from, as, temp, "-O", string(Raw), "--", name, temp)
		})
	})
}

// whileFreeSpace runs work, and cancels it when the file system of dir is full but for its reserve. A
// compressed image can hold a thousand times its own size.
func whileFreeSpace(ctx context.Context, dir string, work func(context.Context) error) error {
	const every = 20 * time.Millisecond
	ctx, cancel := context.WithCancelCause(ctx)
	var watcher sync.WaitGroup
	watcher.Go(func() {
		for ctx.Err() == nil {
			if err := CheckFreeSpace(dir, 0); errors.Is(err, ErrFull) {
				cancel(err)
			}
			select {
			case <-ctx.Done():
			case <-time.After(every):
			}
		}
	})
	err := work(ctx)
	cancel(nil)
	watcher.Wait()
	if cause := context.Cause(ctx); err != nil && errors.Is(cause, ErrFull) {
		return cause
	}
	return err
}

// exportOptions make each format a single file that other hypervisors import, with the exact size.
var exportOptions = map[Format]string{
	VMDK: "subformat=streamOptimized",
	VHD:  "subformat=dynamic,force_size=on",
	VHDX: "subformat=dynamic",
	VDI:  "static=off",
}

// Export is like Convert, but also writes the formats of other hypervisors.
func Export(ctx context.Context, from string, as Format, path string, to Format) error {
	options, foreign := exportOptions[to]
	if !foreign {
		return Convert(ctx, from, as, path, to)
	}
	err := errors.Join(checkSource(from), checkPaths(path))
	if err == nil && !writable(as) {
		err = fmt.Errorf("source format %q is not supported", as)
	}
	if err == nil {
		err = whole(path, func(temp string) error {
			// These formats write partial sectors, so the copy goes through the page cache.
			_, err := run(ctx, copyLimits(workSize(ctx, from, as)),
				"convert", "-q", "-f", string(as), "-O", string(to), "-o", options, "--", from, temp)
			return err
		})
	}
	if err != nil {
		return fmt.Errorf("export %s as %s: %w", from, to, err)
	}
	return nil
}
