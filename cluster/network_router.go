package cluster

import (
	"iter"
	"slices"

	"github.com/tidwall/btree"
)

// RouterID identifies a router.
type RouterID string

// The device owners of the ports that the network service creates for its own resources.
const (
	OwnerRouterInterface = "network:router_interface"
	ownerRouterGateway   = "network:router_gateway"
	ownerFloatingIP      = "network:floatingip"
	ownerLoadBalancer    = "Octavia"
)

// Router connects subnets with each other and with an external network. Every node that has a guest
// on one of its private networks routes for that guest. Node does the work that needs a single
// place: source NAT, port forwarding and routing to provider networks.
type Router struct {
	ID          RouterID  `json:"id"`
	Revision    uint64    `json:"revision"`
	Project     ProjectID `json:"project"`
	Name        string    `json:"name,omitempty"`
	Description string    `json:"description,omitempty"`
	Down        bool      `json:"down,omitempty"` // admin_state_up is false: it forwards nothing
	Tags        []string  `json:"tags,omitempty"`
	Created     Time      `json:"created"`
	Updated     Time      `json:"updated"`

	Interfaces []RouterInterface `json:"interfaces,omitempty"`
	Gateway    RouterGateway     `json:"gateway,omitzero"`
	Routes     []Route           `json:"routes,omitempty"`
	Hints      RouterHints       `json:"hints,omitzero"`

	TransitVNI uint32 `json:"transit_vni"`     // of the tunnel from the other nodes to Node
	Node       NodeID `json:"node,omitempty"`  // the gateway node; empty while no node is suitable
	Epoch      uint64 `json:"epoch,omitempty"` // the log index at which Node was chosen
}

// RouterInterface is a port of a router on an internal network.
type RouterInterface struct {
	Port    PortID    `json:"port"`
	Network NetworkID `json:"network"`
}

// RouterGateway is the port of a router on an external network. The zero value means none.
type RouterGateway struct {
	Port    PortID    `json:"port,omitempty"`
	Network NetworkID `json:"network,omitempty"`
	SNAT    bool      `json:"snat,omitempty"`
}

// Clone returns a copy that may be changed.
func (r *Router) Clone() *Router {
	c := *r
	c.Tags, c.Interfaces, c.Routes = slices.Clone(r.Tags), slices.Clone(r.Interfaces), slices.Clone(r.Routes)
	c.Hints.Zones = slices.Clone(r.Hints.Zones)
	return &c
}

// routerTables holds routers.
type routerTables struct {
	routers        btree.Map[RouterID, *Router]
	routersOn      btree.Map[string, RouterID] // internal network, router
	routersThrough btree.Map[string, RouterID] // external network, router
	routersAt      btree.Map[string, RouterID] // gateway node, router
	routerCounts   btree.Map[NodeID, int]      // of each gateway node
}

func (routerTables) commands() []commandDef {
	return []commandDef{
		op("PutRouter", transactional(networkState.saveRouter)).
			guards(commandSet12, keepsCopies, noServer),
		op("DeleteRouter", networkState.deleteRouter).
			guards(ungated, keepsCopies, noServer),
		op("AddRouterInterface", transactional(networkState.addRouterInterface)).
			guards(ungated, keepsCopies, noServer),
		op("RemoveRouterInterface", transactional(networkState.removeRouterInterface)).
			guards(ungated, keepsCopies, noServer),
		op("ChangeRoutes", networkState.changeRoutes).
			guards(ungated, keepsCopies, noServer),
		op("MoveRouters", networkState.moveRouters).
			guards(ungated, keepsCopies, noServer),
	}
}

func (routerTables) tables() []tableDef {
	return []tableDef{
		stored(110, func(t *tables) *btree.Map[RouterID, *Router] { return &t.routers }, networkState.putRouter),
		derived("routers of internal networks", func(t *tables) *btree.Map[string, RouterID] { return &t.routersOn }),
		derived("routers of external networks", func(t *tables) *btree.Map[string, RouterID] { return &t.routersThrough }),
		derived("routers of nodes", func(t *tables) *btree.Map[string, RouterID] { return &t.routersAt }),
		derived("router counts of nodes", func(t *tables) *btree.Map[NodeID, int] { return &t.routerCounts }),
	}
}

func (s networkState) putRouter(r *Router) {
	if old, ok := s.t.routers.Get(r.ID); ok {
		s.dropRouter(old)
	}
	s.t.routers.Set(r.ID, r)
	s.t.vnis.Set(sortable(uint64(r.TransitVNI)), string(r.ID))
	for _, i := range r.Interfaces {
		s.t.routersOn.Set(key(string(i.Network), string(r.ID)), r.ID)
	}
	if r.Gateway.Network != "" {
		s.t.routersThrough.Set(key(string(r.Gateway.Network), string(r.ID)), r.ID)
	}
	s.t.routersAt.Set(key(string(r.Node), string(r.ID)), r.ID)
	s.countRouter(r.Node, 1)
	s.quota().use(r.Project, Usage{Routers: 1})
	s.routerChanged(r)
}

func (s networkState) dropRouter(r *Router) {
	s.t.routers.Delete(r.ID)
	s.t.vnis.Delete(sortable(uint64(r.TransitVNI)))
	for _, i := range r.Interfaces {
		s.t.routersOn.Delete(key(string(i.Network), string(r.ID)))
	}
	s.t.routersThrough.Delete(key(string(r.Gateway.Network), string(r.ID)))
	s.t.routersAt.Delete(key(string(r.Node), string(r.ID)))
	s.countRouter(r.Node, -1)
	s.quota().use(r.Project, Usage{Routers: -1})
	s.routerChanged(r)
}

// Router finds a router by ID.
func (v *View) Router(id RouterID) (*Router, bool) { return tablesOf(v).routers.Get(id) }

// Routers yields every router, by ID.
func (v *View) Routers() iter.Seq[*Router] { return values(&tablesOf(v).routers) }

// RoutersOn yields the routers that have an interface on a network, by ID.
func (v *View) RoutersOn(id NetworkID) iter.Seq[*Router] {
	return resolved(&tablesOf(v).routersOn, &tablesOf(v).routers, string(id)+sep)
}

// RoutersThrough yields the routers that have their gateway on an external network, by ID.
func (v *View) RoutersThrough(id NetworkID) iter.Seq[*Router] {
	return resolved(&tablesOf(v).routersThrough, &tablesOf(v).routers, string(id)+sep)
}
