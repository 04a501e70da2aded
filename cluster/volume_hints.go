package cluster

import (
	"cmp"
	"slices"
)

// ScheduleVolume creates a volume like CreateVolume, and applies Cinder's scheduler hints. With
// hints the volume gets its node at once, and so does a volume in the hints that has none yet.
// It is refused as NoRoom if no node satisfies them.
//
// If no backend has the capabilities that the volume's type asks for, the volume is created in the
// error state and has a message, as in Cinder.
type ScheduleVolume struct {
	Volume  Volume      `json:"volume"`
	Hints   VolumeHints `json:"hints,omitzero"`
	Silent  []NodeID    `json:"silent,omitempty"`  // nodes that do not answer the proposer
	Request string      `json:"request,omitempty"` // the API request, which a message names
}

// VolumeHints say where a new volume is created. They do not bind it afterwards.
type VolumeHints struct {
	SameHost      []VolumeID `json:"same_host,omitempty"`      // with at least one of these
	DifferentHost []VolumeID `json:"different_host,omitempty"` // with none of these
	Instance      InstanceID `json:"instance,omitempty"`       // on the node of this instance
}

// MaxHintedVolumes is how many volumes one scheduler hint may name.
const MaxHintedVolumes = 256

// Kind implements Op.
func (*ScheduleVolume) Kind() Kind { return 276 }

// Empty reports whether there are no hints.
func (h *VolumeHints) Empty() bool {
	return len(h.SameHost)+len(h.DifferentHost) == 0 && h.Instance == ""
}

func (s volumeState) scheduleVolume(o *ScheduleVolume) ([]string, *Error) {
	if t, ok := s.t.volumeType(o.Volume.Type); ok && t.MissingCapability() != "" {
		return s.createFailedVolume(o, t)
	}
	v, err := s.makeVolume(&o.Volume)
	if err != nil {
		return nil, err
	}
	if !o.Hints.Empty() {
		if err := s.placeByHints(v, o); err != nil {
			return nil, err
		}
	}
	if err := s.assignPoolOwner(v, o.Silent); err != nil {
		return nil, err
	}
	s.putVolume(v)
	return []string{string(v.ID)}, nil
}

// createFailedVolume stores a volume that no backend can hold. It counts towards quotas until it
// is deleted.
func (s volumeState) createFailedVolume(o *ScheduleVolume, t *VolumeType) ([]string, *Error) {
	v := o.Volume.Clone()
	if _, exists := s.t.volumes.Get(v.ID); exists {
		return nil, Errorf(Conflict, "Volume %s exists already", v.ID)
	}
	if err := firstOf(s.checkVolume(v), checkText("The request", o.Request), s.identity().checkProjectIs(v.Project), s.t.checkNewMember(v)); err != nil {
		return nil, err
	}
	if v.Source != nil { // it must not become an empty volume when an administrator resets its status
		return nil, Errorf(Invalid, "%s", t.MissingCapability())
	}
	if err := firstOf(s.quota().checkVolumeSize(v.Project, v.SizeGiB), s.quota().checkStorage(v.Project, v.charge())); err != nil {
		return nil, err
	}
	failed := &Volume{
		ID: v.ID, Revision: s.t.meta.Index, Generation: 1, Project: v.Project, User: v.User,
		Name: v.Name, Description: v.Description, SizeGiB: v.SizeGiB, Type: v.Type, Metadata: v.Metadata, Group: v.Group,
		Traits: VolumeTraits{Zone: v.Traits.Zone, Multiattach: t.Multiattach(), Encrypted: t.Encrypted()},
		Secret: v.Secret, Status: VolumeError, Fault: t.MissingCapability(), Times: VolumeTimes{Created: s.t.meta.Time},
	}
	failed.SetBackend(t.Backend())
	s.putVolume(failed)
	s.putVolumeNote(&VolumeNote{ID: string(v.ID), Fault: failed.Fault, Generation: 1, Request: o.Request})
	return []string{string(v.ID)}, nil
}

func unsatisfiable(format string, args ...any) *Error {
	return Errorf(NoRoom, "No valid backend was found: "+format, args...)
}

// hintedPeers returns the volumes of a hint that are on the same backend as v.
func (s volumeState) hintedPeers(v *Volume, ids []VolumeID) ([]*Volume, *Error) {
	if err := checkAmount("The number of volumes in a scheduler hint", int64(len(ids)), 0, MaxHintedVolumes); err != nil {
		return nil, err
	}
	var peers []*Volume
	for _, id := range ids {
		p, ok := s.t.volumes.Get(id)
		switch {
		case !ok:
			return nil, missingVolume(id)
		case p.Backend() != v.Backend() || slices.Contains(peers, p):
		case p.Backend().ClusterWide() || p.Home() != "":
			peers = append(peers, p)
		case len(p.Attachments) > 0:
			return nil, Errorf(Conflict, "Volume %s has no host until its server has one", p.ID)
		case p.Status != VolumeError: // one in error has no file and will not get one
			peers = append(peers, p)
		}
	}
	return peers, nil
}

// placeByHints chooses the node of a new volume, and stores the nodes of the volumes in the hints
// that had none. It stores nothing if it refuses.
func (s volumeState) placeByHints(v *Volume, o *ScheduleVolume) *Error {
	same, sameErr := s.hintedPeers(v, o.Hints.SameHost)
	different, differentErr := s.hintedPeers(v, o.Hints.DifferentHost)
	if err := firstOf(sameErr, differentErr); err != nil {
		return err
	}
	nodes, err := s.hintedNodes(v, o)
	switch {
	case err != nil:
		return err
	case len(o.Hints.SameHost) > 0 && len(same) == 0:
		return unsatisfiable("no volume in same_host is on the backend %s.", v.Backend().Name())
	case v.Backend().ClusterWide() && !v.Backend().BuiltIn() && len(different) > 0:
		return unsatisfiable("different_host names volume %s, which is in the same %s.", different[0].ID, v.Backend().noun())
	case v.Backend().ClusterWide() && len(different) > 0:
		return unsatisfiable("different_host names volume %s, and all shared volumes are in one directory.", different[0].ID)
	case v.Backend().ClusterWide() && o.Hints.Instance == "":
		return nil
	case v.Backend().ClusterWide():
		same = nil
	}
	for _, n := range nodes {
		plan := hintPlan{state: s.state, silent: o.Silent, added: map[NodeID]Space{}}
		if plan.try(v, n, same, different) {
			plan.commit()
			v.File.Node = n.ID
			v.Status = v.flow()
			return nil
		}
	}
	return unsatisfiable("no available host with %d GiB of free space satisfies the scheduler hints.", v.SizeGiB)
}

// hintedNodes returns the nodes that the volume's source and the hint about an instance leave.
func (s volumeState) hintedNodes(v *Volume, o *ScheduleVolume) ([]*Node, *Error) {
	nodes := s.volumeNodes(v.Backend(), o.Silent)
	only := func(id NodeID) { nodes = slices.DeleteFunc(nodes, func(n *Node) bool { return n.ID != id }) }
	if v.File.Node != "" { // a copy is made where its original is
		only(v.File.Node)
	}
	if id := o.Hints.Instance; id != "" {
		in, ok := s.t.instances.Get(id)
		switch {
		case !ok:
			return nil, missingInstance(id)
		case in.Node == "":
			return nil, Errorf(Conflict, "Instance %s in local_to_instance is not on a host", id)
		}
		only(in.Node)
	}
	return nodes, nil
}

// volumeNodes returns the nodes that take new volumes, those with the most free space in a pool first.
func (s volumeState) volumeNodes(pool VolumeBackend, silent []NodeID) []*Node {
	nodes := chosen(&s.t.nodes, func(n *Node) bool {
		return !n.Witness && n.Host.Ready && !n.Service.Disabled && !n.Service.Draining &&
			!s.t.isDead(n.ID) && !slices.Contains(silent, n.ID)
	})
	if pool.ClusterWide() {
		pool = DefaultBackend()
	}
	slices.SortStableFunc(nodes, func(a, b *Node) int { return cmp.Compare(s.t.poolFreeGiB(pool, b.ID), s.t.poolFreeGiB(pool, a.ID)) })
	return nodes
}

// hintPlan is one attempt to satisfy the hints, with the new volume on a given node.
type hintPlan struct {
	state  *state
	silent []NodeID
	added  map[NodeID]Space // what the plan puts on each node
	placed []*Volume        // copies of the existing volumes that get a node
}

// try reports whether the hints can hold with v on node n.
func (p *hintPlan) try(v *Volume, n *Node, same, different []*Volume) bool {
	here := func(peer *Volume) bool { return peer.Home() == n.ID }
	if slices.ContainsFunc(different, here) || !p.reserve(v, n) {
		return false
	}
	if len(same) > 0 && !slices.ContainsFunc(same, here) {
		comes := func(peer *Volume) bool {
			return peer.Home() == "" && !slices.Contains(different, peer) && p.place(peer, n)
		}
		if !slices.ContainsFunc(same, comes) {
			return false
		}
	}
	for _, peer := range different {
		elsewhere := func(other *Node) bool { return other.ID != n.ID && p.place(peer, other) }
		if peer.Home() == "" && !slices.ContainsFunc(p.state.volume().volumeNodes(peer.Backend(), p.silent), elsewhere) {
			return false
		}
	}
	return true
}

// reserve counts a volume against a node, if the node can hold it.
func (p *hintPlan) reserve(v *Volume, n *Node) bool {
	if v.Backend().ClusterWide() {
		return n.ReachesBackend(v.Backend())
	}
	inZone := v.Traits.Zone == "" || v.Traits.Zone == p.state.t.zoneOf(n)
	all := p.added[n.ID].Add(SpaceIn(v.Backend(), v.SizeGiB))
	if !inZone || p.state.t.checkSpace(n, all) != nil {
		return false
	}
	p.added[n.ID] = all
	return true
}

// place plans a node for an existing volume. The volume keeps its status while its file is made.
func (p *hintPlan) place(v *Volume, n *Node) bool {
	if !p.reserve(v, n) {
		return false
	}
	c := v.Clone()
	c.File.Node = n.ID
	c.Generation++
	p.placed = append(p.placed, c)
	return true
}

func (p *hintPlan) commit() {
	for _, v := range p.placed {
		p.state.volume().saveVolume(v)
	}
}
