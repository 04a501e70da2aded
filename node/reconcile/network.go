package reconcile

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/hostnet/spec"
	"github.com/kilonova/kilonova/internal/dhcpoption"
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
	if !ok || !subnet.DHCP || port.Binding.Direct && subnet.RAMode != "" { // The host's advertisements do not reach it.
		return ""
	}
	served := !port.Binding.Direct && (network.Type != cluster.NetworkFlat || hasDHCPEverywhere(network, view))
	switch {
	case !strings.Contains(subnet.CIDR, ":"):
		if served && !hasMethod(before, "dhcp") { // a client takes one lease for each NIC
			return "dhcp"
		}
	case served && subnet.AddressMode != "": // As in Nova, it does not matter who advertises the subnet.
		return string(subnet.AddressMode)
	case subnet.Autoconfigured(): // DHCPv6 would not answer.
		return string(cluster.SLAAC)
	}
	return ""
}

func hasMethod(addresses []configdrive.Address, method string) bool {
	return slices.ContainsFunc(addresses, func(a configdrive.Address) bool { return a.Method == method })
}

// cardAddresses returns what a guest is told about the addresses of a port.
func cardAddresses(port *cluster.Port, network *cluster.Network, view *cluster.View) (all []configdrive.Address) {
	// cloud-init turns router advertisements off for a NIC that has a static IPv6 address.
	static6 := slices.ContainsFunc(port.FixedIPs, func(ip cluster.FixedIP) bool {
		return strings.Contains(ip.Address, ":") && addressMethod(port, ip, network, view, nil) == ""
	})
	for _, ip := range port.FixedIPs {
		a, ok := address(ip, view)
		if !ok {
			continue
		}
		if !static6 || !strings.Contains(ip.Address, ":") {
			a.Method = addressMethod(port, ip, network, view, all)
		}
		if a.Method == string(cluster.DHCPv6Stateful) && hasMethod(all, a.Method) {
			continue // One lease has all of them.
		}
		if subnet, _ := view.Subnet(ip.Subnet); a.Method != "" && subnet.RAMode == "" {
			a.Gateway = "" // It may be a guess, and would override the router that advertises itself.
		}
		if !port.Binding.Direct && !hasMethod(all, "dhcp") {
			addServices(&a, ip, view)
		}
		all = append(all, a)
	}
	return all
}

// yieldToDHCP removes from a NIC's description what contradicts the extra options in its leases.
func yieldToDHCP(card *configdrive.NIC, port *cluster.Port) {
	const router, dns4, dns6, routes = 3, 6, 23, 121
	extra := func(version int) map[uint16][]byte {
		return dhcpoption.For(func(yield func(name, value string) bool) {
			for _, o := range port.DHCPOptions {
				if o.IPVersion == version && !yield(o.Name, o.Value) {
					return
				}
			}
		}, version == 6)
	}
	var extra4 map[uint16][]byte
	if hasMethod(card.Addresses, "dhcp") {
		extra4 = extra(4)
	}
	if mtu := extra4[dhcpoption.MTU]; len(mtu) == 2 {
		card.MTU = min(card.MTU, int(binary.BigEndian.Uint16(mtu)))
	}
	has := func(options map[uint16][]byte, code uint16) bool { _, ok := options[code]; return ok }
	for i := range card.Addresses {
		a := &card.Addresses[i]
		ipv4 := !strings.Contains(a.Prefix, ":")
		if ipv4 && has(extra4, dns4) || strings.HasPrefix(a.Method, "dhcpv6") && has(extra(6), dns6) {
			a.DNS = nil
		}
		if ipv4 && (has(extra4, router) || has(extra4, routes)) {
			a.Gateway, a.Routes = "", nil
		}
	}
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
