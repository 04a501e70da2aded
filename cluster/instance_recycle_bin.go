package cluster

// InRecycleBin reports whether the instance is deleted softly, and will be erased at Mode.Reclaim.
// That holds whatever its status is: it can fail over or get a fault there.
func (i *Instance) InRecycleBin() bool { return i.Mode.Reclaim != 0 && i.Wanted != WantDeleted }

func (t *tables) inRecycleBin(in *Instance) bool { return in.InRecycleBin() && t.allKnow(commandSet17) }

var restoreTransition = transition{action: "restore", event: "compute_restore_instance", task: TaskRestoring,
	from: []VMState{VMSoftDeleted}, during: []TaskState{TaskNone}, unplaced: true}

func (s instanceState) restoreInstance(o *RestoreInstance) ([]string, *Error) {
	old, err := s.permitted(o.ID, &restoreTransition)
	if found, ok := s.t.instances.Get(o.ID); ok && s.t.inRecycleBin(found) {
		old, err = found, nil
	}
	if err != nil {
		return nil, err
	}
	in := old.Clone()
	in.Mode.Reclaim, in.Mode.DeletedOff = 0, false
	in.Generation++
	if old.Mode.DeletedOff {
		if in.Status.VM == VMSoftDeleted {
			in.Status.VM = VMStopped
		}
		s.note(in, restoreTransition.action, o.By)
		s.saveInstance(in)
		return []string{string(in.ID)}, nil
	}
	in.Wanted = WantOn
	in.Boot++
	waits := s.t.inRecycleBin(old) && (s.t.isDead(in.Node) || in.Op != nil)
	if waits && in.Status.VM == VMSoftDeleted {
		in.Status.VM = VMStopped // It can be listed and evacuated before a node has started it.
	}
	if waits && (in.Node == "" || in.Op != nil) { // It starts when it is recovered, or has failed over.
		s.note(in, restoreTransition.action, o.By)
	} else {
		in.Status.Task = TaskRestoring
		s.began(in, &restoreTransition, o.By)
	}
	s.saveInstance(in)
	return []string{string(in.ID)}, nil
}
