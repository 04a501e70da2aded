package cluster

import "fmt"

// removeInstancesFrom takes operations, replicas, instances and tombstones off a node that is leaving.
func (s instanceState) removeInstancesFrom(c nodeChange) {
	n := c.node
	s.withdrawOperations(n.ID)
	s.withdrawReplicas(n.ID)
	if c.restoring {
		for _, in := range collect(s.t.instancesOn(n.ID)) {
			if now, ok := s.t.instances.Get(in.ID); ok && now.Node == n.ID {
				s.leaveBehind(now, n)
			}
		}
	}
	for _, t := range collect(prefixed(&s.t.tombstones, string(n.ID)+sep)) {
		s.dropTombstone(t)
	}
	for _, in := range c.placed {
		if now, _ := s.t.instances.Get(in.ID); now.Node == n.ID {
			s.lose(now, n, c.copies)
		}
	}
	s.withdrawKeptCopies(n.ID)
	for _, claim := range s.t.hardwareClaimsOn(n.ID) {
		s.dropHardwareClaim(claim)
	}
}

// lose takes an instance off a node that is removed: one that was being deleted is gone, any other is in error, and
// says why it is not started elsewhere.
func (s instanceState) lose(in *Instance, n *Node, copies bool) {
	if in.Wanted == WantDeleted {
		s.bury(in)
		return
	}
	c := in.Clone()
	if copies {
		s.keepCopied(c)
	}
	if s.t.allKnow(Version8Commands) {
		s.dropOperation(c) // its disk was being saved: what moves was ended before
	}
	c.Node = ""
	c.Epoch, c.Epochs.Disk = c.newEpoch(), 0
	c.Generation++
	why := fmt.Sprintf("The node %s was removed from the cluster.", n.Name)
	if alone := s.t.tied(in); copies && alone != "" {
		why = clip(fmt.Sprintf("The node %s was removed from the cluster: %s.", n.Name, alone), maxText)
	}
	c.Status = Status{VM: VMError, Fault: &Fault{Code: faultCode, Message: why, Created: s.t.meta.Time}}
	s.endActions(c, resultError, why)
	s.saveInstance(c)
	for _, v := range s.volume().volumesOf(c.ID) {
		if a, _ := v.AttachmentTo(c.ID); a.State == Detaching && s.t.allKnow(Version9Commands) { // no node will say that it is off
			s.volume().unbindVolume(v, c.ID)
		}
	}
}

// leaveBehind takes an instance off a node of the former cluster. One that is made of shared volumes alone is put away in them, and may be
// brought back; of any other, something was on its node.
func (s instanceState) leaveBehind(in *Instance, n *Node) {
	if in.Wanted == WantDeleted || in.Mode.Reclaim != 0 || !in.Spec.Boot.Volume || s.t.tied(in) != "" || in.Op != nil {
		s.lose(in, n, false)
		if c, ok := s.t.instances.Get(in.ID); ok {
			c = c.Clone()
			c.Status.Fault.Message = s.t.wording.sprintf(
				"The instance was on node %s of the original cluster when the backup was taken.", n.Name)
			c.Mode.Reclaim = 0
			s.saveInstance(c)
		}
		return
	}
	c := in.Clone()
	s.endActions(c, resultError, fmt.Sprintf("The cluster that node %s was part of was restored from a backup.", n.Name))
	s.offload(c, "")
	s.saveInstance(c)
}
