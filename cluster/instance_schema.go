package cluster

import "github.com/tidwall/btree"

// The kinds of the commands for instances, their operations and their history.
const (
	KindCreateInstances  Kind = 35
	KindPlaceInstance    Kind = 36
	KindUpdateInstance   Kind = 37
	KindSetPower         Kind = 38
	KindDeleteInstance   Kind = 39
	KindReportInstances  Kind = 40
	KindForgetInstance   Kind = 41
	KindRebuildInstance  Kind = 50
	KindRescueInstance   Kind = 51
	KindBeginMove        Kind = 52
	KindPlaceMove        Kind = 53
	KindEndMove          Kind = 54
	KindSignalMove       Kind = 55
	KindBeginCapture     Kind = 56
	KindAdvanceOperation Kind = 57
	KindUnshelveInstance Kind = 58
	KindRestoreInstance  Kind = 59
	KindResetInstance    Kind = 60
	KindAttachPort       Kind = 61
	KindDetachPort       Kind = 62
	KindStopAwaiting     Kind = 63
	KindSetGuestPassword Kind = 64
	KindRecordAction     Kind = 132
	KindPlaceReplica     Kind = 170
	KindReportReplica    Kind = 171
	KindReportDiskDamage Kind = 172
	KindDiscardCopy      Kind = 173
	KindRecoverInstance  Kind = 174
	KindFinishRecovery   Kind = 175
	KindRetireReplica    Kind = 210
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
		op(KindPlaceInstance, "PlaceInstance", instanceState.placeInstance).
			guards(ungated, keepsCopies, ignoresLock),
		op(KindWithdrawInstances, "WithdrawInstances", instanceState.withdrawInstances).
			guards(UnclaimedBuildCommands, keepsCopies, ignoresLock),
		op(KindDescribeGuest, "DescribeGuest", instanceState.describeGuest).
			guards(GuestCPUCommands, keepsCopies, ignoresLock),
		op(KindRecordSlots, "RecordSlots", instanceState.recordSlots).
			guards(GuestIdentityCommands, keepsCopies, ignoresLock),
		op(KindPinMachineTypes, "PinMachineTypes", instanceState.pinMachineTypes).
			guards(GuestCPUCommands, keepsCopies, ignoresLock),
		op(KindDeclineSuspend, "DeclineSuspend", instanceState.declineSuspend).
			guards(GuestCPUCommands, keepsCopies, ignoresLock),
		op(KindBeginLiveResize, "BeginLiveResize", instanceState.beginLiveResize).
			guards(LiveResizeCommands, outdatesReplicaIf((*BeginLiveResize).growsDisk), obeysLock),
		op(KindDeclineLiveResize, "DeclineLiveResize", instanceState.declineLiveResize).
			guards(LiveResizeCommands, keepsCopies, ignoresLock),
		op(KindChangeDeviceModels, "ChangeDeviceModels", instanceState.changeDeviceModels).
			guards(VolumeImportCommands, keepsCopies, obeysLock),
		op(KindChangeNIC, "ChangeNIC", instanceState.changeNIC).
			guards(HardwareSettingCommands, keepsCopies, obeysLock),
		op(KindTransferInstance, "TransferInstance", transactional(instanceState.transferInstance)).
			guards(ProjectMoveCommands, keepsCopies, obeysLock),
		op(KindRecordLocalStop, "RecordLocalStop", instanceState.recordLocalStop).
			guards(LocalStopCommands, reportedByHost, ignoresLock),
		op(KindChangeMedium, "ChangeMedium", instanceState.changeMedium).
			guards(MediumCommands, keepsCopies, obeysLock),
		op(KindDeclineMedium, "DeclineMedium", instanceState.declineMedium).
			guards(MediumCommands, keepsCopies, ignoresLock),
		op(KindUpdateInstance, "UpdateInstance", instanceState.updateInstance).
			guards(ungated, keepsCopies, obeysLockIf((*UpdateInstance).setsMetadata)),
		op(KindSetPower, "SetPower", instanceState.setPower).
			guards(ungated, outdatesReplicaIf((*SetPower).endsMirror), obeysLock),
		op(KindDeleteInstance, "DeleteInstance", instanceState.deleteInstance).
			guards(ungated, discardsCopy((*DeleteInstance).risks).except("both copies of its own disks are to be deleted"), needsUnlock),
		op(KindReportInstances, "ReportInstances", instanceState.reportInstances).
			guards(ungated, reportedByHost, ignoresLock),
		op(KindForgetInstance, "ForgetInstance", instanceState.forgetInstance).
			guards(ungated, keepsCopies, ignoresLock),
		op(KindRebuildInstance, "RebuildInstance", instanceState.rebuildInstance).
			guards(ungated, outdatesReplica, needsUnlock),
		op(KindRescueInstance, "RescueInstance", instanceState.rescueInstance).
			guards(ungated, keepsCopies, obeysLock),
		op(KindBeginMove, "BeginMove", instanceState.beginMove).
			guards(ungated, outdatesReplicaIf((*BeginMove).needsSource), obeysLock),
		op(KindPlaceMove, "PlaceMove", instanceState.placeMove).
			guards(ungated, skipsCopyCheck("BeginMove was checked, or the host is dead"), ignoresLock),
		op(KindEndMove, "EndMove", transactional(instanceState.endMove)).
			guards(ungated, discardsCopy((*EndMove).risks), obeysLock),
		op(KindSignalMove, "SignalMove", instanceState.signalMove).
			guards(ungated, keepsCopies, obeysLock),
		op(KindBeginCapture, "BeginCapture", instanceState.beginCapture).
			guards(ungated, outdatesReplica, obeysLockIf((*BeginCapture).shelves)),
		op(KindAdvanceOperation, "AdvanceOperation", instanceState.advanceOperation).
			guards(ungated, reportedByHost, ignoresLock),
		op(KindUnshelveInstance, "UnshelveInstance", instanceState.unshelveInstance).
			guards(ungated, discardsCopy((*UnshelveInstance).risks), obeysLock),
		op(KindRestoreInstance, "RestoreInstance", instanceState.restoreInstance).
			guards(ungated, keepsCopies, obeysLock),
		op(KindResetInstance, "ResetInstance", instanceState.resetInstance).
			guards(ungated, keepsCopies, obeysLock),
		op(KindAttachPort, "AttachPort", instanceState.attachPort).
			guards(ungated, keepsCopies, obeysLock),
		op(KindDetachPort, "DetachPort", instanceState.detachPort).
			guards(ungated, keepsCopies, obeysLock),
		op(KindStopAwaiting, "StopAwaiting", instanceState.stopAwaiting).
			guards(LeaseCommands, keepsCopies, noServer),
		op(KindSetGuestPassword, "SetGuestPassword", instanceState.setGuestPassword).
			guards(NetworkingCommands, keepsCopies, ignoresLock),
		op(KindEnrollCertificates, "EnrollCertificates", instanceState.enrollCertificates).
			guards(InitialStateCommands, keepsCopies, obeysLock),
		op(KindSaveFirmwareState, "SaveFirmwareState", instanceState.saveFirmwareState).
			guards(FirmwareCommands, keepsCopies, ignoresLock),
		op(KindRecordAction, "RecordAction", instanceState.recordAction).
			guards(ungated, keepsCopies, ignoresLock),
		op(KindPlaceReplica, "PlaceReplica", instanceState.placeReplica).
			guards(ReplicaCommands, keepsCopies, ignoresLock),
		op(KindReportReplicaBuild, "ReportReplicaBuild", instanceState.reportReplicaBuild).
			guards(ReplicaBuildCommands, keepsCopies, ignoresLock),
		op(KindReportReplica, "ReportReplica", instanceState.reportReplica).
			guards(ReplicaCommands, reportedByHost, ignoresLock),
		op(KindPlaceThird, "PlaceThird", instanceState.placeThird).
			guards(ThirdCopyCommands, outdatesReplica, ignoresLock),
		op(KindReportThird, "ReportThird", instanceState.reportThird).
			guards(ThirdCopyCommands, keepsCopies, ignoresLock),
		op(KindPromoteThird, "PromoteThird", instanceState.applyPromoteThird).
			guards(ThirdCopyCommands, skipsCopyCheck("the instance keeps a current replica"), ignoresLock),
		op(KindRetireReplica, "RetireReplica", nodeState.retireReplica).
			guards(ReplicaDrainCommands, outdatesReplica, ignoresLock),
		op(KindReportDiskDamage, "ReportDiskDamage", instanceState.reportDiskDamage).
			guards(SurvivingCopyCommands, skipsCopyCheck("a replica that it outdates becomes a kept copy"), ignoresLock),
		op(KindFailOverInstance, "FailOverInstance", transactional(instanceState.failOverInstance)).
			guards(StorageFailoverCommands, skipsCopyCheck("the disks that it leaves become a kept copy"), ignoresLock),
		op(KindReportGuestKilled, "ReportGuestKilled", instanceState.reportGuestKilled).
			guards(StorageFailoverCommands, keepsCopies, ignoresLock),
		op(KindRequestScrub, "RequestScrub", instanceState.requestScrub).
			guards(ScrubCommands, keepsCopies, ignoresLock),
		op(KindReportScrub, "ReportScrub", instanceState.reportScrub).
			guards(ScrubCommands, skipsCopyCheck("the server's host sends it, and has just read its disks"), ignoresLock),
		op(KindDiscardCopy, "DiscardCopy", instanceState.discardCopy).
			guards(SurvivingCopyCommands, skipsCopyCheck("an operator names the copy, or the server's host sends it"), ignoresLock),
		op(KindRecoverInstance, "RecoverInstance", instanceState.recoverInstance).
			guards(SurvivingCopyCommands, skipsCopyCheck("the copies that are not chosen are kept"), ignoresLock),
		op(KindFinishRecovery, "FinishRecovery", instanceState.finishRecovery).
			guards(SurvivingCopyCommands, keepsCopies, ignoresLock),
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
