package cluster

import "slices"

// This file keeps a storage device that was passed through to one project from going to another with its data.

// DeviceData says that a storage device of a node may hold the data of a project, which may since have been deleted.
// It outlasts the device's offer.
type DeviceData struct {
	Address string    `json:"address"`
	Project ProjectID `json:"project"`
}

// ReleaseDevices lets all of the storage devices, or none, go to any project again. It is refused with Conflict
// while an instance has one of them.
type ReleaseDevices struct {
	Devices []NodeDevice `json:"devices"`
}

// Kind implements Op.
func (*ReleaseDevices) Kind() Kind { return 542 }

// isOn reports whether a guest that gets the device can read the data.
func (data DeviceData) isOn(d *HostDevice) bool {
	return data.Address == d.Address || slices.Contains(d.Companions, data.Address)
}

// DeviceProject returns the only project that may get a device of the node, or "" if any may.
func (n *Node) DeviceProject(d *HostDevice) ProjectID {
	for _, data := range n.DeviceData {
		if data.isOn(d) {
			return data.Project
		}
	}
	return ""
}

// recordDeviceData gives the storage devices of a claim to a project. It needs no gate, because no node reports a
// device as storage before all have commandSet19.
func (s nodeState) recordDeviceData(c *HardwareClaim, project ProjectID) {
	for _, claimed := range c.Devices {
		old, _ := lookup(&s.t.nodes, c.Node)
		d, ok := old.Host.Inventory.Device(claimed.Address)
		if !ok || !d.Storage || old.DeviceProject(d) == project {
			continue
		}
		n := old.Clone()
		n.forgetDeviceData(d)
		n.DeviceData, n.Revision = append(n.DeviceData, DeviceData{d.Address, project}), s.t.meta.Index
		s.putNode(n)
	}
}

// recordPresentDeviceData covers the claims from before a node reported which of its devices are storage.
func (s nodeState) recordPresentDeviceData(node NodeID) {
	for _, c := range s.t.hardwareClaimsOn(node) {
		if in, ok := s.t.instances.Get(c.Instance); ok {
			s.recordDeviceData(c, in.Project)
		}
	}
}

func (n *Node) forgetDeviceData(d *HostDevice) {
	if n.DeviceData = slices.DeleteFunc(n.DeviceData, func(data DeviceData) bool { return data.isOn(d) }); len(n.DeviceData) == 0 {
		n.DeviceData = nil
	}
}

func (s nodeState) releaseDevices(o *ReleaseDevices) ([]string, *Error) {
	return s.changeOffers(o.Devices, func(n *Node, address string) *Error {
		d, ok := n.Host.Inventory.Device(address)
		if !ok {
			d = &HostDevice{Address: address}
		}
		if n.DeviceProject(d) == "" {
			return Errorf(NotFound, "The node %s has no device %.64s that is kept for a project.", n.Name, address)
		}
		for _, c := range s.t.hardwareClaimsOn(n.ID) {
			if slices.ContainsFunc(c.Devices, func(claimed ClaimedDevice) bool { return claimed.includes(address) }) {
				return Errorf(Conflict, "The device %s of node %s is in use by the server %s.", address, n.Name, c.Instance)
			}
		}
		n.forgetDeviceData(d)
		return nil
	})
}
