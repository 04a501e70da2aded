package cluster

// TermID identifies one leadership term of one node.
type TermID string

// BeginTerm is the first command that a leader commits. After it, a LoseNode from an earlier term
// is refused, because the new leader may have renewed the lease of the node that the earlier one
// considered dead.
type BeginTerm struct {
	Term   TermID `json:"term"`
	Leader NodeID `json:"leader"`

	// Cold means that the whole cluster was down before this term. See ColdStart.
	Cold bool `json:"cold,omitempty"`
}

// LoseNode declares a node dead and, in the same entry, begins the failover of its HA instances
// that can fail over. With a Term, it is the leader's statement that the node's lease has expired,
// and is refused with Stale if another term has begun. Without one, it is an operator's
// confirmation that the node is off.
//
// Repeating it for a dead node fails over the instances that could not fail over before. It is
// refused with Conflict if it would change nothing.
type LoseNode struct {
	Node NodeID `json:"node"`
	Term TermID `json:"term,omitempty"`
	By   By     `json:"by,omitzero"` // the operator

	// Onward also fails over the instances whose move to the node was just finishing. Otherwise
	// they return to their source and wait there for the dead node.
	Onward bool `json:"onward,omitempty"`
}

// ReturnNode is the report of a node that was declared dead that it is back, holds a lease, and has
// seen the state that declared it dead. Its instances whose automatic failover has found no node
// yet stay on it. It is refused with Stale if the node has been declared dead again since.
type ReturnNode struct {
	Node NodeID `json:"node"`
	Lost Time   `json:"lost"` // Loss.At
}

// PutSettings replaces the cluster's settings. It is refused with Stale unless Settings.Revision is
// the current one, and with Invalid if the lease would let two nodes run one instance.
type PutSettings struct {
	Settings Settings `json:"settings"`
	Settled  bool     `json:"settled,omitempty"` // the leader's word that no lease of earlier settings is in force; nothing else changes
}

// ProtectInstances is a node's confirmation that it will, or will no longer, stop instances when
// its lease expires. Only a protected instance fails over. Instances that are on another node or at
// another epoch are skipped. For an instance that is live-migrating to the node, the confirmation
// names the epoch that it will have there and takes effect on arrival.
type ProtectInstances struct {
	Node   NodeID       `json:"node"`
	Guards []Protection `json:"guards"`
}

// Protection is the confirmation for one instance in ProtectInstances.
type Protection struct {
	ID    InstanceID `json:"id"`
	Epoch uint64     `json:"epoch"`
	Off   bool       `json:"off,omitempty"`

	Freeze bool `json:"freeze,omitempty"` // see Instance.Freezes
}

// Kind implements Op.
func (*BeginTerm) Kind() Kind   { return 160 }
func (*LoseNode) Kind() Kind    { return 161 }
func (*ReturnNode) Kind() Kind  { return 162 }
func (*PutSettings) Kind() Kind { return 163 }

// Kind implements Op.
func (*ProtectInstances) Kind() Kind { return 164 }
