// Package sim is a simulated hypervisor. It runs no guests, but keeps records of domains, disks and
// consoles in memory and, optionally, in one file. Demonstrations, simulations of a thousand nodes
// and API conformance suites use it where real guests would cost too much.
//
// A simulated guest has memory and a disk, so that tests can detect the loss of either. The memory
// holds the current boot number and the uptime. It survives a pause, a save and a live migration,
// but not a power-off. The disk holds a boot counter and the lines that the guest wrote
// (GuestWrite, or "write" on the serial console). This content is carried into captures, disks
// created from them, exports and migrations. It is stored as text in the first 64 KiB of the disk.
// Nothing is read from a base image without that text, and a missing base image counts as empty.
//
// # Disks with bytes
//
// After those 64 KiB, and anywhere on a volume, a test can read, write, discard and flush as the guest
// (GuestWriteAt). An own disk gets a sparse raw file in Config.Dir when its bytes are first needed.
// PowerCut undoes the writes that were not flushed, and SetHung stalls a directory. Modification times
// come from package time. One move, image or restore of an own disk carries at most 16 MiB of data.
//
// # Guarantees
//
// The driver implements virt.Driver and passes the same conformance suite as the libvirt driver.
// Like libvirt, it keeps its state if the process is killed and the same file is opened again. Each
// operation can be made to run slowly, fail, hang, or fail after taking effect, and guests and the
// host can be made to crash. The same seed and the same calls produce the same failures.
//
// # Migration and mirrors
//
// As with libvirt, live migration uses the destination's UNIX sockets in Config.Sockets: one for
// the daemon, one for memory and one for disks. The last two take the base names of Landing.Memory
// and Landing.NBD, and the destination listens on them on request. A proxy for these sockets is
// therefore exercised as it is with real guests.
//
// A disk mirror (virt.Mirrors) speaks NBD, and behaves as QEMU's: a guest's write returns only after the
// target has answered it, even across a restart of this process, or when the mirror is ended. The mirror
// disconnects cleanly if the guest stops while the target is up to date, unless it was killed. Builds,
// repairs, old copies and records of recent writes use the same packages as the libvirt driver.
//
// # Requirements
//
// Only one Driver may use a file or a socket directory. All timing uses package time, so a
// testing/synctest bubble makes it virtual: booting and shutting down need no goroutine and no real
// time. In a bubble, use a Net instead of UNIX sockets.
//
// # Concurrency
//
// A Driver is safe for concurrent use. It runs one goroutine regardless of the number of domains,
// plus goroutines for open consoles, migrations and mirrors. Close stops them and waits for them.
package sim
