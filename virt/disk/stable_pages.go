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
		return !btrfsCopiesBuffers(LinuxRelease())
	case zfsSuperMagic:
		enabled, _ := os.ReadFile("/sys/module/zfs/parameters/zfs_dio_enabled")
		return string(enabled) == "1\n"
	}
	return false
}

// LinuxRelease returns the three numbers of the running kernel's release. Unknown ones are 0.
func LinuxRelease() []int {
	var host unix.Utsname
	_ = unix.Uname(&host) // The release stays empty.
	return parseRelease(unix.ByteSliceToString(host.Release[:]))
}

func parseRelease(release string) []int {
	v := make([]int, 3)
	_, _ = fmt.Sscanf(release, "%d.%d.%d", &v[0], &v[1], &v[2]) // What is missing counts as 0.
	return v
}

// btrfsCopiesBuffers reports whether a release of Linux is known to have commit 968f19c5b1b7.
func btrfsCopiesBuffers(v []int) bool {
	return slices.Compare(v, []int{6, 15, 0}) >= 0 || v[0] == 6 && v[1] == 12 && v[2] >= 77
}
