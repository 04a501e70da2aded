package cluster

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"iter"
	"strconv"
	"time"
)

// Lease sets how long HA instances keep running without a lease renewal, and when other nodes may
// restart them. The leader measures Dead from when it last heard from the node. The node measures
// Stop from when it sent its request.
type Lease struct {
	Stop time.Duration `json:"stop"` // without a renewal for so long, a node ends its instances that are restarted elsewhere
	Kill time.Duration `json:"kill"` // how long that takes at most, also when its daemon hangs and its watchdog has to do it
	Dead time.Duration `json:"dead"` // silent for so long, its instances are started elsewhere

	// Freeze replaces Stop for the guests that can be frozen, unless it is 0. See Short.
	Freeze time.Duration `json:"freeze,omitempty"`

	// PowerOff means that no guest is frozen.
	PowerOff bool `json:"power_off,omitempty"`
}

// How far apart two clocks are taken to run, in thousandths, and what is added for what nobody thought of, as a share of Stop.
const (
	leaseDrift  = 50
	leaseMargin = 10
)

// The bounds of a lease. Who chooses one is held to a longer Stop (httpapi/clusterapi): here it stays what it was when old logs were written.
const (
	leastStop = 2 * time.Second
	leastKill = 500 * time.Millisecond
	mostDead  = time.Hour
)

// DefaultLease returns the lease that applies unless an operator has set another.
func DefaultLease() Lease {
	l := Lease{Stop: 12 * time.Second, Kill: 5 * time.Second}
	l.Dead = l.Least()
	return l
}

// Least returns the shortest safe value of Dead. By then a node with a slow clock has stopped the
// instances that a leader with a fast clock is about to restart.
func (l Lease) Least() time.Duration {
	return (l.Stop+l.Kill)*(1000+leaseDrift)/1000 + l.Stop/leaseMargin
}

// Check returns an error if the lease is invalid.
func (l Lease) Check() *Error {
	switch {
	case l.Stop < leastStop:
		return Errorf(Invalid,
			"lease-stop must be at least %v, not %v, to allow for a leader election", leastStop, l.Stop).
			Plainly("“Stop after” must be at least %v, to allow for a leader election.", leastStop)
	case l.Freeze != 0 && l.Freeze < leastStop:
		return Errorf(Invalid, "lease-freeze must be at least %v, not %v, to allow for a leader election", leastStop, l.Freeze).
			Plainly("“Freeze after” must be at least %v, to allow for a leader election.", leastStop)
	case l.Kill < leastKill:
		return Errorf(Invalid,
			"lease-kill must be at least %v, not %v, to give a node time to stop its instances", leastKill, l.Kill).
			Plainly("“Time to stop” must be at least %v.", leastKill)
	case l.Dead > mostDead:
		return Errorf(Invalid, "lease-dead must be at most %v, not %v", mostDead, l.Dead).
			Plainly("“Dead after” must be at most %v.", mostDead)
	case l.Dead < l.Least():
		return Errorf(Invalid,
			"lease-dead must be at least %v, to allow for lease-stop (%v), lease-kill (%v) and clock drift",
			l.Least(), l.Stop, l.Kill).
			Plainly("“Dead after” must be at least %v, to allow for “Stop after”, “Time to stop” and clock drift.", l.Least())
	}
	return nil
}

// Grant is the leader's reply to a node's lease request.
type Grant struct {
	Index uint64        `json:"index"` // of a state that the node has to see before it holds a lease anew
	Stop  time.Duration `json:"stop"`  // the lease ends so long after the node asked
	Kill  time.Duration `json:"kill"`

	Freeze time.Duration `json:"freeze,omitempty"` // the Stop of the short lease; 0: the same
}

// Settings are what the operators chose for the whole cluster.
type Settings struct {
	Revision uint64 `json:"revision"`
	Lease    Lease  `json:"lease"`
	Restarts int    `json:"restarts,omitempty"` // instances that are started elsewhere at the same time; 0: DefaultRestarts

	// ReserveNodes is the number of simultaneous node failures for which capacity is reserved, so
	// that all HA instances can fail over. An instance that would use that capacity is not placed.
	// 0 stands for the default of one node, unless NoReserve is set. See Reserve.
	ReserveNodes int  `json:"reserve_nodes,omitempty"`
	NoReserve    bool `json:"no_reserve,omitempty"`

	// By default, the copies of each disk prefer different availability zones. SurviveZone also makes
	// the reserve cover the loss of any one zone, and with SurviveHost copies ignore zones.
	SurviveZone bool `json:"survive_zone,omitempty"`
	SurviveHost bool `json:"survive_host,omitempty"`

	// GuestOverheadMiB is the memory that each new instance reserves on its node besides its flavor's.
	// A change leaves existing instances as they are, so it overcommits no node.
	GuestOverheadMiB int64 `json:"guest_overhead_mib,omitempty"`

	// Pack places new instances on the fullest node that fits, instead of the emptiest.
	Pack bool `json:"pack,omitempty"`

	// NeutronDefaults makes networks without provider attributes private, and has new default
	// security groups admit only their members. It is on unless an operator has turned it off.
	NeutronDefaults bool `json:"neutron_defaults,omitempty"`

	// APIAddress is the virtual API address, or "". See APIHolder.
	APIAddress string `json:"api_address,omitempty"`

	Tunnel TunnelSettings `json:"tunnel,omitzero"`

	CustomSizes CustomSizeSettings `json:"custom_sizes,omitzero"`

	// Rebalance is RebalanceSuggest, RebalanceAuto, or "" for off.
	Rebalance string `json:"rebalance,omitempty"`

	// ColdStartWait is a duration, NoColdStartWait, or 0 for the default. See ColdStartLimit.
	ColdStartWait time.Duration `json:"cold_start_wait,omitempty"`

	ReplicaBuilds ReplicaBuildSettings `json:"replica_builds,omitzero"`
	Scrubs        ScrubSettings        `json:"scrubs,omitzero"`

	// RecycleBin is how long deleted instances can be restored. With 0, each node's own setting applies.
	RecycleBin time.Duration `json:"recycle_bin,omitempty"`

	// PlainVolumeKeys accepts encrypted volumes on nodes' disks although a node stores their keys in plain text.
	PlainVolumeKeys bool `json:"plain_volume_keys,omitempty"`

	// DNSZone is the domain in which the nodes publish the names of servers, in lower case and
	// without a final dot. While it is empty, no node serves DNS.
	DNSZone string `json:"dns_zone,omitempty" since:"20"`

	// Former is the longest Dead of earlier settings whose leases may still be valid, or 0.
	Former time.Duration `json:"former,omitempty"`
}

// DefaultRestarts is how many instances of dead nodes are started at the same time, and maxRestarts the most that can be chosen.
const (
	DefaultRestarts = 16
	maxRestarts     = 1000

	maxReserveNodes = 100 // the most that Settings.ReserveNodes can be
)

// Loss records that a node was declared dead.
type Loss struct {
	At        Time   `json:"at"`
	Confirmed bool   `json:"confirmed,omitempty"` // by an operator or the host's BMC
	By        UserID `json:"by,omitempty"`        // the operator

	ByBMC bool `json:"by_bmc,omitempty"` // only the BMC has confirmed it
}

// The flavor extra specs and server metadata keys that request high availability. The server's
// metadata overrides the flavor.
const (
	KeyHA         = "kilonova:ha"          // "true": started elsewhere when its node dies
	KeyHAPriority = "kilonova:ha_priority" // 0 to 100, those with the higher one first
)

const (
	usualPriority   = 50
	highestPriority = 100
)

// HA reports whether the instance requests a failover when its node dies.
func (i *Instance) HA() bool { return i.asks(KeyHA) == "true" }

// Priority returns the instance's failover priority. Higher priorities are restarted first.
func (i *Instance) Priority() int {
	n, err := strconv.Atoi(i.asks(KeyHAPriority))
	if err != nil {
		return usualPriority
	}
	return max(0, min(highestPriority, n))
}

func (i *Instance) asks(key string) string { return i.Spec.asks(key) }

func (s *Spec) asks(key string) string {
	if value, ok := s.Metadata[key]; ok {
		return s.option(key, value)
	}
	return s.option(key, s.Flavor.ExtraSpecs[key])
}

// tied says what an instance has on its node alone, so that it cannot be started elsewhere as it was; "" when nothing.
func (t *tables) tied(in *Instance) string {
	switch {
	case in.IsStandby():
		return "it belongs to a standby"
	case in.RunsFromBackup():
		return runsFromBackup
	case !in.Spec.Boot.Volume && in.CurrentReplica() == nil:
		return "its root disk is only on its node" + t.uselessCopy(in)
	case in.Spec.HasOwnEphemeral() && (in.CurrentReplica() == nil || !in.Replica.Whole):
		return "its ephemeral disk is only on its node"
	case in.Wanted == WantSaved || in.Status.VM == VMSuspended:
		return "its saved memory is only on its node"
	}
	for v := range resolved(&t.volumesOf, &t.volumes, string(in.ID)+sep) {
		if _, copied := in.CurrentReplica().Copy(v.ID); !v.Backend().ClusterWide() && !copied && !v.AwaitsCopy() {
			return fmt.Sprintf("its volume %s is only on its node", v.ID) + t.uselessCopy(in)
		}
	}
	return ""
}

// stays says why an instance is left on its node when that dies, though it asks for high availability; "" when nothing keeps it there.
func (t *tables) stays(in *Instance) string {
	switch {
	case in.Wanted == WantDeleted || in.Mode.Reclaim != 0:
		return "it is deleted"
	case in.Status.VM == VMError:
		return "it is in error"
	}
	return cmp.Or(t.lacks(in, FeatureHA), t.tied(in), t.doubted(in))
}

// doubted says why an instance does not go on from its replica; "": nothing is against it. Its node was silent when the cluster was recovered, and the log may lack the last entries: by one of them the
// replica may be stale. An operator's word that the node is dead is enough. A node that comes back says that the replica is stale, and gets another one.
func (t *tables) doubted(in *Instance) string {
	n, ok := t.nodes.Get(in.Node)
	if r := in.CurrentReplica(); r == nil || !r.Doubt || !ok || n.DeadForGood() {
		return ""
	}
	return "its replica may be out of date, because quorum was recovered without its node: run " +
		"`kilonova node confirm-dead` to fail over to the replica anyway"
}

// Stays returns why an HA instance would not fail over if its node died. It returns "" if the
// instance can fail over intact once its node has confirmed that it is Protected.
func (v *View) Stays(in *Instance) string { return tablesOf(v).stays(in) }

// Protectable reports whether the instance asks for high availability and can fail over.
func (v *View) Protectable(in *Instance) bool {
	return in.HA() && tablesOf(v).lacks(in, FeatureHA) == "" && tablesOf(v).tied(in) == ""
}

// WantsProtection reports whether the instance is Protectable and failover is not paused. Its node
// then confirms that with ProtectInstances.
func (v *View) WantsProtection(in *Instance) bool { return !v.FailoverPaused() && v.Protectable(in) }

// Protected reports whether the instance's node has confirmed that it will stop the instance when
// its lease expires.
func (i *Instance) Protected() bool { return i.Mode.Guard != 0 && i.Mode.Guard == i.Epoch }

// ProtectedOn yields, by ID, the instances on a node that request high availability, are protected,
// or have a replica. Its cost does not depend on the node's other instances.
func (v *View) ProtectedOn(node NodeID) iter.Seq[*Instance] {
	return resolved(&tablesOf(v).protected, &tablesOf(v).instances, string(node)+sep)
}

func (i *Instance) protected() bool {
	return i.Replica != nil || i.Protected() || i.HA() || i.hasSides()
}

// comesTo tells whether the instance's guest may be on its way to a node, or there already.
func (i *Instance) comesTo(node NodeID) bool {
	return i.Op != nil && (i.Op.Step == StepMigrating || i.Op.Step == StepAsking) && i.Op.Move.To == node && i.Node != node
}

// Coming yields the Protection that a node should confirm for each instance that is live-migrating
// to it, and whether the state records it as protected there. The instance may be assigned to the
// node before the node learns of that.
func (v *View) Coming(node NodeID) iter.Seq2[Protection, bool] {
	return func(yield func(Protection, bool) bool) {
		for in := range v.UnderWay() {
			if in.Wanted == WantDeleted || !in.comesTo(node) {
				continue
			}
			m := in.Op.Move
			if !yield(Protection{ID: in.ID, Epoch: m.Epoch, Off: !v.WantsProtection(in)}, m.Guard == m.Epoch) {
				return
			}
		}
	}
}

// restartable tells whether an instance of a lost node can begin to be started elsewhere now.
func (t *tables) restartable(in *Instance) bool {
	return in.Protected() && !t.failoverHeld(in.Node) && t.mayLeaveDeadNode(in)
}

func (t *tables) mayLeaveDeadNode(in *Instance) bool {
	return in.HA() && !in.givenUp() && in.Mode.Await == "" && t.stays(in) == ""
}

// Restartable reports whether repeating LoseNode would fail over another instance of a dead node.
func (v *View) Restartable(node NodeID) bool { return len(tablesOf(v).restartableOn(node)) > 0 }

func (t *tables) restartableOn(node NodeID) (all []*Instance) {
	for in := range resolved(&t.protected, &t.instances, string(node)+sep) {
		if t.restartable(in) {
			all = append(all, in)
		}
	}
	return all
}

// Settings returns the cluster's settings, or the defaults if none were stored.
func (v *View) Settings() Settings { return tablesOf(v).chosen() }

func (t *tables) chosen() Settings {
	if t.settings == nil {
		return Settings{Lease: DefaultLease(), Restarts: DefaultRestarts}
	}
	s := *t.settings
	if s.Restarts == 0 {
		s.Restarts = DefaultRestarts
	}
	return s
}

// Term returns the latest leadership term; see BeginTerm.
func (v *View) Term() TermID { return tablesOf(v).meta.Term }

// restartID names the operation that starts an instance elsewhere: the same on every replica, another for each loss.
func restartID(in *Instance, index uint64) OperationID {
	h := sha256.Sum256(fmt.Appendf(nil, "restart %s %d %d", in.ID, in.Epoch, index))
	h[6], h[8] = h[6]&0x0f|0x80, h[8]&0x3f|0x80 // a UUID of version 8: of our own making
	return OperationID(fmt.Sprintf("%x-%x-%x-%x-%x", h[:4], h[4:6], h[6:8], h[8:10], h[10:16]))
}
