// Package reconcile makes a node's hypervisor match the state that the cluster has committed.
//
// The loop is level-triggered. On a new view, a hypervisor event or a timer, it compares the
// desired state with the observed state (virt.Diff, a pure function) and applies the difference.
// Each instance has at most one worker, and the number of concurrent starts is limited. Every
// action is idempotent, so after a crash the next pass repeats it.
//
// # Guarantees
//
//   - A guest is started only if a linearizable read, made after the decision to start it, still
//     assigns it to this node in the same epoch. A node that is partitioned or lagging starts
//     nothing. Starts that wait in a queue share such a read for at most 100 ms.
//   - A domain that the state does not account for is left untouched and listed by Quarantined.
//   - Results are reported to the cluster until they are committed.
//   - The domain of an instance in error is left unchanged, except for its volumes. Volume requests
//     do not wait for an instance that is in error or suspended.
//
// # Requirements
//
// The package needs a Cluster to read and change the state, a virt.Driver, and Images, which puts
// base images on this node's disk.
//
// # Concurrency
//
// Run is a single goroutine that owns the loop's state. Workers, including the one that lists
// domains, own no state and send their results back to it. A slow libvirt call for one guest
// therefore does not delay other guests. Run returns when its context has ended and all workers
// have finished.
//
// # Testing
//
// The tests use an in-memory state and the simulated driver with fault injection.
package reconcile
