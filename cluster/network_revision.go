package cluster

// NetworkResource names a kind of record of the network service.
type NetworkResource string

// ResourceAddressGroup is a type of object that an RBAC policy can share.
const ResourceAddressGroup NetworkResource = "address_group"

// The resources that DeleteAtRevision removes.
const (
	ResourceNetwork       NetworkResource = "network"
	ResourceSubnet        NetworkResource = "subnet"
	ResourcePort          NetworkResource = "port"
	ResourceSecurityGroup NetworkResource = "security_group"
)

// DeleteAtRevision removes a network, subnet, port or security group like the command for that
// resource does, but only while the record has the given revision. Otherwise it is refused as
// Stale.
type DeleteAtRevision struct {
	Resource NetworkResource `json:"resource"`
	ID       string          `json:"id"`
	Revision uint64          `json:"revision"`
}

// Kind implements Op.
func (*DeleteAtRevision) Kind() Kind { return 275 }

func (s networkState) deleteAtRevision(o *DeleteAtRevision) ([]string, *Error) {
	stale := Errorf(Stale, "The %s %s was changed in the meantime", o.Resource, o.ID)
	switch o.Resource {
	case ResourceNetwork:
		if n, ok := s.t.networks.Get(NetworkID(o.ID)); ok && n.Revision != o.Revision {
			return nil, stale
		}
		return s.deleteNetwork(&DeleteNetwork{ID: NetworkID(o.ID)})
	case ResourceSubnet:
		if n, ok := s.t.subnets.Get(SubnetID(o.ID)); ok && n.Revision != o.Revision {
			return nil, stale
		}
		return s.deleteSubnet(&DeleteSubnet{ID: SubnetID(o.ID)})
	case ResourcePort:
		if p, ok := s.t.ports.Get(PortID(o.ID)); ok && p.Revision != o.Revision {
			return nil, stale
		}
		return s.deletePort(&DeletePort{ID: PortID(o.ID)})
	case ResourceSecurityGroup:
		if g, ok := s.t.securityGroups.Get(SecurityGroupID(o.ID)); ok && g.Revision != o.Revision {
			return nil, stale
		}
		return s.deleteSecurityGroup(&DeleteSecurityGroup{ID: SecurityGroupID(o.ID)})
	}
	return nil, Errorf(Invalid, "%.64q is not a resource of the network service", o.Resource)
}

// touchNetwork gives a network a new revision because one of its subnets changed, as Neutron does.
// A conditional delete of the network then cannot remove a subnet that its client has not seen.
func (s networkState) touchNetwork(id NetworkID) {
	old, ok := s.t.networks.Get(id)
	if !ok || !s.t.allKnow(commandSet11) {
		return
	}
	n := old.Clone()
	n.Revision, n.Updated = s.t.meta.Index, s.t.meta.Time
	s.putNetwork(n)
}
