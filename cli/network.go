package cli

import (
	"encoding/json"
	"errors"

	"github.com/gophercloud/gophercloud/v2/openstack/networking/v2/extensions/external"
	"github.com/gophercloud/gophercloud/v2/openstack/networking/v2/extensions/mtu"
	"github.com/gophercloud/gophercloud/v2/openstack/networking/v2/extensions/provider"
	"github.com/gophercloud/gophercloud/v2/openstack/networking/v2/networks"
	"github.com/spf13/cobra"
)

var networkResource = resource[cloudNetwork]{
	kind: "network", service: (*cloud).Network, key: "network", columns: networkColumns,
	named:      func(n cloudNetwork) named { return named{n.ID, n.Name} },
	project:    func(n cloudNetwork) string { return n.ProjectID },
	shared:     func(n cloudNetwork) bool { return n.Shared || n.External },
	nameFilter: exactName,
	unpiped: []column[cloudNetwork]{
		{"Port security", "port_security", func(n cloudNetwork) any { return n.own.PortSecurity }},
		{"Description", "description", func(n cloudNetwork) any { return n.Description }},
	},
}

// exactName is the nameFilter of Cinder and Neutron. Neutron leaves the copies in drills out of such a search.
func exactName(name string) string { return name }

func newNetworkCommand() *cobra.Command {
	f := &cloudFlags{}
	cmd := &cobra.Command{
		Use:   "network",
		Short: "Manage networks",
	}
	f.add(cmd)
	r := networkResource
	cmd.AddCommand(newNetworkCreateCommand(f), newNetworkSetCommand(f), newNetworkTraceCommand(f), r.listCommand(f), r.showCommand(f),
		r.deleteCommand(f, "their subnets are deleted too"))
	return cmd
}

// cloudNetwork is a network with what administrators see of it.
type cloudNetwork struct {
	networks.Network
	provider.NetworkProviderExt
	mtu.NetworkMTUExt
	external.NetworkExternalExt
	own struct {
		Unmanaged    bool `json:"kilonova:unmanaged"`
		PortSecurity bool `json:"port_security_enabled"`
	}
}

// UnmarshalJSON decodes each part, because some have a decoder of their own.
func (n *cloudNetwork) UnmarshalJSON(b []byte) error {
	return errors.Join(json.Unmarshal(b, &n.Network), json.Unmarshal(b, &n.NetworkProviderExt),
		json.Unmarshal(b, &n.NetworkMTUExt), json.Unmarshal(b, &n.NetworkExternalExt), json.Unmarshal(b, &n.own))
}

var networkColumns = []column[cloudNetwork]{
	{"ID", "id", func(n cloudNetwork) any { return n.ID }},
	{"Name", "name", func(n cloudNetwork) any { return n.Name }},
	{"Status", "status", func(n cloudNetwork) any { return n.Status }},
	{"Shared", "shared", func(n cloudNetwork) any { return n.Shared }},
	{"External", "external", func(n cloudNetwork) any { return n.External }},
	{"Type", "type", func(n cloudNetwork) any { return n.NetworkType }},
	{"", "segment", func(n cloudNetwork) any { return n.SegmentationID }},
	{"Physical network", "physical_network", func(n cloudNetwork) any { return n.PhysicalNetwork }},
	{"", "physical", func(n cloudNetwork) any { return n.PhysicalNetwork }},
	{"MTU", "mtu", func(n cloudNetwork) any { return n.MTU }},
	{"Subnets", "subnets", func(n cloudNetwork) any { return n.Subnets }},
	{"Unmanaged", "unmanaged", func(n cloudNetwork) any { return n.own.Unmanaged }},
}

// networkRequest is what the flags of `network create` say.
type networkRequest struct {
	physical                             string
	private, shared, external, isDefault bool
	unmanaged, noPortSecurity            bool
	vlan                                 *int
	mtu                                  int
}

// addTo adds the attributes that the flags ask for.
func (r networkRequest) addTo(n attributes) {
	switch {
	case r.private:
		n["provider:network_type"] = "vxlan"
	case r.vlan != nil:
		n["provider:network_type"], n["provider:segmentation_id"] = "vlan", *r.vlan
	case r.physical != "" || r.external || r.unmanaged:
		n["provider:network_type"] = "flat"
	}
	if r.physical != "" {
		n["provider:physical_network"] = r.physical
	}
	if r.unmanaged {
		n["kilonova:unmanaged"] = true
	}
	if r.noPortSecurity {
		n["port_security_enabled"] = false
	}
	if r.shared {
		n["shared"] = true
	}
	if r.isDefault {
		n["is_default"] = true
	}
	if r.external {
		n["router:external"] = true
	}
	if r.mtu != 0 {
		n["mtu"] = r.mtu
	}
}

func newNetworkCreateCommand(f *cloudFlags) *cobra.Command {
	var q networkRequest
	var vlan int
	cmd := f.command("create NAME", "Create a network", cobra.ExactArgs(1), func(cmd *cobra.Command, c *cloud, args []string) error {
		if cmd.Flags().Changed("vlan") {
			q.vlan = &vlan
		}
		if q.private && (q.vlan != nil || q.physical != "") {
			return usagef("--private cannot be used with --vlan or --physical")
		}
		a := givenTexts(cmd, "description")
		a["name"] = args[0]
		q.addTo(a)
		return networkResource.create(cmd.Context(), c, a)
	})
	cmd.Long = `Creates a network. Add a subnet so that servers get IP addresses on it, or give --unmanaged if
they use your own DHCP server or static addresses.

A private network is a tunnel between the nodes, and reaches other networks through a router. A flat
or VLAN network uses the Linux bridge that each node's --bridge setting maps to the physical network.
Without --private, --physical, --vlan, --external or --unmanaged, the cluster's network defaults decide.`
	cmd.Example = `  kilonova network create lan --physical lan --shared
  kilonova subnet create lan --network lan --range 192.0.2.0/24 --gateway 192.0.2.1
  kilonova network create public --physical lan --vlan 100 --external
  kilonova network create office --vlan 20 --unmanaged`
	fl := cmd.Flags()
	fl.StringVar(&q.physical, "physical", "", "physical network, as named in the nodes' --bridge setting (default: the only one)")
	fl.BoolVar(&q.private, "private", false, "create a private network whatever the cluster's defaults are (administrators only)")
	fl.IntVar(&vlan, "vlan", 0, "VLAN ID on the physical network (administrators only)")
	fl.BoolVar(&q.unmanaged, "unmanaged", false, "leave addresses to your own DHCP server or to the guests (administrators only)")
	fl.BoolVar(&q.noPortSecurity, "no-port-security", false, "make new ports unfiltered, whoever creates them")
	fl.String("description", "", "description of the network")
	fl.BoolVar(&q.shared, "shared", false, "share the network with all projects (administrators only)")
	fl.BoolVar(&q.external, "external", false, "let routers and floating IPs use the network (administrators only)")
	fl.BoolVar(&q.isDefault, "default", false, "with --external, connect automatically created networks to this one")
	fl.IntVar(&q.mtu, "mtu", 0, "MTU in bytes (default: what fits into the tunnel, or for a provider network what its bridges carry, up to 1500)")
	return cmd
}

func newNetworkSetCommand(f *cloudFlags) *cobra.Command {
	var mtu int
	cmd := networkResource.setCommand(f, func(cmd *cobra.Command, _ *cloud, _ cloudNetwork) (attributes, error) {
		a := attributes{}
		if cmd.Flags().Changed("mtu") {
			a["mtu"] = mtu
		}
		for flag, key := range map[string]string{
			"shared": "shared", "external": "router:external", "default": "is_default", "port-security": "port_security_enabled",
		} {
			setSwitch(cmd, a, key, flag, "no-"+flag)
		}
		return a, nil
	})
	cmd.Flags().IntVar(&mtu, "mtu", 0, "MTU in bytes")
	addSwitch(cmd, "shared", "share the network with all projects (administrators only)", "no-shared", "stop sharing it")
	addSwitch(cmd, "external", "let routers and floating IPs use the network (administrators only)", "no-external", "make it an internal network")
	addSwitch(cmd, "default", "connect automatically created networks to this external one", "no-default", "stop connecting them to it")
	addSwitch(cmd, "port-security", "filter new ports", "no-port-security", "make new ports unfiltered, whoever creates them")
	return cmd
}
