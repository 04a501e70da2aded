package virt

import "context"

// DiskLimiter is an optional interface of a Driver.
type DiskLimiter interface {
	// LimitDisks gives the disks of a running guest and of its definition the limits that g has.
	LimitDisks(ctx context.Context, g Guest) error
}
