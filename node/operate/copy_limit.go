package operate

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kilonova/kilonova/virt/disk"
)

// leastCopyLimit is what the copy of any disk may take. A flavor without a disk size does not say how
// large the disk is.
const leastCopyLimit = 24 * time.Hour

// withCopyLimit limits the copy of a disk of the given size. The limit is for a driver that hangs.
func withCopyLimit(ctx context.Context, bytes int64) (context.Context, context.CancelFunc) {
	limit := max(leastCopyLimit, disk.CopyTime(bytes))
	return context.WithTimeoutCause(ctx, limit, fmt.Errorf("%w: the disk was not copied within %s", disk.ErrTimeLimit, limit))
}

// overLimit makes the error of a copy permanent if the copy exceeded its time limit, because another
// attempt would take as long.
func overLimit(ctx context.Context, err error) error {
	if cause := context.Cause(ctx); err != nil && errors.Is(cause, disk.ErrTimeLimit) {
		err = cause
	}
	if errors.Is(err, disk.ErrTimeLimit) {
		return permanentError{err}
	}
	return err
}

// progressedSince reports whether the step has made progress after the given time.
func (w *work) progressedSince(t time.Time) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.moved.After(t)
}
