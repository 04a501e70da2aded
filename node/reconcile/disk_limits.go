package reconcile

import (
	"context"
	"errors"
	"fmt"

	"github.com/kilonova/kilonova/virt"
)

// limitDisks gives a running guest the disk limits that the state has for it. A failure is retried,
// and never puts the instance in error.
func (j *job) limitDisks(ctx context.Context, g virt.Guest) error {
	driver, able := j.loop.Driver.(virt.DiskLimiter)
	if !able {
		return nil
	}
	err := driver.LimitDisks(ctx, g)
	if err != nil && !errors.Is(err, virt.ErrNotFound) {
		return fmt.Errorf("%w: %w", virt.ErrUnavailable, err)
	}
	return err
}
