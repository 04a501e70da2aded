// Package disks looks for lost data, double runs and dead ends. It runs four whole daemons with the
// simulated driver in one process and in virtual time, while guests write numbered records, users run
// the real command line, and hosts, links and pools fail. Package sim, beside it, models Raft instead,
// and so reaches more nodes and more elections.
//
// # A run
//
// A run is one worker process with its own mounts, network and process IDs. It is built with the Go
// runtime's tag faketime, which advances the clock whenever all goroutines wait. Unlike a
// testing/synctest bubble, that needs no change to the product's sockets and locks. The few things that
// a node asks of its machine come through node/simhost. Each device is a tmpfs.
//
// The seed turns a subset of the operations (operations.go) and faults (faults.go) on, and the
// generator takes up to 60 steps with them. Then the faults end, and an operator (operator.go) tries to get
// every server running and protected.
//
// Hosts lose power, are cut off or are destroyed. Pools die, fill, hang, flip a byte, or return empty or outdated,
// and the backup target is unmounted or damaged. A power cut takes each file back to its last fsync, which a
// seccomp filter shows to the test. A blackout can last 200 hours, after which collections and schedules are due.
// The cluster has 45 s to notice that a fault has destroyed a copy.
//
// # Checks
//
// The checks read the files and ask the guests. They know nothing of the product's guards.
//
//   - Every flushed write of a living disk is in one of its files (devices.go), unless a fault has destroyed
//     the last whole copy or a user has given the disk up by name. A guest reads a state that its disk
//     has had, with all that was flushed (guests.go). A rollback or a restore brings back what
//     was flushed before the snapshot or the backup, and nothing later (expectations.go).
//   - A replica that is called current has every flushed write (replicas.go). An available backup has every
//     write that was flushed before its request, and stays until somebody deletes it (backups.go).
//   - A byte that has flipped in a third copy never reaches the former replica, and none reaches a backup once
//     a scrub has reported it (flips.go).
//   - After the loss of a host, a disk has at least its newest backup since it was last replaced, and no write
//     that it had gone back on (lost_host.go).
//   - A guest that runs from a backup reads from it (overlays.go), and what it flushes counts like any other write.
//   - What "kilonova status" promises is in the files (status.go), and comes back after the loss of a host or
//     of the cluster (losses.go). Every fourth seed has zones, and a server that is called safe leaves a lost one (zones.go).
//   - The status lists silent hosts and lost disks, fails if it lists a problem, and calls no off-site copy or
//     standby newer than it is (status_findings.go).
//   - An evacuation keeps every write if another host's files have followed the guest (mirrors.go).
//   - A command that does not name a server's HA, replica, zone or schedule leaves them as they were. Without a fault,
//     a move that waits returns with as many copies in as many zones as before (protection.go).
//   - A drain that has the cluster to itself moves what its plan has said, and nothing else. Many seeds end with one (drains.go).
//   - No guest runs twice, and only a multi-attach volume has two writers. An encrypted one is opened with its own key.
//   - A standby at a second site catches up, and starts without its target. Each of its servers then has
//     exactly the disks of one backup (standby.go).
//   - At the end every server runs and is as protected as it asked to be, and every volume can be read.
//     The operator gets there with the commands that "server show" or "volume show" names.
//
// Each excuse exempts one disk for one cause, and is counted (counts.go).
//
// # The status
//
// Each forecast of "kilonova status -o json" becomes a record that must come back: the newest flushed one for
// "failover" and "intact", and the last one flushed before "since" for "restore". After one step in six, the run looks
// for those records in the files. Two runs in five end with the loss of a host and "node replace", and one with the
// loss of the cluster and "backup restore-project". Guests must then read the records. Findings other than those
// above are not checked, and neither is a forecast that is too gloomy.
//
// # A cut at each step
//
// cuts_test.go lists planned operations on an HA server, such as a resize. A step of one is a committed command
// that changes the server, a volume or a move of disks. After the chosen step no daemon may propose a command for 3 s,
// in which the guest writes. The run then reads the status and destroys the server's host or the replica's (cuts.go).
// The server must return by itself with every flushed write, unless that host had its guest and the status had
// warned. A run without a cut measures the time without protection, with disks that take 8 s to copy (lapses.go).
//
// # Two sites
//
// The model of a run with two sites (sites.go) knows only what the guests have flushed and what the operator has typed.
// The run fails if a flushed write is at neither site, if a switch loses a write, if a step back keeps a later one, or
// if a server runs at both sites after each has read the other's backups. A backup is enough for the writes of a copy
// that the operator has abandoned by name. An activation with a handover's code promises as much as a switch, even if
// the handover was withdrawn (sites_handover.go). The link may be cut for one site alone, whose reclaim must then not
// start what the other has activated. Either site may move a server to another project (sites_projects.go).
//
// # Scripts
//
// The steps of a run are a script: commands, faults, repairs and pauses, one on each line. A command that
// ends with & runs in the background, and one that ends with ! must succeed. The seed fixes
// the generator's choices, but not the order of goroutines, so a failure is replayed from its script.
// It is shrunk to the steps that matter and saved in testdata/scripts, where it is a test. Failures
// that are not fixed yet have a line "# Fails with: PATTERN".
//
// # Adding to it
//
// An operation or a fault is one line in its table. An operation says which disks it deletes, replaces
// or saves, which commands it causes, and which steps make it possible. A test fails for a command that has neither an operation nor
// a reason in testdata/commands.txt. A new placeholder needs a case in placeholders.go.
//
// # Limits
//
// A power cut drops unsynced data (unsynced.go), but no change to a directory and nothing of Raft's log. A killed
// daemon runs its cleanups first, though without its peers and its hypervisor. Days pass only while all hosts are
// off. Only a host's pool fails alone, not its data directory. Encrypted volumes have a header and a key, but no
// cipher (encryption.go). There is no Ceph or SAN.
package disks
