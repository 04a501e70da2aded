// Package delta brings local disks to the state of a backup, and fetches only the chunks that differ.
//
// Stage fetches the differences of several disks into one staging file. Apply writes that file to the
// disks. It needs no backup target, and may be repeated after a crash. So the disks are always equal to
// one complete backup, or can be made so from local files.
//
// A directory keeps the index of the backup that each disk equals. A disk without a usable index is
// read and hashed instead. The caller must call Forget before anything else writes to a disk.
//
// Calls may run concurrently unless they share a staging file or a disk.
package delta
