package nbd

import (
	"context"
	"io"
	"os"
)

// ReadCloser is an open disk.
type ReadCloser interface {
	io.ReaderAt
	io.Closer
}

// OpenUnlocked opens an unencrypted file that others may write to, without getting in their way. A
// read may return anything, so the caller must verify it.
func OpenUnlocked(ctx context.Context, s Source) (ReadCloser, error) {
	if s.Format == "raw" {
		return os.Open(s.Path)
	}
	return Start(ctx, s.Unlocked(), false)
}

// Unlocked returns a source that Start opens for reading without getting in the way of a writer.
func (s Source) Unlocked() Source {
	s.unlocked = !IsRBD(s.Path) // Ceph locks an image only for writers.
	return s
}
