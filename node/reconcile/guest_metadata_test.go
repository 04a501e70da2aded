package reconcile

import (
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt/configdrive"
)

// A subnet of a flat network has DHCP and no DNS servers. A guest on the network's switch is told of
// the host's services. One on the provider bridge is not, because it could not reach them.
func TestNetworkData_NamesTheServicesOnlyBehindASwitch(t *testing.T) {
	c := newCloud(t)
	c.must(&cluster.PutNetwork{Network: cluster.Network{ID: "net", Project: "p1", Name: "lan", Physical: "lan"}})
	c.must(&cluster.PutSubnet{Subnet: cluster.Subnet{ID: "sub", Project: "p1", Network: "net", CIDR: "10.0.0.0/24", DHCP: true,
		Pools: []cluster.AddressPool{{Start: "10.0.0.2", End: "10.0.0.9"}}}})
	c.must(&cluster.CreateInstances{Request: "req-1", Project: "p1", User: "u1",
		Spec: cluster.Spec{Flavor: cluster.Flavor{ID: "1", Name: "tiny", VCPUs: 1, MemoryMiB: 64, DiskGiB: 1}},
		Items: []cluster.NewInstance{{ID: one, Name: "web", Hostname: "web",
			Ports: []cluster.NewPort{{New: &cluster.Port{ID: "port", Network: "net", MAC: "fa:00:00:00:00:01", FixedIPs: []cluster.FixedIP{{Subnet: "sub"}}}}}}}})
	view, _ := c.Latest()
	stored, _ := view.Node(here)
	node := stored.Clone()
	for _, node.Host.Network.Ready = range []bool{false, true} {
		_, nics, err := networkCards(c.instance(one), view, node)
		if err != nil {
			t.Fatal(err)
		}
		files, err := configdrive.Files(configdrive.Meta{NICs: nics})
		if err != nil {
			t.Fatal(err)
		}
		told := string(files["openstack/latest/network_data.json"])
		for _, part := range []string{
			`{"network":"169.254.169.254","netmask":"255.255.255.255","gateway":"0.0.0.0"}`, `{"type":"dns","address":"169.254.169.253"}`,
		} {
			if strings.Contains(told, part) != node.Host.Network.Ready {
				t.Errorf("the node has a switch: %v; about %s the guest is told %s", node.Host.Network.Ready, part, told)
			}
		}
	}
}
