package cluster

// rootToExtend returns an instance's flavor root if it is smaller than the flavor's disk, or nil.
// See Attachment.FlavorRoot.
func (s instanceState) rootToExtend(in *Instance, f *Flavor) *Volume {
	for _, v := range s.volume().volumesOf(in.ID) {
		if a, _ := v.AttachmentTo(in.ID); a.FlavorRoot && v.SizeGiB < f.DiskGiB {
			return v
		}
	}
	return nil
}

// checkRootExtension refuses a resize whose flavor root cannot be extended. to is the destination,
// or "" if there is none yet.
func (s instanceState) checkRootExtension(in *Instance, f *Flavor, to NodeID) *Error {
	v := s.rootToExtend(in, f)
	if v == nil {
		return nil
	}
	if v.Status != VolumeInUse {
		return invalidVolume("The root volume %s must be in-use to be extended, but it is %s.", v.ID, v.Status)
	}
	if n, ok := s.t.nodes.Get(to); ok {
		if err := s.t.checkPoolSpace(v.Backend(), n, f.DiskGiB-v.SizeGiB); err != nil {
			return err
		}
	}
	return s.volume().checkExtension(v, f.DiskGiB)
}

// extendRoot extends the flavor root of an instance that a resize has brought to its destination.
// A volume cannot shrink, so this waits until nothing can refuse the resize.
func (s instanceState) extendRoot(in *Instance) {
	if v := s.rootToExtend(in, &in.Spec.Flavor); v != nil {
		s.volume().growVolume(v, in.Spec.Flavor.DiskGiB)
	}
}
