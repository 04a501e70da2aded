package cluster

import "slices"

// loadBalancers checks that each load balancer has its project, its node and its virtual IP.
func (c *verifier) loadBalancers() {
	t := tablesOf(c.v)
	parts := 0
	for b := range values(&t.loadBalancers) {
		if _, ok := t.projects.Get(b.Project); !ok {
			c.fail("load balancer %s belongs to project %s, which does not exist", b.ID, b.Project)
		}
		c.optionalNode("load balancer "+string(b.ID), b.Node)
		switch p, ok := t.ports.Get(b.Port); {
		case !ok || p.Device != balancerDevicePrefix+string(b.ID):
			c.fail("load balancer %s names port %s, which does not belong to it", b.ID, b.Port)
		case p.Network != b.Network || !slices.Contains(p.FixedIPs, FixedIP{Subnet: b.Subnet, Address: b.Address}):
			c.fail("load balancer %s has the virtual IP %s, which its port %s does not have", b.ID, b.Address, p.ID)
		}
		if _, ok := t.balancerFlavors.Get(b.Flavor); !ok && b.Flavor != "" {
			c.fail("load balancer %s has flavor %s, which does not exist", b.ID, b.Flavor)
		}
		c.balancerParts(b)
		parts += len(b.All())
	}
	for f := range values(&t.balancerFlavors) {
		if _, ok := t.balancerProfiles.Get(f.Profile); !ok {
			c.fail("flavor %s of load balancers has profile %s, which does not exist", f.ID, f.Profile)
		}
	}
	if parts != t.loadBalancersWith.Len() {
		c.fail("IDs of the parts of load balancers are not unique: %d parts have %d", parts, t.loadBalancersWith.Len())
	}
}

// balancerParts checks that the parts of a load balancer name only its own pools.
func (c *verifier) balancerParts(b *LoadBalancer) {
	pools := idsOf(b.Pools, func(p BalancerPool) string { return p.ID })
	inPool := func(part, pool string) {
		if !pools[pool] {
			c.fail("%s of load balancer %s names pool %s, which it does not have", part, b.ID, pool)
		}
	}
	for _, l := range b.Listeners {
		if l.Pool != "" {
			inPool("listener "+l.ID, l.Pool)
		}
	}
	for _, m := range b.Members {
		inPool("member "+m.ID, m.Pool)
	}
	for _, m := range b.Monitors {
		inPool("health monitor "+m.ID, m.Pool)
	}
	if err := checkPolicies(b); err != nil {
		c.fail("load balancer %s has an invalid L7 policy: %s", b.ID, err.Message)
	}
	if !slices.Equal(b.Failed, b.Monitored(b.Failed)) {
		c.fail("load balancer %s lists the failed members %v, which are not sorted or not all monitored", b.ID, b.Failed)
	}
}
