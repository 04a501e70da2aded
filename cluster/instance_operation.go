package cluster

// Operation is a multi-step change of an instance that may involve several nodes. Each step has one
// executor, which repeats it as often as necessary, also after a crash, and reports the result with
// AdvanceOperation. Steps that only change the power state end through instance reports.
type Operation struct {
	ID      OperationID   `json:"id"`
	Number  int64         `json:"number"` // counts all; Nova's integer ID of a migration
	Kind    OperationKind `json:"kind"`
	Step    OperationStep `json:"step"`
	Began   Time          `json:"began"`
	Stepped Time          `json:"stepped"` // when Step began
	Failure string        `json:"failure,omitempty"`
	Move    *Move         `json:"move,omitempty"`    // of the kinds that move
	Capture *Capture      `json:"capture,omitempty"` // of the kinds that save a disk to an image
	WasHeld HeldHardware  `json:"was_held,omitzero"` // on Move.From
}

// OperationKind is the type of an operation.
type OperationKind string

// The kinds of operations.
const (
	OpResize   OperationKind = "resize"
	OpMigrate  OperationKind = "migration" // cold
	OpLive     OperationKind = "live-migration"
	OpEvacuate OperationKind = "evacuation" // off a dead node
	OpSnapshot OperationKind = "snapshot"
	OpBackup   OperationKind = "backup"
	OpShelve   OperationKind = "shelve"
)

// OperationStep is the current step of an operation.
type OperationStep string

// The steps, and who carries each out.
const (
	StepPlacing   OperationStep = "placing"   // leader: finds the destination
	StepStopping  OperationStep = "stopping"  // source: powers the guest off
	StepSyncing   OperationStep = "syncing"   // source: checks that the stopped guest's disks equal their replica
	StepCopying   OperationStep = "copying"   // destination: fetches images and disks
	StepFinishing OperationStep = "finishing" // destination, where the instance is by now: builds, and starts what ran
	StepWaiting   OperationStep = "waiting"   // user: confirms or reverts
	StepReverting OperationStep = "reverting" // source, where the instance is again: builds, and starts what ran
	StepMigrating OperationStep = "migrating" // source: sends the running guest
	StepCapturing OperationStep = "capturing" // the instance's node: copies the disk and makes it an image
	StepAsking    OperationStep = "asking"    // the destination of a live migration whose source is dead: says whether the guest has arrived
)

// Move describes the source and the destination of a resize, migration or evacuation.
type Move struct {
	From      NodeID       `json:"from"`
	To        NodeID       `json:"to,omitempty"`    // "": not found yet
	Epoch     uint64       `json:"epoch,omitempty"` // that it has there
	Flavor    Flavor       `json:"flavor"`          // that it has there
	Was       Flavor       `json:"was"`             // that it had before
	WasEpoch  uint64       `json:"was_epoch"`
	WasDisk   uint64       `json:"was_disk"` // the epoch that its disks on From were made for
	Wanted    Power        `json:"wanted"`   // its power before
	Host      string       `json:"host,omitempty"`
	Forced    bool         `json:"forced,omitempty"`
	Auto      bool         `json:"auto,omitempty"`       // an evacuation that nobody asked for: it waits for room
	Drain     bool         `json:"drain,omitempty"`      // its node is drained: nobody has to confirm it
	Stopped   bool         `json:"stopped,omitempty"`    // an evacuation that does not start it again
	CopyDisks string       `json:"copy_disks,omitempty"` // live: "yes", "no" or "auto"
	Signal    MoveSignal   `json:"signal,omitempty"`     // live: what the operator asked for meanwhile
	Hurried   bool         `json:"hurried,omitempty"`    // live: an operator has asked for its end once, so the guest may run at its destination in post-copy
	Guard     uint64       `json:"guard,omitempty"`      // live: Epoch when its destination guards what comes, so that it is guarded there when it has come
	Progress  MoveProgress `json:"progress,omitzero"`

	// Swap means that the destination holds the instance's current replica, and uses its files as the
	// disks.
	Swap bool `json:"swap,omitempty"`

	// Gated means that the destination of a live swap lets the guest run only after it has set Resumed. Until
	// then the source's disks have every write, so the guest can restart there if the destination dies.
	Gated   bool `json:"gated,omitempty"`
	Resumed bool `json:"resumed,omitempty"`

	// Equal means that the disks of the stopped guest were found to equal the replica of a swap.
	Equal bool `json:"equal,omitempty"`

	// InPlace means that a resize keeps the instance's node, epoch and disks.
	InPlace bool `json:"in_place,omitempty"`

	// Origin is the source of a move that has left no disks there. From, WasEpoch and WasDisk then describe
	// the destination. See Instance.Arrived.
	Origin NodeID `json:"origin,omitempty"`

	// Back is the destination of a move that reverts such a move.
	Back NodeID `json:"back,omitempty"`

	// SourceRuns means that an evacuation leaves a living node because of its disks. The guest may run there
	// until that node has removed it, or is confirmed as dead.
	SourceRuns bool `json:"source_runs,omitempty"`

	StorageLost bool `json:"storage_lost,omitempty"` // see FailOverInstance

	// Confirmed means that an Auto evacuation rests on an operator's confirmation, and not on a lease.
	Confirmed bool `json:"confirmed,omitempty"`

	// Left is the position, without an ID, up to which the disks on From have the instance's data. It is set at the arrival.
	Left TimelinePoint `json:"left,omitzero"`

	Guest *GuestPlatform `json:"guest,omitempty"` // live: what the running guest needs; nil: not described yet. See DescribeGuest
}

// MoveSignal is an operator's request to abort or force a live migration.
type MoveSignal string

// The signals.
const (
	SignalAbort MoveSignal = "abort"
	SignalForce MoveSignal = "force_complete"
)

// MoveProgress is the progress of a move, in bytes.
type MoveProgress struct {
	MemoryTotal     int64 `json:"memory_total,omitempty"`
	MemoryProcessed int64 `json:"memory_processed,omitempty"`
	MemoryRemaining int64 `json:"memory_remaining,omitempty"`
	DiskTotal       int64 `json:"disk_total,omitempty"`
	DiskProcessed   int64 `json:"disk_processed,omitempty"`
	DiskRemaining   int64 `json:"disk_remaining,omitempty"`
}

// Capture is the image that a disk is saved to.
type Capture struct {
	Image    ImageID `json:"image"`
	Backup   string  `json:"backup,omitempty"`   // backup_type, e.g. daily
	Rotation int     `json:"rotation,omitempty"` // backups of that type to keep
}

// Migration is the record of a move, as Nova's os-migrations shows it.
type Migration struct {
	ID        OperationID   `json:"id"`
	Number    int64         `json:"number"`
	Instance  InstanceID    `json:"instance"`
	Project   ProjectID     `json:"project"`
	User      UserID        `json:"user"`
	Kind      OperationKind `json:"kind"`
	Status    string        `json:"status"` // Nova's
	Step      OperationStep `json:"step"`
	From      NodeID        `json:"from"`
	To        NodeID        `json:"to,omitempty"`
	OldFlavor FlavorID      `json:"old_flavor"`
	NewFlavor FlavorID      `json:"new_flavor"`
	Created   Time          `json:"created"`
	Updated   Time          `json:"updated"`
	Progress  MoveProgress  `json:"progress,omitzero"`
}

// The final statuses of a migration, as Nova names them.
const (
	MigrationError     = "error"
	MigrationConfirmed = "confirmed"
	MigrationReverted  = "reverted"
	MigrationCompleted = "completed"
	MigrationCancelled = "cancelled"
)

// migrationStatus is Nova's word for a move that is at a step.
func migrationStatus(kind OperationKind, step OperationStep) string {
	if kind == OpLive {
		if step == StepPlacing {
			return "preparing"
		}
		return "running"
	}
	switch step {
	case StepPlacing, StepStopping, StepAsking:
		return "pre-migrating"
	case StepSyncing, StepCopying:
		return "migrating"
	case StepFinishing:
		return "post-migrating"
	case StepReverting:
		return "reverting"
	}
	return "finished"
}

// Executor returns the node that carries out the current step of the instance's operation. It
// returns "" if there is no operation, or the step belongs to the leader or the user.
func (i *Instance) Executor() NodeID {
	if i.Op == nil {
		return ""
	}
	switch i.Op.Step {
	case StepCopying, StepAsking:
		return i.Op.Move.To
	case StepStopping, StepSyncing, StepFinishing, StepReverting, StepMigrating, StepCapturing:
		return i.Node
	}
	return ""
}

// Desired returns the power state that the instance's domain should have now on its node. hold
// means that the reconciler must leave the domain alone, for example because an operation controls
// it or the instance may still be running elsewhere.
func (i *Instance) Desired() (wanted Power, hold bool) {
	if i.Op == nil || i.Mode.Await != "" {
		return i.Wanted, i.Mode.Await != "" || i.Refused() || i.Mode.Restore != "" || i.stoppedByDamage() && i.Status.Task == TaskNone
	}
	switch i.Op.Step {
	case StepStopping, StepSyncing, StepCopying:
		return WantOff, false
	case StepPlacing:
		if i.Op.Failure != "" { // Its guest could not be started here, and goes back.
			return WantOff, false
		}
		// The operator's word is that the node is dead. If it comes back, it does not start what is about to be built elsewhere.
		return i.Wanted, i.Op.Kind == OpEvacuate
	case StepMigrating, StepAsking:
		return i.Wanted, true
	case StepCapturing:
		if i.Op.Kind == OpShelve {
			return WantOff, false
		}
	}
	return i.Wanted, false
}

// held is what a move takes on the node that the instance is not on: its destination before the switch, its source after.
func (i *Instance) held() (NodeID, Resources) {
	if i.Op == nil || i.Op.Move == nil || i.Wanted == WantDeleted {
		return "", Resources{}
	}
	if node, r, ok := i.heldWithoutDisks(i.Spec.resourcesAs); ok {
		return node, r
	}
	m := i.Op.Move
	switch i.Op.Step {
	case StepFinishing, StepWaiting:
		if i.Op.Kind == OpEvacuate {
			return "", Resources{} // a tombstone holds the room on the dead node
		}
		return m.From, i.Spec.resourcesAs(&m.Was)
	case StepReverting:
		return "", Resources{} // a tombstone holds the room at the destination
	}
	if m.To == "" || i.stranded() {
		return "", Resources{}
	}
	return m.To, i.Spec.resourcesAs(&m.Flavor)
}

// stranded tells whether the instance's node was removed while its guest was on its way: it is on its destination, or lost.
func (i *Instance) stranded() bool {
	return i.Op != nil && i.Op.Step == StepAsking && i.Op.Move.From == ""
}

func (o *Operation) clone() *Operation {
	if o == nil {
		return nil
	}
	c := *o
	if o.Move != nil {
		m := *o.Move
		c.Move = &m
	}
	if o.Capture != nil {
		p := *o.Capture
		c.Capture = &p
	}
	return &c
}
