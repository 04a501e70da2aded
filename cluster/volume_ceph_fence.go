package cluster

import (
	"slices"
	"strings"
)

// CephFence keeps the guests that a node may still run from writing to volumes that the cluster has
// taken from it. docs/design/leases.md has the states and the argument.
type CephFence struct {
	State CephFenceState `json:"state,omitempty"` // "": the node has no fence
	Since Time           `json:"since,omitempty"`

	// Volumes get no new writer until the fence is active. With AllVolumes, no volume in the Ceph
	// cluster does. Volumes is sorted, and never changed in place.
	Volumes    []VolumeID `json:"volumes,omitempty"`
	AllVolumes bool       `json:"all_volumes,omitempty"`

	// Taken is the index, and TakenAt the time, of the last entry that took volumes from the node.
	Taken   uint64 `json:"taken,omitempty"`
	TakenAt Time   `json:"taken_at,omitempty"`

	Restarted bool `json:"restarted,omitempty"` // RestartFencedGuests was applied

	// Mapped are the logical volumes that a client of a SAN pool held when its fence became active. It is
	// sorted, and never changed in place.
	Mapped []string `json:"mapped,omitempty"`
}

// CephFenceState is how far a fence has come.
type CephFenceState string

// The states of a fence, in their usual order.
const (
	CephFenceRequired CephFenceState = "required" // nothing was sent to Ceph yet
	CephFenceAdding   CephFenceState = "adding"   // the addresses may be on the blocklist
	CephFenceActive   CephFenceState = "active"   // they were read back from it
	CephFenceLifting  CephFenceState = "lifting"  // no old guest is left, and they are being removed
)

// Pending reports whether the fence is needed and does not stop the node's guests yet.
func (f *CephFence) Pending() bool { return f.State == CephFenceRequired || f.State == CephFenceAdding }

// Covers reports whether a guest that the node should not have any more may have the volume open.
func (f *CephFence) Covers(id VolumeID) bool {
	_, found := slices.BinarySearch(f.Volumes, id)
	return found || f.AllVolumes
}

// AdvanceCephFence reports what was done to the blocklist, or is about to be. It is refused with
// Stale unless the client still has that Revision. If To is the present state, it only sets the
// Problem.
type AdvanceCephFence struct {
	Ceph     string         `json:"ceph"`
	Node     NodeID         `json:"node"`
	Revision uint64         `json:"revision"`
	To       CephFenceState `json:"to,omitempty"`
	Problem  string         `json:"problem,omitempty"`
}

// RestartFencedGuests is a fenced node's notice that it will kill its guests that use the Ceph
// cluster. Those that are still its own start again when the fence is lifted.
type RestartFencedGuests struct {
	Ceph string `json:"ceph"`
	Node NodeID `json:"node"`

	// Guests are those that it will kill. An instance whose volumes there are all still being attached
	// is restarted only if it is listed.
	Guests []InstanceID `json:"guests,omitempty"`
}

// ReleaseCephFence is a node's report that none of the guests is left which its fence is for. It is
// refused with Stale if the fence has changed since the node looked.
type ReleaseCephFence struct {
	Ceph     string `json:"ceph"`
	Node     NodeID `json:"node"`
	Revision uint64 `json:"revision"`
	Taken    uint64 `json:"taken,omitempty"`
}

// LiftCephFence is an administrator's statement that a node's old guests are gone. It lifts the fence
// of a removed node, and waives a fence that could not be set for a node that is confirmed dead. A
// node without a fence gets one, so that it restarts its guests and takes itself off the blocklist.
type LiftCephFence struct {
	Ceph string `json:"ceph"`
	Node NodeID `json:"node"`
}

// Kind implements Op.
func (*AdvanceCephFence) Kind() Kind    { return 451 }
func (*RestartFencedGuests) Kind() Kind { return 452 }
func (*ReleaseCephFence) Kind() Kind    { return 453 }
func (*LiftCephFence) Kind() Kind       { return 454 }

// CephWait returns an error with the code Unavailable that says why a node may not give an instance's
// guest its Ceph volumes yet. It returns nil if the node may.
func (v *View) CephWait(id InstanceID, node NodeID) error {
	t := tablesOf(v)
	if t.cephPools.Len()+t.storagePools.Len() == 0 {
		return nil
	}
	for vol, a := range v.VolumesOf(id) {
		if why := t.cephWait(vol, node); why != "" && a.State != Detaching {
			return Errorf(Unavailable, "%s", why)
		}
	}
	return nil
}

func (t *tables) cephWait(v *Volume, node NodeID) string {
	ceph := t.cephOf(v)
	if ceph == "" {
		return ""
	}
	pool := v.Backend().noun() + " " + v.Backend().name
	own, ok := t.cephClient(ceph, node)
	switch {
	case !ok:
		return "the host has not yet recorded its address for the " + pool
	case own.Fence.State != "":
		return "the host is fenced in the " + pool + " until its old guests are gone" + own.because()
	}
	for c := range t.fencedCephClients(ceph) {
		if c.Fence.Pending() && c.Fence.Covers(v.ID) {
			return "node " + c.NodeName + " may still write to volume " + string(v.ID) +
				", and is not yet fenced in the " + pool + c.because()
		}
	}
	return ""
}

func (c *CephClient) because() string {
	if c.Problem == "" {
		return ""
	}
	return ": " + c.Problem
}

func missingCephClient(node NodeID) *Error {
	return Errorf(NotFound, "The node %s has not used that Ceph cluster.", clip(string(node), maxID))
}

func errFenceChanged(c *CephClient) *Error {
	return Errorf(Stale, "The fence of node %s was changed in the meantime.", c.NodeName)
}

func (s volumeState) advanceCephFence(o *AdvanceCephFence) ([]string, *Error) {
	c, ok := s.t.cephClient(o.Ceph, o.Node)
	if !ok {
		return nil, missingCephClient(o.Node)
	}
	added, removed := "Ceph's blocklist has "+strings.Join(c.Addresses, ", ")+".", "Ceph's blocklist no longer has "+strings.Join(c.Addresses, ", ")+"."
	lost := "Its entry is missing from Ceph's blocklist, and will be added again. "
	if p, ok := s.t.sanPoolOf(c); ok {
		added, removed = "It cannot write to the pool "+p.Name+".", "It may use the pool "+p.Name+" again."
		lost = "Its key is registered in the pool " + p.Name + ", and will be removed again. "
	}
	switch from := c.Fence.State; {
	case c.Revision != o.Revision:
		return nil, errFenceChanged(c)
	case from == o.To:
		s.noteCephProblem(c, clip(o.Problem, maxText))
	case (o.To == CephFenceActive || from == CephFenceRequired) && s.t.sanFenceObstacle(c) != "":
		return nil, Errorf(Conflict, "The node %s cannot be fenced, because %s.", c.NodeName, s.t.sanFenceObstacle(c))
	case from == CephFenceRequired && o.To == CephFenceAdding:
		if shared := c.SharedAddress(s.t.cephAddressUsers(c.Ceph)); shared != "" {
			return nil, Errorf(Conflict, "%s", shared)
		}
		s.setCephFence(*c, o.To)
	case from == CephFenceAdding && o.To == CephFenceActive:
		s.announceFence(c, "node.fenced", false, added)
		s.setCephFence(*c, o.To)
	case from == CephFenceActive && o.To == CephFenceAdding:
		s.announceFence(c, "node.fence_lost", true, lost+"Its old guests may have written to their volumes in the meantime.")
		s.setCephFence(*c, o.To)
	case from == CephFenceLifting && o.To == "":
		s.announceFence(c, "node.unfenced", false, removed)
		s.setCephFence(*c, o.To)
	default:
		return nil, Errorf(Invalid, "A fence cannot go from the state %q to %.16q.", from, o.To)
	}
	return []string{string(o.Node)}, nil
}

// noteCephProblem stores a problem. Only the first of a series makes an event.
func (s volumeState) noteCephProblem(old *CephClient, problem string) {
	if old.Problem == "" && problem != "" {
		s.announceFence(old, "node.fence_problem", true, problem)
	}
	c := *old
	c.Problem = problem
	s.putCephClient(&c)
}

// setCephFence stores a client with another state. A removed node needs no record without a fence.
func (s volumeState) setCephFence(c CephClient, to CephFenceState) {
	c.Revision, c.Problem = s.t.meta.Index, ""
	c.Fence.State, c.Fence.Since = to, firstTime(c.Fence.Since, s.t.meta.Time)
	if to == "" {
		c.Fence = CephFence{}
	}
	_, isSAN := s.t.sanPoolOf(&c) // A removed node cannot register there again.
	if (to == "" || isSAN && !c.Fence.Pending()) && s.t.departed(c.Node) {
		s.dropCephClient(&c)
		return
	}
	if to == CephFenceActive {
		c.Fence.Mapped = slices.Compact(slices.Sorted(slices.Values(append(s.dropSANHolds(&c), c.Fence.Mapped...))))
	}
	s.putCephClient(&c)
}

func (s volumeState) announceFence(c *CephClient, action string, failed bool, message string) {
	s.event().announce(&LogEvent{Action: action, Failed: failed, Message: message,
		ObjectType: "node", Object: string(c.Node), ObjectName: c.NodeName, Node: c.NodeName})
}

func (s volumeState) restartFencedGuests(o *RestartFencedGuests) ([]string, *Error) {
	old, ok := s.t.cephClient(o.Ceph, o.Node)
	if !ok {
		return nil, missingCephClient(o.Node)
	}
	if old.Fence.State != CephFenceActive || old.Fence.Restarted {
		return nil, errFenceChanged(old)
	}
	c := *old
	c.Fence.Restarted = true
	s.putCephClient(&c)
	ids, where := []string{string(o.Node)}, "Ceph"
	if p, ok := s.t.sanPoolOf(old); ok {
		where = "the pool " + p.Name
	}
	for _, was := range collect(s.t.instancesOn(o.Node)) {
		runs := was.Wanted == WantOn || was.Wanted == WantPaused
		idle := was.Op == nil && was.Status.Task == TaskNone && was.Status.VM != VMError && was.Status.VM != VMBuilding
		attached := func(v *Volume) bool {
			a, _ := v.AttachmentTo(was.ID)
			return s.t.cephOf(v) == o.Ceph && a.Shown() != Attaching
		}
		if !runs || !idle || !slices.ContainsFunc(s.volumesOf(was.ID), attached) && !slices.Contains(o.Guests, was.ID) {
			continue
		}
		in := was.Clone()
		in.Wanted = WantOn
		s.instance().powerOnAgain(in)
		s.event().announceInstance(in, "server.fenced", true, "Its host was fenced in "+where+", so it lost its volumes and is restarted.")
		s.instance().saveInstance(in)
		ids = append(ids, string(in.ID))
	}
	return ids, nil
}

func (s volumeState) releaseCephFence(o *ReleaseCephFence) ([]string, *Error) {
	c, ok := s.t.cephClient(o.Ceph, o.Node)
	switch {
	case !ok || s.t.departed(o.Node):
		return nil, missingCephClient(o.Node)
	case c.Revision != o.Revision || c.Fence.Taken != o.Taken:
		return nil, errFenceChanged(c)
	case s.t.awaitsTombstones(c):
		return nil, Errorf(Conflict, "The node %s has not removed its old instances yet.", c.NodeName)
	case c.Fence.State == CephFenceRequired:
		s.setCephFence(*c, "")
	case c.Fence.State == CephFenceActive:
		s.setCephFence(*c, CephFenceLifting)
	default:
		return nil, errFenceChanged(c)
	}
	return []string{string(o.Node)}, nil
}

// AwaitsTombstones reports whether a fenced node has yet to remove an instance that it had lost by
// the time of its fence.
func (v *View) AwaitsTombstones(c *CephClient) bool { return tablesOf(v).awaitsTombstones(c) }

func (t *tables) awaitsTombstones(c *CephClient) bool {
	for grave := range prefixed(&t.tombstones, string(c.Node)+sep) {
		if grave.Created <= c.Fence.TakenAt || grave.GivenUp {
			return true
		}
	}
	return false
}

func (s volumeState) liftCephFence(o *LiftCephFence) ([]string, *Error) {
	c, ok := s.t.cephClient(o.Ceph, o.Node)
	if !ok {
		return nil, missingCephClient(o.Node)
	}
	n, _ := lookup(&s.t.nodes, o.Node)
	switch state, departed := c.Fence.State, s.t.departed(o.Node); {
	case state == CephFenceLifting:
	case state == "" && c.Problem == CephBlocklistedWithoutFence:
		s.setCephFence(*c, CephFenceAdding)
	case state == "":
		return nil, Errorf(Conflict, "The node %s is not fenced.", c.NodeName)
	case state == CephFenceRequired && (departed || n.Dead()):
		s.setCephFence(*c, "")
	case departed:
		s.setCephFence(*c, CephFenceLifting)
	case state == CephFenceRequired:
		return nil, Errorf(Conflict, "The guests of node %s may still run. Power the host off", c.NodeName).
			andConfirmDead(o.Node, confirmDeadHint+" first.")
	default:
		return nil, Errorf(Conflict, "The node %s lifts its fence itself when it is back and its old guests are gone. "+
			"If it will not come back, remove it first.", c.NodeName)
	}
	return []string{string(o.Node)}, nil
}

// CephBlocklistedWithoutFence is the CephClient.Problem of a node that is on the blocklist although
// the cluster does not want that.
const CephBlocklistedWithoutFence = "its address is on Ceph's blocklist although this cluster has no fence for it; " +
	"if nobody else needs that entry, run `kilonova ceph unfence`"
