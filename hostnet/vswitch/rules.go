package vswitch

import (
	"fmt"
	"net/netip"
	"strconv"

	"github.com/kilonova/kilonova/hostnet/spec"
)

// claimEtherType is that of the frames by which hosts claim external addresses.
const claimEtherType = 0x88b5

// routerGroup is a locally administered multicast address. Every host has a copy of a distributed
// router, and a guest's answer to ARP or neighbour discovery would reach only the copy on its own
// host. Such answers are therefore sent to this group, and so reach the copy that asked.
var routerGroup = spec.MAC{0x03, 0x6b, 0x6e, 0x00, 0x00, 0x01}

// renderer builds the table "bridge vswitch". It only adds what the network's ports need.
//
// Rules name the EtherType explicitly. Without that, nft would also match the packet behind a VLAN tag.
type renderer struct {
	*table
	network  *spec.Network
	provider bool // the uplink leads to a provider bridge
	tracking bool

	// The verdict maps: for the link that a frame came from in prerouting and in forward, and for
	// the link that it leaves by.
	sources, egress, ingress map[string]string

	addressSets map[setKey]*spec.AddressSet
	ignored     []string
}

// render returns the rules of a network, and the IDs of the security group rules that make no sense.
// members are the tunnel addresses of the cluster; nil means that they are not known yet.
func render(n *spec.Network, members []netip.Addr, portConnections int) (ruleset, []string) {
	r := &renderer{table: newTable(), network: n, provider: n.Uplink.Bridge != "", tracking: needsTracking(n)}
	r.sources, r.egress, r.ingress = r.addVerdictMap("sources"), r.addVerdictMap("egress"), r.addVerdictMap("ingress")
	r.baseChain("prerouting", "prerouting", -300, "drop").add("iifname vmap @sources")
	forward := r.baseChain("forward", "forward", -200, "drop")
	if !r.provider {
		clampMSS(forward, n.MTU)
	}
	r.protectHosts(forward)
	forward.add("iifname vmap @egress")
	forward.add("oifname vmap @ingress")

	r.addressSets = make(map[setKey]*spec.AddressSet, len(n.Sets))
	for i := range n.Sets {
		r.addressSets[setKey{n.Sets[i].ID, n.Sets[i].IPv6}] = &n.Sets[i]
	}
	if r.tracking {
		r.addSet("tracked", "ether_addr")
	}
	r.addSet("distributed", "ether_addr")
	r.uplink(members)
	for i := range n.Ports {
		r.port(&n.Ports[i])
	}
	if !r.tracking {
		return ruleset{filter: r.table}, r.ignored
	}
	tracking := trackingRules()
	if portConnections > 0 {
		limitConnections(tracking, n.Ports, portConnections)
	}
	return ruleset{filter: r.table, tracking: tracking}, r.ignored
}

// clampMSS makes TCP fit into the tunnel even if a guest ignores the network's MTU. A bridge drops
// larger frames without an ICMP error, so such a guest would never find out.
func clampMSS(c *chain, mtu int) {
	const ipv4Headers, ipv6Headers = 40, 60 // with TCP's
	const rule = "ether type %s tcp flags & syn == syn tcp option maxseg size > %d tcp option maxseg size set %[2]d"
	c.add(rule, ipv4.header, mtu-ipv4Headers)
	c.add(rule, ipv6.header, mtu-ipv6Headers)
}

// trackingRules copies the verdict of connection tracking into the mark, where the bridge family
// can read it. Multicast is not tracked, because nothing can be a reply to it.
func trackingRules() *table {
	t := newTable()
	raw := t.baseChain("raw", "prerouting", -300, "accept")
	raw.add("meta mark & %#x != 0 notrack", spec.MarkUntracked)
	raw.add("meta pkttype != host notrack")
	t.baseChain("output", "output", -300, "accept").add("notrack")
	state := t.baseChain("state", "prerouting", -150, "accept")
	state.add("ct direction reply meta mark set meta mark | %#x accept", spec.MarkReply)
	state.add("ct state related meta mark set meta mark | %#x", spec.MarkReply)
	return t
}

// shared returns the name of a chain that several ports use, and fills it on first use.
func (r *renderer) shared(name string, fill func(*chain)) string {
	if r.chains[name] == nil {
		fill(r.chain(name))
	}
	return name
}

func (r *renderer) port(p *spec.Port) {
	link := strconv.Quote(p.LinkName())
	if p.Device != nil && p.Device.Distributed {
		r.distributed(p)
	}
	if isStateful(*p) {
		for _, mac := range portMACs(p) {
			r.sets["tracked"].add(mac)
		}
	}
	switch {
	case p.Down:
	case p.Device != nil && p.Standby: // it must not answer for an address that another host holds
	case p.Device != nil:
		r.sources[link] = "goto " + r.deviceSources(p)
		r.ingress[link] = "goto " + r.shared("to_device", func(c *chain) {
			// Linux takes only a unicast answer as proof that a neighbour is reachable.
			c.add("ether daddr %s ether type arp ether daddr set arp daddr ether", routerGroup)
			c.add("accept")
		})
	case !p.Guest.PortSecurity:
		r.sources[link] = "goto " + r.limitSolicitations(p, r.shared("from_open", func(c *chain) {
			c.add("meta protocol %#x drop", claimEtherType)
			c.add("ether saddr %s drop", spec.ServiceMAC)
			r.acceptUnfiltered(c)
		}))
		r.ingress[link] = "accept"
	default:
		r.sources[link] = "goto " + r.limitSolicitations(p, r.antiSpoofing(p))
		r.egress[link] = "jump " + r.securityGroups(p, false)
		r.ingress[link] = "goto " + r.securityGroups(p, true)
	}
	if r.network.Unmanaged && p.Guest != nil && !p.Down {
		r.observe(p)
	}
	if next := r.ingress[link]; next != "" && p.Guest != nil && p.Guest.HasSubports {
		// The guest would take a tagged frame from this network for one from a subport's.
		name := "untagged_" + spec.Token(p.ID)
		dropTagged(r.chain(name))
		r.chain(name).add("%s", next)
		r.ingress[link] = "goto " + name
	}
	if next := r.sources[link]; next != "" && p.DSCP != nil {
		name := "dscp_" + spec.Token(p.ID)
		r.chain(name).add("ether type ip ip dscp set %d", *p.DSCP)
		r.chain(name).add("ether type ip6 ip6 dscp set %d", *p.DSCP)
		r.chain(name).add("%s", next)
		r.sources[link] = "goto " + name
	}
}

// deviceSources returns the prerouting chain of a router's or a load balancer's port.
func (r *renderer) deviceSources(p *spec.Port) string {
	unfiltered := r.shared("from_device", r.acceptUnfiltered)
	if !p.Device.Foreign {
		return unfiltered
	}
	name := "source_" + spec.Token(p.ID)
	c := r.chain(name)
	for _, a := range p.Addresses {
		c.add("ether type %s %[1]s saddr %s goto %s", familyOf(a).header, a, unfiltered)
	}
	for _, subnet := range r.network.Subnets {
		c.add("ether type %s %[1]s saddr %s drop", familyOf(subnet.Prefix.Addr()).header, subnet.Prefix)
	}
	c.add("goto %s", unfiltered)
	return name
}

// acceptUnfiltered ends the prerouting chain of a local port that has no security groups.
func (r *renderer) acceptUnfiltered(c *chain) {
	r.skipTracking(c)
	if !r.provider {
		c.add("ether type != ip goto %s", r.routerAnswers())
	}
	c.add("accept")
}

// skipTracking keeps connections that involve no stateful port out of the conntrack table.
func (r *renderer) skipTracking(c *chain) {
	if r.tracking {
		c.add("ether daddr != @tracked meta pkttype other notrack")
	}
}

// routerAnswers returns the chain that accepts a frame, and readdresses it to routerGroup if it is
// an answer to a distributed router.
func (r *renderer) routerAnswers() string {
	return r.shared("router_answers", func(c *chain) {
		if !r.provider {
			c.add("ether type arp arp operation reply ether daddr @distributed ether daddr set %s", routerGroup)
			c.add("ether type ip6 icmpv6 type nd-neighbor-advert ether daddr @distributed ether daddr set %s", routerGroup)
		}
		c.add("accept")
	})
}

// distributed keeps the questions for a distributed port's addresses on this host. A host that
// lacks the port floods them, and the hosts that have it answer.
func (r *renderer) distributed(p *spec.Port) {
	r.sets["distributed"].add(p.MAC)
	c := r.chain("local_questions")
	for _, a := range append([]netip.Addr{p.MAC.LinkLocal()}, p.Addresses...) {
		if a.Is4() {
			c.add("ether type arp arp operation request arp daddr ip %s drop", a)
		} else if a.Is6() {
			c.add("ether type ip6 icmpv6 type nd-neighbor-solicit %s drop", neighborTarget(hostPrefix(a)))
		}
	}
}

func (r *renderer) uplink(members []netip.Addr) {
	link := strconv.Quote(spec.UplinkLink)
	r.sources[link], r.ingress[link] = "goto from_uplink", "goto to_uplink"
	from, to := r.chain("from_uplink"), r.chain("to_uplink")
	from.add("meta mark set 0")
	if r.provider {
		r.providerUplink(from, to, members)
	} else {
		relayed := r.addSet("relayed", "ether_addr")
		for _, remote := range r.network.Remote {
			if remote.Relay {
				relayed.add(remote.MAC)
			}
		}
		for _, s := range r.network.Subnets {
			if s.RouterMAC != (spec.MAC{}) { // the router may run on other hosts only
				r.sets["distributed"].add(s.RouterMAC)
			}
		}
		to.add("iifname %s ether daddr != @relayed drop", link)
	}
	r.skipTracking(from)
	from.add("accept")
	r.chain("local_questions").add("ether saddr @distributed return")
	to.add("ether type != ip jump local_questions")
	to.add("accept")
}

func dropTagged(c *chain) {
	c.add("ether type 8021q drop")
	c.add("ether type 8021ad drop")
}

func (r *renderer) providerUplink(from, to *chain, members []netip.Addr) {
	// Tagged frames on the provider bridge belong to other networks.
	dropTagged(from)
	dropTagged(to)
	to.add("ether saddr @distributed drop")
	for _, f := range []family{ipv4, ipv6} {
		s := r.addSet("members_"+f.header, f.addressType)
		s.unknown = members == nil
		s.addAll(f, members)
		to.add("ether type %s udp dport %d %[1]s daddr @members_%[1]s drop", f.header, r.network.TunnelPort.Number())
	}
	if r.network.Uplink.VLAN != 0 {
		// Unlike a veth, a VLAN device carries the mark into the host's namespace.
		r.baseChain("postrouting", "postrouting", -300, "accept").add("oifname %q meta mark set 0", spec.UplinkLink)
	}
}

// family is the words of nftables for one IP version.
type family struct {
	header        string
	addressType   string
	icmp          string
	laterFragment string // matches the fragments that have no transport header
}

var (
	ipv4 = family{"ip", "ipv4_addr", "icmp", "ip frag-off & 0x1fff != 0"}
	ipv6 = family{"ip6", "ipv6_addr", "icmpv6", "frag frag-off != 0"}
)

func familyOf(a netip.Addr) family {
	if a.Is4() {
		return ipv4
	}
	return ipv6
}

// hostPrefix returns the prefix that contains only a. It has no zone, which would be free text.
func hostPrefix(a netip.Addr) netip.Prefix { return netip.PrefixFrom(a, a.BitLen()) }

func prefixText(p netip.Prefix) string {
	if p.IsSingleIP() {
		return p.Addr().String()
	}
	return p.Masked().String()
}

// neighborTarget matches the target of a neighbour solicitation or advertisement. nft has a name
// for that field only since 1.0.9.
func neighborTarget(p netip.Prefix) string {
	target := p.Masked().Addr().As16()
	if p.IsSingleIP() {
		return fmt.Sprintf("@th,64,128 0x%x", target)
	}
	var mask [16]byte
	for i := range p.Bits() {
		mask[i/8] |= 0x80 >> (i % 8)
	}
	return fmt.Sprintf("@th,64,128 & 0x%x == 0x%x", mask, target)
}
