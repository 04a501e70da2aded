package reconcile

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt/configdrive"
)

// describeNetworkData returns the MTU, and the type, routes and DNS servers of each address, that a
// port with an address in each of the subnets is told. The same subnet may be given twice.
func describeNetworkData(t *testing.T, kind cluster.NetworkType, subnets []cluster.Subnet, options []cluster.DHCPOption) string {
	c := newCloud(t)
	network := cluster.Network{ID: "net", Project: "p1", Type: kind, MTU: 1400}
	if kind == cluster.NetworkFlat {
		network.Physical = "lan"
	}
	c.must(&cluster.PutNetwork{Network: network})
	port := cluster.Port{ID: "port", Project: "p1", Network: "net", MAC: "fa:00:00:00:00:01", DHCPOptions: options}
	for i, s := range subnets {
		s.ID, s.Project, s.Network = cluster.SubnetID(fmt.Sprint("sub", i)), "p1", "net"
		if s.Pools = cluster.DefaultPools(netip.MustParsePrefix(s.CIDR), s.Gateway); i > 0 && s.CIDR == subnets[0].CIDR {
			s.ID = "sub0"
		} else {
			c.must(&cluster.PutSubnet{Subnet: s})
		}
		port.FixedIPs = append(port.FixedIPs, cluster.FixedIP{Subnet: s.ID})
	}
	c.must(&cluster.PutPort{Port: port})
	view, _ := c.Latest()
	node, _ := view.Node(here)
	_, card, err := networkCard("port", view, node)
	if err != nil {
		t.Fatal(err)
	}
	files, err := configdrive.Files(configdrive.Meta{NICs: []configdrive.NIC{card}})
	var told struct {
		Links    []struct{ MTU int }
		Networks []struct {
			Type     string
			Routes   []struct{ Network, Gateway string }
			Services []struct{ Address string }
		}
	}
	if err != nil || json.Unmarshal(files["openstack/latest/network_data.json"], &told) != nil {
		t.Fatal(err)
	}
	return strings.NewReplacer("[]", "-", "[", "", "]", "", "{", "", "}", "").Replace(fmt.Sprint(told.Links[0].MTU, " ", told.Networks))
}

func TestNetworkData_AgreesWithTheSubnetAndDHCP(t *testing.T) {
	type subnets = []cluster.Subnet
	const private, flat = cluster.NetworkVXLAN, cluster.NetworkFlat
	six := func(address, ra cluster.IPv6Mode) cluster.Subnet {
		return cluster.Subnet{CIDR: "fd00::/64", Gateway: "fd00::1", DHCP: true, AddressMode: address, RAMode: ra}
	}
	four := cluster.Subnet{CIDR: "10.0.0.0/24", Gateway: "10.0.0.1", DHCP: true, DNS: []string{"10.0.0.53"}}
	static := func(gateway string, dns []string, routes ...cluster.Route) subnets {
		return subnets{{CIDR: "10.0.0.0/24", Gateway: gateway, DNS: dns, Routes: routes}}
	}
	option := func(name, value string) []cluster.DHCPOption {
		return []cluster.DHCPOption{{Name: name, Value: value, IPVersion: 4}}
	}
	stateful := six(cluster.DHCPv6Stateful, "")
	for name, c := range map[string]struct {
		kind    cluster.NetworkType
		subnets subnets
		options []cluster.DHCPOption
		want    string
	}{
		"an outside router":           {private, subnets{six(cluster.SLAAC, "")}, nil, "1400 ipv6_slaac - -"},
		"the same on a flat network":  {flat, subnets{six(cluster.SLAAC, "")}, nil, "1400 ipv6_slaac - -"},
		"stateless":                   {private, subnets{six(cluster.DHCPv6Stateless, "")}, nil, "1400 ipv6_dhcpv6-stateless - -"},
		"two stateful addresses":      {private, subnets{stateful, stateful}, nil, "1400 ipv6_dhcpv6-stateful - -"},
		"our router":                  {private, subnets{six(cluster.SLAAC, cluster.SLAAC)}, nil, "1400 ipv6_slaac :: fd00::1 -"},
		"stateful, but no DHCPv6":     {private, subnets{six("", cluster.DHCPv6Stateful)}, nil, "1400 ipv6 :: fd00::1 -"},
		"stateless, but no DHCPv6":    {private, subnets{six("", cluster.DHCPv6Stateless)}, nil, "1400 ipv6_slaac :: fd00::1 -"},
		"SLAAC beside a static one":   {private, subnets{six(cluster.SLAAC, cluster.SLAAC), {CIDR: "fd01::/64"}}, nil, "1400 ipv6 :: fd00::1 - ipv6 - -"},
		"an MTU by name":              {private, subnets{four}, option("mtu", "1300"), "1300 ipv4_dhcp - -"},
		"an MTU by number":            {private, subnets{four}, option("tag:!ipxe,26", "1300"), "1300 ipv4_dhcp - -"},
		"an MTU only for iPXE":        {private, subnets{four}, option("tag:ipxe,mtu", "1300"), "1400 ipv4_dhcp - -"},
		"another router":              {private, subnets{four, four}, option("router", "10.0.0.9"), "1400 ipv4_dhcp - - ipv4 - 10.0.0.53"},
		"another DNS server":          {private, subnets{four, four}, option("6", "10.0.0.9"), "1400 ipv4_dhcp - - ipv4 0.0.0.0 10.0.0.1 -"},
		"no DNS server":               {private, static("", []string{"0.0.0.0"}), nil, "1400 ipv4 - -"},
		"a gateway outside the range": {private, static("192.0.2.1", nil), nil, "1400 ipv4 192.0.2.1 0.0.0.0 0.0.0.0 192.0.2.1 -"},
		"a default host route": {
			private, static("10.0.0.1", nil, cluster.Route{Destination: "0.0.0.0/0", NextHop: "10.0.0.9"}), nil, "1400 ipv4 0.0.0.0 10.0.0.9 -",
		},
	} {
		if got := describeNetworkData(t, c.kind, c.subnets, c.options); got != c.want {
			t.Errorf("%s: the guest is told %q, want %q", name, got, c.want)
		}
	}
}
