package virt

import (
	"context"

	"github.com/kilonova/kilonova/cluster"
)

// DiskDiscarder is an optional interface of a Driver.
type DiskDiscarder interface {
	// DiscardDisks deletes what Import made for exactly one epoch, which the cluster has abandoned.
	// Unlike RemoveDisks it leaves earlier epochs alone, so the instance's guest may keep running.
	// Missing disks are not an error. Disks that the domain uses are.
	DiscardDisks(ctx context.Context, id cluster.InstanceID, epoch uint64) error
}
