package cluster

import (
	"slices"

	"github.com/tidwall/btree"
)

// The kinds of the commands for nodes, join tokens, leases, keys and cluster settings.
const (
	kindInitCluster      Kind = 1
	kindPutAuthority     Kind = 2
	kindPutJoinToken     Kind = 3
	kindDeleteJoinToken  Kind = 4
	kindEnrolNode        Kind = 5
	kindUpdateNode       Kind = 6
	kindSetNodeService   Kind = 7
	kindRemoveNode       Kind = 8
	kindBeginTerm        Kind = 160
	kindLoseNode         Kind = 161
	kindReturnNode       Kind = 162
	kindPutSettings      Kind = 163
	kindProtectInstances Kind = 164
	kindRestoreCluster   Kind = 180
	kindConfirmRestore   Kind = 181
	kindRecoverCluster   Kind = 182
	kindBeginRotation    Kind = 190
	kindConfirmKeys      Kind = 191
	kindAdvanceRotation  Kind = 192
	kindRelocateNode     Kind = 193
)

// nodeTables holds nodes, join tokens, leases, keys and cluster settings.
type nodeTables struct {
	authority     *Authority
	settings      *Settings // nil until an operator changes one
	nodes         btree.Map[NodeID, *Node]
	nodeByName    btree.Map[string, NodeID]
	nodeByAddress btree.Map[string, NodeID]
	floorNodes    btree.Map[NodeID, uint32]  // the command sets of those before MinCommandVersion
	hostsByZone   btree.Map[string, string]  // Node.Zone, by that zone and the ID; no witnesses
	olderNodes    btree.Map[NodeID, bool]    // those before CommandVersion
	removed       btree.Map[NodeID, removal] // node IDs that may never come back
	joinTokens    btree.Map[TokenID, *JoinToken]
	rotations     btree.Map[Keyset, *Rotation]
}

func (nodeTables) commands() []commandDef {
	return slices.Concat(failoverHoldCommands(), shutdownCommands(), []commandDef{
		op(kindInitCluster, "InitCluster", nodeState.initCluster).
			guards(ungated, keepsCopies, ignoresLock),
		op(kindPutAuthority, "PutAuthority", nodeState.replaceAuthority).
			guards(ungated, keepsCopies, noServer),
		op(kindPutJoinToken, "PutJoinToken", nodeState.addJoinToken).
			guards(ungated, keepsCopies, noServer),
		op(kindDeleteJoinToken, "DeleteJoinToken", nodeState.deleteJoinToken).
			guards(ungated, keepsCopies, noServer),
		op(kindEnrolNode, "EnrolNode", nodeState.enrolNode).
			guards(ungated, keepsCopies, ignoresLock),
		op(kindUpdateNode, "UpdateNode", nodeState.updateNode).
			guards(ungated, keepsCopies, ignoresLock),
		op(kindLockFile, "LockFile", nodeState.lockFile).
			guards(CommandSet20, keepsCopies, noServer),
		op(kindControlRoll, "ControlRoll", nodeState.controlRoll).
			guards(commandSet15, keepsCopies, noServer),
		op(kindAdvanceRoll, "AdvanceRoll", nodeState.advanceRoll).
			guards(commandSet15, keepsCopies, ignoresLock),
		op(kindOfferDevices, "OfferDevices", nodeState.offerDevices).
			guards(commandSet15, keepsCopies, noServer),
		op(kindWithdrawDevices, "WithdrawDevices", nodeState.withdrawDevices).
			guards(commandSet15, keepsCopies, noServer),
		op(kindReleaseDevices, "ReleaseDevices", nodeState.releaseDevices).
			guards(commandSet19, keepsCopies, noServer),
		op(kindControlRebalancing, "ControlRebalancing", nodeState.controlRebalancing).
			guards(commandSet15, keepsCopies, noServer),
		op(kindRebalance, "Rebalance", transactional(nodeState.rebalance)).
			guards(commandSet15, outdatesReplica, ignoresLock),
		op(kindSetNodeService, "SetNodeService", nodeState.setNodeService).
			guards(ungated, keepsCopies, noServer),
		op(kindRemoveNode, "RemoveNode", nodeState.removeNode).
			guards(ungated, discardsCopy((*RemoveNode).risks).except("Apply refuses to lose a current copy unless it is forced"), noServer),
		op(kindBeginTerm, "BeginTerm", nodeState.beginTerm).
			guards(ungated, keepsCopies, noServer),
		op(kindLoseNode, "LoseNode", nodeState.loseNode).
			guards(ungated, keepsCopies, noServer),
		op(kindReturnNode, "ReturnNode", nodeState.returnNode).
			guards(ungated, keepsCopies, noServer),
		op(kindFailOverFrozen, "FailOverFrozen", nodeState.failOverFrozen).
			guards(commandSet16, keepsCopies, ignoresLock),
		op(kindKeepInstances, "KeepInstances", nodeState.keepInstances).
			guards(commandSet16, keepsCopies, ignoresLock),
		op(kindPutSettings, "PutSettings", nodeState.saveSettings).
			guards(ungated, keepsCopies, noServer),
		op(kindProtectInstances, "GuardInstances", nodeState.protectInstances).
			guards(ungated, keepsCopies, ignoresLock),
		op(kindRestoreCluster, "RestoreCluster", nodeState.restoreCluster).
			guards(ungated, skipsCopyCheck("the new cluster has none of the hosts"), ignoresLock),
		op(kindConfirmRestore, "ConfirmRestore", nodeState.confirmRestore).
			guards(ungated, keepsCopies, noServer),
		op(kindRecoverCluster, "RecoverCluster", nodeState.recoverCluster).
			guards(ungated, skipsCopyCheck("it abandons the hosts that do not answer"), noServer),
		op(kindBeginRotation, "BeginRotation", nodeState.beginRotation).
			guards(ungated, keepsCopies, noServer),
		op(kindConfirmKeys, "ConfirmKeys", nodeState.confirmKeys).
			guards(ungated, keepsCopies, noServer),
		op(kindAdvanceRotation, "AdvanceRotation", nodeState.advanceRotation).
			guards(ungated, keepsCopies, noServer),
		op(kindRelocateNode, "RelocateNode", nodeState.relocateNode).
			guards(ungated, keepsCopies, noServer),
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
		derived("nodes below the floor", func(t *tables) *btree.Map[NodeID, uint32] { return &t.floorNodes }),
		derived("hosts by zone", func(t *tables) *btree.Map[string, string] { return &t.hostsByZone }),
		derived("nodes with an older command set", func(t *tables) *btree.Map[NodeID, bool] { return &t.olderNodes }),
		derived("nodes by name", func(t *tables) *btree.Map[string, NodeID] { return &t.nodeByName }),
		derived("nodes by address", func(t *tables) *btree.Map[string, NodeID] { return &t.nodeByAddress }),
	}
}
