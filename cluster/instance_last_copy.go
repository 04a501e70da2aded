package cluster

// LastCopyRisk describes an op that discards one of the two copies of an instance's disks.
type LastCopyRisk struct {
	Instance InstanceID
	Keeper   NodeID // the node with the remaining copy
	Dead     bool   // that node is already declared dead
}

func (t *tables) lastCopyRisk(in *Instance, keeper NodeID) LastCopyRisk {
	return LastCopyRisk{in.ID, keeper, t.isDead(keeper)}
}

// LastCopyRisks returns the instances of whose disks an op may discard a copy: the current replica,
// or one end of a move that awaits confirmation. It follows the guards that the command declares.
//
// If the node with the other copy has failed and the failure is not yet detected, the op would
// discard the last copy. Apply cannot know that, so the proposer first checks that the node
// answers.
func (v *View) LastCopyRisks(op Op) (risks []LastCopyRisk) {
	t, guard := tablesOf(v), guardsOf(op).copies
	if guard.risks != nil {
		return guard.risks(v, op)
	}
	if guard.outdated == nil {
		return nil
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
