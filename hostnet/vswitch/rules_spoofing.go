package vswitch

import (
	"net/netip"

	"github.com/kilonova/kilonova/hostnet/spec"
)

// allowedSources returns the pairs of address and MAC that a secured guest may send from.
func allowedSources(p *spec.Port) []spec.AddressPair {
	var sources []spec.AddressPair
	for _, a := range p.Addresses {
		if a.IsValid() {
			sources = append(sources, spec.AddressPair{Prefix: hostPrefix(a), MAC: p.MAC})
		}
	}
	for _, pair := range p.Guest.Pairs {
		if pair.MAC == (spec.MAC{}) {
			pair.MAC = p.MAC
		}
		if pair.Prefix.IsValid() {
			sources = append(sources, pair)
		}
	}
	for _, mac := range portMACs(p) {
		sources = append(sources, spec.AddressPair{Prefix: hostPrefix(mac.LinkLocal()), MAC: mac})
	}
	return sources
}

// antiSpoofing adds the prerouting chains of a secured port, and returns the name of the first.
// They list what is allowed, so that a truncated header matches nothing and is dropped.
func (r *renderer) antiSpoofing(p *spec.Port) string {
	token := spec.Token(p.ID)
	first, claims := r.chain("source_"+token), r.chain("claims_"+token)
	if p.Guest.Stateless {
		r.skipTracking(first)
	}
	sources := allowedSources(p)
	if r.network.Unmanaged {
		for _, all := range []netip.Addr{netip.IPv4Unspecified(), netip.IPv6Unspecified()} {
			sources = append(sources, spec.AddressPair{Prefix: netip.PrefixFrom(all, 0), MAC: p.MAC})
		}
	}
	for _, s := range sources {
		if s.Prefix.Addr().Is4() {
			first.add("ether saddr %s ether type ip ip saddr %s goto %s", s.MAC, prefixText(s.Prefix), r.shared("secured_ip", securedIPv4))
			claims.add("ether type arp arp saddr ether %s arp saddr ip %s return", s.MAC, prefixText(s.Prefix))
		} else {
			claims.add("ether type ip6 %s return", neighborTarget(s.Prefix))
		}
	}
	// The chain of claims returns if an ARP packet, a neighbour advertisement or a probe for
	// duplicate addresses speaks for one of the port's own addresses.
	first.add("ether type arp jump claims_%s", token)
	first.add("ether type ip6 icmpv6 type nd-neighbor-advert jump claims_%s", token)
	first.add("ether type ip6 ip6 saddr :: icmpv6 type nd-neighbor-solicit jump claims_%s", token)
	for _, s := range sources {
		if s.Prefix.Addr().Is6() {
			first.add("ether saddr %s ether type ip6 ip6 saddr %s goto %s", s.MAC, prefixText(s.Prefix), r.shared("secured_ip6", r.securedIPv6))
		}
	}
	for _, mac := range portMACs(p) {
		first.add("ether saddr %s goto %s", mac, r.shared("secured_other", r.securedOther))
		claims.add("ether type arp arp saddr ether %s arp saddr ip 0.0.0.0 return", mac)
	}
	first.add("drop")
	claims.add("drop")
	return "source_" + token
}

// securedIPv4 accepts all but DHCP answers, redirects and router advertisements.
func securedIPv4(c *chain) {
	c.add("ip protocol != udp ip protocol != icmp accept")
	c.add("%s accept", ipv4.laterFragment)
	// These are two rules because nft 1.0.6 merges "!=" on adjacent fields into one comparison.
	c.add("udp sport 67 drop")
	c.add("udp dport != 68 accept")
	c.add("icmp type != redirect icmp type != router-advertisement accept")
	c.add("drop")
}

// securedIPv6 does the same for IPv6. It also drops a first fragment that hides its transport
// header behind extension headers (RFC 7112), for which the kernel finds no protocol.
func (r *renderer) securedIPv6(c *chain) {
	c.add("meta l4proto != udp meta l4proto != ipv6-icmp accept")
	c.add("ether type ip6 %s accept", ipv6.laterFragment)
	c.add("udp sport 547 drop")
	c.add("udp dport != 546 accept")
	c.add("icmpv6 type != nd-router-advert icmpv6 type != nd-redirect goto %s", r.routerAnswers())
	c.add("drop")
}

// securedOther accepts ARP, and what a guest sends before it has an address.
func (r *renderer) securedOther(c *chain) {
	c.add("ether type arp arp htype 1 arp ptype ip arp hlen 6 arp plen 4 goto %s", r.routerAnswers())
	c.add("ether type ip ip saddr 0.0.0.0 udp sport 68 udp dport 67 accept")
	c.add("ether type ip6 ip6 saddr :: icmpv6 type { nd-router-solicit, nd-neighbor-solicit, mld-listener-report, mld2-listener-report } accept")
	c.add("%s accept", announcement)
	c.add("drop")
}

// announcement matches the RARP request by which QEMU tells physical switches that a guest has
// migrated. It reaches no secured guest.
const announcement = "ether daddr ff:ff:ff:ff:ff:ff ether type 0x8035 @nh,48,16 3"
