package cluster

import (
	"cmp"
	"slices"
)

// ChangeNIC changes the model, the link or the network of an instance's NIC. Empty fields stay as they
// are. The NIC keeps its number, MAC and PCI slot. The result names its port.
type ChangeNIC struct {
	ID    InstanceID `json:"id"`
	By    By         `json:"by"`
	Port  PortID     `json:"port"`
	Model string     `json:"model,omitempty"`
	Down  *bool      `json:"down,omitempty"`

	// Move replaces the port, because a port never changes its network.
	Move *NICMove `json:"move,omitempty"`
}

// NICMove describes a NIC's new port. It gets the network's port security, and keeps the old one's
// name, security groups and QoS policy. The proposer checks that the user may use the network.
type NICMove struct {
	Port     PortID    `json:"port"`
	Network  NetworkID `json:"network"`
	FixedIPs []FixedIP `json:"fixed_ips,omitempty"` // as in PutPort
}

// Kind implements Op.
func (*ChangeNIC) Kind() Kind { return 735 }

func (o *ChangeNIC) servers(*View) []InstanceID { return []InstanceID{o.ID} }

var changeNICTransition = transition{action: "change_interface", event: "compute_change_interface",
	from: []VMState{VMActive, VMStopped}, during: []TaskState{TaskNone}}

// NICModel returns the model of the NIC that an instance with this spec has for a port.
func (s *Spec) NICModel(p *Port) string { return cmp.Or(p.Model, s.DeviceModels().NICModel) }

func checkNICModel(model string) *Error {
	return oneOf("The NIC model", cmp.Or(model, BusVirtio), "virtio", "e1000", "e1000e", "ne2k_pci", "pcnet", "rtl8139", "vmxnet3")
}

func (s instanceState) changeNIC(o *ChangeNIC) ([]string, *Error) {
	old, err := s.permitted(o.ID, &changeNICTransition)
	if err = firstOf(err, checkNICModel(o.Model)); err != nil {
		return nil, err
	}
	was, _ := lookup(&s.t.ports, o.Port)
	number := slices.Index(old.Ports, o.Port)
	switch {
	case number < 0:
		return nil, Errorf(NotFound, "Port %.64s is not attached to instance %s", o.Port, o.ID)
	case old.Op != nil || old.Mode.Restore != "":
		return nil, Errorf(Conflict, "Instance %s is in another operation", o.ID)
	case was.Binding.Direct:
		return nil, Errorf(Invalid, "A port with the vnic_type direct cannot be changed. Detach it and attach another.")
	case o.Model != "" && o.Model != old.Spec.NICModel(was) && old.Status.VM != VMStopped:
		return nil, Errorf(Conflict, "Stop the server to change the model of a NIC.")
	}
	in, p := old.Clone(), was.Clone()
	p.Model, p.Revision, p.Updated = cmp.Or(o.Model, p.Model), s.t.meta.Index, s.t.meta.Time
	if o.Down != nil {
		p.Down = *o.Down
	}
	if o.Move == nil {
		s.network().putPort(p)
	} else if err := s.moveNIC(in, was, p, o.Move); err != nil {
		return nil, err
	}
	in.Ports[number] = p.ID
	in.Generation++
	s.beginNICAction(in, p.MAC, &changeNICTransition, o.By)
	s.saveInstance(in)
	return []string{string(p.ID)}, nil
}

// moveNIC stores p, a copy of was, as a new port in its place.
func (s instanceState) moveNIC(in *Instance, was, p *Port, to *NICMove) *Error {
	node, _ := lookup(&s.t.nodes, in.Node)
	from, _ := lookup(&s.t.networks, was.Network)
	network, ok := s.t.networks.Get(to.Network)
	switch {
	case !ok:
		return missing("Network", string(to.Network))
	case s.hasPort(to.Port):
		return Errorf(Conflict, "Port %s exists already", to.Port)
	case in.Status.VM != VMStopped && (was.Binding.Direct || !from.NeedsSwitch() && !(was.Switched && node.Host.Network.Ready)):
		return Errorf(Conflict, "Stop the server to change the network of this NIC, which is attached directly to a bridge.")
	}
	for r := range in.replicas() {
		if n, ok := s.t.nodes.Get(r.Node); ok && !n.Reaches(network) {
			return Errorf(Conflict, "Network %s is not available on the host of the server's replica.", network.ID)
		}
	}
	for range prefixed(&s.t.floatingIPsTo, string(was.ID)+sep) {
		return Errorf(Conflict, "A floating IP leads to port %s. Remove it before you change the network.", was.ID)
	}
	p.ID, p.Network, p.FixedIPs, p.Switched = to.Port, to.Network, to.FixedIPs, true
	p.AddressPairs, p.DHCPOptions, p.DNSName, p.PortSecurity = nil, nil, "", network.PortSecurity
	if !p.PortSecurity || !was.PortSecurity {
		p.Groups, p.NoGroups = nil, false
	}
	if err := firstOf(checkID("Port", p.ID), s.t.checkTrunkKeeps(was, nil)); err != nil {
		return err
	}
	s.network().dropPort(was) // The new port needs its MAC and its place in the quota.
	err := s.network().makePort(p, false)
	if err != nil {
		s.network().putPort(was)
	}
	return err
}

// resetNICModels gives all NICs of an instance its default model.
func (s instanceState) resetNICModels(in *Instance) {
	for _, id := range in.Ports {
		if p, ok := s.t.ports.Get(id); ok && p.Model != "" {
			p = p.Clone()
			p.Model, p.Revision, p.Updated = "", s.t.meta.Index, s.t.meta.Time
			s.network().putPort(p)
		}
	}
}
