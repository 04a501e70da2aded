package clusterfile

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/cluster"
)

const (
	networksPath = "/network/v2.0/networks"
	subnetsPath  = "/network/v2.0/subnets"

	noGateway  = "none"
	usualMTU   = 1500
	ownerOfAll = "admin" // the project of a network whose name has none
)

type network struct {
	Physical     string            `json:"physical" rule:"fixed" doc:"The physical network, as in the nodes' setting bridge."`
	VLAN         int64             `json:"vlan" rule:"fixed"`
	Description  string            `json:"description"`
	Shared       bool              `json:"shared" export:"always"`
	External     bool              `json:"external" export:"always"`
	Default      bool              `json:"default" doc:"Automatically created networks are connected to this external one."`
	Unmanaged    bool              `json:"unmanaged" rule:"fixed" doc:"It has no subnets, and guests get their addresses elsewhere."`
	PortSecurity bool              `json:"port_security" export:"always"`
	Disabled     bool              `json:"disabled"`
	MTU          int64             `json:"mtu" rule:"stays"`
	DNSDomain    string            `json:"dns_domain"`
	Subnets      map[string]subnet `json:"subnets" keys_as:"cidr" doc:"Subnets by their range, such as 192.0.2.0/24."`
}

type subnet struct {
	Name     string            `json:"name"`
	Gateway  string            `json:"gateway" as:"gateway" doc:"An address, or none. By default, the first address of the range."`
	Pools    []string          `json:"pools" as:"range" doc:"FIRST-LAST"`
	DNS      []string          `json:"dns" as:"address"`
	Routes   map[string]string `json:"routes" keys_as:"cidr" as:"address" doc:"The next hop of each destination."`
	NoDHCP   bool              `json:"no_dhcp"`
	IPv6Mode string            `json:"ipv6_mode" of:"slaac dhcpv6-stateless dhcpv6-stateful"`
	RAMode   string            `json:"ipv6_ra_mode" of:"slaac dhcpv6-stateless dhcpv6-stateful"`
}

// providerNetworks returns the networks on a bridge that administrators look after, by their names in the file.
func providerNetworks(v *cluster.View) map[string][]*cluster.Network {
	all := map[string][]*cluster.Network{}
	for n := range v.Networks() {
		if n.Physical == "" {
			continue
		}
		name := projectName(v, n.Project) + "/" + n.Name
		own := projectName(v, n.Project) == ownerOfAll
		if own && !strings.Contains(n.Name, "/") {
			name = n.Name
		}
		if own || n.Shared || n.External || n.Unmanaged || n.Type == cluster.NetworkVLAN {
			all[name] = append(all[name], n)
		}
	}
	return all
}

func networkKind() *kind {
	return withType(&kind{
		key: "provider_networks", noun: "network", doc: "Flat and VLAN networks, as NAME in the project admin, or as PROJECT/NAME.",
		prunesEarly: true,
		remove: func(c *client, id string) {
			for range c.view().PortsOf(cluster.NetworkID(id)) { // The handler would delete those that no server has.
				c.refuse("It still has ports.")
			}
			deleteAt(networksPath)(c, id)
		},
		names: func(v *cluster.View) map[string]bool {
			names := map[string]bool{}
			for name, all := range providerNetworks(v) {
				names[name] = len(all) == 1 && all[0].Name != ""
			}
			return names
		},
		omitted: func(v *cluster.View) (notes []string) {
			for name, all := range providerNetworks(v) {
				if len(all) > 1 || all[0].Name == "" {
					notes = append(notes, fmt.Sprintf("%d networks named %q are left out. Give each a name of its own.", len(all), name))
				}
			}
			return sorted(notes)
		},
	}, access[network]{
		get: getNetwork, put: putNetwork, defaults: func(*cluster.View) network { return network{PortSecurity: true, MTU: usualMTU} },
	})
}

// findNetworks returns the project and the name that a name in the file stands for, and the networks that have them.
func findNetworks(v *cluster.View, text string) (project cluster.ProjectID, name string, found []*cluster.Network) {
	if !strings.Contains(text, "/") {
		text = ownerOfAll + "/" + text
	}
	project, name = inProject(v, text)
	for n := range v.Networks() {
		if n.Project == project && n.Name == name && n.Physical != "" {
			found = append(found, n)
		}
	}
	return project, name, found
}

func getNetwork(v *cluster.View, text string) (network, string) {
	_, _, found := findNetworks(v, text)
	if len(found) != 1 {
		return network{}, ""
	}
	n := found[0]
	out := network{
		n.Physical, int64(n.Segment), n.Description, n.Shared, n.External && !n.ExternalByPolicy, n.Default, n.Unmanaged, n.PortSecurity, n.Down,
		int64(n.MTU), n.DNSDomain, map[string]subnet{},
	}
	for s := range v.SubnetsOf(n.ID) {
		sub := subnet{
			Name: s.Name, Gateway: cmp.Or(s.Gateway, noGateway), DNS: s.DNS, Routes: map[string]string{}, NoDHCP: !s.DHCP,
			IPv6Mode: string(s.AddressMode), RAMode: string(s.RAMode),
		}
		for _, p := range s.Pools {
			sub.Pools = append(sub.Pools, p.Start+"-"+p.End)
		}
		for _, r := range s.Routes {
			sub.Routes[r.Destination] = r.NextHop
		}
		out.Subnets[s.CIDR] = sub
	}
	return out, string(n.ID)
}

func putNetwork(c *client, text, id string, have, want network) {
	project, name, found := findNetworks(c.view(), text)
	switch {
	case project == "" && strings.Contains(text, "/"):
		c.refuseProject(text)
	case project == "":
		c.refuse("There is no project %s, so name the network as PROJECT/NAME.", ownerOfAll)
	case len(found) > 1:
		c.refuse("%d networks have this name.", len(found))
	case want.Physical == "":
		c.refuse("A provider network needs physical.")
	}
	fields := changed(have, want).pick("description shared external=router:external default=is_default mtu dns_domain " +
		"port_security=port_security_enabled unmanaged=kilonova:unmanaged")
	if want.Disabled != have.Disabled {
		fields["admin_state_up"] = !want.Disabled
	}
	initial := object{"name": name, "project_id": project, "provider:physical_network": want.Physical, "provider:network_type": "flat"}
	if want.VLAN != 0 {
		initial["provider:network_type"], initial["provider:segmentation_id"] = "vlan", want.VLAN
	}
	if id = c.save("PUT", networksPath, "network", id, fields, initial); id == "" {
		c.nameOccupant(want)
	}
	ids := map[string]string{}
	for s := range c.view().SubnetsOf(cluster.NetworkID(id)) {
		_, known := have.Subnets[s.CIDR]
		if _, stays := want.Subnets[s.CIDR]; known && !stays {
			for p := range c.view().PortsOf(s.Network) { // The handler would take SLAAC addresses from them.
				if slices.ContainsFunc(p.FixedIPs, func(ip cluster.FixedIP) bool { return ip.Subnet == s.ID }) {
					c.refuse("The file omits the subnet %s, in which ports still have addresses.", s.CIDR)
				}
			}
			c.do("DELETE", subnetsPath+"/"+string(s.ID), nil)
		}
		ids[s.CIDR] = string(s.ID)
	}
	for _, cidr := range slices.Sorted(maps.Keys(want.Subnets)) {
		version := map[bool]int{true: 4, false: 6}[netip.MustParsePrefix(cidr).Addr().Is4()] // The reader has checked it.
		c.save("PUT", subnetsPath, "subnet", ids[cidr], subnetFields(have.Subnets[cidr], want.Subnets[cidr]),
			object{"network_id": id, "project_id": project, "cidr": cidr, "ip_version": version})
	}
}

// nameOccupant adds to the refusal of a new network which other one has its VLAN, if any.
func (c *client) nameOccupant(want network) {
	for other := range c.view().Networks() {
		if c.err != nil && want.Physical != "" && other.Physical == want.Physical && int64(other.Segment) == want.VLAN {
			c.err = cluster.Errorf(cluster.Conflict, "%s. The network %.64q is there. --prune replaces it if the file omits it and it has no ports.",
				strings.TrimSuffix(c.err.Error(), "."), other.Name)
			return
		}
	}
}

// subnetFields leaves the gateway and the pools as they are if want has none.
func subnetFields(have, want subnet) object {
	changes := changed(have, want)
	fields := changes.pick("name dns=dns_nameservers")
	if want.NoDHCP != have.NoDHCP {
		fields["enable_dhcp"] = !want.NoDHCP
	}
	for key, modes := range map[string][2]string{"ipv6_address_mode": {have.IPv6Mode, want.IPv6Mode}, "ipv6_ra_mode": {have.RAMode, want.RAMode}} {
		if modes[1] != "" && modes[1] != modes[0] {
			fields[key] = modes[1]
		}
	}
	if want.Gateway != "" && want.Gateway != have.Gateway {
		fields["gateway_ip"] = orNull(strings.TrimPrefix(want.Gateway, noGateway))
	}
	if changes["pools"] != nil && len(want.Pools) > 0 {
		var pools []object
		for _, p := range want.Pools {
			first, last, _ := strings.Cut(p, "-")
			pools = append(pools, object{"start": first, "end": last})
		}
		fields["allocation_pools"] = pools
	}
	if changes["routes"] != nil {
		routes := []object{}
		for _, to := range slices.Sorted(maps.Keys(want.Routes)) {
			routes = append(routes, object{"destination": to, "nexthop": want.Routes[to]})
		}
		fields["host_routes"] = routes
	}
	return fields
}
