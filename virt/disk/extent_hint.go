package disk

import (
	"os"
	"unsafe"

	"golang.org/x/sys/unix"
)

// extentHint is the unit in which XFS allocates a disk's file. qemu-img sets the same. Without it,
// each small direct write makes an extent, and the file is soon Fragmented.
const extentHint = 1 << 20

// fsxattr and these constants are from linux/fs.h.
type fsxattr struct {
	flags, extentSize uint32
	_                 [5]uint32
}

const (
	fsIocGetXattr  = 0x801c581f
	fsIocSetXattr  = 0x401c5820
	fsXflagExtsize = 0x800
)

// createFile opens an empty file for a disk. XFS takes the hint only before the first write, and other
// file systems refuse it.
func createFile(path string, flag int) (*os.File, error) {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY|flag, diskMode)
	if err != nil {
		return nil, err
	}
	var attr fsxattr
	if _, _, errno := unix.Syscall(unix.SYS_IOCTL, f.Fd(), fsIocGetXattr, uintptr(unsafe.Pointer(&attr))); errno == 0 {
		attr.flags, attr.extentSize = attr.flags|fsXflagExtsize, extentHint
		_, _, _ = unix.Syscall(unix.SYS_IOCTL, f.Fd(), fsIocSetXattr, uintptr(unsafe.Pointer(&attr)))
	}
	return f, nil
}
