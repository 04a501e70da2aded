package cluster

import (
	"slices"

	"github.com/tidwall/btree"
)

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
	hostsByZone   btree.Map[string, string]  // Node.Zone, by that zone and the ID; no witnesses
	olderNodes    btree.Map[NodeID, bool]    // those before CommandVersion
	removed       btree.Map[NodeID, removal] // node IDs that may never come back
	joinTokens    btree.Map[TokenID, *JoinToken]
	rotations     btree.Map[Keyset, *Rotation]
}

func (nodeTables) commands() []commandDef {
	return slices.Concat(failoverHoldCommands(), shutdownCommands(), []commandDef{
		op(KindInitCluster, "InitCluster", nodeState.initCluster).
			guards(ungated, keepsCopies, ignoresLock),
		op(KindPutAuthority, "PutAuthority", nodeState.replaceAuthority).
			guards(ungated, keepsCopies, noServer),
		op(KindPutJoinToken, "PutJoinToken", nodeState.addJoinToken).
			guards(ungated, keepsCopies, noServer),
		op(KindDeleteJoinToken, "DeleteJoinToken", nodeState.deleteJoinToken).
			guards(ungated, keepsCopies, noServer),
		op(KindEnrolNode, "EnrolNode", nodeState.enrolNode).
			guards(ungated, keepsCopies, ignoresLock),
		op(KindUpdateNode, "UpdateNode", nodeState.updateNode).
			guards(ungated, keepsCopies, ignoresLock),
		op(KindControlRoll, "ControlRoll", nodeState.controlRoll).
			guards(RollCommands, keepsCopies, noServer),
		op(KindAdvanceRoll, "AdvanceRoll", nodeState.advanceRoll).
			guards(RollCommands, keepsCopies, ignoresLock),
		op(KindOfferDevices, "OfferDevices", nodeState.offerDevices).
			guards(DedicatedHardwareCommands, keepsCopies, noServer),
		op(KindWithdrawDevices, "WithdrawDevices", nodeState.withdrawDevices).
			guards(DedicatedHardwareCommands, keepsCopies, noServer),
		op(KindReleaseDevices, "ReleaseDevices", nodeState.releaseDevices).
			guards(CommandSet19, keepsCopies, noServer),
		op(KindControlRebalancing, "ControlRebalancing", nodeState.controlRebalancing).
			guards(RebalanceCommands, keepsCopies, noServer),
		op(KindRebalance, "Rebalance", transactional(nodeState.rebalance)).
			guards(RebalanceCommands, outdatesReplica, ignoresLock),
		op(KindSetNodeService, "SetNodeService", nodeState.setNodeService).
			guards(ungated, keepsCopies, noServer),
		op(KindRemoveNode, "RemoveNode", nodeState.removeNode).
			guards(ungated, discardsCopy((*RemoveNode).risks).except("Apply refuses to lose a current copy unless it is forced"), noServer),
		op(KindBeginTerm, "BeginTerm", nodeState.beginTerm).
			guards(LeaseCommands, keepsCopies, noServer),
		op(KindLoseNode, "LoseNode", nodeState.loseNode).
			guards(LeaseCommands, keepsCopies, noServer),
		op(KindReturnNode, "ReturnNode", nodeState.returnNode).
			guards(LeaseCommands, keepsCopies, noServer),
		op(KindFailOverFrozen, "FailOverFrozen", nodeState.failOverFrozen).
			guards(FreezeCommands, keepsCopies, ignoresLock),
		op(KindKeepInstances, "KeepInstances", nodeState.keepInstances).
			guards(FreezeCommands, keepsCopies, ignoresLock),
		op(KindPutSettings, "PutSettings", nodeState.saveSettings).
			guards(LeaseCommands, keepsCopies, noServer),
		op(KindProtectInstances, "GuardInstances", nodeState.protectInstances).
			guards(LeaseCommands, keepsCopies, ignoresLock),
		op(KindRestoreCluster, "RestoreCluster", nodeState.restoreCluster).
			guards(RecoveryCommands, skipsCopyCheck("the new cluster has none of the hosts"), ignoresLock),
		op(KindConfirmRestore, "ConfirmRestore", nodeState.confirmRestore).
			guards(RecoveryCommands, keepsCopies, noServer),
		op(KindRecoverCluster, "RecoverCluster", nodeState.recoverCluster).
			guards(RecoveryCommands, skipsCopyCheck("it abandons the hosts that do not answer"), noServer),
		op(KindBeginRotation, "BeginRotation", nodeState.beginRotation).
			guards(KeyRotationCommands, keepsCopies, noServer),
		op(KindConfirmKeys, "ConfirmKeys", nodeState.confirmKeys).
			guards(KeyRotationCommands, keepsCopies, noServer),
		op(KindAdvanceRotation, "AdvanceRotation", nodeState.advanceRotation).
			guards(KeyRotationCommands, keepsCopies, noServer),
		op(KindRelocateNode, "RelocateNode", nodeState.relocateNode).
			guards(RelocateCommands, keepsCopies, noServer),
	})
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
		derived("hosts by zone", func(t *tables) *btree.Map[string, string] { return &t.hostsByZone }),
		derived("nodes with an older command set", func(t *tables) *btree.Map[NodeID, bool] { return &t.olderNodes }),
		derived("nodes by name", func(t *tables) *btree.Map[string, NodeID] { return &t.nodeByName }),
		derived("nodes by address", func(t *tables) *btree.Map[string, NodeID] { return &t.nodeByAddress }),
	}
}
