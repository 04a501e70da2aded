// Package cephpools keeps a client for each Ceph pool in the state, and checks in the background
// whether this node can use the pool.
//
// A pool is usable if the node has the program rbd and QEMU's RBD driver, and a read from the pool
// succeeds. The node publishes a trait for each usable pool. Callers ask Usable before they touch a
// pool, so that nothing new begins to wait for a Ceph cluster that is known not to answer.
//
// A Monitor is safe for concurrent use. Its tests replace the check, and need no Ceph.
package cephpools
