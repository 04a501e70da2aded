package cluster

// MayWrite tells whether the instance has a guest that may write to its disks: one that runs, or that is paused and goes on when somebody likes.
func (i *Instance) MayWrite() bool {
	return i.Node != "" && (i.Wanted == WantOn || i.Wanted == WantPaused || i.Status.Power == PowerRunning || i.Status.Power == PowerPaused)
}

// writers gives the instances whose guests may write to a volume.
func (t *tables) writers(v *Volume) []*Instance {
	var all []*Instance
	for i := range v.Attachments {
		in, ok := t.instances.Get(v.Attachments[i].Instance)
		if ok && in.MayWrite() {
			all = append(all, in)
		}
	}
	return all
}

// SeveralWrite refuses to copy a volume to which more than one guest may write: each hypervisor knows what its own guest writes, and a copy would have the rest of it or
// not, by chance. It is nil for any other volume.
func (v *View) SeveralWrite(vol *Volume) *Error { return tablesOf(v).severalWrite(vol) }

func (t *tables) severalWrite(v *Volume) *Error {
	if n := len(t.writers(v)); n > 1 && !v.Traits.ReadOnly {
		return t.wording.invalidVolume(
			"Volume %s is in use by %d running servers, and can be copied only while at most one of them runs.",
			v.ID, n)
	}
	return nil
}

// copier finds the node that copies a volume: where the guest runs that writes to it, or else the one that has its file.
func (t *tables) copier(v *Volume) (NodeID, *Error) {
	if !t.allKnow(Version9Commands) {
		return v.File.Node, nil
	}
	if err := t.severalWrite(v); err != nil {
		return "", err
	}
	if all := t.writers(v); v.Backend().NeedsOwner() && v.File.Node != "" && len(all) == 1 {
		return all[0].Node, nil
	}
	return v.File.Node, nil
}
