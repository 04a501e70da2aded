package cluster

import (
	"hash/fnv"
	"slices"
)

// assignPoolOwner gives a new volume in a Ceph or SAN pool its owner, so that its image is created at once
// and a fault of the pool shows at once. Volumes are spread over the nodes by their IDs.
func (s volumeState) assignPoolOwner(v *Volume, silent []NodeID) *Error {
	b := v.Backend()
	if b.Files() || v.File.Node != "" {
		return nil
	}
	able := chosen(&s.t.nodes, func(n *Node) bool { return n.Host.Ready && n.ReachesBackend(b) && !s.t.isDead(n.ID) })
	if len(able) == 0 {
		return unsatisfiable("no node can reach the %s %s.", b.noun(), b.Name())
	}
	preferred := slices.DeleteFunc(slices.Clone(able), func(n *Node) bool { return n.Service.Draining || slices.Contains(silent, n.ID) })
	if len(preferred) > 0 {
		able = preferred
	}
	h := fnv.New32a()
	h.Write([]byte(v.ID))
	v.File.Node = able[h.Sum32()%uint32(len(able))].ID
	v.Status = v.flow()
	return nil
}

// adoptOwnerless makes a node the owner of the cluster-wide data that it can reach and that has no
// owner. Data loses its owner when the last node that could reach it is removed, as in a restore of
// the cluster.
func (s volumeState) adoptOwnerless(n *Node) {
	if !s.t.allKnow(commandSet14) {
		return
	}
	for _, old := range collect(resolved(&s.t.volumesOn, &s.t.volumes, sep)) {
		if b := old.Backend(); b.NeedsOwner() && n.ReachesBackend(b) && (old.File.SizeGiB > 0 || old.underWay()) {
			v := old.Clone()
			v.File.Node = n.ID
			v.Generation++
			s.saveVolume(v)
		}
	}
	for _, old := range collect(resolved(&s.t.snapshotsOn, &s.t.snapshots, sep)) {
		pending := old.Status == SnapshotCreating || old.File.Remove
		if b := old.Backend(); b.NeedsOwner() && n.ReachesBackend(b) && (old.File.Format != "" || pending) {
			c := old.Clone()
			c.File.Node = n.ID
			c.Generation++
			s.saveSnapshot(c)
		}
	}
}

// poolReader returns the node that copies idle data: its owner, unless the data is in a named
// cluster-wide pool and another node has to stand in because the owner is dead or does not reach it.
func (t *tables) poolReader(b VolumeBackend, owner NodeID) NodeID {
	able := func(n *Node) bool { return n.ReachesBackend(b) && !t.isDead(n.ID) }
	if n, ok := t.nodes.Get(owner); !ok || b.BuiltIn() || !b.ClusterWide() || able(n) {
		return owner
	}
	for n := range values(&t.nodes) {
		if n.Host.Ready && able(n) {
			return n.ID
		}
	}
	return owner
}

// checkOwned refuses to copy cluster-wide data that has no owner. The copy would be empty.
func (t *tables) checkOwned(b VolumeBackend, owner NodeID) *Error {
	if owner == "" && b.NeedsOwner() && t.allKnow(commandSet14) {
		return Errorf(Conflict, "No node can reach the backend %s, which holds the source of the volume.", b.Name())
	}
	return nil
}

// canTakeOver reports whether a node reaches all the storage that the pending work on a volume uses.
func (t *tables) canTakeOver(n *Node, v *Volume) bool {
	if !n.ReachesBackend(v.Backend()) || v.Retype != nil && !n.ReachesBackend(v.Retype.Backend()) && t.allKnow(commandSet14) {
		return false
	}
	source, copies := t.sourceBackend(v)
	if !copies || v.File.Remove || source.BuiltIn() && v.Backend().BuiltIn() {
		return true
	}
	return source.ClusterWide() && n.ReachesBackend(source)
}

// sourceBackend returns the backend of the snapshot or volume that a volume is still to be copied
// from, if there is one.
func (t *tables) sourceBackend(v *Volume) (VolumeBackend, bool) {
	if v.File.SizeGiB == 0 && v.Source.Copies() {
		if n, ok := t.snapshots.Get(v.Source.Snapshot); ok {
			return n.Backend(), true
		}
		if original, ok := t.volumes.Get(v.Source.Volume); ok {
			return original.Backend(), true
		}
	}
	return VolumeBackend{}, false
}
