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
		op(KindInitCluster, "InitCluster", nodeState.initCluster),
		op(KindPutAuthority, "PutAuthority", nodeState.replaceAuthority),
		op(KindPutJoinToken, "PutJoinToken", nodeState.addJoinToken),
		op(KindDeleteJoinToken, "DeleteJoinToken", nodeState.deleteJoinToken),
		op(KindEnrolNode, "EnrolNode", nodeState.enrolNode),
		op(KindUpdateNode, "UpdateNode", nodeState.updateNode),
		op(KindControlRoll, "ControlRoll", nodeState.controlRoll),
		op(KindAdvanceRoll, "AdvanceRoll", nodeState.advanceRoll),
		op(KindOfferDevices, "OfferDevices", nodeState.offerDevices),
		op(KindWithdrawDevices, "WithdrawDevices", nodeState.withdrawDevices),
		op(KindControlRebalancing, "ControlRebalancing", nodeState.controlRebalancing),
		op(KindRebalance, "Rebalance", transactional(nodeState.rebalance)),
		op(KindSetNodeService, "SetNodeService", nodeState.setNodeService),
		op(KindRemoveNode, "RemoveNode", nodeState.removeNode),
		op(KindBeginTerm, "BeginTerm", nodeState.beginTerm),
		op(KindLoseNode, "LoseNode", nodeState.loseNode),
		op(KindReturnNode, "ReturnNode", nodeState.returnNode),
		op(KindPutSettings, "PutSettings", nodeState.saveSettings),
		op(KindProtectInstances, "GuardInstances", nodeState.protectInstances),
		op(KindRestoreCluster, "RestoreCluster", nodeState.restoreCluster),
		op(KindConfirmRestore, "ConfirmRestore", nodeState.confirmRestore),
		op(KindRecoverCluster, "RecoverCluster", nodeState.recoverCluster),
		op(KindBeginRotation, "BeginRotation", nodeState.beginRotation),
		op(KindConfirmKeys, "ConfirmKeys", nodeState.confirmKeys),
		op(KindAdvanceRotation, "AdvanceRotation", nodeState.advanceRotation),
		op(KindRelocateNode, "RelocateNode", nodeState.relocateNode),
	}
}

func (nodeTables) tables() []tableDef {
	return []tableDef{
		single(2, func(t *tables) *Authority { return t.authority },
			func(s nodeState, a *Authority) { s.t.authority = a }),
		stored(3, func(t *tables) *btree.Map[NodeID, *Node] { return &t.nodes }, nodeState.putNode),
		stored(4, func(t *tables) *btree.Map[NodeID, removal] { return &t.removed }, nodeState.putRemoval),
		stored(5, func(t *tables) *btree.Map[TokenID, *JoinToken] { return &t.joinTokens }, nodeState.putJoinToken),
		single(50, func(t *tables) *Settings { return t.settings }, func(s nodeState, x *Settings) { s.t.settings = x }),
		stored(51, func(t *tables) *btree.Map[Keyset, *Rotation] { return &t.rotations }, nodeState.putRotation),
		derived("nodes with legacy wording", func(t *tables) *btree.Map[NodeID, bool] { return &t.legacyNodes }),
		derived("nodes with an older command set", func(t *tables) *btree.Map[NodeID, bool] { return &t.olderNodes }),
		derived("nodes by name", func(t *tables) *btree.Map[string, NodeID] { return &t.nodeByName }),
		derived("nodes by address", func(t *tables) *btree.Map[string, NodeID] { return &t.nodeByAddress }),
	}
}
