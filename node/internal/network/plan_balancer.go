package network

import (
	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/hostnet/spec"
)

// planBalancer describes a load balancer of this host. It returns nil if its port has no address.
func (t *topology) planBalancer(b *cluster.LoadBalancer) *spec.Balancer {
	port, ok := t.view.Port(b.Port)
	if !ok || len(port.FixedIPs) == 0 {
		return nil
	}
	subnet, _ := t.view.Subnet(port.FixedIPs[0].Subnet)
	return &spec.Balancer{
		ID: string(b.ID), Port: string(port.ID), Address: prefixesOf(t.view, port)[0], Gateway: parseAddress(subnet.Gateway),
	}
}
