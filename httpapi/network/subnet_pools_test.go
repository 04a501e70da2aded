package network_test

import (
	"fmt"
	"testing"
)

// Subnets get ranges from a pool until the quota or the pool is used up. Ranges in use stay.
func TestSubnetPool_GivesOutRangesThatDoNotOverlap(t *testing.T) {
	a := newAPI(t)
	a.useNeutronDefaults(true)
	pool := a.add("admin", "subnetpools", "subnetpool",
		`"name":"p","prefixes":["10.0.0.0/24","10.0.1.0/24"],"min_prefixlen":24,"default_prefixlen":26,"default_quota":320,"shared":true`)
	mine, theirs := a.network("demo", ""), a.network("other", "")
	from := fmt.Sprintf(`"subnetpool_id":%q`, pool)
	refused := func(status int, kind, token, network, attributes string) {
		t.Helper()
		a.refused(status, kind, "POST", "/v2.0/subnets", token, fmt.Sprintf(`{"subnet":{"network_id":%q,%s}}`, network, attributes))
	}
	a.contains("demo", "subnets/"+a.subnet("demo", mine, from), "cidr:10.0.0.0/26", "gateway_ip:10.0.0.1", "start:10.0.0.2", pool)
	a.contains("demo", "subnets/"+a.subnet("demo", mine, from+`,"prefixlen":24,"gateway_ip":null`), "cidr:10.0.1.0/24", "start:10.0.1.1")
	refused(409, "OverQuota", "demo", mine, from)
	refused(400, "NetworkSubnetPoolAffinityError", "demo", mine, `"cidr":"192.168.0.0/24"`)
	refused(409, "SubnetAllocationError", "other", theirs, from+`,"prefixlen":24`)
	refused(409, "SubnetAllocationError", "other", theirs, from+`,"cidr":"10.0.0.0/25"`)
	refused(400, "MinPrefixSubnetAllocationError", "other", theirs, from+`,"prefixlen":23`)
	refused(400, "InvalidInput", "other", theirs, from+`,"ip_version":6`)
	refused(400, "InvalidInput", "other", theirs, `"use_default_subnetpool":true`)
	a.subnet("other", theirs, from+`,"cidr":"10.0.0.64/26"`)

	path := "/v2.0/subnetpools/" + pool
	a.refused(403, "PolicyNotAuthorized", "PUT", path, "demo", `{"subnetpool":{"name":"mine"}}`)
	a.refused(400, "IllegalSubnetPoolPrefixUpdate", "PUT", path, "admin", `{"subnetpool":{"prefixes":["10.0.0.0/24"]}}`)
	a.refused(409, "IllegalSubnetPoolPrefixUpdate", "PUT", path+"/remove_prefixes", "admin", `{"prefixes":["10.0.0.0/24"]}`)
	a.want(200, "PUT", path+"/remove_prefixes", "admin", `{"prefixes":["10.0.0.128/25"]}`)
	a.contains("demo", "subnetpools/"+pool, "prefixes:[10.0.0.0/25 10.0.1.0/24]")
	a.refused(400, "SubnetPoolDeleteError", "DELETE", path, "admin", "")
	a.want(204, "DELETE", "/v2.0/networks/"+mine, "demo", "")
	a.want(204, "DELETE", "/v2.0/networks/"+theirs, "other", "")
	a.want(204, "DELETE", path, "admin", "")
}

func TestSubnetPool_BadInput(t *testing.T) {
	a := newAPI(t)
	for _, x := range []struct {
		status           int
		kind, attributes string
	}{
		{400, "EmptySubnetPoolPrefixList", `[]`},
		{400, "HTTPBadRequest", `["x"]`},
		{400, "PrefixVersionMismatch", `["10.0.0.0/8","fd00::/48"]`},
		{400, "IllegalSubnetPoolPrefixBounds", `["10.0.0.0/8"],"max_prefixlen":33`},
		{400, "IllegalSubnetPoolPrefixBounds", `["10.0.0.0/8"],"default_prefixlen":7`},
		{400, "HTTPBadRequest", `["10.0.0.0/8"],"default_quota":-1`},
		{403, "PolicyNotAuthorized", `["10.0.0.0/8"],"shared":true`},
		{403, "PolicyNotAuthorized", `["10.0.0.0/8"],"is_default":true`},
		{404, "AddressScopeNotFound", `["10.0.0.0/8"],"address_scope_id":"` + unknownID + `"`},
	} {
		a.refused(x.status, x.kind, "POST", "/v2.0/subnetpools", "demo", `{"subnetpool":{"name":"p","prefixes":`+x.attributes+`}}`)
	}
}

// The pools of a scope do not overlap, so a network may have subnets from several of them.
func TestAddressScope_KeepsItsPoolsApart(t *testing.T) {
	a := newAPI(t)
	scope := a.add("demo", "address-scopes", "address_scope", `"ip_version":4`)
	in := func(prefix string) string {
		return fmt.Sprintf(`"name":"p","address_scope_id":%q,"prefixes":[%q],"min_prefixlen":24`, scope, prefix)
	}
	n, pool := a.network("demo", ""), ""
	for _, prefix := range []string{"10.0.0.0/16", "10.1.0.0/16"} {
		pool = a.add("demo", "subnetpools", "subnetpool", in(prefix))
		a.subnet("demo", n, fmt.Sprintf(`"subnetpool_id":%q`, pool))
	}
	a.contains("demo", "networks/"+n, "ipv4_address_scope:"+scope)
	a.refused(409, "AddressScopePrefixConflict", "POST", "/v2.0/subnetpools", "demo", `{"subnetpool":{`+in("10.1.7.0/24")+`}}`)
	a.refused(404, "AddressScopeNotFound", "POST", "/v2.0/subnetpools", "other", `{"subnetpool":{`+in("10.2.0.0/16")+`}}`)
	a.refused(400, "NetworkSubnetPoolAffinityError", "PUT", "/v2.0/subnetpools/"+pool, "demo", `{"subnetpool":{"address_scope_id":null}}`)
	a.refused(409, "AddressScopeInUse", "DELETE", "/v2.0/address-scopes/"+scope, "demo", "")
}
