package cluster

// FileLock lets one request at a time apply a cluster file. It has no deadline, because clocks can be
// wrong: its holder keeps renewing it, and another request takes it when Revision has stopped changing.
type FileLock struct {
	Holder   string `json:"holder,omitempty"` // chosen at random by the request; empty if the lock is free
	Revision uint64 `json:"revision,omitempty"`
}

// LockFile takes, renews or releases the FileLock. It is Stale unless Holder has the lock, or Revision is
// the lock's. So it also fails for a plan from before another request had the lock.
type LockFile struct {
	Holder   string `json:"holder"`
	Revision uint64 `json:"revision,omitempty"`
	Release  bool   `json:"release,omitempty"`
}

// Kind implements Op.
func (*LockFile) Kind() Kind { return 169 }

// FileLock returns the lock for applying cluster files.
func (v *View) FileLock() FileLock { return tablesOf(v).meta.FileLock }

func (s nodeState) lockFile(o *LockFile) ([]string, *Error) {
	old := s.t.meta.FileLock
	if err := checkID("Holder", o.Holder); err != nil {
		return nil, err
	}
	if o.Holder != old.Holder && o.Revision != old.Revision {
		return nil, Errorf(Stale, "Another request has had the lock for cluster files in the meantime.")
	}
	s.t.meta.FileLock = FileLock{Revision: old.Revision + 1}
	if !o.Release {
		s.t.meta.FileLock.Holder = o.Holder
	}
	return nil, nil
}
