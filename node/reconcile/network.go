package reconcile

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/hostnet/spec"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/configdrive"
)

// Network builds the host's side of the ports that are attached to a network's switch.
type Network interface {
	// Ready returns when the tap devices, rules and services of the instance's ports exist on this
	// node, as the latest view describes them.
	Ready(ctx context.Context, id cluster.InstanceID) error
}

// UsesSwitch reports whether any port of an instance is attached to a network's switch.
func UsesSwitch(in *cluster.Instance, view *cluster.View) bool {
	return slices.ContainsFunc(in.Ports, func(id cluster.PortID) bool {
		port, ok := view.Port(id)
		return ok && !port.Binding.Direct
	})
}

// connect gives a NIC its tap device.
func connect(nic *virt.NIC, port *cluster.Port, network *cluster.Network, view *cluster.View, node *cluster.Node) error {
	if port.Binding.Direct {
		return nil
	}
	if facts := &node.Host.Network; !facts.Ready && len(facts.Problems) > 0 {
		return cluster.Errorf(cluster.Unavailable, "node %s cannot set up networks", view.HostInText(node.ID))
	}
	if _, ok := node.Bridges[network.Physical]; !ok && network.Type != cluster.NetworkVXLAN {
		return cluster.Errorf(cluster.NoRoom,
			"node %s has no bridge for the physical network %q: start it with --bridge %s=BRIDGE", view.HostInText(node.ID), network.Physical, network.Physical)
	}
	nic.Tap = spec.TapName(string(port.ID))
	return nil
}

// directNIC describes a port that is a virtual function of one of the host's NICs.
func directNIC(port *cluster.Port, in *cluster.Instance, view *cluster.View, node *cluster.Node) (virt.NIC, error) {
	network, _ := view.Network(port.Network)
	if claim := view.HardwareClaim(in, node.ID); claim != nil {
		if i := slices.IndexFunc(claim.Devices, func(d cluster.ClaimedDevice) bool { return d.Port == port.ID }); i >= 0 {
			return virt.NIC{Port: port.ID, MAC: port.MAC, Function: claim.Devices[i].Address, VLAN: int(network.Segment)}, nil
		}
	}
	return virt.NIC{}, cluster.Errorf(cluster.NoRoom, "port %s has no virtual function on node %s", port.ID, view.HostInText(node.ID))
}

// awaitNetwork returns when the hypervisor can open the tap devices of the instance's ports.
func (j *job) awaitNetwork(ctx context.Context) error {
	if j.loop.Network == nil || !UsesSwitch(j.in, j.view) {
		return nil
	}
	if err := j.loop.Network.Ready(ctx, j.id); err != nil {
		return fmt.Errorf("prepare the ports of instance %s: %w", j.id, err)
	}
	return nil
}

// addressMethod returns the configdrive.Address.Method of a port's address, given those before it.
func addressMethod(port *cluster.Port, ip cluster.FixedIP, network *cluster.Network, view *cluster.View, before []configdrive.Address) string {
	subnet, ok := view.Subnet(ip.Subnet)
	if !ok || !subnet.DHCP || port.Binding.Direct {
		return ""
	}
	ipv6 := strings.Contains(subnet.CIDR, ":")
	if network.Type == cluster.NetworkFlat && (ipv6 || !hasDHCPEverywhere(network, view)) {
		return ""
	}
	method := "dhcp"
	if ipv6 {
		method = string(subnet.RAMode) // without router advertisements a guest configures nothing
	}
	leased := method == "dhcp" || method == string(cluster.DHCPv6Stateful)
	if leased && slices.ContainsFunc(before, func(a configdrive.Address) bool { return a.Method == method }) {
		return "" // a client takes one lease for each NIC
	}
	return method
}

// hasDHCPEverywhere reports whether a port of a flat network gets DHCP on every node that its guest
// may move to.
func hasDHCPEverywhere(network *cluster.Network, view *cluster.View) bool {
	for n := range view.Nodes() {
		if n.Reaches(network) && !n.ServesDHCP(network) {
			return false
		}
	}
	return true
}
