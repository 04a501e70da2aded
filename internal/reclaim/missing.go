package reclaim

import (
	"context"
	"math"
	"os"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/internal/backoff"
)

// Missing returns how many bytes less than wanted are available in the file system of dir, or 0 if it
// cannot tell. Before it reports a shortage, it waits for the space of files that were just deleted.
func Missing(dir string, wanted func(capacity int64) int64) int64 {
	var fs unix.Statfs_t
	measure := func() int64 {
		if unix.Statfs(dir, &fs) != nil {
			return 0
		}
		return max(wanted(int64(fs.Blocks)*fs.Bsize)-int64(fs.Bavail)*fs.Bsize, 0)
	}
	if measure() == 0 {
		return 0
	}
	finishDeletions(dir, uint32(fs.Type))
	return measure()
}

// ZFS frees a deleted file's blocks with its next transaction groups, and has no call that waits for them.
const (
	zfsMagic    = 0x2fc12fc1
	zfsPatience = 20 * time.Second
)

// AwaitDeletions gives ZFS some time to show the space of deleted files that make up for a shortage.
func AwaitDeletions(ctx context.Context, dir string, wanted func(capacity int64) int64) {
	ctx, cancel := context.WithTimeout(ctx, zfsPatience)
	defer cancel()
	var fs unix.Statfs_t
	if unix.Statfs(dir, &fs) == nil && fs.Type == zfsMagic {
		for Missing(dir, wanted) > 0 && backoff.Sleep(ctx, 200*time.Millisecond) {
		}
	}
}

// xfsEOFBlocks is struct xfs_fs_eofblocks.
type xfsEOFBlocks struct {
	version, flags uint32
	_              [4]uint32
	minFileSize    uint64
	_              [12]uint64
}

const (
	xfsIocFreeEOFBlocks = 0x8080583a
	xfsEOFMinFileSize   = 1 << 4
)

// finishDeletions waits until a file system that frees blocks in the background has done so. After an
// error, the space only shows later.
func finishDeletions(dir string, kind uint32) {
	if kind != unix.XFS_SUPER_MAGIC && kind != unix.BTRFS_SUPER_MAGIC {
		return
	}
	f, err := os.Open(dir)
	if err != nil {
		return
	}
	defer f.Close()
	if kind == unix.BTRFS_SUPER_MAGIC { // It frees them when it commits its transaction.
		_ = unix.Syncfs(int(f.Fd()))
		return
	}
	// Neither a sync nor statfs waits for XFS. This request selects no file to trim, and then does wait
	// (xfs_blockgc_free_space).
	request := xfsEOFBlocks{version: 1, flags: xfsEOFMinFileSize, minFileSize: math.MaxInt64}
	_, _, _ = unix.Syscall(unix.SYS_IOCTL, f.Fd(), xfsIocFreeEOFBlocks, uintptr(unsafe.Pointer(&request)))
}
