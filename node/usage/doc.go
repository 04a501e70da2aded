// Package usage samples what a node's host and guests use, and keeps a year of history.
//
// A Recorder reads the counters of all guests with one call to the hypervisor, turns them into
// rates, and averages those over the steps of five ranges, from an hour to a year. A Reader
// answers for any node, by asking that node's Recorder. A GuestSurvey keeps the latest samples of
// all nodes' guests for as long as clients ask for them. On each voter, a CapacityRecorder keeps
// histories of the same kind for the cluster, its nodes, its projects and its pools.
//
// Loops of their own ask the guests' agents for their file systems, and look how often the guests
// wait for their replicas, so that neither can delay a sample.
//
// # Guarantees
//
// A counter that starts again from zero, or a device that is added or removed, never shows as a
// spike. A history grows as it fills, to about 41 kB. It is not replicated: it is saved in the
// data directory after every Interval, and a damaged file is discarded. When an instance is on another
// node, the Recorder sends the history there and retries until that node has it. It drops the
// history of a deleted instance once a quorum confirms the deletion.
//
// # Concurrency
//
// All exported types are safe for concurrent use. Each Run may be called once.
package usage
