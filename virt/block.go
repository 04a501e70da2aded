package virt

import "context"

// BlockUse says how a block device will be used.
type BlockUse struct {
	Write bool
	Bytes int64 // makes the device smaller than its volume, until it is opened again; 0: all of it
}

// BlockDevices provides the devices of the disks that have Disk.Block.
type BlockDevices interface {
	// OpenBlock makes a device appear at its path, with its present size. It stays until release is
	// called, and after that while a process has it open. The error has the code cluster.Unavailable
	// while another host or a copy uses the volume, or the storage does not answer.
	OpenBlock(ctx context.Context, path string, use BlockUse) (release func(), err error)
}
