package trace

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/cluster"
)

// The ICMP types of an echo request.
const echoRequest, echoRequest6 = 8, 128

const dnsPort = 53

// filter passes the packet through a port's security groups. remote is the other end's address.
func (t *tracer) filter(port *cluster.Port, direction cluster.Direction, remote netip.Addr) (_ Result, passes bool) {
	if port.Down {
		return end(Dropped, "Port %s is disabled (admin_state_up is false).", port.ID), false
	}
	if !port.PortSecurity {
		t.step("Port %s has no port security, so nothing is filtered.", port.ID)
		return Result{}, true
	}
	var names []string
	for _, group := range t.view.PortGroups(port) {
		names = append(names, label(group.Name, group.ID))
		for _, rule := range t.view.PortRules(port, group) {
			if rule.Direction != direction || !t.matches(rule, remote) {
				continue
			}
			t.step("Rule %s of security group %s allows it (%s).", rule.ID, label(group.Name, group.ID), direction)
			if group.Stateless {
				t.step("That group is stateless, so the reply needs a rule of its own.")
			}
			return Result{}, true
		}
	}
	if len(names) == 0 {
		return end(Dropped, "Port %s has port security and no security group, so nothing passes.", port.ID), false
	}
	preposition := map[cluster.Direction]string{cluster.Ingress: "from", cluster.Egress: "to"}[direction]
	return end(Dropped, "No %s rule of security group %s allows %s %s %s.",
		direction, strings.Join(names, " or "), t.traffic(), preposition, remote), false
}

// isKeptFromHost reports whether a provider network drops the packet because it is for a host.
func (t *tracer) isKeptFromHost(network cluster.NetworkID) bool {
	hosts := t.view.HostAccess()
	open := t.Protocol == ICMP || t.Protocol == TCP && slices.Contains(hosts.Ports, uint16(t.Port)) ||
		t.Port == dnsPort && slices.Contains(t.view.Nameservers(network), t.To)
	return hosts.IsHost(t.To) && !open && !t.view.HasGrant(cluster.GrantReachHosts, string(t.first))
}

func (t *tracer) traffic() string {
	switch t.Protocol {
	case TCP:
		return fmt.Sprint("TCP port ", t.Port)
	case UDP:
		return fmt.Sprint("UDP port ", t.Port)
	}
	return "an ICMP echo request"
}

func (t *tracer) matches(rule *cluster.SecurityGroupRule, remote netip.Addr) bool {
	if (rule.EtherType == cluster.IPv4) != remote.Is4() || !t.matchesProtocol(rule) {
		return false
	}
	if rule.RemoteGroup != "" || rule.RemoteAddressGroup != "" {
		return slices.ContainsFunc(t.view.RemoteAddresses(rule), func(p netip.Prefix) bool { return p.Contains(remote) })
	}
	return rule.RemotePrefix == "" || contains(rule.RemotePrefix, remote)
}

func (t *tracer) matchesProtocol(rule *cluster.SecurityGroupRule) bool {
	number, _ := rule.Number()
	if number == 0 {
		return true
	}
	if t.Protocol != ICMP {
		return number == t.Protocol && (rule.PortMin == nil || *rule.PortMin <= t.Port && t.Port <= *rule.PortMax)
	}
	protocol, kind := ICMP, echoRequest
	if t.To.Is6() {
		protocol, kind = icmpv6, echoRequest6
	}
	return number == protocol && (rule.PortMin == nil || *rule.PortMin == kind) && (rule.PortMax == nil || *rule.PortMax == 0)
}
