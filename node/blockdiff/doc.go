// Package blockdiff copies a disk's file from another node without sending the blocks that similar
// disks on this node already have.
//
// The sender describes each block by the offset at which a guest sees it and by its SHA-256 hash. The
// receiver reads that offset of its own disks, and asks for the block unless one of them has the same
// hash. So those disks are never trusted, and may be written meanwhile. The copy has the same bytes
// as the original, including the layout of a qcow2 file.
//
// All types are safe for concurrent use.
package blockdiff
