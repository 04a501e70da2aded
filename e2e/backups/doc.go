// Package backups tests that a backup which is available restores byte for byte. It has only tests.
//
// A real guest with a replica writes a fixed sequence to its root disk and to a volume throughout.
// The contents of both disks after any number of steps can be computed, so each restore is compared
// with a reference that no code of Kilonova has produced. The tests kill the daemon, libvirtd and
// the leader at each step of a backup, fill the target, and migrate, stop and start the server
// meanwhile. Servers with UEFI, a TPM and an encrypted volume are restored in place and as new
// ones. Copies in a SeaweedFS with Object Lock survive the cluster's own key, and a second cluster
// restores a project from a copy.
//
// The tests run in "make test-backups". They need root and the program that KILONOVA_BIN names.
package backups
