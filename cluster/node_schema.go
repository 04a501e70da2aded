package cluster

import "github.com/tidwall/btree"

// The kinds of the commands for nodes, join tokens, leases, keys and cluster settings.
const (
	KindInitCluster      Kind = 1
	KindPutAuthority     Kind = 2
	KindPutJoinToken     Kind = 3
	KindDeleteJoinToken  Kind = 4
	KindEnrolNode        Kind = 5
	KindUpdateNode       Kind = 6
	KindSetNodeService   Kind = 7
	KindRemoveNode       Kind = 8
	KindBeginTerm        Kind = 160
	KindLoseNode         Kind = 161
	KindReturnNode       Kind = 162
	KindPutSettings      Kind = 163
	KindProtectInstances Kind = 164
	KindRestoreCluster   Kind = 180
	KindConfirmRestore   Kind = 181
	KindRecoverCluster   Kind = 182
	KindBeginRotation    Kind = 190
	KindConfirmKeys      Kind = 191
	KindAdvanceRotation  Kind = 192
	KindRelocateNode     Kind = 193
)

// nodeTables holds nodes, join tokens, leases, keys and cluster settings.
type nodeTables struct {
	authority     *Authority
	settings      *Settings // nil until an operator changes one
	nodes         btree.Map[NodeID, *Node]
	nodeByName    btree.Map[string, NodeID]
	nodeByAddress btree.Map[string, NodeID]
	legacyNodes   btree.Map[NodeID, bool]    // those before PlainMessageCommands; see chooseWording
	olderNodes    btree.Map[NodeID, bool]    // those before CommandVersion
	removed       btree.Map[NodeID, removal] // node IDs that may never come back
	joinTokens    btree.Map[TokenID, *JoinToken]
	rotations     btree.Map[Keyset, *Rotation]
}

func (nodeTables) commands() []commandDef {
	return []commandDef{
		op(KindInitCluster, "InitCluster", (*state).initCluster),
		op(KindPutAuthority, "PutAuthority", (*state).replaceAuthority),
		op(KindPutJoinToken, "PutJoinToken", (*state).addJoinToken),
		op(KindDeleteJoinToken, "DeleteJoinToken", (*state).deleteJoinToken),
		op(KindEnrolNode, "EnrolNode", (*state).enrolNode),
		op(KindUpdateNode, "UpdateNode", (*state).updateNode),
		op(KindSetNodeService, "SetNodeService", (*state).setNodeService),
		op(KindRemoveNode, "RemoveNode", (*state).removeNode),
		op(KindBeginTerm, "BeginTerm", (*state).beginTerm),
		op(KindLoseNode, "LoseNode", (*state).loseNode),
		op(KindReturnNode, "ReturnNode", (*state).returnNode),
		op(KindPutSettings, "PutSettings", (*state).saveSettings),
		op(KindProtectInstances, "GuardInstances", (*state).protectInstances),
		op(KindRestoreCluster, "RestoreCluster", (*state).restoreCluster),
		op(KindConfirmRestore, "ConfirmRestore", (*state).confirmRestore),
		op(KindRecoverCluster, "RecoverCluster", (*state).recoverCluster),
		op(KindBeginRotation, "BeginRotation", (*state).beginRotation),
		op(KindConfirmKeys, "ConfirmKeys", (*state).confirmKeys),
		op(KindAdvanceRotation, "AdvanceRotation", (*state).advanceRotation),
		op(KindRelocateNode, "RelocateNode", (*state).relocateNode),
	}
}

func (nodeTables) tables() []tableDef {
	return []tableDef{
		single(2, func(t *tables) *Authority { return t.authority },
			func(s *state, a *Authority) { s.t.authority = a }),
		stored(3, func(t *tables) *btree.Map[NodeID, *Node] { return &t.nodes }, (*state).putNode),
		stored(4, func(t *tables) *btree.Map[NodeID, removal] { return &t.removed }, (*state).putRemoval),
		stored(5, func(t *tables) *btree.Map[TokenID, *JoinToken] { return &t.joinTokens }, (*state).putJoinToken),
		single(50, func(t *tables) *Settings { return t.settings }, func(s *state, x *Settings) { s.t.settings = x }),
		stored(51, func(t *tables) *btree.Map[Keyset, *Rotation] { return &t.rotations }, (*state).putRotation),
		derived("nodes with legacy wording", func(t *tables) *btree.Map[NodeID, bool] { return &t.legacyNodes }),
		derived("nodes with an older command set", func(t *tables) *btree.Map[NodeID, bool] { return &t.olderNodes }),
		derived("nodes by name", func(t *tables) *btree.Map[string, NodeID] { return &t.nodeByName }),
		derived("nodes by address", func(t *tables) *btree.Map[string, NodeID] { return &t.nodeByAddress }),
	}
}
