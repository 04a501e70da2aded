// Package lease ensures that an unreachable node has stopped its HA-protected instances before they
// fail over to another node.
//
// Each node repeatedly renews its lease with the leader (Holder). A grant is valid for
// cluster.Lease.Stop, counted from when the node sent the request. When it expires, the node stops
// the instances that it has reported as HA-protected. If the daemon hangs, a separate watchdog
// process kills them (Watch). The watchdog needs only an in-memory directory (Store), the kernel's
// clock and /proc. The leader counts from a node's last renewal, or from the start of its own term
// (Monitor). It declares the node dead after cluster.Lease.Dead, which is longer than the lease by
// a margin for every delay in between.
//
// A guest that can be frozen has a Deadline instead, which follows the short lease
// (cluster.Lease.Short) and the promises of its replica's node (Holder.Promise).
//
// # Guarantees
//
//   - When a leader's LoseNode is committed, the node's lease has expired and the time to stop its
//     HA-protected instances has passed. One that runs under a promise starts nowhere else meanwhile.
//   - A frozen guest resumes only if its instance is still this node's, and is not failing over.
//   - A leader grants no lease before its own term is in the state, without a majority confirming
//     its leadership after the request, or to a node that it is about to declare dead.
//   - A node regains a lease only after it has seen the state in which it was declared dead.
//
// A start request to the hypervisor is recorded in the store until it is answered. If it is
// unanswered when the instance moves to another node, the instance is barred: the daemon and the
// watchdog stop its guest whenever they see it, regardless of the lease, until a new start is
// allowed (Holder.Ordering). A guest that belongs to this node is never barred.
//
// # Assumptions
//
// Clock rates differ by less than 5%. A lease is measured with CLOCK_BOOTTIME, which keeps counting
// while the host is suspended. If both the daemon and the watchdog are stopped, as by a hung kernel
// or a paused host, only a hardware watchdog can stop the guests. Watch feeds the one that it is
// given.
//
// Concurrency: Holder and Monitor are safe for concurrent use. Run and Attend are each called from
// one goroutine.
//
// Testing: clocks are parameters, so a test can let a node sleep, lag and return. The end-to-end
// tests use real guests.
package lease
