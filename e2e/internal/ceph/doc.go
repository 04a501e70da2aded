// Package ceph runs a real Ceph cluster on a host of a lab.
//
// Start adds the host and starts the daemons. Package cephtest has what a cluster offers: RBD pools,
// users, a gateway and faults. CreateFS makes a CephFS that Mount mounts with ceph-fuse. Each mount
// is a client of its own, with its own cache and locks, so lab hosts see the file system as
// separate machines would.
//
// The daemons listen only on the lab's management network, and end with the lab. "scripts/deps ceph"
// installs the programs. A Cluster is for one goroutine.
package ceph
