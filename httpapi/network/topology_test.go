package network_test

import (
	"sync"
	"testing"
)

const ownTopology = "/v2.0/auto-allocated-topology/None"

// Concurrent requests create one topology. It can be deleted once nothing uses it.
func TestTopology_IsAllocatedOnce(t *testing.T) {
	x := &routed{api: newAPI(t)}
	x.refused(409, "AutoAllocationFailure", "GET", ownTopology+"?fields=dry-run", "demo", "")
	x.subnet("admin", x.network("admin", `"router:external":true`), `"cidr":"10.0.0.0/8"`)
	x.shows(ownTopology+"?fields=dry-run", "demo", "dry-run=pass")
	x.want(403, "GET", ownTopology, "viewer", "")
	x.want(200, "PUT", "/v2.0/quotas/"+demoProject(x.api), "admin", `{"quota":{"subnet":0}}`)
	x.refused(409, "OverQuota", "GET", ownTopology, "demo", "")
	x.shows("/v2.0/routers", "demo", "routers:[]")
	x.want(204, "DELETE", "/v2.0/quotas/"+demoProject(x.api), "admin", "")
	var requests sync.WaitGroup
	for range 8 {
		requests.Go(func() { x.call("GET", ownTopology, "demo", "") })
	}
	requests.Wait()
	if u := x.Local().Usage(x.Projs["demo"]); u.Networks != 1 || u.Subnets != 1 || u.Routers != 1 {
		t.Errorf("the project uses %+v", u)
	}
	port := x.port("demo", str(t, x.want(200, "GET", ownTopology, "demo", ""), "auto_allocated_topology/id"), "")
	if got := address(t, port); got != "172.30.254.2" {
		t.Errorf("the port has the address %s", got)
	}
	x.refused(409, "NetworkInUse", "DELETE", ownTopology, "demo", "")
	x.shows("/v2.0/routers", "demo", "name:auto_allocated_router", "enable_snat:true")
	x.want(204, "DELETE", "/v2.0/ports/"+port["id"].(string), "demo", "")
	x.want(204, "DELETE", ownTopology, "demo", "")
	x.shows("/v2.0/ports", "admin", "ports:[]")
	if _, left := x.Local().Topology(x.Projs["demo"]); left {
		t.Error("the record of the topology is left")
	}
}

func TestTopology_UsesTheDefaultNetworkAndPools(t *testing.T) {
	x := newRouted(newAPI(t))
	x.network("admin", `"router:external":true`)
	x.refused(409, "AutoAllocationFailure", "GET", ownTopology, "other", "")
	x.want(200, "PUT", "/v2.0/networks/"+x.public, "admin", `{"network":{"is_default":true}}`)
	for _, pool := range []string{`"prefixes":["10.64.0.0/16"],"default_prefixlen":26`, `"prefixes":["fd00:64::/48"],"default_prefixlen":64`} {
		x.want(201, "POST", "/v2.0/subnetpools", "admin", `{"subnetpool":{"name":"p","shared":true,"is_default":true,`+pool+`}}`)
	}
	id := str(t, x.want(200, "GET", ownTopology, "other", ""), "auto_allocated_topology/id")
	x.shows("/v2.0/subnets?network_id="+id, "other", "cidr:10.64.0.0/26", "cidr:fd00:64::/64", "ipv6_ra_mode:slaac")
	x.shows("/v2.0/ports?network_id="+id, "other", "ip_address:10.64.0.1", "ip_address:fd00:64::1")
	x.shows("/v2.0/routers", "other", "network_id:"+x.public)
}
