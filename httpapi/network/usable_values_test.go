package network_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

func (a *api) refusedWith(cause, method, path, body string) {
	a.t.Helper()
	if got := fmt.Sprint(a.want(400, method, "/v2.0/"+path, "demo", body)); !strings.Contains(got, cause) {
		a.t.Errorf("%s %s: %q is not in %s", method, body, cause, got)
	}
}

func hostRoutes(pairs ...string) string {
	var routes []string
	for i := 0; i < len(pairs); i += 2 {
		routes = append(routes, fmt.Sprintf(`{"destination":%q,"nexthop":%q}`, pairs[i], pairs[i+1]))
	}
	return `"host_routes":[` + strings.Join(routes, ",") + `]`
}

func TestSubnet_RefusesWhatNoGuestCanUse(t *testing.T) {
	a := newAPI(t)
	empty, id := a.network("demo", ""), a.subnet("demo", a.network("demo", ""), `"cidr":"10.1.0.0/24"`)
	var many []string
	for i := range 21 {
		many = append(many, fmt.Sprintf("10.5.%d.0/24", i), "10.1.0.9")
	}
	for attribute, cause := range map[string]string{
		`"gateway_ip":"10.1.0.0"`: "Gateway is not valid", `"gateway_ip":"10.1.0.255"`: "Gateway is not valid",
		`"gateway_ip":"0.0.0.0"`: "Gateway is not valid", `"gateway_ip":"127.0.0.1"`: "Gateway is not valid",
		`"gateway_ip":"224.0.0.1"`: "Gateway is not valid", `"gateway_ip":"255.255.255.255"`: "Gateway is not valid",

		`"dns_nameservers":["2001:db8::53"]`:        "does not match the ip_version '4'",
		`"dns_nameservers":["10.1.0.2","10.1.0.2"]`: "Duplicate",
		`"dns_nameservers":["0.0.0.0","10.1.0.2"]`:  "the only one",
		`"dns_nameservers":["10.1.0.255"]`:          "not the address of a host",

		hostRoutes("10.5.0.1/16", "10.1.0.9"):                            "use 10.5.0.0/16",
		hostRoutes("fd00::/64", "10.1.0.9"):                              "ip_version",
		hostRoutes("10.5.0.0/16", "fd00::1"):                             "ip_version",
		hostRoutes("10.5.0.0/16", "10.1.0.255"):                          "not the address of a host",
		hostRoutes("10.5.0.0/16", "10.1.0.9", "10.5.0.0/16", "10.1.0.9"): "Duplicate",
		hostRoutes(many...):                                              "HostRoutesExhausted",
	} {
		a.refusedWith(cause, "POST", "subnets", fmt.Sprintf(`{"subnet":{"network_id":%q,"cidr":"10.1.0.0/24",%s}}`, empty, attribute))
		a.refusedWith(cause, "PUT", "subnets/"+id, `{"subnet":{`+attribute+`}}`)
	}
	for _, cidr := range []string{"0.0.0.0/0", "127.0.0.0/24", "224.0.0.0/24", "::/64", "ff02::/64"} {
		a.refusedWith("no guest can have", "POST", "subnets", fmt.Sprintf(`{"subnet":{"network_id":%q,"cidr":%q}}`, empty, cidr))
	}
	small := a.network("admin", `"provider:network_type":"flat","provider:physical_network":"lan","mtu":1200`)
	a.refused(409, "NetworkMTUSubnetConflict", "POST", "/v2.0/subnets", "admin", fmt.Sprintf(`{"subnet":{"network_id":%q,"cidr":"fd00::/64"}}`, small))
	pool := a.add("demo", "subnetpools", "subnetpool", `"name":"p","prefixes":["fd00::/48"]`)
	a.refusedWith("ip_version '6'", "POST", "subnets",
		fmt.Sprintf(`{"subnet":{"network_id":%q,"subnetpool_id":%q,"dns_nameservers":["10.1.0.2"]}}`, empty, pool))
}

func dhcpOptions(pairs ...string) string {
	var options []string
	for i := 0; i < len(pairs); i += 2 {
		options = append(options, fmt.Sprintf(`{"opt_name":%q,"opt_value":%q}`, pairs[i], pairs[i+1]))
	}
	return `{"port":{"extra_dhcp_opts":[` + strings.Join(options, ",") + `]}}`
}

func TestPort_RefusesDHCPOptionsThatWouldBeDropped(t *testing.T) {
	x := newRouted(newAPI(t))
	path := "ports/" + x.newPort()
	for body, cause := range map[string]string{
		dhcpOptions("bootfile", "a"): "not a known name", dhcpOptions("tag:uefi,67", "a"): "a tag that no client has",
		dhcpOptions("mtu", "9000"): "that of the network", dhcpOptions("mtu", "20"): "between 68",
		dhcpOptions("mtu", "1300", "26", "1200"): "the same DHCP option", dhcpOptions("server-ip-address", "fd00::1"): "needs an IPv4 address",
		dhcpOptions("224", "2024-01-01"): "ambiguous",
	} {
		x.refusedWith(cause, "PUT", path, body)
	}
	x.want(200, "PUT", "/v2.0/"+path, "demo", dhcpOptions("67", "a", "tag:ipxe,67", "b", "tag:!ipxe,67", "c"))
}

// An earlier release stored values that are now refused. They can be sent back, kept or removed.
func TestStoredValues_StayEditable(t *testing.T) {
	a := newAPI(t)
	n, project := cluster.NetworkID(a.network("demo", "")), a.Projs["demo"]
	a.Must(&cluster.PutSubnet{Subnet: cluster.Subnet{ID: "old", Project: project, Network: n, CIDR: "10.1.0.0/24", Gateway: "10.1.0.0",
		DNS: []string{"2001:db8::53"}, Routes: []cluster.Route{{Destination: "fd00::/64", NextHop: "10.1.0.9"}},
		Pools: []cluster.AddressPool{{Start: "10.1.0.2", End: "10.1.0.9"}}}})
	a.Must(&cluster.PutPort{Port: cluster.Port{ID: "old", Project: project, Network: n, MAC: "fa:00:00:00:00:01",
		DHCPOptions: []cluster.DHCPOption{{Name: "bootfile", Value: "a", IPVersion: 4}}}})
	for _, attributes := range []string{
		`"name":"renamed"`, `"gateway_ip":"10.1.0.0","dns_nameservers":["2001:db8::53","10.1.0.53"],` + hostRoutes("fd00::/64", "10.1.0.9"),
	} {
		a.want(200, "PUT", "/v2.0/subnets/old", "demo", `{"subnet":{`+attributes+`}}`)
	}
	a.want(200, "PUT", "/v2.0/ports/old", "demo", dhcpOptions("bootfile", "a", "mtu", "1300"))
	a.want(200, "PUT", "/v2.0/ports/old", "demo", `{"port":{"extra_dhcp_opts":[{"opt_name":"bootfile","opt_value":null}]}}`)
	a.contains("demo", "ports/old", "extra_dhcp_opts:[map[ip_version:4 opt_name:mtu opt_value:1300]]")
}

// The addresses are shown sorted. Sending them back must not change which one DHCP offers.
func TestPort_ShowsIPv4First(t *testing.T) {
	a := newAPI(t)
	n := a.network("demo", "")
	a.subnet("demo", n, `"cidr":"203.0.113.0/24"`)
	a.add("demo", "subnets", "subnet", fmt.Sprintf(`"network_id":%q,"cidr":"2001:db8:1::/64"`, n))
	p := a.port("demo", n, `"fixed_ips":[{"ip_address":"2001:db8:1::5"},{"ip_address":"203.0.113.9"},{"ip_address":"203.0.113.5"}]`)
	if got := address(t, p); got != "203.0.113.5" {
		t.Errorf("the first address is %s", got)
	}
	a.want(200, "PUT", fmt.Sprint("/v2.0/ports/", p["id"]), "demo",
		`{"port":{"fixed_ips":[{"ip_address":"203.0.113.4"},{"ip_address":"203.0.113.5"},{"ip_address":"203.0.113.9"}]}}`)
	if stored, _ := a.Local().Port(cluster.PortID(p["id"].(string))); stored.FixedIPs[0].Address != "203.0.113.9" {
		t.Errorf("the port has %v", stored.FixedIPs)
	}
}
