package disk

import (
	"os"

	"golang.org/x/sys/unix"
)

// The fields and flags of struct fiemap_extent.
const (
	extentOffset, extentLength, extentFlags = 0, 2, 5
	extentLast, extentShared                = 0x1, 0x2000
)

// UnsharedBytes returns how much space the deletion of a file would free. That leaves out the blocks that it
// shares with a reflink or a snapshot. It returns false if the file system does not tell, as ZFS and NFS do not.
func UnsharedBytes(path string) (bytes int64, known bool) {
	f, err := os.Open(path)
	if err != nil {
		return 0, false
	}
	defer f.Close()
	var fs unix.Statfs_t
	var st unix.Stat_t
	if unix.Fstatfs(int(f.Fd()), &fs) != nil || unix.Fstat(int(f.Fd()), &st) != nil {
		return 0, false
	} else if st.Nlink > 1 {
		return 0, true
	} else if fs.Type == unix.EXT4_SUPER_MAGIC || fs.Type == unix.TMPFS_MAGIC { // They share nothing.
		return st.Blocks * 512, true
	}
	known = eachFiemapExtent(f, func(e [7]uint64) {
		if e[extentFlags]&extentShared == 0 {
			bytes += int64(e[extentLength])
		}
	})
	if !known {
		return 0, false
	}
	return min(bytes, st.Blocks*512), true // A compressed extent takes less than its length.
}
