package cluster

// AddCephPool registers a pool together with a volume type of the same name. A type of that name
// that selects the pool already is kept.
type AddCephPool struct {
	Pool   CephPool `json:"pool"`
	TypeID string   `json:"type_id"`
}

// RemoveCephPool is DeleteCephPool that also deletes the pool's own volume type, unless that is the
// default type of a project.
type RemoveCephPool struct {
	ID string `json:"id"`
}

// Kind implements Op.
func (*AddCephPool) Kind() Kind    { return 455 }
func (*RemoveCephPool) Kind() Kind { return 456 }

func (s volumeState) addCephPool(o *AddCephPool) ([]string, *Error) {
	ids, err := s.saveCephPool(&PutCephPool{Pool: o.Pool})
	if err != nil {
		return nil, err
	}
	name := o.Pool.Name
	if t, taken := s.t.volumeType(name); taken && t.Pool == name {
		return ids, nil
	} else if taken {
		return nil, Errorf(Conflict, "The volume type %s exists and uses another backend. Choose another name for the pool.", name)
	}
	_, err = s.saveVolumeType(&PutVolumeType{Type: VolumeType{
		ID: o.TypeID, Name: name, Description: "Volumes in Ceph", Specs: map[string]string{SpecBackend: name},
	}})
	return ids, err
}

func (s volumeState) removeCephPool(o *RemoveCephPool) ([]string, *Error) {
	p, _ := lookup(&s.t.cephPools, o.ID)
	t, ok := s.t.volumeType(p.Name)
	ids, err := s.deleteCephPool(&DeleteCephPool{ID: o.ID})
	if err == nil && ok && t.Pool == p.Name {
		_, _ = s.deleteVolumeType(&DeleteVolumeType{ID: t.ID}) // A refusal changes nothing.
	}
	return ids, err
}

// checkCephCluster refuses a pool that would move to another Ceph cluster, or that is registered
// under another name.
func (t *tables) checkCephCluster(p, old *CephPool) *Error {
	if old.ID != "" && p.FSID != old.FSID {
		return Errorf(Invalid, "These monitors belong to another Ceph cluster than that of the pool %s.", old.Name)
	}
	for _, other := range t.cephPoolsIn(p.Ceph()) {
		if other.Pool == p.Pool && other.Namespace == p.Namespace && other.Name != p.Name {
			return Errorf(Conflict, "That pool is already registered as %s.", other.Name)
		}
	}
	if p.FSID == "" {
		return nil
	}
	return checkID("Ceph cluster", p.FSID)
}

// forgetCephClients drops the clients of a pool's Ceph cluster if the pool is its last one. It
// refuses while that would leave an entry on the blocklist.
func (s volumeState) forgetCephClients(p *CephPool) *Error {
	if len(s.t.cephPoolsIn(p.Ceph())) > 1 {
		return nil
	}
	for c := range s.t.fencedCephClients(p.Ceph()) {
		if c.Fence.State != CephFenceRequired {
			return Errorf(Conflict, "The Ceph pool %s cannot be removed while node %s is fenced in it. "+
				"See `kilonova ceph unfence --help`.", p.Name, c.NodeName)
		}
	}
	for _, c := range collect(prefixed(&s.t.cephClients, p.Ceph()+sep)) {
		s.dropCephClient(c)
	}
	return nil
}
