// Package disk creates and modifies the disk files of guests. It writes empty disks and overlays
// itself. Copy copies a disk between any two kinds of storage, through qemu-nbd where it is not a raw
// file. qemu-img does the rest.
//
// A file appears under its final name complete and synced, or not at all. An existing file is never
// overwritten. Formats are always given explicitly, never probed. Every qemu-img process has a
// deadline and limits on its address space, CPU time and output, because a crafted image can
// exhaust them.
//
// The package needs qemu-img (Debian package qemu-utils) and prlimit (util-linux). The caller must
// check an untrusted image with package virt/image first, because qemu-img follows an image's
// references to a backing file or a data file. Root is needed only if the target directory requires
// it.
//
// The functions are safe for concurrent use with different paths. Calls for the same path must not
// overlap; the node ensures this with one worker per instance.
package disk
