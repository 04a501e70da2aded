package vswitch

import (
	"fmt"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/hostnet/netns"
	"github.com/kilonova/kilonova/hostnet/nftquery"
	"github.com/kilonova/kilonova/hostnet/spec"
)

// DefaultPortConnections is the usual value of Config.PortConnections.
const DefaultPortConnections = 131072

const (
	// The kernel counts connections by walking a list of them for each new one. A port's connections
	// are therefore spread over lists of about this length, each of which has its share of the limit.
	listLength = 256

	// attemptsPerList bounds the new connections of each second, refused ones included. A list forgets
	// only nine ended connections in each tick of the kernel, and must not grow faster than that.
	attemptsPerList = 100
	minAttempts     = 2000

	// limitedSet holds the MACs that had a connection refused within the last minute.
	limitedSet = "limited"

	// solicitationRate limits the ARP requests and IPv6 solicitations of a port that can choose its
	// source addresses. Each may add a neighbour entry to a router, a load balancer or the host.
	solicitationRate = "limit rate over 200/second burst 1000 packets"
)

// limitConnections adds to the tracking table a limit for the connections that each stateful port
// opens, and one for those that it accepts. The forward hook comes after the security groups, so
// what they drop does not count.
func limitConnections(t *table, ports []spec.Port, limit int) {
	lists := max(limit/listLength, 1)
	t.addSet(limitedSet, "ether_addr; size 4096; flags dynamic, timeout; timeout 1m").unknown = true
	forward := t.baseChain("limits", "forward", 0, "accept")
	forward.add("ct state != new accept")
	forward.add("ct status confirmed accept")
	for _, d := range []struct{ name, field string }{{"opened", "saddr"}, {"accepted", "daddr"}} {
		byMAC := t.addSet(d.name, "ether_addr : verdict")
		byMAC.isMap = true
		forward.add("ether %s vmap @%s", d.field, d.name)
		refuse := "refuse_" + d.name
		t.chain(refuse).add("update @%s { ether %s }", limitedSet, d.field)
		t.chain(refuse).add("drop")
		for i := range ports {
			p := &ports[i]
			if !isStateful(*p) {
				continue
			}
			// A list keeps the limit that it was created with, so the set's name changes with the limit.
			name := d.name + "_" + spec.Token(p.ID)
			counts := fmt.Sprint(name, "_", limit)
			t.sets[counts] = &set{definition: fmt.Sprintf("typeof numgen inc mod 2; size %d; flags dynamic;", 2*lists+1), unknown: true}
			c := t.chain(name)
			c.add("limit rate over %d/second burst %[1]d packets goto %s", max(lists*attemptsPerList, minAttempts), refuse)
			c.add("add @%s { numgen inc mod %d ct count over %d } goto %s", counts, lists, limit/lists, refuse)
			for _, mac := range portMACs(p) {
				// Another port's address pair must not take over the count of a port's own MAC.
				if mac == p.MAC || byMAC.elements[mac.String()] == "" {
					byMAC.elements[mac.String()] = "jump " + name
				}
			}
		}
	}
}

// LimitedMACs returns the MACs in a network's namespace that had a connection refused within the
// last minute, because their port was at its limit.
func LimitedMACs(ns *netns.Namespace) ([]spec.MAC, error) {
	keys, err := nftquery.Table{Family: unix.NFPROTO_INET, Name: tableName}.Keys(ns, limitedSet)
	var macs []spec.MAC
	for _, key := range keys {
		if len(key) == len(spec.MAC{}) {
			macs = append(macs, spec.MAC(key))
		}
	}
	return macs, err
}

// limitSolicitations returns the prerouting chain of a guest's port, which continues with next.
func (r *renderer) limitSolicitations(p *spec.Port, next string) string {
	isRange := func(pair spec.AddressPair) bool { return !pair.Prefix.IsSingleIP() }
	if p.Guest.PortSecurity && !r.network.Unmanaged && !slices.ContainsFunc(p.Guest.Pairs, isRange) {
		return next
	}
	name := "solicitations_" + spec.Token(p.ID)
	c := r.chain(name)
	c.add("ether type arp arp operation request %s drop", solicitationRate)
	c.add("ether type ip6 icmpv6 type { nd-router-solicit, nd-router-advert, nd-neighbor-solicit } %s drop", solicitationRate)
	c.add("goto %s", next)
	return name
}
