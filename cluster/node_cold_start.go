package cluster

import (
	"cmp"
	"slices"
	"time"
)

// The values of Settings.ColdStartWait.
const (
	DefaultColdStartWait               = 5 * time.Minute
	MaxColdStartWait                   = 24 * time.Hour
	NoColdStartWait      time.Duration = -1
)

// ColdStart records which nodes have not come back since the whole cluster was down. They are
// declared dead as usual, so that their routers and addresses move, but they keep their instances
// and replicas until the wait ends. See BeginTerm.Cold.
type ColdStart struct {
	Index   uint64   `json:"index"` // of the entry that began it
	Since   Time     `json:"since"`
	Awaited []NodeID `json:"awaited"` // never empty
}

// EndColdStartWait ends the wait for a node that is back. Without a node, it ends the wait for all
// because the time is up. It is refused with Stale if that cold start is over.
type EndColdStartWait struct {
	Node  NodeID `json:"node,omitempty"`
	Index uint64 `json:"index"` // ColdStart.Index
}

// Kind implements Op.
func (*EndColdStartWait) Kind() Kind { return 633 }

// ColdStartLimit returns how long the cluster waits for its nodes after a cold start. It may be 0.
func (s Settings) ColdStartLimit() time.Duration {
	return max(0, cmp.Or(s.ColdStartWait, DefaultColdStartWait))
}

// ColdStart returns the cold start after which the cluster still waits for a node, or nil.
func (v *View) ColdStart() *ColdStart { return tablesOf(v).meta.ColdStart }

// Awaits reports whether the cluster waits for a node. The receiver may be nil.
func (c *ColdStart) Awaits(node NodeID) bool { return c != nil && slices.Contains(c.Awaited, node) }

// FailoverHeld reports whether a node keeps its instances and replicas even if it is down, because
// failover is paused, or the cluster is shut down or waits for it after a cold start.
func (v *View) FailoverHeld(node NodeID) bool { return tablesOf(v).failoverHeld(node) }

func (t *tables) failoverHeld(node NodeID) bool {
	if !t.failoverPaused() && t.meta.Shutdown == nil && !t.meta.ColdStart.Awaits(node) {
		return false
	}
	n, ok := t.nodes.Get(node)
	return ok && !n.Dead()
}

// beginColdStart waits for every other host that had not been replaced when the cluster went down.
func (s nodeState) beginColdStart(leader NodeID) {
	if !s.t.allKnow(commandSet16) || s.t.chosen().ColdStartLimit() == 0 {
		return
	}
	c := ColdStart{Index: s.t.meta.Index, Since: s.t.meta.Time}
	for n := range values(&s.t.nodes) {
		if n.ID != leader && !n.Witness && !s.expelled(n.ID) && (!s.t.isDead(n.ID) || s.t.failoverHeld(n.ID)) {
			c.Awaited = append(c.Awaited, n.ID)
		}
	}
	s.putColdStart(c)
}

func (s nodeState) putColdStart(c ColdStart) {
	if s.t.meta.ColdStart = &c; len(c.Awaited) == 0 {
		s.t.meta.ColdStart = nil
	}
}

func (s nodeState) endWaitFor(node NodeID) {
	if c := s.t.meta.ColdStart; c.Awaits(node) {
		s.putColdStart(ColdStart{Index: c.Index, Since: c.Since, Awaited: otherNodeIDs(c.Awaited, node)})
	}
}

func (s nodeState) endColdStartWait(o *EndColdStartWait) ([]string, *Error) {
	c := s.t.meta.ColdStart
	if c == nil || c.Index != o.Index {
		return nil, Errorf(Stale, "That cold start is over")
	}
	if o.Node != "" {
		s.endWaitFor(o.Node)
		return []string{string(o.Node)}, nil
	}
	for _, id := range c.Awaited {
		s.event().announceNode("node.wait_expired", id, true, "The host did not return in time after a cold start.")
	}
	s.t.meta.ColdStart = nil
	return nil, nil
}

// whyFailoverHeld explains FailoverHeld in a sentence, or returns "".
func (t *tables) whyFailoverHeld(node NodeID) string {
	switch {
	case !t.failoverHeld(node):
		return ""
	case t.meta.Shutdown != nil:
		return "The cluster is shut down."
	case t.failoverPaused():
		return "Failover is paused."
	}
	return "After a cold start, failover waits up to " + t.chosen().ColdStartLimit().String() + " for the host."
}

// failingOver returns the instances that a LoseNode fails over. If an operator confirms that the
// node is off, they need no protection, which a pause may have withdrawn.
func (t *tables) failingOver(o *LoseNode) (all []*Instance) {
	if o.Term != "" || !t.allKnow(commandSet16) {
		return t.restartableOn(o.Node)
	}
	for in := range resolved(&t.protected, &t.instances, string(o.Node)+sep) {
		if t.mayLeaveDeadNode(in) {
			all = append(all, in)
		}
	}
	return all
}
