package cluster

// RecordSharedDir records the random ID that is stored in the cluster's shared directory. The first
// ID stays: another one is refused with Conflict. A node whose directory has another ID does not use
// it.
type RecordSharedDir struct {
	ID string `json:"id"`
}

// Kind implements Op.
func (*RecordSharedDir) Kind() Kind { return 271 }

func (s volumeState) recordSharedDir(o *RecordSharedDir) ([]string, *Error) {
	if err := checkID("Shared directory", o.ID); err != nil {
		return nil, err
	}
	if have := s.t.meta.SharedDir; have != "" && have != o.ID {
		return nil, Errorf(Conflict, "The cluster already has the shared directory %s", have)
	}
	s.t.meta.SharedDir = o.ID
	return []string{o.ID}, nil
}

// SharedDirID returns the ID of the cluster's shared directory, or "" if none is recorded.
func (v *View) SharedDirID() string { return tablesOf(v).meta.SharedDir }

// HasSharedDir reports whether any node has used a shared directory, as far as the state shows. From
// then on an unmarked directory is a file system that is not mounted, not a new shared directory.
func (v *View) HasSharedDir() bool {
	if v.SharedDirID() != "" {
		return true
	}
	for n := range v.Nodes() {
		if n.SharesVolumes() {
			return true
		}
	}
	for vol := range v.Volumes() {
		if vol.Backend().Name() == BackendShared && vol.File.SizeGiB > 0 {
			return true
		}
	}
	return false
}
