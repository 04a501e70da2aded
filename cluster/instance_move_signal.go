package cluster

// signalMove takes in what an operator asks of a live migration under way.
func (s instanceState) signalMove(o *SignalMove) ([]string, *Error) {
	old, ok := s.t.instances.Get(o.ID)
	if !ok {
		return nil, missingInstance(o.ID)
	}
	if old.Op == nil || old.Op.ID != o.Operation || old.Op.Kind != OpLive {
		return nil, Errorf(NotFound, "The live migration %s of instance %s is not under way", o.Operation, o.ID)
	}
	if err := oneOf("The signal", o.Signal, SignalAbort, SignalForce); err != nil {
		return nil, err
	}
	in := old.Clone()
	s.note(in, signalActions[o.Signal], o.By)
	if o.Signal == SignalAbort && in.Op.Step == StepPlacing {
		s.cancelOperation(in, "It was aborted.", MigrationCancelled)
	} else {
		in.Op.Move.Signal = o.Signal
		in.Op.Move.Hurried = in.Op.Move.Hurried || o.Signal == SignalForce
	}
	s.saveInstance(in)
	return []string{string(in.ID)}, nil
}
