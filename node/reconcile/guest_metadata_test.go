package reconcile

import (
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt/configdrive"
)

// A guest with a static address is told of the host's services.
func TestNetworkData_NamesTheServices(t *testing.T) {
	c := newFlatCloud(t)
	view, _ := c.Latest()
	node, _ := view.Node(here)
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
		if !strings.Contains(told, part) {
			t.Errorf("%s is not in %s", part, told)
		}
	}
}

// Every node serves DHCP on the flat network. Windows and FreeBSD cannot use routes through 0.0.0.0,
// so the guest is told to use DHCP, and its second address comes without such routes.
func TestNetworkData_AnnouncesDHCPOnAFlatNetwork(t *testing.T) {
	c := newFlatCloud(t)
	view, _ := c.Latest()
	for n := range view.Nodes() {
		n = n.Clone()
		n.Host.Network.Ready = true
		c.must(&cluster.UpdateNode{Node: *n})
	}
	view, _ = c.Latest()
	meta, err := Metadata(c.instance(one), view, here)
	if err != nil {
		t.Fatal(err)
	}
	files, err := configdrive.Files(meta)
	if err != nil {
		t.Fatal(err)
	}
	told := string(files["openstack/latest/network_data.json"])
	if strings.Count(told, `"ipv4_dhcp"`) != 1 || !strings.Contains(told, "10.0.0.3") || strings.Contains(told, "169.254") {
		t.Errorf("the guest is told %s", told)
	}
}

// newFlatCloud has an instance with two addresses in a flat subnet that has DHCP and no DNS servers.
func newFlatCloud(t *testing.T) *cloud {
	c := newCloud(t)
	c.must(&cluster.PutNetwork{Network: cluster.Network{ID: "net", Project: "p1", Name: "lan", Physical: "lan"}})
	c.must(&cluster.PutSubnet{Subnet: cluster.Subnet{ID: "sub", Project: "p1", Network: "net", CIDR: "10.0.0.0/24", DHCP: true,
		Pools: []cluster.AddressPool{{Start: "10.0.0.2", End: "10.0.0.9"}}}})
	c.must(&cluster.CreateInstances{Request: "req-1", Project: "p1", User: "u1",
		Spec: cluster.Spec{Flavor: cluster.Flavor{ID: "1", Name: "tiny", VCPUs: 1, MemoryMiB: 64, DiskGiB: 1}},
		Items: []cluster.NewInstance{{ID: one, Name: "web", Hostname: "web",
			Ports: []cluster.NewPort{{New: &cluster.Port{ID: "port", Network: "net", MAC: "fa:00:00:00:00:01", FixedIPs: []cluster.FixedIP{{Subnet: "sub"}, {Subnet: "sub"}}}}}}}})
	return c
}
