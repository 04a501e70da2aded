// Package cluster defines Kilonova's resources and the replicated state machine that holds them.
//
// Resources (Node, Instance, Image and so on) are plain values. A [Command] requests one change,
// which its [Op] describes. [State.Apply] applies commands in order and is deterministic: it has no
// clock, randomness, I/O or goroutines. The same commands give the same state on every node, byte
// for byte, so a command carries everything that it needs from outside, such as times, IDs, keys
// and password hashes.
//
// Apply can refuse a command. A refusal is a normal, deterministic result (an [*Error]) and still
// advances the index. A command that this build does not know or cannot decode is different: it is
// an error that must stop the node, because skipping it would make the nodes diverge.
//
// Readers use a [View], an immutable picture of the state at one index. Tables are copy-on-write,
// so the cost of publishing a view does not depend on the size of the state. Records that a view
// returns are shared; clone one before changing it.
//
// # Guarantees
//
// At every index, the following holds, and [View.Verify] checks it:
//
//   - Indexes, allocations and usage match the records.
//   - Names, addresses and MAC addresses are unique where they must be.
//   - Records that refer to each other are consistent.
//
// Apply checks node capacity, quotas and revisions again, whatever the proposer saw. A refused
// command changes only the index, the time, the remembered results of requests and, if it has an
// [Audit], the event log. A snapshot is read completely or not at all.
//
// # Requirements
//
// Commands arrive in the same order and with the same indexes on every node. Proposers generate
// resource IDs at random. A [RequestID] is unique across clients, so a key that a client chose is
// combined with the client's identity first. The state's time follows the fastest clock among the
// proposers and never moves back, so a leader must not propose a time far ahead of its own.
//
// # Compatibility
//
// Log entries and snapshots are CBOR (RFC 8949, core deterministic encoding), with the JSON tags as
// field names. An unknown field is an error, so a new field or [Kind] is used only when every node
// knows its version of the command set; see [CommandVersion]. New fields have omitempty, so that
// older records still encode to the same bytes.
//
// Records and results replay exactly as their release computed them, except for their sentences. While
// a node of the last release can run beside this build, sentences must match too, or the two would
// show different hashes. So rewording a message that Apply stores needs the current gate.
//
// # Domains and files
//
// File names begin with their domain: backup, catalog, event, identity, instance, network, node,
// quota or volume. Each domain has its own receiver, such as volumeState. It may read any table but
// writes only its own, and internal/tidy lists the calls that it may make into other domains. It
// learns of changes elsewhere through the hooks of the domain interface (state_domain.go).
//
// The state_*.go files hold what all domains share, such as the codec, snapshots, limits and
// validation. versions.go holds the gates, and state_migrate.go reads older data.
// A large domain is divided further:
//
//	*_hooks.go   its part in Verify, settling, node changes, project deletion and events
//	*_schema.go  its command kinds, commands and tables, each declared once
//	*_ops.go     the types of its commands
//	*_apply.go   the rules for applying them
//	*_write.go   put and drop functions
//	*_view.go    queries
//
// Some subjects cross the prefixes. state_copies.go judges the copies of a disk, state_timeline.go orders
// their data, and volume_file.go alone replaces a volume's file. Replicas, kept and set-aside copies are
// under instance_, second copies of volumes under volume_, and server snapshots and standbys under backup_.
//
// A put function stores a record and a drop function removes one. Both keep the indexes up to date,
// make no decisions and cannot fail. A record must not be changed after it is stored.
//
// A simple resource fits in one file; volume_qos.go is an example. Embedding its struct of tables in
// the tables struct (state_tables.go) connects it to decoding, Apply, views and snapshots.
// CONTRIBUTING.md lists the other steps.
//
// # Concurrency
//
// A State has one writer and no other users. A View is safe for concurrent use without locks, for
// as long as a reader keeps it.
//
// # Testing
//
// Tests apply commands to a new State and inspect its View. Golden files in testdata/commands fix
// the encoding of every command (go test -update adds missing ones), and testdata/replay holds logs
// with digests of what each release computed. A property test applies random commands to
// three replicas and compares them with a naive recount. The decoders are fuzzed, and
// state_checklist_test.go names the steps that a new resource lacks.
package cluster
