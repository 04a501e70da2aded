package cluster

func (s instanceState) endMove(o *EndMove) ([]string, *Error) {
	t := &confirmTransition
	if o.Revert {
		t = &revertTransition
	}
	old, err := s.permitted(o.ID, t)
	if err != nil {
		return nil, err
	}
	if old.Op == nil || old.Op.Step != StepWaiting || o.Operation != "" && old.Op.ID != o.Operation {
		return nil, Errorf(Conflict, "Instance %s has not been resized.", o.ID)
	}
	if old.Arrived() && o.Revert {
		if err := s.t.checkWayBack(old); err != nil {
			return nil, err
		}
	} else if _, there := s.t.nodes.Get(old.Op.Move.From); there && o.Revert {
		s.volume().resumeStrandedFiles(old)
		if err := s.volume().volumesReach(old, old.Op.Move.From, nil); err != nil { // one that was attached since
			return nil, err
		}
	}
	in := old.Clone()
	s.began(in, t, o.By)
	switch {
	case in.Arrived() && o.Revert:
		s.moveBack(in)
	case in.Arrived():
		s.settleMove(in, MigrationConfirmed)
	case o.Revert:
		s.revert(in)
	default:
		m := in.Op.Move
		s.keepSource(in, in.Op)
		s.settleMove(in, MigrationConfirmed)
		s.leaveSource(in, m, in.Spec.resourcesAs(&m.Was))
	}
	s.saveInstance(in)
	return []string{string(in.ID)}, nil
}

// revert takes an instance back from the destination of a move.
func (s instanceState) revert(in *Instance) {
	m := in.Op.Move
	if _, ok := s.t.nodes.Get(m.From); !ok {
		why := "The source node was removed from the cluster."
		s.recordMove(in, in.Op, MigrationError, "", "")
		s.endActions(in, resultError, why)
		in.Op = nil
		in.Status = Status{VM: VMError, Power: in.Status.Power, Fault: &Fault{Code: faultCode, Message: why, Created: s.t.meta.Time}}
		return
	}
	keep := uint64(0)
	if m.From == m.To {
		keep = m.WasDisk
	}
	there, was := in.Resources(), *in
	if !in.Spec.Boot.Volume {
		in.Timeline = s.t.fork(in, s.t.dataAtSource(in, in.Op))
		if s.t.allKnow(commandSet19) {
			in.renewGenerationID()
		}
	}
	in.Node, in.Epoch, in.Epochs.Disk = m.From, in.newEpoch(), m.WasDisk
	in.Spec.Flavor, in.Held = m.Was, in.Op.WasHeld
	in.Generation++
	in.Status.Task = TaskResizeRevert
	s.network().setPortOwner(in, s.portOwner(in))
	s.volume().bringVolumes(in)
	s.node().protectNext(in, &was)
	s.entomb(in, m.To, m.Epoch, keep, there)
	if m.From != m.To {
		s.await(in, m.To)
	}
	s.step(in, StepReverting)
}
