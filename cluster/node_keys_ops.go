package cluster

import "time"

// BeginRotation begins to replace a keyset. Conflict while a rotation of it is under way.
type BeginRotation struct {
	Keys      Keyset         `json:"keys"`
	GossipKey []byte         `json:"gossip_key,omitempty"` // of KeysGossip: the new one
	Authority *AuthorityPair `json:"authority,omitempty"`  // of KeysAuthority: the new one
	Keep      time.Duration  `json:"keep,omitempty"`       // see Rotation
}

// ConfirmKeys is a node's confirmation that it has durably completed a step of a rotation. The last
// confirmation ends the step, unless the old key must be kept longer. It is refused with Stale if
// the step has already ended.
type ConfirmKeys struct {
	Keys  Keyset `json:"keys"`
	Since uint64 `json:"since"` // Rotation.Since
	Node  NodeID `json:"node"`
}

// AdvanceRotation ends a step that every node has confirmed and that has lasted long enough. It is
// refused with Conflict otherwise, and with Stale if the step has already ended.
//
// With Force, the rotation stops waiting for the nodes that have not confirmed, and they get the
// new key when they return. Force is refused for the CA, because such a node could never rejoin.
type AdvanceRotation struct {
	Keys  Keyset `json:"keys"`
	Since uint64 `json:"since"` // Rotation.Since
	Force bool   `json:"force,omitempty"`
}

// Kind implements Op.
func (*BeginRotation) Kind() Kind   { return 190 }
func (*ConfirmKeys) Kind() Kind     { return 191 }
func (*AdvanceRotation) Kind() Kind { return 192 }
