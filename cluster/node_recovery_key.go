package cluster

import (
	"iter"

	"github.com/tidwall/btree"
)

// RecoveryKey unlocks a host's encrypted disks without its TPM. It outlasts the node's removal, because those
// disks may have the last copy of some data.
type RecoveryKey struct {
	Node NodeID `json:"node"`
	Name string `json:"name"` // of the node
	Key  string `json:"key"`  // shown only to root on a node
}

// PutRecoveryKey sets or replaces the recovery key of a node.
type PutRecoveryKey struct {
	Node NodeID `json:"node"`
	Key  string `json:"key"`
}

// Kind implements Op.
func (*PutRecoveryKey) Kind() Kind { return 1000 }

type recoveryKeyTables struct {
	recoveryKeys btree.Map[NodeID, *RecoveryKey]
}

func (recoveryKeyTables) commands() []commandDef {
	return []commandDef{
		op("PutRecoveryKey", nodeState.saveRecoveryKey).
			guards(commandSet18, keepsCopies, noServer),
	}
}

func (recoveryKeyTables) tables() []tableDef {
	return []tableDef{
		stored(250, func(t *tables) *btree.Map[NodeID, *RecoveryKey] { return &t.recoveryKeys }, nodeState.putRecoveryKey),
	}
}

func (s nodeState) putRecoveryKey(k *RecoveryKey) { s.t.recoveryKeys.Set(k.Node, k) }

func (s nodeState) saveRecoveryKey(o *PutRecoveryKey) ([]string, *Error) {
	n, ok := s.t.nodes.Get(o.Node)
	switch {
	case !ok:
		return nil, missing("Node", string(o.Node))
	case o.Key == "" || len(o.Key) > maxText:
		return nil, Errorf(Invalid, "A recovery key must have 1 to %d characters.", maxText)
	}
	s.putRecoveryKey(&RecoveryKey{Node: n.ID, Name: n.Name, Key: o.Key})
	return []string{string(n.ID)}, nil
}

// RecoveryKey finds the recovery key of a node, also of one that was removed.
func (v *View) RecoveryKey(node NodeID) (*RecoveryKey, bool) {
	return tablesOf(v).recoveryKeys.Get(node)
}

// RecoveryKeys yields all recovery keys, by node ID.
func (v *View) RecoveryKeys() iter.Seq[*RecoveryKey] { return values(&tablesOf(v).recoveryKeys) }
