// Package sim runs a whole cluster in one process and in virtual time, injects faults drawn from a
// seed, and checks the cluster's guarantees throughout.
//
// # What is real
//
// Each node runs the product's reconcile.Loop and its operate.Loop, Source and Destination on a
// virt/sim hypervisor, and has its own cluster.State. The leader runs lead.Leader. Each node holds
// a lease with a lease.Holder, on a clock that is up to 2.4 % fast or slow, and the leader's lease
// monitor declares silent nodes dead. In clusters of more than 16 machines only the voters have
// their own state, and there are no leases.
//
// # What is modelled
//
//   - The watchdog (lease.go), which reads the same lease notices as the real one, and has its
//     lease.Freezer.
//   - A node of the last release (upgrade.go): today's code, which reports that release's command set.
//   - Raft (ledger.go, election.go): one ordered log, a leader with a term, replicas that lag, are
//     partitioned or restore a snapshot, and proposals that are lost, or committed but not
//     answered.
//   - Gossip: a table of reachable nodes that lags and sometimes freezes.
//   - The image store (images.go).
//   - The paths of a proposal and a read (access.go) and a node's volume reports (volumes.go),
//     following package node.
//
// There is no HTTP API, and volumes hold no data. Package disks simulates those, with whole daemons.
//
// # A run
//
// A run has rounds. In each, clients create and delete instances and request every operation
// (operations.go) through any node. They retry unanswered requests under the same request ID.
// Meanwhile the nemesis kills daemons, cuts power, partitions the network, deposes leaders, shifts
// clocks, fails hypervisors and guests, and takes down hosts that an operator then evacuates.
//
// A few shared volumes move from instance to instance (spares.go) and follow their instance between
// hosts, and writers.go checks who writes to them. Other clients read, rename and label instances
// through any node, and after each round porcupine checks that their history is linearizable
// (history.go). Guests write to their disks, and disk_history.go knows what each disk and each
// memory must hold.
//
// With Config.Hardware, which the tests set for even seeds, most hosts have dedicated CPUs, huge pages
// and GPUs, and half of the flavors ask for them (hardware.go). The nemesis then drains hosts, too.
//
// With Config.Replicas, which the tests set for odd seeds, a third of the instances are HA servers
// with a replica, kept by the real mirror.Sender and Receiver (mirrors.go). Their guests write
// nothing but their boots. They are frozen at the end of a short lease, and then count as not running
// (freeze.go). After each round they meet two outages (outage.go).
//
// Then all faults end, and the cluster has settleTime to settle. After that, the machine with the
// most HA-protected guests loses its power, daemon or network (loss.go), and those guests must run
// elsewhere in time.
//
// The rounds may be followed by a quiet period (calm.go), such as a virtual day with hours between
// short rounds. Nothing may be written to the log during those hours. They cost almost nothing,
// because idle goroutines do not wake.
//
// # Checks
//
// Each Check runs whenever it could be violated: at each log index for the state, at each start and
// soon after each change for domains, at each change for volumes, at each acknowledgement for
// clients, and after settling for leftovers. The first violation ends the run. For each Check there
// is a Bug that it must find.
//
// The seed determines the schedule of faults and requests, and every delay. The Go scheduler orders
// events at the same virtual instant, which nanosecond delays make rare.
//
// # Use
//
// Run must be called inside a testing/synctest bubble. The scheduler is repeatable only on one CPU,
// so parallel seeds run in separate processes. Every goroutine belongs to the World and has ended
// when Run returns. The ledger's lock is never held while time passes.
//
// "make test" runs a few fixed seeds, "go test ./e2e/sim" more, and "make sim SEEDS=1000" as many
// as asked. A failure prints how to run its seed again.
package sim
