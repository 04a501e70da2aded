package cluster

import "cmp"

// KeyReplicas is the flavor extra spec, or the server metadata, that asks for a second copy of an instance's disks: "2". What the server says
// goes before what its flavor says.
const KeyReplicas = "kilonova:replicas"

// twoReplicas is what KeyReplicas says when there is to be a copy besides the disk itself.
const twoReplicas = "2"

// Replica is the copy of an instance's disks on another node, those of its volumes that are on one node included. The hypervisor of the instance's own node
// writes what the guest writes to both, and tells the guest that it is written when both have it. Nothing else ever writes to it. All its disks have one
// state: that of the worst.
type Replica struct {
	Node    NodeID       `json:"node"`
	Epoch   uint64       `json:"epoch"`    // names its place there; no two replicas of an instance have the same
	Of      uint64       `json:"of"`       // the instance's epoch whose disk it is a copy of
	DiskGiB int64        `json:"disk_gib"` // the room that it holds on its node, besides that of Volumes
	State   ReplicaState `json:"state"`
	Since   Time         `json:"since"`           // when State was reached
	Note    string       `json:"note,omitempty"`  // why it is stale
	Whole   bool         `json:"whole,omitempty"` // it has the ephemeral disk and the swap space, too; see AllDisksReplicaCommands
	Round   uint64       `json:"round,omitempty"` // counts how often its filling began: first with nothing, then with what it had; 0: that is not done
	Doubt   bool         `json:"doubt,omitempty"` // current as far as a log says that may lack the last entries; see doubted

	Volumes []ReplicaVolume `json:"volumes,omitempty"` // in the order in which they were attached; see VolumeReplicaCommands
}

// ReplicaState says what a replica is good for.
type ReplicaState string

// The states. A replica that is stale stays so: another one is made in another place.
const (
	ReplicaBuilding ReplicaState = "building" // it is being filled, or brought up to date; see Replica.Round
	ReplicaCurrent  ReplicaState = "current"  // it has every write that the guest was told of
	ReplicaStale    ReplicaState = "stale"    // it may lack some; never used again
)

// AsksReplica tells whether an instance of this spec asks for a copy of its disks, by its metadata or its flavor.
func (s *Spec) AsksReplica() bool { return s.asks(KeyReplicas) == twoReplicas }

// AsksReplica tells whether the instance's disks are to have a copy on another node: it asks, or a volume that it has.
func (v *View) AsksReplica(in *Instance) bool { return tablesOf(v).asksReplica(in) }

func (t *tables) asksReplica(in *Instance) bool {
	asks := in.Spec.AsksReplica()
	switch {
	case asks && !in.Spec.Boot.Volume:
		return true
	case !asks && !t.volumeAsks(in.ID):
		return false
	}
	return t.allKnow(VolumeReplicaCommands) && (!in.Spec.Boot.Volume || in.Spec.Flavor.Ephemeral > 0 || t.hasLocal(in.ID))
}

// CurrentReplica is the copy that the instance may be started from; nil: there is none.
func (i *Instance) CurrentReplica() *Replica {
	if r := i.Replica; r != nil && r.State == ReplicaCurrent && r.Of == i.Epoch {
		return r
	}
	return nil
}

// Mirrors tells whether the instance's node is to fill its replica, or to keep it current, as long as the guest runs.
func (v *View) Mirrors(in *Instance) bool { return tablesOf(v).mirrors(in) }

func (t *tables) mirrors(in *Instance) bool {
	r := in.Replica
	return r != nil && r.State != ReplicaStale && !r.Doubt && r.Of == in.Epoch && r.Node != in.Node && in.Op == nil && in.Mode.Await == "" && t.asksReplica(in)
}

// GivenUp tells whether the instance's node was given up, and the instance is about to be another's: then nothing is let go on there.
func (i *Instance) GivenUp() bool { return i.givenUp() }

// MayPlaceReplica tells whether the instance waits for a place for its replica: it asks for one, runs, and has none that is of use.
func (v *View) MayPlaceReplica(in *Instance) bool { return tablesOf(v).mayPlaceReplica(in) }

func (t *tables) mayPlaceReplica(in *Instance) bool {
	return !in.copyCounts() && in.uncopied() == "" && t.asksReplica(in) && t.uncopiedVolume(in) == ""
}

// MayMoveReplica tells whether the replica that the instance has can be given up for another one elsewhere.
func (v *View) MayMoveReplica(in *Instance) bool { return tablesOf(v).mayMoveReplica(in) }

func (t *tables) mayMoveReplica(in *Instance) bool {
	if t.isDead(in.Node) && t.allKnow(Version9Commands) { // it may be all that is left
		return false
	}
	return in.copyCounts() && in.uncopied() == "" && t.asksReplica(in)
}

// Uncopied says why no replica of the instance can be begun now; "" when one can.
func (v *View) Uncopied(in *Instance) string {
	return cmp.Or(in.uncopied(), tablesOf(v).uncopiedVolume(in))
}

// copyCounts tells whether the instance has a replica that is of use, or will be.
func (i *Instance) copyCounts() bool {
	r := i.Replica
	return r != nil && r.State != ReplicaStale && r.Of == i.Epoch
}

// uncopied says why no replica of the instance can be begun now, whatever its volumes are; "" when one can: only a guest that runs is copied.
func (i *Instance) uncopied() string {
	switch {
	case i.Node == "", i.Op != nil, i.Mode.Await != "":
		return "another operation is in progress on its server"
	case i.Mode.Rescue != nil:
		return "its server is rescued, and has to be unrescued first"
	case i.Wanted != WantOn || i.Status.VM != VMActive:
		return "its server is not running, and only the disks of a running server are replicated"
	}
	return ""
}

// Anew tells whether the replica is being filled from nothing.
func (r *Replica) Anew() bool { return r.State == ReplicaBuilding && r.Round <= 1 }

// SpareReplica tells whether the instance's replica is of no use: nobody asks for it any more, or the next cannot be made, and its node has let go of it.
func (v *View) SpareReplica(in *Instance) bool { return tablesOf(v).spareReplica(in) }

func (t *tables) spareReplica(in *Instance) bool {
	return in.Replica != nil && in.Replica.State == ReplicaStale && in.Op == nil && (!t.asksReplica(in) || in.Mode.away() || t.barred(in))
}

// RoomGiB is what a replica takes from its node.
func (r *Replica) RoomGiB() int64 {
	all := r.DiskGiB
	for _, c := range r.Volumes {
		all += c.SizeGiB
	}
	return all
}

func (r *Replica) room() Resources { return Resources{DiskGiB: r.RoomGiB()} }

// PlaceReplica gives an instance's disks a place for their copy, or, with an empty Node, ends the copy that is there. The one before is
// removed by its node. Stale when the instance, or its replica, is another by now, NoRoom when the node does not take it.
type PlaceReplica struct {
	ID    InstanceID `json:"id"`
	Epoch uint64     `json:"epoch"`           // the instance's
	Was   uint64     `json:"was,omitempty"`   // the epoch of the replica that it has; 0: none
	Node  NodeID     `json:"node,omitempty"`  // never the instance's own
	Note  string     `json:"note,omitempty"`  // why
	Whole bool       `json:"whole,omitempty"` // of all its own disks; see AllDisksReplicaCommands
}

// ReportReplica is the word of an instance's node about its replica: that it is current now, or that it is not any more, which the node says before it
// lets the guest go on without it. A replica is stale for good, or building again when the hypervisor notes what it lacks: that begins another round, and a word
// of an earlier one, which may still be on its way, makes nothing current. Stale when the instance is another node's or is being started elsewhere, or when the replica is another
// by now: then the node must not let it go on. Said twice is the same as once.
type ReportReplica struct {
	Node    NodeID       `json:"node"`
	ID      InstanceID   `json:"id"`
	Epoch   uint64       `json:"epoch"`   // the instance's
	Replica uint64       `json:"replica"` // Replica.Epoch
	State   ReplicaState `json:"state"`
	Note    string       `json:"note,omitempty"`  // why, as OneLine gives it
	Round   uint64       `json:"round,omitempty"` // Replica.Round, as the node knows it; of no meaning when it is stale
}

// RetireReplica makes a replica stale whose node is drained, so that the next one is placed elsewhere, or where the instance's server group would not let it go on, or that an
// earlier build made without the instance's volumes. Stale when the instance or its replica is another by now, when neither is so any more, or when no other replica could be begun. Said
// twice is the same as once. See ReplicaDrainCommands.
type RetireReplica struct {
	ID      InstanceID `json:"id"`
	Epoch   uint64     `json:"epoch"`   // the instance's
	Replica uint64     `json:"replica"` // Replica.Epoch
}

// Kind of each op.
func (*RetireReplica) Kind() Kind { return KindRetireReplica }

func (*PlaceReplica) Kind() Kind  { return KindPlaceReplica }
func (*ReportReplica) Kind() Kind { return KindReportReplica }
