package network

import (
	"fmt"
	"slices"

	"github.com/kilonova/kilonova/cluster"
)

// protectHost takes this host off the bridges of flat networks on which it has no address, and notes
// its addresses for Facts, so that all hosts keep their guests from them. It returns what failed.
func (l *Loop) protectHost() (faults []string) {
	view, _ := l.Cluster.Latest()
	flat := set[string]{}
	for n := range view.Networks() {
		flat[n.Physical] = flat[n.Physical] || n.Type == cluster.NetworkFlat
	}
	for physical, bridge := range l.providerBridges() {
		if !flat[physical] {
			continue
		}
		if err := l.host.IsolateBridge(bridge.Name); err != nil {
			faults = append(faults, fmt.Sprintf("guests can send broadcasts to this host through bridge %s: %v", bridge.Name, err))
		}
	}
	slices.Sort(faults)
	addresses, err := l.host.Addresses()
	if err != nil {
		return append(faults, fmt.Sprintf("guests may reach new addresses of this host, which cannot list them: %v", err))
	}
	var texts []string
	for _, a := range addresses {
		if a.String() != view.Settings().APIAddress { // It moves, and all hosts know it.
			texts = append(texts, a.String())
		}
	}
	if len(texts) > cluster.MaxHostAddresses {
		faults = append(faults, fmt.Sprintf("this host has %d addresses, and guests are kept from only %d", len(texts), cluster.MaxHostAddresses))
		texts = texts[:cluster.MaxHostAddresses]
	}
	if old := l.addresses.Swap(&texts); old == nil || !slices.Equal(*old, texts) {
		l.Changed()
	}
	return faults
}

// hostAddresses returns the addresses for the node's record. That stands in until they have been read.
func (l *Loop) hostAddresses(self *cluster.Node) []string {
	if addresses := l.addresses.Load(); addresses != nil {
		return *addresses
	}
	return self.Host.Network.Addresses
}
