package vswitch

import (
	"strconv"
	"strings"

	"github.com/kilonova/kilonova/hostnet/spec"
)

// protectHosts keeps the ports without ReachesHosts from opening connections to the hosts. It matches
// addresses and not MACs, because a host can be the guests' router.
//
// The rules do not use connection tracking, which sees only stateful ports. A TCP connection cannot
// begin without a SYN, and a set remembers the UDP flows that a host has begun.
func (r *renderer) protectHosts(forward *chain) {
	hosts := &r.network.HostFilter
	if len(hosts.Addresses) == 0 {
		return
	}
	exempt := r.addSet("reach_hosts", "ifname")
	exempt.elements[strconv.Quote(spec.UplinkLink)] = ""
	for i := range r.network.Ports {
		if p := &r.network.Ports[i]; p.ReachesHosts {
			exempt.elements[strconv.Quote(p.LinkName())] = ""
		}
	}
	// On a private network, only a router leads to the hosts. A guest may have the same address as one.
	toHosts, fromHosts := "", `iifname != "`+spec.GuestLinkPrefix+`*"`
	if !r.provider {
		toHosts, fromHosts = `oifname "`+spec.DeviceLinkPrefix+`*" `, `iifname "`+spec.DeviceLinkPrefix+`*"`
	}
	for _, f := range []family{ipv4, ipv6} {
		addresses, resolvers := r.addSet("nodes_"+f.header, f.addressType), r.addSet("resolvers_"+f.header, f.addressType)
		addresses.addAll(f, hosts.Addresses)
		resolvers.addAll(f, hosts.Resolvers)
		flow := strings.Join([]string{f.addressType, f.addressType, "inet_service", "inet_service"}, " . ")
		r.addSet("asked_"+f.header, flow+"; size 65536; flags dynamic, timeout; timeout 3m").unknown = true
		forward.add("ether type %s %[1]s saddr @nodes_%[1]s %s meta l4proto udp "+
			"update @asked_%[1]s { %[1]s daddr . %[1]s saddr . udp dport . udp sport }", f.header, fromHosts)
		if !r.provider { // The router would pass a guest's datagram on as if a host had sent it.
			forward.add("ether type %s %[1]s saddr @nodes_%[1]s %siifname != @reach_hosts meta l4proto udp drop", f.header, toHosts)
		}
		forward.add("ether type %s %[1]s daddr @nodes_%[1]s %siifname != @reach_hosts jump to_nodes_%[1]s", f.header, toHosts)

		c := r.chain("to_nodes_" + f.header)
		c.add("ether type %s %s return", f.header, f.laterFragment)
		c.add("meta l4proto { icmp, ipv6-icmp } return")
		c.add("meta l4proto tcp tcp flags & (syn | ack) != syn return")
		for _, port := range hosts.Ports {
			c.add("tcp dport %d return", port)
		}
		c.add("ether type %s %[1]s saddr . %[1]s daddr . udp sport . udp dport @asked_%[1]s return", f.header)
		c.add("ether type %s %[1]s daddr @resolvers_%[1]s meta l4proto { tcp, udp } th dport 53 return", f.header)
		c.add("udp sport . udp dport { 68 . 67, 546 . 547 } return") // A host may be the network's DHCP server.
		c.add("drop")
	}
}
