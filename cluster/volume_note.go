package cluster

import "github.com/tidwall/btree"

// VolumeNote holds what clients have said about a volume or a snapshot, beside its record. Few have
// one, and it is removed with the record.
type VolumeNote struct {
	ID string `json:"id"` // of the volume or the snapshot

	// Fault and Generation identify the failure that Request and Dismissed refer to.
	Fault      string `json:"fault,omitempty"`
	Generation uint64 `json:"generation,omitempty"`
	Request    string `json:"request,omitempty"`   // the API request that failed
	Dismissed  bool   `json:"dismissed,omitempty"` // the user has deleted the message

	Progress string `json:"progress,omitempty"` // of a snapshot, such as "80%"
}

// DismissVolumeMessage deletes the message about the current failure of a volume or a snapshot.
// The status stays, and a later failure has a message again. NotFound if there is no message.
type DismissVolumeMessage struct {
	ID string `json:"id"`
}

// ReportSnapshotProgress is Cinder's os-update_snapshot_status. It is refused unless the snapshot
// is being created or deleted, and it never makes a snapshot available whose data is incomplete.
type ReportSnapshotProgress struct {
	ID       SnapshotID     `json:"id"`
	Status   SnapshotStatus `json:"status"`
	Progress string         `json:"progress,omitempty"` // "": unchanged
}

// Kind implements Op.
func (*DismissVolumeMessage) Kind() Kind { return 277 }

// Kind implements Op.
func (*ReportSnapshotProgress) Kind() Kind { return 278 }

// volumeNoteTables holds the notes on volumes and snapshots.
type volumeNoteTables struct {
	volumeNotes btree.Map[string, *VolumeNote]
}

func (volumeNoteTables) commands() []commandDef {
	return []commandDef{
		op("ScheduleVolume", volumeState.scheduleVolume).
			guards(ungated, outdatesReplica, ignoresLock),
		op("DismissVolumeMessage", volumeState.dismissVolumeMessage).
			guards(ungated, keepsCopies, noServer),
		op("ReportSnapshotProgress", volumeState.reportSnapshotProgress).
			guards(ungated, keepsCopies, noServer),
	}
}

func (volumeNoteTables) tables() []tableDef {
	return []tableDef{
		stored(96, func(t *tables) *btree.Map[string, *VolumeNote] { return &t.volumeNotes }, volumeState.putVolumeNote),
	}
}

func (s volumeState) putVolumeNote(n *VolumeNote) { s.t.volumeNotes.Set(n.ID, n) }

// VolumeNote returns the note on a volume or a snapshot as it applies to the current failure. It is
// empty if there is none.
func (v *View) VolumeNote(id string) VolumeNote { return tablesOf(v).volumeNote(id) }

func (t *tables) volumeNote(id string) VolumeNote {
	now := VolumeNote{ID: id}
	if v, ok := t.volumes.Get(VolumeID(id)); ok {
		now.Fault, now.Generation = v.Fault, v.Generation
	} else if n, ok := t.snapshots.Get(SnapshotID(id)); ok {
		now.Fault, now.Generation = n.Fault, n.Generation
	}
	kept, _ := lookup(&t.volumeNotes, id)
	if kept.Fault == now.Fault && kept.Generation == now.Generation {
		return VolumeNote{id, now.Fault, now.Generation, kept.Request, kept.Dismissed, kept.Progress}
	}
	now.Progress = kept.Progress
	return now
}

func (s volumeState) dismissVolumeMessage(o *DismissVolumeMessage) ([]string, *Error) {
	note := s.t.volumeNote(o.ID)
	if note.Fault == "" || note.Dismissed {
		return nil, missing("Message", o.ID)
	}
	note.Dismissed = true
	s.putVolumeNote(&note)
	return []string{o.ID}, nil
}

func (s volumeState) reportSnapshotProgress(o *ReportSnapshotProgress) ([]string, *Error) {
	n, ok := s.t.snapshots.Get(o.ID)
	if !ok {
		return nil, missingSnapshot(o.ID)
	}
	creation := o.Status == SnapshotCreating || o.Status == SnapshotAvailable || o.Status == SnapshotError
	deletion := o.Status == SnapshotDeleting || o.Status == SnapshotErrorDeleting
	switch {
	case n.Status != SnapshotCreating && n.Status != SnapshotDeleting:
		return nil, Errorf(Invalid, "The status of snapshot %s can be updated only while it is creating or deleting, "+
			"and it is %s.", n.ID, n.Status)
	case n.Status == SnapshotCreating && !creation, n.Status == SnapshotDeleting && !deletion:
		return nil, Errorf(Invalid, "A snapshot that is %s cannot get the status %.64s.", n.Status, o.Status)
	case o.Status == SnapshotAvailable && (n.File.Node != "" && n.File.Format == "" || n.Fault != ""):
		return nil, Errorf(Invalid, "Snapshot %s cannot be available before its host has copied the data.", n.ID)
	}
	if err := checkText("The progress", o.Progress); err != nil {
		return nil, err
	}
	if o.Status != n.Status {
		if _, err := s.updateSnapshot(&UpdateVolumeSnapshot{ID: n.ID, Status: o.Status}); err != nil {
			return nil, err
		}
	}
	if _, there := s.t.snapshots.Get(n.ID); there && o.Progress != "" {
		note := s.t.volumeNote(string(n.ID))
		note.Progress = o.Progress
		s.putVolumeNote(&note)
	}
	return []string{string(n.ID)}, nil
}
