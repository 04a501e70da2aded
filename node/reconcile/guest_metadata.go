package reconcile

import (
	"net/netip"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/hostnet/spec"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/configdrive"
)

// Metadata returns what a config drive would tell an instance's guest on node self.
func Metadata(in *cluster.Instance, view *cluster.View, self cluster.NodeID) (configdrive.Meta, error) {
	node, ok := view.Node(self)
	if !ok {
		return configdrive.Meta{}, cluster.Errorf(cluster.NotFound, "node %s is not a member of the cluster", self)
	}
	_, nics, err := networkCards(in, view, node)
	if err != nil {
		return configdrive.Meta{}, err
	}
	return describe(in, view, node, nics)
}

func describe(in *cluster.Instance, view *cluster.View, node *cluster.Node, nics []configdrive.NIC) (m configdrive.Meta, err error) {
	var layout *virt.Layout
	if in.Spec.Boot.Layout != nil {
		layout = &virt.Layout{Disks: view.DisksOf(in)}
	}
	m = metadata(in, view.ZoneOf(node), nics)
	m.Disks, m.BlockDevices = describeDisks(layout, in, view)
	m.RandomSeed, err = randomSeed(in, view.Authority())
	return m, err
}

// addServices adds to a static IPv4 address of a port on a network's switch what DHCP would tell the
// guest about the host's services. It is the last resort, because only Linux understands such routes.
func addServices(a *configdrive.Address, ip cluster.FixedIP, view *cluster.View) {
	subnet, ok := view.Subnet(ip.Subnet)
	address, err := netip.ParseAddr(ip.Address)
	if !ok || err != nil || !address.Is4() || !subnet.DHCP || a.Method != "" {
		return
	}
	a.OnLink = []string{spec.MetadataAddress.String()}
	if len(a.DNS) == 0 {
		a.DNS, a.OnLink = []string{spec.DNSAddress.String()}, append(a.OnLink, spec.DNSAddress.String())
	}
}
