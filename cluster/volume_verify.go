package cluster

// volumes checks that volumes, snapshots, nodes and instances agree.
func (c *verifier) volumes() {
	t := tablesOf(c.v)
	for v := range values(&t.volumes) {
		if _, ok := t.nodes.Get(v.File.Node); v.File.Node != "" && !ok {
			c.fail("volume %s is on node %s, which is not there", v.ID, v.File.Node)
		}
		if len(v.Attachments) > 1 && !v.Traits.Multiattach {
			c.fail("volume %s has %d attachments but is not multiattach", v.ID, len(v.Attachments))
		}
		if v.File.SizeGiB > v.SizeGiB {
			c.fail("volume %s has a file of %d GiB but a size of %d GiB", v.ID, v.File.SizeGiB, v.SizeGiB)
		}
		if v.Transfer != nil && len(v.Attachments) > 0 {
			c.fail("volume %s is awaiting a transfer but is attached", v.ID)
		}
		if v.File.Remove && len(v.Attachments) > 0 {
			c.fail("volume %s is to be removed and is attached", v.ID)
		}
		if (v.Retype != nil || v.Move != "") != (v.Status == VolumeRetyping) || v.Retype != nil && (v.Retype.Place > v.File.Given || v.Retype.Place == v.File.Place) {
			c.fail("volume %s is %s at %v, and its retype does not match that", v.ID, v.Status, v.File.At())
		}
		c.places(v)
		seen := map[InstanceID]bool{}
		for _, a := range v.Attachments {
			in, live := t.instances.Get(a.Instance)
			if seen[a.Instance] {
				c.fail("volume %s is attached to instance %s twice", v.ID, a.Instance)
			}
			seen[a.Instance] = true
			if a.Refused != "" && a.State != Detaching {
				c.fail("volume %s was refused by instance %s, and is %s", v.ID, a.Instance, a.State)
			}
			if !live && !c.buried(a.Instance) {
				c.fail("volume %s is attached to instance %s, which is not there", v.ID, a.Instance)
			}
			if live && !v.Backend().ClusterWide() && v.File.Node != "" && in.Node != "" && in.Node != v.File.Node && in.Wanted != WantDeleted && v.Home() != in.volumesAt() && v.Fault == "" {
				c.fail("volume %s is on node %s, and instance %s, which has it, on %s", v.ID, v.File.Node, in.ID, in.Node)
			}
		}
	}
	c.reverts()
	c.diskMoves()
	c.volumeGroups()
	for n := range values(&t.snapshots) {
		c.snapshotPlaces(n)
		if _, ok := t.nodes.Get(n.File.Node); n.File.Node != "" && !ok {
			c.fail("snapshot %s is on node %s, which is not there", n.ID, n.File.Node)
		}
	}
}

// places checks that a volume's file, its copy and what is left of it never are in one place.
func (c *verifier) places(v *Volume) {
	f, next := &v.File, v.File.Next
	if next.Node == "" && f.Given == 0 && f.Place == 0 {
		return
	}
	if _, ok := tablesOf(c.v).nodes.Get(next.Node); next.Node != "" && (!ok || v.Backend().ClusterWide() || f.Remove || f.SizeGiB == 0 && !v.Source.Copies() || next.Node == f.Node) {
		c.fail("volume %s is at %v and has an invalid move to %v", v.ID, f.At(), next)
	}
	if f.Place > f.Given || next.Place > f.Given || next.Node != "" && next.Place == f.Place {
		c.fail("volume %s is at %v and moving to %v, which conflicts with its %d allocated places", v.ID, f.At(), next, f.Given)
	}
	if second := f.Copy; second.Node != "" {
		if _, ok := tablesOf(c.v).nodes.Get(second.Node); !ok || !c.v.WantsCopy(v) || second.Node == f.Node || second.Node == next.Node || second.Place > f.Given {
			c.fail("volume %s is at %v and moving to %v, and has the invalid replica %+v", v.ID, f.At(), next, second)
		}
		if second.Old == 0 && tablesOf(c.v).writtenPast(v) {
			c.fail("a guest may write to volume %s, but its replica %+v is marked as current", v.ID, second)
		}
	}
	if to := f.Copy.Next; to.Node != "" {
		_, ok := tablesOf(c.v).nodes.Get(to.Node)
		if !ok || !c.v.WantsCopy(v) || to.Node == f.Node || to.Node == next.Node || to.Node == f.Copy.Node && f.Copy.Serves() || to.Place > f.Given || tablesOf(c.v).writtenPast(v) {
			c.fail("volume %s is at %v and moving to %v, and has the invalid pending replica %+v", v.ID, f.At(), next, f.Copy)
		}
	}
	for _, at := range []VolumePlace{f.At(), next, f.Copy.At(), f.Copy.Next} {
		if _, ok := tablesOf(c.v).orphanedFiles.Get(orphanedFileKey(&OrphanedFile{Volume: v.ID, Node: at.Node, Place: at.Place})); ok {
			c.fail("the file of volume %s at %v may be removed", v.ID, at)
		}
	}
}

// copies checks that the copies that an instance's replica has of volumes are in places of their own, where nobody may remove them, and that they are of its
// volumes as those are now, as long as it counts.
func (c *verifier) copies(in *Instance) {
	r := in.Replica
	for _, one := range r.Volumes {
		at := VolumePlace{r.Node, one.Place}
		if _, ok := tablesOf(c.v).orphanedFiles.Get(orphanedFileKey(&OrphanedFile{Volume: one.ID, Node: at.Node, Place: at.Place})); ok {
			c.fail("the copy of volume %s at %v may be removed, and the replica of instance %s has it", one.ID, at, in.ID)
		}
		if v, ok := tablesOf(c.v).volumes.Get(one.ID); ok && in.copyCounts() && (v.File.At() == at || v.File.Next == at || v.File.Copy.At() == at || v.File.Copy.Next == at || one.Place > v.File.Given) {
			c.fail("volume %s is %+v, and the replica of instance %s has a copy at %v", one.ID, v.File, in.ID, at)
		}
		if c.copied == nil {
			c.copied = map[string]InstanceID{}
		}
		place := orphanedFileKey(&OrphanedFile{Volume: one.ID, Node: at.Node, Place: at.Place})
		if other, ok := c.copied[place]; ok {
			c.fail("the replicas of instances %s and %s have the same copy of volume %s", other, in.ID, one.ID)
		}
		c.copied[place] = in.ID
	}
	for v := range tablesOf(c.v).local(in.ID) {
		if _, copied := r.Copy(v.ID); copied && in.givenUp() && in.CurrentReplica() != nil && !tablesOf(c.v).mirrorable(v) {
			c.fail("volume %s is %s, %+v, but instance %s is about to fail over to the replica that includes it", v.ID, v.Status, v.File, in.ID)
		}
	}
	if in.copyCounts() && in.Op == nil && in.Node != "" && len(r.Volumes) > 0 && !r.Changing {
		if why := tablesOf(c.v).misses(in); why != "" {
			c.fail("the replica %+v of instance %s is not stale, but %s", *r, in.ID, why)
		}
	}
}

// buried tells whether a tombstone of an instance is left.
func (c *verifier) buried(id InstanceID) bool {
	for n := range c.v.Nodes() {
		if _, ok := c.v.Tombstone(n.ID, id); ok {
			return true
		}
	}
	return false
}
