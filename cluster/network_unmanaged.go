package cluster

import (
	"net/netip"
	"slices"

	"github.com/tidwall/btree"
)

// The limits of the observed addresses of a port, and of the ports in one report.
const (
	MaxObservedAddresses = 8
	MaxObservedPorts     = 256
)

// ObservedPort holds the addresses that a guest was last seen to use on an unmanaged network. The
// guest chooses them, so they are not unique, and no filter, route or DNS name may depend on them.
// The record is deleted when its port is detached.
type ObservedPort struct {
	Port      PortID   `json:"port"`
	Addresses []string `json:"addresses"`
}

// ReportAddresses replaces the observed addresses of ports. It skips those that are not on an
// unmanaged network, or whose instance is not on the node.
type ReportAddresses struct {
	Node  NodeID         `json:"node"`
	Ports []ObservedPort `json:"ports"`
}

// Kind implements Op.
func (*ReportAddresses) Kind() Kind { return 720 }

type observedPortTables struct {
	observedPorts btree.Map[PortID, *ObservedPort]
}

func (observedPortTables) commands() []commandDef {
	return []commandDef{
		op("ReportAddresses", networkState.reportAddresses).
			guards(commandSet16, keepsCopies, noServer),
	}
}

func (observedPortTables) tables() []tableDef {
	return []tableDef{
		stored(238, func(t *tables) *btree.Map[PortID, *ObservedPort] { return &t.observedPorts }, networkState.putObservedPort),
	}
}

func (s networkState) putObservedPort(p *ObservedPort) { s.t.observedPorts.Set(p.Port, p) }

// ObservedAddresses returns the addresses of a port's ObservedPort. The caller must not change them.
func (v *View) ObservedAddresses(id PortID) []string { return tablesOf(v).observedAddresses(id) }

func (t *tables) observedAddresses(id PortID) []string {
	if p, ok := t.observedPorts.Get(id); ok {
		return p.Addresses
	}
	return nil
}

// IsObservable reports whether an address can be among a port's observed addresses.
func IsObservable(a netip.Addr) bool { return a.IsGlobalUnicast() && !a.Is4In6() && a.Zone() == "" }

// NeedsSwitch reports whether a node must have said that it builds networks before it gets this one.
// A node that cannot build any reports no bridges, and so gets no flat network either.
func (n *Network) NeedsSwitch() bool { return n.Type != NetworkFlat || n.Unmanaged }

// EnforcesPortSecurity reports whether only administrators, and not the network's owner, may have a
// port unfiltered.
func (n *Network) EnforcesPortSecurity() bool { return n.Unmanaged && n.PortSecurity }

func (s networkState) reportAddresses(o *ReportAddresses) ([]string, *Error) {
	if err := o.check(); err != nil {
		return nil, err
	}
	for _, seen := range o.Ports {
		p, _ := lookup(&s.t.ports, seen.Port)
		n, _ := lookup(&s.t.networks, p.Network)
		if in, ok := s.t.instanceBehind(p); ok && in.Node == o.Node && n.Unmanaged {
			s.putObservedPort(&ObservedPort{Port: p.ID, Addresses: slices.Clone(seen.Addresses)})
		}
	}
	return nil, nil
}

func (o *ReportAddresses) check() *Error {
	for _, p := range o.Ports {
		if err := checkAmount("The number of a port's addresses", int64(len(p.Addresses)), 1, MaxObservedAddresses); err != nil {
			return err
		}
		for _, text := range p.Addresses {
			if a, _ := netip.ParseAddr(text); !IsObservable(a) || a.String() != text {
				return Errorf(Invalid, "%.80q is not a global unicast address in canonical form.", text)
			}
		}
	}
	return checkAmount("The number of ports", int64(len(o.Ports)), 0, MaxObservedPorts)
}

// checkUnmanaged checks Network.Unmanaged. old is empty for a new network.
func (t *tables) checkUnmanaged(n, old *Network) *Error {
	switch {
	case old.ID != "" && n.Unmanaged != old.Unmanaged:
		return Errorf(Invalid, "Network %s cannot be changed between managed and unmanaged.", n.ID)
	case n.Unmanaged && !t.allKnow(commandSet16):
		return Errorf(Conflict, "A network cannot be unmanaged until all nodes are upgraded.")
	case n.Unmanaged && n.External && !old.External:
		return Errorf(Invalid, "An unmanaged network cannot be external, because it has no addresses for routers and floating IPs.")
	case n.Type == NetworkFlat && (old.ID == "" || n.Physical != old.Physical):
		return t.checkFlatNeighbours(n)
	}
	return nil
}

// checkFlatNeighbours keeps managed and unmanaged flat networks off one physical network, where the
// guests of the unmanaged one could use the other's addresses.
func (t *tables) checkFlatNeighbours(n *Network) *Error {
	for other := range values(&t.networks) {
		if other.Type == NetworkFlat && other.Physical == n.Physical && other.Unmanaged != n.Unmanaged {
			return Errorf(Conflict, "Physical network %s cannot have both managed and unmanaged flat networks, because guests could take "+
				"each other's addresses. Use a VLAN or another physical network, or delete network %s.", n.Physical, other.ID)
		}
	}
	return nil
}

func (c *verifier) observedPorts() {
	for seen := range values(&tablesOf(c.v).observedPorts) {
		if _, ok := c.v.Port(seen.Port); !ok {
			c.fail("addresses are recorded for port %s, which does not exist", seen.Port)
		}
	}
}
