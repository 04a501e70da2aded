package network

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/hostnet/provider"
	"github.com/kilonova/kilonova/hostnet/spec"
)

// providerFaults describes what is wrong with this host's provider bridges and the links behind
// them. doubts counts, by network, the rounds in which a gateway answered only other hosts.
func (l *Loop) providerFaults(doubts map[string]int) []string {
	view, _ := l.Cluster.Latest()
	l.mu.Lock()
	plans := maps.Clone(l.planner.networks)
	l.mu.Unlock()
	faults, bridges := l.gatewayFaults(view, doubts), l.providerBridges()
	for _, physical := range slices.Sorted(maps.Keys(bridges)) {
		for _, fault := range describeBridge(view, physical, bridges[physical], plans) {
			if !slices.Contains(faults, fault) { // two physical networks may share a bridge
				faults = append(faults, fault)
			}
		}
	}
	return faults
}

// gatewayFaults names the silent gateways. Many subnets have a gateway address that nobody uses, so
// one that has never answered counts only if it answers other hosts or a router here needs it.
func (l *Loop) gatewayFaults(view *cluster.View, doubts map[string]int) (faults []string) {
	statuses, needed := l.host.Gateways(), l.deadUplinks(view)
	maps.DeleteFunc(doubts, func(id string, _ int) bool { return !statuses[id].Silent })
	for _, id := range slices.Sorted(maps.Keys(statuses)) {
		n, ok := view.Network(cluster.NetworkID(id))
		s := statuses[id]
		if !ok || !s.Silent {
			continue
		}
		if doubts[id]++; !l.answersOthers(id) {
			delete(doubts, id)
		}
		if s.Answered || doubts[id] >= probeRepeats || slices.Contains(needed, n.ID) {
			faults = append(faults, fmt.Sprintf("the gateway %s of network %s does not answer this host: check the cable, "+
				"the switch port and its VLANs behind bridge %s", s.Gateway, nameOf(n), l.Bridges[n.Physical]))
		}
	}
	return faults
}

// describeBridge names the faults of the bridge of a physical network. plans are this host's.
func describeBridge(view *cluster.View, physical string, b *provider.Bridge, plans map[cluster.NetworkID]*spec.Network) (faults []string) {
	if !b.Up {
		faults = append(faults, fmt.Sprintf("bridge %s is down", b.Name))
	} else if b.Unplugged() {
		faults = append(faults, fmt.Sprintf("no physical port of bridge %s has a carrier", b.Name))
	}
	if b.PortDelay > 0 {
		faults = append(faults, fmt.Sprintf("spanning tree blocks each new port of bridge %s for %s: turn STP off on the bridge", b.Name, b.PortDelay))
	}
	var tooLarge, filtered []string
	needed, usable := 0, b.UsableMTU()
	for n := range view.Networks() {
		if n.Type == cluster.NetworkVXLAN || n.Physical != physical {
			continue
		}
		if mtu := cmp.Or(n.MTU, ethernetMTU); mtu > usable {
			tooLarge, needed = append(tooLarge, nameOf(n)), max(needed, mtu)
		}
		if plan := plans[n.ID]; plan != nil && !b.Carries(plan) {
			filtered = append(filtered, nameOf(n))
		}
	}
	if tooLarge != nil {
		faults = append(faults, fmt.Sprintf("bridge %s carries an MTU of %d and drops large packets of network %s: raise it to %d, or lower the network's MTU",
			b.Name, usable, nameSome(tooLarge), needed))
	}
	if filtered != nil {
		faults = append(faults, fmt.Sprintf("no physical port of the VLAN-aware bridge %s carries network %s: add its VLAN with \"bridge vlan add\"",
			b.Name, nameSome(filtered)))
	}
	return faults
}

// nameOf returns a name that is short enough for a sentence in the node's record.
func nameOf(n *cluster.Network) string { return fmt.Sprintf("%.36s", cmp.Or(n.Name, string(n.ID))) }
