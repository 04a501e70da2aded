// Package failoverhold is each node's part in holding failover back. It confirms a pause once the
// node protects no guest, reports that the node is back after a cold start, and ends the wait for
// the other nodes when its time is up.
//
// Every node measures that time on its own monotonic clock, from when it first saw the cold start.
// So a new leader does not prolong the wait, and a clock that is set after the boot does not end it.
//
// Run starts no goroutines.
package failoverhold
