package cluster

import (
	"iter"
	"slices"

	"github.com/tidwall/btree"
)

// TrunkID identifies a trunk.
type TrunkID string

// OwnerSubport is the device owner of a trunk's subports. Their device is the trunk.
const OwnerSubport = "trunk:subport"

// Trunk connects further ports to the NIC of a parent port, each with a VLAN tag.
type Trunk struct {
	ID          TrunkID   `json:"id"`
	Revision    uint64    `json:"revision"`
	Project     ProjectID `json:"project"`
	Name        string    `json:"name,omitempty"`
	Description string    `json:"description,omitempty"`
	Locked      bool      `json:"locked,omitempty"` // admin_state_up is false, which forbids changes and stops no traffic
	Parent      PortID    `json:"parent"`
	Subports    []Subport `json:"subports,omitempty"`
	Tags        []string  `json:"tags,omitempty"`
	Created     Time      `json:"created"`
	Updated     Time      `json:"updated"`
}

// Subport is a port, and the tag that its frames have on the parent's NIC.
type Subport struct {
	Port PortID `json:"port"`
	VLAN int    `json:"vlan"`
}

// PutTrunk creates or replaces a trunk with its subports.
type PutTrunk struct {
	Trunk Trunk `json:"trunk"`
}

// DeleteTrunk deletes a trunk. Its ports stay.
type DeleteTrunk struct {
	ID       TrunkID `json:"id"`
	Revision uint64  `json:"revision,omitempty"` // Stale unless it is the trunk's; 0: any
}

// Kind implements Op.
func (*PutTrunk) Kind() Kind    { return 582 }
func (*DeleteTrunk) Kind() Kind { return 583 }

// trunkTables holds trunks.
type trunkTables struct {
	trunks      btree.Map[TrunkID, *Trunk]
	trunkOfPort btree.Map[PortID, TrunkID] // of parents and subports
}

func (trunkTables) commands() []commandDef {
	return []commandDef{
		op("PutTrunk", networkState.saveTrunk).
			guards(commandSet15, keepsCopies, ignoresLock),
		op("DeleteTrunk", networkState.deleteTrunk).
			guards(commandSet15, keepsCopies, ignoresLock),
	}
}

func (trunkTables) tables() []tableDef {
	return []tableDef{
		stored(125, func(t *tables) *btree.Map[TrunkID, *Trunk] { return &t.trunks }, networkState.putTrunk),
		derived("trunks of ports", func(t *tables) *btree.Map[PortID, TrunkID] { return &t.trunkOfPort }),
	}
}

func (s networkState) putTrunk(x *Trunk) {
	s.t.trunks.Set(x.ID, x)
	s.t.trunkOfPort.Set(x.Parent, x.ID)
	for _, sub := range x.Subports {
		s.t.trunkOfPort.Set(sub.Port, x.ID)
	}
}

// Trunk finds a trunk by ID.
func (v *View) Trunk(id TrunkID) (*Trunk, bool) { return tablesOf(v).trunks.Get(id) }

// Trunks yields every trunk, by ID.
func (v *View) Trunks() iter.Seq[*Trunk] { return values(&tablesOf(v).trunks) }

// TrunkOf finds the trunk that has a port as its parent or as a subport.
func (v *View) TrunkOf(port PortID) (*Trunk, bool) { return tablesOf(v).trunkOf(port) }

func (t *tables) trunkOf(port PortID) (*Trunk, bool) {
	if id, ok := t.trunkOfPort.Get(port); ok {
		return t.trunks.Get(id)
	}
	return nil, false
}

// Subports returns the subports of the trunk whose parent a port is, if any.
func (v *View) Subports(parent PortID) []Subport { return tablesOf(v).subports(parent) }

func (t *tables) subports(parent PortID) []Subport {
	if x, ok := t.trunkOf(parent); ok && x.Parent == parent {
		return x.Subports
	}
	return nil
}

// PortsWithSubports returns the ports of an instance's NICs, each followed by its subports.
func (v *View) PortsWithSubports(in *Instance) (ports []*Port) {
	add := func(id PortID) {
		if p, ok := v.Port(id); ok {
			ports = append(ports, p)
		}
	}
	for _, id := range in.Ports {
		add(id)
		for _, sub := range v.Subports(id) {
			add(sub.Port)
		}
	}
	return ports
}

// InstanceBehind finds the instance that has a port, or the port's parent.
func (v *View) InstanceBehind(p *Port) (*Instance, bool) { return tablesOf(v).instanceBehind(p) }

func (t *tables) instanceBehind(p *Port) (*Instance, bool) {
	if x, ok := t.trunkOf(p.ID); ok {
		p, _ = lookup(&t.ports, x.Parent)
	}
	in, ok := t.instances.Get(InstanceID(p.Device))
	return in, ok && slices.Contains(in.Ports, p.ID)
}

func (s networkState) saveTrunk(o *PutTrunk) ([]string, *Error) {
	x := o.Trunk
	old, exists := lookup(&s.t.trunks, x.ID)
	if err := firstOf(
		checkID("Trunk", x.ID),
		checkText("The trunk's name", x.Name),
		checkLines("The trunk's description", x.Description, maxText),
		checkNetworkTags("The trunk's tags", x.Tags, true),
		checkAmount("The number of subports", int64(len(x.Subports)), 0, MaxVLAN),
		revised("Trunk", string(x.ID), x.Revision, old.Revision, exists),
		s.identity().checkProjectIs(x.Project),
	); err != nil {
		return nil, err
	}
	switch {
	case exists && (x.Project != old.Project || x.Parent != old.Parent):
		return nil, Errorf(Invalid, "The project and the parent port of a trunk cannot be changed.")
	case old.Locked && !slices.Equal(x.Subports, old.Subports):
		return nil, TrunkLocked(x.ID)
	}
	if err := s.t.checkTrunkPorts(&x, old); err != nil {
		return nil, err
	}
	x.Revision, x.Created, x.Updated = s.t.meta.Index, firstTime(old.Created, s.t.meta.Time), s.t.meta.Time
	s.releaseSubports(old.Subports, x.Subports)
	s.putTrunk(&x)
	s.networkChanged(s.t.networkOf(x.Parent).ID)
	if !exists { // The parent now outlives its server, as the trunk does.
		s.editPort(x.Parent, func(p *Port) { p.AutoDelete = false })
	}
	for _, sub := range subportsNotIn(x.Subports, old.Subports) {
		s.editPort(sub.Port, func(p *Port) { p.Device, p.DeviceOwner, p.Switched = string(x.ID), OwnerSubport, true })
	}
	return []string{string(x.ID)}, nil
}

// TrunkLocked is the refusal to change the subports of a locked trunk, or to delete it.
func TrunkLocked(id TrunkID) *Error {
	return Errorf(Conflict, "Trunk %s is disabled. Enable it first.", id).WithReason("TrunkDisabled")
}

// checkTrunkPorts checks the ports that a trunk gains. old is empty for a new trunk.
func (t *tables) checkTrunkPorts(x, old *Trunk) *Error {
	if old.ID == "" {
		if err := t.checkTrunkPort(x, x.Parent); err != nil {
			return err
		}
	}
	ports, tags := map[PortID]bool{x.Parent: true}, map[int]bool{}
	for _, sub := range x.Subports {
		switch {
		case sub.VLAN < 1 || sub.VLAN > MaxVLAN:
			return Errorf(Invalid, "The segmentation_id of subport %.64s must be from 1 through %d.", sub.Port, MaxVLAN)
		case ports[sub.Port]:
			return Errorf(Conflict, "Port %s is in the trunk already.", sub.Port).WithReason("TrunkPortInUse")
		case tags[sub.VLAN]:
			return Errorf(Conflict, "The trunk has a subport with the VLAN %d already.", sub.VLAN).WithReason("DuplicateSubPort")
		}
		ports[sub.Port], tags[sub.VLAN] = true, true
	}
	for _, sub := range subportsNotIn(x.Subports, old.Subports) {
		if err := t.checkTrunkPort(x, sub.Port); err != nil {
			return err
		}
		if own, parent := t.networkOf(sub.Port).MTU, t.networkOf(x.Parent).MTU; own > parent {
			return Errorf(Conflict, "The MTU %d of subport %s is larger than the MTU %d of the parent port.", own, sub.Port, parent).
				WithReason("SubPortMtuGreaterThanTrunkPortMtu")
		}
	}
	return nil
}

// networkOf returns the network of a port, which is empty if there is no such port.
func (t *tables) networkOf(id PortID) *Network {
	p, _ := lookup(&t.ports, id)
	n, _ := lookup(&t.networks, p.Network)
	return n
}

func (t *tables) checkTrunkPort(x *Trunk, id PortID) *Error {
	p, ok := t.ports.Get(id)
	if !ok {
		return missing("Port", clip(string(id), maxID)).WithReason("PortNotFound")
	}
	_, attached := t.instances.Get(InstanceID(p.Device))
	if other, ok := t.trunkOf(id); ok {
		if other.ID != x.ID {
			return Errorf(Conflict, "Port %s belongs to trunk %s.", id, other.ID).WithReason("TrunkPortInUse")
		}
	} else if p.Device != "" && (id != x.Parent || !attached) {
		return Errorf(Conflict, "Port %s is in use by a device.", id).WithReason("PortInUse")
	}
	return t.checkSwitched(p, "be in a trunk")
}

// subportsNotIn returns those of some that others lacks.
func subportsNotIn(some, others []Subport) []Subport {
	skip := make(map[Subport]bool, len(others))
	for _, sub := range others {
		skip[sub] = true
	}
	return slices.DeleteFunc(slices.Clone(some), func(sub Subport) bool { return skip[sub] })
}

// releaseSubports frees the former subports of a trunk that it does not keep.
func (s networkState) releaseSubports(former, kept []Subport) {
	for _, sub := range subportsNotIn(former, kept) {
		s.t.trunkOfPort.Delete(sub.Port)
		s.editPort(sub.Port, func(p *Port) { p.Device, p.DeviceOwner, p.Switched = "", "", false })
	}
}

// editPort stores a changed copy of a port, if the port exists.
func (s networkState) editPort(id PortID, edit func(*Port)) {
	if old, ok := s.t.ports.Get(id); ok {
		p := old.Clone()
		edit(p)
		p.Revision, p.Updated = s.t.meta.Index, s.t.meta.Time
		s.putPort(p)
	}
}

func (s networkState) deleteTrunk(o *DeleteTrunk) ([]string, *Error) {
	x, ok := lookup(&s.t.trunks, o.ID)
	if err := checkDeletable("Trunk", string(o.ID), o.Revision, x.Revision, ok); err != nil {
		return nil, err
	}
	if x.Locked {
		return nil, TrunkLocked(x.ID)
	}
	s.dropTrunk(x)
	return []string{string(o.ID)}, nil
}

func (s networkState) dropTrunk(x *Trunk) {
	s.t.trunks.Delete(x.ID)
	s.t.trunkOfPort.Delete(x.Parent)
	s.releaseSubports(x.Subports, nil)
	if p, ok := s.t.ports.Get(x.Parent); ok {
		s.networkChanged(p.Network)
	}
}

// checkTrunkKeeps refuses a change of a port that its trunk depends on. p is nil for a deletion.
func (t *tables) checkTrunkKeeps(old, p *Port) *Error {
	x, ok := t.trunkOf(old.ID)
	switch {
	case !ok:
		return nil
	case x.Parent == old.ID && (p == nil || p.Binding.Direct):
		return Errorf(Conflict, "Port %s is the parent port of trunk %s.", old.ID, x.ID).WithReason("PortInUseAsTrunkParent")
	case x.Parent != old.ID && (p == nil || p.Binding.Direct || p.Device != old.Device):
		return Errorf(Conflict, "Port %s is a subport of trunk %s.", old.ID, x.ID).WithReason("PortInUseAsSubPort")
	}
	return nil
}

// leaveTrunk follows the deletion of a port by the router or the load balancer that had taken it.
func (s networkState) leaveTrunk(id PortID) {
	if x, ok := s.t.trunkOf(id); ok && x.Parent == id {
		s.dropTrunk(x)
	}
}

// subportsChanged records the networks of a parent's subports, which are wherever the parent is.
func (s networkState) subportsChanged(parent PortID) {
	for _, sub := range s.t.subports(parent) {
		if p, ok := s.t.ports.Get(sub.Port); ok {
			s.networkChanged(p.Network)
		}
	}
}

// trunks checks that the ports of trunks exist, and that subports name their trunk.
func (c *verifier) trunks() {
	t, ports := tablesOf(c.v), 0
	for x := range values(&t.trunks) {
		ports += 1 + len(x.Subports)
		c.projectExists("trunk "+string(x.ID), x.Project)
		if _, ok := t.ports.Get(x.Parent); !ok {
			c.fail("trunk %s has the parent port %s, which does not exist", x.ID, x.Parent)
		}
		for _, sub := range x.Subports {
			if p, _ := lookup(&t.ports, sub.Port); p.Device != string(x.ID) {
				c.fail("trunk %s has the subport %s, which does not name it", x.ID, sub.Port)
			}
		}
	}
	c.unique("ports of trunks", ports, t.trunkOfPort.Len())
}
