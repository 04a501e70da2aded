// Package virt defines how a node runs its guests.
//
// It holds the types that all hypervisor drivers share (Guest, Domain, Driver) and Diff, the pure
// function that compares the desired state with the existing domains and returns the next actions.
// The drivers are subpackages: virt/libvirt runs real guests, and virt/sim is an in-process
// hypervisor with fault injection. Both pass the test suite in virt/virttest.
//
// The other subpackages handle guests' data. For example, disk, volume and image handle its files,
// nbd reads and serves disks over a connection, and vmimport reads other hypervisors' machines.
//
// # Guarantees
//
// Diff never starts a domain that the committed state does not assign to this node, never destroys
// an unknown domain or disk, and removes a disk only for a committed tombstone.
//
// The caller must pass a committed desired state, and repeat Diff until it returns nothing to do.
// Every driver call is idempotent, so it is safe to repeat after a crash.
//
// # Concurrency
//
// The data types are plain values. A Driver is safe for concurrent use, but calls for one instance
// must not overlap. The node ensures that with one worker for each instance.
package virt
