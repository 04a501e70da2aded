package network_test

import (
	"fmt"
	"testing"
)

// Ports get their EUI-64 addresses whenever the subnet is created, keep them, and lose them with it.
func TestSubnet_AutoconfiguredAddressesFollowTheMAC(t *testing.T) {
	a := newAPI(t)
	n := a.network("admin", `"provider:network_type":"vxlan"`)
	ipv4 := a.subnet("admin", n, `"cidr":"10.0.0.0/24"`)
	early := a.port("admin", n, `"mac_address":"fa:16:3e:00:00:01"`)["id"].(string)
	slaac := a.add("admin", "subnets", "subnet", fmt.Sprintf(`"network_id":%q,"cidr":"fd00::/64","ipv6_address_mode":"slaac","ipv6_ra_mode":"slaac"`, n))
	onIPv4 := fmt.Sprintf(`"fixed_ips":[{"subnet_id":%q}]`, ipv4)
	late := a.port("admin", n, `"mac_address":"fa:16:3e:00:00:02",`+onIPv4)["id"].(string)
	a.contains("admin", "ports/"+early, "10.0.0.2", "fd00::f816:3eff:fe00:1 ")
	a.contains("admin", "ports/"+late, "10.0.0.3", "fd00::f816:3eff:fe00:2 ")
	a.want(200, "PUT", "/v2.0/ports/"+late, "admin", `{"port":{"mac_address":"fa:16:3e:00:00:03"}}`)
	a.want(200, "PUT", "/v2.0/ports/"+late, "admin", `{"port":{`+onIPv4+`}}`)
	a.contains("admin", "ports/"+late, "10.0.0.3", "fd00::f816:3eff:fe00:3 ")
	a.refused(400, "AllocationOnAutoAddressSubnet", "PUT", "/v2.0/ports/"+late, "admin", `{"port":{"fixed_ips":[{"ip_address":"fd00::7"}]}}`)
	a.refused(400, "InvalidInput", "PUT", "/v2.0/subnets/"+slaac, "admin", `{"subnet":{"enable_dhcp":false}}`)
	a.refused(400, "HTTPBadRequest", "PUT", "/v2.0/subnets/"+slaac, "admin", `{"subnet":{"ipv6_ra_mode":"dhcpv6-stateful"}}`)
	a.refused(409, "NetworkMTUSubnetConflict", "PUT", "/v2.0/networks/"+n, "admin", `{"network":{"mtu":1279}}`)

	router := "/v2.0/routers/" + a.add("admin", "routers", "router", "")
	a.want(200, "PUT", router+"/add_router_interface", "admin", onSubnet(slaac))
	a.contains("admin", "ports?device_owner=network:router_interface", "fixed_ips:[map[ip_address:fd00::1 subnet_id:"+slaac+"]]")
	a.refused(409, "SubnetInUse", "DELETE", "/v2.0/subnets/"+slaac, "admin", "")
	a.contains("admin", "ports/"+early, "fd00::")
	a.want(200, "PUT", router+"/remove_router_interface", "admin", onSubnet(slaac))
	a.want(204, "DELETE", "/v2.0/subnets/"+slaac, "admin", "")
	a.contains("admin", "ports/"+early, "fixed_ips:[map[ip_address:10.0.0.2 subnet_id:"+ipv4+"]]")
	if err := a.Local().Verify(); err != nil {
		t.Error(err)
	}
}

// An update merges DHCP options, and a null value removes one.
func TestPort_DHCPOptionsAreMerged(t *testing.T) {
	a := newAPI(t)
	id := a.port("demo", a.network("demo", ""),
		`"extra_dhcp_opts":[{"opt_name":"mtu","opt_value":"1400"},{"opt_name":"tftp-server","opt_value":"a"}]`)["id"].(string)
	options := func(list string) string { return `{"port":{"extra_dhcp_opts":[` + list + `]}}` }
	a.want(200, "PUT", "/v2.0/ports/"+id, "demo", options(`{"opt_name":"mtu","opt_value":null},{"opt_name":"dns-server","opt_value":"[::1]","ip_version":6}`))
	for _, bad := range []string{`{"opt_name":"mtu","opt_value":"x"}`, `{"opt_name":"","opt_value":"x"}`, `{"opt_name":"mtu"}`,
		`{"opt_name":"mtu","opt_value":"1","ip_version":5}`, `{"opt_name":"mtu","opt_value":"1","tag":"x"}`} {
		a.refused(400, "HTTPBadRequest", "PUT", "/v2.0/ports/"+id, "demo", options(bad))
	}
	a.contains("demo", "ports/"+id,
		"extra_dhcp_opts:[map[ip_version:4 opt_name:tftp-server opt_value:a] map[ip_version:6 opt_name:dns-server opt_value:[::1]]]")
}

func TestDNS_NamesAreChecked(t *testing.T) {
	a := newAPI(t)
	n := a.network("demo", "")
	a.subnet("demo", n, `"cidr":"10.0.0.0/24"`)
	id := a.port("demo", n, `"dns_name":"db.openstack.internal."`)["id"].(string)
	a.contains("demo", "ports/"+id, "dns_assignment:[map[fqdn:db.openstack.internal. hostname:db ip_address:10.0.0.2]]")
	for _, bad := range []string{"db.example.org.", "-db", "d b", "d_b"} {
		a.refused(400, "HTTPBadRequest", "PUT", "/v2.0/ports/"+id, "demo", `{"port":{"dns_name":"`+bad+`"}}`)
	}
	for _, bad := range []string{"example.org", ".", "a..b."} {
		a.refused(400, "HTTPBadRequest", "PUT", "/v2.0/networks/"+n, "demo", `{"network":{"dns_domain":"`+bad+`"}}`)
	}
}

// An administrator turns a network's DHCP off at one node, and on again.
func TestDHCPAgent_StopsAndResumesServingANetwork(t *testing.T) {
	a := newAPI(t)
	n := a.network("demo", "")
	agent := ids(t, a.want(200, "GET", "/v2.0/agents?agent_type=DHCP+agent", "admin", ""), "agents", nil)
	path, body := "/v2.0/agents/"+agent+"/dhcp-networks", fmt.Sprintf(`{"network_id":%q}`, n)
	a.refused(409, "NetworkHostedByDHCPAgent", "POST", path, "admin", body)
	a.refused(404, "AgentNotFound", "DELETE", path+"/"+n, "demo", "")
	a.want(204, "DELETE", path+"/"+n, "admin", "")
	a.contains("admin", "networks/"+n+"/dhcp-agents", "agents:[]")
	a.want(201, "POST", path, "admin", body)
	a.contains("admin", "agents/"+agent+"/dhcp-networks", n)
}
