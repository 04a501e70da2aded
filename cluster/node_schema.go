package cluster

import (
	"slices"

	"github.com/tidwall/btree"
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
		op("InitCluster", nodeState.initCluster).
			guards(ungated, keepsCopies, ignoresLock),
		op("PutAuthority", nodeState.replaceAuthority).
			guards(ungated, keepsCopies, noServer),
		op("PutJoinToken", nodeState.addJoinToken).
			guards(ungated, keepsCopies, noServer),
		op("DeleteJoinToken", nodeState.deleteJoinToken).
			guards(ungated, keepsCopies, noServer),
		op("EnrolNode", nodeState.enrolNode).
			guards(ungated, keepsCopies, ignoresLock),
		op("UpdateNode", nodeState.updateNode).
			guards(ungated, keepsCopies, ignoresLock),
		op("LockFile", nodeState.lockFile).
			guards(CommandSet20, keepsCopies, noServer),
		op("ControlRoll", nodeState.controlRoll).
			guards(commandSet15, keepsCopies, noServer),
		op("AdvanceRoll", nodeState.advanceRoll).
			guards(commandSet15, keepsCopies, ignoresLock),
		op("OfferDevices", nodeState.offerDevices).
			guards(commandSet15, keepsCopies, noServer),
		op("WithdrawDevices", nodeState.withdrawDevices).
			guards(commandSet15, keepsCopies, noServer),
		op("ReleaseDevices", nodeState.releaseDevices).
			guards(commandSet19, keepsCopies, noServer),
		op("ControlRebalancing", nodeState.controlRebalancing).
			guards(commandSet15, keepsCopies, noServer),
		op("Rebalance", transactional(nodeState.rebalance)).
			guards(commandSet15, outdatesReplica, ignoresLock),
		op("SetNodeService", nodeState.setNodeService).
			guards(ungated, keepsCopies, noServer),
		op("RemoveNode", nodeState.removeNode).
			guards(ungated, discardsCopy((*RemoveNode).risks).except("Apply refuses to lose a current copy unless it is forced"), noServer),
		op("BeginTerm", nodeState.beginTerm).
			guards(ungated, keepsCopies, noServer),
		op("LoseNode", nodeState.loseNode).
			guards(ungated, keepsCopies, noServer),
		op("ReturnNode", nodeState.returnNode).
			guards(ungated, keepsCopies, noServer),
		op("FailOverFrozen", nodeState.failOverFrozen).
			guards(commandSet16, keepsCopies, ignoresLock),
		op("KeepInstances", nodeState.keepInstances).
			guards(commandSet16, keepsCopies, ignoresLock),
		op("PutSettings", nodeState.saveSettings).
			guards(ungated, keepsCopies, noServer),
		op("GuardInstances", nodeState.protectInstances).
			guards(ungated, keepsCopies, ignoresLock),
		op("RestoreCluster", nodeState.restoreCluster).
			guards(ungated, skipsCopyCheck("the new cluster has none of the hosts"), ignoresLock),
		op("ConfirmRestore", nodeState.confirmRestore).
			guards(ungated, keepsCopies, noServer),
		op("RecoverCluster", nodeState.recoverCluster).
			guards(ungated, skipsCopyCheck("it abandons the hosts that do not answer"), noServer),
		op("BeginRotation", nodeState.beginRotation).
			guards(ungated, keepsCopies, noServer),
		op("ConfirmKeys", nodeState.confirmKeys).
			guards(ungated, keepsCopies, noServer),
		op("AdvanceRotation", nodeState.advanceRotation).
			guards(ungated, keepsCopies, noServer),
		op("RelocateNode", nodeState.relocateNode).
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
