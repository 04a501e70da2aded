package cluster

// maxTended is how many volumes and snapshots change hands in one command.
const maxTended = 256

// ReassignVolumes gives volumes and snapshots to another owner node because their owner does not
// answer (see VolumeBackend.NeedsOwner). It raises their generations, so that later reports and
// work of the former owner are recognized as stale. It skips those that From no longer owns and
// those that a guest uses on a node other than To. It returns the IDs of those that it reassigned.
type ReassignVolumes struct {
	From      NodeID       `json:"from"`
	To        NodeID       `json:"to"` // Conflict when it reaches no cluster-wide backend
	Volumes   []VolumeID   `json:"volumes,omitempty"`
	Snapshots []SnapshotID `json:"snapshots,omitempty"`
}

// Kind implements Op.
func (*ReassignVolumes) Kind() Kind { return 113 }

func (s volumeState) reassignVolumes(o *ReassignVolumes) ([]string, *Error) {
	to, ok := s.t.nodes.Get(o.To)
	switch {
	case !ok:
		return nil, missing("Node", string(o.To))
	case o.From == o.To:
		return nil, Errorf(Invalid, "Source and target node must differ")
	case !to.SharesVolumes() && s.t.cephPools.Len()+s.t.storagePools.Len() == 0:
		return nil, Errorf(Conflict, "The node %s does not have the directory for shared volumes", s.t.hostInText(to.ID))
	}
	if err := checkAmount("The number of volumes and snapshots", int64(len(o.Volumes)+len(o.Snapshots)), 1, maxTended); err != nil {
		return nil, err
	}
	var changed []string
	for _, id := range o.Volumes {
		v, ok := s.t.volumes.Get(id)
		if !ok || !v.Backend().NeedsOwner() || v.File.Node != o.From || !s.t.mayOwn(o.To, s.t.volumeUsers(v)) || !s.t.canTakeOver(to, v) {
			continue
		}
		c := v.Clone()
		c.File.Node, c.File.Progress = o.To, 0
		c.Generation++
		s.saveVolume(c)
		changed = append(changed, string(id))
	}
	for _, id := range o.Snapshots {
		n, ok := s.t.snapshots.Get(id)
		if !ok || !n.Backend().NeedsOwner() || n.File.Node != o.From || !s.t.mayOwn(o.To, s.t.snapshotUsers(n)) || !to.ReachesBackend(n.Backend()) {
			continue
		}
		c := n.Clone()
		c.File.Node = o.To
		c.Generation++
		s.saveSnapshot(c)
		changed = append(changed, string(id))
	}
	return changed, nil
}

// mayOwn tells whether a node can do what is to be done to files that guests on those nodes have open.
func (t *tables) mayOwn(to NodeID, users []NodeID) bool {
	for _, user := range users {
		if user != to {
			return false
		}
	}
	return true
}

// volumeUsers are the nodes whose guests have a volume, or the one that it is being copied from.
func (t *tables) volumeUsers(v *Volume) []NodeID {
	users := t.attachedOn(v)
	if v.File.SizeGiB == 0 && v.Source.Copies() && v.Source.Snapshot == "" {
		if original, ok := t.volumes.Get(v.Source.Volume); ok {
			users = append(users, t.attachedOn(original)...)
		}
	}
	return users
}

// snapshotUsers are the nodes whose guests have the volume that a snapshot is being made of.
func (t *tables) snapshotUsers(n *VolumeSnapshot) []NodeID {
	if v, ok := t.volumes.Get(n.Volume); ok && n.File.Format == "" {
		return t.attachedOn(v)
	}
	return nil
}

func (t *tables) attachedOn(v *Volume) []NodeID {
	var nodes []NodeID
	for i := range v.Attachments {
		if in, ok := t.instances.Get(v.Attachments[i].Instance); ok && in.Node != "" {
			nodes = append(nodes, in.Node)
		} else if !ok {
			nodes = append(nodes, "") // it is gone, and its node has not said so: nobody knows what has the file open
		}
	}
	return nodes
}

// Stranded returns the ReassignVolumes commands that would take over the pending work on the
// volumes and snapshots of an unresponsive owner node. Each new owner is the node in helpers whose
// guest uses the volume, or else the first suitable one.
func (v *View) Stranded(on NodeID, helpers []NodeID) []*ReassignVolumes {
	return v.stranded(on, helpers, func(VolumeBackend) bool { return true })
}

// Unreached is Stranded for a node that answers. It lists only the work on backends that the node
// does not reach.
func (v *View) Unreached(on *Node, helpers []NodeID) []*ReassignVolumes {
	return v.stranded(on.ID, helpers, func(b VolumeBackend) bool { return !on.ReachesBackend(b) })
}

func (v *View) stranded(on NodeID, helpers []NodeID, lost func(VolumeBackend) bool) []*ReassignVolumes {
	var all []*ReassignVolumes
	of := func(users []NodeID, able func(*Node) bool) *ReassignVolumes {
		for _, to := range helpers {
			if n, ok := v.Node(to); !ok || !able(n) || to == on || !tablesOf(v).mayOwn(to, users) {
				continue
			}
			for _, o := range all {
				if o.To == to && len(o.Volumes)+len(o.Snapshots) < maxTended {
					return o
				}
			}
			all = append(all, &ReassignVolumes{From: on, To: to})
			return all[len(all)-1]
		}
		return nil
	}
	for vol := range v.VolumesOn(on) {
		if !vol.Backend().NeedsOwner() || !vol.underWay() || !lost(vol.Backend()) {
			continue
		}
		if o := of(tablesOf(v).volumeUsers(vol), func(n *Node) bool { return tablesOf(v).canTakeOver(n, vol) }); o != nil {
			o.Volumes = append(o.Volumes, vol.ID)
		}
	}
	for n := range v.SnapshotsOn(on) {
		pending := n.Status == SnapshotCreating || n.Status == SnapshotDeleting || n.Status == SnapshotRestoring
		if !n.Backend().NeedsOwner() || !pending || !lost(n.Backend()) {
			continue
		}
		if o := of(tablesOf(v).snapshotUsers(n), func(to *Node) bool { return to.ReachesBackend(n.Backend()) }); o != nil {
			o.Snapshots = append(o.Snapshots, n.ID)
		}
	}
	return all
}

// underWay tells whether something is to be done to the volume's file.
func (v *Volume) underWay() bool {
	switch v.Status {
	case VolumeCreating, VolumeExtending, VolumeUploading, VolumeDeleting, VolumeRetyping:
		return true
	}
	return v.File.SizeGiB == 0 && len(v.Attachments) > 0
}
