// Package localguests lets root list, reach and stop the guests of this host without a quorum.
//
// Server answers on the node's local socket, from the hypervisor and the last known state. It starts
// nothing, because only the cluster knows whether a guest is still this node's.
//
// A stop is written to disk before the guest is touched. The reconciler leaves that instance alone
// until Stops has committed the stop, so it takes the guest neither for crashed nor for fenced, also
// after a reboot. If the instance has failed over meanwhile, the stop is dropped. On a full disk,
// the stop is kept in memory until it can be written.
//
// Server and Stops are safe for concurrent use.
package localguests
