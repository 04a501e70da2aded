package network

import (
	"fmt"
	"maps"
	"reflect"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/hostnet/spec"
)

const project = cluster.ProjectID("p")

var nodes = []cluster.NodeID{"n1", "n2", "n3", "n4"}

// testCluster is a state in memory with a planner for each node. After every command it checks that
// the changes which each planner has returned add up to a fresh plan.
type testCluster struct {
	t        *testing.T
	state    *cluster.State
	index    uint64
	macs     int
	planners map[cluster.NodeID]*planner
	plans    map[cluster.NodeID]*spec.Changes // all that each node should have
}

func testNode(i int) cluster.Node {
	n := cluster.Node{
		ID: nodes[i], Name: string(nodes[i]), Address: fmt.Sprintf("192.0.2.%d", i+1), Zone: "nova", Voter: cluster.VoterAuto,
		Commands: cluster.CommandVersion, Bridges: map[string]string{"wan": "br0"},
		Host:     cluster.HostFacts{Type: "fake", Ready: true, Network: cluster.HostNetwork{Ready: true, MTU: 1500}},
		Capacity: cluster.Capacity{VCPUs: 1000, MemoryMiB: 1 << 20, DiskGiB: 10000, VCPURatio: 1000, MemoryRatio: 1000, DiskRatio: 1000},
	}
	if i == 3 {
		n.Bridges = nil // n4 is not on the external network
	}
	return n
}

// newTestCluster has four nodes and the external network "public".
func newTestCluster(t *testing.T) *testCluster {
	c := &testCluster{t: t, state: cluster.NewState(), planners: map[cluster.NodeID]*planner{}, plans: map[cluster.NodeID]*spec.Changes{}}
	for _, id := range nodes {
		c.planners[id], c.plans[id] = newPlanner(id), &spec.Changes{}
	}
	c.do(&cluster.InitCluster{
		Authority: cluster.Authority{ClusterID: "c"}, Node: testNode(0), Roles: []cluster.Role{{ID: "r", Name: cluster.RoleAdmin}},
		Project: cluster.Project{ID: project, Name: "p"}, Admin: cluster.User{ID: "u", Name: "u"},
	})
	c.do(&cluster.PutJoinToken{Token: cluster.JoinToken{ID: "t", Hash: cluster.Hash{1}, Uses: 10, Expires: 1 << 60}})
	for i := 1; i < len(nodes); i++ {
		c.do(&cluster.EnrolNode{Token: "t", Secret: cluster.Hash{1}, Node: testNode(i)})
		c.do(&cluster.UpdateNode{Node: testNode(i)})
	}
	c.addNetwork(cluster.Network{ID: "public", Physical: "wan", External: true}, "203.0.113")
	return c
}

func (c *testCluster) try(op cluster.Op) *cluster.Error {
	c.t.Helper()
	c.index++
	results, err := c.state.Apply(c.index, []cluster.Command{{Time: cluster.Time(c.index), Op: op}})
	if err != nil {
		c.t.Fatal(err)
	}
	c.update()
	for _, id := range nodes {
		fresh := newPlanner(id)
		maps.Copy(fresh.handovers, c.planners[id].handovers)
		want := &spec.Changes{}
		merge(want, fresh.Update(c.state.View()))
		if !reflect.DeepEqual(c.plans[id], want) {
			c.t.Fatalf("after %T %+v, the incremental plan of %s differs from a fresh one", op, op, id)
		}
	}
	return results[0].Err
}

func (c *testCluster) do(op cluster.Op) {
	c.t.Helper()
	if err := c.try(op); err != nil {
		c.t.Fatalf("%T: %v", op, err)
	}
}

func (c *testCluster) update() {
	for _, id := range nodes {
		merge(c.plans[id], c.planners[id].Update(c.state.View()))
	}
}

func merge(all *spec.Changes, changes spec.Changes) {
	mergeMap(&all.Networks, changes.Networks)
	mergeMap(&all.Routers, changes.Routers)
	mergeMap(&all.Balancers, changes.Balancers)
}

func mergeMap[T any](all *map[string]*T, changes map[string]*T) {
	if *all == nil {
		*all = map[string]*T{}
	}
	maps.Copy(*all, changes)
	maps.DeleteFunc(*all, func(_ string, value *T) bool { return value == nil })
}

func (c *testCluster) identity(id string) cluster.PortIdentity {
	c.macs++
	return cluster.PortIdentity{ID: cluster.PortID(id), MAC: fmt.Sprintf("fa:16:3e:00:%02x:%02x", c.macs>>8, c.macs&0xff)}
}

// addNetwork adds a network and a /24 subnet with the same ID.
func (c *testCluster) addNetwork(n cluster.Network, octets string) {
	n.Project, n.PortSecurity, n.MTU = project, true, 1450
	c.do(&cluster.PutNetwork{Network: n})
	c.do(&cluster.PutSubnet{Subnet: cluster.Subnet{
		ID: cluster.SubnetID(n.ID), Project: project, Network: n.ID, CIDR: octets + ".0/24", Gateway: octets + ".1", DHCP: true,
		Pools: []cluster.AddressPool{{Start: octets + ".10", End: octets + ".250"}},
	}})
}

func (c *testCluster) addPrivate(id cluster.NetworkID, octets string) {
	c.addNetwork(cluster.Network{ID: id, Type: cluster.NetworkVXLAN}, octets)
}

// addRouter adds a router with a gateway, and returns its gateway node.
func (c *testCluster) addRouter(id cluster.RouterID, subnets ...cluster.SubnetID) cluster.NodeID {
	c.do(&cluster.PutRouter{
		Router:  cluster.Router{ID: id, Project: project},
		Gateway: &cluster.GatewayChange{Network: "public", SNAT: true, NewPort: c.identity("gateway-" + string(id))},
	})
	for _, subnet := range subnets {
		c.do(c.interfaceOp(id, subnet))
	}
	r, _ := c.state.View().Router(id)
	return r.Node
}

func (c *testCluster) interfaceOp(id cluster.RouterID, subnet cluster.SubnetID) cluster.Op {
	return &cluster.AddRouterInterface{Router: id, Subnet: subnet, NewPort: c.identity(string(id) + "-" + string(subnet))}
}

// guestOp creates an instance whose port has the same ID.
func (c *testCluster) guestOp(id string, network cluster.NetworkID, node cluster.NodeID, groups ...cluster.SecurityGroupID) cluster.Op {
	identity := c.identity(id)
	port := &cluster.Port{ID: identity.ID, MAC: identity.MAC, Project: project, Network: network, PortSecurity: true, Groups: groups}
	return &cluster.CreateInstances{
		Project: project, User: "u", Spec: cluster.Spec{Flavor: cluster.Flavor{ID: "1", Name: "f", VCPUs: 1, MemoryMiB: 64, DiskGiB: 1}},
		Items: []cluster.NewInstance{{
			ID: cluster.InstanceID(id), Name: id, Hostname: id, Node: node, Explanation: &cluster.Explanation{Node: node},
			Ports: []cluster.NewPort{{New: port}},
		}},
	}
}

// report has an instance's node say that it runs or, if it is being deleted, that it is gone.
func (c *testCluster) report(id cluster.InstanceID, gone bool) {
	if in, ok := c.state.View().Instance(id); ok {
		report := cluster.InstanceReport{ID: id, Generation: in.Generation, Epoch: in.Epoch, Power: cluster.PowerRunning, Gone: gone}
		c.try(&cluster.ReportInstances{Node: in.Node, Reports: []cluster.InstanceReport{report}})
	}
}

func (c *testCluster) addGuest(id string, network cluster.NetworkID, node cluster.NodeID, groups ...cluster.SecurityGroupID) {
	c.t.Helper()
	c.do(c.guestOp(id, network, node, groups...))
	c.report(cluster.InstanceID(id), false)
}

func (c *testCluster) floatingOp(id string, target cluster.PortID) cluster.Op {
	port := c.identity(id)
	f := cluster.FloatingIP{ID: cluster.FloatingIPID(id), Project: project, Network: "public", Port: port.ID, Target: target}
	return &cluster.PutFloatingIP{FloatingIP: f, MAC: port.MAC}
}

// port returns a port as a node has it, or nil.
func (c *testCluster) port(node cluster.NodeID, network, id string) *spec.Port {
	if n := c.plans[node].Networks[network]; n != nil {
		for i := range n.Ports {
			if n.Ports[i].ID == id {
				return &n.Ports[i]
			}
		}
	}
	return nil
}

// holders describes on which nodes a port is.
func (c *testCluster) holders(network, id string) string {
	var all []string
	for _, node := range nodes {
		if p := c.port(node, network, id); p != nil && p.Standby {
			all = append(all, string(node)+":standby")
		} else if p != nil {
			all = append(all, string(node))
		}
	}
	return fmt.Sprint(all)
}

func (c *testCluster) want(what string, got any, want string) {
	c.t.Helper()
	if text := fmt.Sprint(got); text != want {
		c.t.Errorf("%s: got %s, want %s", what, text, want)
	}
}
