// Package sanpools is a node's part in the pools on shared LUNs. docs/design/san.md has the argument.
//
// LVM's metadata on the LUN says which logical volumes exist. The cluster's state says which node may use
// each, and which one may change the metadata. This package keeps four rules:
//
//   - A node maps, zeroes, extends or removes a logical volume only under a committed hold, and reads the
//     volume's extents only after it has that hold.
//   - It releases a hold only after the map is gone, and the lock only after its last LVM command has ended.
//   - It writes only to a top layer, or to a parent that is read only through the layer that it merges.
//   - It gives its key to the array only while the state says that it is registering.
//
// All methods are safe for concurrent use. An error with the code cluster.Unavailable is temporary.
//
// The tests run real LVM on a loop device, with stand-ins for the device mapper and for reservations.
// "make test-san" has the real ones.
package sanpools
