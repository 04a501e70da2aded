// Package sysfs reads a Linux host's NUMA cells, huge pages, and PCI and USB devices, and creates
// mediated devices.
//
// The files are described in the kernel's Documentation/ABI: stable/sysfs-devices-node,
// testing/sysfs-bus-pci, testing/sysfs-kernel-iommu_groups and testing/sysfs-bus-vfio-mdev. A file
// that is missing or unreadable counts as empty, since devices come and go during a scan. Equal
// hardware gives equal inventories, whichever driver its devices are bound to.
//
// Concurrency: a Host has no state. The tests use a directory tree in place of the kernel's.
package sysfs
