package cluster

import "slices"

// This file has what standbys need of instances; see backup_standby.go.

// forgetDeletedInstance frees the ID of a deleted instance for a new one.
func (s instanceState) forgetDeletedInstance(id InstanceID) {
	if in, ok := named(&s.t.deletedID, &s.t.deleted, id); ok {
		s.quota().archiveUsage(in)
		s.dropDeleted(in)
	}
}

// replacePorts gives an instance that is off existing ports, one for each saved one. The caller stores it.
func (s instanceState) replacePorts(in *Instance, ports []PortID, saved []SavedPort) *Error {
	had := in.Ports
	in.Ports = slices.DeleteFunc(slices.Clone(had), func(id PortID) bool { return slices.Contains(ports, id) })
	s.network().releasePorts(in)
	for i, id := range ports {
		if slices.Contains(ports[:i], id) {
			return Errorf(Invalid, "Port %.64s is named twice.", id)
		}
		if slices.Contains(had, id) {
			continue
		}
		if _, err := s.network().bindPort(&NewPort{Existing: id, Tag: saved[i].DeviceTag}, in, s.portOwner(in)); err != nil {
			return err
		}
		bound, _ := s.t.ports.Get(id)
		p := bound.Clone()
		p.AutoDelete = saved[i].AutoDelete
		s.network().putPort(p)
	}
	in.Ports = slices.Clone(ports)
	return nil
}
