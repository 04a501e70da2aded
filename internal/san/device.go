package san

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	block = 4096 // a multiple of every sector size

	// clearStep is how much one call zeroes or discards. It keeps a slow array responsive.
	clearStep = 256 << 20

	// signatureBytes is how far from either end of a device a signature can be. LUKS2 has its last at 4 MiB.
	signatureBytes = 5 << 20
)

// Extent is a range of a LUN, in bytes.
type Extent struct{ Offset, Length int64 }

// Cut returns the parts of a volume's extents that hold its bytes from one offset up to another.
func Cut(extents []Extent, from, to int64) (parts []Extent) {
	for _, e := range extents {
		if start, end := max(from, 0), min(to, e.Length); start < end {
			parts = append(parts, Extent{e.Offset + start, end - start})
		}
		from, to = from-e.Length, to-e.Length
	}
	return parts
}

// withFirstBlock reads past the page cache, and calls use with the open device.
func withFirstBlock(device string, flag int, use func(*os.File, []byte) error) error {
	f, err := os.OpenFile(device, flag|unix.O_DIRECT, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	aligned, err := unix.Mmap(-1, 0, block, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE)
	if err != nil {
		return err
	}
	defer func() { _ = unix.Munmap(aligned) }()
	if _, err := f.ReadAt(aligned, 0); err != nil {
		return err
	}
	return use(f, aligned)
}

// Label returns the UUID of the physical volume on a device, without hyphens, or "" if there is none.
func Label(device string) (id string, err error) {
	err = withFirstBlock(device, os.O_RDONLY, func(_ *os.File, first []byte) error {
		// LVM puts its label into the second sector, and the UUID after a header of 32 bytes.
		if label := first[512:]; string(label[:8]) == "LABELONE" {
			id = string(label[32:64])
		}
		return nil
	})
	return id, err
}

// ErrUnreadable means that nothing is known about a device's content.
var ErrUnreadable = errors.New("the LUN cannot be read")

// signatures names the file systems, partition tables and volume managers that a device has marks of. wipefs
// takes what it cannot read for blank. So both ends of the device are read first, into the page cache, which
// keeps them for wipefs while the device is open.
func signatures(ctx context.Context, device string) ([]string, error) {
	f, err := os.Open(device)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnreadable, err)
	}
	defer f.Close()
	if err := readEnds(f); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnreadable, err)
	}
	out, err := run(ctx, Guard{}, "wipefs", "--no-act", "--noheadings", "--output", "TYPE", device)
	if err != nil || strings.TrimSpace(out) != "" {
		return strings.Fields(out), err
	}
	if err := readEnds(f); err != nil { // wipefs reads further for some formats, and the path may have failed meanwhile.
		return nil, fmt.Errorf("%w: %w", ErrUnreadable, err)
	}
	return nil, nil
}

// readEnds reads the parts of a device that have signatures from the array, in place of what is cached.
func readEnds(f *os.File) error {
	size, err := f.Seek(0, io.SeekEnd)
	if err == nil && size == 0 { // A path that is not active may not tell the size.
		err = fmt.Errorf("%s has no size", f.Name())
	}
	if err == nil {
		err = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED)
	}
	part := make([]byte, min(size, signatureBytes))
	for _, offset := range []int64{0, size - int64(len(part))} {
		if err == nil {
			_, err = f.ReadAt(part, offset)
		}
	}
	return err
}

// CheckUnused returns an error if the host has mounted a device or built another on it. One that cannot be
// opened for another reason, as a path that is offline, is unused.
func CheckUnused(device string) error {
	f, err := os.OpenFile(device, os.O_RDONLY|unix.O_EXCL, 0)
	if errors.Is(err, unix.EBUSY) {
		return fmt.Errorf("the LUN is in use: %w", err)
	} else if err != nil {
		return nil
	}
	return f.Close()
}

// Size returns the bytes of a device.
func Size(device string) (int64, error) {
	f, err := os.Open(device)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	return f.Seek(0, io.SeekEnd)
}

// Zero makes ranges read as zeros, durably. A thin array frees them if it can guarantee that too.
func Zero(ctx context.Context, device string, ranges []Extent) error {
	return inSteps(ctx, device, ranges, func(fd int, e Extent) error {
		// On a block device, this is WRITE SAME or Write Zeroes with permission to unmap, and never a discard.
		err := unix.Fallocate(fd, unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, e.Offset, e.Length)
		if err != nil {
			err = rangeIoctl(fd, unix.BLKZEROOUT, e)
		}
		return err
	})
}

// Discard tells a thin array that ranges are unused. They may keep their data.
func Discard(ctx context.Context, device string, ranges []Extent) error {
	return inSteps(ctx, device, ranges, func(fd int, e Extent) error { return rangeIoctl(fd, unix.BLKDISCARD, e) })
}

func rangeIoctl(fd int, request uintptr, e Extent) error {
	if _, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(fd), request, uintptr(unsafe.Pointer(&e))); errno != 0 {
		return errno
	}
	return nil
}

func inSteps(ctx context.Context, device string, ranges []Extent, do func(fd int, e Extent) error) error {
	f, err := os.OpenFile(device, os.O_WRONLY|unix.O_DIRECT, 0)
	if err != nil {
		return err
	}
	for _, e := range ranges {
		for done := int64(0); done < e.Length && err == nil; done += clearStep {
			if err = ctx.Err(); err == nil {
				err = do(int(f.Fd()), Extent{e.Offset + done, min(clearStep, e.Length-done)})
			}
		}
	}
	if err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}
