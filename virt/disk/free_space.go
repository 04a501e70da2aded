package disk

import (
	"errors"
	"fmt"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/internal/reclaim"
)

// What images and copies of volumes leave free of the disk that they share with the node's own log: a twentieth, at most 1 GiB. A node whose log cannot be
// written stops, so neither somebody's upload nor the cluster's own work may go so far.
const (
	reserveShare = 20
	reserveMost  = 1 << 30
)

// ErrFull means that a file system has no free space beyond the reserve for other uses.
var ErrFull = errors.New("disk is full")

// CheckFreeSpace returns an error that wraps ErrFull unless the file system of dir can store the
// given number of bytes in addition to the reserve for the node's Raft log.
func CheckFreeSpace(dir string, bytes int64) error { return checkFloor(dir, bytes, nil) }

// checkFloor is CheckFreeSpace with a CopyOptions.Floor.
func checkFloor(dir string, bytes int64, floor func(capacity int64) int64) error {
	var disk unix.Statfs_t
	if err := unix.Statfs(dir, &disk); err != nil {
		return fmt.Errorf("check free space: %w", err)
	}
	block := uint64(disk.Bsize)
	free, reserve := disk.Bavail*block, min(disk.Blocks*block/reserveShare, reserveMost)
	if floor != nil {
		reserve = max(reserve, uint64(floor(int64(disk.Blocks*block))))
	}
	if disk.Blocks > 0 && free < reserve+uint64(bytes) {
		if reclaim.Ensure(dir, int64(reserve)+bytes); unix.Statfs(dir, &disk) == nil {
			free = disk.Bavail * block
		}
	}
	if disk.Blocks > 0 && free < reserve+uint64(bytes) { // Some network file systems report no size.
		return fmt.Errorf("%w: %d MiB are free, %d are needed, and %d are kept in reserve", ErrFull, free>>20, uint64(bytes)>>20, reserve>>20)
	}
	return nil
}
