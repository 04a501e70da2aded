package cluster

import "github.com/tidwall/btree"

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
		op("CreateVolume", volumeState.createVolume).
			guards(ungated, outdatesReplica, ignoresLock),
		op("UpdateVolume", volumeState.updateVolume).
			guards(ungated, outdatesReplicaIf((*UpdateVolume).setsStatus), lockGuard{locked: retypedServers}),
		op("DeleteVolume", volumeState.deleteVolume).
			guards(ungated, keepsCopies, noServer),
		op("ExtendVolume", volumeState.extendVolume).
			guards(ungated, outdatesReplica, ignoresLock),
		op("AttachVolume", volumeState.attachVolume).
			guards(ungated, outdatesReplicaIf((*AttachVolume).isLocal), obeysLock),
		op("DetachVolume", volumeState.detachVolume).
			guards(ungated, outdatesReplicaIf((*DetachVolume).isLocal), obeysLock),
		op("UpdateAttachment", volumeState.updateAttachment).
			guards(ungated, keepsCopies, ignoresLock),
		op("ImportVolume", volumeState.importVolume).
			guards(commandSet15, keepsCopies, noServer),
		op("UploadVolume", volumeState.uploadVolume).
			guards(ungated, outdatesReplica, ignoresLock),
		op("CreateVolumeSnapshot", volumeState.createSnapshot).
			guards(ungated, outdatesReplica, ignoresLock),
		op("UpdateVolumeSnapshot", volumeState.updateSnapshot).
			guards(ungated, outdatesReplicaIf((*UpdateVolumeSnapshot).setsStatus), ignoresLock),
		op("DeleteVolumeSnapshot", volumeState.deleteSnapshot).
			guards(ungated, keepsCopies, noServer),
		op("ReportVolumes", volumeState.reportVolumes).
			guards(ungated, reportedByHost, ignoresLock),
		op("CaptureVolumes", volumeState.captureVolumes).
			guards(ungated, outdatesReplica, ignoresLock),
		op("CreateTemplate", transactional(volumeState.createTemplate)).
			guards(commandSet16, outdatesReplica, ignoresLock),
		op("StoreSnapshot", volumeState.storeSnapshot).
			guards(commandSet17, keepsCopies, noServer),
		op("TendVolumes", volumeState.reassignVolumes).
			guards(ungated, keepsCopies, noServer),
		op("PutVolumeType", volumeState.saveVolumeType).
			guards(ungated, keepsCopies, noServer),
		op("DeleteVolumeType", volumeState.deleteVolumeType).
			guards(ungated, keepsCopies, noServer),
		op("MoveVolume", volumeState.moveVolume).
			guards(ungated, keepsCopies, noServer),
		op("ReimageVolume", volumeState.reimageVolume).
			guards(ungated, keepsCopies, obeysLock),
		op("OfferVolume", volumeState.offerVolume).
			guards(ungated, keepsCopies, noServer),
		op("WithdrawVolume", volumeState.withdrawVolume).
			guards(ungated, keepsCopies, noServer),
		op("AcceptVolume", volumeState.acceptVolume).
			guards(ungated, keepsCopies, noServer),
		op("CopyVolume", volumeState.copyVolume).
			guards(ungated, keepsCopies, noServer),
		op("MoveSnapshot", volumeState.moveSnapshot).
			guards(ungated, keepsCopies, noServer),
		op("RevertVolume", volumeState.revertVolume).
			guards(ungated, keepsCopies, noServer),
		op("RetypeVolume", volumeState.retypeVolume).
			guards(ungated, keepsCopies, obeysLock),
		op("RecordSharedDir", volumeState.recordSharedDir).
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
