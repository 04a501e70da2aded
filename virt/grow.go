package virt

import (
	"context"

	"github.com/kilonova/kilonova/cluster"
)

// Grower is an optional interface of a Driver.
type Grower interface {
	// Grow adds memory and vCPUs to a running domain and its definition, until it has the size to.
	// It can be repeated after any interruption. If the guest does not take all of the memory, it is
	// asked to return to the memory of from, and gets no vCPUs.
	//
	// Unless the error is ErrUnavailable or ErrNotRunning, has is what the guest has afterwards.
	Grow(ctx context.Context, id cluster.InstanceID, from, to cluster.GuestSize) (has cluster.GuestSize, err error)

	// BringOnline has a guest that has grown use its new vCPUs and memory. Unless it saw them online,
	// it returns sentences that say so to the guest's user.
	BringOnline(ctx context.Context, id cluster.InstanceID, from, to cluster.GuestSize) (warning string)
}
