package cluster

// CommandVersion is the newest command set that this build knows. Each node publishes its own in
// Node.Commands. All that one release changes in Apply shares one set: new kinds and fields, and
// what Apply accepts or stores. Proposers and Apply use such a change only when AllKnow reports
// that every node has the set; otherwise older nodes would stop or diverge.
const CommandVersion = CommandSet20

// CommandSet20 gates everything that 0.8.0 changes in Apply.
const CommandSet20 uint32 = 20

// Only Apply checks the sets up to MinCommandVersion, so that it replays a log as its release applied it.
const (
	ungated uint32 = 0 // applyOp takes the command beside any node; 0.1.0 had set 10

	commandSet11 uint32 = 11 // 11 to 14 came with 0.2.0
	commandSet12 uint32 = 12
	commandSet13 uint32 = 13
	commandSet14 uint32 = 14
	commandSet15 uint32 = 15 // 0.3.0
	commandSet16 uint32 = 16 // 0.4.0
	commandSet17 uint32 = 17 // 0.5.0
	commandSet18 uint32 = 18 // 0.6.0
	commandSet19 uint32 = 19 // 0.7.0
)
