package cluster

import "cmp"

// KeyReplicas is the flavor extra spec or server metadata key that, with the value "2", requests a
// replica of an instance's disks, and with "3" a third copy too. The server's metadata overrides the flavor.
const KeyReplicas = "kilonova:replicas"

// twoReplicas is what KeyReplicas says when there is to be a copy besides the disk itself.
const twoReplicas = "2"

// Replica is the synchronous copy of an instance's disks and local volumes on another node. The
// instance's hypervisor writes to both copies, and acknowledges a write to the guest when both have
// it. Nothing else writes to a replica. Its disks share one state, that of the least current.
type Replica struct {
	Node    NodeID       `json:"node"`
	Epoch   uint64       `json:"epoch"`    // names its place there; no two replicas of an instance have the same
	Of      uint64       `json:"of"`       // the instance's epoch whose disk it is a copy of
	DiskGiB int64        `json:"disk_gib"` // the room that it holds on its node, besides that of Volumes
	State   ReplicaState `json:"state"`
	Since   Time         `json:"since"`           // when State was reached
	Note    string       `json:"note,omitempty"`  // why it is stale
	Whole   bool         `json:"whole,omitempty"` // it has the ephemeral disk and the swap space, too
	Round   uint64       `json:"round,omitempty"` // counts how often its filling began: first with nothing, then with what it had; 0: that is not done
	Doubt   bool         `json:"doubt,omitempty"` // current as far as a log says that may lack the last entries; see doubted

	Volumes []ReplicaVolume `json:"volumes,omitempty"` // in the order in which they were attached

	Repair ReplicaRepair `json:"repair,omitzero"`

	Changes  uint64 `json:"changes,omitempty"`  // counts the changes of Volumes under the running guest
	Moves    uint64 `json:"moves,omitempty"`    // counts the disks that have moved to another pool with it
	Changing bool   `json:"changing,omitempty"` // it has not been current since the last of them

	// Behind means that it has missed writes, so that further ones make it inconsistent until it is
	// current.
	Behind   bool   `json:"behind,omitempty"`
	Recovers uint64 `json:"recovers,omitempty"` // see Instance.RecoversFrom

	// Restored means that it equals the disks, because a rollback wrote both from one snapshot or a stopped guest
	// has swapped, and that their node has not recorded that yet. The guest from before a rollback may still be running.
	Restored bool `json:"restored,omitempty"`

	Build   ReplicaBuild `json:"build,omitzero"`
	Growing bool         `json:"growing,omitempty"` // it has not been current since a disk began to grow on both sides

	Third ThirdCopy `json:"third,omitzero"` // only in Instance.Third
}

// ReplicaState says whether a replica is usable for a failover.
type ReplicaState string

// The states of a replica. A stale replica is replaced by one with a new epoch, which may be built
// from its files; see View.KeepsOldCopy.
const (
	ReplicaBuilding ReplicaState = "building" // it is being filled, or brought up to date; see Replica.Round
	ReplicaCurrent  ReplicaState = "current"  // it has every write that the guest was told of
	ReplicaStale    ReplicaState = "stale"    // it may lack some; never used again
)

// AsksReplica reports whether the spec's metadata or flavor requests a replica.
func (s *Spec) AsksReplica() bool { return s.asks(KeyReplicas) == twoReplicas || s.AsksThird() }

// AsksReplica reports whether the instance or one of its volumes requests a replica.
func (v *View) AsksReplica(in *Instance) bool { return tablesOf(v).asksReplica(in) }

func (t *tables) asksReplica(in *Instance) bool {
	asks := in.Spec.AsksReplica() && (!in.Spec.AsksThird() || t.allKnow(commandSet16))
	switch {
	case asks && !in.Spec.Boot.Volume:
		return true
	case !asks && !t.volumeAsks(in.ID):
		return false
	}
	return !in.Spec.Boot.Volume || in.Spec.HasOwnEphemeral() || t.hasLocal(in.ID)
}

// CurrentReplica returns the replica that the instance can fail over to, or nil.
func (i *Instance) CurrentReplica() *Replica {
	if r := i.Replica; r != nil && r.State == ReplicaCurrent && r.Of == i.Epoch {
		return r
	}
	return nil
}

// Mirrors reports whether the instance's node must build its replica, or keep it current, while the
// guest runs.
func (v *View) Mirrors(in *Instance) bool { return tablesOf(v).mirrors(in) }

func (t *tables) mirrors(in *Instance) bool {
	r := in.Replica
	return r != nil && r.State != ReplicaStale && !r.Doubt && r.Of == in.Epoch && r.Node != in.Node && (in.Op == nil || t.mirrorsDuringOp(in)) && in.Mode.Await == "" && t.asksReplica(in)
}

// GivenUp reports whether the instance is being evacuated and is about to be assigned to another
// node. Its current node must then not resume it.
func (i *Instance) GivenUp() bool { return i.givenUp() }

// MayPlaceReplica reports whether the instance is waiting for a replica to be placed: it requests
// one, is running or stopped, and has none that is current or being built.
func (v *View) MayPlaceReplica(in *Instance) bool { return tablesOf(v).mayPlaceReplica(in) }

func (t *tables) mayPlaceReplica(in *Instance) bool {
	if len(in.Copies.Kept) > 0 && t.isDead(in.Node) { // Nothing could fill it, and it would displace a recovery.
		return false
	}
	return !in.copyCounts() && t.uncopied(in) == "" && t.asksReplica(in) && t.uncopiedVolume(in) == ""
}

// MayMoveReplica reports whether the instance's replica can be dropped for a new one elsewhere.
func (v *View) MayMoveReplica(in *Instance) bool { return tablesOf(v).mayMoveReplica(in) }

func (t *tables) mayMoveReplica(in *Instance) bool {
	if t.isDead(in.Node) { // it may be all that is left
		return false
	}
	return in.copyCounts() && t.uncopied(in) == "" && t.asksReplica(in)
}

// Uncopied returns why no replica of the instance can be started now, or "" if one can.
func (v *View) Uncopied(in *Instance) string {
	return cmp.Or(tablesOf(v).uncopied(in), tablesOf(v).uncopiedVolume(in))
}

// copyCounts tells whether the instance has a replica that is of use, or will be.
func (i *Instance) copyCounts() bool {
	r := i.Replica
	return r != nil && r.State != ReplicaStale && r.Of == i.Epoch
}

// uncopied says why no mirror of the instance can be started now, whatever its volumes are, or returns "".
func (i *Instance) uncopied() string {
	switch {
	case i.Node == "", i.Op != nil, i.Mode.Await != "":
		return "another operation is in progress on its server"
	case i.judgeReports().Wrong():
		return "a disk of its server is damaged"
	case i.Mode.Rescue != nil:
		return "its server is rescued, and has to be unrescued first"
	case i.Wanted != WantOn || i.Status.VM != VMActive:
		return notRunningNote
	}
	return ""
}

// Anew reports whether the replica is not known to have any data yet.
func (r *Replica) Anew() bool {
	first := r.Round <= 1 || r.Third.Source != 0 && r.Build.Full
	return r.State == ReplicaBuilding && first && !r.Build.Started && !r.Growing
}

// SpareReplica reports whether the instance's replica can be removed without a replacement: it is
// stale, and a new one is either not requested or not possible.
func (v *View) SpareReplica(in *Instance) bool { return tablesOf(v).spareReplica(in) }

func (t *tables) spareReplica(in *Instance) bool {
	return in.Replica != nil && in.Replica.State == ReplicaStale && in.withoutWait().Op == nil && in.RecoversFrom() == 0 && (!t.asksReplica(in) || in.Mode.away() || t.barred(in))
}

// RoomGiB returns the disk space that the replica reserves on its node, including its volumes.
func (r *Replica) RoomGiB() int64 {
	all := r.DiskGiB
	for _, c := range r.Volumes {
		all += c.SizeGiB
	}
	return all
}

func (r *Replica) room() Resources { return Resources{DiskGiB: r.Space().DiskGiB} }

// PlaceReplica assigns a node to a new replica of an instance. An empty Node only drops the
// existing replica. The previous replica is removed by its node. It is refused with Stale if the
// instance or its replica has changed, and with NoRoom if the node cannot take the replica.
type PlaceReplica struct {
	ID    InstanceID `json:"id"`
	Epoch uint64     `json:"epoch"`           // the instance's
	Was   uint64     `json:"was,omitempty"`   // the epoch of the replica that it has; 0: none
	Node  NodeID     `json:"node,omitempty"`  // never the instance's own
	Note  string     `json:"note,omitempty"`  // why
	Whole bool       `json:"whole,omitempty"` // of all its own disks
}

// ReportReplica is the report of an instance's node that the replica has become current, or no
// longer is. The node must commit the latter before it lets the guest write without the replica.
// The replica is then permanently stale, or is building again if the hypervisor tracks the missed
// writes. That begins a new round, and a delayed report from an earlier round cannot make the
// replica current.
//
// The command is idempotent. It is refused with Stale if the instance belongs to another node or is
// failing over, or if the replica was replaced. The node must then not let the guest continue.
type ReportReplica struct {
	Node    NodeID       `json:"node"`
	ID      InstanceID   `json:"id"`
	Epoch   uint64       `json:"epoch"`   // the instance's
	Replica uint64       `json:"replica"` // Replica.Epoch
	State   ReplicaState `json:"state"`
	Note    string       `json:"note,omitempty"`    // why, as OneLine gives it
	Round   uint64       `json:"round,omitempty"`   // Replica.Round, as the node knows it; of no meaning when it is stale
	Changes uint64       `json:"changes,omitempty"` // Replica.Changes, as the node knows it

	// InOrder means that a replica which is building misses no write, because the guest is only being
	// restarted. See Replica.Behind.
	InOrder bool `json:"in_order,omitempty"`

	// Repair, if set, is all that the report changes. State and Round are then those that the replica has.
	Repair RepairStep `json:"repair,omitempty"`
}

// RetireReplica marks a replica stale so that a new one is placed. It applies if the replica's node
// is draining, the instance's server group forbids a failover to that node, or an earlier build
// created the replica without the instance's volumes. It is idempotent. It is refused with Stale if
// the instance or its replica has changed, none of those reasons holds, or no new replica could be
// started.
type RetireReplica struct {
	ID      InstanceID `json:"id"`
	Epoch   uint64     `json:"epoch"`   // the instance's
	Replica uint64     `json:"replica"` // Replica.Epoch
}

// Kind implements Op.
func (*RetireReplica) Kind() Kind { return 210 }

func (*PlaceReplica) Kind() Kind  { return 170 }
func (*ReportReplica) Kind() Kind { return 171 }
