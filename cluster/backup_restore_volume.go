package cluster

import (
	"maps"
	"slices"
	"strings"
)

// The statuses of a volume during a restore, and after one that failed.
const (
	VolumeRestoring      VolumeStatus = "restoring-backup"
	VolumeErrorRestoring VolumeStatus = "error_restoring"
)

// RestoreVolumeBackup restores the backup of a volume, either to a detached Volume or to a New one.
// The result names the volume.
type RestoreVolumeBackup struct {
	Restore RestoreRequest `json:"restore"`
	Volume  VolumeID       `json:"volume,omitempty"`
	New     *Volume        `json:"new,omitempty"`    // as in CreateVolume, without a source
	Hints   VolumeHints    `json:"hints,omitzero"`   // for New
	Silent  []NodeID       `json:"silent,omitempty"` // nodes that do not answer the proposer
}

// Kind implements Op.
func (*RestoreVolumeBackup) Kind() Kind { return 400 }

// Unrestored reports whether the volume was created for a restore and has no data. It must never
// become an empty volume.
func (v *Volume) Unrestored() bool {
	return v.File.SizeGiB == 0 && v.Source != nil && v.Source.Backup != ""
}

// SurvivedRestore reports whether a restore to the volume failed and left its earlier data usable.
func (v *Volume) SurvivedRestore() bool { return v.Status == VolumeErrorRestoring && !v.Unrestored() }

func (s backupState) restoreVolumeBackup(o *RestoreVolumeBackup) ([]string, *Error) {
	v, err := s.restoreDestination(o)
	if err != nil {
		return nil, err
	}
	b, err := s.t.restorableBackup(&o.Restore, BackupOfVolume, v.Project)
	if err != nil {
		return nil, err
	}
	saved := &b.Saved.Volumes[0]
	if err := checkRestoredSize(b, saved.ID, v); err != nil {
		return nil, err
	}
	r := &BackupRestore{ID: o.Restore.ID, Backup: b.ID}
	if r.Node, err = s.chooseRestoreNode(v, o); err != nil {
		return nil, err
	}
	r.setSpace(SpaceIn(v.Backend(), v.SizeGiB))
	s.markRestored(r, v, RestoredVolume{Disk: string(saved.ID), New: o.New != nil})
	s.beginRestore(r, b)
	return []string{string(v.ID)}, nil
}

// restoreDestination returns a copy of the existing volume, or the new one. Neither is stored.
func (s backupState) restoreDestination(o *RestoreVolumeBackup) (*Volume, *Error) {
	if o.New != nil {
		if o.Volume != "" || o.New.Source != nil {
			return nil, Errorf(Invalid, "A new volume for a restore cannot have another source.")
		}
		return s.volume().makeVolume(o.New)
	}
	v, ok := s.t.volumes.Get(o.Volume)
	if !ok {
		return nil, missingVolume(o.Volume)
	}
	if len(v.Attachments) > 0 || !slices.Contains([]VolumeStatus{VolumeAvailable, VolumeErrorRestoring, VolumeError}, v.Status) {
		return nil, invalidVolume("Volume to be restored to must be available")
	}
	return v.Clone(), firstOf(v.checkNotImporting(), s.t.checkOverwritable(v))
}

// checkOverwritable refuses to replace data that something has yet to read.
func (t *tables) checkOverwritable(v *Volume) *Error {
	for b := range t.creatingFrom(string(v.ID)) {
		if b.Source.Snapshot == "" {
			return invalidVolume("Volume %s is being backed up.", v.ID)
		}
	}
	if v.File.Remove || v.File.Next.Node != "" || t.isCopied(v.ID, "") {
		return invalidVolume("Volume %s is being moved, copied or deleted.", v.ID)
	}
	return nil
}

func checkRestoredSize(b *Backup, saved VolumeID, v *Volume) *Error {
	d, ok := b.Disk(string(saved))
	if !ok {
		return invalidBackup("Backup %s has no data of volume %s.", b.ID, saved)
	}
	if need := giBFor(d.Bytes); need > v.SizeGiB {
		return invalidVolume("volume size %d is too small to restore backup of size %d.", v.SizeGiB, need)
	}
	return nil
}

// chooseRestoreNode prefers the volume's own node. The old data is not read, so any other node with
// enough space will do. With scheduler hints it may store other volumes, unless it refuses.
func (s backupState) chooseRestoreNode(v *Volume, o *RestoreVolumeBackup) (NodeID, *Error) {
	if o.New != nil && !o.Hints.Empty() {
		placed := v.Clone()
		if err := s.volume().placeByHints(placed, &ScheduleVolume{Hints: o.Hints, Silent: o.Silent}); err != nil || placed.File.Node != "" {
			return placed.File.Node, err
		}
	}
	nodes := s.volume().volumeNodes(v.Backend(), o.Silent)
	if i := slices.IndexFunc(nodes, func(n *Node) bool { return n.ID == v.File.Node }); i > 0 {
		nodes[0], nodes[i] = nodes[i], nodes[0]
	}
	for _, n := range nodes {
		if plan := (hintPlan{state: s.state, added: map[NodeID]Space{}}); plan.reserve(v, n) {
			return n.ID, nil
		}
	}
	return "", unsatisfiable("no available host reaches the backend %s and has %d GiB free for the restore.", v.Backend().Name(), v.SizeGiB)
}

// markRestored adds a volume to a restore, and stores the volume.
func (s backupState) markRestored(r *BackupRestore, v *Volume, d RestoredVolume) {
	if d.New && s.t.allKnow(CommandSet20) { // A dead node may have a standby's earlier copy.
		v.File.Given = max(v.File.Given, s.t.lastGiven(string(v.ID)))
	}
	backend := v.Backend()
	d.Volume, d.Place, d.Lost = v.ID, v.newPlace(), v.Status == VolumeError
	d.SizeGiB = v.SizeGiB
	d.setBackend(backend)
	r.Volumes = append(r.Volumes, d)
	if d.New {
		v.Source = &VolumeSource{Backup: r.Backup}
		if r.Server.ID != "" && s.t.allKnow(commandSet17) {
			v.Source.Saved = VolumeID(d.Disk)
		}
	}
	v.Restore, v.Status = r.ID, VolumeRestoring
	v.noteFault("")
	v.Generation++
	s.volume().saveVolume(v)
}

func (t *tables) volumeObstacle(r *BackupRestore) string {
	for _, d := range r.Volumes {
		v, ok := t.volumes.Get(d.Volume)
		if !ok || v.File.Remove {
			return "volume " + string(d.Volume) + " was deleted"
		}
		if v.Restore != r.ID || v.Status != VolumeRestoring {
			return "the status of volume " + string(v.ID) + " was changed"
		}
		if r.Server.ID == "" || d.Attach != "" {
			continue
		}
		if a, ok := v.AttachmentTo(r.Server.ID); !ok || a.State == Detaching {
			return "volume " + string(v.ID) + " was detached"
		}
	}
	return ""
}

// switchVolumes makes the restored data the volumes' files.
func (s backupState) switchVolumes(r *BackupRestore) {
	b, _ := s.t.restoreSource(r)
	for _, d := range r.Volumes {
		old, _ := s.t.volumes.Get(d.Volume)
		v := old.Clone()
		v.Restore = ""
		s.volume().recallVolume(v)
		if v.Unrestored() {
			v.File.Node = "" // There is no old file to remove.
		}
		s.volume().replaceFile(v, VolumePlace{r.Node, d.Place}, v.SizeGiB, fromData(b.Saved.volumeTimeline(VolumeID(d.Disk), b.DataTime())))
		if saved, ok := b.Saved.Volume(VolumeID(d.Disk)); ok {
			v.Traits.Bootable, v.ImageMetadata = saved.Traits.Bootable, s.t.restoredProperties(b, r.Server.ID, saved.ImageMetadata)
			if !d.New && r.Server.ID == "" && len(saved.Metadata) > 0 {
				v.Metadata = restoredMetadata(saved.Metadata, v.Metadata)
			}
		}
		s.volume().saveVolume(v)
	}
}

// restoredMetadata replaces a volume's metadata, as Cinder does, but not its number of copies.
func restoredMetadata(saved, present map[string]string) map[string]string {
	m := maps.Clone(saved)
	delete(m, KeyReplicas)
	if replicas, ok := present[KeyReplicas]; ok {
		m[KeyReplicas] = replicas
	}
	return m
}

// releaseRestoredVolume takes a volume out of a restore that failed.
func (s backupState) releaseRestoredVolume(r *BackupRestore, d RestoredVolume, why string) {
	old, ok := s.t.volumes.Get(d.Volume)
	if !ok || old.Restore != r.ID {
		return
	}
	v := old.Clone()
	v.Restore = ""
	v.Generation++
	if v.File.SizeGiB == 0 && !v.File.Remove && (d.New || d.Lost) {
		v.File.Node = ""
	}
	v.Fault = clip("The restore failed: "+why, maxText)
	if s.t.isLost(old) {
		v.Fault = lostFault("The volume's file is lost, and its restore failed: " + strings.TrimSuffix(why, "."))
	}
	switch {
	case v.Status != VolumeRestoring: // Another command has set it.
	case s.t.isLost(v):
		v.Status = v.flow()
	case v.Unrestored() && !d.Lost:
		v.Status = VolumeErrorRestoring
	case d.Lost:
		v.Status = VolumeError
	case r.Server.ID != "": // The server reports the failure, and goes on using the volume.
		v.Status, v.Fault = v.flow(), ""
	default:
		v.Status = VolumeErrorRestoring
		v.Fault = clip("The restore failed, and the volume keeps its earlier data: "+why, maxText)
	}
	s.volume().saveVolume(v)
	if d.Attach != "" && !v.File.Remove { // Nobody has asked for this volume by itself.
		s.volume().endVolume(v)
	}
}
