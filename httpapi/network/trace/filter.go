package trace

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/cluster"
)

// The ICMP types of a ping.
const echoRequest, echoReply, echoRequest6, echoReply6 = 8, 0, 128, 129

const dnsPort = 53

// filter passes the packet through a port's security groups. remote is the other end's address.
func (t *tracer) filter(port *cluster.Port, direction cluster.Direction, remote netip.Addr) (_ Result, passes bool) {
	if port.Down {
		return end(Dropped, "The port of %s is disabled.", t.holder(port)), false
	}
	if !port.PortSecurity {
		t.step("That port has no port security, so nothing is filtered.")
		return Result{}, true
	}
	way, preposition := "inbound", "from"
	if direction == cluster.Egress {
		way, preposition = "outbound", "to"
	}
	var names []string
	for _, group := range t.view.PortGroups(port) {
		if t.isReply && !group.Stateless {
			return Result{}, true
		}
		names = append(names, label(group.Name, group.ID))
		for _, rule := range t.view.PortRules(port, group) {
			if rule.Direction == direction && t.matches(rule, remote) {
				t.step("Security group %s allows %s %s %s.", label(group.Name, group.ID), t.traffic(), preposition, remote)
				return Result{}, true
			}
		}
	}
	if len(names) == 0 {
		return end(Dropped, "The port of %s has no security group, so nothing passes.", t.holder(port)), false
	}
	kind := "security group"
	if t.isReply {
		kind = "stateless security group"
	}
	return end(Dropped, "No %s rule of %s %s allows %s %s %s.",
		way, kind, strings.Join(names, " or "), t.traffic(), preposition, remote), false
}

// isKeptFromHost reports whether a provider network drops the packet because it is for a host.
func (t *tracer) isKeptFromHost(network cluster.NetworkID) bool {
	hosts := t.view.HostAccess()
	open := t.Protocol == ICMP || t.Protocol == TCP && slices.Contains(hosts.Ports, uint16(t.Port)) ||
		t.Port == dnsPort && slices.Contains(t.view.Nameservers(network), t.To)
	return hosts.IsHost(t.To) && !open && !t.view.HasGrant(cluster.GrantReachHosts, string(t.sender))
}

func (t *tracer) traffic() string {
	switch {
	case t.isReply:
		return "the reply"
	case t.Protocol == TCP:
		return fmt.Sprint("TCP port ", t.Port)
	case t.Protocol == UDP:
		return fmt.Sprint("UDP port ", t.Port)
	}
	return "an ICMP echo request"
}

func (t *tracer) matches(rule *cluster.SecurityGroupRule, remote netip.Addr) bool {
	if (rule.EtherType == cluster.IPv4) != remote.Is4() || !t.matchesProtocol(rule) {
		return false
	}
	if rule.RemoteGroup != "" || rule.RemoteAddressGroup != "" {
		return slices.ContainsFunc(t.remoteAddresses(rule), func(p netip.Prefix) bool { return p.Contains(remote) })
	}
	return rule.RemotePrefix == "" || contains(rule.RemotePrefix, remote)
}

// remoteSet is what the remote addresses of a rule depend on.
type remoteSet struct {
	group, addressGroup string
	ipv4                bool
}

// remoteAddresses reads each group once, however many rules name it.
func (t *tracer) remoteAddresses(rule *cluster.SecurityGroupRule) []netip.Prefix {
	set := remoteSet{string(rule.RemoteGroup), string(rule.RemoteAddressGroup), rule.EtherType == cluster.IPv4}
	if t.remotes == nil {
		t.remotes = map[remoteSet][]netip.Prefix{}
	}
	if _, known := t.remotes[set]; !known {
		t.remotes[set] = t.view.RemoteAddresses(rule)
	}
	return t.remotes[set]
}

func (t *tracer) matchesProtocol(rule *cluster.SecurityGroupRule) bool {
	number, _ := rule.Number()
	if number == 0 {
		return true
	}
	if t.Protocol != ICMP {
		return number == t.Protocol && (rule.PortMin == nil || *rule.PortMin <= t.Port && t.Port <= *rule.PortMax)
	}
	protocol, kind, replyKind := ICMP, echoRequest, echoReply
	if t.To.Is6() {
		protocol, kind, replyKind = icmpv6, echoRequest6, echoReply6
	}
	if t.isReply {
		kind = replyKind
	}
	return number == protocol && (rule.PortMin == nil || *rule.PortMin == kind) && (rule.PortMax == nil || *rule.PortMax == 0)
}
