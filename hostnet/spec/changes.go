package spec

// Changes are the resources that differ between two plans, by ID. A nil value means that the host
// no longer needs the resource. The zero value has no changes.
type Changes struct {
	Networks  map[string]*Network
	Routers   map[string]*Router
	Balancers map[string]*Balancer
}

// SetNetwork records a changed or, with nil, a removed network.
func (c *Changes) SetNetwork(id string, n *Network) { put(&c.Networks, id, n) }

// SetRouter records a changed or, with nil, a removed router.
func (c *Changes) SetRouter(id string, r *Router) { put(&c.Routers, id, r) }

// SetBalancer records a changed or, with nil, a removed load balancer.
func (c *Changes) SetBalancer(id string, b *Balancer) { put(&c.Balancers, id, b) }

func put[T any](m *map[string]*T, id string, value *T) {
	if *m == nil {
		*m = map[string]*T{}
	}
	(*m)[id] = value
}
