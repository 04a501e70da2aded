// Package schedules runs the schedules of backups and snapshots and applies their retention, on the leader.
//
// The loop keeps no state of its own. It plans commands from a view, and Apply accepts each only
// from the state that it was planned for. A due time therefore runs once, whichever leader proposes
// it, and a new leader continues a run where the last one stopped. All times that a schedule missed
// while the cluster had no leader make one run. A run with failures is opened again, up to three
// times, for the sources that it has not saved.
//
// Run returns when its context ends, and starts no goroutine.
package schedules
