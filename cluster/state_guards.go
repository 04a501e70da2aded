package cluster

// commandGuards are the checks that a command passes before it is proposed. Apply repeats only
// that of the gate: an older node stops before it applies a command that it cannot read, and the state
// knows neither which nodes answer nor who asks.
type commandGuards struct {
	gate   uint32
	copies copyGuard
	lock   lockGuard
}

// guards declares the guards of a command, which every command must do. gate is the version of the
// command set that added it, or ungated for an old command that applyOp must not refuse, to replay its logs.
// See View.CheckVersion, View.LastCopyRisks and View.CheckLocks.
func (d commandDef) guards(gate uint32, copies copyGuard, lock lockGuard) commandDef {
	d.guard = &commandGuards{gate, copies, lock}
	return d
}

// guardsOf returns the guards of an op. An op without a declaration waits until all nodes are upgraded.
func guardsOf(op Op) commandGuards {
	if op != nil && op.Kind().Known() && schema.commands[op.Kind()].guard != nil {
		return *schema.commands[op.Kind()].guard
	}
	return commandGuards{gate: CommandVersion}
}

// serverOp is an op that acts on servers, directly or through their volumes or snapshots.
// outdatesReplica and obeysLock need one.
type serverOp interface {
	servers(*View) []InstanceID
}

// A selector returns the servers to which a guard applies.
type selector func(*View, Op) []InstanceID

func serversOf(v *View, op Op) []InstanceID { return op.(serverOp).servers(v) }

func serversIf[P serverOp](applies func(P, *View) bool) selector {
	return func(v *View, op Op) []InstanceID {
		if o := op.(P); applies(o, v) {
			return o.servers(v)
		}
		return nil
	}
}

// A copyGuard says what a command does to the two copies of a server's disks.
type copyGuard struct {
	outdated selector                       // the servers whose replicas may stop being current
	risks    func(*View, Op) []LastCopyRisk // the other copies that it discards
	exempt   string                         // why it may give up a replica without the check
}

var (
	// keepsCopies is for a command after which every current replica is still current.
	keepsCopies = copyGuard{}

	// outdatesReplica is for a command that does something to a server's disks which their mirror
	// cannot follow. It is refused unless the server's host answers.
	outdatesReplica = copyGuard{outdated: serversOf}

	// reportedByHost is for a report of the server's host, which shows that the host is up.
	reportedByHost = skipsCopyCheck("the server's host sends it")
)

// outdatesReplicaIf is outdatesReplica for only some ops of a kind.
func outdatesReplicaIf[P serverOp](applies func(P, *View) bool) copyGuard {
	return copyGuard{outdated: serversIf(applies)}
}

// discardsCopy is for a command that removes another copy than a replica.
func discardsCopy[P Op](risks func(P, *View) []LastCopyRisk) copyGuard {
	return copyGuard{risks: func(v *View, op Op) []LastCopyRisk { return risks(op.(P), v) }}
}

// except says why the command may give up a replica without the check in the cases that have no risk.
func (g copyGuard) except(reason string) copyGuard {
	g.exempt = reason
	return g
}

// skipsCopyCheck is for a command that may give up a replica while the server's host is down.
func skipsCopyCheck(reason string) copyGuard { return copyGuard{exempt: reason} }

// A lockGuard says whether a server's lock stops a command.
type lockGuard struct {
	locked     selector
	alsoAdmins bool
	exempt     bool
}

var (
	// noServer is for a command that names no server.
	noServer = lockGuard{}

	// obeysLock is for a command that only an administrator may request for a locked server.
	obeysLock = lockGuard{locked: serversOf}

	// needsUnlock is for a command that erases a server's disks. A lock refuses it from everybody.
	needsUnlock = lockGuard{locked: serversOf, alsoAdmins: true}

	// ignoresLock is for a command that only nodes send, or that members may request for a locked
	// server too.
	ignoresLock = lockGuard{exempt: true}
)

// obeysLockIf is obeysLock for only some ops of a kind.
func obeysLockIf[P serverOp](applies func(P, *View) bool) lockGuard {
	return lockGuard{locked: serversIf(applies)}
}

// CheckLocks returns Conflict if the op would change a locked server in a way that its caller may not.
// The API calls it for every command.
func (v *View) CheckLocks(op Op, admin bool) error {
	if guard := guardsOf(op).lock; guard.locked != nil && (!admin || guard.alsoAdmins) {
		for _, id := range guard.locked(v, op) {
			if in, ok := tablesOf(v).instances.Get(id); ok && in.Spec.Locked != "" {
				return Errorf(Conflict, "Instance %s is locked", id)
			}
		}
	}
	return nil
}
