package cluster

// MayWrite reports whether the instance's guest may write to its disks: it is, or is meant to be,
// running or paused. A paused guest can be resumed at any time.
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

// SeveralWrite returns an error if more than one guest may write to a volume, and otherwise nil.
// Such a volume cannot be copied consistently, because each hypervisor sees only the writes of its
// own guest.
func (v *View) SeveralWrite(vol *Volume) *Error { return tablesOf(v).severalWrite(vol) }

func (t *tables) severalWrite(v *Volume) *Error {
	if n := len(t.writers(v)); n > 1 && !v.Traits.ReadOnly {
		return invalidVolume(
			"Volume %s is in use by %d running servers, and can be copied only while at most one of them runs.",
			v.ID, n)
	}
	return nil
}

// copier finds the node that copies a volume: where the guest runs that writes to it, or else the one that has its file.
func (t *tables) copier(v *Volume) (NodeID, *Error) {
	if err := firstOf(t.checkCopyable(v), t.severalWrite(v)); err != nil {
		return "", err
	}
	if all := t.writers(v); v.Backend().NeedsOwner() && v.File.Node != "" && len(all) == 1 {
		return all[0].Node, nil
	}
	return v.File.Node, nil
}
