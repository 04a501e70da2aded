package network

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"net"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/dhcpoption"
)

type dhcpOptionBody struct {
	Name      string `json:"opt_name"`
	Value     string `json:"opt_value"`
	IPVersion int    `json:"ip_version"`
}

func dhcpOptionBodies(p *cluster.Port) []dhcpOptionBody {
	all := []dhcpOptionBody{}
	for _, o := range p.DHCPOptions {
		all = append(all, dhcpOptionBody(o))
	}
	return all
}

// applyDHCPOptions merges the options of a request into those of a port, as Neutron does: an option
// replaces the one with its name and IP version, and a null value deletes that.
func applyDHCPOptions(v *cluster.View, a attributes, p *cluster.Port) error {
	var asked []attributes
	if err := read(a, "extra_dhcp_opts", &asked); err != nil || len(asked) == 0 {
		return err
	}
	stored := slices.Clone(p.DHCPOptions)
	for _, entry := range asked {
		o, err := readDHCPOption(entry)
		if err != nil {
			return err
		}
		i := slices.IndexFunc(p.DHCPOptions, func(x cluster.DHCPOption) bool { return x.Name == o.Name && x.IPVersion == o.IPVersion })
		switch remove := entry.null("opt_value"); {
		case i >= 0 && remove:
			p.DHCPOptions = slices.Delete(p.DHCPOptions, i, i+1)
		case i >= 0:
			p.DHCPOptions[i] = o
		case !remove:
			p.DHCPOptions = append(p.DHCPOptions, o)
		}
	}
	for _, o := range p.DHCPOptions {
		if err := checkDHCPOption(v, p, o); err != nil && !slices.Contains(stored, o) {
			return cluster.InvalidInput("extra_dhcp_opts", "%v.", err)
		}
	}
	return nil
}

// checkDHCPOption refuses an option of a port that its guest would not get, or could not use.
func checkDHCPOption(v *cluster.View, p *cluster.Port, o cluster.DHCPOption) error {
	ipv6 := o.IPVersion == 6
	code, data, err := dhcpoption.Check(o.Name, o.Value, ipv6)
	if err != nil {
		return err
	}
	tag, _ := dhcpoption.CutTag(o.Name)
	for _, other := range p.DHCPOptions {
		otherCode, _, _ := dhcpoption.Encode(other.Name, "", ipv6)
		if otherTag, _ := dhcpoption.CutTag(other.Name); other != o && other.IPVersion == o.IPVersion && otherCode == code && otherTag == tag {
			return fmt.Errorf("%q and %q are the same DHCP option", other.Name, o.Name)
		}
	}
	n, ok := v.Network(p.Network)
	switch {
	case !ok || ipv6 || len(data) == 0:
	case code == dhcpoption.MTU:
		if mtu := int(binary.BigEndian.Uint16(data)); mtu < minMTU || mtu > cmp.Or(n.MTU, maxMTU) {
			return fmt.Errorf("the MTU %d is not between %d and that of the network, %d", mtu, minMTU, n.MTU)
		}
	case code == dhcpoption.NextServer && len(data) != net.IPv4len:
		for s := range v.SubnetsOf(n.ID) { // Tempest sends it on a network that has only IPv6.
			if ipVersion(s.CIDR) == 4 {
				return fmt.Errorf("%q needs an IPv4 address", o.Name)
			}
		}
	}
	return nil
}

func readDHCPOption(entry attributes) (cluster.DHCPOption, error) {
	var o cluster.DHCPOption
	err := cmp.Or(entry.text("opt_name", &o.Name, maxName), entry.text("opt_value", &o.Value, maxName),
		readNumber(entry, "ip_version", &o.IPVersion))
	if err != nil {
		return o, err
	}
	members := 2
	if entry.has("ip_version") {
		members++
	}
	if o.IPVersion = cmp.Or(o.IPVersion, 4); !entry.has("opt_name") || !entry.has("opt_value") || len(entry) != members ||
		o.IPVersion != 4 && o.IPVersion != 6 {
		return o, cluster.InvalidInput("extra_dhcp_opts", "an option has opt_name, opt_value, and optionally ip_version 4 or 6.")
	}
	return o, nil
}
