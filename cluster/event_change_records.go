package cluster

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
)

// This file gathers the values of objects that span several records, for auditedTypes.

type auditedServer struct {
	Is         *Instance  `json:"is"`
	Flavor     string     `json:"flavor"` // that it has, or is being resized to
	IPv4       string     `json:"access_ipv4"`
	IPv6       string     `json:"access_ipv6"`
	Addresses  []string   `json:"addresses"`
	Floating   []string   `json:"floating_ips"`
	Groups     []string   `json:"security_groups"`
	Volumes    []VolumeID `json:"volumes"` // without those that are being detached
	Media      []ImageID  `json:"media"`
	Operators  []string   `json:"operators"`
	WantedHost string     `json:"requested_host"`
}

func (t *tables) auditedServer(id string) any {
	in, ok := t.instances.Get(InstanceID(id))
	if !ok {
		return nil
	}
	s := &auditedServer{Is: in, Flavor: in.Spec.Flavor.Name, IPv4: in.Spec.Access[0], IPv6: in.Spec.Access[1], WantedHost: in.Spec.Scheduling.Host}
	if in.Op != nil && in.Op.Move != nil {
		if s.WantedHost = cmp.Or(in.Op.Move.Host, s.WantedHost); in.Op.Move.Flavor.Name != "" {
			s.Flavor = in.Op.Move.Flavor.Name
		}
	}
	for _, port := range in.Ports {
		p, _ := lookup(&t.ports, port)
		network, _ := lookup(&t.networks, p.Network)
		address := cmp.Or(network.Name, string(p.Network))
		for _, ip := range p.FixedIPs {
			address += " " + ip.Address
		}
		s.Addresses = append(s.Addresses, address)
		for f := range resolved(&t.floatingIPsTo, &t.floatingIPs, string(port)+sep) {
			if t.allKnow(CommandSet20) {
				s.Floating = append(s.Floating, f.Address)
			}
		}
		for _, id := range p.Groups {
			group, _ := lookup(&t.securityGroups, id)
			s.Groups = append(s.Groups, cmp.Or(group.Name, DefaultGroup))
		}
		if p.PortSecurity && !p.NoGroups && len(p.Groups) == 0 {
			s.Groups = append(s.Groups, DefaultGroup)
		}
	}
	for v := range resolved(&t.volumesOf, &t.volumes, id+sep) {
		if a, _ := v.AttachmentTo(in.ID); a.State != Detaching {
			s.Volumes = append(s.Volumes, v.ID)
		}
	}
	for _, img := range in.Images {
		if slices.Contains(driveParts[:], img.Part) {
			s.Media = append(s.Media, img.Image)
		}
	}
	for g := range prefixed(&t.serverGrants, id+sep) {
		user, _ := lookup(&t.users, g.User)
		group, _ := lookup(&t.userGroups, g.Group)
		s.Operators = append(s.Operators, cmp.Or(user.Name, "group "+group.Name))
	}
	return s
}

// auditedRule spells out what a rule leaves empty, because that is what opens a port to everyone.
type auditedRule struct {
	Is       *SecurityGroupRule `json:"is"`
	Protocol string             `json:"protocol"`
	Remote   string             `json:"remote"`
}

func (t *tables) auditedRule(id string) any {
	r, ok := t.securityRules.Get(SecurityGroupRuleID(id))
	if !ok {
		return nil
	}
	return &auditedRule{r, cmp.Or(r.Protocol, "any"), cmp.Or(r.RemotePrefix, string(r.RemoteGroup), string(r.RemoteAddressGroup), "anywhere")}
}

func (t *tables) auditedBalancerPart(id string) any {
	b, ok := named(&t.loadBalancersWith, &t.loadBalancers, id)
	if !ok {
		return nil
	}
	for _, parts := range []any{b.Listeners, b.Pools, b.Members, b.Monitors, b.Policies} {
		list := reflect.ValueOf(parts)
		for i := range list.Len() {
			if part := list.Index(i); part.FieldByName("ID").String() == id {
				return part.Addr().Interface()
			}
		}
	}
	return nil
}

// balancerPartLabel stands for the name of a listener or a member, which seldom has one.
func (t *tables) balancerPartLabel(id string) string {
	if !t.allKnow(CommandSet20) {
		return ""
	}
	switch part := t.auditedBalancerPart(id).(type) {
	case *BalancerListener:
		return fmt.Sprintf("%s %d", part.Protocol, part.Port)
	case *BalancerMember:
		return fmt.Sprintf("%s port %d", part.Address, part.Port)
	}
	return ""
}

type auditedLimits struct {
	Limits      map[QuotaName]int64 `json:"quota"`
	DefaultType string              `json:"default_volume_type"`
}

// auditedLimits has the limits that apply to a project, so that a first change shows the default.
func (t *tables) auditedLimits(id string) any {
	q, _ := lookup(&t.quotas, ProjectID(id))
	kind, _ := lookup(&t.defaultTypes, ProjectID(id))
	l := &auditedLimits{Limits: map[QuotaName]int64{}, DefaultType: kind.Type}
	for name := range DefaultQuota {
		l.Limits[name] = t.limit(ProjectID(id), name)
	}
	maps.Copy(l.Limits, q.Limits)
	for own := range prefixed(&t.userQuotas, id+sep) {
		user, _ := lookup(&t.users, own.User)
		for name, limit := range own.Limits {
			l.Limits[name+QuotaName(" of user "+cmp.Or(user.Name, string(own.User)))] = limit
		}
	}
	return l
}

func (t *tables) auditedClassLimits(id string) any {
	class, _ := lookup(&t.quotaClasses, id)
	l := &auditedLimits{Limits: maps.Clone(DefaultQuota)}
	maps.Copy(l.Limits, class.Limits)
	return l
}

// auditedNodes has settings by the name of their node, for requests that name that in their body.
type auditedNodes struct {
	Disabled   map[string]bool          `json:"disabled"`
	Reason     map[string]string        `json:"reason"`
	ForcedDown map[string]bool          `json:"forced_down"`
	Devices    map[string][]DeviceOffer `json:"devices"`
}

func (t *tables) auditedNodes(string) any {
	all := &auditedNodes{map[string]bool{}, map[string]string{}, map[string]bool{}, map[string][]DeviceOffer{}}
	for n := range values(&t.nodes) {
		all.Disabled[n.Name], all.Reason[n.Name], all.ForcedDown[n.Name] = n.Service.Disabled, n.Service.Reason, n.Service.ForcedDown
		all.Devices[n.Name] = n.Offers
	}
	return all
}
