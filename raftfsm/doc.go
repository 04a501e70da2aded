// Package raftfsm replicates cluster.State to every node with Raft.
//
// It drives hashicorp/raft: the log and snapshots on disk, elections, membership, and the one
// goroutine that applies committed entries. No other code touches a State. Other packages read a
// View and propose Commands.
//
// # Guarantees
//
//   - Propose returns a Result only after a majority has written the entry to disk and this node
//     has applied it. errNotApplied means that nothing happened and the command may be proposed
//     again on any node. errUnknownOutcome means that it may still be applied, so it may be retried
//     only with the same request ID.
//   - A View is published after every applied batch and before its proposers are answered, so a
//     proposer reads its own writes on this node at once.
//   - Barrier returns an index. A view at or after that index holds every change that any leader
//     acknowledged before the call. BarrierFor does the same for another node's reads.
//   - The first disk error, checksum mismatch or undecodable entry stops this replica. It
//     acknowledges nothing more, and Config.OnFatal receives the reason. Nothing is skipped or
//     repaired.
//   - Open checks the whole directory before it changes anything. It either starts with exactly
//     what was written last, or names the damaged file and says what to do. It never starts with
//     less data and never deletes what it refuses.
//   - Without a majority, every call returns an error within proposeTimeout.
//
// The package relies on a StreamLayer that admits only peers of this cluster, on a disk that honors
// fsync, and on clocks that run at about the same rate.
//
// # Group commit
//
// One entry is in flight at a time. Commands proposed meanwhile go into the next entry, up to
// cluster.MaxEntryBytes, so batches grow as the disk slows down and an idle cluster waits for no
// timer. After a large batch, the next entry stays open for a few milliseconds, at most as long as
// the last one took, until as many commands have arrived again in addition to those already
// waiting. Clients that were just answered are about to propose again, and closing the entry early
// would spend a disk write on one command.
//
// # Early append
//
// Raft sends an entry only after the leader has stored it, so a commit would wait for two disks in a
// row. The leader therefore sends an entry to the voters that are up to date just before it
// stores it. When Raft is about to send the entry itself, it gets the answer to that early
// request instead. So an entry still counts towards a majority only through Raft's own replication,
// which begins after the leader's write. If the leader crashes in between, the entry may
// be committed by its successor, like any other whose outcome is unknown.
//
// # Early commit notice
//
// Followers learn that an entry is committed from the leader's next message. If no entry is
// waiting, Raft sends that only after Timing.Commit, which would delay the node that has to start
// an instance. The leader therefore sends it at once, as an AppendEntries without entries that is
// built from what the follower has confirmed.
//
// # Storage
//
// bbolt stores the log and trusts what it reads. Its pages have no checksums, and corruption makes
// it panic, fault or roll back a transaction. Three checks keep old data from passing as current.
// checkPages walks the file before bbolt does. Each entry's seal has a checksum and names the
// previous seal. The last record, the trailer, names the last entry and the file's transaction, and
// holds the term and vote. A snapshot file repeats its meta.json under a checksum.
//
// At run time, a failed read of the log file (logStore.get) stops the replica. If bbolt hits such a
// failure during a write, the process may crash with a Go runtime fault. The next start then
// reports the damage.
//
// # Voters
//
// raft-autopilot monitors the health of all members, and the pure function chooseVoters selects the
// voters: one for one or two nodes, three for three or four, and five for more. Voters are spread
// over zones and never include a node that the operator has excluded. A voter that is silent for
// deadAfter is replaced if a healthy spare exists. Even numbers are only transitional, because a
// second or fourth voter enlarges the majority without making the cluster safer.
//
// # Streams
//
// In a large cluster only some nodes are Raft members, and the pure function ChooseMembers selects
// them. The other nodes still replicate the state. Each streams the log from a member, which serves
// it with Feed, and follower passes it to the local Raft instance in the leader's name. A stream
// carries only committed entries. They can never be rolled back, whoever sends them and in whatever
// term, and the receiver is not part of any quorum. Entries from before a snapshot that a leader
// sent are not streamed (logStore.whole), because they may never have been committed.
//
// # Concurrency
//
// All methods of Raft are safe for concurrent use, and Close is called once. Config.OnLead runs in
// its own goroutine, one term at a time. Close waits for every goroutine that Open and its
// callbacks started.
//
// # Testing
//
// rafttest.Network is an in-memory StreamLayer whose links can be cut and delayed. It runs under
// testing/synctest.
package raftfsm
