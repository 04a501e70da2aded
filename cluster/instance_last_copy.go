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

// LastCopyRisk reports whether an op may discard a copy of an instance's disks: its current
// replica, or one end of a move that awaits confirmation.
//
// If the node with the other copy has failed and the failure is not yet detected, the op would
// discard the last copy. Apply cannot know that, so the proposer first checks that the node
// answers.
func (v *View) LastCopyRisk(op Op) (LastCopyRisk, bool) {
	if o, ok := op.(*EndMove); ok {
		return tablesOf(v).endMoveRisk(o)
	}
	in, ok := v.Instance(tablesOf(v).goesPastReplica(op))
	if !ok || in.Node == "" || in.CurrentReplica() == nil {
		return LastCopyRisk{}, false
	}
	return tablesOf(v).lastCopyRisk(in, in.Node), true
}

func (t *tables) endMoveRisk(o *EndMove) (LastCopyRisk, bool) {
	in, ok := t.instances.Get(o.ID)
	if !ok || in.Op == nil || in.Op.Step != StepWaiting {
		return LastCopyRisk{}, false
	}
	from := in.Op.Move.From
	if _, there := t.nodes.Get(from); !there || from == in.Node {
		return LastCopyRisk{}, false
	}
	if o.Revert {
		return t.lastCopyRisk(in, from), true
	}
	return t.lastCopyRisk(in, in.Node), true
}

// goesPastReplica names the instance to whose disks an op does something that their mirror cannot follow; see ageReplica and ageTouched.
func (t *tables) goesPastReplica(op Op) InstanceID {
	switch o := op.(type) {
	case *SetPower:
		if in, ok := t.instances.Get(o.ID); ok && (o.Action == actionSuspend || in.Replica != nil && t.parted(in)) {
			return o.ID
		}
	case *BeginMove:
		if o.What != OpEvacuate {
			return o.ID
		}
	case *BeginCapture:
		return o.ID
	case *CaptureVolumes:
		return o.ID
	case *RebuildInstance:
		return o.ID
	case *RetireReplica:
		return o.ID
	case *AttachVolume:
		if v, ok := t.volumes.Get(o.Volume); ok && !v.Backend().ClusterWide() {
			return o.Attachment.Instance
		}
	default:
		if v, ok := t.volumes.Get(t.worksOn(op)); ok && !v.Backend().ClusterWide() && len(v.Attachments) > 0 {
			return v.Attachments[0].Instance // one that several have is in no replica
		}
	}
	return ""
}

// worksOn names the volume whose file an op has a node take off, change or copy.
func (t *tables) worksOn(op Op) VolumeID {
	switch o := op.(type) {
	case *DetachVolume:
		return o.Volume
	case *ExtendVolume:
		return o.ID
	case *UploadVolume:
		return o.ID
	case *CreateVolumeSnapshot:
		return o.Snapshot.Volume
	case *CreateVolume:
		if from := o.Volume.Source; from != nil {
			return from.Volume
		}
	case *UpdateVolume:
		if o.Status != "" {
			return o.ID
		}
	case *UpdateVolumeSnapshot:
		if n, ok := t.snapshots.Get(o.ID); ok && o.Status != "" {
			return n.Volume
		}
	}
	return ""
}
