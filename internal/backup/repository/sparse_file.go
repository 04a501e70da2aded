package repository

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"os"
	"slices"
	"sync"

	"golang.org/x/sys/unix"
)

// holeBytes is the size of the smallest run of zeros that becomes a hole.
const holeBytes = 64 << 10

// CopyToFile makes an empty regular file a sparse copy of the disk. The caller syncs the file.
func (d *DiskReader) CopyToFile(ctx context.Context, f *os.File, progress func(Progress)) error {
	if err := f.Truncate(d.disk.Size); err != nil {
		return err
	}
	return d.CopyTo(ctx, &sparseFile{file: f}, progress)
}

// SalvageToFile is like CopyToFile, but leaves zeros where the backup is damaged. It returns those
// ranges, in order.
func (d *DiskReader) SalvageToFile(ctx context.Context, f *os.File, progress func(Progress)) (gaps []Range, err error) {
	if err := f.Truncate(d.disk.Size); err != nil {
		return nil, err
	}
	var mu sync.Mutex
	var damaged []Range
	err = d.copyTo(ctx, &sparseFile{file: f}, progress, func(r Range, err error) error {
		if !errors.Is(err, ErrDamaged) {
			return err
		}
		mu.Lock()
		defer mu.Unlock()
		damaged = append(damaged, r)
		return nil
	})
	slices.SortFunc(damaged, func(a, b Range) int { return cmp.Compare(a.Offset, b.Offset) })
	for _, r := range damaged {
		gaps = appendRange(gaps, r)
	}
	return gaps, err
}

// sparseFile writes chunks to a file that reads as zeros, and leaves out their zeros.
type sparseFile struct {
	mu   sync.Mutex // Concurrent writes would only spin on the kernel's lock of the file.
	file *os.File
}

func (s *sparseFile) WriteAt(p []byte, offset int64) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for start, end := 0, 0; start < len(p); start = end + holeBytes {
		end = start
		for end < len(p) && !isZero(p[end:min(end+holeBytes, len(p))]) {
			end = min(end+holeBytes, len(p))
		}
		if _, err := s.file.WriteAt(p[start:end], offset+int64(start)); err != nil {
			return start, err
		}
	}
	// Writeback starts now, so that the sync has little to wait for. The sync reports errors.
	_ = unix.SyncFileRange(int(s.file.Fd()), offset, int64(len(p)), unix.SYNC_FILE_RANGE_WRITE)
	return len(p), nil
}

var zeros [ChunkSize]byte

// isZero takes at most a chunk.
func isZero(p []byte) bool { return bytes.Equal(p, zeros[:len(p)]) }
