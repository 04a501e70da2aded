// Package san drives what a Linux host has for a shared LUN: open-iscsi, multipath-tools, LVM, the
// device mapper and SCSI's persistent reservations. It knows nothing of other hosts, so its caller
// must ensure that only one of them changes a volume group at a time.
//
// LVM only keeps the metadata. It sees no device but the one that it is given, and activates nothing.
// Logical volumes are mapped with the device mapper's own calls, which can tell udev not to look into
// them. So a host never finds the file systems, RAID arrays or volume groups of its guests.
//
// A call that touches a LUN can hang while its paths are down, even after its context has ended.
//
// The tests run LVM on loop devices, and read a sysfs tree of their own. "make test-san" has the rest.
package san
