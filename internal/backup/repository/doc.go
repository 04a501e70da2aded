// Package repository reads and writes backups in a store: deduplicated, compressed and encrypted.
//
// A backup is a manifest with named disks. A disk is cut into chunks of 1 MiB, and its index names
// every chunk that is not all zeros, so each backup is complete by itself. The manifest is written
// last. docs/reference/backup-format.md specifies the format.
//
// A backup whose Commit succeeded is never damaged by another backup or by garbage collection,
// however these overlap, stall or crash. docs/design/backups.md has the argument.
//
// A Repository is safe for concurrent use, and any number of processes may use one store.
package repository
