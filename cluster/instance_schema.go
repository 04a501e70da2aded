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
	protected  btree.Map[string, InstanceID] // node, instance; see View.ProtectedOn
	migrations btree.Map[string, *Migration] // number; bounded
	firmware   btree.Map[InstanceID, *firmwareRecord]

	hardwareClaims btree.Map[string, *HardwareClaim] // node, instance, epoch
}

func (instanceTables) commands() []commandDef {
	return []commandDef{
		op(KindCreateInstances, "CreateInstances", instanceState.createInstances),
		op(KindPlaceInstance, "PlaceInstance", instanceState.placeInstance),
		op(KindWithdrawInstances, "WithdrawInstances", instanceState.withdrawInstances),
		op(KindDescribeGuest, "DescribeGuest", instanceState.describeGuest),
		op(KindPinMachineTypes, "PinMachineTypes", instanceState.pinMachineTypes),
		op(KindDeclineSuspend, "DeclineSuspend", instanceState.declineSuspend),
		op(KindBeginLiveResize, "BeginLiveResize", instanceState.beginLiveResize),
		op(KindDeclineLiveResize, "DeclineLiveResize", instanceState.declineLiveResize),
		op(KindChangeDeviceModels, "ChangeDeviceModels", instanceState.changeDeviceModels),
		op(KindChangeMedium, "ChangeMedium", instanceState.changeMedium),
		op(KindDeclineMedium, "DeclineMedium", instanceState.declineMedium),
		op(KindUpdateInstance, "UpdateInstance", instanceState.updateInstance),
		op(KindSetPower, "SetPower", instanceState.setPower),
		op(KindDeleteInstance, "DeleteInstance", instanceState.deleteInstance),
		op(KindReportInstances, "ReportInstances", instanceState.reportInstances),
		op(KindForgetInstance, "ForgetInstance", instanceState.forgetInstance),
		op(KindRebuildInstance, "RebuildInstance", instanceState.rebuildInstance),
		op(KindRescueInstance, "RescueInstance", instanceState.rescueInstance),
		op(KindBeginMove, "BeginMove", instanceState.beginMove),
		op(KindPlaceMove, "PlaceMove", instanceState.placeMove),
		op(KindEndMove, "EndMove", instanceState.endMove),
		op(KindSignalMove, "SignalMove", instanceState.signalMove),
		op(KindBeginCapture, "BeginCapture", instanceState.beginCapture),
		op(KindAdvanceOperation, "AdvanceOperation", instanceState.advanceOperation),
		op(KindUnshelveInstance, "UnshelveInstance", instanceState.unshelveInstance),
		op(KindRestoreInstance, "RestoreInstance", instanceState.restoreInstance),
		op(KindResetInstance, "ResetInstance", instanceState.resetInstance),
		op(KindAttachPort, "AttachPort", instanceState.attachPort),
		op(KindDetachPort, "DetachPort", instanceState.detachPort),
		op(KindStopAwaiting, "StopAwaiting", instanceState.stopAwaiting),
		op(KindSetGuestPassword, "SetGuestPassword", instanceState.setGuestPassword),
		op(KindSaveFirmwareState, "SaveFirmwareState", instanceState.saveFirmwareState),
		op(KindRecordAction, "RecordAction", instanceState.recordAction),
		op(KindPlaceReplica, "PlaceReplica", instanceState.placeReplica),
		op(KindReportReplica, "ReportReplica", instanceState.reportReplica),
		op(KindRetireReplica, "RetireReplica", nodeState.retireReplica),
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
		derived("instances with a failed build", func(t *tables) *btree.Map[string, InstanceID] { return &t.refused }),
		derived("protected instances", func(t *tables) *btree.Map[string, InstanceID] { return &t.protected }),
	}
}
