package cluster

import (
	"net/netip"
	"slices"
)

// hasSecurityGroup tells whether a group is a project's own. Its default group is, whether it is kept or not.
func (t *tables) hasSecurityGroup(p ProjectID, id SecurityGroupID) bool {
	g, ok := t.securityGroups.Get(id)
	return ok && g.Project == p || !ok && id == t.defaultGroupID(p)
}

// keepDefault begins to keep a project's default group, if it is not kept yet.
func (s networkState) keepDefault(p ProjectID) {
	g, rules := s.t.defaultGroup(p)
	if _, kept := s.t.securityGroups.Get(g.ID); kept {
		return
	}
	g.Revision, g.Created, g.Updated = s.t.meta.Index, s.t.meta.Time, s.t.meta.Time
	s.putSecurityGroup(g)
	for _, r := range rules {
		r.Created = s.t.meta.Time
		s.putSecurityRule(r)
	}
}

// touchSecurityGroup gives a group whose rules changed its new revision.
func (s networkState) touchSecurityGroup(id SecurityGroupID) {
	if old, ok := s.t.securityGroups.Get(id); ok {
		g := *old
		g.Revision, g.Updated = s.t.meta.Index, s.t.meta.Time
		s.putSecurityGroup(&g)
	}
}

func (s networkState) saveSecurityGroup(o *PutSecurityGroup) ([]string, *Error) {
	g := o.Group
	old, exists := lookup(&s.t.securityGroups, g.ID)
	isDefault := g.ID == s.t.defaultGroupID(g.Project)
	if err := firstOf(
		checkID("Security group", g.ID),
		checkText("The security group's name", g.Name),
		checkLines("The security group's description", g.Description, maxText),
		checkNetworkTags("The security group's tags", g.Tags, s.t.allKnow(commandSet11)),
		revised("Security group", string(g.ID), g.Revision, old.Revision, exists),
		s.identity().checkProjectIs(g.Project),
	); err != nil {
		return nil, err
	}
	switch {
	case exists && old.Project != g.Project:
		return nil, Errorf(Invalid, "The project of a security group cannot be changed")
	case isDefault && g.Name != DefaultGroup:
		return nil, Errorf(Conflict, "Updating default security group not allowed.").WithReason("SecurityGroupCannotUpdateDefault")
	case !isDefault && g.Name == DefaultGroup:
		return nil, Errorf(Conflict, "Default security group already exists.").WithReason("SecurityGroupDefaultAlreadyExists")
	case g.Stateless != old.Stateless && s.hasPorts(g.ID):
		return nil, groupInUse(g.ID)
	}
	if !exists && !isDefault {
		if err := s.checkNewSecurityGroup(g.Project); err != nil {
			return nil, err
		}
		for _, r := range firstRules(g.ID, s.t.meta.Time, Egress) {
			s.putSecurityRule(r)
		}
	}
	if isDefault {
		s.keepDefault(g.Project)
	}
	g.Revision, g.Created, g.Updated = s.t.meta.Index, firstTime(old.Created, s.t.meta.Time), s.t.meta.Time
	s.putSecurityGroup(&g)
	return []string{string(g.ID)}, nil
}

func (s networkState) checkNewSecurityGroup(p ProjectID) *Error {
	groups, rules := s.t.countSecurityGroups(p)
	if err := s.quota().checkNetworkQuota(p, QuotaSecurityGroup, groups); err != nil {
		return err
	}
	return s.quota().checkNetworkQuota(p, QuotaSecurityGroupRule, rules+1) // it begins with two
}

// countSecurityGroups tells how many groups a project has, and how many rules they have. The default group counts.
func (t *tables) countSecurityGroups(p ProjectID) (groups, rules int64) {
	byDefault, itsRules := t.defaultGroup(p)
	if _, kept := t.securityGroups.Get(byDefault.ID); !kept {
		groups, rules = 1, int64(len(itsRules))
	}
	for g := range resolved(&t.groupsOwned, &t.securityGroups, string(p)+sep) {
		groups++
		for range prefixed(&t.rulesOf, string(g.ID)+sep) {
			rules++
		}
	}
	return groups, rules
}

func groupInUse(id SecurityGroupID) *Error {
	return Errorf(Conflict, "Security Group %s in use.", id).WithReason("SecurityGroupInUse")
}

func missingSecurityGroup(id SecurityGroupID) *Error {
	return Errorf(NotFound, "Security group %s does not exist", id).WithReason("SecurityGroupNotFound")
}

func (s networkState) hasPorts(id SecurityGroupID) bool {
	for range s.t.portsWithGroup(id) {
		return true
	}
	return false
}

func (s networkState) deleteSecurityGroup(o *DeleteSecurityGroup) ([]string, *Error) {
	g, ok := s.t.securityGroups.Get(o.ID)
	if !ok {
		return nil, missingSecurityGroup(o.ID)
	}
	if s.hasPorts(o.ID) {
		return nil, groupInUse(o.ID)
	}
	for _, r := range collect(resolved(&s.t.rulesNaming, &s.t.securityRules, string(o.ID)+sep)) {
		if r.Group != o.ID { // it let in whoever had the group, and nobody has it
			s.dropSecurityRule(r)
			s.touchSecurityGroup(r.Group)
		}
	}
	s.dropSecurityGroup(g)
	if g.ID == s.t.defaultGroupID(g.Project) {
		s.closeDefaultGroup(g.Project)
	}
	return []string{string(o.ID)}, nil
}

// dropSecurityGroups removes those of a project that is removed.
func (s networkState) dropSecurityGroups(p ProjectID) {
	for _, g := range collect(resolved(&s.t.groupsOwned, &s.t.securityGroups, string(p)+sep)) {
		s.dropSecurityGroup(g)
	}
}

func (s networkState) createSecurityRule(o *CreateSecurityGroupRule) ([]string, *Error) {
	r := o.Rule
	if !s.t.allKnow(commandSet12) {
		r.RemoteAddressGroup = "" // earlier builds do not read it
	}
	if err := firstOf(
		s.identity().checkProjectIs(o.Project),
		checkID("Security group rule", r.ID),
		checkLines("The rule's description", r.Description, maxText),
		s.t.checkTraffic(&r),
		s.t.checkRemoteAddressGroup(o.Project, &r),
	); err != nil {
		return nil, err
	}
	if _, taken := s.t.securityRules.Get(r.ID); taken {
		return nil, Errorf(Conflict, "Security group rule %s exists already", r.ID)
	}
	if !s.t.hasSecurityGroup(o.Project, r.Group) {
		return nil, missingSecurityGroup(r.Group)
	}
	if r.RemoteGroup != "" && !s.t.mayUseSecurityGroup(o.Project, r.RemoteGroup) {
		return nil, missingSecurityGroup(r.RemoteGroup)
	}
	_, all := s.t.countSecurityGroups(o.Project)
	if err := s.quota().checkNetworkQuota(o.Project, QuotaSecurityGroupRule, all); err != nil {
		return nil, err
	}
	for _, other := range s.t.rulesOfGroup(o.Project, r.Group) {
		if other.sameTraffic() == r.sameTraffic() {
			return nil, Errorf(Conflict, "Security group rule already exists. Rule id is %s.", other.ID).WithReason("SecurityGroupRuleExists").
				Plainly("The group already has this rule.")
		}
	}
	if r.Group == s.t.defaultGroupID(o.Project) {
		s.keepDefault(o.Project)
	}
	r.Created = s.t.meta.Time
	s.putSecurityRule(&r)
	s.touchSecurityGroup(r.Group)
	return []string{string(r.ID)}, nil
}

// checkTraffic judges what a rule is about, in Neutron's words.
func (t *tables) checkTraffic(r *SecurityGroupRule) *Error {
	if err := firstOf(oneOf("direction", r.Direction, Ingress, Egress), oneOf("ethertype", r.EtherType, IPv4, IPv6)); err != nil {
		return err
	}
	n, refusal := t.checkProtocol(r)
	switch {
	case refusal != nil:
		return refusal
	case r.RemotePrefix != "" && r.RemoteGroup != "":
		return Errorf(Invalid, "Only remote_ip_prefix or remote_group_id may be provided.").
			WithReason("SecurityGroupRemoteGroupAndRemoteIpPrefix")
	}
	if err := checkPortRange(r, n); err != nil || r.RemotePrefix == "" {
		return err
	}
	p, err := netip.ParsePrefix(r.RemotePrefix)
	if err != nil || p.String() != r.RemotePrefix || p.Addr().Is4In6() {
		return Errorf(Invalid, "Invalid CIDR %.80s given as IP prefix.", r.RemotePrefix).WithReason("InvalidCIDR").
			Plainly("%.80s is not an address or a range.", r.RemotePrefix)
	}
	if p.Addr().Is4() != (r.EtherType == IPv4) {
		return Errorf(Invalid, "Conflicting value ethertype %s for CIDR %s", r.EtherType, r.RemotePrefix).
			WithReason("SecurityGroupRuleParameterConflict")
	}
	return nil
}

// protocolNames are for people to read.
var protocolNames = func() []string {
	var all []string
	for name := range protocols {
		all = append(all, name)
	}
	slices.Sort(all)
	return all
}()

// checkPortRange judges the ports of a rule, or, for ICMP, its type and code.
func checkPortRange(r *SecurityGroupRule, protocol int) *Error {
	if r.PortMin == nil && r.PortMax == nil {
		return nil
	}
	switch {
	case protocol == 0:
		return Errorf(Invalid, "Must also specify protocol if port range is given.").WithReason("SecurityGroupProtocolRequiredWithPorts")
	case slices.Contains(protocolsWithPorts, protocol):
		for _, p := range []*int{r.PortMin, r.PortMax} {
			if p != nil && (*p < 1 || *p > maxPortNumber) {
				return Errorf(Invalid, "Invalid value for port %d", *p).WithReason("SecurityGroupInvalidPortValue")
			}
		}
		if r.PortMin == nil || r.PortMax == nil || *r.PortMin > *r.PortMax {
			return Errorf(Invalid, "For TCP/UDP protocols, port_range_min must be <= port_range_max").WithReason("SecurityGroupInvalidPortRange")
		}
	case protocol == protocolICMP || protocol == protocolICMPv6:
		if r.PortMin == nil {
			return Errorf(Invalid, "ICMP code (port-range-max) %d is provided but ICMP type (port-range-min) is missing.", *r.PortMax).
				WithReason("SecurityGroupMissingIcmpType")
		}
		return firstOf(checkICMP("type (port-range-min)", r.PortMin), checkICMP("code (port-range-max)", r.PortMax))
	default:
		return Errorf(Invalid, "Ports cannot be specified for protocol %d. Ports are only supported for TCP, UDP, UDPLITE, SCTP.", protocol).
			WithReason("SecurityGroupInvalidProtocolForPort")
	}
	return nil
}

func checkICMP(what string, n *int) *Error {
	if n != nil && (*n < 0 || *n > maxICMP) {
		return Errorf(Invalid, "Invalid value for ICMP %s %d. It must be 0 to %d.", what, *n, maxICMP).WithReason("SecurityGroupInvalidIcmpValue")
	}
	return nil
}

const (
	maxPortNumber = 65535
	maxICMP       = 255 // types and codes
	maxPortGroups = 64  // security groups of one port
)

// rulesOfGroup gives the rules of a project's group, the default one's even if it is not kept.
func (t *tables) rulesOfGroup(p ProjectID, id SecurityGroupID) []*SecurityGroupRule {
	if _, kept := t.securityGroups.Get(id); !kept && id == t.defaultGroupID(p) {
		_, rules := t.defaultGroup(p)
		return rules
	}
	return collect(resolved(&t.rulesOf, &t.securityRules, string(id)+sep))
}

func (s networkState) deleteSecurityRule(o *DeleteSecurityGroupRule) ([]string, *Error) {
	_, kept := s.t.securityRules.Get(o.ID)
	if !kept {
		first := s.t.rulesOfGroup(o.Project, s.t.defaultGroupID(o.Project))
		if !slices.ContainsFunc(first, func(r *SecurityGroupRule) bool { return r.ID == o.ID }) || s.identity().checkProjectIs(o.Project) != nil {
			return nil, Errorf(NotFound, "Security group rule %s does not exist", o.ID).WithReason("SecurityGroupRuleNotFound")
		}
		s.keepDefault(o.Project)
	}
	r, _ := s.t.securityRules.Get(o.ID)
	if !s.t.hasSecurityGroup(o.Project, r.Group) {
		return nil, Errorf(NotFound, "Security group rule %s does not exist", o.ID).WithReason("SecurityGroupRuleNotFound")
	}
	s.dropSecurityRule(r)
	s.touchSecurityGroup(r.Group)
	if r.RemoteGroup == r.Group {
		for _, p := range collect(s.t.portsWithGroup(r.Group)) {
			s.trimOpenIngress(p)
		}
	}
	return []string{string(o.ID)}, nil
}

// checkPortGroups refuses groups that a port cannot have.
func (s networkState) checkPortGroups(p *Port) *Error {
	if err := checkAmount("The number of security groups", int64(len(p.Groups)), 0, maxPortGroups); err != nil {
		return err
	}
	stateless := 0
	for i, id := range p.Groups {
		if !s.t.mayUseSecurityGroup(p.Project, id) || slices.Contains(p.Groups[:i], id) {
			return missingSecurityGroup(id)
		}
		if g, ok := s.t.securityGroups.Get(id); ok && g.Stateless {
			stateless++
		}
	}
	if stateless != 0 && stateless != len(p.Groups) {
		return Errorf(Conflict, "Error Cannot apply both stateful and stateless security groups on the same port at the same time. while attempting the operation.").
			WithReason("SecurityGroupConflict")
	}
	return nil
}
