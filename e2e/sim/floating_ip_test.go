package sim

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

// Four clients each ask for two servers with floating IPs while a machine loses its power. There are
// addresses for five servers. Whatever is retried, a request gets both servers and addresses or none.
func TestCreate_ServersGetTheirFloatingIPsOrDoNotExist(t *testing.T) {
	scenario := func(ctx context.Context, w *World) {
		w.peaceful.Store(true)
		w.rest(ctx)
		c := newClient(w, 0)
		for _, op := range routedNetwork() {
			if _, err := c.request(ctx, c.key(), func() cluster.Op { return op }); err != nil {
				t.Errorf("%T: %v", op, err)
				return
			}
		}
		var clients sync.WaitGroup
		for n := 1; n <= 4; n++ {
			clients.Go(func() {
				c := newClient(w, n)
				_, _ = c.request(ctx, c.key(), func() cluster.Op { return createWithFloatingIPs(n) }) // The state tells.
			})
		}
		back := w.lose(ctx, w.machines[int(w.cfg.Seed)%len(w.machines)], 2)
		clients.Wait()
		back()
		w.rest(ctx)
		view, servers := w.ledger.latest(), 0
		for in := range view.Instances() {
			if servers++; len(slices.Collect(view.FloatingIPsTo(in.Ports[0]))) != 1 {
				t.Errorf("%s has no floating IP", in.Spec.Name)
			}
		}
		if ips := len(slices.Collect(view.FloatingIPs())); servers != 4 || ips != 4 {
			t.Errorf("there are %d servers and %d floating IPs, want 4 of each", servers, ips)
		}
	}
	for seed := range uint64(4) {
		hold(t, simulate(t, Config{Seed: seed + 1, Nodes: 4, scenario: scenario}))
	}
}

// routedNetwork connects the simulation's network to an external one that has five free addresses.
func routedNetwork() []cluster.Op {
	return []cluster.Op{
		&cluster.PutNetwork{Network: cluster.Network{ID: "public", Project: someProject, Physical: "lan", Type: cluster.NetworkVLAN, Segment: 7, MTU: 1500, External: true}},
		&cluster.PutSubnet{Subnet: cluster.Subnet{ID: "public4", Project: someProject, Network: "public", CIDR: "203.0.113.0/24",
			Pools: []cluster.AddressPool{{Start: "203.0.113.2", End: "203.0.113.7"}}}},
		&cluster.PutRouter{Router: cluster.Router{ID: "edge", Project: someProject},
			Gateway: &cluster.GatewayChange{Network: "public", NewPort: cluster.PortIdentity{ID: "gateway", MAC: "fa:00:00:00:00:01"}}},
		&cluster.AddRouterInterface{Router: "edge", Subnet: someSubnet, NewPort: cluster.PortIdentity{ID: "inside", MAC: "fa:00:00:00:00:02"}},
	}
}

func createWithFloatingIPs(client int) *cluster.CreateInstances {
	draw := func(i int) uint64 { return uint64(10*client + i) }
	op := createOp([]string{fmt.Sprint("a", client), fmt.Sprint("b", client)}, flavors[0], draw)
	for i, item := range op.Items {
		op.FloatingIPs = append(op.FloatingIPs, cluster.PutFloatingIP{MAC: fmt.Sprintf("fa:00:00:00:01:%02x", draw(i)), FloatingIP: cluster.FloatingIP{
			ID: cluster.FloatingIPID(uuid(8, draw(i))), Project: someProject, Network: "public",
			Port: cluster.PortID(uuid(9, draw(i))), Target: item.Ports[0].New.ID,
		}})
	}
	return op
}
