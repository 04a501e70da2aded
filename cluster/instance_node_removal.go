package cluster

import (
	"fmt"
	"slices"
)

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
	for _, in := range c.placed {
		if now, _ := s.t.instances.Get(in.ID); now.Node == n.ID && c.copies && s.t.allKnow(commandSet17) {
			s.salvage(now, n)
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

// keepsDisks reports whether all disks of an instance are also elsewhere than on its node, whatever is
// being done to it.
func (t *tables) keepsDisks(in *Instance) bool {
	off := *in
	off.Wanted, off.Status.VM = WantOff, VMStopped // Saved memory is no disk.
	return in.Wanted != WantDeleted && (in.Mode.away() || t.tied(&off) == "")
}

// salvage takes an instance that keeps its disks off a node that is removed. One that was being
// unshelved is shelved again. Any other fails over, and stays in the recycle bin if it is there.
func (s instanceState) salvage(old *Instance, n *Node) {
	if !s.t.keepsDisks(old) || old.mayRunOn(n) {
		return
	}
	in := old.Clone()
	s.dropOperation(in)
	s.endActions(in, resultError, fmt.Sprintf("The node %s was removed from the cluster.", s.t.hostInText(n.ID)))
	if in.Mode.away() {
		s.keepCopied(in)
		s.offload(in, in.Mode.Shelved)
		s.saveInstance(in)
		return
	}
	if in.Wanted == WantSaved || in.Status.VM == VMSuspended { // Its memory is lost with the node.
		in.Wanted, in.Status.VM, in.Status.Power = WantOff, VMStopped, PowerShutdown
	}
	s.node().orphan(in)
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
	s.dropOperation(c) // its disk was being saved: what moves was ended before
	c.Node = ""
	c.Epoch, c.Epochs.Disk = c.newEpoch(), 0
	c.Generation++
	why := fmt.Sprintf("The node %s was removed from the cluster.", s.t.hostInText(n.ID))
	if alone := s.t.tied(in); copies && alone != "" {
		why = clip(fmt.Sprintf("The node %s was removed from the cluster: %s.", s.t.hostInText(n.ID), alone), maxText)
	}
	c.Status = Status{VM: VMError, Fault: &Fault{Code: faultCode, Message: why, Created: s.t.meta.Time}}
	s.endActions(c, resultError, why)
	s.saveInstance(c)
	for _, v := range s.volume().volumesOf(c.ID) {
		if a, _ := v.AttachmentTo(c.ID); a.State == Detaching { // no node will say that it is off
			s.volume().unbindVolume(v, c.ID)
		}
	}
}

// rootWithoutHost returns the root volume of an instance that has been in error since it lost its node.
func (t *tables) rootWithoutHost(in *Instance) (*Volume, bool) {
	if in.Node != "" || in.Status.VM != VMError || in.Op != nil || in.Wanted == WantDeleted || in.Mode.Reclaim != 0 || in.Mode.away() ||
		in.Mode.Restore != "" || in.Times.Launched == 0 || t.meta.Restored.Held() || !t.allKnow(commandSet17) {
		return nil, false
	}
	for v := range resolved(&t.volumesOf, &t.volumes, string(in.ID)+sep) {
		if a, _ := v.AttachmentTo(in.ID); a.Boot {
			return v, v.Backend().ClusterWide() || t.allKnow(commandSet18)
		}
	}
	return nil, false
}

// checkStartsFrom refuses to evacuate an instance without a node unless its root volume has good data.
func (t *tables) checkStartsFrom(in *Instance, root *Volume) *Error {
	if root.File.SizeGiB > 0 && !t.judgeFile(root).Wrong() && root.Status != VolumeError || !t.allKnow(commandSet18) {
		return nil
	}
	return Errorf(Conflict, "Instance %s cannot be evacuated, because its root volume has lost its data. Choose a copy with "+
		"`kilonova volume recover %s`, or restore a backup of the server.", in.ID, root.ID).
		WithRemedy(RemedyRecoverVolume, string(root.ID))
}

// hasAllVolumes reports whether an instance without a node has only volumes, none of which an evacuation detaches.
func (t *tables) hasAllVolumes(in *Instance) bool {
	_, hasRoot := t.rootWithoutHost(in)
	return hasRoot && !in.Spec.HasOwnEphemeral() && t.allKnow(commandSet18) &&
		!slices.ContainsFunc(collect(t.local(in.ID)), func(v *Volume) bool { return v.Status == VolumeError })
}

// detachLostVolumes lets an instance without a node start without the volumes that were lost with it.
func (s instanceState) detachLostVolumes(in *Instance) {
	for _, v := range collect(s.t.local(in.ID)) {
		if v.Status == VolumeError {
			s.volume().unbindVolume(v, in.ID)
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
			c.Status.Fault.Message = fmt.Sprintf(
				"The instance was on node %s of the original cluster when the backup was taken.", s.t.hostInText(n.ID))
			c.Mode.Reclaim = 0
			s.saveInstance(c)
		}
		return
	}
	c := in.Clone()
	s.endActions(c, resultError, fmt.Sprintf("The cluster that node %s was part of was restored from a backup.", s.t.hostInText(n.ID)))
	s.offload(c, "")
	s.saveInstance(c)
}
