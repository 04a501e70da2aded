package cluster

// DeclineSuspend ends a suspend that the instance's node cannot carry out, for example because its
// disk has no space for the memory. The instance stays active, and its action fails with Reason. It
// is ignored unless that generation of the instance is being suspended on the node.
type DeclineSuspend struct {
	Node       NodeID     `json:"node"`
	ID         InstanceID `json:"id"`
	Generation uint64     `json:"generation"`
	Reason     string     `json:"reason"`
}

func (*DeclineSuspend) Kind() Kind { return 267 }

func (s instanceState) declineSuspend(o *DeclineSuspend) ([]string, *Error) {
	old, ok := s.t.instances.Get(o.ID)
	if !ok || old.Node != o.Node || old.Generation != o.Generation || old.Status.Task != TaskSuspending {
		return nil, nil
	}
	in := old.Clone()
	in.Wanted, in.Status.Task = WantOn, TaskNone
	in.Generation++
	s.endActions(in, resultError, clip(o.Reason, maxText))
	s.saveInstance(in)
	return []string{string(in.ID)}, nil
}
