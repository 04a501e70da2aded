// Package diskcopies makes sure that a damaged disk never destroys a good copy of it.
//
// On an instance's own node, a Guard checks the disks before each start, watches the guest for I/O
// errors, and reports what it finds with cluster.ReportDiskDamage. On other nodes it saves the files of
// each cluster.KeptCopy before they are deleted or overwritten, and puts them in place for a recovery.
//
// It releases a saved file only when the state has dropped that copy. It does not read data to compare
// it, so it misses a change that leaves a file's metadata and modification time intact.
//
// All methods may be called concurrently, except that the calls of the reconciler for one instance
// come one at a time. docs/design/replication.md has the design.
package diskcopies
