package network

import (
	"fmt"
	"slices"

	"github.com/kilonova/kilonova/hostnet/probe"
	"github.com/kilonova/kilonova/hostnet/spec"
)

// planBridgeChecks adds the bridges whose guests use IPv6. The caller holds l.mu.
func (l *Loop) planBridgeChecks(plan *probe.Plan) {
	for _, n := range l.planner.networks {
		ipv6 := slices.ContainsFunc(n.Subnets, func(s spec.Subnet) bool { return s.Prefix.Addr().Is6() })
		if ipv6 && n.Uplink.Bridge != "" && n.Uplink.VLAN == 0 {
			plan.IPv6Bridges = append(plan.IPv6Bridges, n.Uplink.Bridge)
		}
	}
}

// describeBridgeFaults turns the findings about provider bridges into sentences.
func describeBridgeFaults(subjects map[probe.Fault][]string) (faults []string) {
	const cure = "accept bridged traffic in its FORWARD chain, or allow forwarding in the bridge's firewalld zone"
	for _, bridge := range subjects[probe.BridgeFiltered] {
		faults = append(faults, fmt.Sprintf("the host's firewall drops packets that cross bridge %s: %s", bridge, cure))
	}
	for _, bridge := range subjects[probe.BridgeFilteredIPv6] {
		faults = append(faults, fmt.Sprintf("the host's firewall drops IPv6 packets that cross bridge %s: %s", bridge, cure))
	}
	return faults
}
