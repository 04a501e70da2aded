// Package restores writes the disks of the restores that the state assigns to this node, and keeps the
// catalog in line with the targets whose collector this node is.
//
// A restore writes only to places that its record names and that nothing else uses. The cluster
// switches to them when the node reports that all are complete, so a restore that fails or is
// interrupted damages nothing, and starts again after a crash. Each attempt is committed before it
// writes, which makes a late report of an earlier attempt void.
//
// An instant restore has the server started first. Its guest then reads the backup through this package
// and writes to overlays, which are merged into the disks as those become complete. From the start on, no
// failure ends the restore: it is reported as the reason for waiting, and the copy is tried again.
//
// It also updates the disks of standbys in place: it stages what differs from a backup, has the cluster commit
// that backup, and only then writes the disks, which it repeats from its own files after a crash.
//
// The package only reads targets. Loop.Busy is safe for concurrent use.
package restores
