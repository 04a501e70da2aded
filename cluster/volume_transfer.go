package cluster

// TransferID is a UUID in lower-case canonical form.
type TransferID string

// VolumeTransfer is an offer of a volume to any project that presents the key. It ends when it is
// accepted or withdrawn, or when the volume is deleted.
type VolumeTransfer struct {
	ID      TransferID `json:"id"`
	Name    string     `json:"name,omitempty"`
	Key     Hash       `json:"key"`             // SHA-256 of the key, which is random: a slow hash would add nothing
	Alone   bool       `json:"alone,omitempty"` // its snapshots stay with their project
	Created Time       `json:"created"`
}

// OfferVolume begins a transfer. It is refused with Invalid unless the volume, and any snapshots
// that are transferred with it, are available. Apply sets Transfer.Created.
type OfferVolume struct {
	Volume   VolumeID       `json:"volume"`
	Transfer VolumeTransfer `json:"transfer"`
}

// WithdrawVolume ends a transfer that nobody accepted.
type WithdrawVolume struct {
	Transfer TransferID `json:"transfer"`
}

// AcceptVolume completes a transfer by giving the volume to a project. The volume counts towards
// that project's quotas, and the command is refused if it would exceed them. The proposer has
// checked the key, which cannot change while the transfer exists.
type AcceptVolume struct {
	Transfer TransferID `json:"transfer"`
	Project  ProjectID  `json:"project"`
	User     UserID     `json:"user"`
}

// Kind implements Op.
func (*OfferVolume) Kind() Kind    { return 118 }
func (*WithdrawVolume) Kind() Kind { return 119 }
func (*AcceptVolume) Kind() Kind   { return 120 }

func missingTransfer(id TransferID) *Error { return missing("Transfer", string(id)) }

func (s volumeState) offerVolume(o *OfferVolume) ([]string, *Error) {
	old, ok := s.t.volumes.Get(o.Volume)
	if !ok {
		return nil, missingVolume(o.Volume)
	}
	if err := firstOf(checkID("Transfer", o.Transfer.ID), checkText("The transfer's name", o.Transfer.Name)); err != nil {
		return nil, err
	}
	if _, exists := s.t.transfers.Get(string(o.Transfer.ID)); exists {
		return nil, Errorf(Conflict, "Transfer %s exists already", o.Transfer.ID)
	}
	if old.Status != VolumeAvailable || len(old.Attachments) > 0 {
		return nil, invalidVolume("status must be available")
	}
	if err := old.checkUngrouped("transferred"); err != nil {
		return nil, err
	}
	t := o.Transfer
	t.Created = s.t.meta.Time
	for _, n := range s.goAlong(old, &t) {
		if err := n.checkUngrouped("transferred"); err != nil {
			return nil, err
		}
		if n.Status != SnapshotAvailable {
			return nil, Errorf(Invalid, "Invalid snapshot: snapshot: %s status must be available", n.ID)
		}
	}
	v := old.Clone()
	v.Transfer, v.DeletedAt = &t, 0
	v.Status = v.flow()
	s.saveVolume(v)
	return []string{string(t.ID), string(v.ID)}, nil
}

// goAlong are the snapshots of a volume that change their project with it. Those of another project were left there by an earlier transfer.
func (s volumeState) goAlong(v *Volume, t *VolumeTransfer) (all []*VolumeSnapshot) {
	for n := range resolved(&s.t.snapshotsOf, &s.t.snapshots, string(v.ID)+sep) {
		if !t.Alone && !n.File.Remove && n.Project == v.Project {
			all = append(all, n)
		}
	}
	return all
}

func (s volumeState) withdrawVolume(o *WithdrawVolume) ([]string, *Error) {
	old, ok := named(&s.t.transfers, &s.t.volumes, string(o.Transfer))
	if !ok {
		return nil, missingTransfer(o.Transfer)
	}
	v := old.Clone()
	v.Transfer = nil
	v.proceed()
	s.saveVolume(v)
	return []string{string(o.Transfer)}, nil
}

func (s volumeState) acceptVolume(o *AcceptVolume) ([]string, *Error) {
	old, ok := named(&s.t.transfers, &s.t.volumes, string(o.Transfer))
	switch {
	case !ok:
		return nil, missingTransfer(o.Transfer)
	case old.Status != VolumeOffered:
		return nil, invalidVolume("Volume %s status must be awaiting-transfer to be accepted, it is %s.", old.ID, old.Status)
	}
	if err := firstOf(checkID("User", o.User), s.identity().checkProjectIs(o.Project)); err != nil {
		return nil, err
	}
	along := s.goAlong(old, old.Transfer)
	if o.Project != old.Project {
		charges := []charge{old.charge()}
		for _, n := range along {
			charges = append(charges, n.charge())
		}
		if err := firstOf(s.quota().checkVolumeSize(o.Project, old.SizeGiB), s.quota().checkStorage(o.Project, charges...)); err != nil {
			return nil, err
		}
	}
	v := old.Clone()
	v.Project, v.User, v.Transfer = o.Project, o.User, nil
	v.proceed()
	s.saveVolume(v)
	for _, n := range along {
		c := n.Clone()
		c.Project, c.User = o.Project, o.User
		s.saveSnapshot(c)
	}
	return []string{string(o.Transfer), string(v.ID)}, nil
}
