package cluster

import (
	"encoding/json"
	"slices"
)

// DrillTag is the tag of a project that was restored as a drill.
const DrillTag = "kilonova-drill"

// IsTrialProject reports whether a project holds restore tests or a drill, which need no backups.
func (v *View) IsTrialProject(id ProjectID) bool { return tablesOf(v).isTrialProject(id) }

func (t *tables) isTrialProject(id ProjectID) bool {
	p, ok := t.projects.Get(id)
	return id == RestoreTestProject || ok && slices.Contains(p.Tags, DrillTag) && t.allKnow(commandSet16)
}

// SavedProject describes a project's networking when one of its backups was taken, well enough to create
// it again in another cluster. It is in the backup's manifest, and not in the catalog.
type SavedProject struct {
	Version int `json:"version,omitempty" since:"20"` // 0: it lacks Trunks and Omitted

	ID          ProjectID           `json:"id"`
	Name        string              `json:"name"`
	Description string              `json:"description,omitempty"`
	Limits      map[QuotaName]int64 `json:"limits,omitempty"`

	Servers []SavedReference `json:"servers,omitempty"` // that existed
	Volumes []SavedReference `json:"volumes,omitempty"`

	// Outliving are the other volumes, which will outlive their servers in the recycle bin. A standby ignores them.
	Outliving []SavedReference `json:"outliving,omitempty"`

	// MovedDisks are the volumes that were once their servers' own disks.
	MovedDisks []SavedMovedDisk `json:"moved_disks,omitempty" since:"20"`

	// Replaced are the servers whose place a restored one has taken. Nothing starts them unless it names them,
	// and their volumes count as those of a server in the recycle bin.
	Replaced []SavedReference `json:"replaced,omitempty"`

	// Networks are the project's own, and those that its ports, routers and floating IPs use.
	Networks      []*Network           `json:"networks,omitempty"`
	Subnets       []*Subnet            `json:"subnets,omitempty"`
	Ports         []SavedPort          `json:"ports,omitempty"` // that no device has, and the subports of Trunks
	Trunks        []*Trunk             `json:"trunks,omitempty" since:"20"`
	Routers       []SavedRouter        `json:"routers,omitempty"`
	FloatingIPs   []*FloatingIP        `json:"floating_ips,omitempty"`
	Groups        []*SecurityGroup     `json:"security_groups,omitempty"`
	Rules         []*SecurityGroupRule `json:"security_group_rules,omitempty"`
	AddressGroups []*AddressGroup      `json:"address_groups,omitempty"`
	LoadBalancers []SavedReference     `json:"load_balancers,omitempty"` // all of them

	// Balancers are those that do not terminate TLS, which needs secrets.
	Balancers []SavedBalancer `json:"balancers,omitempty"`

	// DefaultGroup is Project.DefaultGroup. Groups and Rules have the ID that follows from the project's in its
	// place, because 0.6.0 knows a default group only by that.
	DefaultGroup SecurityGroupID `json:"default_group,omitempty"`

	Catalog SavedCatalog `json:"catalog,omitzero"`

	// Omitted are the kinds of the project's networking and secrets that no description has, in the plural.
	Omitted []string `json:"omitted,omitempty" since:"20"`

	// Complete says that the project came from another site with all that it had there. So whatever it lacks was deleted.
	Complete bool `json:"complete,omitempty" since:"20"`
}

// SavedMovedDisk is a volume that has taken the place of a server's own disk.
type SavedMovedDisk struct {
	Volume string `json:"volume"`
	Server string `json:"server"`
	Disk   string `json:"disk"` // as Attachment.Replaces
}

// SavedAsOwnDisk reports whether the backup of a volume's server is from before a move, and has the volume's data as
// a disk of the server.
func (p *SavedProject) SavedAsOwnDisk(volume string, servers SavedData) bool {
	return slices.ContainsFunc(p.MovedDisks, func(d SavedMovedDisk) bool {
		b := servers.Server(d.Server)
		if d.Volume != volume || b == nil {
			return false
		}
		_, has := b.Disk(d.Disk)
		return has
	})
}

// SavedRouter is a router with the addresses of its interfaces.
type SavedRouter struct {
	Router    *Router   `json:"router"`
	Addresses []FixedIP `json:"addresses,omitempty"`
}

// SavedBalancer is a load balancer with the port of its virtual IP.
type SavedBalancer struct {
	Balancer LoadBalancer `json:"balancer"`
	Port     SavedPort    `json:"port"`
}

// DescribeProject returns the description of a project, or nil if there is no such project.
func (v *View) DescribeProject(id ProjectID) *SavedProject {
	t := tablesOf(v)
	project, ok := t.projects.Get(id)
	if !ok {
		return nil
	}
	p := &SavedProject{Version: 1, ID: id, Name: project.Name, Description: project.Description, Limits: map[QuotaName]int64{}}
	for name := range DefaultQuota {
		p.Limits[name] = v.Limit(id, name)
	}
	for in := range v.InstancesOf(id, nil) {
		switch {
		case in.Wanted == WantDeleted || in.Mode.Reclaim != 0 || in.IsStandby():
		case t.hasSuccessor(in):
			p.Replaced = append(p.Replaced, SavedReference{string(in.ID), in.Spec.Name})
		default:
			p.Servers = append(p.Servers, SavedReference{string(in.ID), in.Spec.Name})
			t.describeCatalog(&p.Catalog, in)
		}
	}
	for vol := range v.VolumesIn(id) {
		switch _, held := t.standbyMember(BackupOfVolume, string(vol.ID)); {
		case held:
		case !t.isRetired(vol):
			p.Volumes = append(p.Volumes, SavedReference{string(vol.ID), vol.Name})
			if disk := vol.Replaces(); disk != "" {
				p.MovedDisks = append(p.MovedDisks, SavedMovedDisk{string(vol.ID), string(vol.Attachments[0].Instance), disk})
			}
		case slices.ContainsFunc(vol.Attachments, func(a Attachment) bool { return !a.DeleteOnTermination }):
			p.Outliving = append(p.Outliving, SavedReference{string(vol.ID), vol.Name})
		}
	}
	p.describeGroups(v, project)
	for b := range v.LoadBalancersOf(id) {
		p.LoadBalancers = append(p.LoadBalancers, SavedReference{string(b.ID), b.Name})
		if port, ok := t.ports.Get(b.Port); ok && !b.TerminatesTLS() {
			saved := SavedBalancer{*b, t.describeSavedPort(port)}
			saved.Balancer.Node, saved.Balancer.Failed, saved.Balancer.Fault = "", nil, ""
			p.Balancers = append(p.Balancers, saved)
		}
	}
	p.AddressGroups = chosen(&t.addressGroups, func(g *AddressGroup) bool { return g.Project == id })
	p.describeNetworks(v)
	p.Trunks, p.Omitted = chosen(&t.trunks, func(x *Trunk) bool { return x.Project == id }), t.omittedKinds(id)
	if sb, ok := t.standby(string(id)); ok {
		p.Complete = sb.Complete
	}
	return p
}

// hasNetworkingOf reports whether this cluster has the floating IPs, trunks and private load balancers of a description.
func (t *tables) hasNetworkingOf(p *SavedProject) bool {
	return p != nil && p.Version > 0 &&
		!slices.ContainsFunc(p.FloatingIPs, func(f *FloatingIP) bool { _, ok := t.floatingIPs.Get(f.ID); return !ok }) &&
		!slices.ContainsFunc(p.Trunks, func(x *Trunk) bool { _, ok := t.trunks.Get(x.ID); return !ok }) &&
		!slices.ContainsFunc(p.Balancers, func(b SavedBalancer) bool {
			_, ok := t.loadBalancers.Get(b.Balancer.ID)
			return !ok && slices.ContainsFunc(p.Networks, func(n *Network) bool {
				return n.ID == b.Balancer.Network && n.Project == p.ID && n.Type == NetworkVXLAN
			})
		})
}

func (t *tables) omittedKinds(id ProjectID) (kinds []string) {
	for kind, count := range map[string]int{
		"address scopes": len(chosen(&t.addressScopes, func(s *AddressScope) bool { return s.Project == id })),
		"network logs":   len(chosen(&t.networkLogs, func(l *NetworkLog) bool { return l.Project == id })),
		"QoS policies":   len(chosen(&t.qosPolicies, func(p *QoSPolicy) bool { return p.Project == id })),
		"RBAC policies":  len(chosen(&t.rbacPolicies, func(p *RBACPolicy) bool { return p.Project == id })),
		"secrets":        len(slices.Collect(prefixed(&t.secretsOf, string(id)+sep))),
		"subnet pools":   len(chosen(&t.subnetPools, func(p *SubnetPool) bool { return p.Project == id })),
	} {
		if count > 0 {
			kinds = append(kinds, kind)
		}
	}
	slices.Sort(kinds)
	return kinds
}

// isRetired reports whether only servers that were replaced or are in the recycle bin have a volume. A standby
// then keeps it at the backup of its server, with which it can be activated.
func (t *tables) isRetired(v *Volume) bool {
	return len(v.Attachments) > 0 && !slices.ContainsFunc(v.Attachments, func(a Attachment) bool {
		in, _ := lookup(&t.instances, a.Instance)
		return in.Mode.Reclaim == 0 && !t.hasSuccessor(in)
	})
}

func (p *SavedProject) describeGroups(v *View, project *Project) {
	p.DefaultGroup = project.DefaultGroup
	savedID := func(id SecurityGroupID) SecurityGroupID {
		if id != "" && id == p.DefaultGroup {
			return DefaultSecurityGroupID(p.ID)
		}
		return id
	}
	for g := range v.SecurityGroupsOf(p.ID) {
		group := *g
		group.ID, p.Groups = savedID(g.ID), append(p.Groups, &group)
		for _, r := range v.SecurityGroupRules(g) {
			rule := *r
			rule.Group, rule.RemoteGroup, p.Rules = group.ID, savedID(r.RemoteGroup), append(p.Rules, &rule)
		}
	}
}

func (p *SavedProject) describeNetworks(v *View) {
	t, used := tablesOf(v), map[NetworkID]bool{}
	for port := range v.PortsIn(p.ID) {
		if used[port.Network] = true; port.Device == "" || port.DeviceOwner == OwnerSubport {
			p.Ports = append(p.Ports, t.describeSavedPort(port))
		}
	}
	for _, r := range chosen(&t.routers, func(r *Router) bool { return r.Project == p.ID }) {
		saved := SavedRouter{Router: r}
		for _, i := range r.Interfaces {
			port, _ := lookup(&t.ports, i.Port)
			saved.Addresses, used[i.Network] = append(saved.Addresses, port.FixedIPs...), true
		}
		p.Routers, used[r.Gateway.Network] = append(p.Routers, saved), true
	}
	p.FloatingIPs = chosen(&t.floatingIPs, func(f *FloatingIP) bool { return f.Project == p.ID })
	for _, f := range p.FloatingIPs {
		used[f.Network] = true
	}
	p.Networks = chosen(&t.networks, func(n *Network) bool { return n.Project == p.ID || used[n.ID] })
	for _, n := range p.Networks {
		p.Subnets = slices.AppendSeq(p.Subnets, v.SubnetsOf(n.ID))
	}
}

// EncodeProjectBackup is EncodeBackupDescription with a project, which may be nil. It leaves out a
// project that would make the description too large to read.
func EncodeProjectBackup(b *Backup, p *SavedProject) ([]byte, error) {
	c := *b
	c.Revision, c.Target, c.Status, c.Fault, c.Run = 0, "", "", "", BackupRun{}
	c.Times.Updated, c.Times.Verified, c.Times.Lead, c.Protection = 0, 0, 0, BackupProtection{Until: c.Protection.Until}
	data, err := json.Marshal(struct {
		backupDescription
		Project *SavedProject `json:"project,omitempty"`
	}{backupDescription{backupDescriptionVersion, &c}, p})
	if len(data) > maxBackupDescription && p != nil {
		return EncodeProjectBackup(b, nil)
	}
	return data, err
}

// EncodeSavedProject returns the content of BackupProjectDisk, which DecodeSavedProject reads.
func EncodeSavedProject(p *SavedProject) ([]byte, error) {
	return json.Marshal(map[string]*SavedProject{"project": p})
}

// DecodeSavedProject returns the project in a backup's description, or nil if that has none. Errors
// have the code Invalid.
func DecodeSavedProject(description []byte) (*SavedProject, error) {
	var d struct {
		Project *SavedProject `json:"project"`
	}
	if err := json.Unmarshal(description, &d); err != nil {
		return nil, Errorf(Invalid, "The backup's description is not valid: %v", err)
	}
	p := d.Project
	if p != nil && p.hasEmptyEntry() {
		return nil, Errorf(Invalid, "The backup's description of its project has an empty entry.")
	} else if p != nil {
		if err := p.checkConsistent(); err != nil {
			return nil, err
		}
	}
	return p, nil
}

func (p *SavedProject) hasEmptyEntry() bool {
	return slices.Contains(p.Networks, nil) || slices.Contains(p.Subnets, nil) || slices.Contains(p.FloatingIPs, nil) ||
		slices.Contains(p.Groups, nil) || slices.Contains(p.Rules, nil) || slices.Contains(p.AddressGroups, nil) || slices.Contains(p.Trunks, nil) ||
		slices.ContainsFunc(p.Routers, func(r SavedRouter) bool { return r.Router == nil })
}
