package cluster

import "cmp"

// Drained reports whether the instance is being moved because its node is draining.
func (i *Instance) Drained() bool { return i.Op != nil && i.Op.Move != nil && i.Op.Move.Drain }

func (t *tables) isDrained(id NodeID) bool {
	n, ok := t.nodes.Get(id)
	return ok && n.Service.Draining
}

// WayOut returns the kind of move with which a drain can take the instance off its node without its
// user. If there is none now, kind is empty and why has the reason.
func (i *Instance) WayOut() (kind OperationKind, why string) { return i.WayOutIf(false) }

// WayOut is Instance.WayOutIf with what the drain of the instance's node allows.
func (v *View) WayOut(in *Instance) (kind OperationKind, why string) { return tablesOf(v).wayOut(in) }

func (t *tables) wayOut(in *Instance) (kind OperationKind, why string) {
	n, ok := t.nodes.Get(in.Node)
	return t.wayOutIf(in, ok && n.Service.DrainCold)
}

// WayOutIf is Instance.WayOutIf with what the instance's hypervisor can do.
func (v *View) WayOutIf(in *Instance, cold bool) (kind OperationKind, why string) {
	return tablesOf(v).wayOutIf(in, cold)
}

func (t *tables) wayOutIf(in *Instance, cold bool) (kind OperationKind, why string) {
	kind, why = in.WayOutIf(cold)
	switch pinned := t.pinnedByDisks(in); {
	case kind != OpLive || pinned == "":
		return kind, why
	case cold && in.Status.VM == VMActive:
		return OpMigrate, ""
	default:
		return "", pinned + ": stop it, or allow cold moves (--cold)"
	}
}

// WayOutIf is WayOut for a drain that, with cold, may stop a guest that cannot migrate live.
func (i *Instance) WayOutIf(cold bool) (kind OperationKind, why string) {
	switch {
	case i.Wanted == WantDeleted:
		return "", "it is being deleted"
	case i.Op != nil && i.Op.Step == StepWaiting:
		return "", "its migration or resize to this node has not been confirmed or reverted"
	case i.Op != nil && i.Op.Move != nil:
		return "", "it is already being moved"
	case i.Op != nil, i.Status.Task != TaskNone:
		return "", "another operation is in progress"
	case i.Held.Devices && i.Status.VM == VMActive && cold:
		return OpMigrate, ""
	case i.Held.Devices && (i.Status.VM == VMActive || i.Status.VM == VMPaused):
		return "", noLiveMigration + ": stop it, or allow cold moves (--cold)"
	}
	switch i.Status.VM {
	case VMActive, VMPaused:
		return OpLive, ""
	case VMStopped:
		return OpMigrate, ""
	case VMSuspended:
		return "", "it is suspended: its memory is on this node's disk, so it has to be resumed first"
	case VMRescued:
		return "", "it is rescued, and has to be unrescued first"
	case VMError:
		return "", "it is in error and must be reset, rebuilt or deleted"
	case VMSoftDeleted:
		return "", "it is soft-deleted: restore it, or erase it from the recycle bin"
	}
	return "", "it is " + string(i.Status.VM)
}

// Busy reports whether the instance is held on its node by work that ends without a user, such as a
// start or a reboot.
func (i *Instance) Busy() bool {
	if i.OnItsWay() || i.Op != nil && i.Op.Step == StepWaiting {
		return false
	}
	return i.Wanted == WantDeleted || i.Op != nil || i.Status.Task != TaskNone
}

// OnItsWay reports whether the instance is in a move that is not waiting for a user's confirmation.
func (i *Instance) OnItsWay() bool {
	return i.Op != nil && i.Op.Move != nil && (i.Op.Step != StepWaiting || i.Op.Move.Drain)
}

// Leftover reports whether the instance has moved off the node, which keeps what a revert needs
// until the move is confirmed.
func (i *Instance) Leftover(node NodeID) bool {
	return i.Op != nil && i.Op.Move != nil && i.Op.Step == StepWaiting && cmp.Or(i.Op.Move.Origin, i.Op.Move.From) == node && i.Node != node
}

// CameBack returns the reason if the instance's latest action was a migration that failed, for
// example because no other node had capacity. Otherwise it returns "".
func (v *View) CameBack(id InstanceID) (why string) {
	last := v.lastAction(id)
	if last == nil || last.Message == "" || (last.Kind != moves[OpLive].action && last.Kind != moves[OpMigrate].action) {
		return ""
	}
	if n := len(last.Events); n > 0 && last.Events[n-1].Details != "" {
		return last.Events[n-1].Details
	}
	return last.Message
}

// MayDrainCold reports whether a drain may move a running instance cold: the operator has allowed
// it, and the last thing done to the instance was a live migration that failed. A paused instance
// does not qualify, because it would lose its memory without a chance to shut down.
func (v *View) MayDrainCold(in *Instance) bool {
	n, ok := v.Node(in.Node)
	if !ok || !n.Service.Draining || !n.Service.DrainCold || in.Status.VM != VMActive {
		return false
	}
	last := v.lastAction(in.ID)
	return last != nil && last.Kind == moves[OpLive].action && last.Message != ""
}

func (v *View) lastAction(id InstanceID) (last *Action) {
	for a := range v.Actions(id) {
		last = a
	}
	return last
}

// DrainOptions says what a drain moves, and how.
type DrainOptions struct {
	Cold         bool // see ServiceState.DrainCold
	Reboot       bool // it is a roll's, which moves only running servers and their replicas
	KeepReplicas bool // the replicas stay on the node
}

// DrainStep is what a drain would do with one object.
type DrainStep struct {
	Kind    string // server, replica, third_copy, failover, volume, volume_replica or volume_snapshot
	ID      string // for a replica or a third copy, that of its server
	Name    string
	To      NodeID // empty if it does not move
	Note    string
	Problem DrainProblem
}

// DrainProblem is a reason to refuse a drain.
type DrainProblem string

// The problems of a drain.
const (
	DrainNoCapacity  DrainProblem = "no_capacity" // no other node can take a server or a volume
	DrainUnprotected DrainProblem = "unprotected" // a replica, a failover host or a zone would be lost
)
