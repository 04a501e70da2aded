package cluster

import "slices"

// FailoverPause records that automatic failover is off for planned work.
type FailoverPause struct {
	Index   uint64   `json:"index"` // of the entry that began it
	Since   Time     `json:"since"`
	Reason  string   `json:"reason,omitempty"`
	Pending []NodeID `json:"pending,omitempty"` // the nodes that have not confirmed it
}

// PauseFailover makes all nodes withdraw the protection of their instances, which then outlast a
// lease. Only an operator's LoseNode fails them over. Repeating it changes at most the reason.
type PauseFailover struct {
	Reason string `json:"reason,omitempty"`
}

// ResumeFailover ends the pause, if there is one. Each node then protects its instances again.
type ResumeFailover struct{}

// ConfirmFailoverPause is a node's report that it has seen the protection of all its instances
// withdrawn. It is refused with Stale if that pause is over.
type ConfirmFailoverPause struct {
	Node  NodeID `json:"node"`
	Index uint64 `json:"index"` // FailoverPause.Index
}

// Kind implements Op.
func (*PauseFailover) Kind() Kind        { return 630 }
func (*ResumeFailover) Kind() Kind       { return 631 }
func (*ConfirmFailoverPause) Kind() Kind { return 632 }

// failoverHoldCommands declares the commands for pauses and cold starts, whose records are in meta.
func failoverHoldCommands() []commandDef {
	return []commandDef{
		op("PauseFailover", nodeState.pauseFailover).
			guards(commandSet16, keepsCopies, noServer),
		op("ResumeFailover", nodeState.resumeFailover).
			guards(commandSet16, keepsCopies, noServer),
		op("ConfirmFailoverPause", nodeState.confirmFailoverPause).
			guards(commandSet16, keepsCopies, noServer),
		op("EndColdStartWait", nodeState.endColdStartWait).
			guards(commandSet16, keepsCopies, noServer),
	}
}

// FailoverPause returns the present pause, or nil.
func (v *View) FailoverPause() *FailoverPause { return tablesOf(v).meta.Pause }

// FailoverPaused reports whether automatic failover is paused.
func (v *View) FailoverPaused() bool { return tablesOf(v).failoverPaused() }

func (t *tables) failoverPaused() bool { return t.meta.Pause != nil }

// PauseUnconfirmed returns the nodes that have yet to confirm the pause. It leaves out those that
// an operator has confirmed dead, and dead ones without a protected instance.
func (v *View) PauseUnconfirmed() (nodes []*Node) {
	if !v.FailoverPaused() {
		return nil
	}
	for _, id := range v.FailoverPause().Pending {
		if n, ok := v.Node(id); ok && !n.Dead() && (n.Lost == nil || v.ProtectsAny(id)) {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// ProtectsAny reports whether an instance is protected on a node, or on its way to it.
func (v *View) ProtectsAny(node NodeID) bool {
	for in := range v.ProtectedOn(node) {
		if in.Protected() && in.Wanted != WantDeleted {
			return true
		}
	}
	for _, protected := range v.Coming(node) {
		if protected {
			return true
		}
	}
	return false
}

func (s nodeState) pauseFailover(o *PauseFailover) ([]string, *Error) {
	if err := checkText("The reason", o.Reason); err != nil {
		return nil, err
	}
	p := FailoverPause{Index: s.t.meta.Index, Since: s.t.meta.Time}
	if s.t.meta.Pause != nil {
		p = *s.t.meta.Pause
	} else {
		for n := range values(&s.t.nodes) {
			if !n.Witness {
				p.Pending = append(p.Pending, n.ID)
			}
		}
	}
	if o.Reason != "" {
		p.Reason = o.Reason
	}
	s.t.meta.Pause = &p
	return nil, nil
}

// resumeFailover protects stopped instances at once, so that they can leave a node that has not
// come back. Their node cannot start them before it has seen this entry.
func (s nodeState) resumeFailover(*ResumeFailover) ([]string, *Error) {
	if s.t.meta.Pause == nil {
		return nil, nil
	}
	s.t.meta.Pause = nil
	for _, old := range collect(resolved(&s.t.protected, &s.t.instances, "")) {
		if old.Node == "" || old.Protected() || old.Op != nil || old.Status.Task != TaskNone || !old.isOff() {
			continue
		}
		in := old.Clone()
		if s.protectAgain(in); in.Protected() {
			s.instance().saveInstance(in)
		}
	}
	return nil, nil
}

func (s nodeState) confirmFailoverPause(o *ConfirmFailoverPause) ([]string, *Error) {
	if s.t.meta.Pause == nil || s.t.meta.Pause.Index != o.Index {
		return nil, Errorf(Stale, "That pause of failover is over")
	}
	p := *s.t.meta.Pause
	p.Pending = otherNodeIDs(p.Pending, o.Node)
	s.t.meta.Pause = &p
	return []string{string(o.Node)}, nil
}

// otherNodeIDs returns a copy of ids without id, or nil if none is left.
func otherNodeIDs(ids []NodeID, id NodeID) []NodeID {
	if i := slices.Index(ids, id); i >= 0 {
		return slices.Concat(ids[:i], ids[i+1:])
	}
	return ids
}
