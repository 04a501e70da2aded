package vswitch

import (
	"slices"

	"github.com/kilonova/kilonova/hostnet/provider"
	"github.com/kilonova/kilonova/hostnet/spec"
)

// ConcernsOnlyPorts reports whether all changed links belong to guests' ports, so that no provider
// bridge or uplink can have changed.
func ConcernsOnlyPorts(changes provider.LinkChanges) bool {
	for name := range changes.Names {
		if !hasToken(name, tapPrefix) && !hasToken(name, hostVethPrefix) && !hasToken(name, guestVethPrefix) {
			return false
		}
	}
	return !changes.All
}

// Drifted returns the networks whose links in the host's namespace are no longer as Apply left
// them. It asks the kernel only about the changed ports and about provider uplinks. Networks that
// failed to apply are left out.
func (s *Switches) Drifted(changes provider.LinkChanges) (ids []string) {
	s.mu.Lock()
	all := sortedKeys(s.networks)
	s.mu.Unlock()
	uplinks, bridges := !ConcernsOnlyPorts(changes), map[string]*provider.Bridge{}
	for _, id := range all {
		_ = s.withSlot(id, func(sl *slot) error {
			if n := sl.network; n != nil && (n.portsDrifted(changes) || uplinks && n.uplinkDrifted(bridges)) {
				ids = append(ids, id)
			}
			return nil
		})
	}
	return ids
}

func (n *network) portsDrifted(changes provider.LinkChanges) bool {
	return slices.ContainsFunc(n.applied.Ports, func(p spec.Port) bool {
		if p.Guest == nil || p.IsSubport() {
			return false
		}
		token := spec.Token(p.ID)
		return slices.ContainsFunc([]string{tapPrefix + token, hostVethPrefix + token}, func(name string) bool {
			if !changes.Has(name) {
				return false
			}
			link, _ := findLink(n.host, name)
			return link == nil || !isUp(link) || link.Attrs().MTU != n.applied.MTU
		})
	})
}

// uplinkDrifted reads a bridge only if bridges does not have it yet, and adds it there.
func (n *network) uplinkDrifted(bridges map[string]*provider.Bridge) bool {
	want := n.applied
	name := want.Uplink.Bridge
	if name == "" {
		return false
	}
	if _, read := bridges[name]; !read {
		bridges[name], _ = n.providerBridge(want) // Apply reports the error
	}
	bridge := bridges[name]
	if bridge == nil || !bridge.Admits(want) {
		return true
	}
	if want.Uplink.VLAN == 0 {
		port := bridge.Port(spec.UplinkPeerName(want.ID))
		return port == nil || !port.Carrier || port.MTU != bridge.PortMTU()
	}
	// A VLAN device is deleted with its bridge, and follows it down and to a smaller MTU.
	link, _ := findLink(n.ns, spec.UplinkLink)
	return link == nil || link.Attrs().MTU != want.MTU || bridge.Up && !isUp(link)
}
