package cluster

import "fmt"

// volumesAccept tells why an instance's volumes cannot be on a node; nil: they can. What the instance itself takes there counts, too. r is the replica
// there that it goes on from, with what that has; nil: none.
func (s volumeState) volumesAccept(in *Instance, id NodeID, r *Replica) *Error {
	if err := s.volumesReach(in, id, r); err != nil {
		return err
	}
	needs := s.t.volumeNeeds(in.ID, r)
	more := Space{needs.DiskGiB + in.Resources().DiskGiB, needs.NewInPools}.Add(s.comingTo(in, id, r))
	check := s.t.checkSpace
	if in.Op != nil && in.Op.Move != nil && in.Op.Move.Swap && in.Replica != nil {
		more.Pools, check = more.Pools.Beyond(in.Replica.Space().Pools), s.t.checkFreeSpace
	}
	if r != nil {
		more.DiskGiB -= r.DiskGiB
	}
	n, _ := s.t.nodes.Get(id)
	return check(n, more)
}

// volumesReach is volumesAccept for a node that has the room.
func (s volumeState) volumesReach(in *Instance, id NodeID, r *Replica) *Error {
	needs := s.t.volumeNeeds(in.ID, r)
	n, ok := s.t.nodes.Get(id)
	apart := needs.Split || needs.Node != "" && needs.Node != id
	switch {
	case !ok:
		return Errorf(NoRoom, "The node %.64s is not in the cluster", id)
	case apart && s.t.leavesFiles(in, r):
		return Errorf(Conflict, "Instance %s has a local volume on node %s, so it cannot be on node %s", in.ID, s.t.hostInText(needs.Node), s.t.hostInText(n.ID))
	}
	for _, b := range needs.Backends() {
		if !n.ReachesBackend(b) {
			return s.t.unreachable(n, b)
		}
	}
	if !apart {
		return nil
	}
	for _, v := range s.volumesOf(in.ID) {
		if _, copied := r.Copy(v.ID); copied || v.Backend().ClusterWide() || v.File.Node == "" || v.File.Node == id || v.Home() == id {
			continue
		}
		if err := s.mayMove(v, id); err != nil {
			return err
		}
	}
	return nil
}

// leavesFiles tells whether a dead node that an instance is evacuated from has a file of its volumes that the replica, if it goes on from one, does not have.
func (t *tables) leavesFiles(in *Instance, r *Replica) bool {
	if in.Op == nil || in.Op.Kind != OpEvacuate {
		return false
	}
	return t.onlyOn(in.Op.Move.From, in, r) != nil
}

// LeftBehind returns a volume that the instance would lose in an evacuation, because only its node
// has the file. It returns nil if there is none.
func (v *View) LeftBehind(in *Instance) *Volume {
	return tablesOf(v).onlyOn(in.Node, in, in.CurrentReplica())
}

// onlyOn finds a volume of an instance whose file is on a node, and not in the replica, if there is one.
func (t *tables) onlyOn(node NodeID, in *Instance, r *Replica) *Volume {
	for v := range resolved(&t.volumesOf, &t.volumes, string(in.ID)+sep) {
		if _, copied := r.Copy(v.ID); !copied && !v.Backend().ClusterWide() && v.File.Node == node {
			return v
		}
	}
	return nil
}

// comingTo is the room that those of an instance's volumes take on a node which have to be brought there. What the replica there has does not.
func (s volumeState) comingTo(in *Instance, id NodeID, r *Replica) (all Space) {
	for _, v := range s.volumesOf(in.ID) {
		if _, copied := r.Copy(v.ID); !copied && !v.Backend().ClusterWide() && v.File.Node != "" && v.File.Node != id && v.Home() != id {
			all = all.Add(v.space())
		}
	}
	return all
}

// bringVolumes has the volumes of an instance be on the node that it was just given, which volumesAccept found fit.
func (s volumeState) bringVolumes(in *Instance) {
	for _, v := range s.volumesOf(in.ID) {
		c := v.Clone()
		if err := s.bringVolume(c, in.Node); err != nil {
			a, _ := c.AttachmentTo(in.ID)
			c.noteFault(clip(fmt.Sprintf("It cannot be attached at %s: %s", a.Device, err.Message), maxText))
		}
		c.Generation++
		s.saveVolume(c)
	}
}

// VolumeStays returns why a volume's file cannot be read for a move or a copy now, or "".
func (v *View) VolumeStays(vol *Volume) string {
	if c := v.Primary(vol); c.Wrong() {
		return "its file is " + string(c.Condition) + ": see `kilonova volume recover`"
	}
	return v.PoolIsAway(vol.File.Node, vol.Backend())
}

// PoolIsAway returns why a node cannot read its files in a pool now, or "".
func (v *View) PoolIsAway(node NodeID, b VolumeBackend) string {
	switch t := tablesOf(v); {
	case t.isDead(node):
		return "its host is down"
	case t.poolFailed(node, b):
		return "its host cannot use the pool " + b.name
	}
	return ""
}
