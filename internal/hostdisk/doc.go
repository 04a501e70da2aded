// Package hostdisk lists a host's disks with their use and SMART health, and turns empty ones into
// the mounted file system of a pool. It runs lsblk, wipefs, smartctl, mdadm, cryptsetup, mkfs.xfs and systemctl.
// It also says which file systems are encrypted.
//
// Format writes only to a disk that has no signature, or only the one that an unfinished Format of
// the same pool has left. It draws a UUID and stores it in a pending mount unit before its first
// write. That file gets its real name once the file system is complete, and from then on the disks
// are never formatted again.
//
// systemd makes the mounts, so they are in the host's mount namespace whatever the caller's is.
// A Host is safe for concurrent use.
package hostdisk
