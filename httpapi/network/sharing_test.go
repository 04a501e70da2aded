package network_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

// add creates a resource from attributes, and returns its ID.
func (a *api) add(token, collection, name, attributes string) string {
	a.t.Helper()
	return str(a.t, a.want(201, "POST", "/v2.0/"+collection, token, `{"`+name+`":{`+attributes+`}}`), name+"/id")
}

// contains checks that the answer to a GET request has each of the texts, as fmt prints it.
func (a *api) contains(token, path string, texts ...string) {
	a.t.Helper()
	got := fmt.Sprint(a.want(200, "GET", "/v2.0/"+path, token, ""))
	for _, text := range texts {
		if !strings.Contains(got, text) {
			a.t.Errorf("%s as %s: %q is not in %s", path, token, text, got)
		}
	}
}

func grant(kind, object, action string, target cluster.ProjectID) string {
	return fmt.Sprintf(`"object_type":%q,"object_id":%q,"action":"access_as_%s","target_tenant":%q`, kind, object, action, target)
}

// share creates an RBAC policy, and returns its path.
func (a *api) share(token, attributes string) string {
	a.t.Helper()
	return "/v2.0/rbac-policies/" + a.add(token, "rbac-policies", "rbac_policy", attributes)
}

// l2Proofs are requests that show the extensions for sharing, pools, DHCP and DNS.
func l2Proofs(a *api) map[string][3]string {
	pool := a.add("admin", "subnetpools", "subnetpool", `"name":"p","prefixes":["172.16.0.0/16"],"default_prefixlen":24,"is_default":true`)
	n := a.network("admin", `"provider:network_type":"vxlan","dns_domain":"example.org."`)
	sub := a.subnet("admin", n, `"use_default_subnetpool":true`)
	port := "PUT /ports/" + a.port("admin", n, "")["id"].(string)
	addresses := a.add("admin", "address-groups", "address_group", `"addresses":["192.0.2.1"]`)
	group := a.group("admin", `"name":"listed"`)
	a.add("admin", "security-group-rules", "security_group_rule",
		fmt.Sprintf(`"security_group_id":%q,"direction":"ingress","remote_address_group_id":%q`, group, addresses))
	a.add("admin", "address-scopes", "address_scope", `"ip_version":6`)
	for kind, id := range map[string]string{"network": n, "security_group": group, "address_group": addresses} {
		a.share("admin", grant(kind, id, "shared", a.Projs["demo"]))
	}
	return map[string][3]string{
		"address-group":           {"GET /address-groups", "", "192.0.2.1/32"},
		"address-scope":           {"GET /address-scopes", "", "ip_version:6"},
		"default-subnetpools":     {"GET /subnets/" + sub, "", "cidr:172.16.0.0/24"},
		"dhcp_agent_scheduler":    {"GET /networks/" + n + "/dhcp-agents", "", "host:node-1"},
		"dns-integration":         {port, `{"port":{"dns_name":"Web"}}`, "fqdn:web.example.org."},
		"extra_dhcp_opt":          {port, `{"port":{"extra_dhcp_opts":[{"opt_name":"mtu","opt_value":"1400"}]}}`, "opt_value:1400"},
		"network-ip-availability": {"GET /network-ip-availabilities/" + n, "", "total_ips:253 used_ips:1"},
		"rbac-policies":           {"GET /rbac-policies?object_type=network", "", n},
		"rbac-address-group":      {"GET /rbac-policies?object_type=address_group", "", addresses},
		"rbac-security-groups":    {"GET /rbac-policies?object_type=security_group", "", group},
		"service-type":            {"GET /service-providers", "", "L3_ROUTER_NAT"},
		"subnet_allocation":       {"GET /subnetpools", "", "default_prefixlen:24"},
		"subnetpool-prefix-ops":   {"PUT /subnetpools/" + pool + "/add_prefixes", `{"prefixes":["172.17.0.0/16"]}`, "[172.16.0.0/15]"},

		"security-groups-remote-address-group": {"GET /security-group-rules", "", "remote_address_group_id:" + addresses},
	}
}

// A member shares a network with one project, which can then use it. The policy stays while it does.
func TestRBAC_SharesANetworkWithOneProject(t *testing.T) {
	a := newAPI(t)
	n := a.network("demo", "")
	a.subnet("demo", n, `"cidr":"10.0.0.0/24"`)
	toOther := grant("network", n, "shared", a.Projs["other"])
	a.refused(404, "NetworkNotFound", "POST", "/v2.0/rbac-policies", "other", `{"rbac_policy":{`+toOther+`}}`)
	a.refused(403, "PolicyNotAuthorized", "POST", "/v2.0/rbac-policies", "demo", `{"rbac_policy":{`+grant("network", n, "shared", "*")+`}}`)
	a.refused(400, "InvalidInput", "POST", "/v2.0/rbac-policies", "demo", `{"rbac_policy":{`+grant("qos_policy", n, "shared", "x")+`}}`)
	policy := a.share("demo", toOther)
	a.refused(409, "DuplicateRbacPolicy", "POST", "/v2.0/rbac-policies", "demo", `{"rbac_policy":{`+toOther+`}}`)
	a.contains("other", "networks/"+n, "shared:true")
	a.contains("demo", "networks/"+n, "shared:false")
	port := a.port("other", n, "")["id"].(string)
	a.refused(404, "RbacPolicyNotFound", "DELETE", policy, "other", "")
	a.refused(409, "RbacPolicyInUse", "DELETE", policy, "demo", "")
	a.refused(409, "RbacPolicyInUse", "PUT", policy, "demo", `{"rbac_policy":{"target_tenant":"third"}}`)
	a.want(200, "PUT", "/v2.0/networks/"+n, "admin", `{"network":{"shared":true}}`)
	a.want(200, "PUT", "/v2.0/networks/"+n, "admin", `{"network":{"shared":false}}`)
	a.want(204, "DELETE", "/v2.0/ports/"+port, "other", "")
	a.want(200, "PUT", policy, "demo", `{"rbac_policy":{"target_tenant":"third"}}`)
	a.refused(404, "NetworkNotFound", "GET", "/v2.0/networks/"+n, "other", "")
	a.want(204, "DELETE", "/v2.0/networks/"+n, "demo", "")
	a.refused(404, "RbacPolicyNotFound", "GET", policy, "demo", "")
}

// The attributes shared and router:external are policies for all projects, and the other way round.
func TestRBAC_AttributesOfANetworkArePolicies(t *testing.T) {
	a := newAPI(t)
	n := a.network("admin", `"router:external":true`)
	a.subnet("admin", n, `"cidr":"203.0.113.0/24"`)
	policy := "/v2.0/rbac-policies/" + ids(t, a.want(200, "GET", "/v2.0/rbac-policies?target_tenant=*", "admin", ""), "rbac_policies", nil)
	a.want(200, "PUT", policy, "admin", fmt.Sprintf(`{"rbac_policy":{"target_tenant":%q}}`, a.Projs["demo"]))
	gateway := fmt.Sprintf(`"external_gateway_info":{"network_id":%q}`, n)
	a.refused(404, "NetworkNotFound", "POST", "/v2.0/routers", "other", `{"router":{`+gateway+`}}`)
	router := a.add("demo", "routers", "router", gateway)
	a.refused(409, "RbacPolicyInUse", "DELETE", policy, "admin", "")
	a.refused(400, "InvalidInput", "PUT", "/v2.0/networks/"+n, "admin", `{"network":{"is_default":true}}`)
	a.want(204, "DELETE", "/v2.0/routers/"+router, "demo", "")
	a.want(204, "DELETE", policy, "admin", "")
	a.contains("admin", "networks/"+n, "router:external:false")

	policy = a.share("admin", grant("network", n, "shared", "*"))
	a.contains("other", "networks/"+n, "shared:true")
	a.want(200, "PUT", "/v2.0/networks/"+n, "admin", `{"network":{"shared":false,"router:external":true,"is_default":true}}`)
	a.refused(404, "RbacPolicyNotFound", "GET", policy, "admin", "")
	a.contains("other", "networks/"+n, "shared:false", "is_default:true")
	a.refused(409, "DefaultExternalNetworkExists", "POST", "/v2.0/networks", "admin", `{"network":{"router:external":true,"is_default":true}}`)
}

// Another project uses a shared security group and a shared address group, and cannot change them.
func TestRBAC_SharedGroupsAreForUseOnly(t *testing.T) {
	a := newAPI(t)
	group := a.group("demo", `"name":"web"`)
	addresses := a.add("demo", "address-groups", "address_group", "")
	n, own := a.network("other", ""), a.group("other", `"name":"own"`)
	listed := ruleBody(own, fmt.Sprintf(`"direction":"ingress","remote_address_group_id":%q`, addresses))
	a.refused(404, "AddressGroupNotFound", "POST", "/v2.0/security-group-rules", "other", listed)
	policies := []string{a.share("demo", grant("security_group", group, "shared", a.Projs["other"])),
		a.share("demo", grant("address_group", addresses, "shared", a.Projs["other"]))}
	a.contains("other", "security-groups?shared=true", "name:web")
	a.port("other", n, fmt.Sprintf(`"security_groups":[%q]`, group))
	a.want(201, "POST", "/v2.0/security-group-rules", "other", listed)

	g, _ := a.Local().SecurityGroup(cluster.SecurityGroupID(group))
	a.refused(403, "PolicyNotAuthorized", "DELETE", "/v2.0/security-group-rules/"+string(a.Local().SecurityGroupRules(g)[0].ID), "other", "")
	a.refused(404, "SecurityGroupNotFound", "POST", "/v2.0/security-group-rules", "other", ruleBody(group, `"direction":"ingress"`))
	a.refused(403, "PolicyNotAuthorized", "PUT", "/v2.0/security-groups/"+group, "other", `{"security_group":{"name":"x"}}`)
	a.refused(403, "PolicyNotAuthorized", "DELETE", "/v2.0/security-groups/"+group, "other", "")
	a.refused(403, "PolicyNotAuthorized", "PUT", "/v2.0/address-groups/"+addresses+"/add_addresses", "other", `{"addresses":["0.0.0.0/0"]}`)
	for _, policy := range policies {
		a.refused(409, "RbacPolicyInUse", "DELETE", policy, "demo", "")
	}
	a.refused(404, "AddressGroupNotFound", "PUT", "/v2.0/address-groups/"+addresses, "other", `{"address_group":{"name":"mine"}}`)
	a.refused(409, "AddressGroupInUse", "DELETE", "/v2.0/address-groups/"+addresses, "demo", "")
	res, err := a.Propose(t.Context(), cluster.Command{Op: &cluster.DeleteProject{ID: a.Projs["demo"]}})
	if err == nil && res.Err == nil {
		t.Error("the project that shares the groups was deleted")
	}
	if err := a.Local().Verify(); err != nil {
		t.Error(err)
	}
}

func TestAddressGroup_AddressesAreAddedAndRemoved(t *testing.T) {
	a := newAPI(t)
	id := a.add("demo", "address-groups", "address_group", `"addresses":["10.0.0.7/24","10.0.0.0/24"]`)
	path := "/v2.0/address-groups/" + id
	a.want(200, "PUT", path+"/add_addresses", "demo", `{"addresses":["FD00::1"]}`)
	a.contains("demo", "address-groups/"+id, "addresses:[10.0.0.0/24 fd00::1/128]")
	a.refused(400, "AddressesAlreadyExist", "PUT", path+"/add_addresses", "demo", `{"addresses":["fd00::1"]}`)
	a.refused(404, "AddressesNotFound", "PUT", path+"/remove_addresses", "demo", `{"addresses":["fd00::2"]}`)
	a.refused(400, "HTTPBadRequest", "PUT", path+"/add_addresses", "demo", `{"addresses":["x"]}`)
	a.refused(400, "HTTPBadRequest", "PUT", path, "demo", `{"address_group":{"addresses":[]}}`)
	a.want(200, "PUT", path+"/remove_addresses", "demo", `{"addresses":["10.0.0.0/24"]}`)
	a.want(200, "PUT", path+"/tags", "demo", `{"tags":["office"]}`)
	a.contains("demo", "address-groups?tags=office", "addresses:[fd00::1/128]")
	a.want(412, "DELETE", path, "demo", "", "If-Match", "revision_number=1")
	a.want(204, "DELETE", path, "demo", "")
}
