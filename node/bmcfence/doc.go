// Package bmcfence confirms through a host's BMC that it is off, and cuts its power where that is due.
//
// The leader opens a cluster.BMCFence, reads "off", and closes the fence with that result. The node
// gets no lease meanwhile, so a host that boots after the reading starts nothing before it has learned
// of the failover. A power-off is sent only within orderWindow of opening the fence. If its outcome is
// unknown, as to a new leader, the fence stays open for orderHold. A late order therefore meets no
// host that has rejoined.
//
// Each session first checks that the BMC still manages the node's host. An error is never "off".
//
// The loops return when their context and all their goroutines have ended.
package bmcfence
