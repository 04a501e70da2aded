package virt

import (
	"context"
	"errors"

	"github.com/kilonova/kilonova/cluster"
)

// BlockUse says how a block device will be used.
type BlockUse struct {
	Write bool
	Bytes int64 // makes a raw device smaller than its volume, until it is opened again; 0: all of it
}

// BlockLayers are the paths of the devices that make up a volume, the top one first. The last one is raw.
// Each other one is a qcow2 image on the next. Only the top one is written.
type BlockLayers []string

// Format returns the format of layer number i.
func (l BlockLayers) Format(i int) string {
	if i < len(l)-1 {
		return "qcow2"
	}
	return "raw"
}

// BlockDevices provides the devices of the disks that have Disk.Block.
type BlockDevices interface {
	// OpenBlock makes the present layers of the volume with a Disk.Path appear. A volume that has never had
	// a snapshot and is no clone has one layer, at that path. They stay until release is called, and after
	// that while a process has them open. The error has the code cluster.Unavailable while another host or
	// a copy uses the volume, or the storage does not answer.
	OpenBlock(ctx context.Context, path string, use BlockUse) (layers BlockLayers, release func(), err error)
}

// Layer is a qcow2 layer of a guest's disk, with the layer under it.
type Layer struct {
	Disk   DiskID `json:"disk"`
	Path   string `json:"path"`
	Parent string `json:"parent"`
}

// ErrMergeUnfinished means that a guest may have switched to the parent, and waits for EndMerges.
var ErrMergeUnfinished = errors.New("the merge is unfinished")

// CommitMerge makes a layer no part of its volume any more. It can be repeated.
type CommitMerge func(context.Context, Layer) error

// LayerMerger is an optional interface of a Driver that shortens the chain of a running guest's disk. Its
// methods are not called concurrently.
type LayerMerger interface {
	// MergeLayer writes a layer's data into its parent, which must be large enough, and calls commit once
	// the guest no longer has the layer open. If that was the top one, the guest is paused until commit has
	// succeeded. Any other operation on the disks interrupts the merge with ErrUnavailable.
	MergeLayer(ctx context.Context, id cluster.InstanceID, l Layer, commit CommitMerge) error

	// EndMerges ends the merges that an error or an earlier process has left unfinished.
	EndMerges(ctx context.Context, commit CommitMerge) error
}
