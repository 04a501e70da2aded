package vswitch

import (
	"net/netip"
	"strconv"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/hostnet/netns"
	"github.com/kilonova/kilonova/hostnet/nftquery"
	"github.com/kilonova/kilonova/hostnet/spec"
)

// dhcpAck matches a DHCPACK whose first option is the message type, where common servers put it.
const dhcpAck = "udp sport 67 udp dport 68 @th,1984,24 0x350105"

func observedSet(port string, f family) string { return "seen_" + f.header + "_" + spec.Token(port) }

// observe has the kernel collect the addresses of a guest, in small sets that decide no verdict.
// ARP, neighbour discovery and leases add an address. Other packets only keep it from expiring,
// because a guest that routes sends from addresses that are not its own.
func (r *renderer) observe(p *spec.Port) {
	link, token := strconv.Quote(p.LinkName()), spec.Token(p.ID)
	from, to := r.chain("observe_from_"+token), r.chain("observe_to_"+token)
	for _, f := range []family{ipv4, ipv6} {
		name := observedSet(p.ID, f)
		r.addSet(name, f.addressType+"; size 16; flags dynamic, timeout; timeout 5m").unknown = true
		from.add("ether type %s %[1]s saddr @%s update @%[2]s { %[1]s saddr }", f.header, name)
	}
	seen4, seen6 := observedSet(p.ID, ipv4), observedSet(p.ID, ipv6)
	from.add("ether saddr %s ether type arp update @%s { arp saddr ip }", p.MAC, seen4)
	from.add("ether saddr %s ether type ip6 icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert } update @%s { ip6 saddr }", p.MAC, seen6)
	from.add("%s", r.sources[link])
	to.add("ether daddr %s ether type ip %s update @%s { ip daddr }", p.MAC, dhcpAck, seen4)
	to.add("%s", r.ingress[link])
	r.sources[link], r.ingress[link] = "goto observe_from_"+token, "goto observe_to_"+token
}

// ObservedAddresses returns the addresses that the guest of a port on an unmanaged network has used
// in the last five minutes. The guest chooses them, so they can be of any kind.
func ObservedAddresses(ns *netns.Namespace, port string) (addresses []netip.Addr, _ error) {
	for _, f := range []family{ipv4, ipv6} {
		keys, err := nftquery.Table{Family: unix.NFPROTO_BRIDGE, Name: tableName}.Keys(ns, observedSet(port, f))
		if err != nil {
			return nil, err
		}
		for _, key := range keys {
			if a, ok := netip.AddrFromSlice(key); ok {
				addresses = append(addresses, a)
			}
		}
	}
	return addresses, nil
}
