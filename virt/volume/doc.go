// Package volume stores volumes and their snapshots as files on a node.
//
// # Format
//
// A volume is one sparse raw file, or a LUKS container if it is encrypted. It is never a chain of
// overlays. A raw file has no metadata that a crash could corrupt, flushed writes are in place, and
// growing it takes one system call. The format is always stated, so guest data is never mistaken for
// an image header. The cost is that a snapshot copies the data, though not the holes, unless the file
// system has reflinks. In return each snapshot is independent: deleting one file affects no other.
//
// Each volume and snapshot has a directory named after its ID, below the node's data directory or the
// shared directory.
//
// # Guarantees
//
// A new file gets its final name only when it is complete and synced, and an existing one is left
// alone, so an interrupted call can be repeated. A volume is deleted only by Remove, which the caller
// may call only for a committed deletion. Make deletes earlier editions of the volume, and Await
// replaces the target of a copy.
//
// Copies are made by disk.Copy, and respect QEMU's locks: they do not read a file
// that a guest writes to, and QEMU does not write to a file that is being copied. A disk that a guest
// has open is copied by the hypervisor driver instead.
//
// # The shared directory
//
// A marker file names the cluster that the shared directory belongs to. If the directory belongs to
// another cluster or is not mounted, the node continues without it. A cluster that was restored from
// a backup takes over the directory of the original cluster. A second file holds a random ID, which
// tells apart two directories that one cluster has marked.
//
// A network file system can hang, and its system calls cannot be cancelled. So a node checks the
// directory in the background and gives the result to SetShareState. Path and SnapshotPath then wait
// for at most a few seconds; a call that is already working on a shared file may block.
//
// One node at a time creates, grows, copies or removes a shared volume. If that node stops responding,
// the cluster assigns the work to another, and an Ownership keeps the two from interfering.
//
// # Concurrency
//
// A Store is safe for concurrent use, but calls for one volume must not overlap.
package volume
