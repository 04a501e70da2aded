package disk

import (
	"context"
	"fmt"
)

// A cluster of 128 KiB has 32 subclusters of 4 KiB. Its L2 entry has 16 bytes, so the tables take as
// much space as those of 64 KiB clusters without subclusters.
const (
	subclusterBits    = 17
	subclusterCluster = 1 << subclusterBits
	subclusterPerL1   = subclusterCluster / 16 * subclusterCluster // the guest's bytes under one L2 table
)

// CreateSubclusterOverlay is CreateOverlay for a file with subclusters, which QEMU reads since 5.2. The
// first write of 4 KiB to a place then copies nothing from the base image.
func CreateSubclusterOverlay(ctx context.Context, path, base string, baseFormat Format, sizeBytes int64) error {
	if err := createOverlay(ctx, path, base, baseFormat, sizeBytes, withSubclusters); err != nil {
		return fmt.Errorf("create overlay %s: %w", path, err)
	}
	return nil
}

// BaseSize returns the virtual size of a base image, in bytes.
func BaseSize(path string, format Format) (int64, error) { return baseSize(path, format) }

// SubclusterCacheSize returns QEMU's option cache-size for a disk with subclusters of the given virtual
// size, in bytes, or 0 if the default is right.
//
// Each first write to a subcluster changes an L2 table, and the next flush writes the cache entry that
// holds the change. If the cache can hold all tables, QEMU makes each entry a whole table of 128 KiB.
// Otherwise entries have 4 KiB (read_cache_sizes in block/qcow2.c). So the result is one entry short
// of all tables.
func SubclusterCacheSize(virtualBytes int64) int64 {
	const (
		entry         = 4 << 10
		refcountCache = 4 * subclusterCluster // QEMU takes it from the total first
		defaultL2     = 32 << 20
	)
	tables := divideUp(virtualBytes, subclusterPerL1) * subclusterCluster
	if tables == 0 || tables > defaultL2 {
		return 0
	}
	return tables - entry + refcountCache
}
