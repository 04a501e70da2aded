package network

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/hostnet/probe"
	"github.com/kilonova/kilonova/internal/hostnet/spec"
)

// planBridgeChecks adds the bridges whose guests use IPv6, and those that untagged guests are on, on
// whichever host. The caller holds l.mu.
func (l *Loop) planBridgeChecks(plan *probe.Plan, view *cluster.View) {
	for _, n := range l.planner.networks {
		ipv6 := slices.ContainsFunc(n.Subnets, func(s spec.Subnet) bool { return s.Prefix.Addr().Is6() })
		if ipv6 && n.Uplink.Bridge != "" && n.Uplink.VLAN == 0 {
			plan.IPv6Bridges = append(plan.IPv6Bridges, n.Uplink.Bridge)
		}
	}
	for n := range view.Networks() {
		if bridge := l.Bridges[n.Physical]; bridge != "" && n.Type == cluster.NetworkFlat {
			plan.GuestBridges = append(plan.GuestBridges, bridge)
		}
	}
	slices.Sort(plan.GuestBridges)
	plan.GuestBridges = slices.Compact(plan.GuestBridges)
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
	for _, exposure := range []struct {
		fault         probe.Fault
		path, setting string
	}{
		{probe.HostExposedIPv6, "the link-local IPv6 address of", "net.ipv6.conf.%s.disable_ipv6=1"},
		{probe.HostExposedIPv4, "its IPv4 addresses through", "net.ipv4.conf.%s.rp_filter=1"},
	} {
		for _, bridge := range subjects[exposure.fault] {
			faults = append(faults, fmt.Sprintf("guests can reach this host at %s bridge %s, which has no configured address: set "+exposure.setting,
				exposure.path, bridge, strings.ReplaceAll(bridge, ".", "/"))) // sysctl's spelling of a dot in a name
		}
	}
	return faults
}
