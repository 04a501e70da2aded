package cluster

import (
	"slices"
	"strconv"

	"github.com/google/uuid"
)

// DefaultGroup is the name of the security group that each project has from the beginning.
const DefaultGroup = "default"

// SecurityGroup is a named set of firewall rules. A port allows the traffic that any rule of any of
// its groups allows, and nothing else.
type SecurityGroup struct {
	ID          SecurityGroupID `json:"id"`
	Revision    uint64          `json:"revision"`
	Project     ProjectID       `json:"project"`
	Name        string          `json:"name"`
	Description string          `json:"description,omitempty"`
	Stateless   bool            `json:"stateless,omitempty"` // answers need a rule of their own
	Tags        []string        `json:"tags,omitempty"`
	Created     Time            `json:"created"`
	Updated     Time            `json:"updated"`
}

// SecurityGroupRule lets traffic of one kind through.
type SecurityGroupRule struct {
	ID           SecurityGroupRuleID `json:"id"`
	Group        SecurityGroupID     `json:"group"`
	Description  string              `json:"description,omitempty"`
	Direction    Direction           `json:"direction"`
	EtherType    EtherType           `json:"ethertype"`
	Protocol     string              `json:"protocol,omitempty"` // name or number, as it was asked for; "": any
	PortMin      *int                `json:"port_min,omitempty"` // of ICMP: the type
	PortMax      *int                `json:"port_max,omitempty"` // of ICMP: the code
	RemotePrefix string              `json:"remote_prefix,omitempty"`
	RemoteGroup  SecurityGroupID     `json:"remote_group,omitempty"`
	Created      Time                `json:"created"`

	RemoteAddressGroup AddressGroupID `json:"remote_address_group,omitempty"`
}

// Direction is where traffic goes, as the guest sees it.
type Direction string

// The directions.
const (
	Ingress Direction = "ingress"
	Egress  Direction = "egress"
)

// EtherType is a version of IP.
type EtherType string

// The versions of IP, in Neutron's spelling.
const (
	IPv4 EtherType = "IPv4"
	IPv6 EtherType = "IPv6"
)

// groupSpace makes the IDs of default security groups and their rules.
var groupSpace = uuid.MustParse("6b1d1f0e-5d5c-5e6f-9a53-0c9f6e2f7a11")

// DefaultSecurityGroupID is the ID of a project's default security group.
func DefaultSecurityGroupID(p ProjectID) SecurityGroupID {
	return SecurityGroupID(uuid.NewSHA1(groupSpace, []byte(p)).String())
}

// DefaultSecurityGroup returns a project's initial default security group and its rules. The group
// is derived from the project's ID, and is not stored until it is changed. Its rules allow all
// traffic, so that upgrading from a build without security groups blocks nothing.
func DefaultSecurityGroup(p ProjectID) (*SecurityGroup, []*SecurityGroupRule) {
	g := &SecurityGroup{ID: DefaultSecurityGroupID(p), Project: p, Name: DefaultGroup, Description: "Default security group"}
	return g, firstRules(g.ID, 0, Egress, Ingress)
}

// firstRules are those that a group begins with: everything passes in the given directions. Their IDs follow from the group's.
func firstRules(id SecurityGroupID, now Time, open ...Direction) []*SecurityGroupRule {
	space, err := uuid.Parse(string(id))
	if err != nil {
		space = uuid.NewSHA1(groupSpace, []byte(id))
	}
	var rules []*SecurityGroupRule
	for _, direction := range open {
		for _, kind := range []EtherType{IPv4, IPv6} {
			rules = append(rules, &SecurityGroupRule{
				ID:    SecurityGroupRuleID(uuid.NewSHA1(space, []byte(string(direction)+string(kind))).String()),
				Group: id, Direction: direction, EtherType: kind, Created: now,
			})
		}
	}
	return rules
}

// IsInitial reports whether a rule is one that its group began with.
func (r *SecurityGroupRule) IsInitial() bool {
	return slices.ContainsFunc(firstRules(r.Group, 0, Egress, Ingress), func(first *SecurityGroupRule) bool { return first.ID == r.ID })
}

// SecurityGroups returns the port's security groups. A port without port security has none.
func (p *Port) SecurityGroups() []SecurityGroupID {
	switch {
	case !p.PortSecurity || p.NoGroups:
		return nil
	case len(p.Groups) == 0:
		return []SecurityGroupID{DefaultSecurityGroupID(p.Project)}
	}
	return p.Groups
}

// SetSecurityGroups sets the groups of a port that has port security. An empty list blocks all
// traffic.
func (p *Port) SetSecurityGroups(ids []SecurityGroupID) {
	p.Groups, p.NoGroups = ids, len(ids) == 0
	if len(ids) == 1 && ids[0] == DefaultSecurityGroupID(p.Project) {
		p.Groups = nil // as if nobody had chosen
	}
}

// protocols are the names that Neutron has for those that libvirt's filters can match, and their numbers (IANA's Protocol Numbers).
var protocols = map[string]int{
	"icmp": 1, "igmp": 2, "tcp": 6, "udp": 17, "esp": 50, "ah": 51, "ipv6-icmp": 58, "icmpv6": 58, "sctp": 132, "udplite": 136,
}

// The protocols of one version of IP.
const (
	protocolICMP   = 1
	protocolIGMP   = 2
	protocolICMPv6 = 58
)

// protocolsWithPorts are TCP, UDP, DCCP, SCTP and UDP-Lite.
var protocolsWithPorts = []int{6, 17, protocolDCCP, 132, 136}

// Number gives the number of the rule's protocol; 0: any. ok is false if it is neither a known name nor a number up to 255.
func (r *SecurityGroupRule) Number() (n int, ok bool) {
	if r.Protocol == "" {
		return 0, true
	}
	n, ok = protocols[r.Protocol]
	if !ok {
		n, ok = switchProtocols[r.Protocol]
	}
	if !ok {
		var err error
		n, err = strconv.Atoi(r.Protocol)
		ok = err == nil && n >= 0 && n <= maxProtocol
	}
	if n == protocolICMP && r.EtherType == IPv6 { // as clients of old say it
		n = protocolICMPv6
	}
	return n, ok
}

// AllPorts reports whether the rule covers every port of its protocol, which is equivalent to
// having no port range.
func (r *SecurityGroupRule) AllPorts() bool {
	n, _ := r.Number()
	return slices.Contains(protocolsWithPorts, n) && r.PortMin != nil && *r.PortMin == 1 && r.PortMax != nil && *r.PortMax == maxPortNumber
}

var protocolNumbers = func() []int {
	var all []int
	for _, n := range protocols {
		all = append(all, n)
	}
	slices.Sort(all)
	return slices.Compact(all)
}()

// sameTraffic is equal for two rules that let the same through.
func (r *SecurityGroupRule) sameTraffic() string {
	n, _ := r.Number()
	number := func(p *int) string {
		if p == nil {
			return ""
		}
		return strconv.Itoa(*p)
	}
	remote := r.RemotePrefix
	if anywhere(remote) {
		remote = ""
	}
	return key(string(r.Direction), string(r.EtherType), strconv.Itoa(n), number(r.PortMin), number(r.PortMax), remote, string(r.RemoteGroup),
		string(r.RemoteAddressGroup))
}

// anywhere tells whether a prefix holds every address.
func anywhere(prefix string) bool { return prefix == "" || prefix == "0.0.0.0/0" || prefix == "::/0" }
