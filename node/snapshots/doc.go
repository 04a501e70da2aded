// Package snapshots takes the snapshots of this node's servers, fetches those of servers that have
// moved here or have their replica here, and removes the copies that the state lists as obsolete.
// Package restores reads them.
//
// Each snapshot has at most one worker on a node, so a copy is removed only after its writer has
// stopped. A root disk is stored as a qcow2 image, and other disks are raw. A reflink of a root disk
// still needs its base image, and a copy does not.
package snapshots
