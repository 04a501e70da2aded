package cluster

import "github.com/tidwall/btree"

// The kinds of the commands for instances, their operations and their history.
const (
	KindCreateInstances  Kind = 35
	kindPlaceInstance    Kind = 36
	kindUpdateInstance   Kind = 37
	kindSetPower         Kind = 38
	kindDeleteInstance   Kind = 39
	kindReportInstances  Kind = 40
	kindForgetInstance   Kind = 41
	kindRebuildInstance  Kind = 50
	kindRescueInstance   Kind = 51
	kindBeginMove        Kind = 52
	kindPlaceMove        Kind = 53
	kindEndMove          Kind = 54
	kindSignalMove       Kind = 55
	kindBeginCapture     Kind = 56
	kindAdvanceOperation Kind = 57
	kindUnshelveInstance Kind = 58
	kindRestoreInstance  Kind = 59
	kindResetInstance    Kind = 60
	kindAttachPort       Kind = 61
	kindDetachPort       Kind = 62
	kindStopAwaiting     Kind = 63
	kindSetGuestPassword Kind = 64
	kindRecordAction     Kind = 132
	kindPlaceReplica     Kind = 170
	kindReportReplica    Kind = 171
	kindReportDiskDamage Kind = 172
	kindDiscardCopy      Kind = 173
	kindRecoverInstance  Kind = 174
	kindFinishRecovery   Kind = 175
	kindRetireReplica    Kind = 210
)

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
		op(KindCreateInstances, "CreateInstances", instanceState.createInstances).
			guards(ungated, keepsCopies, ignoresLock),
		op(kindPlaceInstance, "PlaceInstance", instanceState.placeInstance).
			guards(ungated, keepsCopies, ignoresLock),
		op(kindWithdrawInstances, "WithdrawInstances", instanceState.withdrawInstances).
			guards(ungated, keepsCopies, ignoresLock),
		op(kindDescribeGuest, "DescribeGuest", instanceState.describeGuest).
			guards(ungated, keepsCopies, ignoresLock),
		op(kindRecordSlots, "RecordSlots", instanceState.recordSlots).
			guards(commandSet16, keepsCopies, ignoresLock),
		op(kindPinMachineTypes, "PinMachineTypes", instanceState.pinMachineTypes).
			guards(ungated, keepsCopies, ignoresLock),
		op(kindDeclineSuspend, "DeclineSuspend", instanceState.declineSuspend).
			guards(ungated, keepsCopies, ignoresLock),
		op(kindBeginLiveResize, "BeginLiveResize", instanceState.beginLiveResize).
			guards(commandSet15, outdatesReplicaIf((*BeginLiveResize).growsDisk), obeysLock),
		op(kindDeclineLiveResize, "DeclineLiveResize", instanceState.declineLiveResize).
			guards(commandSet15, keepsCopies, ignoresLock),
		op(kindChangeDeviceModels, "ChangeDeviceModels", instanceState.changeDeviceModels).
			guards(commandSet15, keepsCopies, obeysLock),
		op(kindChangeNIC, "ChangeNIC", instanceState.changeNIC).
			guards(commandSet16, keepsCopies, obeysLock),
		op(kindTransferInstance, "TransferInstance", transactional(instanceState.transferInstance)).
			guards(commandSet16, keepsCopies, obeysLock),
		op(kindRecordLocalStop, "RecordLocalStop", instanceState.recordLocalStop).
			guards(commandSet16, reportedByHost, ignoresLock),
		op(kindChangeMedium, "ChangeMedium", instanceState.changeMedium).
			guards(commandSet15, keepsCopies, obeysLock),
		op(kindDeclineMedium, "DeclineMedium", instanceState.declineMedium).
			guards(commandSet15, keepsCopies, ignoresLock),
		op(kindUpdateInstance, "UpdateInstance", instanceState.updateInstance).
			guards(ungated, keepsCopies, obeysLockIf((*UpdateInstance).setsMetadata)),
		op(kindSetPower, "SetPower", instanceState.setPower).
			guards(ungated, outdatesReplicaIf((*SetPower).endsMirror), obeysLock),
		op(kindDeleteInstance, "DeleteInstance", instanceState.deleteInstance).
			guards(ungated, discardsCopy((*DeleteInstance).risks).except("both copies of its own disks are to be deleted"), needsUnlock),
		op(kindReportInstances, "ReportInstances", instanceState.reportInstances).
			guards(ungated, reportedByHost, ignoresLock),
		op(kindForgetInstance, "ForgetInstance", instanceState.forgetInstance).
			guards(ungated, keepsCopies, ignoresLock),
		op(kindRebuildInstance, "RebuildInstance", instanceState.rebuildInstance).
			guards(ungated, outdatesReplica, needsUnlock),
		op(kindRescueInstance, "RescueInstance", instanceState.rescueInstance).
			guards(ungated, keepsCopies, obeysLock),
		op(kindBeginMove, "BeginMove", instanceState.beginMove).
			guards(ungated, outdatesReplicaIf((*BeginMove).needsSource), obeysLock),
		op(kindPlaceMove, "PlaceMove", instanceState.placeMove).
			guards(ungated, skipsCopyCheck("BeginMove was checked, or the host is dead"), ignoresLock),
		op(kindEndMove, "EndMove", transactional(instanceState.endMove)).
			guards(ungated, discardsCopy((*EndMove).risks), obeysLock),
		op(kindSignalMove, "SignalMove", instanceState.signalMove).
			guards(ungated, keepsCopies, obeysLock),
		op(kindBeginCapture, "BeginCapture", instanceState.beginCapture).
			guards(ungated, outdatesReplica, obeysLockIf((*BeginCapture).shelves)),
		op(kindAdvanceOperation, "AdvanceOperation", instanceState.advanceOperation).
			guards(ungated, reportedByHost, ignoresLock),
		op(kindUnshelveInstance, "UnshelveInstance", instanceState.unshelveInstance).
			guards(ungated, discardsCopy((*UnshelveInstance).risks), obeysLock),
		op(kindRestoreInstance, "RestoreInstance", instanceState.restoreInstance).
			guards(ungated, keepsCopies, obeysLock),
		op(kindResetInstance, "ResetInstance", instanceState.resetInstance).
			guards(ungated, keepsCopies, obeysLock),
		op(kindAttachPort, "AttachPort", instanceState.attachPort).
			guards(ungated, keepsCopies, obeysLock),
		op(kindDetachPort, "DetachPort", instanceState.detachPort).
			guards(ungated, keepsCopies, obeysLock),
		op(kindStopAwaiting, "StopAwaiting", instanceState.stopAwaiting).
			guards(ungated, keepsCopies, noServer),
		op(kindSetGuestPassword, "SetGuestPassword", instanceState.setGuestPassword).
			guards(commandSet12, keepsCopies, ignoresLock),
		op(kindEnrollCertificates, "EnrollCertificates", instanceState.enrollCertificates).
			guards(commandSet16, keepsCopies, obeysLock),
		op(kindSaveFirmwareState, "SaveFirmwareState", instanceState.saveFirmwareState).
			guards(ungated, keepsCopies, ignoresLock),
		op(kindRecordAction, "RecordAction", instanceState.recordAction).
			guards(ungated, keepsCopies, ignoresLock),
		op(kindPlaceReplica, "PlaceReplica", instanceState.placeReplica).
			guards(ungated, keepsCopies, ignoresLock),
		op(kindReportReplicaBuild, "ReportReplicaBuild", instanceState.reportReplicaBuild).
			guards(commandSet16, keepsCopies, ignoresLock),
		op(kindReportReplica, "ReportReplica", instanceState.reportReplica).
			guards(ungated, reportedByHost, ignoresLock),
		op(kindPlaceThird, "PlaceThird", instanceState.placeThird).
			guards(commandSet16, outdatesReplica, ignoresLock),
		op(kindReportThird, "ReportThird", instanceState.reportThird).
			guards(commandSet16, keepsCopies, ignoresLock),
		op(kindPromoteThird, "PromoteThird", instanceState.applyPromoteThird).
			guards(commandSet16, skipsCopyCheck("the instance keeps a current replica"), ignoresLock),
		op(kindRetireReplica, "RetireReplica", nodeState.retireReplica).
			guards(ungated, outdatesReplica, ignoresLock),
		op(kindReportDiskDamage, "ReportDiskDamage", instanceState.reportDiskDamage).
			guards(commandSet16, skipsCopyCheck("a replica that it outdates becomes a kept copy"), ignoresLock),
		op(kindFailOverInstance, "FailOverInstance", transactional(instanceState.failOverInstance)).
			guards(commandSet16, skipsCopyCheck("the disks that it leaves become a kept copy"), ignoresLock),
		op(kindReportGuestKilled, "ReportGuestKilled", instanceState.reportGuestKilled).
			guards(commandSet16, keepsCopies, ignoresLock),
		op(kindRequestScrub, "RequestScrub", instanceState.requestScrub).
			guards(commandSet16, keepsCopies, ignoresLock),
		op(kindReportScrub, "ReportScrub", instanceState.reportScrub).
			guards(commandSet16, skipsCopyCheck("the server's host sends it, and has just read its disks"), ignoresLock),
		op(kindDiscardCopy, "DiscardCopy", instanceState.discardCopy).
			guards(commandSet16, skipsCopyCheck("an operator names the copy, or the server's host sends it"), ignoresLock),
		op(kindRecoverInstance, "RecoverInstance", instanceState.recoverInstance).
			guards(commandSet16, skipsCopyCheck("the copies that are not chosen are kept"), ignoresLock),
		op(kindFinishRecovery, "FinishRecovery", instanceState.finishRecovery).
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
