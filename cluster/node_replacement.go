package cluster

import (
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/tidwall/btree"
)

// This file follows the replacement of a dead host. The record has the plan that an operator accepted, and
// the progress of each server. Each step changes the record and the server in one command, so any leader
// can continue, and none repeats a step.

const (
	// replacementMemory is how long the record of a replacement that has ended is kept.
	replacementMemory = 7 * 24 * time.Hour

	// capacityPatience is how long a server that no host can take holds up those with a higher start order.
	capacityPatience = time.Minute
)

// NodeReplacement is the replacement of a dead host. It outlasts the node.
type NodeReplacement struct {
	Node     NodeID `json:"node"`
	Name     string `json:"name"`
	By       By     `json:"by,omitzero"`
	Began    Time   `json:"began"`
	Ended    Time   `json:"ended,omitempty"`
	Instant  bool   `json:"instant,omitempty"`
	KeepNode bool   `json:"keep_node,omitempty"`

	Servers []ServerReturn `json:"servers,omitempty"` // in start order; shared between versions of the record

	// NotRemoved says why the node was left in the cluster at the end. It is empty if the node is gone.
	NotRemoved string `json:"not_removed,omitempty"`
}

// ReturnState is the progress of one server in a NodeReplacement.
type ReturnState string

// The states of a ServerReturn. The last three are final.
const (
	ReturnWaiting  ReturnState = "waiting"   // for its turn
	ReturnUnderWay ReturnState = "returning" // to another host
	ReturnCopying  ReturnState = "copying"   // it runs from its backup, and its disks are being written
	ReturnDone     ReturnState = "back"
	ReturnFailed   ReturnState = "failed"
	ReturnLeft     ReturnState = "left" // nothing was done to it
)

// BeginReplacement confirms that a node is dead, and begins to bring its servers back on other nodes.
type BeginReplacement struct {
	Node NodeID `json:"node"`
	By   By     `json:"by,omitzero"`

	// Plan is the ReplacementPlan.Digest that the operator has accepted. Another one is Stale.
	Plan string `json:"plan"`

	Instant  bool `json:"instant,omitempty"`   // as RestoreRequest.Instant
	KeepNode bool `json:"keep_node,omitempty"` // the node is not removed at the end
}

// AdvanceReplacement is the leader's request to take the steps of a replacement that are due. The result
// names the node, and then the servers whose state has changed.
type AdvanceReplacement struct {
	Node NodeID `json:"node"`

	// Silent says that the node does not answer the leader. Otherwise nothing is taken from it.
	Silent bool `json:"silent,omitempty"`
}

// EndReplacement cancels a replacement, or forgets one that has ended. Restores that have begun continue.
type EndReplacement struct {
	Node NodeID `json:"node"`
}

// Kind implements Op.
func (*BeginReplacement) Kind() Kind   { return 970 }
func (*AdvanceReplacement) Kind() Kind { return 971 }
func (*EndReplacement) Kind() Kind     { return 972 }

type replacementTables struct {
	replacements btree.Map[NodeID, *NodeReplacement]
}

func (replacementTables) commands() []commandDef {
	dead := skipsCopyCheck("the host is confirmed dead, and the copies that a server leaves are pinned")
	return []commandDef{
		op("BeginReplacement", nodeState.beginReplacement).guards(commandSet17, dead, noServer),
		op("AdvanceReplacement", nodeState.advanceReplacement).guards(commandSet17, dead, noServer),
		op("EndReplacement", nodeState.endReplacement).guards(commandSet17, keepsCopies, noServer),
	}
}

func (replacementTables) tables() []tableDef {
	return []tableDef{
		stored(183, func(t *tables) *btree.Map[NodeID, *NodeReplacement] { return &t.replacements }, nodeState.putReplacement),
	}
}

func (s nodeState) putReplacement(r *NodeReplacement) { s.t.replacements.Set(r.Node, r) }

// Replacement finds the last replacement of a node, which may have been removed.
func (v *View) Replacement(id NodeID) (*NodeReplacement, bool) {
	return tablesOf(v).replacements.Get(id)
}

// Replacements yields the replacements that are in progress or have ended lately.
func (v *View) Replacements() iter.Seq[*NodeReplacement] { return values(&tablesOf(v).replacements) }

func (r *NodeReplacement) clone() *NodeReplacement {
	c := *r
	c.Servers = slices.Clone(r.Servers)
	return &c
}

func (s nodeState) beginReplacement(o *BeginReplacement) ([]string, *Error) {
	if err := checkText("The request", o.By.Request); err != nil {
		return nil, err
	}
	n, ok := s.t.nodes.Get(o.Node)
	if !ok {
		return nil, missing("Node", string(o.Node))
	}
	plan := s.t.planReplacement(n)
	switch earlier, ok := s.t.replacements.Get(n.ID); {
	case ok && earlier.Ended == 0:
		return nil, Errorf(Conflict, "Node %s is already being replaced.", n.Name)
	case plan.Digest() != o.Plan:
		return nil, Errorf(Stale, "What the replacement of node %s would lose has changed. Look at its plan again.", n.Name)
	}
	if n.Lost == nil || !n.Lost.Confirmed || n.Lost.ByBMC {
		if _, err := s.loseNode(&LoseNode{Node: n.ID, By: o.By, Onward: true}); err != nil {
			return nil, err
		}
	}
	s.putReplacement(&NodeReplacement{
		Node: n.ID, Name: n.Name, By: o.By, Began: s.t.meta.Time, Instant: o.Instant, KeepNode: o.KeepNode, Servers: plan.Servers,
	})
	return []string{string(n.ID)}, nil
}

func (s nodeState) endReplacement(o *EndReplacement) ([]string, *Error) {
	if _, ok := s.t.replacements.Delete(o.Node); !ok {
		return nil, Errorf(NotFound, "Node %.64s is not being replaced.", o.Node)
	}
	return []string{string(o.Node)}, nil
}

// keepServersOn leaves the servers that wait for their turn on a node that has returned.
func (s nodeState) keepServersOn(node NodeID) {
	old, ok := s.t.replacements.Get(node)
	if !ok || old.Ended != 0 {
		return
	}
	r := old.clone()
	r.KeepNode, r.NotRemoved = true, "it has returned"
	for i := range r.Servers {
		if one := &r.Servers[i]; one.State == ReturnWaiting {
			one.State, one.Why = ReturnLeft, "Its host has returned."
		}
	}
	s.putReplacement(r)
}

func (s nodeState) forgetReplacements() {
	if s.t.replacements.Len() == 0 {
		return
	}
	for _, r := range collect(values(&s.t.replacements)) {
		if r.Ended != 0 && r.Ended.Add(replacementMemory) < s.t.meta.Time {
			s.t.replacements.Delete(r.Node)
		}
	}
}

// isBroughtBack reports whether a replacement of the instance's node is bringing it back.
func (t *tables) isBroughtBack(in *Instance) bool {
	r, ok := t.replacements.Get(in.Node)
	return ok && slices.ContainsFunc(r.Servers, func(one ServerReturn) bool { return one.Server == in.ID && one.State == ReturnUnderWay })
}

// isAwaitedBackup reports whether a server is waiting for its turn to return from a backup.
func (t *tables) isAwaitedBackup(id BackupID) bool {
	for r := range values(&t.replacements) {
		if slices.ContainsFunc(r.Servers, func(one ServerReturn) bool { return one.Backup == id && one.State == ReturnWaiting }) {
			return true
		}
	}
	return false
}

// ReplacementDue reports whether an AdvanceReplacement with the given time and silence would do anything.
func (v *View) ReplacementDue(r *NodeReplacement, now Time, silent bool) bool {
	t := tablesOf(v)
	if r.Ended != 0 {
		return false
	}
	for _, one := range r.Servers {
		if state, _ := t.returnState(r, &one); state != one.State {
			return true
		}
	}
	return (silent || !t.awaitsSilence(r)) && (len(t.dueReturns(r, now)) > 0 || r.settled())
}

// awaitsSilence reports whether a replacement may take nothing from its node while that answers.
func (t *tables) awaitsSilence(r *NodeReplacement) bool {
	n, ok := t.nodes.Get(r.Node)
	return ok && n.Dead() && r.NotRemoved == ""
}

func (r *NodeReplacement) settled() bool {
	return !slices.ContainsFunc(r.Servers, func(one ServerReturn) bool {
		return one.State == ReturnWaiting || one.State == ReturnUnderWay || one.State == ReturnCopying
	})
}

// returnState derives the progress of a server that is on its way from its record.
func (t *tables) returnState(r *NodeReplacement, one *ServerReturn) (state ReturnState, why string) {
	if one.State != ReturnUnderWay && one.State != ReturnCopying {
		return one.State, one.Why
	}
	in, ok := t.instances.Get(one.Server)
	switch {
	case !ok || in.Wanted == WantDeleted:
		return ReturnLeft, "It was deleted."
	case in.isOnItsWay():
		return ReturnUnderWay, ""
	case in.Node == r.Node && !t.isDead(r.Node):
		return ReturnLeft, "Its host has returned."
	case in.Status.VM == VMError && in.Status.Fault != nil && (in.Node != r.Node || one.Way != ReturnFromCopy):
		return ReturnFailed, in.Status.Fault.Message
	case in.Node == r.Node && in.Replica != nil && one.Way == ReturnFromCopy:
		return ReturnFailed, "It did not start from its copy: " + in.Replica.Note
	case in.Node == r.Node || in.Node == "":
		return ReturnFailed, "Another operation interrupted its return."
	case in.RunsFromBackup():
		return ReturnCopying, ""
	}
	return ReturnDone, ""
}

// isOnItsWay reports whether the instance is being started on another node than the one that it had.
func (i *Instance) isOnItsWay() bool {
	return i.givenUp() || i.startsElsewhere() || i.RecoversFrom() != 0 || i.Mode.Restore != "" || i.Status.VM == VMBuilding && i.Mode.Restored != 0
}

// dueReturns returns the indexes of the waiting servers whose turn has come: every server with a lower start
// order has been running for its delay, or will not run soon.
func (t *tables) dueReturns(r *NodeReplacement, now Time) (due []int) {
	limit, restores := Unordered, maxRestores-t.backupRestores.Len()
	for i, one := range r.Servers {
		if one.Order > limit {
			break
		}
		in, _ := lookup(&t.instances, one.Server)
		holds := false
		switch one.State {
		case ReturnWaiting:
			if holds = true; one.Way == ReturnFromBackup {
				restores--
			}
			if one.Way != ReturnFromBackup || restores >= 0 {
				due = append(due, i)
			}
		case ReturnUnderWay:
			holds = !in.givenUp() || now < one.Since.Add(capacityPatience)
		case ReturnCopying, ReturnDone:
			holds = now < one.Since.Add(in.StartDelay())
		}
		if holds && in.Wanted != WantOff {
			limit = one.Order
		}
	}
	return due
}

func (s nodeState) advanceReplacement(o *AdvanceReplacement) ([]string, *Error) {
	old, ok := s.t.replacements.Get(o.Node)
	if !ok || old.Ended != 0 {
		return nil, Errorf(Stale, "Node %.64s is not being replaced.", o.Node)
	}
	r, now := old.clone(), s.t.meta.Time
	for i := range r.Servers {
		one := &r.Servers[i]
		state, why := s.t.returnState(r, one)
		if state != one.State && one.State != ReturnCopying {
			one.Since = now
		}
		one.State, one.Why = state, clip(why, maxText)
	}
	if o.Silent || !s.t.awaitsSilence(r) {
		for _, i := range s.t.dueReturns(r, now) {
			one := &r.Servers[i]
			one.State, one.Since = ReturnUnderWay, now
			if err := s.atomically(func() *Error { return s.bringBack(r, one) }); err != nil {
				one.State, one.Why = ReturnFailed, clip(err.Message, maxText)
			}
		}
		if r.settled() {
			s.finishReplacement(r)
		}
	}
	s.putReplacement(r)
	ids := []string{string(r.Node)}
	for i, one := range r.Servers {
		if one.State != old.Servers[i].State {
			ids = append(ids, string(one.Server))
		}
	}
	return ids, nil
}

// bringBack begins the return of one server in the way that the operator has accepted.
func (s nodeState) bringBack(r *NodeReplacement, one *ServerReturn) *Error {
	in, ok := lookup(&s.t.instances, one.Server)
	stuck := one.Data != 0 && in.givenUp() && s.t.liveReplica(in) == nil // It would fail over to another dead host.
	if !ok || in.Wanted == WantDeleted || in.isOnItsWay() && !stuck || in.Node != r.Node && in.Node != "" {
		return nil // Something else has dealt with it, and returnState says how that ends.
	}
	switch one.Way {
	case ReturnFromBackup:
		id := restartID(in, s.t.meta.Index)
		request := RestoreRequest{ID: string(id), Backup: one.Backup, By: r.By, AnyProject: true, Instant: r.Instant && in.Wanted != WantOff}
		_, err := s.backup().replaceLostServer(&ReplaceServer{Restore: request, Server: in.ID, Lost: &LostHost{}})
		return err
	case ReturnFromCopy:
		_, err := s.instance().recoverInstance(&RecoverInstance{ID: in.ID, By: r.By, Copy: one.Copy})
		return err
	}
	if in.Node == "" || in.Mode.Reclaim != 0 || in.betweenNodes() || !s.t.keepsDisks(in) {
		return Errorf(Conflict, "It can no longer fail over with all its data.")
	}
	s.restart(in, &LoseNode{By: r.By}) // Unlike an evacuation, that never starts a server with empty disks.
	if moved, _ := s.t.instances.Get(in.ID); moved.givenUp() {
		moved = moved.Clone()
		moved.Op.Move.Confirmed = true
		s.instance().saveInstance(moved)
	}
	return nil
}

// finishReplacement removes the node, unless something may still be saved from it.
func (s nodeState) finishReplacement(r *NodeReplacement) {
	r.Ended = s.t.meta.Time
	back := 0
	for _, one := range r.Servers {
		if one.State == ReturnDone {
			back++
		}
	}
	failed := slices.ContainsFunc(r.Servers, func(one ServerReturn) bool { return one.State == ReturnFailed })
	n, ok := s.t.nodes.Get(r.Node)
	switch {
	case !ok:
		r.NotRemoved = ""
	case r.NotRemoved != "":
	case len(s.t.remainsOn(n, r.Servers)) > 0 || failed:
		r.NotRemoved, failed = "it has data that exists nowhere else", true
	case r.KeepNode:
		r.NotRemoved = "that was asked for"
	default:
		if _, err := s.removeNode(&RemoveNode{ID: n.ID, Force: true, Copies: true, Writers: true}); err != nil {
			r.NotRemoved, failed = clip(err.Message, maxText), true
		}
	}
	message := fmt.Sprintf("%d of %d servers are back. The node was removed.", back, len(r.Servers))
	if r.NotRemoved != "" {
		message = fmt.Sprintf("%d of %d servers are back. The node stays in the cluster: %s.", back, len(r.Servers), r.NotRemoved)
	}
	s.event().announce(&LogEvent{
		Action: "node.replaced", Failed: failed, Message: message, ObjectType: "node", Object: string(r.Node), ObjectName: r.Name, Node: r.Name,
	})
}
