package network

import (
	"cmp"
	"errors"
	"slices"
	"strings"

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
func applyDHCPOptions(a attributes, p *cluster.Port) error {
	var asked []attributes
	if err := read(a, "extra_dhcp_opts", &asked); err != nil || len(asked) == 0 {
		return err
	}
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
		return o, cluster.Errorf(cluster.Invalid,
			"Invalid input for extra_dhcp_opts. Reason: an option has opt_name, opt_value, and optionally ip_version 4 or 6.")
	}
	// As in Neutron, an option with an unknown name is stored, and the DHCP server leaves it out.
	_, _, err = dhcpoption.Encode(o.Name, o.Value, o.IPVersion == 6)
	if err != nil && (!errors.Is(err, dhcpoption.ErrUnknown) || strings.TrimSpace(o.Name) == "") {
		return o, cluster.Errorf(cluster.Invalid, "Invalid input for extra_dhcp_opts. Reason: %v.", err)
	}
	return o, nil
}
