package network_test

import (
	"testing"
)

func (x *routed) newPort() string { return x.port("demo", x.net, "")["id"].(string) }

func (x *routed) floatingBody(attributes string) string {
	if attributes != "" {
		attributes = "," + attributes
	}
	return `{"floatingip":{"floating_network_id":"` + x.public + `"` + attributes + `}}`
}

// floating creates a floating IP of demo and returns its path.
func (x *routed) floating(attributes string) string {
	x.t.Helper()
	return "/v2.0/floatingips/" + str(x.t, x.want(201, "POST", "/v2.0/floatingips", "demo", x.floatingBody(attributes)), "floatingip/id")
}

func toPort(id string) string { return `{"floatingip":{"port_id":"` + id + `"}}` }

func forwarding(port, attributes string) string {
	return `{"port_forwarding":{"internal_port_id":"` + port + `",` + attributes + `}}`
}

// A floating IP moves between ports, holds its router in place, and is freed when its fixed address goes.
func TestFloatingIP_FollowsItsAssociation(t *testing.T) {
	x := newRouted(newAPI(t))
	one, two := x.newPort(), x.newPort()
	f := x.floating(`"port_id":"` + one + `"`)
	x.shows(f, "demo", "floating_ip_address:198.51.100.3", "fixed_ip_address:10.7.0.2", "status:ACTIVE", "router_id:"+lastPart(x.router))
	x.shows("/v2.0/floatingips?port_id="+two, "demo", "floatingips:[]")
	x.shows("/v2.0/floatingips", "other", "floatingips:[]")
	x.refused(409, "FloatingIPPortAlreadyAssociated", "POST", "/v2.0/floatingips", "demo", x.floatingBody(`"port_id":"`+one+`"`))
	x.refused(409, "RouterInterfaceInUseByFloatingIP", "PUT", x.router+"/remove_router_interface", "demo", onSubnet(x.sub))
	x.refused(409, "RouterExternalGatewayInUseByFloatingIp", "PUT", x.router, "demo", `{"router":{"external_gateway_info":{}}}`)
	x.want(200, "PUT", f, "demo", toPort(two))
	x.want(200, "PUT", "/v2.0/ports/"+two, "demo", `{"port":{"name":"kept"}}`)
	x.want(200, "PUT", f, "demo", `{"floatingip":{"description":"kept"}}`)
	x.shows("/v2.0/floatingips?port_id="+two, "demo", "fixed_ip_address:10.7.0.3", "name:kept")
	x.want(200, "PUT", "/v2.0/ports/"+two, "demo", `{"port":{"fixed_ips":[{"ip_address":"10.7.0.50"}]}}`)
	x.shows(f, "demo", "port_id:<nil>", "router_id:<nil>", "status:DOWN")
	x.want(200, "PUT", f, "demo", toPort(one))
	x.want(204, "DELETE", "/v2.0/ports/"+one, "demo", "")
	x.shows(f, "demo", "port_id:<nil>", "fixed_ip_address:<nil>")
	x.want(200, "PUT", x.router, "demo", `{"router":{"external_gateway_info":null}}`)
	x.want(204, "DELETE", "/v2.0/networks/"+x.public, "admin", "") // takes unused floating IPs along
	x.refused(404, "FloatingIPNotFound", "GET", f, "demo", "")
}

func TestFloatingIP_RefusesBadInput(t *testing.T) {
	x := newRouted(newAPI(t))
	const all = "/v2.0/floatingips"
	island, _ := x.private("demo", "10.8.0.0/24")
	f := x.floating("")
	x.refused(404, "ExternalGatewayForFloatingIPNotFound", "PUT", f, "demo", toPort(x.port("demo", island, "")["id"].(string)))
	x.refused(400, "BadRequest", "PUT", f, "demo", `{"floatingip":{"fixed_ip_address":"10.7.0.2"}}`)
	x.refused(400, "BadRequest", "POST", all, "demo", `{"floatingip":{"floating_network_id":"`+x.net+`"}}`)
	x.refused(404, "PortNotFound", "POST", all, "other", x.floatingBody(`"port_id":"`+x.newPort()+`"`))
	x.refused(403, "PolicyNotAuthorized", "POST", all, "demo", x.floatingBody(`"floating_ip_address":"198.51.100.6"`))
	x.refused(409, "IpAddressInUse", "POST", all, "admin", x.floatingBody(`"floating_ip_address":"198.51.100.2"`))
	x.refused(400, "BadRequest", "POST", all, "admin", x.floatingBody(`"floating_ip_address":"198.51.100.1"`))
	x.want(201, "POST", all, "admin", x.floatingBody(`"floating_ip_address":"198.51.100.6"`))
	x.floating(`"subnet_id":"` + x.publicSubnet + `"`)
	x.floating("")
	x.refused(409, "IpAddressGenerationFailure", "POST", all, "demo", x.floatingBody(""))
	x.want(204, "DELETE", f, "demo", "")
	x.want(200, "PUT", "/v2.0/quotas/"+demoProject(x.api), "admin", `{"quota":{"floatingip":2}}`)
	x.refused(409, "OverQuota", "POST", all, "demo", x.floatingBody(""))
}

func TestPortForwarding_SharesAFloatingIP(t *testing.T) {
	x := newRouted(newAPI(t))
	f, one, two := x.floating(""), x.newPort(), x.newPort()
	all := f + "/port_forwardings"
	ssh := all + "/" + str(t, x.want(201, "POST", all, "demo", forwarding(one, `"external_port":2222,"internal_port":"22"`)), "port_forwarding/id")
	x.want(201, "POST", all, "demo", forwarding(two, `"external_port_range":"2220:2229","internal_port_range":"20:29","protocol":"UDP"`))
	for _, bad := range []string{`"external_port_range":"2000:3000","internal_port":80`, `"external_port":1,"internal_port":22`,
		`"external_port_range":"1:3","internal_port_range":"1:2"`} {
		x.refused(400, "BadRequest", "POST", all, "demo", forwarding(one, bad))
	}
	for _, bad := range []string{`"external_port":0,"internal_port":1`, `"external_port":1`, `"external_port":1,"internal_port":1,"protocol":"icmp"`} {
		x.refused(400, "HTTPBadRequest", "POST", all, "demo", forwarding(one, bad))
	}
	x.refused(409, "FipInUseByPortForwarding", "PUT", f, "demo", toPort(x.newPort()))
	x.refused(400, "PortHasPortForwarding", "PUT", x.floating(""), "demo", toPort(one))
	x.refused(409, "RouterInterfaceInUseByFloatingIP", "PUT", x.router+"/remove_router_interface", "demo", onSubnet(x.sub))
	x.want(200, "PUT", ssh, "demo", `{"port_forwarding":{"external_port":22}}`)
	x.shows(all+"?external_port=22", "demo", "internal_ip_address:10.7.0.2", "internal_port:22")
	x.want(204, "DELETE", "/v2.0/ports/"+two, "demo", "")
	x.shows(all+"?protocol=udp", "demo", "port_forwardings:[]")
	x.shows(f, "demo", "status:ACTIVE")
	x.want(204, "DELETE", ssh, "demo", "")
	x.shows(f, "demo", "status:DOWN", "router_id:<nil>")
}
