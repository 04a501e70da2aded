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
// Checked during the run:
//
//   - No instance runs on two hosts at once.
//   - No node is allocated more than it has.
//   - All nodes have the same state at the same log index, and that state is consistent.
//   - No request gets an internal server error.
//   - No packet passes between the private networks of two projects.
//   - At most one host answers for a router's gateway address or a floating IP.
//
// Checked at the end:
//
//   - Each acknowledged create and delete happened exactly once, and no rejected one happened.
//   - The history of each server is linearizable (porcupine).
//   - One node leads, no operation is in progress, and the hosts hold exactly what the cluster
//     says. They hold nothing once everything is deleted.
//   - Every private port reaches its project and the outside, and every floating IP leads to its
//     port. No host has a namespace, a port or a link that it does not need.
//   - With libvirt, each replica equals its disk, and a replicated server survives the permanent
//     loss of its host.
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
// The checks are pure functions of histories. Each is tested on a made-up history with a planted
// mistake. docs/chaos.md says which check finds which mistake.
package chaos
