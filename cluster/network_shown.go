package cluster

import (
	"net/netip"
	"slices"
)

// This file has the attributes of network resources that are stored only to be shown again.
// Declarative clients compare them with what they sent.

// RouterHints are wishes of a router's owner that have no effect: every router is distributed, and
// its gateway fails over to a node in any zone.
type RouterHints struct {
	NotDistributed bool     `json:"not_distributed,omitempty"`
	NotHA          bool     `json:"not_ha,omitempty"`
	Zones          []string `json:"zones,omitempty"`
}

// AgentDescriptions are an administrator's descriptions of the network agents that a node is shown as.
type AgentDescriptions struct {
	Bridge string `json:"bridge,omitempty"`
	DHCP   string `json:"dhcp,omitempty"`
	L3     string `json:"l3,omitempty"`
}

func (d AgentDescriptions) check() *Error {
	const what = "The agent's description"
	return firstOf(checkLines(what, d.Bridge, maxText), checkLines(what, d.DHCP, maxText), checkLines(what, d.L3, maxText))
}

const maxZoneHints = 32

func checkZoneHints(zones []string) *Error {
	return checkTexts("availability_zone_hints", zones, maxZoneHints, maxText)
}

// isSpellingOf reports whether written stands for an address in canonical form.
func isSpellingOf(written, canonical string) bool {
	a, err := netip.ParseAddr(written)
	return err == nil && a.Zone() == "" && a.Unmap().String() == canonical
}

// withValidSpellings returns the members without the spellings that cannot be stored.
func (t *tables) withValidSpellings(members []BalancerMember) []BalancerMember {
	members, known := slices.Clone(members), t.allKnow(commandSet15)
	for i := range members {
		m := &members[i]
		if !known || !isSpellingOf(m.WrittenAddress, m.Address) {
			m.WrittenAddress = ""
		}
		if !known || !isSpellingOf(m.WrittenMonitorAddress, m.MonitorAddress) {
			m.WrittenMonitorAddress = ""
		}
	}
	return members
}
