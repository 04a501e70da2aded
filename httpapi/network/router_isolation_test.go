package network_test

import (
	"fmt"
	"testing"
)

// A router's interface is not filtered, and a provider subnet's gateway is a physical router. A
// project with which a provider network is shared can have neither.
func TestRouter_StaysOffAnotherProjectsProviderNetwork(t *testing.T) {
	x := newRouted(newAPI(t))
	lan := x.network("admin", `"name":"lan"`)
	subnet := x.subnet("admin", lan, `"cidr":"192.0.2.0/24"`)
	x.want(201, "POST", "/v2.0/rbac-policies", "admin", fmt.Sprintf(
		`{"rbac_policy":{"object_type":"network","object_id":%q,"action":"access_as_shared","target_tenant":%q}}`, lan, x.Projs["demo"]))
	x.want(400, "PUT", x.router+"/add_router_interface", "demo", onSubnet(subnet))
	x.want(400, "PUT", x.router+"/add_router_interface", "demo", fmt.Sprintf(`{"port_id":%q}`, x.port("demo", lan, "")["id"]))
}

// Another project attaches its router to a shared subnet. It does not get demo's floating traffic.
func TestFloatingIP_DoesNotUseAStrangersRouter(t *testing.T) {
	x := newRouted(newAPI(t))
	shared := x.network("admin", `"provider:network_type":"vxlan","shared":true`)
	x.subnet("admin", shared, `"cidr":"10.20.0.0/24"`)
	attach := func(token, router string) {
		x.want(200, "PUT", router+"/add_router_interface", token, fmt.Sprintf(`{"port_id":%q}`, x.port(token, shared, "")["id"]))
	}
	attach("other", x.newRouter("other", `"external_gateway_info":{"network_id":"`+x.public+`"}`))
	target := fmt.Sprintf(`"port_id":%q`, x.port("demo", shared, "")["id"])
	x.want(404, "POST", "/v2.0/floatingips", "demo", x.floatingBody(target))
	attach("demo", x.router)
	x.shows(x.floating(target), "demo", "router_id:"+lastPart(x.router))
}

// Another project offers its own network as external. Demo's automatic network does not use it.
func TestAutoAllocation_IgnoresAnExternalNetworkOfferedByAnotherProject(t *testing.T) {
	x := newRouted(newAPI(t))
	offered, _ := x.private("other", "10.30.0.0/24")
	x.want(201, "POST", "/v2.0/rbac-policies", "other", fmt.Sprintf(
		`{"rbac_policy":{"object_type":"network","object_id":%q,"action":"access_as_external","target_tenant":%q}}`, offered, x.Projs["demo"]))
	if n, ok := x.Local().DefaultExternalNetwork(x.Projs["demo"]); !ok || string(n.ID) != x.public {
		t.Errorf("the default external network is %+v, want the public one", n)
	}
}

// What would stall or break a host's routing is refused.
func TestRouter_RefusesUnroutableSubnetsAndHugeShiftedRanges(t *testing.T) {
	x := newRouted(newAPI(t))
	_, linkLocal := x.private("demo", "169.254.0.0/24")
	x.want(400, "PUT", x.router+"/add_router_interface", "demo", onSubnet(linkLocal))
	path, port := x.floating("")+"/port_forwardings", x.newPort()
	x.want(400, "POST", path, "demo", forwarding(port, `"external_port_range":"1:65534","internal_port_range":"2:65535"`))
	x.want(201, "POST", path, "demo", forwarding(port, `"external_port_range":"1:65535","internal_port_range":"1:65535"`))
}
