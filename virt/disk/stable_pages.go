package disk

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"
)

const zfsSuperMagic = 0x2fc12fc1

// NeedsStablePages reports whether direct I/O in the file system of a path fails if a buffer changes
// while it is written, as the buffers of guests do. btrfs then stores a wrong checksum, which makes
// the block unreadable. ZFS, which has direct I/O since 2.3, refuses the write.
func NeedsStablePages(path string) bool {
	var fs unix.Statfs_t
	for unix.Statfs(path, &fs) == unix.ENOENT && path != filepath.Dir(path) {
		path = filepath.Dir(path)
	}
	switch uint32(fs.Type) {
	case unix.BTRFS_SUPER_MAGIC:
		var host unix.Utsname
		return unix.Uname(&host) != nil || !btrfsCopiesBuffers(unix.ByteSliceToString(host.Release[:]))
	case zfsSuperMagic:
		enabled, _ := os.ReadFile("/sys/module/zfs/parameters/zfs_dio_enabled")
		return string(enabled) == "1\n"
	}
	return false
}

// btrfsCopiesBuffers reports whether a release of Linux is known to have commit 968f19c5b1b7.
func btrfsCopiesBuffers(release string) bool {
	v := make([]int, 3)
	_, _ = fmt.Sscanf(release, "%d.%d.%d", &v[0], &v[1], &v[2]) // What is missing counts as 0.
	return slices.Compare(v, []int{6, 15, 0}) >= 0 || v[0] == 6 && v[1] == 12 && v[2] >= 77
}
