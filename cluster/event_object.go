package cluster

import "strconv"

// eventObject is what the state knows about the object of an event.
type eventObject struct {
	id, name string
	owner    ProjectID
	found    bool
}

// eventObjectType finds objects of one type.
type eventObjectType struct {
	owned bool // objects of the type belong to projects
	find  func(t *tables, id string) eventObject
}

// describeObject looks an object up. An unknown type or ID gives an object with only that ID.
func (t *tables) describeObject(objectType, id string) eventObject {
	if kind, ok := eventObjectTypes[objectType]; ok && id != "" {
		if o := kind.find(t, id); o.found {
			return o
		}
	}
	return eventObject{id: id}
}

// objectType declares a type of objects. get finds a record, and describe returns its ID, its name
// and its owner.
func objectType[K ~string, V any](owned bool, get func(*tables, K) (*V, bool), describe func(*V) (K, string, ProjectID)) eventObjectType {
	return eventObjectType{owned: owned, find: func(t *tables, id string) eventObject {
		record, ok := get(t, K(id))
		if !ok {
			return eventObject{}
		}
		canonical, name, owner := describe(record)
		return eventObject{id: string(canonical), name: name, owner: owner, found: true}
	}}
}

// eventObjectTypes are the types whose names and owners Apply looks up. The table decides what Apply
// stores, so a change to it needs a version gate. Events of other types have only the object's ID.
var eventObjectTypes = map[string]eventObjectType{
	"server": objectType(true, func(t *tables, id InstanceID) (*Instance, bool) { return t.instances.Get(id) },
		func(x *Instance) (InstanceID, string, ProjectID) { return x.ID, x.Spec.Name, x.Project }),
	"server_group": objectType(true, func(t *tables, id GroupID) (*ServerGroup, bool) { return t.groups.Get(id) },
		func(x *ServerGroup) (GroupID, string, ProjectID) { return x.ID, x.Name, x.Project }),
	"flavor": objectType(false, func(t *tables, id FlavorID) (*Flavor, bool) { return t.flavors.Get(id) },
		func(x *Flavor) (FlavorID, string, ProjectID) { return x.ID, x.Name, "" }),
	"aggregate": objectType(false, (*tables).aggregateNumbered,
		func(x *Aggregate) (string, string, ProjectID) { return decimal(x.Number), x.Name, "" }),
	"image": objectType(true, func(t *tables, id ImageID) (*Image, bool) { return t.images.Get(id) },
		func(x *Image) (ImageID, string, ProjectID) { return x.ID, x.Name, x.Owner }),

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
	"security_group_rule": {true, (*tables).describeRule},

	"load_balancer": objectType(true, func(t *tables, id LoadBalancerID) (*LoadBalancer, bool) { return t.loadBalancers.Get(id) },
		func(x *LoadBalancer) (LoadBalancerID, string, ProjectID) { return x.ID, x.Name, x.Project }),
	"listener":       {true, (*tables).describeBalancerPart},
	"pool":           {true, (*tables).describeBalancerPart},
	"pool_member":    {true, (*tables).describeBalancerPart},
	"health_monitor": {true, (*tables).describeBalancerPart},

	"volume": objectType(true, func(t *tables, id VolumeID) (*Volume, bool) { return t.volumes.Get(id) },
		func(x *Volume) (VolumeID, string, ProjectID) { return x.ID, x.Name, x.Project }),
	"volume_snapshot": objectType(true, func(t *tables, id SnapshotID) (*VolumeSnapshot, bool) { return t.snapshots.Get(id) },
		func(x *VolumeSnapshot) (SnapshotID, string, ProjectID) { return x.ID, x.Name, x.Project }),
	"volume_type": objectType(false, func(t *tables, id string) (*VolumeType, bool) { return t.volumeTypes.Get(id) },
		func(x *VolumeType) (string, string, ProjectID) { return x.ID, x.Name, "" }),
	"volume_group": objectType(true, func(t *tables, id VolumeGroupID) (*VolumeGroup, bool) { return t.volumeGroups.Get(id) },
		func(x *VolumeGroup) (VolumeGroupID, string, ProjectID) { return x.ID, x.Name, x.Project }),
	"group_snapshot": objectType(true, func(t *tables, id GroupSnapshotID) (*GroupSnapshot, bool) { return t.groupSnapshots.Get(id) },
		func(x *GroupSnapshot) (GroupSnapshotID, string, ProjectID) { return x.ID, x.Name, x.Project }),
	"volume_group_type": objectType(false, func(t *tables, id string) (*VolumeGroupType, bool) { return t.volumeGroupTypes.Get(id) },
		func(x *VolumeGroupType) (string, string, ProjectID) { return x.ID, x.Name, "" }),
	"qos_spec": objectType(false, func(t *tables, id string) (*Qos, bool) { return t.qos.Get(id) },
		func(x *Qos) (string, string, ProjectID) { return x.ID, x.Name, "" }),
	"ceph_pool": objectType(false, (*tables).cephPool,
		func(x *CephPool) (string, string, ProjectID) { return x.ID, x.Name, "" }),
	"volume_transfer":   {true, (*tables).describeTransfer},
	"volume_attachment": {true, (*tables).describeAttachment},

	"backup": objectType(true, func(t *tables, id BackupID) (*Backup, bool) { return t.backups.Get(id) },
		func(x *Backup) (BackupID, string, ProjectID) { return x.ID, x.Name, x.Project }),
	"backup_schedule": objectType(true, func(t *tables, id string) (*BackupSchedule, bool) { return t.backupSchedules.Get(id) },
		func(x *BackupSchedule) (string, string, ProjectID) { return x.ID, x.Name, x.Project }),
	"backup_target": objectType(false, (*tables).backupTarget,
		func(x *BackupTarget) (string, string, ProjectID) { return x.ID, x.Name, "" }),

	"project": objectType(true, func(t *tables, id ProjectID) (*Project, bool) { return t.projects.Get(id) },
		func(x *Project) (ProjectID, string, ProjectID) { return x.ID, x.Name, x.ID }),
	"user": objectType(false, func(t *tables, id UserID) (*User, bool) { return t.users.Get(id) },
		func(x *User) (UserID, string, ProjectID) { return x.ID, x.Name, "" }),
	"group": objectType(false, func(t *tables, id UserGroupID) (*UserGroup, bool) { return t.userGroups.Get(id) },
		func(x *UserGroup) (UserGroupID, string, ProjectID) { return x.ID, x.Name, "" }),
	"role": objectType(false, func(t *tables, id RoleID) (*Role, bool) { return t.roles.Get(id) },
		func(x *Role) (RoleID, string, ProjectID) { return x.ID, x.Name, "" }),
	"domain": objectType(false, func(t *tables, id DomainID) (*Domain, bool) { return t.domains.Get(id) },
		func(x *Domain) (DomainID, string, ProjectID) { return x.ID, x.Name, "" }),
	"application_credential": objectType(true, func(t *tables, id CredentialID) (*Credential, bool) { return t.credentials.Get(id) },
		func(x *Credential) (CredentialID, string, ProjectID) { return x.ID, x.Name, x.Project }),

	"node": objectType(false, (*tables).nodeByIDOrName,
		func(x *Node) (NodeID, string, ProjectID) { return x.ID, x.Name, "" }),
	"webhook": objectType(false, (*tables).webhook,
		func(x *Webhook) (string, string, ProjectID) { return x.ID, x.Name, "" }),
}

// objectTypeGates has the version gates of the owned types that came after EventCommands.
var objectTypeGates = map[string]uint32{
	"backup":          BackupCommands,
	"backup_schedule": BackupCommands,
}

// ownedObjectType reports whether objects of a type belong to projects. Older nodes do not know that
// of a new type, and they apply the events of refused requests too.
func (t *tables) ownedObjectType(name string) bool {
	gate, gated := objectTypeGates[name]
	return eventObjectTypes[name].owned && (!gated || t.allKnow(gate))
}

func (t *tables) aggregateNumbered(number string) (*Aggregate, bool) {
	n, err := strconv.ParseUint(number, 10, 63)
	if err != nil {
		return nil, false
	}
	return t.aggregates.Get(sortable(n))
}

func (t *tables) nodeByIDOrName(id NodeID) (*Node, bool) {
	if n, ok := t.nodes.Get(id); ok {
		return n, true
	}
	return named(&t.nodeByName, &t.nodes, string(id))
}

// describeRule names a rule after its security group.
func (t *tables) describeRule(id string) eventObject {
	rule, ok := t.securityRules.Get(SecurityGroupRuleID(id))
	if !ok {
		return eventObject{}
	}
	group, _ := lookup(&t.securityGroups, rule.Group)
	return eventObject{id: id, name: group.Name, owner: group.Project, found: true}
}

func (t *tables) describeBalancerPart(id string) eventObject {
	if b, ok := named(&t.loadBalancersWith, &t.loadBalancers, id); ok {
		for _, part := range b.BalancerParts.all() {
			if part.ID == id {
				return eventObject{id: id, name: part.Name, owner: b.Project, found: true}
			}
		}
	}
	return eventObject{}
}

// describeTransfer names a transfer after its volume.
func (t *tables) describeTransfer(id string) eventObject {
	if v, ok := named(&t.transfers, &t.volumes, id); ok {
		return eventObject{id: id, name: v.Name, owner: v.Project, found: true}
	}
	return eventObject{}
}

// describeAttachment names an attachment after its volume. Attachments have no index by ID.
func (t *tables) describeAttachment(id string) eventObject {
	for v := range values(&t.volumes) {
		for i := range v.Attachments {
			if string(v.Attachments[i].ID) == id {
				return eventObject{id: id, name: v.Name, owner: v.Project, found: true}
			}
		}
	}
	return eventObject{}
}
