package network_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/kilonova/kilonova/cluster"
)

// routed is a cloud in which demo has a private network behind a router with a gateway.
type routed struct {
	*api
	public, publicSubnet, net, sub, router, inner string
}

func newRouted(a *api) *routed {
	x := &routed{api: a}
	x.public = a.network("admin", `"name":"public","router:external":true`)
	x.publicSubnet = a.subnet("admin", x.public, `"cidr":"198.51.100.0/29"`)
	x.net, x.sub = x.private("demo", "10.7.0.0/24")
	x.router = x.newRouter("demo", `"name":"edge","external_gateway_info":{"network_id":"`+x.public+`"}`)
	x.inner = str(a.t, a.want(200, "PUT", x.router+"/add_router_interface", "demo", onSubnet(x.sub)), "port_id")
	a.t.Cleanup(func() {
		if err := a.Local().Verify(); err != nil {
			a.t.Error(err)
		}
	})
	return x
}

func onSubnet(id string) string { return `{"subnet_id":"` + id + `"}` }

func (x *routed) private(token, cidr string) (network, subnet string) {
	network = x.network("admin", `"provider:network_type":"vxlan","project_id":"`+string(x.Projs[token])+`"`)
	version := 4
	if strings.Contains(cidr, ":") {
		version = 6
	}
	return network, x.subnet(token, network, fmt.Sprintf(`"cidr":%q,"ip_version":%d`, cidr, version))
}

// newRouter creates a router and returns its path.
func (x *routed) newRouter(token, attributes string) string {
	x.t.Helper()
	return "/v2.0/routers/" + str(x.t, x.want(201, "POST", "/v2.0/routers", token, `{"router":{`+attributes+`}}`), "router/id")
}

// shows checks that the answer to a GET has each of the texts in it.
func (x *routed) shows(path, token string, texts ...string) {
	x.t.Helper()
	got := fmt.Sprint(x.want(200, "GET", path, token, ""))
	for _, text := range texts {
		if !strings.Contains(got, text) {
			x.t.Errorf("GET %s lacks %q: %s", path, text, got)
		}
	}
}

func lastPart(path string) string { return path[strings.LastIndex(path, "/")+1:] }

// l3Proofs are the requests, bodies and answers that show the layer 3 extensions.
func l3Proofs(a *api) map[string][3]string {
	x := newRouted(a)
	x.want(200, "PUT", "/v2.0/networks/"+x.public, "admin", `{"network":{"is_default":true}}`)
	router, floating := strings.TrimPrefix(x.router, "/v2.0"), strings.TrimPrefix(x.floating(""), "/v2.0")
	x.want(201, "POST", "/v2.0"+floating+"/port_forwardings", "demo", forwarding(x.newPort(), `"external_port_range":"80:81","internal_port":8,"description":"web"`))
	x.floating(`"port_id":"` + x.newPort() + `"`)
	forwardings, routes := "GET "+floating+"/port_forwardings", `{"router":{"routes":[{"destination":"10.9.0.0/16","nexthop":"10.7.0.9"}]}}`
	return map[string][3]string{
		"router":                                  {"GET /routers", "", "name:edge"},
		"ext-gw-mode":                             {"GET " + router, "", "enable_snat:true"},
		"extraroute":                              {"PUT " + router, routes, "nexthop:10.7.0.9"},
		"extraroute-atomic":                       {"PUT " + router + "/remove_extraroutes", routes, "routes:[]"},
		"l3_agent_scheduler":                      {"GET " + router + "/l3-agents", "", "host:node-1"},
		"auto-allocated-topology":                 {"GET /auto-allocated-topology/None?fields=dry-run", "", "dry-run=pass"},
		"fip-port-details":                        {"GET /floatingips", "", "mac_address:fa:"},
		"floatingip-pools":                        {"GET /floatingip-pools", "", "cidr:198.51.100.0/29"},
		"floating-ip-port-forwarding":             {forwardings, "", "internal_port:8"},
		"floating-ip-port-forwarding-description": {forwardings, "", "description:web"},
		"floating-ip-port-forwarding-port-ranges": {forwardings, "", "external_port_range:80:81"},
		"floating-ip-port-forwarding-detail":      {"GET " + floating, "", "internal_port_id:"},
		"subnet-external-network":                 {"GET /subnets/" + x.publicSubnet, "", "router:external:true"},
		"expose-port-forwarding-in-fip":           {"GET " + floating, "", "protocol:tcp"},
	}
}

// A member builds a router and takes it apart again. Nothing that is in use can be removed early.
func TestRouter_IsBuiltAndRemovedInOrder(t *testing.T) {
	x := newRouted(newAPI(t))
	x.shows(x.router, "demo", "status:ACTIVE", "ip_address:198.51.100.2", "enable_snat:true")
	x.shows("/v2.0/ports?device_id="+lastPart(x.router), "demo", "ip_address:10.7.0.1", "status:ACTIVE", "port_security_enabled:false")
	x.shows("/v2.0/ports?device_owner=network:router_gateway", "demo", "ports:[]")
	x.shows("/v2.0/quotas/"+demoProject(x.api)+"/details", "demo", "router:map[limit:10 reserved:0 used:1]", "port:map[limit:500 reserved:0 used:1]")
	r, _ := x.Local().Router(cluster.RouterID(lastPart(x.router)))
	gateway := "/v2.0/ports/" + string(r.Gateway.Port)
	x.refused(404, "PortNotFound", "DELETE", gateway, "demo", "")
	x.refused(409, "ServicePortInUse", "DELETE", gateway, "admin", "")
	x.refused(409, "ServicePortInUse", "DELETE", "/v2.0/ports/"+x.inner, "demo", "")
	x.refused(409, "ServicePortInUse", "PUT", "/v2.0/ports/"+x.inner, "demo", `{"port":{"device_id":""}}`)
	x.refused(409, "RouterInUse", "DELETE", x.router, "demo", "")
	x.refused(409, "SubnetInUse", "DELETE", "/v2.0/subnets/"+x.sub, "demo", "")
	x.refused(409, "GatewayIpInUse", "PUT", "/v2.0/subnets/"+x.sub, "demo", `{"subnet":{"gateway_ip":null}}`)
	x.refused(409, "NetworkInUse", "DELETE", "/v2.0/networks/"+x.public, "admin", "")
	x.refused(409, "ExternalNetworkInUse", "PUT", "/v2.0/networks/"+x.public, "admin", `{"network":{"router:external":false}}`)
	x.want(200, "PUT", x.router+"/add_extraroutes", "demo", `{"router":{"routes":[{"destination":"10.9.0.0/16","nexthop":"10.7.0.9"}]}}`)
	x.refused(409, "RouterInterfaceInUseByRoute", "PUT", x.router+"/remove_router_interface", "demo", onSubnet(x.sub))
	x.want(200, "PUT", x.router, "demo", `{"router":{"routes":null}}`)
	if got := x.want(200, "PUT", x.router+"/remove_router_interface", "demo", onSubnet(x.sub)); got["port_id"] != x.inner || got["subnet_id"] != x.sub {
		t.Errorf("the removed interface is %v", got)
	}
	x.refused(404, "RouterInterfaceNotFoundForSubnet", "PUT", x.router+"/remove_router_interface", "demo", onSubnet(x.sub))
	x.want(412, "DELETE", x.router, "demo", "", "If-Match", "revision_number=1")
	x.want(204, "DELETE", x.router, "demo", "")
	x.shows("/v2.0/ports", "admin", "ports:[]")
}

func TestRouter_RefusesBadInput(t *testing.T) {
	x := newRouted(newAPI(t))
	_, overlapping := x.private("demo", "10.7.0.128/25")
	_, likePublic := x.private("demo", "198.51.100.0/24")
	theirNet, theirs := x.private("other", "10.8.0.0/24")
	add, gateway := x.router+"/add_router_interface", `{"router":{"external_gateway_info":{"network_id":"%s"%s}}}`
	route := `{"router":{"routes":[{"destination":%q,"nexthop":%q}]}}`
	for _, c := range []struct {
		status           int
		kind, path, body string
	}{
		{400, "BadRequest", add, onSubnet(overlapping)},
		{400, "BadRequest", add, onSubnet(likePublic)},
		{400, "BadRequest", add, onSubnet(x.sub)},
		{400, "BadRequest", add, `{}`},
		{404, "SubnetNotFound", add, onSubnet(theirs)},
		{404, "PortNotFound", add, `{"port_id":"` + x.port("other", theirNet, "")["id"].(string) + `"}`},
		{409, "PortInUse", add, `{"port_id":"` + x.inner + `"}`},
		{400, "BadRequest", x.router, fmt.Sprintf(gateway, x.net, "")},
		{404, "NetworkNotFound", x.router, fmt.Sprintf(gateway, theirNet, "")},
		{403, "PolicyNotAuthorized", x.router, fmt.Sprintf(gateway, x.public, `,"enable_snat":false`)},
		{403, "PolicyNotAuthorized", x.router, fmt.Sprintf(gateway, x.public, `,"external_fixed_ips":[{"ip_address":"198.51.100.5"}]`)},
		{400, "InvalidRoutes", x.router, fmt.Sprintf(route, "10.9.0.0/16", "10.8.0.9")},
		{400, "InvalidRoutes", x.router, fmt.Sprintf(route, "10.9.0.0/16", "10.7.0.1")},
		{400, "InvalidRoutes", x.router, fmt.Sprintf(route, "10.9.0.1/16", "10.7.0.9")},
		{400, "InvalidRoutes", x.router, fmt.Sprintf(route, "fd00::/64", "10.7.0.9")},
		{400, "HTTPBadRequest", x.router, fmt.Sprintf(route, "default", "10.7.0.9")},
		{400, "HTTPBadRequest", x.router, `{"router":{"distributed":"maybe"}}`},
	} {
		x.refused(c.status, c.kind, "PUT", c.path, "demo", c.body)
	}
	x.refused(400, "BadRequest", "PUT", x.router, "admin", fmt.Sprintf(gateway, x.public, `,"external_fixed_ips":[{"ip_address":"198.51.100.1"}]`))
	x.want(200, "PUT", x.router, "admin", fmt.Sprintf(gateway, x.public, `,"enable_snat":false,"external_fixed_ips":[{"ip_address":"198.51.100.5"}]`))
	x.shows(x.router, "demo", "enable_snat:false", "ip_address:198.51.100.5")
	x.want(200, "PUT", "/v2.0/quotas/"+demoProject(x.api), "admin", `{"quota":{"router":1}}`)
	x.refused(409, "OverQuota", "POST", "/v2.0/routers", "demo", `{"router":{}}`)
}

// The IPv6 subnets of one network share a port, which goes with the last of them. A gateway port
// gets an address when its network gets a subnet of another IP version.
func TestRouter_IPv6SubnetsShareAPort(t *testing.T) {
	x := newRouted(newAPI(t))
	net, one := x.private("demo", "fd00:1::/64")
	two := x.subnet("demo", net, `"cidr":"fd00:2::/64","ip_version":6`)
	port := str(t, x.want(200, "PUT", x.router+"/add_router_interface", "demo", onSubnet(one)), "port_id")
	if got := str(t, x.want(200, "PUT", x.router+"/add_router_interface", "demo", onSubnet(two)), "port_id"); got != port {
		t.Errorf("the second subnet has the port %s, want %s", got, port)
	}
	x.want(200, "PUT", x.router+"/remove_router_interface", "demo", onSubnet(one))
	x.shows("/v2.0/ports/"+port, "demo", "fixed_ips:[map[ip_address:fd00:2::1 subnet_id:"+two+"]]")
	x.want(200, "PUT", x.router+"/remove_router_interface", "demo", onSubnet(two))
	x.want(404, "GET", "/v2.0/ports/"+port, "demo", "")
	x.subnet("admin", x.public, `"cidr":"2001:db8::/64","ip_version":6`)
	x.shows(x.router, "demo", "ip_address:198.51.100.2", "ip_address:2001:db8::")
}

func TestRouter_TakesAnExistingPort(t *testing.T) {
	x := newRouted(newAPI(t))
	second, port := x.newRouter("demo", ""), x.newPort()
	x.want(200, "PUT", second+"/add_router_interface", "demo", `{"port_id":"`+port+`"}`)
	x.want(200, "PUT", "/v2.0/ports/"+port, "demo", `{"port":{"fixed_ips":[{"ip_address":"10.7.0.77"}]}}`)
	x.refused(400, "BadRequest", "PUT", "/v2.0/ports/"+port, "demo", `{"port":{"fixed_ips":[]}}`)
	x.shows("/v2.0/ports/"+port, "demo", "device_id:"+lastPart(second), "security_groups:[]", "10.7.0.77")
	x.want(200, "PUT", second+"/remove_router_interface", "demo", `{"port_id":"`+port+`"}`)
	x.want(404, "GET", "/v2.0/ports/"+port, "demo", "")
}

func TestRouter_IsMovedByAnAdministrator(t *testing.T) {
	x := newRouted(newAPI(t))
	routersOf := func(node cluster.NodeID) string {
		return "/v2.0/agents/" + uuid.NewSHA1(uuid.NameSpaceOID, []byte("l3 "+node)).String() + "/l3-routers"
	}
	here, there := routersOf(x.Node.ID), routersOf("second")
	x.refused(403, "PolicyNotAuthorized", "GET", x.router+"/l3-agents", "demo", "")
	x.refused(409, "HTTPConflict", "DELETE", here+"/"+lastPart(x.router), "admin", "")
	second := x.Node
	second.ID, second.Name, second.Address = "second", "node-2", "127.0.0.2"
	x.Must(&cluster.PutJoinToken{Token: cluster.JoinToken{ID: "t", Hash: cluster.Hash{1}, Uses: 1, Expires: cluster.At(time.Now().Add(time.Hour))}})
	x.Must(&cluster.EnrolNode{Token: "t", Secret: cluster.Hash{1}, Node: second})
	x.want(201, "POST", there, "admin", `{"router_id":"`+lastPart(x.router)+`"}`)
	x.shows(x.router+"/l3-agents", "admin", "host:node-2")
	x.want(204, "DELETE", there+"/"+lastPart(x.router), "admin", "")
	x.shows(here, "admin", "name:edge")
}

// Clients wait for an interface to become ACTIVE even if its router is disabled.
func TestRouter_PortsStayActiveWhileItIsDisabled(t *testing.T) {
	x := newRouted(newAPI(t))
	floating := x.floating(`"port_id":"` + x.newPort() + `"`)
	x.want(200, "PUT", x.router, "demo", `{"router":{"admin_state_up":false}}`)
	x.shows("/v2.0/ports/"+x.inner, "demo", "status:ACTIVE")
	x.shows(floating+"?fields=status", "demo", "status:DOWN")
}

// A router is created with its first interface, or not at all.
func TestRouters_AreCreatedWithTheirFirstInterface(t *testing.T) {
	x := newRouted(newAPI(t))
	_, free := x.private("demo", "10.8.0.0/24")
	_, foreign := x.private("other", "10.9.0.0/24")
	on := func(subnet string) string {
		return `{"external_gateway_info":{"network_id":"` + x.public + `"},"kilonova:subnet_id":"` + subnet + `"}`
	}
	before := x.Local().Usage(x.Projs["demo"])
	for subnet, status := range map[string]int{x.sub: 409, foreign: 404, x.publicSubnet: 400, "first": 400} {
		x.want(status, "POST", "/v2.0/routers", "demo", `{"router":`+on(subnet)+`}`)
	}
	x.want(400, "POST", "/v2.0/routers", "demo", `{"routers":[`+on(free)+`]}`)
	x.want(400, "PUT", x.router, "demo", `{"router":`+on(free)+`}`)
	if after := x.Local().Usage(x.Projs["demo"]); after != before {
		t.Fatalf("the refusals have changed the usage from %+v to %+v", before, after)
	}
	id := str(t, x.want(201, "POST", "/v2.0/routers", "demo", `{"router":`+on(free)+`}`), "router/id")
	x.want(200, "PUT", "/v2.0/routers/"+id+"/remove_router_interface", "demo", onSubnet(free))
}
