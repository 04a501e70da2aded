package vswitch

import (
	"fmt"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/hostnet/spec"
)

// isReply matches the packets that connection tracking saw as replies or as related.
var isReply = fmt.Sprintf("meta mark & %#x != 0", spec.MarkReply)

// dropLogRate limits the logged packets of each direction of a port.
const dropLogRate = "limit rate 10/second burst 25 packets"

// securityGroups adds the forward chain of one direction of a secured port, and returns its name.
// An egress chain returns what it allows, because the receiver's rules follow.
//
// Every packet in a connection's original direction is checked, so a connection ends with its rule.
// That stops the replies of TCP and ICMP too. Those of other protocols could continue by
// themselves, so they must match a rule of the opposite direction.
func (r *renderer) securityGroups(p *spec.Port, ingress bool) string {
	direction, allow, always := "egress", "return", alwaysEgress
	if ingress {
		direction, allow, always = "ingress", "accept", r.alwaysIngress
	}
	name := direction + "_" + spec.Token(p.ID)
	c, stateful := r.chain(name), !p.Guest.Stateless
	if ingress && usesOtherMACs(p) { // the bridge floods unknown destinations to this port
		foreign := "ether daddr & 01:00:00:00:00:00 == 00:00:00:00:00:00"
		for _, mac := range portMACs(p) {
			foreign += " ether daddr != " + mac.String()
		}
		c.add("%s drop", foreign)
	}
	if stateful {
		// Conntrack takes a SYN in the reply direction for a simultaneous open. It needs a rule.
		c.add("%s meta l4proto tcp tcp flags & (syn | ack) != syn %s", isReply, allow)
	}
	for _, rule := range p.Guest.Rules {
		if rule.Ingress != ingress {
			continue
		}
		matches, ok := r.matches(rule, false, !stateful)
		if !ok {
			r.ignored = append(r.ignored, rule.ID)
		}
		for _, m := range matches {
			c.add("%s %s comment %q", m, allow, spec.Token(rule.ID))
		}
	}
	if stateful {
		c.add("%s meta l4proto icmp %s", isReply, allow)
		c.add("%s meta l4proto ipv6-icmp %s", isReply, allow)
		for _, rule := range p.Guest.Rules {
			if rule.Ingress == ingress || rule.Protocol == unix.IPPROTO_TCP || isICMP(rule) {
				continue
			}
			matches, _ := r.matches(rule, true, false)
			for _, m := range matches {
				c.add("%s %s %s comment %q", isReply, m, allow, spec.Token(rule.ID))
			}
		}
	}
	if !p.Guest.LogDrops {
		c.add("goto %s", r.shared("always_"+direction, func(c *chain) { always(c); c.add("drop") }))
		return name
	}
	always(c)
	c.add(`meta protocol { ip, ip6 } %s log prefix "%s %s" group %d snaplen 128`, dropLogRate, direction, spec.Token(p.ID), spec.DropLogGroup)
	c.add("drop")
	return name
}

// alwaysEgress allows what a guest needs to join its network, whatever its rules are.
func alwaysEgress(c *chain) {
	c.add("ether type arp return")
	c.add("ether type ip6 icmpv6 type { nd-router-solicit, nd-neighbor-solicit, nd-neighbor-advert, mld-listener-report, mld-listener-done, mld2-listener-report } return")
	c.add("ether type ip udp sport 68 udp dport 67 return")
	c.add("ether type ip6 udp sport 546 udp dport 547 return")
	c.add("ether type ip ip protocol igmp ip daddr 224.0.0.0/4 return")
	c.add("%s return", announcement)
}

// alwaysIngress is its counterpart. DHCP answers cannot come from secured guests, so they are those
// of the operator's servers or of a port whose owner switched port security off.
func (r *renderer) alwaysIngress(c *chain) {
	c.add("ether daddr %s drop", routerGroup)
	c.add("ether type arp accept")
	c.add("ether type ip6 icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert, mld-listener-query } accept")
	c.add("ether type ip udp sport 67 udp dport 68 accept")
	c.add("ether type ip6 udp sport 547 udp dport 546 accept")
	c.add("ether type ip ip protocol igmp ip daddr 224.0.0.0/4 accept")
	if r.network.Unmanaged { // Its router may be an unfiltered guest. Secured guests cannot send these.
		c.add("ether type ip6 icmpv6 type nd-router-advert accept")
		return
	}
	c.add(`iifname "%s*" ether type ip6 icmpv6 type nd-router-advert accept`, spec.DeviceLinkPrefix)
	if r.provider {
		c.add("iifname %q ether type ip6 icmpv6 type nd-router-advert accept", spec.UplinkLink)
	}
}

func isICMP(rule spec.Rule) bool {
	return rule.Protocol == unix.IPPROTO_ICMP || rule.IPv6 && rule.Protocol == unix.IPPROTO_ICMPV6
}

// matches returns the alternatives that match a rule's packets, or their replies. With fragments,
// they also match later fragments by protocol and address, for ports whose packets are not
// reassembled. The result is false if the rule contradicts itself.
func (r *renderer) matches(rule spec.Rule, replies, fragments bool) ([]string, bool) {
	f := ipv4
	if rule.IPv6 {
		f = ipv6
	}
	remoteField, portField := "daddr", "dport"
	if rule.Ingress != replies {
		remoteField = "saddr"
	}
	if replies {
		portField = "sport"
	}
	protocol, detail, ok := transportMatch(rule, f, portField)
	remotes, known := r.remotes(rule, f)
	if !ok || !known {
		return nil, false
	}
	details := []string{detail}
	if fragments && detail != "" {
		details = append(details, f.laterFragment)
	}
	var matches []string
	for _, remote := range remotes {
		if remote != "" {
			remote = f.header + " " + remoteField + " " + remote
		}
		for _, detail := range details {
			parts := []string{"ether type", f.header, protocol, detail, remote}
			matches = append(matches, strings.Join(slices.DeleteFunc(parts, func(s string) bool { return s == "" }), " "))
		}
	}
	return matches, true
}

// extensionHeaders are the IPv6 protocol numbers that "meta l4proto" skips.
var extensionHeaders = map[int]string{
	unix.IPPROTO_HOPOPTS: "hbh", unix.IPPROTO_ROUTING: "rt", unix.IPPROTO_FRAGMENT: "frag", unix.IPPROTO_DSTOPTS: "dst",
}

var protocolsWithPorts = []int{unix.IPPROTO_TCP, unix.IPPROTO_UDP, unix.IPPROTO_DCCP, unix.IPPROTO_SCTP, unix.IPPROTO_UDPLITE}

// transportMatch returns the match for a rule's protocol, and that for its ports or ICMP type and code.
func transportMatch(rule spec.Rule, f family, portField string) (protocol, detail string, ok bool) {
	const maxPort = 65535
	whole := rule.Min < 0 && rule.Max < 0
	switch {
	case rule.Protocol < 0:
		return "", "", whole
	case rule.Protocol > 255:
		return "", "", false
	case rule.IPv6 && extensionHeaders[rule.Protocol] != "":
		return "exthdr " + extensionHeaders[rule.Protocol] + " exists", "", whole
	case isICMP(rule):
		if rule.Min >= 0 {
			detail = fmt.Sprintf("%s type %d", f.icmp, rule.Min)
		}
		if rule.Max >= 0 {
			detail = strings.TrimSpace(fmt.Sprintf("%s %s code %d", detail, f.icmp, rule.Max))
		}
		if rule.IPv6 {
			return "meta l4proto 58", detail, rule.Min <= 255 && rule.Max <= 255
		}
		return "meta l4proto 1", detail, rule.Min <= 255 && rule.Max <= 255
	}
	protocol = fmt.Sprint("meta l4proto ", rule.Protocol)
	if whole {
		return protocol, "", true
	}
	low, high := max(rule.Min, 0), rule.Max
	if high < 0 {
		high = maxPort
	}
	detail = fmt.Sprintf("th %s %d", portField, low)
	if high != low {
		detail += fmt.Sprint("-", high)
	}
	return protocol, detail, low <= high && high <= maxPort && slices.Contains(protocolsWithPorts, rule.Protocol)
}

// setKey identifies an address set. A group has one set for each IP version, under the same ID.
type setKey struct {
	id   string
	ipv6 bool
}

// remotes returns the alternatives for a rule's remote address, in which "" is any address.
func (r *renderer) remotes(rule spec.Rule, f family) ([]string, bool) {
	switch {
	case rule.Set != "":
		s := r.addressSets[setKey{rule.Set, rule.IPv6}]
		if s == nil {
			return nil, false
		}
		return r.addressSet(s, f), true
	case !rule.Remote.IsValid():
		return []string{""}, true
	case rule.Remote.Bits() == 0:
		return []string{""}, familyOf(rule.Remote.Addr()) == f
	}
	return []string{prefixText(rule.Remote)}, familyOf(rule.Remote.Addr()) == f
}

// addressSet adds the nftables sets for s on first use, and returns references to them. Single
// addresses are in a hash set, where a change costs the same however large it is. Ranges need an
// interval set, which nft reads whole for any change, so they have a set of their own.
func (r *renderer) addressSet(s *spec.AddressSet, f family) []string {
	// IDs of sets may differ only in a suffix. The prefix makes Token hash the whole ID.
	token := spec.Token("set " + s.ID)
	hosts, ranges := "hosts_"+f.header+"_"+token, "ranges_"+f.header+"_"+token
	if r.sets[hosts] == nil {
		r.addSet(hosts, f.addressType)
		for _, p := range s.Prefixes {
			switch {
			case !p.IsValid() || familyOf(p.Addr()) != f:
			case p.IsSingleIP():
				r.sets[hosts].add(p.Addr())
			default:
				if r.sets[ranges] == nil {
					r.addSet(ranges, f.addressType+"; flags interval").refill = true
				}
				r.sets[ranges].add(p.Masked())
			}
		}
	}
	if r.sets[ranges] == nil {
		return []string{"@" + hosts}
	}
	return []string{"@" + hosts, "@" + ranges}
}
