package cluster

import (
	"maps"
	"slices"
)

// Instance is a virtual machine. Spec is what the user requested. Node, Epoch and Wanted are what
// the cluster decided, and Status is what its node last reported.
type Instance struct {
	ID          InstanceID    `json:"id"`
	Revision    uint64        `json:"revision"` // index of the last change of any part
	Number      int64         `json:"number"`   // counts all instances ever made; Nova's instance-%08x
	Project     ProjectID     `json:"project"`
	User        UserID        `json:"user"`
	Spec        Spec          `json:"spec"`
	Node        NodeID        `json:"node,omitempty"` // "": not placed
	Generation  uint64        `json:"generation"`     // raised when what the domain should be changes
	Epoch       uint64        `json:"epoch"`          // raised when Node changes, or its disks are to be made anew
	Epochs      Epochs        `json:"epochs,omitzero"`
	Wanted      Power         `json:"wanted"`
	Boot        uint64        `json:"boot"` // raised by a hard reboot: the domain must be started anew once
	Status      Status        `json:"status"`
	Placement   *Explanation  `json:"placement,omitempty"`
	LaunchIndex int           `json:"launch_index,omitempty"` // counts those of one CreateInstances, from 0
	Ports       []PortID      `json:"ports,omitempty"`        // in the order that the guest sees them
	Images      []BootImage   `json:"images,omitempty"`       // what it boots from, as it was when it was made
	Times       InstanceTimes `json:"times"`
	Deleted     bool          `json:"deleted,omitempty"` // gone; kept for a while for listings
	Op          *Operation    `json:"op,omitempty"`      // what is under way in several steps; nil: nothing
	Mode        Mode          `json:"mode,omitzero"`
	Replica     *Replica      `json:"replica,omitempty"` // the copy of its disks on another node; nil: none

	Third *Replica `json:"third,omitempty"` // the copy of Replica on a third node; nil: none

	Lapse        Lapse        `json:"lapse,omitzero" since:"20"`
	FailedBuilds FailedBuilds `json:"failed_builds,omitzero" since:"20"`

	Platform InstancePlatform `json:"platform,omitzero"`
	Held     HeldHardware     `json:"held,omitzero"` // counts only while it has a node

	RestoredFrom BackupID   `json:"restored_from,omitempty"` // that it was created from; may be deleted
	Succeeds     InstanceID `json:"succeeds,omitempty"`      // whose place it takes, until its restore has succeeded

	// Predecessors are the servers whose place it has taken, newest first. Their backups count as its own.
	// Clones share the slice.
	Predecessors []InstanceID `json:"predecessors,omitempty"`

	Copies  DiskCopies `json:"copies,omitzero"`
	Crashes *Crashes   `json:"crashes,omitempty"`

	GuestPassword string `json:"guest_password,omitempty"` // see SetGuestPassword
	DiskResets    uint64 `json:"disk_resets,omitempty"`    // see GenerationID

	Takeovers uint64 `json:"takeovers,omitempty"` // how often a standby of it was activated, in any cluster

	// TookOver names the server of another cluster in whose place it was restored. Clones share it.
	TookOver *TakeoverNotice `json:"took_over,omitempty" since:"20"`

	Timeline Timeline `json:"timeline,omitempty"` // of its own disks

	Activated Time `json:"activated,omitempty"` // when this cluster last took it over
	BackedUp  bool `json:"backed_up,omitempty"` // at any time, so another cluster may have a standby of it
}

// Epochs holds an instance's epochs other than its current one.
type Epochs struct {
	Given uint64 `json:"given,omitempty"` // the highest ever given, also to a move that failed; 0: the present one is
	Disk  uint64 `json:"disk,omitempty"`  // the one that its disks were made for; 0: the present one

	RootMoved uint64 `json:"root_moved,omitempty"` // the one in which its root disk became a volume
	Firmware  uint64 `json:"firmware,omitempty"`   // the one in which a standby replaced its firmware state
}

// Mode holds the special conditions of an instance, such as being rescued, shelved or soft-deleted.
type Mode struct {
	Rescue  *Rescue `json:"rescue,omitempty"`  // it boots from another image, beside its own disk
	Shelved ImageID `json:"shelved,omitempty"` // the image that its disk was saved to
	Reclaim Time    `json:"reclaim,omitempty"` // deleted softly: when it goes for good
	Host    string  `json:"host,omitempty"`    // the node's name that it is to come back to, while it waits for one
	Await   NodeID  `json:"await,omitempty"`   // a node that may still run it: nothing is done until its tombstone there is settled
	Guard   uint64  `json:"guard,omitempty"`   // the epoch for which its node guards it: it may be started elsewhere when that dies
	Error   bool    `json:"error,omitempty"`   // put in error by an administrator: no report of its node mends it

	Freeze uint64 `json:"freeze,omitempty"` // the epoch for which its node freezes it; see Instance.Freezes

	// Cards means that a NIC is being attached or detached, and that the node has not yet reported
	// the result.
	Cards bool `json:"cards,omitempty"`

	Refusals []Refusal `json:"refusals,omitempty"` // the nodes that could not build it, oldest first.

	// GrowsFrom is the flavor before a resize that keeps the disks. While it is set, they and the domain may still have that size.
	GrowsFrom *Flavor `json:"grows_from,omitempty"`

	// FormerMedia is set while the task is TaskChangingMedium.
	FormerMedia *FormerMedia `json:"former_media,omitempty"`

	HaltedBy string `json:"halted_by,omitempty"` // the Shutdown that has stopped it, and starts it again at its end

	// InVolumes means that the instance is shelved without an image, because it boots from volumes.
	InVolumes bool `json:"in_volumes,omitempty"`

	// CreatedStopped means that the instance's first build ends without a start.
	CreatedStopped bool `json:"created_stopped,omitempty"`

	// Unclaimed is the epoch for which its node has yet to claim it; see WithdrawInstances.
	Unclaimed uint64 `json:"unclaimed,omitempty"`

	// Restore is the ID of the BackupRestore that is writing its disks. Restored is the epoch for which
	// the last successful one made them.
	Restore  string `json:"restore,omitempty"`
	Restored uint64 `json:"restored,omitempty"`

	// Overlay is the ID of the instant BackupRestore from whose backup it runs. Restore is empty by then.
	Overlay string `json:"overlay,omitempty"`

	// Standby means that it is a StandbyMember. Restore is then never empty.
	Standby bool `json:"standby,omitempty"`

	// TakenOver keeps it off because another cluster runs it, or is about to. It is what was wanted before.
	TakenOver Power    `json:"taken_over,omitempty"`
	Takeover  Takeover `json:"takeover,omitzero"`

	// SkipShutdown is an epoch that replaced all disks and volumes by a rollback. Nothing that the
	// earlier guest writes is kept, so it is powered off without a shutdown.
	SkipShutdown uint64 `json:"skip_shutdown,omitempty"`

	// CutPower is the generation of a stop that does not wait for the guest.
	CutPower uint64 `json:"cut_power,omitempty"`

	Rebalanced Time `json:"rebalanced,omitempty"` // see RebalanceCooldown

	// HomeZone is the zone that a failover took the instance from, and to which it returns. See Settings.SurviveZone.
	HomeZone string `json:"home_zone,omitempty"`

	// DeletedOff means that it was stopped when it went to the recycle bin, so a restore does not start it.
	DeletedOff bool `json:"deleted_off,omitempty"`
}

// away tells whether an instance is put away, and can be brought back.
func (m *Mode) away() bool { return m.Shelved != "" || m.InVolumes }

// Rescue describes what an instance boots from in rescue mode.
type Rescue struct {
	Images    []BootImage `json:"images,omitempty"`
	Cmdline   string      `json:"cmdline,omitempty"` // of the kernel, if one of the images is one
	AdminPass string      `json:"admin_pass,omitempty"`

	// Device and Bus say how the rescue disk is attached if the other disks keep their positions.
	Device string `json:"device,omitempty"` // disk or cdrom; "": it comes before the others
	Bus    string `json:"bus,omitempty"`    // virtio, scsi, ...; "": the guest's
}

// Spec is what the user asked for.
type Spec struct {
	Name        string            `json:"name"`
	Description string            `json:"description,omitempty"`
	Hostname    string            `json:"hostname"` // what the guest is told
	Image       ImageID           `json:"image"`
	Flavor      Flavor            `json:"flavor"` // as it was when the instance was made
	KeyName     string            `json:"key_name,omitempty"`
	PublicKey   string            `json:"public_key,omitempty"`
	UserData    []byte            `json:"user_data,omitempty"`
	Metadata    map[string]string `json:"metadata,omitempty"`
	Tags        []string          `json:"tags,omitempty"`
	AdminPass   string            `json:"admin_pass,omitempty"` // told to the guest; never shown again
	Scheduling  Scheduling        `json:"scheduling"`
	Access      [2]string         `json:"access"` // accessIPv4, accessIPv6
	DiskConfig  string            `json:"disk_config,omitempty"`
	Locked      string            `json:"locked,omitempty"` // "": no; else who locked it: "owner" or "admin"
	LockReason  string            `json:"lock_reason,omitempty"`
	Boot        BootSource        `json:"boot"`
	Reservation string            `json:"reservation,omitempty"` // names what was made together: r-xxxxxxxx
	Files       []InjectedFile    `json:"files,omitempty"`
	NoDrive     bool              `json:"no_drive,omitempty"` // see HasConfigDrive
}

// InjectedFile is a file that the guest is asked to write to its own disk.
type InjectedFile struct {
	Path    string `json:"path"`
	Content []byte `json:"content,omitempty"`
}

// BootSource holds the image's boot settings, as they were when the instance was created or
// rebuilt.
type BootSource struct {
	Kernel     ImageID           `json:"kernel,omitempty"`
	Ramdisk    ImageID           `json:"ramdisk,omitempty"`
	Properties map[string]string `json:"properties,omitempty"` // image properties
	MinDiskGiB int64             `json:"min_disk_gib,omitempty"`
	ConfigDrv  bool              `json:"config_drive,omitempty"` // asked for; see Spec.HasConfigDrive
	Firmware   Firmware          `json:"firmware,omitempty"`
	Volume     bool              `json:"volume,omitempty"` // it boots from a volume and has no root disk of its own

	// EphemeralGiB and SwapMiB are requested sizes that override the flavor's; see LocalDisks.
	EphemeralGiB []int64 `json:"ephemeral_gib,omitempty"`
	SwapMiB      int64   `json:"swap_mib,omitempty"`

	// Certificates2023 is set by EnrollCertificates. New UEFI variables have them in any case.
	Certificates2023 bool `json:"certificates_2023,omitempty"`

	// Hardware is chosen when the instance is created. A rebuild keeps it.
	Hardware HardwareVersion `json:"hardware,omitempty"`

	// GrantedCPUFlags are the required CPU features that an administrator has added; see CPUFlags.
	GrantedCPUFlags NameList `json:"granted_cpu_flags,omitempty"`

	// Layout is nil for instances that were created before command set 11.
	Layout *DiskLayout `json:"layout,omitempty"`

	// Moved has the IDs of the ephemeral and swap disks that have become volumes. Clones of an
	// instance share it: replace it, never write into it.
	Moved []string `json:"moved,omitempty"`
}

// BootPart is the role of an image in booting an instance.
type BootPart string

// The parts that an instance can boot from.
const (
	BootDisk    BootPart = "disk"
	BootKernel  BootPart = "kernel"
	BootRamdisk BootPart = "ramdisk"
)

// BootImage is one image that an instance boots from.
type BootImage struct {
	Part   BootPart `json:"part"`
	Image  ImageID  `json:"image"`
	Root   Hash     `json:"root"`
	Format string   `json:"format"` // Glance's disk_format

	// Container is Glance's container_format if the data may be an archive that holds the disk.
	// If it is empty, the data is the disk.
	Container string `json:"container,omitempty"`
}

// Scheduling holds the user's placement constraints for an instance.
type Scheduling struct {
	Zone   string            `json:"zone,omitempty"`
	Host   string            `json:"host,omitempty"` // a node's name, admins only; filters still apply unless Forced
	Forced bool              `json:"forced,omitempty"`
	Hints  map[string]string `json:"hints,omitempty"`
	Group  GroupID           `json:"group,omitempty"` // the server group that it is a member of

	// OverheadMiB is Settings.GuestOverheadMiB as it was when the instance was created.
	OverheadMiB int64 `json:"overhead_mib,omitempty"`
}

// Power is the desired power state of an instance.
type Power string

// The desired states of an instance.
const (
	WantOn      Power = "on"
	WantOff     Power = "off"
	WantPaused  Power = "paused"    // in memory, its processors halted
	WantSaved   Power = "suspended" // its memory on disk
	WantDeleted Power = "deleted"
)

// VMState is Nova's vm_state.
type VMState string

// The vm_states in use.
const (
	VMBuilding    VMState = "building"
	VMActive      VMState = "active"
	VMStopped     VMState = "stopped"
	VMPaused      VMState = "paused"
	VMSuspended   VMState = "suspended"
	VMRescued     VMState = "rescued"
	VMResized     VMState = "resized"
	VMShelved     VMState = "shelved"
	VMOffloaded   VMState = "shelved_offloaded"
	VMSoftDeleted VMState = "soft-delete"
	VMError       VMState = "error"
	VMDeleted     VMState = "deleted"
)

// TaskState is Nova's task_state; "" means that nothing is under way.
type TaskState string

// The task_states in use.
const (
	TaskNone         TaskState = ""
	TaskScheduling   TaskState = "scheduling"
	TaskSpawning     TaskState = "spawning"
	TaskDeleting     TaskState = "deleting"
	TaskPoweringOff  TaskState = "powering-off"
	TaskPoweringOn   TaskState = "powering-on"
	TaskRebooting    TaskState = "reboot_started"
	TaskRebootHard   TaskState = "reboot_started_hard"
	TaskPausing      TaskState = "pausing"
	TaskUnpausing    TaskState = "unpausing"
	TaskSuspending   TaskState = "suspending"
	TaskResuming     TaskState = "resuming"
	TaskRebuilding   TaskState = "rebuilding"
	TaskRescuing     TaskState = "rescuing"
	TaskUnrescuing   TaskState = "unrescuing"
	TaskRestoring    TaskState = "restoring"
	TaskSnapshot     TaskState = "image_snapshot"
	TaskBackup       TaskState = "image_backup"
	TaskResizePrep   TaskState = "resize_prep"
	TaskResizeMoving TaskState = "resize_migrating"
	TaskResizeFinish TaskState = "resize_finish"
	TaskResizeRevert TaskState = "resize_reverting"
	TaskMigrating    TaskState = "migrating"
	TaskShelving     TaskState = "shelving"
	TaskUnshelving   TaskState = "unshelving"
)

// PowerState is Nova's power_state number.
type PowerState int

// The power states, with Nova's numbers.
const (
	PowerNoState   PowerState = 0
	PowerRunning   PowerState = 1
	PowerPaused    PowerState = 3
	PowerShutdown  PowerState = 4
	PowerCrashed   PowerState = 6
	PowerSuspended PowerState = 7
)

// Status is the observed state of an instance, in Nova's terms.
type Status struct {
	VM       VMState    `json:"vm"`
	Task     TaskState  `json:"task,omitempty"`
	Power    PowerState `json:"power"`
	Progress int        `json:"progress,omitempty"` // per cent
	Note     string     `json:"note,omitempty"`     // what its node does right now, e.g. "fetching image 43 %"
	Fault    *Fault     `json:"fault,omitempty"`    // set while VM is VMError
	Boot     uint64     `json:"boot,omitempty"`     // the Boot that the running domain was started for
}

// Fault says what went wrong with an instance.
type Fault struct {
	Code    int    `json:"code"` // HTTP-like, as Nova shows it
	Message string `json:"message"`
	Details string `json:"details,omitempty"` // for administrators
	Created Time   `json:"created"`
}

// InstanceTimes holds the timestamps of an instance.
type InstanceTimes struct {
	Created    Time `json:"created"`
	Updated    Time `json:"updated"`
	Launched   Time `json:"launched,omitempty"`
	Terminated Time `json:"terminated,omitempty"`
	Period     Time `json:"period,omitempty"` // when it last got another flavor or project
}

// WaitsForNode reports whether the leader has to place the instance.
func (i *Instance) WaitsForNode() bool {
	return i.Refused() || i.Node == "" && i.Wanted != WantDeleted && (i.Status.Task == TaskScheduling || i.Status.Task == TaskUnshelving)
}

// holdsRoom tells whether the instance itself takes room on its node. One that is being deleted does not: its
// tombstone does.
func (i *Instance) holdsRoom() bool { return i.Node != "" && i.Wanted != WantDeleted }

// DiskEpoch returns the epoch that the instance's disks belong to, which determines their path on
// its node.
func (i *Instance) DiskEpoch() uint64 {
	if i.Epochs.Disk != 0 {
		return i.Epochs.Disk
	}
	return i.Epoch
}

// Needs returns the images that a node must have to build the instance, including any rescue
// images.
func (i *Instance) Needs() []BootImage {
	if i.Mode.Rescue == nil {
		return i.Images
	}
	return append(slices.Clone(i.Images), i.Mode.Rescue.Images...)
}

// newEpoch gives an epoch that the instance never had.
func (i *Instance) newEpoch() uint64 {
	i.Epochs.Given = max(i.Epochs.Given, i.Epoch) + 1
	return i.Epochs.Given
}

// Clone returns a copy whose own fields, maps and slices may be changed, those of its operation too. UserData, Placement,
// Fault, Rescue, Replica, Third and flavors are shared: replace them, never write into them.
func (i *Instance) Clone() *Instance {
	c := *i
	c.Op = i.Op.clone()
	c.Spec.Metadata = maps.Clone(i.Spec.Metadata)
	c.Spec.Tags = slices.Clone(i.Spec.Tags)
	c.Ports = slices.Clone(i.Ports)
	return &c
}

// Tombstone permits a node to remove the domain and disks of a deleted or moved instance. It
// reserves the instance's resources on the node until the node reports the removal.
type Tombstone struct {
	Instance  InstanceID `json:"instance"`
	Node      NodeID     `json:"node"`
	Epoch     uint64     `json:"epoch"`          // domains and disks of this epoch and earlier ones may go
	Keep      uint64     `json:"keep,omitempty"` // disks made for this epoch stay all the same
	Resources Resources  `json:"resources"`
	Created   Time       `json:"created"`
	GivenUp   bool       `json:"given_up,omitempty"` // an operator's word is all that says that no guest runs there any more
	Heard     bool       `json:"heard,omitempty"`    // the node has spoken since that word
}
