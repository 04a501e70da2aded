package cluster

import "cmp"

// attachmentSaid takes in what the node of an instance says about one of its volumes.
//
// A report may be committed long after it was made: its daemon has died, or has given it up for lost, and has tried again since. So a volume is freed by one word alone, that
// the guest does not have it, from a node that knew that it shall not. Nothing that such a node does afterwards gives it to the guest.
func (s volumeState) attachmentSaid(node NodeID, r *AttachmentReport) {
	v, ok := s.t.volumes.Get(r.Volume)
	if !ok || r.Generation != 0 && r.Generation != v.Generation {
		return
	}
	a, ok := v.AttachmentTo(r.Instance)
	in, there := s.t.instances.Get(r.Instance)
	if !ok || !there || in.Node != node || in.Epoch != r.Epoch {
		return
	}
	why := clip(r.Error, maxText)
	switch {
	case a.State == Attaching && r.Joins:
		if stage := s.t.nextJoin(v, in); stage != "" {
			s.setJoin(v, in, stage)
		}
	case a.State == Attaching && r.Attached:
		s.setAttachment(v, in, Attached, "")
		s.instance().endVolumeAction(in, v.ID, resultSuccess, "")
	case a.State == Attaching && why != "" && a.optional(in):
		s.withdraw(v, in, why)
	case a.State == Detaching && r.Detached && a.Refused != "":
		s.failAttachment(v, in, a.Refused)
	case a.State == Detaching && r.Detached:
		s.unbindVolume(v, in.ID)
		s.instance().endVolumeAction(in, v.ID, resultSuccess, "")
	case a.Refused != "" && r.Generation == 0: // the same refusal once more, from before the upgrade
	case a.State == Detaching && why != "" && a.Refused != "": // it has the volume after all, which is what was asked for
		s.setAttachment(v, in, Attached, "")
		s.instance().renameWaitingVolumes(in)
		s.changeDomain(in)
		s.instance().endVolumeAction(in, v.ID, resultSuccess, "")
	case a.State == Detaching && why != "":
		s.setAttachment(v, in, Attached, why)
		s.instance().renameWaitingVolumes(in)
		s.changeDomain(in)
		s.instance().endVolumeAction(in, v.ID, resultError, why)
	}
}

// optional tells whether an instance does well without the volume.
func (a *Attachment) optional(in *Instance) bool { return !a.Boot && in.Status.VM != VMBuilding }

// withdraw has an instance's node see that its guest is without a volume that it did not take.
func (s volumeState) withdraw(v *Volume, in *Instance, why string) {
	c := v.Clone()
	a, _ := c.AttachmentTo(in.ID)
	a.State, a.Refused = Detaching, why
	c.Generation++
	s.saveVolume(c)
	s.instance().renameWaitingVolumes(in)
	s.changeDomain(in)
}

// failAttachment ends an attachment that has not come about. The caller knows that the guest does not have the volume, and will not get it.
func (s volumeState) failAttachment(v *Volume, in *Instance, why string) {
	c := s.unbindVolume(v, in.ID).Clone()
	c.noteFault(why)
	s.saveVolume(c)
	s.changeDomain(in)
	s.instance().endVolumeAction(in, v.ID, resultError, why)
}

// builtWith has a new instance, whose domain is there, have the volumes that it was made with: the domain was not defined without them.
// Those whose file could not be made, or is old, are the exception, and their node says so.
func (s volumeState) builtWith(in *Instance) {
	for _, v := range s.volumesOf(in.ID) {
		if a, _ := v.AttachmentTo(in.ID); a.State == Attaching && a.At == in.Times.Created && v.File.SizeGiB > 0 && !v.unfitFor(a) {
			s.setAttachment(v, in, Attached, "")
		}
	}
}

// nodeless tells whether an instance has no node, and none is looked for: it is offloaded, or in error.
func (i *Instance) nodeless() bool {
	return i.Node == "" && i.Op == nil && i.Wanted != WantDeleted && !i.WaitsForNode()
}

// leftWith settles the volumes of a nodeless instance, of which no node will speak. It is called whenever an instance is stored. One that is offloaded is put together with what
// it was to get when it comes back; one in error has what it was made with, until it is deleted. The other volumes are free.
func (s volumeState) leftWith(in *Instance) {
	if !in.nodeless() {
		return
	}
	for _, v := range s.volumesOf(in.ID) {
		switch a, _ := v.AttachmentTo(in.ID); {
		case a.State == Attached:
		case a.State == Attaching && (in.Status.VM == VMOffloaded || a.At == in.Times.Created):
			s.setAttachment(v, in, Attached, v.Fault)
			s.instance().endVolumeAction(in, v.ID, resultSuccess, "")
		case a.Shown() == Attaching:
			s.unbindVolume(v, in.ID)
			s.instance().endVolumeAction(in, v.ID, resultError, cmp.Or(a.Refused, "The instance has no host."))
		default:
			s.unbindVolume(v, in.ID)
			s.instance().endVolumeAction(in, v.ID, resultSuccess, "")
		}
	}
}

func (s volumeState) setAttachment(v *Volume, in *Instance, to AttachmentState, fault string) {
	c := v.Clone()
	a, _ := c.AttachmentTo(in.ID)
	a.State, a.At, a.Refused = to, s.t.meta.Time, ""
	c.noteFault(fault)
	c.proceed()
	s.saveVolume(c)
}
