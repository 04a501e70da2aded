// Package cephfence keeps Ceph's blocklist, and the reservations of SAN pools, in line with the fences in the state.
//
// Apply decides when a node must be fenced, and holds back new writers until the fence is active.
// This package does the work outside the state:
//
//   - RunAgent runs on every node. It records the addresses that Ceph sees of the node. When the node
//     is fenced, it ends the node's old guests, reports that, and removes the node's own entries.
//   - RunLeader runs on the leader. It adds entries and reads them back, removes those of removed
//     nodes when an administrator asks, and compares the blocklist with the state at intervals.
//   - RunSAN runs on every node, and does the work of both for SAN pools.
//
// Every change of the blocklist follows a committed state that calls for it. Each Ceph cluster has
// its own goroutine, so one that hangs delays no other. docs/design/leases.md has the argument.
//
// The tests use a fake Ceph. "make test-ceph" fences a real one.
package cephfence
