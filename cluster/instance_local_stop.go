package cluster

import "slices"

// RecordLocalStop records that root has stopped a guest on its host, which needs no quorum. The
// instance then stays off. It is refused with Stale if that guest is no longer the instance's.
type RecordLocalStop struct {
	ID    InstanceID `json:"id"`
	Node  NodeID     `json:"node"`
	Epoch uint64     `json:"epoch"`
	At    Time       `json:"at"` // by the host's clock
}

// Kind implements Op.
func (*RecordLocalStop) Kind() Kind { return 650 }

func (s instanceState) recordLocalStop(o *RecordLocalStop) ([]string, *Error) {
	old, ok := s.t.instances.Get(o.ID)
	if !ok || old.Node == "" || old.Node != o.Node || old.Epoch != o.Epoch || old.Wanted == WantDeleted {
		return nil, Errorf(Stale, "Instance %.64s was moved, rebuilt or deleted in the meantime.", o.ID)
	}
	s.event().announceInstance(old, "server.stopped_on_host", false,
		"Root stopped it at "+o.At.Std().UTC().Format("2006-01-02 15:04:05 UTC")+".")
	in := old.Clone()
	in.Mode.HaltedBy = ""
	if old.Wanted == WantOff {
		s.saveInstance(in)
		return []string{string(o.ID)}, nil
	}
	in.Wanted = WantOff
	in.Generation++
	// It supersedes a change of power. Other work continues, and ends with a guest that is off.
	if in.Op == nil && (in.Status.Task == TaskPoweringOn || slices.Contains(hardRebootTransition.during, in.Status.Task)) {
		in.Status.Task, in.Status.Note = TaskPoweringOff, ""
		s.began(in, &stopTransition, By{Project: in.Project})
	}
	s.saveInstance(in)
	return []string{string(o.ID)}, nil
}
