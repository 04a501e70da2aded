package cluster

import "github.com/tidwall/btree"

// instanceTables holds instances, their operations and their history.
type instanceTables struct {
	instances  largeTable[InstanceID, Instance]
	byNode     index[Instance]               // by node and ID; unplaced ones under ""
	deleted    btree.Map[string, *Instance]  // instances that are gone, by time of deletion and ID; bounded
	deletedID  btree.Map[InstanceID, string] // key in deleted
	deletedOf  btree.Map[string, InstanceID] // project, key in deleted
	deletedBy  ranking
	tombstones btree.Map[string, *Tombstone] // node, instance
	actions    index[Action]                 // by instance and number
	allocated  btree.Map[NodeID, Resources]  // instances and tombstones of each node
	operations btree.Map[string, InstanceID] // those with an operation under way
	refused    btree.Map[string, InstanceID] // those that their node could not build, until the next one begins
	successors btree.Map[string, InstanceID] // by each of their predecessors
	protected  btree.Map[string, InstanceID] // node, instance; see View.ProtectedOn
	migrations btree.Map[string, *Migration] // number; bounded
	firmware   btree.Map[InstanceID, *firmwareRecord]

	hardwareClaims btree.Map[string, *HardwareClaim] // node, instance, epoch
}

// tidy: a table with one entry for each command.
func (instanceTables) commands() []commandDef {
	return []commandDef{
		op("CreateInstances", instanceState.createInstances).
			guards(ungated, keepsCopies, ignoresLock),
		op("PlaceInstance", instanceState.placeInstance).
			guards(ungated, keepsCopies, ignoresLock),
		op("WithdrawInstances", instanceState.withdrawInstances).
			guards(ungated, keepsCopies, ignoresLock),
		op("DescribeGuest", instanceState.describeGuest).
			guards(ungated, keepsCopies, ignoresLock),
		op("RecordSlots", instanceState.recordSlots).
			guards(commandSet16, keepsCopies, ignoresLock),
		op("PinMachineTypes", instanceState.pinMachineTypes).
			guards(ungated, keepsCopies, ignoresLock),
		op("DeclineSuspend", instanceState.declineSuspend).
			guards(ungated, keepsCopies, ignoresLock),
		op("BeginLiveResize", instanceState.beginLiveResize).
			guards(commandSet15, outdatesReplicaIf((*BeginLiveResize).growsDisk), obeysLock),
		op("DeclineLiveResize", instanceState.declineLiveResize).
			guards(commandSet15, keepsCopies, ignoresLock),
		op("ChangeDeviceModels", instanceState.changeDeviceModels).
			guards(commandSet15, keepsCopies, obeysLock),
		op("ChangeNIC", instanceState.changeNIC).
			guards(commandSet16, keepsCopies, obeysLock),
		op("TransferInstance", transactional(instanceState.transferInstance)).
			guards(commandSet16, keepsCopies, obeysLock),
		op("RecordLocalStop", instanceState.recordLocalStop).
			guards(commandSet16, reportedByHost, ignoresLock),
		op("ChangeMedium", instanceState.changeMedium).
			guards(commandSet15, keepsCopies, obeysLock),
		op("DeclineMedium", instanceState.declineMedium).
			guards(commandSet15, keepsCopies, ignoresLock),
		op("UpdateInstance", instanceState.updateInstance).
			guards(ungated, keepsCopies, obeysLockIf((*UpdateInstance).setsMetadata)),
		op("SetPower", instanceState.setPower).
			guards(ungated, outdatesReplicaIf((*SetPower).endsMirror), obeysLock),
		op("DeleteInstance", instanceState.deleteInstance).
			guards(ungated, discardsCopy((*DeleteInstance).risks).except("both copies of its own disks are to be deleted"), needsUnlock),
		op("ReportInstances", instanceState.reportInstances).
			guards(ungated, reportedByHost, ignoresLock),
		op("ForgetInstance", instanceState.forgetInstance).
			guards(ungated, keepsCopies, ignoresLock),
		op("RebuildInstance", instanceState.rebuildInstance).
			guards(ungated, outdatesReplica, needsUnlock),
		op("RescueInstance", instanceState.rescueInstance).
			guards(ungated, keepsCopies, obeysLock),
		op("BeginMove", instanceState.beginMove).
			guards(ungated, outdatesReplicaIf((*BeginMove).needsSource), obeysLock),
		op("PlaceMove", instanceState.placeMove).
			guards(ungated, skipsCopyCheck("BeginMove was checked, or the host is dead"), ignoresLock),
		op("EndMove", transactional(instanceState.endMove)).
			guards(ungated, discardsCopy((*EndMove).risks), obeysLock),
		op("SignalMove", instanceState.signalMove).
			guards(ungated, keepsCopies, obeysLock),
		op("BeginCapture", instanceState.beginCapture).
			guards(ungated, outdatesReplica, obeysLockIf((*BeginCapture).shelves)),
		op("AdvanceOperation", instanceState.advanceOperation).
			guards(ungated, reportedByHost, ignoresLock),
		op("UnshelveInstance", instanceState.unshelveInstance).
			guards(ungated, discardsCopy((*UnshelveInstance).risks), obeysLock),
		op("RestoreInstance", instanceState.restoreInstance).
			guards(ungated, keepsCopies, obeysLock),
		op("ResetInstance", instanceState.resetInstance).
			guards(ungated, keepsCopies, obeysLock),
		op("AttachPort", instanceState.attachPort).
			guards(ungated, keepsCopies, obeysLock),
		op("DetachPort", instanceState.detachPort).
			guards(ungated, keepsCopies, obeysLock),
		op("StopAwaiting", instanceState.stopAwaiting).
			guards(ungated, keepsCopies, noServer),
		op("SetGuestPassword", instanceState.setGuestPassword).
			guards(commandSet12, keepsCopies, ignoresLock),
		op("EnrollCertificates", instanceState.enrollCertificates).
			guards(commandSet16, keepsCopies, obeysLock),
		op("SaveFirmwareState", instanceState.saveFirmwareState).
			guards(ungated, keepsCopies, ignoresLock),
		op("RecordAction", instanceState.recordAction).
			guards(ungated, keepsCopies, ignoresLock),
		op("PlaceReplica", instanceState.placeReplica).
			guards(ungated, keepsCopies, ignoresLock),
		op("ReportReplicaBuild", instanceState.reportReplicaBuild).
			guards(commandSet16, keepsCopies, ignoresLock),
		op("ReportReplica", instanceState.reportReplica).
			guards(ungated, reportedByHost, ignoresLock),
		op("PlaceThird", instanceState.placeThird).
			guards(commandSet16, outdatesReplica, ignoresLock),
		op("ReportThird", instanceState.reportThird).
			guards(commandSet16, keepsCopies, ignoresLock),
		op("PromoteThird", instanceState.applyPromoteThird).
			guards(commandSet16, skipsCopyCheck("the instance keeps a current replica"), ignoresLock),
		op("RetireReplica", nodeState.retireReplica).
			guards(ungated, outdatesReplica, ignoresLock),
		op("ReportDiskDamage", instanceState.reportDiskDamage).
			guards(commandSet16, skipsCopyCheck("a replica that it outdates becomes a kept copy"), ignoresLock),
		op("FailOverInstance", transactional(instanceState.failOverInstance)).
			guards(commandSet16, skipsCopyCheck("the disks that it leaves become a kept copy"), ignoresLock),
		op("ReportGuestKilled", instanceState.reportGuestKilled).
			guards(commandSet16, keepsCopies, ignoresLock),
		op("RequestScrub", instanceState.requestScrub).
			guards(commandSet16, keepsCopies, ignoresLock),
		op("ReportScrub", instanceState.reportScrub).
			guards(commandSet16, skipsCopyCheck("the server's host sends it, and has just read its disks"), ignoresLock),
		op("DiscardCopy", instanceState.discardCopy).
			guards(commandSet16, skipsCopyCheck("an operator names the copy, or the server's host sends it"), ignoresLock),
		op("RecoverInstance", instanceState.recoverInstance).
			guards(commandSet16, skipsCopyCheck("the copies that are not chosen are kept"), ignoresLock),
		op("FinishRecovery", instanceState.finishRecovery).
			guards(commandSet16, keepsCopies, ignoresLock),
	}
}

func (instanceTables) tables() []tableDef {
	return []tableDef{
		storedLarge(19, func(t *tables) *largeTable[InstanceID, Instance] { return &t.instances }, instanceState.putInstance),
		stored(20, func(t *tables) *btree.Map[string, *Instance] { return &t.deleted }, instanceState.putDeleted),
		stored(21, func(t *tables) *btree.Map[string, *Tombstone] { return &t.tombstones }, instanceState.putTombstone),
		storedIndex(22, func(t *tables) *index[Action] { return &t.actions }, actionOrder(), instanceState.putAction),
		stored(24, func(t *tables) *btree.Map[string, *Migration] { return &t.migrations }, instanceState.putMigration),
		stored(93, func(t *tables) *btree.Map[InstanceID, *firmwareRecord] { return &t.firmware }, instanceState.putFirmware),
		stored(190, func(t *tables) *btree.Map[string, *HardwareClaim] { return &t.hardwareClaims }, instanceState.putHardwareClaim),
		ordered("instances of nodes", func(t *tables) *index[Instance] { return &t.byNode }, nodeOrder()),
		derived("deleted instances by ID", func(t *tables) *btree.Map[InstanceID, string] { return &t.deletedID }),
		derived("deleted instances of projects", func(t *tables) *btree.Map[string, InstanceID] { return &t.deletedOf }),
		ranked("owners of deleted instances", func(t *tables) *ranking { return &t.deletedBy }),
		derived("allocations", func(t *tables) *btree.Map[NodeID, Resources] { return &t.allocated }),
		derived("operations", func(t *tables) *btree.Map[string, InstanceID] { return &t.operations }),
		derived("instances by predecessor", func(t *tables) *btree.Map[string, InstanceID] { return &t.successors }),
		derived("instances with a failed build", func(t *tables) *btree.Map[string, InstanceID] { return &t.refused }),
		derived("protected instances", func(t *tables) *btree.Map[string, InstanceID] { return &t.protected }),
	}
}
