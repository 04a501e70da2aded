package cluster

func (networkState) verify(c *verifier) {
	c.uniqueAddresses()
	c.ports()
	c.routers()
	c.securityGroups()
	c.sharing()
	if !c.saved {
		c.loadBalancers()
		c.qosPolicies()
		c.trunks()
		c.networkLogs()
		c.networkGrants()
		c.observedPorts()
	}
}

func (networkState) settleSteps() []settleStep {
	return []settleStep{
		settleAt(stageCascade, networkState.closeNetworkDefaults),
		settleAt(stageCascade, networkState.settleDroppedPorts).evenIfRefused(),
	}
}

// noteDroppedPort remembers that the present command has replaced or deleted a port that other
// records may name.
func (s networkState) noteDroppedPort(id PortID) {
	_, named := s.t.trunkOfPort.Get(id)
	for range prefixed(&s.t.floatingIPsTo, string(id)+sep) {
		named = true
		break
	}
	if named || s.t.networkLogs.Len() > 0 || s.t.networkGrants.Len() > 0 || s.t.observedAddresses(id) != nil ||
		len(s.t.balancersWithMemberOn(id)) > 0 {
		s.droppedTargets = append(s.droppedTargets, id)
	}
}

// settleDroppedPorts runs after each command, and updates the records that name those ports.
func (s networkState) settleDroppedPorts() {
	for _, id := range s.droppedTargets {
		s.settleFloatingIPs(id)
		s.settleMembers(id)
		p, exists := s.t.ports.Get(id)
		if !exists || p.Device == "" {
			s.t.observedPorts.Delete(id)
		}
		if exists {
			s.trimOpenIngress(p)
		} else {
			s.dropGrants(string(id))
			s.leaveTrunk(id)
			s.dropNetworkLogs(func(l *NetworkLog) bool { return l.Port == id })
		}
	}
	s.droppedTargets = s.droppedTargets[:0]
}

func (s networkState) nodeChanged(c nodeChange) {
	if c.kind == nodeDeclaredDead || c.kind == nodeRemoved {
		s.moveRoutersOff(c.node.ID)
		s.moveBalancersOff(c.node.ID)
	}
	if c.kind == nodeRemoved {
		s.exposeTunnelKeys()
	}
}

func (s networkState) checkProjectEmpty(p ProjectID) *Error {
	for x := range values(&s.t.trunks) {
		if x.Project == p {
			return Errorf(Conflict, "Project %s still owns trunk %s.", p, x.ID)
		}
	}
	return firstOf(s.t.checkNothingShared(p), s.t.checkQoSPoliciesUnused(p))
}

func (s networkState) dropProjects(gone deletedProjects) {
	for _, p := range gone.all {
		s.dropSecurityGroups(p.ID)
		s.dropAddressGroups(p.ID)
		s.dropNetworkLogs(func(l *NetworkLog) bool { return l.Project == p.ID || l.Group == p.DefaultGroupID() })
		for _, policy := range s.t.qosPoliciesOf(p.ID) {
			s.t.qosPolicies.Delete(policy.ID)
		}
		for _, id := range defaultSecurityIDs(p) {
			s.t.defaultsOf.Delete(id)
		}
	}
}

func (networkState) eventObjects() map[string]eventObjectType {
	return map[string]eventObjectType{
		"network": objectType(true, func(t *tables, id NetworkID) (*Network, bool) { return t.networks.Get(id) },
			func(x *Network) (NetworkID, string, ProjectID) { return x.ID, x.Name, x.Project }),
		"subnet": objectType(true, func(t *tables, id SubnetID) (*Subnet, bool) { return t.subnets.Get(id) },
			func(x *Subnet) (SubnetID, string, ProjectID) { return x.ID, x.Name, x.Project }),
		"port": objectType(true, func(t *tables, id PortID) (*Port, bool) { return t.ports.Get(id) },
			func(x *Port) (PortID, string, ProjectID) { return x.ID, x.Name, x.Project }),
		"router": objectType(true, func(t *tables, id RouterID) (*Router, bool) { return t.routers.Get(id) },
			func(x *Router) (RouterID, string, ProjectID) { return x.ID, x.Name, x.Project }),
		"floating_ip": objectType(true, func(t *tables, id FloatingIPID) (*FloatingIP, bool) { return t.floatingIPs.Get(id) },
			func(x *FloatingIP) (FloatingIPID, string, ProjectID) { return x.ID, x.Address, x.Project }),
		"security_group": objectType(true, func(t *tables, id SecurityGroupID) (*SecurityGroup, bool) { return t.securityGroups.Get(id) },
			func(x *SecurityGroup) (SecurityGroupID, string, ProjectID) { return x.ID, x.Name, x.Project }),
		"address_group": objectType(true, func(t *tables, id AddressGroupID) (*AddressGroup, bool) { return t.addressGroups.Get(id) },
			func(x *AddressGroup) (AddressGroupID, string, ProjectID) { return x.ID, x.Name, x.Project }),
		"subnet_pool": objectType(true, func(t *tables, id SubnetPoolID) (*SubnetPool, bool) { return t.subnetPools.Get(id) },
			func(x *SubnetPool) (SubnetPoolID, string, ProjectID) { return x.ID, x.Name, x.Project }),
		"address_scope": objectType(true, func(t *tables, id AddressScopeID) (*AddressScope, bool) { return t.addressScopes.Get(id) },
			func(x *AddressScope) (AddressScopeID, string, ProjectID) { return x.ID, x.Name, x.Project }),
		"rbac_policy": objectType(true, func(t *tables, id RBACPolicyID) (*RBACPolicy, bool) { return t.rbacPolicies.Get(id) },
			func(x *RBACPolicy) (RBACPolicyID, string, ProjectID) { return x.ID, "", x.Project }),
		"qos_policy": objectType(true, func(t *tables, id QoSPolicyID) (*QoSPolicy, bool) { return t.qosPolicies.Get(id) },
			func(x *QoSPolicy) (QoSPolicyID, string, ProjectID) { return x.ID, x.Name, x.Project }).since(commandSet15),
		"trunk": objectType(true, func(t *tables, id TrunkID) (*Trunk, bool) { return t.trunks.Get(id) },
			func(x *Trunk) (TrunkID, string, ProjectID) { return x.ID, x.Name, x.Project }).since(commandSet15),
		"network_log": objectType(true, func(t *tables, id NetworkLogID) (*NetworkLog, bool) { return t.networkLogs.Get(id) },
			func(x *NetworkLog) (NetworkLogID, string, ProjectID) { return x.ID, x.Name, x.Project }).since(commandSet15),
		"security_group_rule": {owned: true, find: (*tables).describeRule},
		"load_balancer": objectType(true, func(t *tables, id LoadBalancerID) (*LoadBalancer, bool) { return t.loadBalancers.Get(id) },
			func(x *LoadBalancer) (LoadBalancerID, string, ProjectID) { return x.ID, x.Name, x.Project }),
		"listener":       {owned: true, find: (*tables).describeBalancerPart},
		"pool":           {owned: true, find: (*tables).describeBalancerPart},
		"pool_member":    {owned: true, find: (*tables).describeBalancerPart},
		"health_monitor": {owned: true, find: (*tables).describeBalancerPart},
		"l7policy":       {owned: true, find: (*tables).describeBalancerPart, gate: commandSet15},
		"load_balancer_flavor": objectType(false, func(t *tables, id string) (*BalancerFlavor, bool) { return t.balancerFlavors.Get(id) },
			func(x *BalancerFlavor) (string, string, ProjectID) { return x.ID, x.Name, "" }).since(commandSet15),
		"flavorprofile": objectType(false, func(t *tables, id string) (*BalancerProfile, bool) { return t.balancerProfiles.Get(id) },
			func(x *BalancerProfile) (string, string, ProjectID) { return x.ID, x.Name, "" }).since(commandSet15),
	}
}
