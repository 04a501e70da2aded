package cluster

import (
	"crypto/sha256"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/tidwall/btree"
)

// Topology is the private network and the router that were created for a project on demand. Both
// are ordinary resources. The record lasts as long as the network.
type Topology struct {
	Project ProjectID `json:"project"`
	Network NetworkID `json:"network"`
	Router  RouterID  `json:"router"` // may have been deleted
}

// AllocateTopology gives a project a topology unless it has one. The result's ID is the network.
type AllocateTopology struct {
	Project ProjectID `json:"project"`
	Seed    string    `json:"seed"` // random; the IDs and MACs of the new resources follow from it
}

// DeleteTopology deletes a project's topology, if it has one. Conflict while that is in use.
type DeleteTopology struct {
	Project ProjectID `json:"project"`
}

// Kind implements Op.
func (*AllocateTopology) Kind() Kind { return 330 }
func (*DeleteTopology) Kind() Kind   { return 331 }

// topologyTables holds automatically allocated topologies.
type topologyTables struct {
	topologies btree.Map[ProjectID, *Topology]
}

func (topologyTables) commands() []commandDef {
	return []commandDef{
		op("AllocateTopology", transactional(networkState.allocateTopology)).
			guards(commandSet12, keepsCopies, noServer),
		op("DeleteTopology", transactional(networkState.deleteTopology)).
			guards(ungated, keepsCopies, noServer),
	}
}

func (topologyTables) tables() []tableDef {
	return []tableDef{stored(112, func(t *tables) *btree.Map[ProjectID, *Topology] { return &t.topologies }, networkState.putTopology)}
}

func (s networkState) putTopology(t *Topology) { s.t.topologies.Set(t.Project, t) }

// forgetTopology removes the record of the topology that a deleted network belonged to.
func (s networkState) forgetTopology(n *Network) {
	if t, ok := s.t.topologies.Get(n.Project); ok && t.Network == n.ID {
		s.t.topologies.Delete(n.Project)
	}
}

// Topology finds a project's topology.
func (v *View) Topology(project ProjectID) (*Topology, bool) {
	return tablesOf(v).topologies.Get(project)
}

// DefaultExternalNetwork returns the default external network or, if there is none, the only one
// that the project may use.
func (v *View) DefaultExternalNetwork(project ProjectID) (*Network, bool) {
	return tablesOf(v).defaultExternalNetwork(project)
}

func (t *tables) defaultExternalNetwork(project ProjectID) (*Network, bool) {
	all := chosen(&t.networks, func(n *Network) bool { return t.isExternalFor(project, n) })
	if i := slices.IndexFunc(all, func(n *Network) bool { return n.Default }); i >= 0 {
		return all[i], true
	}
	// Any project can offer its own network by a policy, so such a network is never chosen unasked.
	all = slices.DeleteFunc(all, func(n *Network) bool { return n.ExternalByPolicy && n.Project != project })
	if len(all) != 1 {
		return nil, false
	}
	return all[0], true
}

// MayAllocateTopology returns the reason why a project cannot be given a topology, or nil.
func (v *View) MayAllocateTopology(project ProjectID) error {
	if _, err := tablesOf(v).topologyUplink(project); err != nil {
		return err
	}
	return nil
}

func (t *tables) topologyUplink(project ProjectID) (*Network, *Error) {
	n, ok := t.defaultExternalNetwork(project)
	if !ok {
		return nil, Errorf(Conflict, "Deployment error: No default router:external network.").WithReason("AutoAllocationFailure")
	}
	return n, nil
}

// identity returns the UUID and the MAC for one part of the topology.
func (o *AllocateTopology) identity(part string) PortIdentity {
	h := sha256.Sum256([]byte(key(o.Seed, part)))
	h[6], h[8], h[16] = h[6]&0x0f|0x40, h[8]&0x3f|0x80, 0xfa
	return PortIdentity{
		ID:  PortID(fmt.Sprintf("%x-%x-%x-%x-%x", h[:4], h[4:6], h[6:8], h[8:10], h[10:16])),
		MAC: net.HardwareAddr(h[16:22]).String(),
	}
}

func (s networkState) allocateTopology(o *AllocateTopology) ([]string, *Error) {
	if t, ok := s.t.topologies.Get(o.Project); ok {
		return []string{string(t.Network)}, nil
	}
	external, err := s.t.topologyUplink(o.Project)
	if err != nil {
		return nil, err
	}
	t := &Topology{Project: o.Project, Network: NetworkID(o.identity("network").ID), Router: RouterID(o.identity("router").ID)}
	if _, err := s.saveNetwork(&PutNetwork{Network: Network{
		ID: t.Network, Project: t.Project, Name: "auto_allocated_network", Type: NetworkVXLAN, MTU: s.t.privateMTU(), PortSecurity: true,
	}}); err != nil {
		return nil, err
	}
	if _, err := s.saveRouter(&PutRouter{
		Router:  Router{ID: t.Router, Project: t.Project, Name: "auto_allocated_router"},
		Gateway: &GatewayChange{Network: external.ID, SNAT: true, NewPort: o.identity("gateway")},
	}); err != nil {
		return nil, err
	}
	for _, n := range s.topologySubnets(external.ID) {
		n.ID, n.Project, n.Network, n.DHCP = SubnetID(o.identity(n.Name).ID), t.Project, t.Network, true
		if _, err := s.saveSubnet(&PutSubnet{Subnet: n}); err != nil {
			return nil, err
		}
		if _, err := s.addRouterInterface(&AddRouterInterface{Router: t.Router, Subnet: n.ID, NewPort: o.identity("port of " + n.Name)}); err != nil {
			return nil, err
		}
	}
	s.putTopology(t)
	return []string{string(t.Network)}, nil
}

// fallbackRanges are the IPv4 ranges of topologies when there is no default subnet pool. The first
// that does not overlap the external network is used.
var fallbackRanges = []string{"10.254.0.0/24", "172.30.254.0/24", "192.168.254.0/24"}

// topologySubnets returns one subnet from each default subnet pool, or else one of fallbackRanges.
func (s networkState) topologySubnets(external NetworkID) []Subnet {
	var subnets []Subnet
	for _, pool := range chosen(&s.t.subnetPools, func(p *SubnetPool) bool { return p.Default }) {
		n := Subnet{Name: fmt.Sprint("auto_allocated_subnet_v", pool.IPVersion()), Pool: pool.ID}
		if pool.IPVersion() == 6 {
			n.AddressMode = DHCPv6Stateful
			if pool.DefaultBits == 64 {
				n.AddressMode = SLAAC
			}
			n.RAMode = n.AddressMode
		}
		subnets = append(subnets, n)
	}
	if subnets != nil {
		return subnets
	}
	var cidr netip.Prefix
	for _, text := range fallbackRanges {
		cidr = netip.MustParsePrefix(text)
		if !slices.ContainsFunc(s.subnetsOf(external), func(n *Subnet) bool { return s.poolsOf(n).cidr.Overlaps(cidr) }) {
			break
		}
	}
	gateway := DefaultGateway(cidr)
	return []Subnet{{Name: "auto_allocated_subnet_v4", CIDR: cidr.String(), Gateway: gateway, Pools: DefaultPools(cidr, gateway)}}
}

func (s networkState) deleteTopology(o *DeleteTopology) ([]string, *Error) {
	t, ok := s.t.topologies.Get(o.Project)
	if !ok {
		return nil, nil
	}
	if r, ok := s.t.routers.Get(t.Router); ok {
		for _, i := range r.Interfaces {
			if i.Network != t.Network {
				continue
			}
			if _, err := s.removeRouterInterface(&RemoveRouterInterface{Router: r.ID, Port: i.Port}); err != nil {
				return nil, err
			}
		}
		if _, err := s.deleteRouter(&DeleteRouter{ID: r.ID}); err != nil {
			return nil, err
		}
	}
	return s.deleteNetwork(&DeleteNetwork{ID: t.Network})
}
