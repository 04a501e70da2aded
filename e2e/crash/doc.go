// Package crash injects a fault at every step of every operation on an instance, and of retypes,
// disk and snapshot moves, disk imports and rolling upgrades.
//
// A cluster is three kilonova processes with simulated hypervisors, on a free subnet of loopback
// addresses. Each has a failpoint file (package node/failpoint) that can change while it runs.
//
// First every operation gets a dry run without faults. The failpoint traces show which crash points
// it reaches: on its host, on other nodes, and after each commit on the leader. Then each operation
// runs at each of its crash points with each of four faults:
//
//   - The daemon that reaches the point is killed.
//   - The leader is killed while that daemon is paused.
//   - The step returns an error.
//   - That daemon's hypervisor is unreachable for two seconds.
//
// Trials run concurrently in waves. Each has its own server, because a fault targets one server,
// but a daemon that is killed for one trial disturbs the others too.
//
// After each trial, the operation must have finished or rolled back within a time limit. The
// request must have succeeded, the instance's actions must match its status, a guest that should
// not notice must have kept its memory, and its disk must have counted every boot.
//
// After each wave, nodes, servers, volumes, migrations and images must match the records of the
// simulated hosts, with nothing left behind, and nothing at all once everything is deleted. The
// records show to the microsecond when a guest's CPUs ran, so even a brief run on two hosts is
// found. The checks are those of package audit. No two guests of a host may ever have the same
// dedicated CPU or GPU, and no hardware claim may outlast its server (hardware.go).
//
// A crash point that no operation reaches fails the test, unless the list "unmet" gives a reason.
// A case whose fault was not injected is repeated, at last alone. It then fails the test, unless the
// list "unreachable" gives a reason.
//
// "make test-e2e" runs a representative subset on one cluster, as does
//
//	KILONOVA_BIN=$PWD/bin/kilonova go test ./e2e/crash
//
// "make crash" runs all cases and spreads the waves over several clusters (CLUSTERS, 3 by default).
// CUES=REGEX, or "-args -only REGEX", selects cases by their printed names. The test needs no root,
// and fails without a built kilonova program.
//
// "-args -sample 5m" draws operations and cases from KILONOVA_SEED, and runs them for that long.
package crash
