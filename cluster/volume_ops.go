package cluster

// CreateVolume creates a volume. The proposer fills in ID, Project, User, Name, Description,
// SizeGiB, Type, Traits.Zone, Traits.Multiattach, Metadata, Source with one of Image, Snapshot and
// Volume, and the Secret of an encrypted volume. Apply derives the rest. It is refused with
// OverQuota beyond the project's limits.
type CreateVolume struct {
	Volume Volume       `json:"volume"`
	Origin VolumeOrigin `json:"origin,omitzero"` // of an imported volume
}

// UpdateVolume changes what a user, or with Status an administrator, may change at any time. A nil field stays as it is.
type UpdateVolume struct {
	ID            VolumeID           `json:"id"`
	Revision      uint64             `json:"revision,omitempty"`
	Name          *string            `json:"name,omitempty"`
	Description   *string            `json:"description,omitempty"`
	Metadata      *map[string]string `json:"metadata,omitempty"`
	ImageMetadata *map[string]string `json:"image_metadata,omitempty"`
	Bootable      *bool              `json:"bootable,omitempty"`
	ReadOnly      *bool              `json:"read_only,omitempty"` // only while nothing has it attached
	Status        VolumeStatus       `json:"status,omitempty"`    // "": stays
	Type          string             `json:"type,omitempty"`      // another one of the same kind; "": stays
	From          []VolumeStatus     `json:"from,omitempty"`      // Invalid when the status is none of these; empty: whatever it is
}

// DeleteVolume deletes a volume: at once if it has no file, and otherwise when its node reports the
// file removed. It is refused with Invalid while the volume is attached, is being copied, or has
// snapshots. Cascade deletes the snapshots too, and Force ignores the volume's status.
type DeleteVolume struct {
	ID      VolumeID `json:"id"`
	Force   bool     `json:"force,omitempty"`
	Cascade bool     `json:"cascade,omitempty"`
}

// ExtendVolume makes a volume larger. With InUse also one that is attached.
type ExtendVolume struct {
	ID      VolumeID `json:"id"`
	SizeGiB int64    `json:"size_gib"`
	InUse   bool     `json:"in_use,omitempty"`
	By      By       `json:"by,omitzero"` // for the records of the instances that have it
}

// AttachVolume attaches a volume to an instance. The proposer fills in the ID, Instance and options
// of Attachment, and Apply chooses Device if it is empty. A local volume on another node is moved
// to the instance's node. The command is refused with Conflict if the volume cannot move, which is
// always so before command set 7.
type AttachVolume struct {
	Volume     VolumeID   `json:"volume"`
	Attachment Attachment `json:"attachment"`
	By         By         `json:"by"`

	// New is created first, as in CreateVolume, and has the ID Volume. It must have no source. If it
	// cannot be attached, it is not created.
	New *Volume `json:"new,omitempty"`
}

// DetachVolume detaches a volume from an instance. The attachment is deleted when the instance's
// node reports the detach, or at once if the instance has no node. Detaching a volume that is being
// detached is not an error.
type DetachVolume struct {
	Volume   VolumeID   `json:"volume"`
	Instance InstanceID `json:"instance"`
	By       By         `json:"by"`
}

// UpdateAttachment sets whether a volume is deleted together with its instance.
type UpdateAttachment struct {
	Volume              VolumeID   `json:"volume"`
	Instance            InstanceID `json:"instance"`
	DeleteOnTermination bool       `json:"delete_on_termination"`
}

// UploadVolume creates an image from a volume. The image's record is created at once, and becomes
// active when its data is stored. Node does the work if the volume has no file yet, or is detached
// and on a backend that needs an owner.
type UploadVolume struct {
	ID    VolumeID `json:"id"`
	Image Image    `json:"image"`
	Node  NodeID   `json:"node"`
	Force bool     `json:"force,omitempty"` // also while it is attached
}

// CreateVolumeSnapshot makes a snapshot. The proposer fills in ID, Project, User, Volume, Name, Description and Metadata. With
// Force also of a volume that is attached.
type CreateVolumeSnapshot struct {
	Snapshot  VolumeSnapshot `json:"snapshot"`
	Force     bool           `json:"force,omitempty"`
	Encrypted bool           `json:"encrypted,omitempty"` // with Force also of one that is encrypted and attached
}

// UpdateVolumeSnapshot changes what may be changed at any time. A nil field stays as it is.
type UpdateVolumeSnapshot struct {
	ID          SnapshotID         `json:"id"`
	Revision    uint64             `json:"revision,omitempty"`
	Name        *string            `json:"name,omitempty"`
	Description *string            `json:"description,omitempty"`
	Metadata    *map[string]string `json:"metadata,omitempty"`
	Status      SnapshotStatus     `json:"status,omitempty"`
}

// CaptureVolumes saves an instance that boots from a volume. It creates a snapshot of each volume,
// and an image without data that refers to them and becomes active when all are complete. What is
// OpSnapshot or OpBackup. It is refused with Stale unless Snapshots names exactly the instance's
// volumes.
type CaptureVolumes struct {
	ID        InstanceID      `json:"id"`
	By        By              `json:"by"`
	What      OperationKind   `json:"what"`
	Image     Image           `json:"image"` // ID, name, visibility, properties
	Snapshots []NamedSnapshot `json:"snapshots"`
	Backup    string          `json:"backup,omitempty"` // of OpBackup: backup_type, and how many of that type are kept
	Rotation  int             `json:"rotation,omitempty"`

	// Together makes the instance's node copy all volumes, including encrypted ones, at one point
	// in time.
	Together bool `json:"together,omitempty"`
}

// NamedSnapshot is the snapshot that a volume gets.
type NamedSnapshot struct {
	Volume VolumeID   `json:"volume"`
	ID     SnapshotID `json:"id"`
}

// DeleteVolumeSnapshot removes a snapshot, as DeleteVolume does a volume.
type DeleteVolumeSnapshot struct {
	ID    SnapshotID `json:"id"`
	Force bool       `json:"force,omitempty"`
}

// ReportVolumes is a node's report on the volumes and snapshots that it stores or owns, and on the
// attachments of its guests. Reports that later decisions have made obsolete are ignored.
type ReportVolumes struct {
	Node        NodeID             `json:"node"`
	Volumes     []VolumeReport     `json:"volumes,omitempty"`
	Snapshots   []SnapshotReport   `json:"snapshots,omitempty"`
	Attachments []AttachmentReport `json:"attachments,omitempty"`
	Cleared     []ClearedPlace     `json:"cleared,omitempty"`
	Checked     []CheckedFile      `json:"checked,omitempty" since:"20"`
}

// ClearedPlace reports that a node has removed an OrphanedFile.
type ClearedPlace struct {
	Volume VolumeID `json:"volume"`
	Place  uint64   `json:"place,omitempty"`
}

// VolumeReport is what a node says about one volume.
type VolumeReport struct {
	ID         VolumeID `json:"id"`
	Generation uint64   `json:"generation"`         // the volume's, in the view that the node acted on
	SizeGiB    int64    `json:"size_gib,omitempty"` // its file is there, safely, with that size
	Progress   int      `json:"progress,omitempty"`
	Uploaded   bool     `json:"uploaded,omitempty"` // what Upload asked is done, or failed with Error
	Gone       bool     `json:"gone,omitempty"`     // there is no file any more
	Came       uint64   `json:"came,omitempty"`     // the whole file is there, safely, at this place that it was being brought to
	Error      string   `json:"error,omitempty"`    // why it cannot be done; for the user
	Edition    uint64   `json:"edition,omitempty"`  // of the file that has SizeGiB
	Copied     uint64   `json:"copied,omitempty"`   // the whole copy is there, safely, at this place, with SizeGiB
	Retyped    uint64   `json:"retyped,omitempty"`  // the whole copy of a retype is there, safely, at this place
}

// SnapshotReport is what a node says about one snapshot.
type SnapshotReport struct {
	ID         SnapshotID `json:"id"`
	Generation uint64     `json:"generation"`
	Format     string     `json:"format,omitempty"` // its file is there, safely
	Gone       bool       `json:"gone,omitempty"`
	Error      string     `json:"error,omitempty"`
	Reverted   uint64     `json:"reverted,omitempty"` // the copy for a revert is complete at this place
	Came       bool       `json:"came,omitempty"`     // the node that it is moving to has the whole file
}

// AttachmentReport is what the node of an instance says about one of its volumes. View.ReportOn begins one.
type AttachmentReport struct {
	Volume   VolumeID   `json:"volume"`
	Instance InstanceID `json:"instance"`
	Epoch    uint64     `json:"epoch"`              // the instance's
	Attached bool       `json:"attached,omitempty"` // the guest has it
	Detached bool       `json:"detached,omitempty"` // the guest does not have it
	Error    string     `json:"error,omitempty"`    // it could not be attached, or the guest does not let go of it

	Joins bool `json:"joins,omitempty" since:"20"` // see View.MayJoin

	// Generation is the volume's generation in the view that the node acted on. The report is
	// ignored if that is obsolete. It is 0 from builds before command set 10.
	Generation uint64 `json:"generation,omitempty"`
}

// ReportOn returns an AttachmentReport for an instance's volume, with the epoch and the generation
// of this view filled in.
func (v *View) ReportOn(id VolumeID, in *Instance) AttachmentReport {
	r := AttachmentReport{Volume: id, Instance: in.ID, Epoch: in.Epoch}
	if vol, ok := v.Volume(id); ok {
		r.Generation = vol.Generation
	}
	return r
}

// NewVolume is a disk of a new instance in CreateInstances: an existing volume, or a new one.
type NewVolume struct {
	Existing   VolumeID   `json:"existing,omitempty"`
	New        *Volume    `json:"new,omitempty"` // as in CreateVolume
	Attachment Attachment `json:"attachment"`    // ID and the wishes; Instance is filled in
}

// Kind implements Op.
func (*CreateVolume) Kind() Kind         { return 100 }
func (*UpdateVolume) Kind() Kind         { return 101 }
func (*DeleteVolume) Kind() Kind         { return 102 }
func (*ExtendVolume) Kind() Kind         { return 103 }
func (*AttachVolume) Kind() Kind         { return 104 }
func (*DetachVolume) Kind() Kind         { return 105 }
func (*UpdateAttachment) Kind() Kind     { return 106 }
func (*UploadVolume) Kind() Kind         { return 107 }
func (*CreateVolumeSnapshot) Kind() Kind { return 108 }
func (*UpdateVolumeSnapshot) Kind() Kind { return 109 }
func (*DeleteVolumeSnapshot) Kind() Kind { return 110 }
func (*ReportVolumes) Kind() Kind        { return 111 }
func (*CaptureVolumes) Kind() Kind       { return 112 }
