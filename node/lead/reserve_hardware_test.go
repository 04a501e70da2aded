package lead

import (
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

// Two of three nodes have a GPU. The second is kept for the failover of the first one's server.
func TestReserve_KeepsADeviceForAFailover(t *testing.T) {
	s, c := reserving(t, 3, 1)
	for i := range 2 {
		n, _ := s.View().Node(member(i).ID)
		n = n.Clone()
		n.Host.Inventory.Devices = []cluster.HostDevice{{Address: "0000:41:00.0", ID: "10de:2236", Cell: -1}}
		write(t, s, &cluster.UpdateNode{Node: *n})
		write(t, s, &cluster.OfferDevices{Devices: []cluster.NodeDevice{{Node: n.ID, Address: "0000:41:00.0"}}, Alias: "gpu"})
	}
	gpu := cluster.Flavor{ID: "gpu", Name: "gpu", VCPUs: 1, MemoryMiB: 64, ExtraSpecs: map[string]string{"pci_passthrough:alias": "gpu:1"}}
	if node, why := bootsAs(t, s, c, "protected", gpu, true); node == "" {
		t.Fatalf("the first server finds no node: %s", why)
	}
	if node, why := bootsAs(t, s, c, "refused", gpu, false); node != "" || !strings.Contains(why, "reserved") {
		t.Errorf("the second server gets the node %q: %s", node, why)
	}
	if _, kept := c.Reserve(); !kept {
		t.Error("the reserve is not kept")
	}
	keepRoom(t, s, 0)
	if node, why := bootsAs(t, s, c, "allowed", gpu, false); node == "" {
		t.Fatalf("without a reserve: %s", why)
	}
	keepRoom(t, s, 1)
	if _, kept := c.Reserve(); kept {
		t.Error("the reserve counts as kept although no GPU is free")
	}
}
