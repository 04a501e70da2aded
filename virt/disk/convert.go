package disk

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"
)

// What a copy may take for each GiB, in addition to the limits of a small one. The slowest accepted
// rate is about 5 MiB/s. Encryption, the most expensive conversion, takes about 7 s of CPU per GiB.
const (
	wallPerGiB = 200 * time.Second
	cpuPerGiB  = time.Minute
)

// ErrTimeLimit means that a program exceeded its own time limit, or that a copy stalled. Unlike the
// deadline of a caller, that is a failure of the work and is likely to repeat.
var ErrTimeLimit = errors.New("time limit exceeded")

// CopyTime returns how long one copy of so many bytes may take before it counts as failed.
func CopyTime(bytes int64) time.Duration { return copyLimits(bytes).wall }

// copyLimits returns the limits for a run that reads and writes a disk of the given size.
func copyLimits(bytes int64) limits {
	gib := time.Duration(min(max(bytes, 0), MaxSize) >> 30)
	return limits{cpu: long.cpu + gib*cpuPerGiB, wall: long.wall + gib*wallPerGiB, space: long.space}
}

// runConvert runs "qemu-img convert" with limits that follow the size of the image at from. args
// are the options and the file names; target is the file that it writes.
//
// The copy bypasses the page cache where the target's file system allows that. Otherwise it would
// fill the cache, and the sync at its end would stall every other writer on the disk.
func runConvert(ctx context.Context, from string, as Format, target string, args ...string) error {
	options := []string{"convert", "-q"}
	if DirectIO(filepath.Dir(target)) {
		options = append(options, "-t", "none")
	}
	_, err := run(ctx, copyLimits(workSize(ctx, from, as)), append(options, args...)...)
	return err
}

// workSize returns the most that a conversion of the image has to process, in bytes. It returns 0 for
// an image that cannot be read; the conversion then says why.
func workSize(ctx context.Context, path string, format Format) int64 {
	if writable(format) { // The header is read without starting a process.
		if size, err := baseSize(path, format); err == nil {
			return size
		}
	}
	info, _ := stat(ctx, path, format)
	return info.VirtualSize
}

// DirectIO reports whether files in dir can be written with O_DIRECT. It writes a temporary file there.
func DirectIO(dir string) bool {
	probe, err := os.CreateTemp(dir, ".direct-io-*")
	if err != nil {
		return false
	}
	defer os.Remove(probe.Name())
	if probe.Close() != nil {
		return false
	}
	f, err := os.OpenFile(probe.Name(), os.O_WRONLY|unix.O_DIRECT, 0)
	if err != nil {
		return false
	}
	defer f.Close()
	block, err := unix.Mmap(-1, 0, os.Getpagesize(), unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANON) // aligned
	if err != nil {
		return false
	}
	defer unix.Munmap(block)
	_, err = f.Write(block)
	return err == nil || errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.EDQUOT)
}
