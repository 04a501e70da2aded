package network

import (
	"cmp"
	"maps"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/hostnet/spec"
	"github.com/kilonova/kilonova/node/reconcile"
)

func (t *topology) planGuestPort(g guestPort) spec.Port {
	port, in := g.port, g.instance
	tuning, _ := cluster.ReadTuning(in.Spec.Flavor.ExtraSpecs) // the API refused what is not understood
	guest := &spec.Guest{
		Instance: string(in.ID), Hostname: t.view.PortName(port), MultiQueue: reconcile.PortQueues(&in.Spec, port) > 1,
		In: rateOf(tuning.In), Out: rateOf(tuning.Out), PortSecurity: port.PortSecurity, Pairs: planPairs(port),
		Parent: g.parent, HasSubports: len(t.view.Subports(port.ID)) > 0, LogDrops: port.PortSecurity && t.view.LogsDrops(port),
	}
	for _, o := range port.DHCPOptions {
		guest.DHCPOptions = append(guest.DHCPOptions, spec.DHCPOption{Name: o.Name, Value: o.Value, IPv6: o.IPVersion == 6})
	}
	for _, group := range t.view.PortGroups(port) {
		guest.Stateless = group.Stateless // a port's groups are all of one kind
		for _, r := range t.view.PortRules(port, group) {
			guest.Rules = append(guest.Rules, planRule(r))
			t.noteSet(r)
		}
	}
	plan := spec.Port{
		ID: string(port.ID), MAC: parseMAC(port.MAC), Addresses: addressesOf(port), Down: port.Down,
		Standby: t.locate(in).node != t.self.ID, Guest: guest, ReachesHosts: t.reachesHosts(port),
	}
	t.addQoS(&plan, port)
	return plan
}

func rateOf(r cluster.Rate) spec.Rate {
	return spec.Rate{BytesPerSecond: uint64(r.Average) << 10, BurstBytes: uint64(r.Burst) << 10}
}

func planPairs(port *cluster.Port) []spec.AddressPair {
	var pairs []spec.AddressPair
	for _, pair := range port.AddressPairs {
		if prefix, err := pair.Prefix(); err == nil {
			pairs = append(pairs, spec.AddressPair{Prefix: prefix, MAC: parseMAC(cmp.Or(pair.MAC, port.MAC))})
		}
	}
	return pairs
}

func planRule(r *cluster.SecurityGroupRule) spec.Rule {
	rule := spec.Rule{
		ID: string(r.ID), Ingress: r.Direction == cluster.Ingress, IPv6: r.EtherType == cluster.IPv6,
		Protocol: -1, Min: -1, Max: -1, Set: setID(r),
	}
	if number, _ := r.Number(); number != 0 { // Neutron reads protocol 0 as any, too
		rule.Protocol = number
	}
	if r.PortMin != nil {
		rule.Min = *r.PortMin
	}
	if r.PortMax != nil {
		rule.Max = *r.PortMax
	}
	if remote := parsePrefix(r.RemotePrefix); remote.Bits() > 0 {
		rule.Remote = remote
	}
	return rule
}

// setID returns the ID of the address set that a rule names, or "".
func setID(r *cluster.SecurityGroupRule) string {
	return cmp.Or(string(r.RemoteGroup), string(r.RemoteAddressGroup))
}

// setKey identifies an address set.
type setKey struct {
	id   string
	ipv6 bool
}

// noteSet works out the address set that a rule names, once for all ports and networks.
func (t *topology) noteSet(r *cluster.SecurityGroupRule) {
	key := setKey{setID(r), r.EtherType == cluster.IPv6}
	if _, done := t.sets[key]; !done && key.id != "" {
		t.sets[key] = spec.AddressSet{ID: key.id, IPv6: key.ipv6, Prefixes: t.view.RemoteAddresses(r)}
	}
}

// planSets returns the address sets that the rules of planned ports name, IPv4 before IPv6.
func (t *topology) planSets(ports []spec.Port) []spec.AddressSet {
	var ids [2]set[string]
	ids[0], ids[1] = set[string]{}, set[string]{}
	for _, port := range ports {
		if port.Guest == nil {
			continue
		}
		for _, r := range port.Guest.Rules {
			switch {
			case r.Set != "" && r.IPv6:
				ids[1][r.Set] = true
			case r.Set != "":
				ids[0][r.Set] = true
			}
		}
	}
	var sets []spec.AddressSet
	for version, named := range ids {
		for _, id := range slices.Sorted(maps.Keys(named)) {
			sets = append(sets, t.sets[setKey{id, version == 1}])
		}
	}
	return sets
}
