package cluster

func (instanceState) verify(c *verifier) {
	c.instances()
	c.setAsideCopies()
	c.groups()
	c.hardwareClaims()
}

func (instanceState) settleSteps() []settleStep {
	return []settleStep{
		settleAt(stageExpire, instanceState.forgetDeleted),
		settleAt(stageCascade, instanceState.startDue),
		settleAt(stageConverge, instanceState.ageTouched),
		settleAt(stageConverge, instanceState.releaseHardware).evenIfRefused(),
		settleAt(stageCompare, instanceState.setAsideReleased),
	}
}

func (s instanceState) nodeChanged(c nodeChange) {
	if c.kind == nodeDeclaredDead {
		s.endGatedMigrations(c.node.ID)
	}
	if c.kind == nodeLeaving {
		s.removeInstancesFrom(c)
	}
	if c.kind == nodeRemoved {
		s.withdrawSetAsideCopies(c.node.ID)
	}
}

func (s instanceState) dropProjects(gone deletedProjects) {
	for _, p := range gone.all {
		s.dropGroups(p.ID)
	}
}

func (instanceState) eventObjects() map[string]eventObjectType {
	return map[string]eventObjectType{
		"server": objectType(true, func(t *tables, id InstanceID) (*Instance, bool) { return t.instances.Get(id) },
			func(x *Instance) (InstanceID, string, ProjectID) { return x.ID, x.Spec.Name, x.Project }),
		"server_group": objectType(true, func(t *tables, id GroupID) (*ServerGroup, bool) { return t.groups.Get(id) },
			func(x *ServerGroup) (GroupID, string, ProjectID) { return x.ID, x.Name, x.Project }),
	}
}

func (instanceState) checkProjectEmpty(ProjectID) *Error { return nil }
