package disk

import (
	"math"
	"os"
	"unsafe"

	"golang.org/x/sys/unix"
)

// maxReflinkExtents keeps a reflink to about 100 ms: XFS shares one extent at a time, in about 25 µs.
const maxReflinkExtents = 4096

// fiemapRequest is struct fiemap of linux/fiemap.h, with space for one extent too many.
type fiemapRequest struct {
	start, length uint64
	_             uint32 // flags
	mapped, count uint32
	_             uint32
	extents       [maxReflinkExtents + 1][7]uint64
}

const fsIocFiemap = 0xc020660b

// Fragmented reports whether a file has so many extents that a reflink would hold its writers up
// noticeably. It returns false if the file system does not tell.
func Fragmented(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	r := &fiemapRequest{length: math.MaxUint64, count: maxReflinkExtents + 1}
	_, _, errno := unix.Syscall(unix.SYS_IOCTL, f.Fd(), fsIocFiemap, uintptr(unsafe.Pointer(r)))
	return errno == 0 && r.mapped > maxReflinkExtents
}
