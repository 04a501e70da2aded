package cluster

import (
	"maps"
	"slices"
)

// VolumeID, SnapshotID and AttachmentID are UUIDs in lower-case canonical form.
type (
	VolumeID     string
	SnapshotID   string
	AttachmentID string
)

// Volume is a disk of the volume service. Its data is on the node that File names or, on a
// cluster-wide backend, in storage that nodes share, in which case File.Node is its owner. A volume
// that is empty or made from an image gets its file only when it is needed, and until then it can
// be attached to an instance on any node.
type Volume struct {
	ID            VolumeID          `json:"id"`
	Revision      uint64            `json:"revision"`
	Generation    uint64            `json:"generation"` // raised by all that is asked of its node
	Project       ProjectID         `json:"project"`
	User          UserID            `json:"user"`
	Name          string            `json:"name,omitempty"`
	Description   string            `json:"description,omitempty"`
	SizeGiB       int64             `json:"size_gib"` // that it shall have
	Type          string            `json:"type"`     // name of a VolumeType that is built in, or ID of another
	Status        VolumeStatus      `json:"status"`
	File          VolumeFile        `json:"file"`
	Traits        VolumeTraits      `json:"traits"`
	Source        *VolumeSource     `json:"source,omitempty"` // nil: it begins empty
	Metadata      map[string]string `json:"metadata,omitempty"`
	ImageMetadata map[string]string `json:"image_metadata,omitempty"` // properties of the image that it was made from
	Attachments   []Attachment      `json:"attachments,omitempty"`    // oldest first
	Secret        []byte            `json:"secret,omitempty"`         // passphrase of an encrypted one; never shown, never logged
	Upload        *VolumeUpload     `json:"upload,omitempty"`         // under way
	Transfer      *VolumeTransfer   `json:"transfer,omitempty"`       // it is offered to whoever has the key
	Fault         string            `json:"fault,omitempty"`          // why it is in error
	Times         VolumeTimes       `json:"times"`

	Retype          *VolumeRetype `json:"retype,omitempty"`           // under way
	MigrationStatus string        `json:"migration_status,omitempty"` // of the last retype that needed a migration

	Restore string        `json:"restore,omitempty"` // the ID of the BackupRestore that is writing it
	Group   VolumeGroupID `json:"group,omitempty"`
	Import  *VolumeImport `json:"import,omitempty"`

	Move string `json:"move,omitempty"` // the ID of the DiskMove that is copying it

	// DeletedAt is the Generation at which its server was deleted, if only templates keep it.
	// It goes with the last of them, unless it has been used since.
	DeletedAt uint64 `json:"deleted_at,omitempty"`

	Takeovers uint64 `json:"takeovers,omitempty"` // as Instance.Takeovers

	// Origin is what the volume was made from at another site or cloud. It is only shown; see MadeFrom.
	Origin VolumeOrigin `json:"origin,omitzero"`

	Timeline Timeline `json:"timeline,omitempty"`

	Join JoinStage `json:"join,omitempty" since:"20"`
}

// VolumeOrigin names the snapshot or the volume that a volume was made from, which may be gone.
type VolumeOrigin struct {
	Snapshot SnapshotID `json:"snapshot,omitempty"`
	Volume   VolumeID   `json:"volume,omitempty"`
}

// MadeFrom returns the origin that the API shows. Terraform replaces a volume whose origin has changed.
func (v *Volume) MadeFrom() VolumeOrigin {
	if s := v.Source; s != nil && v.Origin == (VolumeOrigin{}) {
		return VolumeOrigin{s.Snapshot, s.Volume}
	}
	return v.Origin
}

// VolumeFile locates a volume's data, and always refers to the newest version. A copy that is being
// made elsewhere is Next. One command makes it the file, once it is complete and nothing can have
// written to the original since.
type VolumeFile struct {
	Node     NodeID `json:"node,omitempty"`     // "": no node has it
	SizeGiB  int64  `json:"size_gib,omitempty"` // 0: it is not made yet
	Progress int    `json:"progress,omitempty"` // per cent of what is under way
	Remove   bool   `json:"remove,omitempty"`   // committed: the node removes it, and then the record goes

	// These apply to local volumes. Next is the place that the file is being moved to, and has no
	// node if it is not moving.
	Place uint64      `json:"place,omitempty"` // on Node; see VolumePlace
	Given uint64      `json:"given,omitempty"` // the highest number of a place ever given
	Next  VolumePlace `json:"next,omitzero"`
	Copy  VolumeCopy  `json:"copy,omitzero"`   // on another node, of one that asks for it
	Whole bool        `json:"whole,omitempty"` // Next was the copy, and has it all: the file is only still being read where it is

	// Old is set if the newest file was lost and an outdated copy replaced it, so that writes since
	// this time are lost. No guest gets the volume until an administrator has set its status.
	Old Time `json:"old,omitempty"`

	// LostAt is set if the file is gone, or may lack the writes since this time. Only a good copy, other
	// data or an administrator's confirmation ends that; see setFile.
	LostAt Time `json:"lost_at,omitempty"`

	// Edition increases each time the volume is reimaged, not always by one. Each edition has its
	// own file, so neither a guest that still has the previous one open nor a node's late work on
	// that one can affect it.
	Edition uint64 `json:"edition,omitempty"`

	Unchecked UncheckedFile `json:"unchecked,omitzero" since:"20"`
}

// VolumeTraits holds a volume's attributes other than its size and type.
type VolumeTraits struct {
	Zone        string `json:"zone,omitempty"` // as it was asked for
	Bootable    bool   `json:"bootable,omitempty"`
	ReadOnly    bool   `json:"read_only,omitempty"`
	ModeSaid    bool   `json:"mode_said,omitempty"`   // somebody said whether it is read-only
	Multiattach bool   `json:"multiattach,omitempty"` // several instances may have it at once
	Encrypted   bool   `json:"encrypted,omitempty"`
	Shared      bool   `json:"shared,omitempty"` // in the directory that nodes share
	Pool        string `json:"pool,omitempty"`   // name of the CephPool that holds it

	Storage PoolRef `json:"storage,omitempty"` // the StoragePool that holds it
}

// VolumeSource is the initial content of a volume. Root, if set, is the image blob that provides
// the data. It is also set if the source volume or snapshot had no file of its own yet.
type VolumeSource struct {
	Image    ImageID    `json:"image,omitempty"`
	Root     Hash       `json:"root"`
	Format   string     `json:"format,omitempty"` // of the blob, as Glance calls it
	Snapshot SnapshotID `json:"snapshot,omitempty"`
	Volume   VolumeID   `json:"volume,omitempty"`
	Empty    bool       `json:"empty,omitempty"` // what it copies was empty

	Container string `json:"container,omitempty"` // of the blob; see BootImage.Container

	Backup  BackupID `json:"backup,omitempty"`  // only a restore gives such a volume its data
	Reflink bool     `json:"reflink,omitempty"` // as SnapshotFile.Reflink, of a clone

	Saved VolumeID `json:"saved,omitempty"` // the volume in Backup whose data it got
}

// Copies reports whether the data is copied from the file of a snapshot or another volume, which is
// on the same node.
func (s *VolumeSource) Copies() bool {
	return s != nil && s.Root.IsZero() && !s.Empty && (s.Snapshot != "" || s.Volume != "")
}

// VolumeUpload is an upload of a volume to an image that is in progress.
type VolumeUpload struct {
	Image  ImageID `json:"image"`
	Format string  `json:"format"` // Glance's disk_format
}

// VolumeTimes holds the timestamps of a volume.
type VolumeTimes struct {
	Created Time `json:"created"`
	Updated Time `json:"updated,omitempty"`
}

// VolumeStatus is Cinder's volume status.
type VolumeStatus string

// The volume statuses in use.
const (
	VolumeCreating       VolumeStatus = "creating"
	VolumeAvailable      VolumeStatus = "available"
	VolumeReserved       VolumeStatus = "reserved"
	VolumeAttaching      VolumeStatus = "attaching"
	VolumeInUse          VolumeStatus = "in-use"
	VolumeDetaching      VolumeStatus = "detaching"
	VolumeExtending      VolumeStatus = "extending"
	VolumeUploading      VolumeStatus = "uploading"
	VolumeMaintenance    VolumeStatus = "maintenance"
	VolumeDeleting       VolumeStatus = "deleting"
	VolumeError          VolumeStatus = "error"
	VolumeErrorDeleting  VolumeStatus = "error_deleting"
	VolumeErrorExtending VolumeStatus = "error_extending"
	VolumeOffered        VolumeStatus = "awaiting-transfer"
)

// Attachment records that a volume is attached to an instance.
type Attachment struct {
	ID                  AttachmentID    `json:"id"`
	Instance            InstanceID      `json:"instance"`
	Number              int64           `json:"number"`           // counts all attachments ever made
	Device              string          `json:"device,omitempty"` // in the guest, e.g. /dev/vdb
	Tag                 string          `json:"tag,omitempty"`
	Boot                bool            `json:"boot,omitempty"` // the instance boots from it
	DeleteOnTermination bool            `json:"delete_on_termination,omitempty"`
	Bus                 string          `json:"bus,omitempty"`   // virtio, scsi, sata, ide or usb; "": as the instance's image says.
	CDROM               bool            `json:"cdrom,omitempty"` // it is a CD-ROM to the guest, which cannot write to it
	State               AttachmentState `json:"state"`
	At                  Time            `json:"at"`

	// Refused is the reason why the guest did not accept the volume. The attachment is then
	// Detaching until its node confirms that, because a later attempt to attach it may have
	// followed the failed one.
	Refused string `json:"refused,omitempty"`

	// BootIndex is the boot_index of a volume that the firmware tries after the boot disk, from 1.
	// It is 0 for all others.
	BootIndex int `json:"boot_index,omitempty"`

	// FlavorRoot marks a boot volume that stands for the root disk of the instance's flavor. A resize
	// extends it.
	FlavorRoot bool `json:"flavor_root,omitempty"`

	// Replaces is the ID of the server's own disk that a DiskMove has turned into this volume. The
	// guest sees the volume in that disk's position, and with its serial number.
	Replaces string `json:"replaces,omitempty"`

	// Shelved means that the instance is shelved and asks for a replica. See Volume.Shelved.
	Shelved bool `json:"shelved,omitempty"`
}

// Shown returns the state that the API shows. An attachment that was refused is shown as Attaching.
func (a *Attachment) Shown() AttachmentState {
	if a.Refused != "" {
		return Attaching
	}
	return a.State
}

// AttachmentState is how far an attachment has come.
type AttachmentState string

// The states of an attachment.
const (
	Attaching AttachmentState = "attaching" // the guest gets it
	Attached  AttachmentState = "attached"  // the guest has it
	Detaching AttachmentState = "detaching" // the guest shall let go of it
)

// AttachmentTo finds the attachment to an instance.
func (v *Volume) AttachmentTo(id InstanceID) (*Attachment, bool) {
	i := slices.IndexFunc(v.Attachments, func(a Attachment) bool { return a.Instance == id })
	if i < 0 {
		return nil, false
	}
	return &v.Attachments[i], true
}

// Clone returns a copy that may be changed. Source, Upload, Transfer, Retype, Import and Secret are shared: replace them, never write into them.
func (v *Volume) Clone() *Volume {
	c := *v
	c.Metadata, c.ImageMetadata = maps.Clone(v.Metadata), maps.Clone(v.ImageMetadata)
	c.Attachments = slices.Clone(v.Attachments)
	return &c
}

// flow is the status that follows from what a volume has and does, when no operator and no fault says otherwise.
func (v *Volume) flow() VolumeStatus {
	state := func(s AttachmentState) bool {
		return slices.ContainsFunc(v.Attachments, func(a Attachment) bool { return a.Shown() == s })
	}
	switch {
	case v.Restore != "":
		return VolumeRestoring
	case v.Unrestored():
		return VolumeErrorRestoring
	case v.File.Old != 0: // whatever becomes of it: that is for an administrator
		return VolumeError
	case v.File.LostAt != 0 && v.File.SizeGiB == 0: // It must not be made again as an empty one.
		return VolumeError
	case v.Retype != nil, v.Move != "":
		return VolumeRetyping
	case v.Upload != nil:
		return VolumeUploading
	case v.File.SizeGiB > 0 && v.File.SizeGiB < v.SizeGiB:
		return VolumeExtending
	case state(Detaching):
		return VolumeDetaching
	case state(Attaching), v.Join != "" && len(v.Attachments) > 0:
		return VolumeAttaching
	case len(v.Attachments) > 0:
		return VolumeInUse
	case v.Lost():
		return VolumeError
	case v.File.Node != "" && v.File.SizeGiB == 0:
		return VolumeCreating
	case v.Importing():
		return VolumeImporting
	case v.Transfer != nil:
		return VolumeOffered
	}
	return VolumeAvailable
}

// VolumeSnapshot is a point-in-time copy of a volume, stored on the volume's backend. A snapshot of
// a volume without a file has no file either, and refers to the volume's source.
type VolumeSnapshot struct {
	ID          SnapshotID        `json:"id"`
	Revision    uint64            `json:"revision"`
	Generation  uint64            `json:"generation"`
	Project     ProjectID         `json:"project"`
	User        UserID            `json:"user"`
	Volume      VolumeID          `json:"volume"`
	Name        string            `json:"name,omitempty"`
	Description string            `json:"description,omitempty"`
	SizeGiB     int64             `json:"size_gib"`
	Type        string            `json:"type"` // the volume's
	Status      SnapshotStatus    `json:"status"`
	File        SnapshotFile      `json:"file"`
	Source      *VolumeSource     `json:"source,omitempty"` // of a volume that had no file
	Bootable    bool              `json:"bootable,omitempty"`
	Metadata    map[string]string `json:"metadata,omitempty"`
	ImageMeta   map[string]string `json:"image_meta,omitempty"`
	Secret      []byte            `json:"secret,omitempty"` // as the volume's
	Fault       string            `json:"fault,omitempty"`
	For         *SnapshotPurpose  `json:"for,omitempty"` // nil: its own
	Times       VolumeTimes       `json:"times"`

	Timeline Timeline `json:"timeline,omitempty"` // of its data
}

// SnapshotPurpose records that a snapshot was taken together with those of an instance's other
// volumes, for an image that refers to them.
type SnapshotPurpose struct {
	Image    ImageID    `json:"image"`
	Instance InstanceID `json:"instance"`
	Backup   string     `json:"backup,omitempty"`   // backup_type
	Rotates  bool       `json:"rotates,omitempty"`  // it is a backup: of its type so many are kept as Rotation says
	Rotation int        `json:"rotation,omitempty"` // backups to keep
	Together bool       `json:"together,omitempty"` // all of them are copied at one moment
	Action   int64      `json:"action,omitempty"`   // number of the instance's action that asked; 0: nobody is told there of a failure

	// GroupSnapshot is set instead of Image for a part of a group snapshot. Snapshots with an equal
	// purpose and Together are copied at one moment. Backend separates those that cannot be.
	GroupSnapshot GroupSnapshotID `json:"group_snapshot,omitempty"`
	Backend       string          `json:"backend,omitempty"`
}

// SnapshotFile is where a snapshot's bytes are.
type SnapshotFile struct {
	Node   NodeID `json:"node,omitempty"`   // that has or tends the file; "": there is none
	Format string `json:"format,omitempty"` // of the file: raw or qcow2; "": it is not made yet
	Remove bool   `json:"remove,omitempty"` // as VolumeFile.Remove
	Shared bool   `json:"shared,omitempty"` // in the directory that nodes share
	Pool   string `json:"pool,omitempty"`   // as VolumeTraits.Pool

	Storage PoolRef `json:"storage,omitempty"` // as VolumeTraits.Storage

	// RevertPlace is the place of the volume to which Node copies the snapshot; see RevertVolume.
	RevertPlace uint64 `json:"revert_place,omitempty"`

	// UsedGiB is what the file is charged, and RevertGiB what the copy at RevertPlace is. 0 stands for
	// the snapshot's full size. See ChargeVolumeSnapshot.
	UsedGiB   int64 `json:"used_gib,omitempty"`
	RevertGiB int64 `json:"revert_gib,omitempty"`

	// RevertTo is the kind and name of the volume's pool during a revert, if the volume has left this one.
	RevertTo PoolRef `json:"revert_to,omitempty"`

	// Next is the node to which the file is being moved; see MoveSnapshot.
	Next NodeID `json:"next,omitempty"`

	// Reflink says that the node copies a volume in use with a reflink or not at all, so the replica
	// of the volume's instance stays current.
	Reflink bool `json:"reflink,omitempty"`
}

// Clone returns a copy that may be changed, as Volume.Clone does.
func (n *VolumeSnapshot) Clone() *VolumeSnapshot {
	c := *n
	c.Metadata, c.ImageMeta = maps.Clone(n.Metadata), maps.Clone(n.ImageMeta)
	return &c
}

// SnapshotStatus is Cinder's snapshot status.
type SnapshotStatus string

// The snapshot statuses in use.
const (
	SnapshotCreating      SnapshotStatus = "creating"
	SnapshotAvailable     SnapshotStatus = "available"
	SnapshotDeleting      SnapshotStatus = "deleting"
	SnapshotError         SnapshotStatus = "error"
	SnapshotErrorDeleting SnapshotStatus = "error_deleting"
)
