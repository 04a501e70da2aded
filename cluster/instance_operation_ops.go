package cluster

// By identifies the request and the user behind a change, for the instance's action history.
type By struct {
	Request string    `json:"request"` // X-Openstack-Request-Id
	User    UserID    `json:"user"`
	Project ProjectID `json:"project"`
}

// RebuildInstance recreates an instance's disks from an image, and applies Change. Its ID, ports
// and volumes stay. Image is empty for an instance that boots from a volume.
type RebuildInstance struct {
	ID     InstanceID `json:"id"`
	By     By         `json:"by"`
	Image  ImageID    `json:"image"`
	Boot   BootSource `json:"boot"` // of the image
	Change SpecChange `json:"change"`

	// Reimage is the image from which the boot volume is recreated. If it is empty, no volume
	// changes.
	Reimage ImageID `json:"reimage,omitempty"`
}

// SpecChange changes what a rebuild may change. A nil field stays as it is.
type SpecChange struct {
	Name        *string            `json:"name,omitempty"`
	Description *string            `json:"description,omitempty"`
	Hostname    *string            `json:"hostname,omitempty"`
	Metadata    *map[string]string `json:"metadata,omitempty"`
	Access      *[2]string         `json:"access,omitempty"`
	DiskConfig  *string            `json:"disk_config,omitempty"`
	KeyName     *string            `json:"key_name,omitempty"`
	PublicKey   *string            `json:"public_key,omitempty"`
	UserData    *[]byte            `json:"user_data,omitempty"`
	AdminPass   *string            `json:"admin_pass,omitempty"`
	Files       *[]InjectedFile    `json:"files,omitempty"`
}

// RescueInstance boots an instance from another image, with its own root disk still attached. With
// End, the instance boots from its own disk again.
type RescueInstance struct {
	ID        InstanceID `json:"id"`
	By        By         `json:"by"`
	Image     ImageID    `json:"image,omitempty"` // "": the one that it was made from
	Kernel    ImageID    `json:"kernel,omitempty"`
	Ramdisk   ImageID    `json:"ramdisk,omitempty"`
	Cmdline   string     `json:"cmdline,omitempty"` // of the kernel
	AdminPass string     `json:"admin_pass,omitempty"`
	Device    string     `json:"device,omitempty"` // see Rescue
	Bus       string     `json:"bus,omitempty"`
	End       bool       `json:"end,omitempty"`
}

// BeginMove begins a resize, a cold or live migration, or an evacuation. The leader chooses the
// destination afterwards.
//
// An evacuation is an operator's statement that the instance's node is dead, and overrides any
// operation in progress. The instance is rebuilt elsewhere from its image unless it fails over to a
// replica, and the dead node removes its copy when it returns. If the guest was live-migrating, it
// may already have left: the destination is asked first, and either keeps the guest or cleans up. A
// move that had just left its source is reverted.
type BeginMove struct {
	ID        InstanceID    `json:"id"`
	By        By            `json:"by"`
	Operation OperationID   `json:"operation"`
	What      OperationKind `json:"what"`
	Flavor    *Flavor       `json:"flavor,omitempty"` // of a resize
	Host      string        `json:"host,omitempty"`   // a node's name
	Forced    bool          `json:"forced,omitempty"` // the filters do not apply
	Drain     bool          `json:"drain,omitempty"`  // the leader empties the node, and confirms the move itself
	CopyDisks string        `json:"copy_disks,omitempty"`
	AdminPass string        `json:"admin_pass,omitempty"` // of an evacuation
	Stopped   bool          `json:"stopped,omitempty"`    // of an evacuation: it is off at its destination.
}

// PlaceMove sets the destination of a move. An empty Node fails the move because no node fits. It
// is refused with Stale if the operation or its step has changed, and with NoRoom if the
// destination cannot take the instance.
type PlaceMove struct {
	ID          InstanceID  `json:"id"`
	Operation   OperationID `json:"operation"`
	Node        NodeID      `json:"node,omitempty"`
	Explanation Explanation `json:"explanation"`
	Answers     bool        `json:"answers,omitempty"` // of an evacuation: the node that was given up lives, and has to clear what it has first
}

// StopAwaiting stops instances from waiting for an unresponsive node to remove them, after an
// operator has declared it dead (see View.AwaitsDead). It is refused with Conflict if no such
// instance is waiting.
type StopAwaiting struct {
	Node NodeID `json:"node"`

	// Asked also ends the wait for the node to report whether live migrations to it arrived. They
	// count as not arrived.
	Asked bool `json:"asked,omitempty"`
}

// EndMove confirms or reverts a move that waits for it.
type EndMove struct {
	ID        InstanceID  `json:"id"`
	By        By          `json:"by"`
	Operation OperationID `json:"operation,omitempty"` // "": whichever waits
	Revert    bool        `json:"revert,omitempty"`
}

// SignalMove asks a live migration to abort or to complete.
type SignalMove struct {
	ID        InstanceID  `json:"id"`
	By        By          `json:"by"`
	Operation OperationID `json:"operation"`
	Signal    MoveSignal  `json:"signal"`
}

// BeginCapture begins to save an instance's root disk to a new image. OpShelve also shelves the
// instance.
type BeginCapture struct {
	ID        InstanceID    `json:"id"`
	By        By            `json:"by"`
	Operation OperationID   `json:"operation"`
	What      OperationKind `json:"what"`
	Image     Image         `json:"image"` // ID, owner, name, properties; queued
	Backup    string        `json:"backup,omitempty"`
	Rotation  int           `json:"rotation,omitempty"`
}

// AdvanceOperation reports the progress or the result of a step. It is ignored unless the operation
// is at that step and Node is its executor. The destination of a live migration may also report
// that the guest has arrived.
type AdvanceOperation struct {
	Node      NodeID        `json:"node"`
	ID        InstanceID    `json:"id"`
	Operation OperationID   `json:"operation"`
	Step      OperationStep `json:"step"`
	Done      bool          `json:"done,omitempty"`
	Error     string        `json:"error,omitempty"` // it cannot be done; for the user. Of StepAsking: the guest has not arrived
	Anew      bool          `json:"anew,omitempty"`  // what is left of the guest is not to go on, and is started anew; with Done: at its destination
	Await     bool          `json:"await,omitempty"` // with Anew and Error: not before the destination has cleared what it has, since the guest may run there
	Cancelled bool          `json:"cancelled,omitempty"`
	Equal     bool          `json:"equal,omitempty" since:"20"`   // with Done, of StepSyncing; see Move.Equal
	Resumed   bool          `json:"resumed,omitempty" since:"20"` // from the destination of StepMigrating; see Move.Gated
	Note      string        `json:"note,omitempty"`
	Progress  *MoveProgress `json:"progress,omitempty"`
}

// UnshelveInstance brings a shelved instance back, to a node that the leader finds.
type UnshelveInstance struct {
	ID   InstanceID `json:"id"`
	By   By         `json:"by"`
	Zone *string    `json:"zone,omitempty"` // "": any
	Host string     `json:"host,omitempty"`
}

// RestoreInstance restores a soft-deleted instance.
type RestoreInstance struct {
	ID InstanceID `json:"id"`
	By By         `json:"by"`
}

// ResetInstance sets an instance's state for an administrator, and ends the operation in progress.
type ResetInstance struct {
	ID    InstanceID `json:"id"`
	By    By         `json:"by"`
	State VMState    `json:"state"` // active or error
}

// AttachPort adds a NIC to an instance.
type AttachPort struct {
	ID   InstanceID `json:"id"`
	By   By         `json:"by"`
	Port NewPort    `json:"port"`
}

// DetachPort removes a NIC from an instance.
type DetachPort struct {
	ID   InstanceID `json:"id"`
	By   By         `json:"by"`
	Port PortID     `json:"port"`

	// Refused is a node's report of why a hot-plug of the NIC with the MAC Card failed. If Port is
	// set, the guest did not accept the NIC, and the port is detached again. Otherwise the guest
	// did not release it.
	Refused string `json:"refused,omitempty"`
	Card    string `json:"card,omitempty"`
}

// Kind implements Op.
func (*RebuildInstance) Kind() Kind  { return 50 }
func (*RescueInstance) Kind() Kind   { return 51 }
func (*BeginMove) Kind() Kind        { return 52 }
func (*PlaceMove) Kind() Kind        { return 53 }
func (*EndMove) Kind() Kind          { return 54 }
func (*SignalMove) Kind() Kind       { return 55 }
func (*BeginCapture) Kind() Kind     { return 56 }
func (*AdvanceOperation) Kind() Kind { return 57 }
func (*UnshelveInstance) Kind() Kind { return 58 }
func (*RestoreInstance) Kind() Kind  { return 59 }
func (*ResetInstance) Kind() Kind    { return 60 }
func (*AttachPort) Kind() Kind       { return 61 }
func (*DetachPort) Kind() Kind       { return 62 }
func (*StopAwaiting) Kind() Kind     { return 63 }
