package cluster

import (
	"slices"
	"time"
)

// NodeRoll is a node's part in a roll, which upgrades or reboots all nodes one at a time. Each node
// that was a member at its start has one, until the next roll.
type NodeRoll struct {
	RollOptions
	Step    RollStep `json:"step"`
	Since   Time     `json:"since"`             // when the step began, or was resumed
	Attempt int      `json:"attempt,omitempty"` // counts the hooks that have ended, unless the turn ends with them
	Drains  bool     `json:"drains,omitempty"`  // the roll has set ServiceState.Draining, and will clear it
	Paused  bool     `json:"paused,omitempty"`
	Fault   string   `json:"fault,omitempty"` // why the roll has stopped at this node

	Outcome *RollOutcome `json:"outcome,omitempty"` // set if Restores is; shared between copies
}

// RollOutcome is how a node was before its turn, and what the turn has changed.
type RollOutcome struct {
	Version  string       `json:"version,omitempty"`  // of the node's binary before
	Problems []string     `json:"problems,omitempty"` // the HostProblems that it had before
	Servers  []InstanceID `json:"servers,omitempty"`  // that ran on it before its drain; at RollDone, those that are not back

	Packages    int  `json:"packages,omitempty"`     // how many were installed or upgraded
	NeedsReboot bool `json:"needs_reboot,omitempty"` // for updates to take effect
}

// RollOptions are the same for all nodes of a roll, except that an update sets Reboot where it needs one.
type RollOptions struct {
	ID      string        `json:"id"`
	Reboot  bool          `json:"reboot,omitempty"` // otherwise it is an upgrade, for which no server moves
	Cold    bool          `json:"cold,omitempty"`   // see ServiceState.DrainCold
	Timeout time.Duration `json:"timeout"`          // for a node's hook and its return

	Update   bool   `json:"update,omitempty"`    // install all updates of the host
	NoReboot bool   `json:"no_reboot,omitempty"` // even if the updates need one
	Package  string `json:"package,omitempty"`   // the version of the package that the nodes have staged for an upgrade
	Only     NodeID `json:"only,omitempty"`      // "": all nodes

	// Restores makes a node's turn last until its pools, links and servers are back. It is set in all
	// rolls that begin with command set 16.
	Restores bool `json:"restores,omitempty"`

	// MovesReplicas takes the replicas of running servers off a node before its reboot.
	MovesReplicas bool `json:"moves_replicas,omitempty"`
}

// Includes reports whether a node has a turn in the roll.
func (o RollOptions) Includes(id NodeID) bool { return o.Only == "" || o.Only == id }

// RollStep is how far a node is in a roll.
type RollStep string

// The steps, in their order. At most one node is between RollWaiting and RollDone.
const (
	RollWaiting    RollStep = "waiting"
	RollDraining   RollStep = "draining"   // its running servers leave; skipped in an upgrade
	RollRunning    RollStep = "running"    // the node runs its hook
	RollReturning  RollStep = "returning"  // the node is not ready for servers yet
	RollRecovering RollStep = "recovering" // replicas catch up, and servers return
	RollDone       RollStep = "done"
)

var rollSteps = []RollStep{RollWaiting, RollDraining, RollRunning, RollReturning, RollRecovering, RollDone}

// Unfinished reports whether the node still has its turn, or a part of it, before it. r may be nil.
func (r *NodeRoll) Unfinished() bool { return r != nil && r.Step != RollDone }

// Active reports whether it is the node's turn. r may be nil.
func (r *NodeRoll) Active() bool { return r.Unfinished() && r.Step != RollWaiting }

// rebooting reports whether the host may go down at any moment. r may be nil.
func (r *NodeRoll) rebooting() bool {
	return r != nil && r.Reboot && r.Step == RollRunning && r.Fault == ""
}

// Emptied reports whether the node is drained of everything. A roll's drain moves only what runs, and
// leaves stopped servers and volumes where they are.
func (n *Node) Emptied() bool { return n.Service.Draining && (n.Roll == nil || !n.Roll.Drains) }

// ShedsReplica reports whether an instance's replica or third copy has to leave the node for its drain.
func (n *Node) ShedsReplica(in *Instance) bool {
	return n.Emptied() || n.Service.Draining && n.Roll.MovesReplicas && in.KeepsHostUp()
}

// KeepsHostUp reports whether a reboot of the instance's host would interrupt it.
func (i *Instance) KeepsHostUp() bool {
	return i.Op != nil && i.Op.Step != StepWaiting || i.Status.Task != TaskNone || i.Status.Power == PowerRunning || i.Status.Power == PowerPaused
}

// The actions of ControlRoll.
const (
	RollStart  = "start"
	RollPause  = "pause"
	RollResume = "resume"
	RollCancel = "cancel"
)

// ControlRoll is an operator's order. A pause lets a drain or a hook that has begun continue. Resuming
// also clears a fault. Cancelling ends the roll's drain. It cannot stop a hook, so it is refused while
// a reboot hook runs.
type ControlRoll struct {
	Action  string      `json:"action"`
	Options RollOptions `json:"options,omitzero"` // for RollStart
}

// AdvanceRoll takes a node from a step to the next one, or stops the roll there if Fault is set. It
// is refused with Stale unless the node is at that step and attempt.
type AdvanceRoll struct {
	Node    NodeID   `json:"node"`
	ID      string   `json:"id"`
	From    RollStep `json:"from"`
	Attempt int      `json:"attempt,omitempty"`
	Fault   string   `json:"fault,omitempty"`
	Retry   bool     `json:"retry,omitempty"` // the hook has failed, so resuming runs it again

	// Outcome has the fields that are known at the end of the step From. It may be nil.
	Outcome *RollOutcome `json:"outcome,omitempty"`
}

// Kind implements Op.
func (*ControlRoll) Kind() Kind { return 200 }

// Kind implements Op.
func (*AdvanceRoll) Kind() Kind { return 201 }

const maxRollTimeout = 24 * time.Hour

func (s nodeState) controlRoll(o *ControlRoll) ([]string, *Error) {
	nodes := slices.Collect(values(&s.t.nodes))
	unfinished := slices.ContainsFunc(nodes, func(n *Node) bool { return n.Roll.Unfinished() })
	switch err := oneOf("The action", o.Action, RollStart, RollPause, RollResume, RollCancel); {
	case err != nil:
		return nil, err
	case o.Action == RollStart && unfinished:
		return nil, Errorf(Conflict, "Another roll has not ended. Resume it or cancel it.")
	case o.Action != RollStart && !unfinished:
		return nil, Errorf(Conflict, "No roll is in progress.")
	case o.Action == RollCancel && slices.ContainsFunc(nodes, func(n *Node) bool { return n.Roll.rebooting() }):
		return nil, Errorf(Conflict, "A host is running its reboot hook. Pause the roll, and cancel it when that host is back or has failed.")
	case o.Action == RollStart && (o.Options.Timeout < time.Second || o.Options.Timeout > maxRollTimeout):
		return nil, Errorf(Invalid, "The timeout must be between one second and one day.")
	case o.Options.Only != "" && !s.hasNode(o.Options.Only):
		return nil, missing("Node", clip(string(o.Options.Only), maxID))
	case o.Action == RollStart:
		if err := firstOf(checkID("Roll", o.Options.ID), checkText("The package's version", o.Options.Package)); err != nil {
			return nil, err
		}
	}
	for _, n := range nodes {
		switch {
		case o.Action == RollStart && o.Options.Includes(n.ID):
			r := &NodeRoll{RollOptions: o.Options, Step: RollWaiting, Since: s.t.meta.Time}
			if r.Restores {
				r.Outcome = &RollOutcome{}
			}
			s.saveRoll(n, r)
		case o.Action == RollCancel, o.Action == RollStart:
			s.saveRoll(n, nil)
		case n.Roll.Unfinished():
			r := *n.Roll
			if r.Paused = o.Action == RollPause; !r.Paused {
				r.Fault, r.Since = "", s.t.meta.Time
			}
			s.saveRoll(n, &r)
		}
	}
	return []string{o.Options.ID}, nil
}

func (s nodeState) advanceRoll(o *AdvanceRoll) ([]string, *Error) {
	n, ok := s.t.nodes.Get(o.Node)
	if !ok || !n.Roll.Unfinished() || n.Roll.ID != o.ID || n.Roll.Step != o.From || n.Roll.Attempt != o.Attempt || n.Roll.Fault != "" {
		return nil, Errorf(Stale, "The roll was changed in the meantime.")
	}
	r := *n.Roll
	busy := slices.ContainsFunc(slices.Collect(values(&s.t.nodes)), func(other *Node) bool { return other != n && other.Roll.Active() })
	switch {
	case busy, r.Paused && (r.Step == RollWaiting || r.Step == RollDraining):
		return nil, Errorf(Stale, "The roll is paused, or is at another node.")
	case o.Fault != "":
		if r.Fault = clip(o.Fault, maxText); o.Retry {
			r.Attempt++
		}
		if o.Retry && r.Reboot { // Until it is resumed, other nodes may fail and servers may start here.
			r.Step = RollDraining
		} else if o.Retry {
			r.Step = RollWaiting
		}
		s.event().announceNode("node.roll_failed", n.ID, true, r.Fault)
	case r.Step == RollRunning && o.Outcome != nil && o.Outcome.NeedsReboot && r.Update && !r.Reboot && !r.NoReboot:
		r.record(n, o.Outcome)
		r.Reboot, r.Attempt, r.Step, r.Since = true, r.Attempt+1, RollWaiting, s.t.meta.Time // A second turn follows at once.
	default:
		r.record(n, o.Outcome)
		r.Step, r.Since = rollSteps[slices.Index(rollSteps, r.Step)+1], s.t.meta.Time
		if r.Step == RollDraining && !r.Reboot {
			r.Step = RollRunning
		}
		r.Drains = r.Drains && r.Step != RollRecovering || r.Step == RollDraining && !n.Service.Draining
		if r.Step == RollDone {
			s.event().announceNode("node.rolled", n.ID, false, "")
		}
	}
	s.saveRoll(n, &r)
	return []string{string(n.ID)}, nil
}

// record keeps what is known at the end of the present step.
func (r *NodeRoll) record(n *Node, o *RollOutcome) {
	if r.Outcome == nil || o == nil {
		return
	}
	r.Outcome = new(*r.Outcome)
	switch r.Step {
	case RollWaiting:
		if r.Outcome.Servers = o.Servers; r.Attempt == 0 {
			r.Outcome.Version, r.Outcome.Problems = n.Version, o.Problems
		}
	case RollRunning:
		r.Outcome.Packages, r.Outcome.NeedsReboot = o.Packages, o.NeedsReboot
	case RollRecovering:
		r.Outcome.Servers = o.Servers
	}
}

// saveRoll stores a node's roll, and begins or ends the drain that belongs to it.
func (s nodeState) saveRoll(old *Node, r *NodeRoll) {
	n := old.Clone()
	n.Roll, n.Revision = r, s.t.meta.Index
	drains := r != nil && r.Drains
	changes := drains != (old.Roll != nil && old.Roll.Drains)
	if changes {
		n.Service.Draining, n.Service.DrainCold = drains, drains && r.Cold
	}
	s.putNode(n)
	if changes {
		s.notifyNodeChange(nodeChange{kind: nodeServiceSet, node: n})
	}
}
