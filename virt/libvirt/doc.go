// Package libvirt is the hypervisor driver for real guests. It runs QEMU through the local
// libvirtd. xenDriver runs Xen guests with the same connection, files and metadata; the rest of
// this text is about Driver.
//
// The driver speaks libvirt's RPC protocol over the local UNIX socket, so a host needs no network
// listener for libvirtd, no SSH and no cgo. Build turns a virt.Guest into domain XML, disks and a
// config drive under DataDir/instances/<instance ID>. The domain's UUID is the instance ID, and its
// metadata holds the virt.Stamp that identifies the version of the instance it was built for.
//
// The disks are in the subdirectory disks-<epoch>: disk.root and disk.rescue are qcow2, disk.swap
// and disk.ephemeral are raw. A user alias (ua-disk-..., ua-vol-..., ua-nic-...) identifies each
// disk and NIC in the definition, in the running domain and after a migration.
//
// The packages kvmprobe, nbd and scratch hold the KVM test guest, the NBD stream
// parsers and the scratch files of backups.
//
// # Guarantees
//
//   - Every call returns by its deadline, even if libvirtd hangs. The outcome is then unknown, and
//     the error wraps virt.ErrUnavailable. The driver reconnects to a restarted libvirtd by itself.
//   - The driver changes only domains that carry this cluster's stamp. It lists other domains, and
//     refuses to change them with errForeign.
//   - An existing disk is never overwritten, with two exceptions: each Build recreates the rescue
//     disk, and unused files from an interrupted Import or Receive are replaced. Only RemoveDisks and
//     RemoveMovedDisk delete disks, and never one that is in use.
//   - The driver finds a disk copy, save or migration that libvirt continued after this daemon
//     exited. The next Capture or OpenBackup aborts such a copy, which only releases up to 0.3.0
//     start, and the next Migrate waits for such a migration.
//   - If libvirtd dies while attaching a device, the driver removes the orphaned device from QEMU
//     before the next device change and before the next Stamp.
//   - A backup never fails a guest's write. After a crash of this daemon or of libvirtd, the driver
//     resumes a guest that a backup had paused, and removes the backup's block nodes.
//   - Disk passphrases exist only in the memory of libvirtd and QEMU. If libvirtd has lost one, the
//     stopped domain is reported with generation 0, so that it is rebuilt before it is started.
//   - User input never becomes a path or an XML element. Paths are derived from validated UUIDs.
//   - Domains do not listen on network sockets and never start automatically.
//   - KVM is used only after it has run a test guest on this host; see Prober.
//
// # Requirements
//
// libvirtd must keep domain definitions across a restart. The caller makes at most one call per
// instance at a time. The base images and kernels of a Guest must not change while they are in use.
// If QEMU runs as its own user, as it does by default on Debian, that user must be able to traverse
// DataDir (mode o+x) and read the base images.
//
// # Behavior of libvirt and QEMU
//
// The driver relies on the following, observed with libvirt 9.0 and QEMU 7.2:
//
//   - A push-mode backup (virDomainBackupBegin) copies the disk as it was when the call returned,
//     including the data of its base image, without pausing the guest. The job reports its progress
//     and its result.
//   - A peer-to-peer migration accepts UNIX sockets for the other libvirtd
//     (qemu+unix:///system?socket=...), for memory (migrate_uri) and for disks (disks_uri). It
//     continues if the client that started it disconnects. The destination QEMU listens on the same
//     paths that the source connects to. With VIR_MIGRATE_NON_SHARED_INC, only the differences from
//     the base image are copied, into an existing overlay of the same size.
//   - virDomainSuspend pauses a guest that is being migrated, and the guest resumes on the
//     destination.
//   - A migration's disk copies keep their bandwidth limit when the migration's is lifted, and QEMU's
//     limits for a disk can be changed while it is copied.
//   - If the connection breaks before the destination's final response, the guest resumes on the
//     source. With VIR_MIGRATE_PAUSED, a guest that has arrived is paused with the reason "user".
//     Until it has arrived, the reason is "migrating".
//   - The destination reads VIR_MIGRATE_PAUSED only in the last phase, and rejects it together with
//     VIR_MIGRATE_POSTCOPY only in the earlier phases. A guest that has switched to post-copy is
//     never resumed on the source; see Driver.migrateStepwise.
//   - A serial port on a UNIX socket writes its log whether or not a client is connected.
//   - A guest that is still booting misses requests to unplug a device, so the driver repeats them
//     every few seconds.
//   - Managed save stores the domain's metadata: a restored domain has the stamp that it was saved
//     with.
//   - libvirt rejects PCI Express ports unless the definition has an explicit root with index 0.
//
// # Concurrency
//
// A Driver is safe for concurrent use. One background goroutine receives events on its own
// connection. Another rotates console logs and finishes interrupted removals. Close waits for both.
//
// # Testing
//
// The domain XML and the subpackages have unit tests. The conformance suite in virt/virttest
// runs against a private libvirtd: with libvirt's test driver, which does not need root, and as
// root with QEMU in separate namespaces. The -short flag skips every test that needs libvirtd.
package libvirt
