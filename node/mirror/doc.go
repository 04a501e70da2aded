// Package mirror replicates the disks of running guests synchronously to other nodes. A Sender
// mirrors the disks of this node's guests, and a Receiver stores the replicas of other nodes'
// guests.
//
// # Invariant
//
// While the cluster state records a replica as current, every write that was acknowledged to the
// guest is on the replica. If the guest's node dies, only unacknowledged writes are lost.
//
// A replica is reported as current after the hypervisor has copied all data. From then on, the
// hypervisor acknowledges a write only after the other node has stored it (see virt.Mirrors). If
// that node does not respond, the guest's writes block. QEMU keeps reconnecting to this node's
// socket and gets no reply, whether this daemon is slow, dead or partitioned.
//
// The writes stay blocked until the state records that the replica is no longer current, and only
// the node that still owns the instance can commit that. Once the replica is stale, this node
// acknowledges the mirror's writes itself until the hypervisor has ended the mirror, because QEMU
// may not process commands while a write is blocked. A partitioned node cannot commit the change:
// it loses its lease, and the guest is stopped. If the instance has failed over in the meantime,
// the change is rejected and the node never unblocks the guest.
//
// A worker's next action follows from the replica's phase and the state of the mirrors (phase.go).
//
// A pool's setting lets the replica store a write without syncing it until the guest flushes. A
// connection that ends meanwhile counts as a replica that does not respond (unsynced.go).
//
// # Several disks
//
// A replica has one connection for each disk, but a single state. It becomes current when all disks
// are synchronized, and stale when any one fails. Until the state changes, writes to the failed
// disk block, while writes to the other disks still reach both nodes. Only after the change are the
// mirrors released, in any order.
//
// When a volume is attached, detached, extended or copied, the state changes the replica's volumes
// and makes it building. Only the mirrors of those volumes end or start (volume_changes.go). A guest
// that is off keeps its clean stop through an attach or a detach (stopped_volumes.go). A disk that
// moves to another pool keeps its mirror (disk_move.go), and the Receiver copies the replica's file (pool_copy.go).
//
// # Builds
//
// A new replica waits in cluster.BuildQueue, and is then copied within the cluster's speed limit
// (build.go), and more slowly while guests wait for their disks (pace.go).
// A stopped guest's disks are copied without its hypervisor (stopped.go). A disk grows
// on both sides while the replica is recorded as building (growth.go), and a resize may also add or
// replace one then (remade_disks.go).
//
// # Resynchronization
//
// A replica whose node stops responding is not abandoned at once. The Sender first commits that the
// replica is being synchronized again, in a new round. It then rejects the mirror's writes, so the
// hypervisor marks those blocks dirty and the guest continues. When the replica's node responds
// again, the hypervisor sends the dirty blocks (CatchUp in virt.Mirrors). No write is rejected
// while the state could still record the replica as current, and a report from an earlier round
// cannot make it current.
//
// An idle hypervisor does not reconnect after losing a connection. The replica is still complete,
// so it is kept as long as its node responds. The Sender checks that with a standby connection.
//
// # Guest restarts
//
// After a guest stops, its disks may differ from the replica, because unacknowledged writes may
// have reached only one side. The replica is therefore recorded as stale before the guest starts
// again.
//
// The exception is a guest whose hypervisor disconnected cleanly on every connection, which means
// that both sides are equal. The replica is then recorded as being synchronized, and the guest
// starts with its mirrors in place before its first write (restart.go). This is safe only if
// nothing else wrote to the disks, so the Sender records their marks (virt.DiskMark) when it sees
// the guest stopped and compares them just before the start. A guest loses its replica if something
// else starts it without its mirrors, or if a write to one of its own disks failed during its last
// run.
//
// The marks are also stored on disk, so they outlast the daemon (clean_stop.go). If the replica's
// node is away at the start, the guest begins as in a resynchronization.
//
// After a crash or a failover, the driver's records of recent writes say where the copies may differ
// (write_record.go). Those regions are copied before the guest starts (crash_start.go), or under the
// running guest (repair.go). The replica becomes stale only if a record cannot be trusted.
//
// # Third copies
//
// The Receiver of a replica also writes its third copy, to which the same rule applies: while the state
// may record that copy as current, the replica acknowledges a write only after both have it (third_copy.go).
// The Sender knows only the replica, and replaces one that stops responding by the third copy.
//
// # Requirements
//
// The package needs a Cluster to read and change the state, a virt.Mirrors, the images of package
// reconcile, and peers that authenticate each other by certificate. After startup, the daemon does
// nothing until it has read the current state. A new replica has a new epoch, and never reuses data
// from a stale one.
//
// # Concurrency
//
// Sender.Run and Receiver.Run wait for all goroutines that they start. After they return, the
// writes of mirrored guests block until a Relay or the next daemon runs. Take, Busy, BeforeStart and
// BeforeUnpause may be called at any time.
//
// # Testing
//
// The unit tests use an in-memory state and a fake hypervisor whose guest writes through the real
// streams. The end-to-end tests use QEMU.
package mirror
