// Package nbd reads disks over the Network Block Device protocol, and serves them.
//
// Dial connects to a server such as a guest's QEMU. Open reads anything that qemu-img can read, by
// running qemu-nbd, and Start also writes. Serve offers an io.ReaderAt to qemu-img. All use UNIX
// sockets, and report which ranges hold data, so that holes are not read. ServeScratch stores what
// QEMU has to preserve during a backup, and ServeExports offers a backup to a guest that runs from it.
//
// The package implements the fixed newstyle handshake, structured replies and block status, as
// doc/proto.md of the NetworkBlockDevice/nbd project specifies them. The client requires structured
// replies, which QEMU has had since version 2.11.
//
// All types are safe for concurrent use. Open needs qemu-nbd (Debian package qemu-utils) for
// anything but a raw file.
package nbd
