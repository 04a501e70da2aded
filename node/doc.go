// Package node is one member of a cluster: its configuration, its enrolment, and the wiring of the
// components that make up the daemon.
//
// Init creates a cluster, Join enrols a machine in one, Restore creates one from a backup, and Run
// runs an enrolled node.
//
// # Components
//
// This package implements proposals and linearizable reads (propose.go, read.go), Raft membership,
// key rotation, recovery from a lost quorum, and the listeners for the API, the peer port and the
// local socket. The rest is in subpackages, which see each other only through small interfaces:
//
//   - lead: the leader's loops, such as placement
//   - reconcile: this node's instances on its hypervisor
//   - operate: multi-step operations, such as migrations
//   - mirror: disk replicas
//   - lease: leases and the watchdog for HA-protected instances
//   - pki, peernet: certificates and the peer port
//   - failpoint, simhost: fault injection for tests, and the machine that the simulation puts below a node
//   - loop: how every loop proposes commands and retries them
//   - volumes, images, firmware: volume and image data, UEFI variables and TPM state
//   - shareddir, cephpools, sanpools, storagewatch: pools, their health and their alerts
//   - diskcopies, setaside, scrub: which copies of a disk are kept, deleted and compared
//   - snapshots, blockdiff: snapshots of servers, and their copies on other nodes
//   - backups, schedules, restores, restorecheck, backupfiles: backups of servers and volumes
//   - delta, standbywatch: the updates and the alerts of standbys
//   - imports, importjobs: imported disks, and imports from vSphere
//   - cephfence, bmcfence, failoverhold: fencing, and pauses of failover
//   - roll, power: updates, reboots and shutdowns of hosts
//   - network, metadata, dnszone: networks, routers, load balancers, the metadata service and the DNS zone
//   - links, resume: connections between nodes that outlast the loss of one link
//   - apiaddr, apicert: the API's virtual address and certificate
//   - people: the leader's loop for users and roles
//   - events, usage, throughput: the event log, webhooks, usage history and the speed of links and pools
//   - guestio, localguests: consoles and other access to guests, also without a quorum
//   - lognames, printable: names beside the IDs in log records, and text that is safe to store
//
// # Guarantees
//
// Join never bootstraps a cluster. A data directory belongs to one node of one cluster for good. Each
// loop takes the latest view, makes one pass, and waits for a change, a hint or a timer. Gossip
// provides only hints: no guest is started or destroyed because of it.
//
// # Concurrency
//
// Run blocks until its context ends. It then stops the components in the reverse order of their
// start and waits for each. Guests keep running.
//
// # Testing
//
// Components are tested alone, most of them against the in-memory cluster of resttest. Several
// nodes with the simulated driver on loopback addresses form a cluster in one process. The tests
// with real hosts are in e2e.
package node
