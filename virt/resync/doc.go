// Package resync makes ranges of two copies of a disk equal. Every driver builds and repairs its
// replicas with it, and only opens the local copy as a Device. The other copy is reached through an NBD
// stream from virt.Mirrors.ServeReplica.
//
// A stream for differences sends only the blocks that differ. For each write, the sender names the
// range. The receiver answers with the SHA-256 hash of each block of it. The sender then sends one byte
// for each block that says whether it differs, followed by those blocks, and the receiver answers with
// one byte when it has written them. Such a stream carries one write at a time, and is of no use after
// an error. Nothing else may write to the range meanwhile. A Bundle of streams carries several writes.
package resync
