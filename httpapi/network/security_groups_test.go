package network_test

import (
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest/resttest"
)

// The default security group is looked for as stock clients do: by an ID that is none, and by name. It lets everything through, and is
// on every filtered port.
func TestSecurityGroups_EachProjectHasADefaultOne(t *testing.T) {
	golden := resttest.LoadGoldens(t, "testdata/shapes.txt")
	a := newAPI(t)
	own, admins := string(cluster.DefaultSecurityGroupID(a.Projs["demo"])), string(cluster.DefaultSecurityGroupID(a.Projs["admin"]))
	rules := []string{"/security_groups/*/security_group_rules/*/standard_attr_id"}
	golden.Check(t, "173-security-group-show#2", a.call("GET", "/v2.0/security-groups/default", "demo", ""))
	golden.Check(t, "173-security-group-show#3", a.call("GET", "/v2.0/security-groups?name=default", "demo", ""), append(rules,
		"/security_groups/*/security_group_rules/*/port_range_", "/security_groups/*/security_group_rules/*/protocol",
		"/security_groups/*/security_group_rules/*/remote_ip_prefix", "/security_groups/*/security_group_rules/*/normalized_cidr",
		"/security_groups/*/security_group_rules/*/description")...)
	golden.Check(t, "170-security-group-list", a.call("GET", "/v2.0/security-groups?fields=id&fields=name&fields=description&fields=project_id&fields=tags", "demo", ""))

	names := map[string]string{own: "own", admins: "admin's"}
	for query, want := range map[string]string{
		"?name=default": "admin's", "": "admin's", "?tenant_id=" + string(a.Projs["demo"]): "own", "?id=" + own: "own", "?project_id=nobody": "", "?name=web": "",
	} {
		if got := ids(t, a.want(200, "GET", "/v2.0/security-groups"+query, "admin", ""), "security_groups", names); got != want {
			t.Errorf("an administrator who asks for %q gets %q instead of %q", query, got, want)
		}
	}
	a.want(200, "GET", "/v2.0/security-groups/"+own, "admin", "")
	a.refused(404, "SecurityGroupNotFound", "GET", "/v2.0/security-groups/"+admins, "demo", "")
	if got := a.want(200, "GET", "/v2.0/security-groups?tenant_id="+string(a.Projs["admin"]), "demo", "")["security_groups"].([]any); len(got) != 0 {
		t.Errorf("a member sees the group of another project: %v", got)
	}

	a.refused(409, "SecurityGroupCannotUpdateDefault", "PUT", "/v2.0/security-groups/"+own, "demo", `{"security_group":{"name":"web"}}`)
	a.refused(409, "SecurityGroupDefaultAlreadyExists", "POST", "/v2.0/security-groups", "demo", `{"security_group":{"name":"default"}}`)
	a.refused(409, "SecurityGroupCannotRemoveDefault", "DELETE", "/v2.0/security-groups/"+own, "demo", "")
	a.want(204, "DELETE", "/v2.0/security-groups/"+own, "admin", "") // which deletes it as little as in Neutron
	a.want(200, "GET", "/v2.0/security-groups/"+own, "demo", "")

	n := a.network("demo", `"name":"lan"`)
	for attributes, want := range map[string]string{"": own, `"security_groups":["` + own + `"]`: own, `"port_security_enabled":false`: "", `"security_groups":[]`: ""} {
		var got []string
		for _, id := range a.port("demo", n, attributes)["security_groups"].([]any) {
			got = append(got, id.(string))
		}
		if strings.Join(got, " ") != want {
			t.Errorf("a port with %q has the groups %v", attributes, got)
		}
	}
	a.refused(404, "SecurityGroupNotFound", "POST", "/v2.0/ports", "demo", `{"port":{"network_id":"`+n+`","security_groups":["`+admins+`"]}}`)
	a.refused(400, "PortSecurityAndIPRequiredForSecurityGroups", "POST", "/v2.0/ports", "demo",
		`{"port":{"network_id":"`+n+`","port_security_enabled":false,"security_groups":["`+own+`"]}}`)
}

// group makes a security group, and gives its ID.
func (a *api) group(token, attributes string) string {
	a.t.Helper()
	return str(a.t, a.want(201, "POST", "/v2.0/security-groups", token, `{"security_group":{`+attributes+`}}`), "security_group/id")
}

func ruleBody(group, attributes string) string {
	return `{"security_group_rule":{"security_group_id":"` + group + `",` + attributes + `}}`
}

// A group is made as a stock client does it, gets a rule, is given to a port, and cannot go while the port has it. Its owner's readers read it, and others do not know it.
func TestSecurityGroups_AreMadeUsedAndDeleted(t *testing.T) {
	golden := resttest.LoadGoldens(t, "testdata/shapes.txt")
	a := newAPI(t)
	golden.Check(t, "169-security-group-create", a.call("POST", "/v2.0/security-groups", "demo", `{"security_group":{"name":"labsg","description":"labsg"}}`),
		"/security_group/security_group_rules/*/standard_attr_id", "/security_group/security_group_rules/*/description")
	labsg := ids(t, a.want(200, "GET", "/v2.0/security-groups?name=labsg", "demo", ""), "security_groups", nil)
	ssh := ruleBody(labsg, `"direction":"ingress","protocol":"tcp","port_range_min":22,"port_range_max":22,"ethertype":"IPv4","remote_ip_prefix":"0.0.0.0/0"`)
	golden.Check(t, "171-security-group-rule-create", a.call("POST", "/v2.0/security-group-rules", "demo", ssh), "/security_group_rule/tags")
	golden.Check(t, "174-security-group-rule-duplicate-409", a.call("POST", "/v2.0/security-group-rules", "demo", ssh))
	a.refused(409, "SecurityGroupRuleExists", "POST", "/v2.0/security-group-rules", "demo", ruleBody(labsg, `"direction":"ingress","protocol":6,"port_range_min":"22","port_range_max":"22"`))
	in := a.want(200, "GET", "/v2.0/security-group-rules?direction=ingress&security_group_id="+labsg, "viewer", "")["security_group_rules"].([]any)
	if len(in) != 1 || in[0].(map[string]any)["protocol"] != "tcp" {
		t.Fatalf("its rules are %v", in)
	}
	rule := "/v2.0/security-group-rules/" + str(t, in[0], "id")
	a.want(200, "GET", rule, "demo", "")
	a.refused(404, "SecurityGroupRuleNotFound", "GET", rule, "other", "")
	a.refused(404, "SecurityGroupNotFound", "GET", "/v2.0/security-groups/"+labsg, "other", "")
	a.refused(404, "SecurityGroupNotFound", "POST", "/v2.0/security-group-rules", "other", ssh)
	a.refused(403, "PolicyNotAuthorized", "DELETE", rule, "viewer", "")
	a.refused(403, "PolicyNotAuthorized", "POST", "/v2.0/security-groups", "viewer", `{"security_group":{"name":"x"}}`)

	path := "/v2.0/security-groups/" + labsg
	changed := a.want(200, "PUT", path, "demo", `{"security_group":{"name":"web","description":"of the shop","stateful":false}}`)["security_group"].(map[string]any)
	if changed["name"] != "web" || changed["stateful"] != false || len(changed["security_group_rules"].([]any)) != 3 {
		t.Errorf("it was changed to %v", changed)
	}
	a.want(200, "PUT", path+"/tags", "demo", `{"tags":["shop"]}`)
	if got := ids(t, a.want(200, "GET", "/v2.0/security-groups?tags=shop", "demo", ""), "security_groups", nil); got != labsg {
		t.Errorf("by its tag one finds %q", got)
	}

	n := a.network("demo", `"name":"lan"`)
	port := a.port("demo", n, `"security_groups":["`+labsg+`"]`)
	own := string(cluster.DefaultSecurityGroupID(a.Projs["demo"]))
	a.refused(409, "SecurityGroupConflict", "PUT", "/v2.0/ports/"+port["id"].(string), "demo", `{"port":{"security_groups":["`+labsg+`","`+own+`"]}}`)
	a.refused(409, "SecurityGroupInUse", "PUT", path, "demo", `{"security_group":{"stateful":true}}`)
	a.refused(409, "SecurityGroupInUse", "DELETE", path, "demo", "")
	if got := ids(t, a.want(200, "GET", "/v2.0/ports?security_groups="+labsg, "demo", ""), "ports", nil); got != port["id"] {
		t.Errorf("the group has the ports %q", got)
	}
	a.want(200, "PUT", "/v2.0/ports/"+port["id"].(string), "demo", `{"port":{"security_groups":["`+own+`"]}}`)
	a.want(204, "DELETE", rule, "demo", "")
	a.refused(404, "SecurityGroupRuleNotFound", "DELETE", rule, "demo", "")
	a.want(204, "DELETE", path, "demo", "")
	a.refused(404, "SecurityGroupNotFound", "GET", path, "demo", "")
}

// A user closes the default group by deleting what lets everything in.
func TestSecurityGroups_TheDefaultOneCanBeClosed(t *testing.T) {
	a := newAPI(t)
	own := string(cluster.DefaultSecurityGroupID(a.Projs["demo"]))
	for _, rule := range a.want(200, "GET", "/v2.0/security-group-rules?direction=ingress", "demo", "")["security_group_rules"].([]any) {
		a.want(204, "DELETE", "/v2.0/security-group-rules/"+str(t, rule, "id"), "demo", "")
	}
	if left := a.want(200, "GET", "/v2.0/security-group-rules?security_group_id="+own, "demo", "")["security_group_rules"].([]any); len(left) != 2 {
		t.Errorf("left are %v", left)
	}
	a.want(201, "POST", "/v2.0/security-group-rules", "demo", ruleBody(own, `"direction":"ingress","ethertype":"ipv6","protocol":"icmp","remote_ip_prefix":"fd00::1"`))
	made := a.want(200, "GET", "/v2.0/security-group-rules?direction=ingress", "demo", "")["security_group_rules"].([]any)[0].(map[string]any)
	if made["protocol"] != "ipv6-icmp" || made["remote_ip_prefix"] != "fd00::1/128" || made["ethertype"] != "IPv6" {
		t.Errorf("the rule is %v", made)
	}
}

// Whoever switches port security off says that the port's groups go, too. Nobody opens a closed port by mistake.
func TestPorts_WithGroupsKeepPortSecurity(t *testing.T) {
	a := newAPI(t)
	port := "/v2.0/ports/" + a.port("demo", a.network("demo", `"name":"lan"`), "")["id"].(string)
	a.refused(409, "PortSecurityPortHasSecurityGroup", "PUT", port, "demo", `{"port":{"port_security_enabled":false}}`)
	a.want(200, "PUT", port, "demo", `{"port":{"port_security_enabled":false,"security_groups":[]}}`)
	a.want(200, "PUT", port, "demo", `{"port":{"port_security_enabled":false,"name":"open"}}`)
}

// After an upgrade an administrator closes the default groups of others.
func TestSecurityGroups_AdministratorsCloseTheDefaultOneOfOthers(t *testing.T) {
	a := newAPI(t)
	list := "/v2.0/security-group-rules?direction=ingress&project_id=" + string(a.Projs["demo"])
	for _, rule := range a.want(200, "GET", list, "admin", "")["security_group_rules"].([]any) {
		path := "/v2.0/security-group-rules/" + str(t, rule, "id")
		a.refused(404, "SecurityGroupRuleNotFound", "DELETE", path, "other", "")
		a.want(204, "DELETE", path, "admin", "")
	}
	if left := a.want(200, "GET", list, "demo", "")["security_group_rules"].([]any); len(left) != 0 {
		t.Errorf("left are %v", left)
	}
}

// Neutron keeps a rule for all ports without a range. Clients look for it by that, to see whether it is there.
func TestSecurityGroupRules_AllPortsAreNoRange(t *testing.T) {
	a := newAPI(t)
	g := a.group("demo", `"name":"web"`)
	for attributes, want := range map[string]any{
		`"protocol":"tcp","port_range_min":1,"port_range_max":65535`: nil, `"protocol":"17","port_range_min":"1","port_range_max":"65535"`: nil,
		`"protocol":"tcp","port_range_min":1,"port_range_max":65534`: 1.0,
	} {
		made := a.want(201, "POST", "/v2.0/security-group-rules", "demo", ruleBody(g, `"direction":"ingress",`+attributes))["security_group_rule"].(map[string]any)
		if made["port_range_min"] != want {
			t.Errorf("%s: %v", attributes, made)
		}
	}
	a.refused(400, "SecurityGroupInvalidIcmpValue", "POST", "/v2.0/security-group-rules", "demo",
		ruleBody(g, `"direction":"ingress","protocol":"icmp","port_range_min":1,"port_range_max":65535`))
}

func TestSecurityGroupRules_BadOnesAreRefusedInNeutronsWords(t *testing.T) {
	a := newAPI(t)
	g := a.group("demo", `"name":"web"`)
	for attributes, kind := range map[string]string{
		`"direction":"ingress","protocol":"tcp","port_range_min":9,"port_range_max":8`:        "SecurityGroupInvalidPortRange",
		`"direction":"ingress","port_range_min":8,"port_range_max":8`:                         "SecurityGroupProtocolRequiredWithPorts",
		`"direction":"ingress","protocol":"tcp","port_range_min":"x"`:                         "SecurityGroupInvalidPortValue",
		`"direction":"ingress","protocol":"tcp","port_range_min":1,"port_range_max":99999`:    "SecurityGroupInvalidPortValue",
		`"direction":"ingress","protocol":"icmp","port_range_min":256`:                        "SecurityGroupInvalidIcmpValue",
		`"direction":"ingress","protocol":"bogus"`:                                            "SecurityGroupRuleInvalidProtocol",
		`"direction":"ingress","protocol":"256"`:                                              "SecurityGroupRuleInvalidProtocol",
		`"direction":"ingress","remote_ip_prefix":"fd00::/8"`:                                 "SecurityGroupRuleParameterConflict",
		`"direction":"ingress","remote_ip_prefix":"home"`:                                     "InvalidCIDR",
		`"direction":"ingress","remote_ip_prefix":"10.0.0.0/8","remote_group_id":"` + g + `"`: "SecurityGroupRemoteGroupAndRemoteIpPrefix",
		`"direction":"up"`:                        "HTTPBadRequest",
		`"protocol":"tcp"`:                        "HTTPBadRequest",
		`"direction":"ingress","ethertype":"IPX"`: "HTTPBadRequest",
	} {
		a.refused(400, kind, "POST", "/v2.0/security-group-rules", "demo", ruleBody(g, attributes))
	}
	a.refused(404, "SecurityGroupNotFound", "POST", "/v2.0/security-group-rules", "demo", ruleBody(g, `"direction":"ingress","remote_group_id":"nobody"`))
	a.want(200, "PUT", "/v2.0/quotas/"+string(a.Projs["demo"]), "admin", `{"quota":{"security_group":2,"security_group_rule":6}}`)
	a.refused(409, "OverQuota", "POST", "/v2.0/security-groups", "demo", `{"security_group":{"name":"more"}}`)
	a.refused(409, "OverQuota", "POST", "/v2.0/security-group-rules", "demo", ruleBody(g, `"direction":"ingress"`))
}
