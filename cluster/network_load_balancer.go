package cluster

import (
	"iter"

	"github.com/tidwall/btree"
)

// LoadBalancerID identifies a load balancer.
type LoadBalancerID string

// LoadBalancer spreads the connections to a virtual IP over the members of its pools. It runs on
// one node, where it is attached to its network through Port.
type LoadBalancer struct {
	ID       LoadBalancerID `json:"id"`
	Revision uint64         `json:"revision"`
	Project  ProjectID      `json:"project"`
	Network  NetworkID      `json:"network"`
	Port     PortID         `json:"port"`           // holds the virtual IP
	Node     NodeID         `json:"node,omitempty"` // empty while no node is suitable
}

// loadBalancerTables holds load balancers.
type loadBalancerTables struct {
	loadBalancers   btree.Map[LoadBalancerID, *LoadBalancer]
	loadBalancersOn btree.Map[string, LoadBalancerID] // network, load balancer
}

func (loadBalancerTables) commands() []commandDef { return nil }

func (loadBalancerTables) tables() []tableDef {
	return []tableDef{
		stored(130, func(t *tables) *btree.Map[LoadBalancerID, *LoadBalancer] { return &t.loadBalancers },
			(*State).putLoadBalancer),
		derived("load balancers of networks", func(t *tables) *btree.Map[string, LoadBalancerID] { return &t.loadBalancersOn }),
	}
}

func (s *State) putLoadBalancer(b *LoadBalancer) {
	s.t.loadBalancers.Set(b.ID, b)
	s.t.loadBalancersOn.Set(key(string(b.Network), string(b.ID)), b.ID)
	s.networkChanged(b.Network)
}

// LoadBalancer finds a load balancer by ID.
func (v *View) LoadBalancer(id LoadBalancerID) (*LoadBalancer, bool) {
	return v.t.loadBalancers.Get(id)
}

// LoadBalancers yields every load balancer, by ID.
func (v *View) LoadBalancers() iter.Seq[*LoadBalancer] { return values(&v.t.loadBalancers) }

// LoadBalancersOn yields the load balancers that have their virtual IP on a network, by ID.
func (v *View) LoadBalancersOn(id NetworkID) iter.Seq[*LoadBalancer] {
	return resolved(&v.t.loadBalancersOn, &v.t.loadBalancers, string(id)+sep)
}
