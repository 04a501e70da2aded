package cluster

func (volumeState) verify(c *verifier) {
	c.volumes()
	if !c.saved {
		c.storagePools()
		c.cephPools()
		c.cephClients()
		c.sanHolds()
		c.importJobs()
	}
}

func (volumeState) settleSteps() []settleStep {
	return []settleStep{
		settleAt(stageCascade, coreState.convertLossMarks),
		settleAt(stageCascade, volumeState.settleDiskMoves),
		settleAt(stageCascade, volumeState.settlePoolDrains),
		settleAt(stageConverge, volumeState.settleCopies),
	}
}

func (s volumeState) nodeChanged(c nodeChange) {
	switch n := c.node; c.kind {
	case nodeServiceSet, nodeDeclaredDead:
		if c.kind == nodeDeclaredDead || n.Service.ForcedDown {
			s.failGroupSnapshotsOn(n.ID)
			s.failImportJobsOn(n)
		}
		s.touchCopies(n.ID)
	case nodeReturned, nodePoolsChanged:
		s.touchCopies(n.ID)
	case nodeRemoved:
		s.endDiskMovesOn(n.ID)
		s.forgetUncheckedOn(n.ID)
	case nodeLeaving:
		s.removeVolumesFrom(n)
		s.leavePools(n.ID)
		s.failImportJobsOn(n)
	}
}

func (s volumeState) checkProjectEmpty(p ProjectID) *Error {
	if n := s.t.volumeGroupCount(p); n > 0 {
		return Errorf(Conflict, "Project %s still owns resources (volume groups: %d)", p, n)
	}
	return nil
}

func (s volumeState) dropProjects(gone deletedProjects) {
	s.withdrawProjects(gone.has)
	s.dropImportJobs(gone)
	s.forgetDiskMoves(func(m *DiskMove) bool { return gone.has[m.Project] })
}

func (volumeState) eventObjects() map[string]eventObjectType {
	return map[string]eventObjectType{
		"volume": objectType(true, func(t *tables, id VolumeID) (*Volume, bool) { return t.volumes.Get(id) },
			func(x *Volume) (VolumeID, string, ProjectID) { return x.ID, x.Name, x.Project }),
		"volume_snapshot": objectType(true, func(t *tables, id SnapshotID) (*VolumeSnapshot, bool) { return t.snapshots.Get(id) },
			func(x *VolumeSnapshot) (SnapshotID, string, ProjectID) { return x.ID, x.Name, x.Project }),
		"volume_type": objectType(false, func(t *tables, id string) (*VolumeType, bool) { return t.volumeTypes.Get(id) },
			func(x *VolumeType) (string, string, ProjectID) { return x.ID, x.Name, "" }),
		"volume_group": objectType(true, func(t *tables, id VolumeGroupID) (*VolumeGroup, bool) { return t.volumeGroups.Get(id) },
			func(x *VolumeGroup) (VolumeGroupID, string, ProjectID) { return x.ID, x.Name, x.Project }),
		"group_snapshot": objectType(true, func(t *tables, id GroupSnapshotID) (*GroupSnapshot, bool) { return t.groupSnapshots.Get(id) },
			func(x *GroupSnapshot) (GroupSnapshotID, string, ProjectID) { return x.ID, x.Name, x.Project }),
		"volume_group_type": objectType(false, func(t *tables, id string) (*VolumeGroupType, bool) { return t.volumeGroupTypes.Get(id) },
			func(x *VolumeGroupType) (string, string, ProjectID) { return x.ID, x.Name, "" }),
		"qos_spec": objectType(false, func(t *tables, id string) (*Qos, bool) { return t.qos.Get(id) },
			func(x *Qos) (string, string, ProjectID) { return x.ID, x.Name, "" }),
		"storage_pool": objectType(false, func(t *tables, name string) (*VolumeBackend, bool) { b, ok := t.backend(name); return &b, ok },
			func(x *VolumeBackend) (string, string, ProjectID) { return x.name, x.name, "" }).since(commandSet16),
		"ceph_pool": objectType(false, (*tables).cephPool,
			func(x *CephPool) (string, string, ProjectID) { return x.ID, x.Name, "" }),
		"disk_move": objectType(true, func(t *tables, id string) (*DiskMove, bool) { return t.diskMoves.Get(id) },
			func(x *DiskMove) (string, string, ProjectID) { return x.ID, x.Disk + " to " + x.To.Pool, x.Project }).since(commandSet16),
		"import": objectType(false, func(t *tables, id string) (*ImportJob, bool) { return t.importJobs.Get(id) },
			func(x *ImportJob) (string, string, ProjectID) { return x.ID, x.Source, "" }).since(commandSet16),
		"volume_transfer":   {owned: true, find: (*tables).describeTransfer},
		"volume_attachment": {owned: true, find: (*tables).describeAttachment},
	}
}
