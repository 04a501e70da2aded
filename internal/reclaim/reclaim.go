// Package reclaim lets files that may be deleted at any time count as free space.
//
// A Holder of such files registers itself for the whole process, because free space is measured in many
// places that know only a directory. All functions are safe for concurrent use.
package reclaim

import (
	"maps"
	"slices"
	"sync"

	"golang.org/x/sys/unix"
)

// Holder has files that it deletes when their space is needed. A device is the number that stat(2) gives
// a file system.
type Holder interface {
	// Reclaimable returns the bytes that Reclaim could free. It does not block.
	Reclaimable(device uint64) int64

	// Reclaim deletes files until the file system has this many bytes available, or none is left.
	Reclaim(device uint64, available int64)
}

var (
	mu      sync.Mutex
	holders = map[Holder]bool{}
)

// Register adds a holder until the returned function is called.
func Register(h Holder) (unregister func()) {
	mu.Lock()
	defer mu.Unlock()
	holders[h] = true
	return func() {
		mu.Lock()
		defer mu.Unlock()
		delete(holders, h)
	}
}

func holdersOf(dir string) (all []Holder, device uint64) {
	mu.Lock()
	all = slices.Collect(maps.Keys(holders))
	mu.Unlock()
	var st unix.Stat_t
	if len(all) == 0 || unix.Stat(dir, &st) != nil {
		return nil, 0
	}
	return all, st.Dev
}

// Statfs is statfs(2), but counts the reclaimable blocks as free.
func Statfs(dir string, fs *unix.Statfs_t) error {
	if err := unix.Statfs(dir, fs); err != nil || fs.Bsize <= 0 {
		return err
	}
	all, device := holdersOf(dir)
	for _, h := range all {
		blocks := min(uint64(h.Reclaimable(device)/fs.Bsize), fs.Blocks-fs.Bfree)
		fs.Bfree, fs.Bavail = fs.Bfree+blocks, fs.Bavail+blocks
	}
	return nil
}

// Ensure tries to make this many bytes available in the file system of dir. The caller measures it again.
func Ensure(dir string, available int64) {
	if Missing(dir, func(int64) int64 { return available }) == 0 {
		return
	}
	all, device := holdersOf(dir)
	for _, h := range all {
		if h.Reclaimable(device) > 0 {
			h.Reclaim(device, available)
		}
	}
}
