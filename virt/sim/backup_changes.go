package sim

import (
	"hash/maphash"
	"io"
	"maps"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// changeBlock is the granularity of changed ranges in bytes, as in QEMU's dirty bitmaps.
const changeBlock = 64 << 10

var sumSeed = maphash.MakeSeed()

// checkpointKey identifies what one disk held at the moment of one backup.
type checkpointKey struct {
	disk         virt.DiskID
	series, name string
}

// blockSums has a checksum for each block with data, by offset. Comparing them stands in for a dirty
// bitmap, and also notices what a test writes straight to a volume's file.
type blockSums map[int64]uint64

// trackChanges records a checkpoint of a running guest's disk, and reports what changed since another.
func (d *Driver) trackChanges(id cluster.InstanceID, req virt.BackupRequest, b *openBackup, disk *virt.DiskReader, since string) error {
	if req.Name == "" && since == "" {
		return nil
	}
	sums, block := blockSums{}, make([]byte, changeBlock)
	for _, e := range disk.Data {
		for at := e.Offset &^ (changeBlock - 1); at < e.Offset+e.Length; at += changeBlock {
			n, err := disk.ReadAt(block, at)
			if err != nil && err != io.EOF {
				return err
			}
			sums[at] = maphash.Bytes(sumSeed, block[:n])
		}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if r := d.records[id]; !r.up() || b.ctx.Err() != nil {
		return nil
	}
	if d.backups.checkpoints == nil {
		d.backups.checkpoints = map[cluster.InstanceID]map[checkpointKey]blockSums{}
	}
	if d.backups.checkpoints[id] == nil {
		d.backups.checkpoints[id] = map[checkpointKey]blockSums{}
	}
	all := d.backups.checkpoints[id]
	if old, ok := all[checkpointKey{disk.ID, req.Series, since}]; ok {
		disk.Changed, disk.ChangesKnown = sums.differences(old, disk.Size), true
	}
	maps.DeleteFunc(all, func(k checkpointKey, _ blockSums) bool {
		return k.disk == disk.ID && k.series == req.Series && k.name != since
	})
	if req.Name != "" {
		all[checkpointKey{disk.ID, req.Series, req.Name}] = sums
	}
	return nil
}

// differences lists the blocks of a disk of size bytes that differ between two checkpoints.
func (s blockSums) differences(old blockSums, size int64) []virt.Extent {
	either := maps.Clone(s)
	maps.Copy(either, old)
	var changed []virt.Extent
	for _, at := range slices.Sorted(maps.Keys(either)) {
		if s[at] != old[at] && at < size {
			changed = append(changed, virt.Extent{Offset: at, Length: min(changeBlock, size-at)})
		}
	}
	return changed
}
