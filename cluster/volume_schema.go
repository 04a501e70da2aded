package cluster

import "github.com/tidwall/btree"

// The kinds of the commands for volumes, snapshots and volume types.
const (
	kindCreateVolume         Kind = 100
	kindUpdateVolume         Kind = 101
	kindDeleteVolume         Kind = 102
	kindExtendVolume         Kind = 103
	kindAttachVolume         Kind = 104
	kindDetachVolume         Kind = 105
	kindUpdateAttachment     Kind = 106
	kindImportVolume         Kind = 124
	kindUploadVolume         Kind = 107
	kindCreateVolumeSnapshot Kind = 108
	kindUpdateVolumeSnapshot Kind = 109
	kindDeleteVolumeSnapshot Kind = 110
	kindReportVolumes        Kind = 111
	kindCaptureVolumes       Kind = 112
	kindReassignVolumes      Kind = 113
	kindPutVolumeType        Kind = 114
	kindDeleteVolumeType     Kind = 115
	kindMoveVolume           Kind = 116
	kindReimageVolume        Kind = 117
	kindOfferVolume          Kind = 118
	kindWithdrawVolume       Kind = 119
	kindAcceptVolume         Kind = 120
	kindCopyVolume           Kind = 123
)

// volumeTables holds volumes, snapshots and volume types.
type volumeTables struct {
	volumes       btree.Map[VolumeID, *Volume]
	volumesIn     btree.Map[string, VolumeID]      // project, newest first, ID; and the same under "" for all projects
	volumesOn     btree.Map[string, VolumeID]      // node, ID; those that no node has under ""
	volumesTo     btree.Map[string, VolumeID]      // node, ID: those whose file is being brought there
	copiesOn      btree.Map[string, VolumeID]      // node, ID: those whose copy is there, or is being made
	orphanedFiles btree.Map[string, *OrphanedFile] // node, volume, place
	volumesOf     btree.Map[string, VolumeID]      // instance, number of the attachment
	moving        btree.Map[string, VolumeID]      // instance, volume: of attachments that are not settled
	asking        btree.Map[string, VolumeID]      // instance, volume: of those that ask for a copy
	multiattach   btree.Map[string, VolumeID]      // ID

	formerLossMarks btree.Map[string, VolumeID] // ID; see convertLossMarks
	unchecked       btree.Map[string, VolumeID] // ID; see UncheckedFile
	snapshots       btree.Map[SnapshotID, *VolumeSnapshot]
	snapshotsIn     btree.Map[string, SnapshotID] // as volumesIn
	snapshotsOn     btree.Map[string, SnapshotID] // node, ID
	snapshotsTo     btree.Map[string, SnapshotID] // node, ID: those that are being moved there
	snapshotsOf     btree.Map[string, SnapshotID] // volume, ID
	volumeTypes     btree.Map[string, *VolumeType]
	typeByName      btree.Map[string, string]   // to the ID
	transfers       btree.Map[string, VolumeID] // ID of the transfer

	attachments     btree.Map[string, attachmentRef] // ID, volume
	attachmentsIn   btree.Map[string, attachmentRef] // as volumesIn, and then the volume
	volumesNamed    btree.Map[string, VolumeID]      // project or "", name, newest first
	faultyVolumes   btree.Map[string, VolumeID]      // project, ID
	faultySnapshots btree.Map[string, SnapshotID]    // project, ID
}

func (volumeTables) commands() []commandDef {
	return []commandDef{
		op(kindCreateVolume, "CreateVolume", volumeState.createVolume).
			guards(ungated, outdatesReplica, ignoresLock),
		op(kindUpdateVolume, "UpdateVolume", volumeState.updateVolume).
			guards(ungated, outdatesReplicaIf((*UpdateVolume).setsStatus), lockGuard{locked: retypedServers}),
		op(kindDeleteVolume, "DeleteVolume", volumeState.deleteVolume).
			guards(ungated, keepsCopies, noServer),
		op(kindExtendVolume, "ExtendVolume", volumeState.extendVolume).
			guards(ungated, outdatesReplica, ignoresLock),
		op(kindAttachVolume, "AttachVolume", volumeState.attachVolume).
			guards(ungated, outdatesReplicaIf((*AttachVolume).isLocal), obeysLock),
		op(kindDetachVolume, "DetachVolume", volumeState.detachVolume).
			guards(ungated, outdatesReplicaIf((*DetachVolume).isLocal), obeysLock),
		op(kindUpdateAttachment, "UpdateAttachment", volumeState.updateAttachment).
			guards(ungated, keepsCopies, ignoresLock),
		op(kindImportVolume, "ImportVolume", volumeState.importVolume).
			guards(commandSet15, keepsCopies, noServer),
		op(kindUploadVolume, "UploadVolume", volumeState.uploadVolume).
			guards(ungated, outdatesReplica, ignoresLock),
		op(kindCreateVolumeSnapshot, "CreateVolumeSnapshot", volumeState.createSnapshot).
			guards(ungated, outdatesReplica, ignoresLock),
		op(kindUpdateVolumeSnapshot, "UpdateVolumeSnapshot", volumeState.updateSnapshot).
			guards(ungated, outdatesReplicaIf((*UpdateVolumeSnapshot).setsStatus), ignoresLock),
		op(kindDeleteVolumeSnapshot, "DeleteVolumeSnapshot", volumeState.deleteSnapshot).
			guards(ungated, keepsCopies, noServer),
		op(kindReportVolumes, "ReportVolumes", volumeState.reportVolumes).
			guards(ungated, reportedByHost, ignoresLock),
		op(kindCaptureVolumes, "CaptureVolumes", volumeState.captureVolumes).
			guards(ungated, outdatesReplica, ignoresLock),
		op(kindCreateTemplate, "CreateTemplate", transactional(volumeState.createTemplate)).
			guards(commandSet16, outdatesReplica, ignoresLock),
		op(kindStoreSnapshot, "StoreSnapshot", volumeState.storeSnapshot).
			guards(commandSet17, keepsCopies, noServer),
		op(kindReassignVolumes, "TendVolumes", volumeState.reassignVolumes).
			guards(ungated, keepsCopies, noServer),
		op(kindPutVolumeType, "PutVolumeType", volumeState.saveVolumeType).
			guards(ungated, keepsCopies, noServer),
		op(kindDeleteVolumeType, "DeleteVolumeType", volumeState.deleteVolumeType).
			guards(ungated, keepsCopies, noServer),
		op(kindMoveVolume, "MoveVolume", volumeState.moveVolume).
			guards(ungated, keepsCopies, noServer),
		op(kindReimageVolume, "ReimageVolume", volumeState.reimageVolume).
			guards(ungated, keepsCopies, obeysLock),
		op(kindOfferVolume, "OfferVolume", volumeState.offerVolume).
			guards(ungated, keepsCopies, noServer),
		op(kindWithdrawVolume, "WithdrawVolume", volumeState.withdrawVolume).
			guards(ungated, keepsCopies, noServer),
		op(kindAcceptVolume, "AcceptVolume", volumeState.acceptVolume).
			guards(ungated, keepsCopies, noServer),
		op(kindCopyVolume, "CopyVolume", volumeState.copyVolume).
			guards(ungated, keepsCopies, noServer),
		op(kindMoveSnapshot, "MoveSnapshot", volumeState.moveSnapshot).
			guards(ungated, keepsCopies, noServer),
		op(kindRevertVolume, "RevertVolume", volumeState.revertVolume).
			guards(ungated, keepsCopies, noServer),
		op(kindRetypeVolume, "RetypeVolume", volumeState.retypeVolume).
			guards(ungated, keepsCopies, obeysLock),
		op(kindRecordSharedDir, "RecordSharedDir", volumeState.recordSharedDir).
			guards(ungated, keepsCopies, noServer),
	}
}

func (volumeTables) tables() []tableDef {
	return []tableDef{
		stored(35, func(t *tables) *btree.Map[VolumeID, *Volume] { return &t.volumes }, volumeState.putVolume),
		stored(36, func(t *tables) *btree.Map[SnapshotID, *VolumeSnapshot] { return &t.snapshots }, volumeState.putSnapshot),
		stored(37, func(t *tables) *btree.Map[string, *VolumeType] { return &t.volumeTypes }, volumeState.putVolumeType),
		stored(38, func(t *tables) *btree.Map[string, *OrphanedFile] { return &t.orphanedFiles }, volumeState.putOrphanedFile),
		derived("volumes of projects", func(t *tables) *btree.Map[string, VolumeID] { return &t.volumesIn }),
		derived("volumes on nodes", func(t *tables) *btree.Map[string, VolumeID] { return &t.volumesOn }),
		derived("volumes moving to nodes", func(t *tables) *btree.Map[string, VolumeID] { return &t.volumesTo }),
		derived("copies of volumes on nodes", func(t *tables) *btree.Map[string, VolumeID] { return &t.copiesOn }),
		derived("volumes of instances", func(t *tables) *btree.Map[string, VolumeID] { return &t.volumesOf }),
		derived("unsettled attachments", func(t *tables) *btree.Map[string, VolumeID] { return &t.moving }),
		derived("replicated volumes of instances", func(t *tables) *btree.Map[string, VolumeID] { return &t.asking }),
		derived("volumes with a former mark of loss", func(t *tables) *btree.Map[string, VolumeID] { return &t.formerLossMarks }),
		derived("volumes with an unchecked file", func(t *tables) *btree.Map[string, VolumeID] { return &t.unchecked }),
		derived("multiattach volumes", func(t *tables) *btree.Map[string, VolumeID] { return &t.multiattach }),
		derived("snapshots of projects", func(t *tables) *btree.Map[string, SnapshotID] { return &t.snapshotsIn }),
		derived("snapshots on nodes", func(t *tables) *btree.Map[string, SnapshotID] { return &t.snapshotsOn }),
		derived("snapshots moving to nodes", func(t *tables) *btree.Map[string, SnapshotID] { return &t.snapshotsTo }),
		derived("snapshots of volumes", func(t *tables) *btree.Map[string, SnapshotID] { return &t.snapshotsOf }),
		derived("volume types by name", func(t *tables) *btree.Map[string, string] { return &t.typeByName }),
		derived("volumes by transfer", func(t *tables) *btree.Map[string, VolumeID] { return &t.transfers }),
		derived("attachments of projects", func(t *tables) *btree.Map[string, attachmentRef] { return &t.attachmentsIn }),
		derived("attachments by ID", func(t *tables) *btree.Map[string, attachmentRef] { return &t.attachments }),
		derived("volumes by name", func(t *tables) *btree.Map[string, VolumeID] { return &t.volumesNamed }),
		derived("volumes with a fault", func(t *tables) *btree.Map[string, VolumeID] { return &t.faultyVolumes }),
		derived("snapshots with a fault", func(t *tables) *btree.Map[string, SnapshotID] { return &t.faultySnapshots }),
	}
}
