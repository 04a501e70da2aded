package cluster

func (s networkState) putNetwork(n *Network) {
	if old, ok := s.t.networks.Set(n.ID, n); ok {
		s.quota().use(old.Project, Usage{Networks: -1})
	}
	s.quota().use(n.Project, Usage{Networks: 1})
	if n.Type == NetworkVXLAN {
		s.t.vnis.Set(sortable(uint64(n.Segment)), string(n.ID))
	}
	s.segmentChanged(n.ID)
}

func (s networkState) dropNetwork(n *Network) {
	s.t.networks.Delete(n.ID)
	s.forgetTopology(n)
	if n.Type == NetworkVXLAN {
		s.t.vnis.Delete(sortable(uint64(n.Segment)))
	}
	s.segmentChanged(n.ID)
	s.quota().use(n.Project, Usage{Networks: -1})
}

func (s networkState) putSubnet(n *Subnet) {
	if old, ok := s.t.subnets.Get(n.ID); ok {
		s.dropSubnet(old)
	}
	s.t.subnets.Set(n.ID, n)
	s.t.subnetOf.Set(key(string(n.Network), string(n.ID)), n.ID)
	if n.Pool != "" {
		s.t.subnetsFrom.Set(key(string(n.Pool), string(n.ID)), n.ID)
	}
	s.quota().use(n.Project, Usage{Subnets: 1})
	s.segmentChanged(n.Network)
}

func (s networkState) dropSubnet(n *Subnet) {
	s.t.subnets.Delete(n.ID)
	s.t.subnetOf.Delete(key(string(n.Network), string(n.ID)))
	s.t.subnetsFrom.Delete(key(string(n.Pool), string(n.ID)))
	s.quota().use(n.Project, Usage{Subnets: -1})
	delete(s.pools, n.ID)
	s.segmentChanged(n.Network)
}

// putPort stores a port. Whoever replaces one gives the same network.
func (s networkState) putPort(p *Port) {
	if p.PortSecurity && !p.NoGroups && len(p.Groups) == 0 { // That stands for the ID which follows from the project's.
		if project, ok := s.t.projects.Get(p.Project); ok && project.DefaultGroup != "" {
			p.Groups = []SecurityGroupID{project.DefaultGroup}
		}
	}
	if old, ok := s.t.ports.Get(p.ID); ok {
		s.dropPort(old)
	}
	s.t.ports.Set(p.ID, p)
	s.t.portOf.Set(p)
	s.t.portsIn.Set(p)
	if p.Device != "" {
		s.t.portOfDevice.Set(p)
	}
	for _, ip := range p.FixedIPs {
		s.t.addresses.Set(addressKey(ip.Subnet, ip.Address), p.ID)
	}
	if p.Name != "" {
		s.t.portsByName.Set(p)
	}
	s.t.portsByMAC.Set(p)
	for _, g := range s.shared.securityGroups(p) {
		s.t.portsWith.Set(&groupPort{g, p})
		s.membersChanged(g)
	}
	s.quota().use(p.Project, Usage{Ports: 1})
	s.quota().remeterPort(p)
	s.portChanged(p)
}

func (s networkState) dropPort(p *Port) {
	s.t.ports.Delete(p.ID)
	s.noteDroppedPort(p.ID)
	s.t.portOf.Delete(p)
	s.t.portsIn.Delete(p)
	if p.Device != "" {
		s.t.portOfDevice.Delete(p)
	}
	for _, ip := range p.FixedIPs {
		s.t.addresses.Delete(addressKey(ip.Subnet, ip.Address))
		s.addressFreed(ip)
	}
	if p.Name != "" {
		s.t.portsByName.Delete(p)
	}
	s.t.portsByMAC.Delete(p)
	for _, g := range s.shared.securityGroups(p) {
		s.t.portsWith.Delete(&groupPort{g, p})
		s.membersChanged(g)
	}
	s.quota().use(p.Project, Usage{Ports: -1})
	s.quota().remeterPort(p)
	s.portChanged(p)
}
