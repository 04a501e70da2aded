package network_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

// Clients act on the type of an error, so some test of this package must expect each one.
func TestErrorTypes_EachReasonIsExpectedByATest(t *testing.T) {
	own, _ := filepath.Glob("*.go")
	state, _ := filepath.Glob("../../cluster/*.go")
	var source, tests strings.Builder
	for _, path := range slices.Concat(own, state) {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if !strings.HasSuffix(path, "_test.go") {
			source.Write(text)
		} else if slices.Contains(own, path) {
			tests.Write(text)
		}
	}
	reasons := regexp.MustCompile(`WithReason\(("\w+")\)`).FindAllStringSubmatch(source.String(), -1)
	if len(reasons) == 0 {
		t.Fatal("found no reasons")
	}
	for _, reason := range reasons {
		if !strings.Contains(tests.String(), reason[1]) {
			t.Errorf("no test in httpapi/network expects the error type %s", reason[1])
		}
	}
}

func TestErrorTypes_OfRouters(t *testing.T) {
	x := newRouted(newAPI(t))
	remove, port := x.router+"/remove_router_interface", x.newPort()
	_, otherSubnet := x.private("demo", "10.8.0.0/24")
	x.refused(404, "RouterInterfaceNotFound", "PUT", remove, "demo", `{"port_id":"`+port+`"}`)
	x.refused(400, "SubnetMismatchForPort", "PUT", remove, "demo", `{"port_id":"`+x.inner+`","subnet_id":"`+otherSubnet+`"}`)

	var routes []string
	for i := range cluster.MaxRouterRoutes + 1 {
		routes = append(routes, fmt.Sprintf(`{"destination":"172.%d.%d.0/24","nexthop":"10.7.0.9"}`, 16+i/256, i%256))
	}
	x.refused(400, "RoutesExhausted", "PUT", x.router, "demo", `{"router":{"routes":[`+strings.Join(routes, ",")+`]}}`)

	x.floating(`"port_id":"` + port + `"`)
	x.refused(409, "FipAssociated", "PUT", x.newRouter("demo", `"name":"second"`)+"/add_router_interface", "demo", `{"port_id":"`+port+`"}`)
	fixed := address(t, x.want(200, "GET", "/v2.0/ports/"+port, "demo", "")["port"].(map[string]any))
	x.refused(409, "PortHasBindingFloatingIP", "POST", x.floating("")+"/port_forwardings", "demo",
		forwarding(port, `"internal_ip_address":"`+fixed+`","protocol":"tcp","internal_port":22,"external_port":2222`))
}

func TestErrorTypes_OfSecurityGroupRules(t *testing.T) {
	a := newAPI(t)
	group := a.group("demo", `"name":"web"`)
	addresses := a.add("demo", "address-groups", "address_group", `"name":"office"`)
	for kind, attributes := range map[string]string{
		"SecurityGroupEthertypeConflictWithProtocol": `"ethertype":"IPv4","protocol":"ipv6-frag"`,
		"SecurityGroupInvalidProtocolForPort":        `"protocol":"gre","port_range_min":1,"port_range_max":1`,
		"SecurityGroupMissingIcmpType":               `"protocol":"icmp","port_range_max":1`,
		"SecurityGroupMultipleRemoteEntites":         `"remote_group_id":"` + group + `","remote_address_group_id":"` + addresses + `"`,
	} {
		a.refused(400, kind, "POST", "/v2.0/security-group-rules", "demo", ruleBody(group, `"direction":"ingress",`+attributes))
	}
	a.refused(400, "InvalidActionForType", "POST", "/v2.0/rbac-policies", "admin",
		`{"rbac_policy":{`+grant("security_group", group, "external", a.Projs["other"])+`}}`)
}

func TestErrorTypes_OfAddressSpaces(t *testing.T) {
	a := newAPI(t)
	scope := a.add("admin", "address-scopes", "address_scope", `"name":"site","ip_version":6,"shared":true`)
	a.refused(400, "AddressScopeUpdateError", "PUT", "/v2.0/address-scopes/"+scope, "admin", `{"address_scope":{"shared":false}}`)
	a.refused(400, "IllegalSubnetPoolIpVersionAssociationToAddressScope", "POST", "/v2.0/subnetpools", "admin",
		`{"subnetpool":{"name":"p","prefixes":["10.0.0.0/16"],"address_scope_id":"`+scope+`"}}`)

	pool := a.add("admin", "subnetpools", "subnetpool", `"name":"p","prefixes":["10.0.0.0/16"],"default_prefixlen":24,"max_prefixlen":24`)
	shared := a.network("admin", `"shared":true`)
	a.refused(400, "MaxPrefixSubnetAllocationError", "POST", "/v2.0/subnets", "admin",
		`{"subnet":{"network_id":"`+shared+`","subnetpool_id":"`+pool+`","ip_version":4,"prefixlen":25}}`)

	a.subnet("admin", shared, `"cidr":"192.168.0.0/24"`)
	a.port("demo", shared, "")
	a.refused(409, "InvalidSharedSetting", "PUT", "/v2.0/networks/"+shared, "admin", `{"network":{"shared":false}}`)
}
