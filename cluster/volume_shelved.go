package cluster

// A shelved instance has no replica. If it asks for one, each of its local volumes has a second copy
// of its own meanwhile, as a detached volume with KeyReplicas has.

// Shelved reports whether the volume belongs to a shelved instance that asks for a replica.
func (v *Volume) Shelved() bool {
	return len(v.Attachments) == 1 && v.Attachments[0].Shelved && !v.Backend().ClusterWide()
}

// settleShelvedVolumes sets Attachment.Shelved for an instance that is about to be stored.
func (s volumeState) settleShelvedVolumes(in *Instance) {
	stored, ok := s.t.instances.Get(in.ID)
	if !ok || !in.Mode.away() && !stored.Mode.away() || !s.t.allKnow(commandSet17) {
		return
	}
	shelved := in.Mode.away() && s.t.asksReplica(in)
	for _, old := range collect(s.t.local(in.ID)) {
		if a, _ := old.AttachmentTo(in.ID); a.Shelved != shelved {
			v := old.Clone()
			a, _ = v.AttachmentTo(in.ID)
			a.Shelved = shelved
			s.saveVolume(v)
		}
	}
}
