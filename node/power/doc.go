// Package power shuts a node's guests down when its host or the whole cluster is switched off, and
// lets them start in order afterwards.
//
// Each node acts for itself, and asks its peers directly how far they are. A shutdown that has begun
// therefore needs neither a leader nor a quorum.
//
// # Guarantees
//
//   - A guest is recorded on disk before its power button is pressed. The reconciler starts a recorded
//     guest again, and does not report that it has powered itself off.
//   - No guest starts while the node shuts down, and a start that had begun is awaited.
//   - A host is not ready to go while a peer that answers is still shutting guests down, because
//     those may need its vote, its replicas or its routers.
//   - A host is never powered off by an order from before it booted.
//
// # Concurrency
//
// Run has one goroutine for the cluster's state and one for the guests. Each call that stops a guest
// has its own goroutine and a time limit. All methods are safe for concurrent use.
package power
