package vmimport

import (
	"cmp"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/internal/xmltree"
)

// qualify adds to the name of a NIC's network what sets it apart from others of that name.
func (n *NIC) qualify(detail string) {
	n.ShortNetwork = cmp.Or(n.ShortNetwork, n.Network)
	n.Network = strings.TrimSpace(n.Network + detail)
}

// SeparateNetworks adds their IDs to the names of different networks that have one name.
func SeparateNetworks(machines ...*Machine) {
	machines = slices.DeleteFunc(slices.Clone(machines), func(m *Machine) bool { return m == nil })
	firstID, shared := map[string]string{}, map[string]bool{}
	for _, m := range machines {
		for _, n := range m.NICs {
			if id, seen := firstID[n.Network]; !seen {
				firstID[n.Network] = n.NetworkID
			} else if id != n.NetworkID {
				shared[n.Network] = true
			}
		}
	}
	for _, m := range machines {
		for i := range m.NICs {
			if n := &m.NICs[i]; shared[n.Network] && n.NetworkID != "" {
				n.qualify(" (" + n.NetworkID + ")")
			}
		}
	}
}

// NetworkNames returns the names by which a user may refer to the network of a NIC, the exact one
// first. The short name counts only if it stands for no other network of the machine.
func (m *Machine) NetworkNames(n NIC) []string {
	if n.ShortNetwork == "" || slices.ContainsFunc(m.NICs, func(other NIC) bool {
		return other.Network != n.Network && cmp.Or(other.ShortNetwork, other.Network) == n.ShortNetwork
	}) {
		return []string{n.Network}
	}
	return []string{n.Network, n.ShortNetwork}
}

// readLibvirtNetwork names a network such as "ovs/dmz" for a port group, or "ovs.10" for a VLAN.
func (n *NIC) readLibvirtNetwork(nic *xmltree.Element) {
	source := nic.Child("source")
	n.Network, n.NetworkID = cmp.Or(source.Attr("network"), source.Attr("bridge"), source.Attr("dev"), source.Attr("name")), nic.Attr("type")
	if n.Network == "" { // A socket, a tap device or a PCI function has no network with a name.
		parts := []string{nic.Attr("type"), source.Attr("path"), source.Attr("address"), source.Attr("port"), libvirtSlot(source.Child("address"))}
		if nic.Attr("type") == "ethernet" {
			parts = append(parts, cmp.Or(nic.Child("target").Attr("dev"), nic.Child("mac").Attr("address")))
		}
		n.Network = strings.Join(slices.DeleteFunc(parts, func(p string) bool { return p == "" }), " ")
	}
	if source.Attr("network") != "" { // A running domain shows the network's bridge as its type.
		n.NetworkID = "network"
	}
	port := nic.Child("virtualport", "parameters")
	if source.Attr("bridge") == "br-int" { // OVN and Neutron put all networks on it, and know each port by its ID.
		n.NetworkID = cmp.Or(port.Attr("interfaceid"), n.NetworkID)
	}
	if group := cmp.Or(source.Attr("portgroup"), port.Attr("profileid"), port.Attr("typeid")); group != "" {
		n.qualify("/" + group)
	}
	var tags []string
	native := ""
	for _, tag := range nic.Child("vlan").All("tag") {
		if tags = append(tags, tag.Attr("id")); tag.Attr("nativeMode") != "" {
			native = " native " + tag.Attr("id")
		}
	}
	if len(tags) > 1 || nic.Child("vlan").Attr("trunk") == "yes" {
		n.qualify(" trunk " + strings.Join(tags, ";") + native)
	} else if len(tags) == 1 {
		n.qualify("." + tags[0])
	}
}

// readVirtualBoxNetwork adds the network's name, of which VirtualBox's item gives only the kind.
func (n *NIC) readVirtualBoxNetwork(adapter *xmltree.Element) {
	for _, attachment := range adapter.Children() { // Those that it had before are in DisabledModes.
		if name := attachment.Attr("name"); name != "" {
			n.qualify("/" + name)
		}
	}
}
