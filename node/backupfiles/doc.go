// Package backupfiles reads single files from the disks of a backup.
//
// Neither the host's kernel nor the daemon parses a guest's file system. libguestfs does that in a
// small VM, which reads the disks from read-only NBD servers, and replays journals into a temporary
// overlay. The program guestfish controls the VM. Both run under a user ID that only this VM has,
// without a network, and in a PID namespace that ends with the daemon.
//
// A guest can take over the VM, so everything that guestfish prints is untrusted and limited in size
// and time. A VM sees one backup, and serves one request at a time. Pool is safe for concurrent use.
package backupfiles
