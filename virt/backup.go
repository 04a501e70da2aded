package virt

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// ErrBackupInterrupted says that the disks of an open backup can no longer be read as they were at
// its moment. The error that wraps it gives the cause. A new backup may succeed.
var ErrBackupInterrupted = errors.New("the backup was interrupted")

// Backups is an optional interface of a Driver that reads an instance's disks as they were at one
// point in time. Unlike most calls of a Driver, OpenBackup may be called while another call for the
// instance is in progress.
//
// An open backup never blocks another operation. A start, stop, save, removal or migration, a detach
// or resize of one of its disks, and a new mirror interrupt it instead; see also
// BackupRequest.Snapshot. A mirror that is already running is not affected.
type Backups interface {
	// OpenBackup opens disks of a domain that is running, paused, saved or off. An instance has one
	// open backup at a time, so the call waits until the previous one is closed. ctx limits only the
	// call, and the caller must close the result. The error is ErrNotFound if the domain or one of
	// the disks does not exist.
	OpenBackup(ctx context.Context, id cluster.InstanceID, r BackupRequest) (*Backup, error)
}

// ChangeMover is an optional interface of Backups that takes the tracked changes of an instance along
// when it moves. After an error, the changes are merely unknown.
type ChangeMover interface {
	// ReceiveChanges continues the tracking of a guest that has arrived in a live migration. It fails
	// if the guest may have run here. See MigrateOptions.SendChanges.
	ReceiveChanges(ctx context.Context, id cluster.InstanceID, data []byte) error

	// ExportChanges returns the changes of the disks that nothing has touched since their guest
	// stopped, or nil if there are none.
	ExportChanges(ctx context.Context, id cluster.InstanceID) ([]byte, error)

	// ImportChanges takes what ExportChanges returned after the disks were copied to this host: the
	// instance's own to an epoch, and volumes to the given paths. Other volumes are shared.
	ImportChanges(ctx context.Context, id cluster.InstanceID, epoch uint64, volumes map[DiskID]string, data []byte) error
}

// DiskFiles is an optional interface of a Driver whose disks are files on this host.
type DiskFiles interface {
	// DiskFile returns the path of the file that a domain has as one of its disks. While the guest
	// is frozen or paused, the file has all that the guest wrote.
	DiskFile(ctx context.Context, id cluster.InstanceID, disk DiskID) (string, error)
}

// BackupRequest says what OpenBackup reads.
type BackupRequest struct {
	// Disks are the instance's own disks and attached volumes that are files. The list may be empty.
	Disks []BackupDisk

	// Layers are the new top layers to which a running guest switches at the moment, before AtMoment.
	// They count among Checkpoints, and as Disks for Snapshot.
	Layers []Layer

	// Quiesce freezes the file systems of a running guest for the moment, if its agent answers.
	Quiesce bool

	// RequireQuiesce makes it an error that a running guest cannot be frozen. The error is
	// ErrUnsupported if the guest has no agent.
	RequireQuiesce bool

	// Series and Name make the driver track the writes after this moment, so that a later request of
	// the same series can give Name as BackupDisk.Since. A series is a sequence of backups that build
	// on each other, such as those of one server on one target. Name must never identify the contents
	// of any other moment. Each request forgets all names of its series except Name and Since. With
	// an empty Name, nothing is tracked. Series must not contain a slash.
	Series, Name string

	// AtMoment, if not nil, is called once at the moment, while a running guest is frozen or paused.
	// It is for the state that the driver does not read: snapshots of a storage backend, UEFI
	// variables and the TPM. It must be quick, and of the driver it may call only FirmwareFiles. Its
	// error fails OpenBackup.
	AtMoment func(ctx context.Context) error

	// Checkpoints is the number of disks of which AtMoment takes a snapshot. If those and Disks are
	// more than one together, a running guest is paused for all of them even if it is frozen.
	Checkpoints int

	// Atomic says that AtMoment only takes snapshots, each of which shows one moment even while the
	// guest writes. A single one then needs no pause.
	Atomic bool

	// Snapshot says that a user is waiting for the moment, so the request does not wait for a backup.
	// With Disks, it interrupts an open backup unless that is a snapshot too. Without Disks, it
	// neither waits for anything that is open nor disturbs it.
	Snapshot bool
}

// BackupDisk is one disk of a BackupRequest.
type BackupDisk struct {
	ID     DiskID
	Secret []byte // passphrase of a LUKS volume; nil: it is not encrypted
	Since  string // Name of the committed backup from which changes count; "": none
}

// Backup is a set of disks as they were at one moment.
type Backup struct {
	Disks    []DiskReader  // in the order of the request
	Quiesced bool          // the guest's file systems were frozen at the moment
	Paused   time.Duration // how long the driver paused the guest's processors

	// Close releases everything. It may be called more than once, and while reads are under way,
	// which then fail. Its error concerns only the cleanup, which the driver retries by itself:
	// whatever was read without an error is correct.
	Close func() error
}

// DiskReader reads the bytes that the guest sees on one disk, so the plaintext of a LUKS volume. It
// is safe for concurrent use. A read either returns the data of the moment or fails.
type DiskReader struct {
	io.ReaderAt

	ID   DiskID
	Size int64    // in bytes
	Data []Extent // the ranges that may hold data, ascending; the rest reads as zeros

	// Changed covers everything that was written or discarded since BackupDisk.Since, ascending.
	// It counts only if ChangesKnown is set. Otherwise any part of the disk may have changed.
	Changed      []Extent
	ChangesKnown bool

	// A driver may set these for a snapshot of a LUKS volume. The container's holes read as noise, so
	// they are part of Data. A copy with the same Header needs only the ranges in Stored.
	Header []byte
	Stored []Extent
}
