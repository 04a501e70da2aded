// Package firmware commits the UEFI variables and TPM contents of this node's guests to the
// replicated state. Every node builds a guest from what is committed, so the state follows an instance
// through moves, shelving and failover without a path of its own for any of them.
//
// # Guarantees
//
//   - A change is committed about a second after the guest made it, while the cluster has a quorum.
//     A guest that changes more than 32 KiB a second, compressed, waits longer in proportion.
//   - A guest is reported as off only after its last change is committed. Cold moves and shelving
//     wait for that report, so they lose nothing. Files that cannot be read are the exception.
//   - Only the node that has the instance, in its present epoch, can change the committed state.
//
// # Requirements
//
// The driver must implement virt.FirmwareFiles.
//
// # Concurrency
//
// Run is a single goroutine. Propose may be called from any goroutine.
//
// # Testing
//
// The unit tests use an in-memory state and a fake driver. The firmware tests in e2e/ops use real
// guests.
package firmware
