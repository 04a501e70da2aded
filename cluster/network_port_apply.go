package cluster

import "slices"

func (s networkState) savePort(o *PutPort) ([]string, *Error) {
	p := *o.Port.Clone()
	if !s.t.allKnow(commandSet12) {
		p.DHCPOptions, p.DNSName = nil, ""
	}
	if !s.t.allKnow(commandSet15) {
		p.QoSPolicy = ""
	}
	old, exists := lookup(&s.t.ports, p.ID)
	p.Switched = old.Switched
	if exists {
		p.Model = old.Model
	}
	if err := firstOf(checkPortWith(&p, s.t.allKnow(commandSet11)), revised("Port", string(p.ID), p.Revision, old.Revision, exists)); err != nil {
		return nil, err
	}
	if p.Device != old.Device && s.isInstance(p.Device) {
		return nil, Errorf(Conflict,
			"Port %s can be attached to instance %s only through the compute service", p.ID, p.Device)
	}
	if err := firstOf(s.checkBalancerPort(old, &p), s.t.checkDirectPort(old, &p), s.t.checkTrunkKeeps(old, &p), s.t.checkPortQoS(old, &p)); err != nil {
		return nil, err
	}
	err := o.Grants.check(GrantReachHosts)
	switch {
	case err != nil:
	case !exists:
		err = s.makePort(&p, o.Bare)
	case s.t.isServicePort(old):
		err = s.replaceServicePort(old, &p)
	default:
		err = s.replacePort(old, &p)
	}
	if err != nil {
		return nil, err
	}
	s.changeGrants(string(p.ID), o.Grants)
	return []string{string(p.ID)}, nil
}

func (s networkState) isInstance(device string) bool {
	_, ok := s.t.instances.Get(InstanceID(device))
	return ok
}

// makePort stores a new port. One that asks for no addresses gets them all the same, unless it is to be bare.
func (s networkState) makePort(p *Port, bare bool) *Error {
	if _, ok := s.t.networks.Get(p.Network); !ok {
		return missing("Network", string(p.Network))
	}
	u, _ := s.t.usage.Get(p.Project)
	if err := firstOf(
		s.identity().checkProjectIs(p.Project),
		s.checkPortGroups(p),
		s.quota().checkNetworkQuota(p.Project, QuotaPorts, u.Ports),
		s.checkMACFree(p),
	); err != nil {
		return err
	}
	if err := s.claimAddresses(p, !bare, nil); err != nil {
		return err
	}
	p.Revision, p.Created, p.Updated = s.t.meta.Index, s.t.meta.Time, s.t.meta.Time
	s.putPort(p)
	return nil
}

// macKey is what only one port has: its MAC on its physical network. Networks that are on the same one are on the same bridges,
// where two cards of one MAC take each other's frames. A private network or a VLAN is a segment of its own.
func (t *tables) macKey(p *Port) string {
	n, _ := lookup(&t.networks, p.Network)
	if n.Type != NetworkFlat {
		return key("", string(n.ID), p.MAC)
	}
	return key(n.Physical, p.MAC)
}

func (s networkState) checkMACFree(p *Port) *Error {
	if s.t.macTaken(p) {
		return Errorf(Conflict, "Unable to complete operation for network %s. The mac address %s is in use.", p.Network, p.MAC).
			WithReason("MacAddressInUse")
	}
	return nil
}

// replacePort stores a port in place of old. What ties it to its instance stays as it is.
func (s networkState) replacePort(old, p *Port) *Error {
	if p.Network != old.Network || p.Project != old.Project {
		return Errorf(Invalid, "The network and project of a port cannot be changed")
	}
	in, bound := s.t.instances.Get(InstanceID(old.Device))
	if bound {
		if p.MAC != old.MAC {
			return Errorf(Conflict, "Unable to complete operation on port %s, port is already bound, port type: bridge", p.ID)
		}
		p.Device, p.DeviceOwner, p.AutoDelete = old.Device, old.DeviceOwner, old.AutoDelete
		p.Binding.Host = ""
	}
	if err := firstOf(s.checkMACFree(p), s.checkPortGroups(p)); err != nil {
		return err
	}
	s.keepEUI64(old, p)
	s.dropPort(old) // its addresses may be asked for again
	if err := s.claimAddresses(p, false, old.FixedIPs); err != nil {
		s.putPort(old)
		return err
	}
	p.Revision, p.Created, p.Updated = s.t.meta.Index, old.Created, s.t.meta.Time
	s.putPort(p)
	if bound && (!slices.Equal(old.FixedIPs, p.FixedIPs) || !slices.Equal(old.SecurityGroups(), p.SecurityGroups()) ||
		!slices.Equal(old.AddressPairs, p.AddressPairs) ||
		old.PortSecurity != p.PortSecurity || old.Down != p.Down) {
		c := in.Clone() // its domain's card and filter change
		c.Generation++
		s.instance().saveInstance(c)
	}
	return nil
}

func (s networkState) deletePort(o *DeletePort) ([]string, *Error) {
	p, ok := s.t.ports.Get(o.ID)
	if !ok {
		return nil, missing("Port", string(o.ID))
	}
	if err := firstOf(s.checkNotServicePort(p), s.checkBalancerPort(p, nil), s.t.checkTrunkKeeps(p, nil)); err != nil {
		return nil, err
	}
	in, bound := s.t.instances.Get(InstanceID(p.Device))
	if bound {
		in = in.Clone()
		in.removePort(o.ID, s.t.allKnow(commandSet16))
		if err := s.instance().changeDirectPort(in, p); err != nil {
			return nil, err
		}
	}
	s.dropPort(p)
	if bound {
		in.Generation++
		s.instance().saveInstance(in)
	}
	return []string{string(o.ID)}, nil
}

// checkPort checks a port that is created for an instance.
func checkPort(p *Port) *Error { return checkPortWith(p, false) }

// checkPortWith checks a port. relaxed allows what command set 11 added.
func checkPortWith(p *Port, relaxed bool) *Error {
	return firstOf(
		checkID("Port", p.ID),
		checkText("The port's name", p.Name),
		checkLines("The port's description", p.Description, maxText),
		checkMAC(p.MAC),
		checkNICModel(p.Model),
		checkText("The device", p.Device),
		checkText("The device's owner", p.DeviceOwner),
		checkNetworkTags("The port's tags", p.Tags, relaxed),
		checkAddressPairs(p, relaxed),
		checkDHCPOptions(p.DHCPOptions),
		checkDNSName("dns_name", p.DNSName),
		checkText("binding:host_id", p.Binding.Host),
		checkLines("binding:profile", p.Binding.Profile, maxPropertyLen),
	)
}

// bindPort gives an instance a port that is there already.
func (s networkState) bindPort(np *NewPort, in *Instance, owner string) (*Port, *Error) {
	id := np.Existing
	old, ok := s.t.ports.Get(id)
	if !ok || old.Project != in.Project {
		return nil, Errorf(Invalid, "Port id %.64s could not be found.", id)
	}
	if old.Device != "" {
		return nil, Errorf(Conflict, "Port %s is still in use.", id)
	}
	p := old.Clone()
	p.Device, p.DeviceOwner, p.DeviceTag = string(in.ID), owner, np.Tag
	p.Binding.Host, p.Switched = "", s.t.allKnow(commandSet12)
	p.Revision, p.Updated = s.t.meta.Index, s.t.meta.Time
	s.putPort(p)
	return old, nil
}

// releasePorts lets go of the ports of an instance that is gone: those made for it go too.
func (s networkState) releasePorts(in *Instance) {
	for _, id := range in.Ports {
		p, ok := s.t.ports.Get(id)
		if !ok {
			continue
		}
		s.dropPort(p)
		if !p.AutoDelete {
			s.unbindPort(p)
		}
	}
}

// unbindPort stores a port without its instance.
func (s networkState) unbindPort(p *Port) {
	c := p.Clone()
	c.Device, c.DeviceOwner, c.DeviceTag, c.Switched = "", "", "", false
	c.Revision, c.Updated = s.t.meta.Index, s.t.meta.Time
	s.putPort(c)
}

// setPortOwner names the zone of an instance in its ports, as Nova does.
func (s networkState) setPortOwner(in *Instance, owner string) {
	for _, id := range in.Ports {
		p, ok := s.t.ports.Get(id)
		if !ok || p.DeviceOwner == owner {
			continue
		}
		c := p.Clone()
		c.DeviceOwner = owner
		c.Revision, c.Updated = s.t.meta.Index, s.t.meta.Time
		s.putPort(c)
	}
}
