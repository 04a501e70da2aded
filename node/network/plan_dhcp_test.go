package network

import (
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

// A network that is removed from a node's DHCP agent loses DHCP on that node alone.
func TestPlan_DHCPIsOffOnlyOnTheNodeThatItWasRemovedFrom(t *testing.T) {
	c := newTestCluster(t)
	c.addPrivate("a", "10.0.1")
	c.addGuest("one", "a", "n1")
	c.addGuest("two", "a", "n2")
	for s := range c.state.View().SubnetsOf("a") {
		next := s.Clone()
		next.DHCP = true
		c.do(&cluster.PutSubnet{Subnet: *next})
	}
	n, _ := c.state.View().Network("a")
	next := n.Clone()
	next.NoDHCP = []cluster.NodeID{"n1"}
	c.do(&cluster.PutNetwork{Network: *next})
	c.want("DHCP on n1", c.plans["n1"].Networks["a"].Subnets[0].DHCP, "false")
	c.want("DHCP on n2", c.plans["n2"].Networks["a"].Subnets[0].DHCP, "true")
}
