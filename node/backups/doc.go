// Package backups takes the backups that the state assigns to this node, and maintains the targets
// whose collector this node is. docs/design/backups.md has the design.
//
// # Guarantees
//
//   - A manifest is written only after the cluster has confirmed that nothing disturbed the source
//     while it was read. A backup is reported as available only after its manifest is durable.
//   - Each attempt has its own manifest ID, so one that stalls cannot affect its successor. After a
//     crash at any step, the attempt is abandoned and a new one begins.
//   - A manifest is deleted only if the state says so: its backup is being deleted, or its attempt
//     was abandoned.
//   - A target that is slow, hung, full or gone fails its backups within a bounded time. They
//     outlast an outage of minutes.
//   - A collection deletes nothing while a backup in the catalog has no manifest.
//
// # Requirements
//
// The driver must implement virt.Backups for backups of servers and of volumes in use.
//
// # Concurrency
//
// Loop.Run is one goroutine, which starts another for each task. A task that hangs in a system call
// is left behind. Lead runs on the leader. The other functions are safe for concurrent use.
//
// # Testing
//
// The tests use an in-memory state, a fake host and real repositories in directories.
package backups
