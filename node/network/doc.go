// Package network keeps this node's networks, routers and load balancers in line with the state.
//
// A Planner derives what the host should have from a view. It is pure, and it plans again only what
// the view's feeds name as changed. A Loop hands the result to package hostnet, which makes the
// kernel match it. The Loop also follows the host's links, and reports their faults in Facts.
//
// # Guarantees
//
//   - The Loop changes nothing in the kernel before it has read a current view. A restarted daemon
//     therefore never removes a port or restores an old rule because of a log that it is replaying.
//   - The kernel keeps forwarding while the daemon is stopped or has no quorum.
//   - Ready returns only when an instance's ports have the rules of a view at least as recent as the
//     call.
//
// # Concurrency
//
// Run is a single goroutine. The other methods of Loop may be called from any goroutine. A Planner
// is not safe for concurrent use.
//
// # Testing
//
// The tests plan from in-memory states, and compare incremental plans with fresh ones.
package network
