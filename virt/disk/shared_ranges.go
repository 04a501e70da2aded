package disk

import (
	"math"
	"os"
	"unsafe"

	"golang.org/x/sys/unix"
)

// extentPhysical is the field of struct fiemap_extent with its place on the disk.
const extentPhysical = 1

// EachSharedRange visits the places on its disk that a file shares with a reflink. It visits none
// if the file system does not tell.
func EachSharedRange(path string, visit func(start, length int64)) {
	f, err := os.Open(path)
	if err != nil {
		return
	}
	defer f.Close()
	_ = eachFiemapExtent(f, func(e [7]uint64) {
		if e[extentFlags]&extentShared != 0 {
			visit(int64(e[extentPhysical]), int64(e[extentLength]))
		}
	})
}

// eachFiemapExtent visits the extents of a file, and reports whether the file system has told all.
func eachFiemapExtent(f *os.File, visit func(e [7]uint64)) bool {
	for r := new(fiemapRequest); ; {
		r.length, r.count = math.MaxUint64-r.start, uint32(len(r.extents))
		if _, _, errno := unix.Syscall(unix.SYS_IOCTL, f.Fd(), fsIocFiemap, uintptr(unsafe.Pointer(r))); errno != 0 {
			return false
		}
		last := r.mapped == 0
		for _, e := range r.extents[:r.mapped] {
			visit(e)
			r.start, last = e[extentOffset]+e[extentLength], e[extentFlags]&extentLast != 0
		}
		if last {
			return true
		}
	}
}
