package cluster

// CreateInstances creates instances that differ only in their IDs, names, ports and volumes. It
// checks the quota, and creates all of them or none. An instance with a Node is placed there if it
// still fits. Otherwise it is created without a node and waits for PlaceInstance.
type CreateInstances struct {
	Request string        `json:"request"` // X-Openstack-Request-Id, for the instance action
	Project ProjectID     `json:"project"`
	User    UserID        `json:"user"`
	Spec    Spec          `json:"spec"` // of all; each item brings its own name
	Items   []NewInstance `json:"items"`

	// Least is Nova's min_count: the leader places none of the instances unless it finds nodes for
	// this many.
	Least int `json:"least,omitempty"`

	Stopped  bool           `json:"stopped,omitempty"`  // they are built, but not started
	Firmware *FirmwareState `json:"firmware,omitempty"` // what the items begin with

	// Installer is the ISO image in the first drive of instances that boot from a volume.
	Installer ImageID `json:"installer,omitempty"`

	// Drivers is the ISO image in the second drive, which the layout must have.
	Drivers ImageID `json:"drivers,omitempty"`

	// FloatingIPs are created for the items' ports. If one is refused, nothing is created.
	FloatingIPs []PutFloatingIP `json:"floating_ips,omitempty"`
}

// NewInstance is one instance of CreateInstances.
type NewInstance struct {
	ID       InstanceID `json:"id"`
	Name     string     `json:"name"`
	Hostname string     `json:"hostname"`
	Ports    []NewPort  `json:"ports,omitempty"`

	Volumes []NewVolume `json:"volumes,omitempty"` // in the order that the guest sees them

	// Filled in by the leader before the command is logged.
	Node        NodeID       `json:"node,omitempty"`
	Explanation *Explanation `json:"explanation,omitempty"` // with an empty Node: no node fits; the instance goes to error
}

// NewPort is a NIC of a new instance: an existing port, or a new one on a network.
type NewPort struct {
	Existing PortID `json:"existing,omitempty"`
	New      *Port  `json:"new,omitempty"` // ID, Network and MAC set; addresses as in PutPort
	Tag      string `json:"tag,omitempty"` // the card's, in the instance's metadata.
}

// PlaceInstance assigns an unplaced instance to a node. An empty Node means that none fits, and
// puts the instance in error; that also applies to one that is HeldUp or Abandoned. It is refused
// with Stale if the instance's generation or epoch has changed, and with NoRoom if the instance
// does not fit.
type PlaceInstance struct {
	ID          InstanceID  `json:"id"`
	Generation  uint64      `json:"generation"`
	Epoch       uint64      `json:"epoch"`
	Node        NodeID      `json:"node,omitempty"`
	Explanation Explanation `json:"explanation"`
}

// UpdateInstance changes attributes that do not affect the domain, such as the name, description,
// metadata, tags, access addresses and lock. It is allowed in any state, and leaves nil fields
// unchanged. It is refused with Stale if Revision is set and is not the current one.
type UpdateInstance struct {
	ID          InstanceID         `json:"id"`
	Revision    uint64             `json:"revision,omitempty"`
	Name        *string            `json:"name,omitempty"`
	Description *string            `json:"description,omitempty"`
	Hostname    *string            `json:"hostname,omitempty"`
	Metadata    *map[string]string `json:"metadata,omitempty"`
	Tags        *[]string          `json:"tags,omitempty"`
	Access      *[2]string         `json:"access,omitempty"`
	DiskConfig  *string            `json:"disk_config,omitempty"`
	Locked      *string            `json:"locked,omitempty"`
	LockReason  *string            `json:"lock_reason,omitempty"`
	By          *By                `json:"by,omitempty"` // who locks or unlocks it, for its actions; of no other change

	// Limits changes the extra specs that IsLiveLimit accepts, and removes those with an empty value.
	// Unlike the other fields, it does affect the domain, and needs an instance that is idle.
	Limits map[string]string `json:"limits,omitempty" since:"20"`
}

// SetPower requests a power state for an instance or, with Reboot, a restart. It is refused with
// Conflict in a state in which Nova does not allow that.
type SetPower struct {
	ID      InstanceID `json:"id"`
	Request string     `json:"request"`
	User    UserID     `json:"user"`
	Project ProjectID  `json:"project"`
	Wanted  Power      `json:"wanted"`
	Reboot  string     `json:"reboot,omitempty"` // "", SOFT or HARD
	Action  string     `json:"action,omitempty"` // "" as the others say, or pause, unpause, suspend, resume

	Force bool `json:"force,omitempty"` // with WantOff: the guest is not asked to shut down
}

// DeleteInstance requests the deletion of an instance. One without a node is deleted at once.
// Otherwise a tombstone lets its node remove it, and it is deleted when the node reports that.
// Deleting an instance that is being deleted is not an error.
type DeleteInstance struct {
	ID      InstanceID `json:"id"`
	Request string     `json:"request"`
	User    UserID     `json:"user"`
	Project ProjectID  `json:"project"`
	Reclaim Time       `json:"reclaim,omitempty"` // softly: it is off, and may be restored, until then
	Due     bool       `json:"due,omitempty"`     // only if it was deleted softly, and its time to be restored is over
}

// ReportInstances is a node's batch of reports about its instances. A report for another epoch or
// generation than the instance's is ignored; see ReportChanges.
type ReportInstances struct {
	Node    NodeID           `json:"node"`
	Reports []InstanceReport `json:"reports"`
}

// InstanceReport is what a node says about one instance.
type InstanceReport struct {
	ID         InstanceID `json:"id"`
	Generation uint64     `json:"generation"` // the instance's, in the view that the node acted on
	Epoch      uint64     `json:"epoch"`
	Power      PowerState `json:"power"`
	Boot       uint64     `json:"boot,omitempty"`   // the Boot that the running domain was started for
	Step       string     `json:"step,omitempty"`   // what it does right now: "spawning", or a progress note
	Error      string     `json:"error,omitempty"`  // why it cannot be as wanted; for the user
	Detail     string     `json:"detail,omitempty"` // more about Error; without one, why what was asked for went wrong although the power is as wanted
	Gone       bool       `json:"gone,omitempty"`   // domain and disks of Epoch are removed: clears the tombstone
	Claim      bool       `json:"claim,omitempty"`  // the node is about to start the guest of Epoch; see WithdrawInstances

	// Warning tells the user what a live resize that ends with this report has left to do in the guest.
	Warning string `json:"warning,omitempty"`
}

// ForgetInstance completes a deletion whose node does not respond. The user no longer sees the
// instance, but its tombstone reserves its resources until the node returns or is removed.
type ForgetInstance struct {
	ID InstanceID `json:"id"`
}

// Kind implements Op.
func (*CreateInstances) Kind() Kind { return 35 }
func (*PlaceInstance) Kind() Kind   { return 36 }
func (*UpdateInstance) Kind() Kind  { return 37 }
func (*SetPower) Kind() Kind        { return 38 }
func (*DeleteInstance) Kind() Kind  { return 39 }
func (*ReportInstances) Kind() Kind { return 40 }
func (*ForgetInstance) Kind() Kind  { return 41 }
