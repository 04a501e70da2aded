package network_test

import (
	"fmt"
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

func (a *api) qosPolicy(attributes string) string {
	a.t.Helper()
	return str(a.t, a.want(201, "POST", "/v2.0/qos/policies", "admin", `{"policy":{`+attributes+`}}`), "policy/id")
}

// trafficProofs are the requests, bodies and answers that show the extensions for QoS, trunks and logs.
func trafficProofs(a *api) map[string][3]string {
	policy, port := a.qosPolicy(""), a.port("admin", a.network("admin", ""), "")["id"].(string)
	a.want(201, "POST", "/v2.0/qos/policies/"+policy+"/bandwidth_limit_rules", "admin", `{"bandwidth_limit_rule":{"max_kbps":1}}`)
	a.want(201, "POST", "/v2.0/trunks", "admin", fmt.Sprintf(`{"trunk":{"port_id":%q}}`, port))
	public := a.network("admin", `"router:external":true`)
	a.subnet("admin", public, `"cidr":"198.18.0.0/24"`)
	floating := str(a.t, a.want(201, "POST", "/v2.0/floatingips", "admin", fmt.Sprintf(`{"floatingip":{"floating_network_id":%q}}`, public)), "floatingip/id")
	return map[string][3]string{
		"qos":                     {"GET /qos/rule-types", "", "dscp_marking"},
		"qos-bw-limit-direction":  {"GET /qos/policies/" + policy, "", "direction:egress"},
		"qos-default":             {"GET /qos/policies/" + policy, "", "is_default:false"},
		"qos-fip":                 {"PUT /floatingips/" + floating, fmt.Sprintf(`{"floatingip":{"qos_policy_id":%q}}`, policy), policy},
		"qos-port-network-policy": {"GET /ports/" + port, "", "qos_network_policy_id:"},
		"qos-rule-type-details":   {"GET /qos/rule-types/bandwidth_limit", "", "max_burst_kbps"},
		"trunk":                   {"GET /trunks", "", port},
		"trunk-details":           {"GET /ports/" + port, "", "trunk_id:"},
		"logging":                 {"GET /log/loggable-resources", "", "security_group"},
	}
}

func TestQoSRules_AreCheckedAndShownInTheirPolicy(t *testing.T) {
	a := newAPI(t)
	policy := "/v2.0/qos/policies/" + a.qosPolicy(`"shared":true`)
	limits, marks := policy+"/bandwidth_limit_rules", policy+"/dscp_marking_rules"
	id := str(t, a.want(201, "POST", limits, "admin", `{"bandwidth_limit_rule":{"max_kbps":"1000"}}`), "bandwidth_limit_rule/id")
	a.refused(409, "QoSRulesConflict", "POST", limits, "admin", `{"bandwidth_limit_rule":{"max_kbps":5,"direction":"EGRESS"}}`)
	for _, bad := range []string{`"direction":"ingress"`, `"max_kbps":-1,"direction":"ingress"`, `"max_kbps":1,"direction":"up"`, `"dscp_mark":8`} {
		a.want(400, "POST", limits, "admin", `{"bandwidth_limit_rule":{`+bad+`}}`)
	}
	a.want(400, "POST", marks, "admin", `{"dscp_marking_rule":{"dscp_mark":7}}`)
	a.want(201, "POST", marks, "admin", `{"dscp_marking_rule":{"dscp_mark":0}}`)
	a.want(200, "PUT", limits+"/"+id, "admin", `{"bandwidth_limit_rule":{"direction":"ingress"}}`)
	a.want(404, "GET", marks+"/"+id, "admin", "")
	rules := a.want(200, "GET", policy, "demo", "")["policy"].(map[string]any)["rules"].([]any)
	limit, mark := rules[0].(map[string]any), rules[1].(map[string]any)
	if got := fmt.Sprint(limit["max_kbps"], " ", limit["direction"], " ", mark["dscp_mark"], " ", mark["type"]); got != "1000 ingress 0 dscp_marking" {
		t.Errorf("the rules are %v", rules)
	}
	a.want(403, "DELETE", limits+"/"+id, "demo", "")
	a.want(204, "DELETE", limits+"/"+id, "admin", "")
	a.want(404, "DELETE", limits+"/"+id, "admin", "")
}

// Members use the policies that they see. They change none, and cannot remove a hidden one.
func TestQoSPolicies_BindMembers(t *testing.T) {
	a := newAPI(t)
	a.want(403, "POST", "/v2.0/qos/policies", "demo", `{"policy":{}}`)
	hidden, shared := a.qosPolicy(""), a.qosPolicy(`"shared":true`)
	own := a.qosPolicy(fmt.Sprintf(`"project_id":%q,"is_default":true`, a.Projs["demo"]))
	a.refused(409, "QoSPolicyDefaultAlreadyExists", "POST", "/v2.0/qos/policies", "admin",
		fmt.Sprintf(`{"policy":{"project_id":%q,"is_default":true}}`, a.Projs["demo"]))
	a.want(403, "PUT", "/v2.0/qos/policies/"+own, "demo", `{"policy":{"name":"mine"}}`)
	network := a.network("demo", "")
	a.subnet("demo", network, `"cidr":"10.0.0.0/24"`)
	port := a.port("demo", network, fmt.Sprintf(`"qos_policy_id":%q`, shared))
	if port["qos_policy_id"] != shared || port["qos_network_policy_id"] != own {
		t.Errorf("the port is %v", port)
	}
	a.refused(409, "QosPolicyInUse", "DELETE", "/v2.0/qos/policies/"+own, "admin", "")
	a.refused(409, "QosPolicyInUse", "PUT", "/v2.0/qos/policies/"+shared, "admin", `{"policy":{"shared":false}}`)
	path, hide := "/v2.0/ports/"+port["id"].(string), fmt.Sprintf(`{"port":{"qos_policy_id":%q}}`, hidden)
	a.refused(404, "QosPolicyNotFound", "PUT", path, "demo", hide)
	a.want(200, "PUT", path, "admin", hide)
	a.want(403, "PUT", path, "demo", `{"port":{"qos_policy_id":null}}`)
	a.want(200, "PUT", path, "demo", `{"port":{"name":"still limited"}}`)
	a.want(204, "DELETE", "/v2.0/qos/policies/"+shared, "admin", "")
}

func TestTrunks_TakeOnlyTheCallersPorts(t *testing.T) {
	a := newAPI(t)
	port := func(token string) string { return a.port(token, a.network(token, ""), "")["id"].(string) }
	subports := func(id string, vlan int) string {
		return fmt.Sprintf(`"sub_ports":[{"port_id":%q,"segmentation_type":"vlan","segmentation_id":%d}]`, id, vlan)
	}
	parent, sub, foreign := port("demo"), port("demo"), port("other")
	a.want(404, "POST", "/v2.0/trunks", "demo", fmt.Sprintf(`{"trunk":{"port_id":%q}}`, foreign))
	trunk := "/v2.0/trunks/" + str(t, a.want(201, "POST", "/v2.0/trunks", "demo", fmt.Sprintf(`{"trunk":{"port_id":%q}}`, parent)), "trunk/id")
	a.want(404, "PUT", trunk+"/add_subports", "demo", "{"+subports(foreign, 7)+"}")
	a.want(400, "PUT", trunk+"/add_subports", "demo", "{"+subports(sub, 0)+"}")
	if got := a.want(200, "PUT", trunk+"/add_subports", "demo", "{"+subports(sub, 7)+"}"); got["status"] != "DOWN" || len(got["sub_ports"].([]any)) != 1 {
		t.Errorf("the trunk is %v", got)
	}
	if owner := str(t, a.want(200, "GET", "/v2.0/ports/"+sub, "demo", ""), "port/device_owner"); owner != cluster.OwnerSubport {
		t.Errorf("the subport's owner is %q", owner)
	}
	a.refused(409, "TrunkPortInUse", "PUT", trunk+"/add_subports", "demo", "{"+subports(parent, 8)+"}")
	a.refused(409, "DuplicateSubPort", "PUT", trunk+"/add_subports", "demo", "{"+subports(port("demo"), 7)+"}")
	a.refused(409, "SubPortMtuGreaterThanTrunkPortMtu", "POST", "/v2.0/trunks", "demo",
		fmt.Sprintf(`{"trunk":{"port_id":%q,%s}}`, a.port("demo", a.network("demo", `"mtu":1300`), "")["id"], subports(port("demo"), 7)))
	a.refused(409, "PortInUseAsSubPort", "DELETE", "/v2.0/ports/"+sub, "demo", "")
	a.refused(409, "PortInUseAsTrunkParent", "DELETE", "/v2.0/ports/"+parent, "demo", "")
	a.want(200, "PUT", trunk, "demo", `{"trunk":{"admin_state_up":false}}`)
	a.refused(409, "TrunkDisabled", "PUT", trunk+"/remove_subports", "demo", "{"+subports(sub, 7)+"}")
	a.want(200, "PUT", trunk, "demo", `{"trunk":{"admin_state_up":true}}`)
	a.want(200, "PUT", trunk+"/remove_subports", "demo", "{"+subports(sub, 7)+"}")
	a.want(204, "DELETE", "/v2.0/ports/"+sub, "demo", "")
}

// A log that would miss accepted packets is refused. A log ends with its port.
func TestLogs_AreOnlyOfDrops(t *testing.T) {
	a := newAPI(t)
	port := a.port("demo", a.network("demo", ""), "")["id"].(string)
	body := func(more string) string {
		return fmt.Sprintf(`{"log":{"resource_type":"security_group","target_id":%q%s}}`, port, more)
	}
	a.want(403, "POST", "/v2.0/log/logs", "demo", body(""))
	a.want(400, "POST", "/v2.0/log/logs", "admin", body(`,"event":"ALL"`))
	a.refused(400, "InvalidResourceConstraint", "POST", "/v2.0/log/logs", "admin", body(fmt.Sprintf(`,"resource_id":%q`, a.group("demo", `"name":"unused"`))))
	log := "/v2.0/log/logs/" + str(t, a.want(201, "POST", "/v2.0/log/logs", "admin", body(`,"event":"DROP"`)), "log/id")
	a.want(204, "DELETE", "/v2.0/ports/"+port, "demo", "")
	a.want(404, "GET", log, "admin", "")
	a.refused(404, "TargetResourceNotFound", "POST", "/v2.0/log/logs", "admin", body(""))
}

func TestQoSPolicies_HaveTheirTagsUnderBothPaths(t *testing.T) {
	a := newAPI(t)
	tags := "/policies/" + a.qosPolicy(`"shared":true`) + "/tags"
	a.want(200, "PUT", "/v2.0"+tags, "admin", `{"tags":["gold"]}`)
	a.want(204, "GET", "/v2.0/qos"+tags+"/gold", "demo", "")
	a.want(403, "DELETE", "/v2.0"+tags, "demo", "")
	a.want(204, "DELETE", "/v2.0"+tags+"/gold", "admin", "")
	a.want(404, "GET", "/v2.0/qos"+tags+"/gold", "admin", "")
}
