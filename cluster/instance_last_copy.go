package cluster

import "slices"

// LastCopyRisk describes an op that discards one of the two copies of an instance's disks.
type LastCopyRisk struct {
	Instance InstanceID
	Keeper   NodeID // the node with the remaining copy
	Dead     bool   // that node is already declared dead

	// Volume is set instead of Instance for an op after which the second copy of a detached volume is out of date.
	Volume VolumeID
}

func (t *tables) lastCopyRisk(in *Instance, keeper NodeID) LastCopyRisk {
	return LastCopyRisk{Instance: in.ID, Keeper: keeper, Dead: t.isDead(keeper)}
}

// LastCopyRisks returns the instances of whose disks an op may discard a copy: the current replica,
// or one end of a move that awaits confirmation. It follows the guards that the command declares.
//
// If the other copy or its node has failed and the failure is not yet detected, the op would outdate
// the last good copy. Apply cannot know that, so the proposer first has that node check its files.
func (v *View) LastCopyRisks(op Op) (risks []LastCopyRisk) {
	t, guard := tablesOf(v), guardsOf(op).copies
	if guard.risks != nil {
		return guard.risks(v, op)
	}
	if o, ok := op.(attachingOp); ok {
		for _, id := range o.attaches() {
			if vol, ok := t.volumes.Get(id); ok && vol.File.Copy.Serves() && !t.outOfReach(vol.File.Node, vol) {
				risks = append(risks, LastCopyRisk{Volume: id, Keeper: vol.File.Node})
			}
		}
	}
	if guard.outdated == nil {
		return risks
	}
	for _, id := range guard.outdated(v, op) {
		if in, ok := t.instances.Get(id); ok && in.Node != "" && in.CurrentReplica() != nil {
			risks = append(risks, t.lastCopyRisk(in, in.Node))
		}
	}
	return risks
}

// LastCopyRisk returns the first of LastCopyRisks. Only an op on a volume group can have more.
func (v *View) LastCopyRisk(op Op) (LastCopyRisk, bool) {
	if risks := v.LastCopyRisks(op); len(risks) > 0 {
		return risks[0], true
	}
	return LastCopyRisk{}, false
}

func (o *EndMove) risks(v *View) []LastCopyRisk {
	t := tablesOf(v)
	in, ok := t.instances.Get(o.ID)
	if !ok || in.Op == nil || in.Op.Step != StepWaiting {
		return nil
	}
	from := in.Op.Move.From
	if _, there := t.nodes.Get(from); !there || from == in.Node {
		return nil
	}
	if o.Revert {
		return []LastCopyRisk{t.lastCopyRisk(in, from)}
	}
	return []LastCopyRisk{t.lastCopyRisk(in, in.Node)}
}

// risks has one for each disk of which the node has a kept or a set-aside copy, as those go with it.
func (o *RemoveNode) risks(v *View) (risks []LastCopyRisk) {
	t := tablesOf(v)
	if o.Force {
		return nil
	}
	var owners []string
	for c := range v.SetAsideOn(o.ID) {
		owners = append(owners, c.Owners()...)
	}
	for in := range values(&t.instances) {
		if slices.ContainsFunc(in.Copies.Kept, func(c KeptCopy) bool { return c.Node == o.ID }) {
			owners = append(owners, string(in.ID))
		}
	}
	slices.Sort(owners)
	for _, id := range slices.Compact(owners) {
		if in, ok := t.instances.Get(InstanceID(id)); ok && in.Node != "" && in.Wanted != WantDeleted {
			risks = append(risks, t.lastCopyRisk(in, in.Node))
		} else if vol, ok := t.volumes.Get(VolumeID(id)); ok && vol.File.Node != "" && !vol.File.Remove {
			risks = append(risks, LastCopyRisk{Volume: vol.ID, Keeper: vol.File.Node, Dead: t.isDead(vol.File.Node)})
		}
	}
	return risks
}

// attachingOp is an op that lets guests write to existing volumes.
type attachingOp interface {
	attaches() []VolumeID
}

func (o *AttachVolume) attaches() []VolumeID { return []VolumeID{o.Volume} }

func (o *CreateInstances) attaches() (all []VolumeID) {
	for i := range o.Items {
		for _, v := range o.Items[i].Volumes {
			if v.Existing != "" {
				all = append(all, v.Existing)
			}
		}
	}
	return all
}

func (o *UnshelveInstance) risks(v *View) (risks []LastCopyRisk) {
	t := tablesOf(v)
	for vol := range t.local(o.ID) {
		if vol.File.Copy.Serves() && !t.outOfReach(vol.File.Node, vol) {
			risks = append(risks, LastCopyRisk{Volume: vol.ID, Keeper: vol.File.Node})
		}
	}
	return risks
}

// risks has one if a volume in the replica outlives the instance, and would be left with the file on a
// node that is not known to have failed.
func (o *DeleteInstance) risks(v *View) []LastCopyRisk {
	t := tablesOf(v)
	if in, ok := t.instances.Get(o.ID); ok && !in.givenUp() && !t.primaryFailed(in) && t.leavesVolumes(in) {
		return []LastCopyRisk{t.lastCopyRisk(in, in.Node)}
	}
	return nil
}
