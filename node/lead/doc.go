// Package lead makes the leader's decisions: where instances run, and how operations continue that
// no single node can finish.
//
// Chooser assigns nodes to instances before their command is logged. Leader places waiting
// instances, finds destinations for moves, and moves instances off draining nodes. It also ends
// what nobody else would: moves to a lost node, moves that nobody confirms, deletions on a silent
// node, and expired soft deletions. It transfers a silent node's work on shared volumes to another
// node, chooses the nodes of replicas and load balancers, restarts HA-protected instances of dead
// nodes, and moves routers whose gateway node is unsuitable, draining or cut off from its uplink. If
// an operator asks for it, it also rebalances the cluster by the measured load.
//
// Every decision is only a proposal. The state checks capacity, step and generation again, so a
// deposed leader that has not noticed causes no damage. Refused proposals are retried with
// exponential backoff, because each attempt is an entry in every node's log. Nothing is destroyed
// because a node is silent.
//
// The package relies on a Cluster that commits proposals while this node leads, and on hints from
// gossip, which may be late or wrong.
//
// Concurrency: a Chooser is safe for concurrent use. Leader.Run is one goroutine, which waits for
// those that it starts.
//
// Testing: the tests use an in-memory state in a synctest bubble. e2e/sim runs the package in
// clusters with injected faults.
package lead
