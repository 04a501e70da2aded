// Package vmimport reads virtual machines that were made for other hypervisors.
//
// Each kind of source yields the same description, a Machine. Translate decides on the hardware
// that it gets here, and Send streams one of its disks. Only Live changes a source, for a warm
// import. The package knows nothing of the API that receives the result.
//
// Descriptors are not trusted. They can name only files in their own folder or in folders that the
// user has listed, and a disk image that names another file is refused before QEMU opens it.
package vmimport
