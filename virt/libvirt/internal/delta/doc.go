// Package delta writes data to a disk on another host, and sends only the blocks that differ.
//
// For each write, the sender names the range. The receiver answers with the SHA-256 hash of each
// block of it. The sender then sends one byte for each block that says whether it differs, followed
// by those blocks, and the receiver answers with one byte when it has written them.
//
// A stream carries one write at a time, and is of no use after an error. Nothing else may write to
// the range meanwhile.
package delta
