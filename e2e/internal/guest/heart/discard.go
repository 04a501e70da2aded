package main

import (
	"fmt"
	"os"
	"syscall"
	"unsafe"
)

// blkDiscard is BLKDISCARD of linux/fs.h.
const blkDiscard = 0x1277

// discardHalf takes "DEVICE FROM TO", in MiB, and discards every second piece of 4 MiB there, beginning with the
// first. Unlike blkdiscard, it also does so on a device that has a mounted file system elsewhere.
func discardHalf(arguments string) error {
	var device string
	var from, to uint64
	if _, err := fmt.Sscan(arguments, &device, &from, &to); err != nil {
		return err
	}
	disk, err := os.OpenFile(device, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer disk.Close()
	for at := from; at < to; at += 8 {
		span := [2]uint64{at << 20, 4 << 20}
		if _, _, errno := syscall.Syscall(syscall.SYS_IOCTL, disk.Fd(), blkDiscard, uintptr(unsafe.Pointer(&span))); errno != 0 {
			return errno
		}
	}
	return nil
}
