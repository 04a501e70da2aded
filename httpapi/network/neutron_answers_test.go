package network_test

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

const unknownID = "3f2b8c1e-0000-4000-8000-000000000000"

// Port security is turned on for a port that has no groups. It must not gain the default group.
func TestPort_GetsNoGroupWhenPortSecurityIsTurnedOn(t *testing.T) {
	x := newRouted(newAPI(t))
	path := "/v2.0/ports/" + x.port("demo", x.net, `"port_security_enabled":false`)["id"].(string)
	for _, change := range []string{`"port_security_enabled":true`, `"name":"n"`, `"port_security_enabled":false`} {
		x.want(200, "PUT", path, "demo", `{"port":{`+change+`}}`)
		x.shows(path, "demo", "security_groups:[]")
	}
	group := string(cluster.DefaultSecurityGroupID(x.Projs["demo"]))
	x.want(200, "PUT", path, "demo", `{"port":{"port_security_enabled":true,"security_groups":["`+group+`"]}}`)
	x.want(200, "PUT", path, "demo", `{"port":{"port_security_enabled":true}}`)
	x.shows(path, "demo", "security_groups:["+group+"]")
}

func TestFloatingIP_IsNotDeletedWithItsPortForwardings(t *testing.T) {
	x := newRouted(newAPI(t))
	ip := x.floating("")
	made := x.want(201, "POST", ip+"/port_forwardings", "demo", forwarding(x.newPort(), `"external_port":80,"internal_port":80`))
	x.refused(409, "FipInUseByPortForwarding", "DELETE", ip, "demo", "")
	x.want(204, "DELETE", ip+"/port_forwardings/"+str(t, made, "port_forwarding/id"), "demo", "")
	x.want(204, "DELETE", ip, "demo", "")
}

// A floating IP points at the interface of a second router, and is freed when that is removed.
func TestFloatingIP_CanPointAtARouterInterface(t *testing.T) {
	x := newRouted(newAPI(t))
	second, port := x.newRouter("demo", ""), x.newPort()
	x.want(200, "PUT", second+"/add_router_interface", "demo", `{"port_id":"`+port+`"}`)
	ip := x.floating(`"port_id":"` + port + `"`)
	x.want(201, "POST", x.floating("")+"/port_forwardings", "demo", forwarding(x.inner, `"external_port":80,"internal_port":80`))
	x.want(200, "PUT", second+"/remove_router_interface", "demo", `{"port_id":"`+port+`"}`)
	x.shows(ip, "demo", "port_id:<nil>")
}

func TestAgents_OfEachTypeAreFoundAndDescribed(t *testing.T) {
	x := newRouted(newAPI(t))
	for _, kind := range []string{"L3 agent", "DHCP agent", "Linux bridge agent"} {
		found := x.want(200, "GET", "/v2.0/agents?agent_type="+url.QueryEscape(kind), "admin", "")["agents"].([]any)
		if len(found) != 1 {
			t.Fatalf("the agents of type %s are %v", kind, found)
		}
		id := str(t, found[0], "id")
		path := "/v2.0/agents/" + id
		x.shows(path, "admin", "description:<nil>")
		x.want(200, "PUT", path, "admin", `{"agent":{"description":"rack 1","admin_state_up":true}}`)
		x.shows(path, "admin", "description:rack 1", "agent_type:"+kind)
		x.want(501, "PUT", path, "admin", `{"agent":{"admin_state_up":false}}`)
		x.want(404, "PUT", path, "demo", `{"agent":{"description":"mine"}}`)
		if kind == "L3 agent" {
			x.shows(x.router+"/l3-agents", "admin", "id:"+id)
			x.shows(path+"/l3-routers", "admin", "name:edge")
		}
	}
}

// The links of each page are those of Neutron's get_pagination_links.
func TestPages_HaveNeutronsLinks(t *testing.T) {
	a := newAPI(t)
	ids := []string{a.network("admin", `"name":"p"`), a.network("admin", `"name":"p"`)}
	slices.Sort(ids)
	for query, want := range map[string]string{
		"": "", "limit=1": "next previous", "limit=2": "next previous", "limit=3": "previous",
		"limit=1&marker=" + ids[0]: "next previous", "limit=1&marker=" + ids[1]: "previous",
		"limit=2&page_reverse=True": "next previous", "limit=2&page_reverse=True&marker=" + ids[1]: "next",
	} {
		links, _ := a.want(200, "GET", "/v2.0/networks?name=p&"+query, "admin", "")["networks_links"].([]any)
		var got []string
		for _, link := range links {
			got = append(got, str(t, link, "rel"))
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s has the links %v, want %q", query, links, want)
		}
	}
}

// Each resource is created with a spelling that is not canonical, and is looked for with the same.
func TestFilters_FindWhatTheirValueCreated(t *testing.T) {
	x := newRouted(newAPI(t))
	group := `"direction":"ingress","security_group_id":"` + x.add("demo", "security-groups", "security_group", `"name":"g"`) + `",`
	onNet, ip := `"network_id":"`+x.net+`",`, strings.TrimPrefix(x.floating(""), "/v2.0/")
	for _, c := range []struct {
		collection, name, attributes string
		filters                      []string
	}{
		{"subnets", "subnet", onNet + `"ip_version":6,"cidr":"2001:DB8:0:A::5/64","gateway_ip":"2001:DB8:0:A:0::1"`,
			[]string{"cidr=2001:DB8:0:A::5/64", "gateway_ip=2001:DB8:0:A:0::1", "ip_version=06"}},
		{"subnets", "subnet", onNet + `"ip_version":4,"cidr":"10.8.0.0/255.255.255.0"`, []string{"cidr=10.8.0.0/255.255.255.0", "cidr=10.8.0.0/24"}},
		{"ports", "port", onNet + `"mac_address":"FA-16-3E-00-00-0A","dns_name":"Web","fixed_ips":[{"ip_address":"2001:DB8:0:A::B"}]`,
			[]string{"mac_address=FA-16-3E-00-00-0A", "dns_name=Web", "fixed_ips=ip_address=2001:DB8:0:A::B", "fixed_ips=ip_address_substr=A::B"}},
		{"networks", "network", `"dns_domain":"Example.ORG.","mtu":"01400"`, []string{"dns_domain=Example.ORG.", "mtu=01400"}},
		{"security-group-rules", "security_group_rule", group + `"protocol":"TCP","ethertype":"ipv4","remote_ip_prefix":"192.0.2.7"`,
			[]string{"protocol=TCP", "ethertype=ipv4", "remote_ip_prefix=192.0.2.7"}},
		{"security-group-rules", "security_group_rule", group + `"protocol":"any","remote_ip_prefix":"192.0.2.0/255.255.255.0"`,
			[]string{"protocol=any", "remote_ip_prefix=192.0.2.0/255.255.255.0", "remote_ip_prefix=192.0.2.0/24"}},
		{"security-group-rules", "security_group_rule", group + `"protocol":"icmp","ethertype":"IPv6"`, []string{"protocol=icmp&ethertype=IPv6"}},
		{ip + "/port_forwardings", "port_forwarding",
			`"protocol":"UDP","external_port_range":"80-81","internal_port_range":"90","internal_port_id":"` + x.newPort() + `"`,
			[]string{"protocol=UDP", "external_port_range=80-81", "internal_port_range=90"}},
	} {
		id := x.add("demo", c.collection, c.name, c.attributes)
		for _, filter := range c.filters {
			x.contains("demo", c.collection+"?fields=id&"+filter, id)
			x.contains("demo", c.collection+"?"+strings.Replace(filter, "=", "=9", 1), c.name+"s:[]")
		}
	}
}

// Each request has the status that Neutron gives it, and its answer has some words.
func TestRequests_GetNeutronsAnswers(t *testing.T) {
	x := newRouted(newAPI(t))
	x.useNeutronDefaults(true)
	_, six := x.private("demo", "fd00::/64")
	ids := strings.NewReplacer("$NET", x.net, "$SIX", six, "$PUBLIC", x.public, "$ROUTER", lastPart(x.router), "$UNKNOWN", unknownID,
		"$OTHER", string(x.Projs["other"]), "$DEFAULT", string(cluster.DefaultSecurityGroupID(x.Projs["demo"])))
	const port = `{"port":{"network_id":"$NET",`
	for _, c := range []struct {
		status               int
		words, request, body string
	}{
		{201, "name:wrapped", "POST security-groups", `{"security_groups":[{"security_group":{"name":"wrapped"}},{"name":"plain"}]}`},
		{400, "Unrecognized", "POST security-groups", `{"security_groups":[{"security_group":{"colour":"red"}}]}`},
		{400, "name", "PUT security-groups/$DEFAULT", `{"security_group":{"name":true}}`},
		{400, "name", "PUT security-groups/$DEFAULT", `{"security_group":{"name":"` + strings.Repeat("a", 256) + `"}}`},
		{409, "default", "PUT security-groups/$DEFAULT", `{"security_group":{"name":"other"}}`},
		{201, "opt_name:tag:ipxe,67", "POST ports", port + `"extra_dhcp_opts":[{"opt_name":"tag:ipxe,67","opt_value":"a"}]}}`},
		{400, "not a known name or number for DHCPv6", "POST ports", port + `"extra_dhcp_opts":[{"opt_name":"tftp-server","opt_value":"::1","ip_version":6}]}}`},
		{201, "fqdn:host-10-7-0-55.openstack.internal.", "POST ports", port + `"fixed_ips":[{"ip_address":"10.7.0.55"}]}}`},
		{201, "ip_address:192.0.2.0/24", "POST ports", port + `"allowed_address_pairs":[{"ip_address":"192.0.2.0/255.255.255.0"}]}}`},
		{400, "multicast", "POST ports", port + `"allowed_address_pairs":[{"ip_address":"224.0.0.18"}]}}`},
		{400, "requires admin privileges", "POST ports", port + `"project_id":"$OTHER"}}`},
		{400, "not a valid UUID", "POST ports", port + `"security_groups":["web"]}}`},
		{400, "not a valid UUID", "POST ports", `{"port":{"network_id":"private"}}`},
		{404, "NetworkNotFound", "POST ports", `{"port":{"network_id":"$UNKNOWN"}}`},
		{400, "not a valid UUID", "PUT routers/$ROUTER/add_router_interface", `{"port_id":"x"}`},
		{400, "not a valid UUID", "POST subnetpools", `{"subnetpool":{"name":"p","prefixes":["10.0.0.0/8"],"address_scope_id":"x"}}`},
		{400, "do not own", "POST rbac-policies", `{"rbac_policy":{` + grant("network", "$PUBLIC", "shared", "$OTHER") + `}}`},
		{403, "update_network", "PUT networks/$PUBLIC", `{"network":{"name":"mine"}}`},
		{403, "delete_network", "DELETE networks/$PUBLIC", ""},
		{200, "router:external:true", "GET subnets?network_id=$PUBLIC", ""},
		{200, "dns_nameservers:[2001:DB8:0::53 fd00::53]", "PUT subnets/$SIX", `{"subnet":{"dns_nameservers":["2001:DB8:0::53","fd00::53"]}}`},
		{200, "dns_nameservers:[2001:DB8:0::53 fd00::53]", "PUT subnets/$SIX", `{"subnet":{"name":"renamed","segment_id":null}}`},
		{200, "dns_nameservers:[2001:db8::53]", "PUT subnets/$SIX", `{"subnet":{"dns_nameservers":["2001:db8::53"]}}`},
		{201, "availability_zone_hints:[az1]", "POST networks", `{"network":{"vlan_transparent":false,"availability_zone_hints":["az1"]}}`},
		{400, "vlan_transparent", "POST networks", `{"network":{"vlan_transparent":true}}`},
		{201, "availability_zone_hints:[az1]", "POST routers", `{"router":{"availability_zone_hints":["az1"]}}`},
		{200, "ha:false", "PUT routers/$ROUTER", `{"router":{"ha":false,"distributed":false}}`},
		{200, "distributed:false", "PUT routers/$ROUTER", `{"router":{"name":"renamed"}}`},
	} {
		method, path, _ := strings.Cut(ids.Replace(c.request), " ")
		if got := fmt.Sprint(x.want(c.status, method, "/v2.0/"+path, "demo", ids.Replace(c.body))); !strings.Contains(got, c.words) {
			t.Errorf("%s %s: %q is not in %s", c.request, c.body, c.words, got)
		}
	}
}
