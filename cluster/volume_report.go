package cluster

func (s volumeState) reportVolumes(o *ReportVolumes) ([]string, *Error) {
	if _, ok := s.t.nodes.Get(o.Node); !ok {
		return nil, missing("Node", string(o.Node))
	}
	n := len(o.Volumes) + len(o.Snapshots) + len(o.Attachments) + len(o.Cleared) + len(o.Checked)
	if err := checkAmount("The number of reports", int64(n), 0, maxReports); err != nil {
		return nil, err
	}
	for i := range o.Volumes {
		s.volumeSaid(o.Node, &o.Volumes[i])
	}
	for i := range o.Snapshots {
		s.snapshotSaid(o.Node, &o.Snapshots[i])
	}
	for i := range o.Attachments {
		s.attachmentSaid(o.Node, &o.Attachments[i])
	}
	for i := range o.Cleared {
		s.cleared(o.Node, &o.Cleared[i])
	}
	for i := range o.Checked {
		s.fileChecked(o.Node, &o.Checked[i])
	}
	return nil, nil
}

func (s volumeState) volumeSaid(node NodeID, r *VolumeReport) {
	old, ok := s.t.volumes.Get(r.ID)
	switch {
	case ok && (r.Retyped != 0 || old.Retype != nil && r.Error != "" && old.File.Node == node):
		s.retypeSaid(old, node, r)
		return
	case ok && (r.Copied != 0 || old.copiedTo(node)):
		s.volumeCopied(old, node, r)
		return
	case ok && r.Came != 0:
		s.volumeCame(old, node, r)
		return
	case ok && r.Error != "" && old.File.Next.Node == node:
		s.volumeKept(old, node, r)
		return
	case !ok || old.File.Node != node:
		return
	}
	if r.Gone {
		if old.File.Remove {
			s.dropVolume(old)
		}
		return
	}
	v := old.Clone()
	if r.SizeGiB > v.File.SizeGiB && r.Edition == v.File.Edition && !v.File.Remove && (v.File.Next.Node == "" || v.File.SizeGiB == 0) {
		// However old the report: the file has that size now, and never becomes smaller.
		v.File.SizeGiB, v.File.Progress = r.SizeGiB, 0
		v.SizeGiB = max(v.SizeGiB, r.SizeGiB)
		v.proceed()
		if old.File.SizeGiB == 0 && v.Source.Copies() && v.Source.Snapshot == "" && s.t.suspicionOfOriginal(v.Source.Volume) != "" {
			s.markLost(v, 0, "The volume is a copy of a file that has turned out to be bad")
		}
		if v.File.SizeGiB == v.SizeGiB {
			s.extended(v, resultSuccess, "")
		}
	}
	if r.Generation == v.Generation {
		s.hear(v, r)
		if v.Status == VolumeErrorExtending {
			s.extended(v, resultError, v.Fault)
		}
	}
	if v.File != old.File || v.Status != old.Status || v.Fault != old.Fault || v.Upload != old.Upload {
		s.saveVolume(v)
	}
}

// suspicionOfOriginal is suspicion for a volume whose copy has just been completed.
func (t *tables) suspicionOfOriginal(id VolumeID) string {
	if v, ok := t.volumes.Get(id); ok {
		return t.suspicion(v)
	}
	return ""
}

// proceed sets the status that follows from what a volume has, unless somebody or a fault said otherwise.
func (v *Volume) proceed() {
	switch v.Status {
	case VolumeDeleting, VolumeError, VolumeErrorDeleting, VolumeErrorExtending, VolumeErrorRestoring, VolumeMaintenance, VolumeReserved:
		return
	case VolumeReverting:
		return
	}
	v.Status = v.flow()
}

// hear takes in what a node says about what it was asked last.
func (s volumeState) hear(v *Volume, r *VolumeReport) {
	why := clip(r.Error, maxText)
	switch {
	case r.Uploaded:
		v.Upload, v.File.Progress = nil, 0
		v.noteFault(why)
		v.proceed()
	case why == "":
		v.File.Progress = min(max(r.Progress, 0), 100)
	case v.File.Remove:
		v.Status, v.Fault = VolumeErrorDeleting, why
	case v.File.SizeGiB == 0:
		v.Status, v.Fault = VolumeError, why
	case v.File.SizeGiB < v.SizeGiB && s.t.isLost(v) && len(v.Attachments) == 0: // It must stay recoverable.
		v.Status, v.SizeGiB = VolumeError, v.File.SizeGiB
	case v.File.SizeGiB < v.SizeGiB:
		v.Status = VolumeErrorExtending
		v.noteFault(why)
	default:
		v.noteFault(why)
	}
}

func (s volumeState) snapshotSaid(node NodeID, r *SnapshotReport) {
	old, ok := s.t.snapshots.Get(r.ID)
	if ok && old.File.Next == node {
		s.snapshotMoveReported(old, r)
		return
	}
	if !ok || old.File.Node != node {
		return
	}
	if old.File.RevertPlace != 0 {
		s.revertReported(old, r)
		return
	}
	if r.Gone {
		if old.File.Remove {
			s.dropSnapshot(old)
			s.settleImage(old.For)
			s.deleteLeftover(old.Volume)
		}
		return
	}
	if r.Generation != old.Generation {
		return
	}
	n := old.Clone()
	switch {
	case r.Error != "" && n.File.Remove:
		n.Status, n.Fault = SnapshotErrorDeleting, clip(r.Error, maxText)
	case r.Error != "":
		n.Status, n.Fault = SnapshotError, clip(r.Error, maxText)
	case oneOf("", r.Format, "raw", "qcow2") == nil && !n.File.Remove && n.File.Format == "":
		n.File.Format, n.Status, n.Fault = r.Format, SnapshotAvailable, ""
		if why := s.t.suspicionOfOriginal(n.Volume); why != "" && old.Status == SnapshotCreating {
			n.Status, n.Fault = SnapshotError, clip("The snapshot failed: "+why+".", maxText)
		}
	default:
		return
	}
	s.saveSnapshot(n)
	s.settleImage(n.For)
}

// changeDomain has an instance's node look at its domain again: it is wanted otherwise than a moment ago.
func (s volumeState) changeDomain(in *Instance) {
	c := in.Clone()
	c.Generation++
	s.instance().saveInstance(c)
}

// extended ends what the instances that have a volume say of its growth.
func (s volumeState) extended(v *Volume, result, details string) {
	for i := range v.Attachments {
		id := v.Attachments[i].Instance
		a := s.instance().lastAction(id) // where it began when a former build took part
		for _, own := range s.instance().actionsOf(id) {
			if own.Volume == v.ID && own.open() {
				a = own
			}
		}
		if a != nil && a.Kind == actionExtendVolume && a.open() {
			s.instance().finish(a, result, details)
		}
	}
}
