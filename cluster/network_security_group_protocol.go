package cluster

import (
	"slices"
	"strings"
)

const maxProtocol = 255

// switchProtocols are Neutron's names for the protocols that only a network's switch can match.
// Rules with them, or with other numbers than protocolNumbers, need command set 12.
var switchProtocols = map[string]int{
	"ipip": 4, "egp": 8, "dccp": protocolDCCP, "ipv6-encap": 41, "ipv6-route": 43, "ipv6-frag": 44, "rsvp": 46, "gre": 47,
	"ipv6-nonxt": 59, "ipv6-opts": 60, "ospf": 89, "vrrp": 112, "pgm": 113,
}

const protocolDCCP = 33

// ipv6Headers are the protocol numbers that mean nothing in IPv4.
var ipv6Headers = []int{43, 44, protocolICMPv6, 59, 60}

// needsNetworking reports whether the rule's protocol is one that command set 12 added.
func (r *SecurityGroupRule) needsNetworking() bool {
	n, ok := r.Number()
	return ok && r.Protocol != "" && !slices.Contains(protocolNumbers, n)
}

// checkProtocol checks a rule's protocol and returns its number.
func (t *tables) checkProtocol(r *SecurityGroupRule) (int, *Error) {
	n, ok := r.Number()
	switch {
	case (!ok || r.needsNetworking()) && !t.allKnow(commandSet12):
		return 0, Errorf(Invalid, "Security group rule protocol %.40s not supported. Only protocol values [%s] and their integer representation are supported.",
			r.Protocol, strings.Join(protocolNames, ", ")).WithReason("SecurityGroupRuleInvalidProtocol")
	case !ok:
		return 0, Errorf(Invalid, "Security group rule protocol %.40s not supported. Use a name such as tcp, or a number from 0 to %d.",
			r.Protocol, maxProtocol).WithReason("SecurityGroupRuleInvalidProtocol")
	case r.EtherType == IPv4 && (slices.Contains(ipv6Headers, n) || r.Protocol == "ipv6-encap"),
		r.EtherType == IPv6 && n == protocolIGMP:
		return 0, Errorf(Invalid, "Invalid ethertype %s for protocol %s.", r.EtherType, r.Protocol).
			WithReason("SecurityGroupEthertypeConflictWithProtocol").
			Plainly("The protocol %s does not work with %s addresses.", r.Protocol, r.EtherType)
	}
	return n, nil
}
