package cluster

func (networkState) verify(c *verifier) {
	c.uniqueAddresses()
	c.ports()
	c.routers()
	c.securityGroups()
	c.sharing()
	if !c.saved {
		c.loadBalancers()
	}
}

func (networkState) settleSteps() []settleStep {
	return []settleStep{settleAt(stageCascade, networkState.settleFloatingIPs).evenIfRefused()}
}

func (s networkState) nodeChanged(c nodeChange) {
	if c.kind == nodeDeclaredDead || c.kind == nodeRemoved {
		s.moveRoutersOff(c.node.ID)
		s.moveBalancersOff(c.node.ID)
	}
}

func (s networkState) checkProjectEmpty(p ProjectID) *Error {
	return s.t.checkNothingShared(p)
}

func (s networkState) dropProjects(gone deletedProjects) {
	for _, p := range gone.all {
		s.dropSecurityGroups(p.ID)
		s.dropAddressGroups(p.ID)
		for _, id := range defaultSecurityIDs(p.ID) {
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
		"security_group_rule": {owned: true, find: (*tables).describeRule},
		"load_balancer": objectType(true, func(t *tables, id LoadBalancerID) (*LoadBalancer, bool) { return t.loadBalancers.Get(id) },
			func(x *LoadBalancer) (LoadBalancerID, string, ProjectID) { return x.ID, x.Name, x.Project }),
		"listener":       {owned: true, find: (*tables).describeBalancerPart},
		"pool":           {owned: true, find: (*tables).describeBalancerPart},
		"pool_member":    {owned: true, find: (*tables).describeBalancerPart},
		"health_monitor": {owned: true, find: (*tables).describeBalancerPart},
		"l7policy":       {owned: true, find: (*tables).describeBalancerPart, gate: Layer7Commands},
		"load_balancer_flavor": objectType(false, func(t *tables, id string) (*BalancerFlavor, bool) { return t.balancerFlavors.Get(id) },
			func(x *BalancerFlavor) (string, string, ProjectID) { return x.ID, x.Name, "" }).since(Layer7Commands),
		"flavorprofile": objectType(false, func(t *tables, id string) (*BalancerProfile, bool) { return t.balancerProfiles.Get(id) },
			func(x *BalancerProfile) (string, string, ProjectID) { return x.ID, x.Name, "" }).since(Layer7Commands),
	}
}
