// Package chaos injects faults into a cluster of real daemons while clients use it, and checks that
// the cluster keeps its guarantees.
//
// Five lab hosts run the kilonova program, with simulated hypervisors or with libvirt and QEMU.
// Clients create, change, migrate, read and delete servers and volumes through all nodes at once,
// and record each request and its outcome (History). A nemesis injects faults drawn from a seed:
// killed and stopped daemons, power cuts, partitioned, slow and lossy networks, full, stalled,
// failing, wiped and cloned disks, and wrong clocks. When it stops, the cluster has a minute to
// become healthy.
//
// "make chaos" runs TestChaos, for ten minutes by default. It needs the build tag "long". "make
// test-timing" runs the shorter scenarios, and "make test" only the unit tests. The scenarios fail
// without root and a built kilonova program.
//
// A failure prints where the history, the logs and the hosts' disks are, and how to run the seed
// again. A seed repeats the same faults in the same order at the same times, but not the scheduling
// of processes.
//
// The History and the observations are safe for concurrent use. Each client, each observer and the
// nemesis is one goroutine, and runPlan waits for all of them.
//
// # Faults of a replicated server's copies
//
// Each takes a server with a current replica away from the clients, and begins only while no other fault is
// active. It ends when the guest writes again and its replica equals its disks, which delays the later faults.
//
//   - "damage a disk" deletes, truncates or partly zeroes the file of a stopped guest's root disk or volume. The
//     server must start from its replica with every write.
//   - "damage a replica" does the same to a file of the replica, but zeroes no volume. The server must start
//     without an operator.
//   - "fail disk writes" makes a running guest's file immutable until its node reports the I/O errors. The server
//     must restart with every acknowledged write.
//   - "cut the power of both copies" cuts that of the replica's host, and then the server's. The first returns, and
//     the second is confirmed dead. An evacuation must be refused, the kept copy must have every write from before
//     the first cut, and the former disks must be pinned.
//   - "cut the power during a disk move" does so at each step of a live move in turn. The guest must return with
//     every write.
//   - "cut all links" separates all hosts for at least 15 s. The guest must be frozen, and the same QEMU must resume.
//   - "reach only the replica" leaves the server's host only that link, for as long. The guest must keep running,
//     or be frozen before the replica's host takes it over.
//
// Where a server needs an operator, also after the last fault, chaos accepts the disks of a guest that was started
// by hand. Otherwise it chooses the newest good copy. It then discards the pinned ones.
//
// # Checkers
//
// Each entry is a property, followed by the planted bugs that its checker must find. "Input" is a
// fabricated history or host in a unit test, "Simulation" a named bug in e2e/sim, and "Kernel" a
// change that TestNetworkCheckers_FindPlantedBugs makes on a running host.
//
//   - Each acknowledged create or delete happens exactly once, and no rejected one happens. Input:
//     acknowledged before commit, done twice, rejected but done, a forgotten delete. Simulation:
//     BugAckFirst, BugAckDeleteFirst, BugRetryWithNewID.
//   - Reads, names and metadata are linearizable, according to the porcupine checker. Input: ten
//     histories, such as a stale read and a lost write. Simulation: BugStaleRead.
//   - No instance runs twice at any instant. Input: a skipped epoch check, a guest that wakes after
//     it moved, an early restart. Simulation: BugHastyEvacuation, BugDeafLeader, BugHastyLanding,
//     BugNoWatchdog, BugBrokenPromise.
//   - A frozen guest, which counts as not running, never resumes after a takeover and is not left
//     frozen. Input: seven series of process lists, five lease files. Simulation: BugWrongResume.
//   - No volume has two writers. Input: a second guest on the same or another host. Simulation:
//     BugHastyDetach.
//   - All nodes have the same, self-consistent state at the same log index. Input: diverging
//     states, wrong allocation totals. Simulation: BugApplyOrder, BugLostTail, BugWriteToView.
//   - No node is allocated more than its capacity. Input: too many CPUs, too much memory or disk.
//     Simulation: BugInflatedCapacity.
//   - 200 requests for the last free slot create one server. Input: overcommitment, and a failed
//     attempt that keeps its capacity.
//   - Each replica becomes current and equals its disk, and no guest starts from an old one. Input:
//     eight cases, such as a missing or never-filled replica.
//   - No 5xx response is an internal error. The checker accepts 503 and 504. Input: a 500.
//   - No healthy node is declared dead. Input: a death with no fault, or with an old, mild or
//     unrelated one.
//   - A cloned node does not run. No test plants this bug.
//   - A minute after the last fault, there is one leader, nothing is in progress, and the hosts
//     match the state. After everything is deleted, nothing is left. Input: sixteen cases, such as
//     leaked disks or an endless task. Simulation: BugLostGone, BugLeakedDisks, BugLostStep,
//     BugDeleteOnAbsence.
//   - No packet passes between two projects. Twice a second, every guest sends a broadcast and
//     addresses every other guest, directly and through its router. Port security is off, and each
//     guest captures all that arrives. Kernel: a host sends one project's broadcasts with the
//     other's VNI.
//   - At most one host answers for an external address. The upstream router asks by ARP about four
//     times a second, and the replies are captured on each host's uplink. Two hosts must not both
//     answer two requests in a row. Input: five series of replies. Kernel: the fence table is
//     deleted on a gateway node that then stops.
//   - After the last fault, every guest reaches its project and the outside, and every floating IP
//     reaches its guest. Each host has the ports of its servers, and no other port, tap or
//     namespace. Input: six hosts with one item too many or too few.
//
// With real guests:
//
//   - A guest finds every record that it reported writing, and no two hosts report the same record.
//     Input: a lost write, a guest on two hosts, a start from an old disk.
//   - The first boot after a rollback finds the snapshot's records, and later boots find what it
//     wrote. Input: a rollback that goes too far, does nothing or happens twice, and a later loss.
//   - A server with one damaged or lost copy runs again from the other, and gets an equal replica.
//     Input: lists of copies without a good one.
//   - Kept copies match the files in kept-copies/ and the reserved space. Input: eight cases, such
//     as a copy without files, or files without a copy.
//   - A cut of all links freezes a replicated guest and does not reboot it. Input: a reboot, a guest
//     that is never frozen or stays so. Simulation: BugKillFrozen.
//   - No instance has two running QEMUs, except a migration's target. Input: six process lists.
//   - Each running server ends with one QEMU process, on its own host. Input: ten process lists.
//   - No host opens a disk that another has open. The test hosts share a kernel, whose locks would
//     stop it, so the logs are searched for lock errors. Input: logs with a second writer or
//     reader.
//   - Domains, disks, replicas, volume files and image files match the state. Input: eighteen hosts
//     with one item too many or too few.
//   - Both copies of a disk are identical while all guests are paused. Input: a one-byte
//     difference, a skipped block, a stale block.
//   - When a host is finally lost for good, everything with a second copy survives with all its
//     data. Input: a server or volume that is missing, in error or off.
//
// In virtual time only:
//
//   - A domain starts only on its committed node and in its committed epoch. Simulation:
//     BugSkipEpoch, BugSkipConfirm.
//   - No node is declared dead while it may hold a lease, nothing starts without one, and failover
//     completes within 10 s of lease-dead. Simulation: BugYoungLeader, BugNoLease, BugIdleLeader.
//   - A lease counts from its request. In node/lease: a lease that counts from the reply.
//   - An idle cluster writes nothing to its log. Simulation: BugRestless.
package chaos
