package loadbalancer_test

import (
	"fmt"
	"path"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/internal/testenv"
)

func TestSecrets_AreFilteredAndSorted(t *testing.T) {
	a := newAPI(t)
	a.store("demo", "secret", `{"name":"cert","bit_length":256,"expiration":"2100-01-01"}`)
	last := a.store("demo", "secret", `{"name":"key","bit_length":2048}`)
	for query, want := range map[string]string{
		"acl_only=false&name=cert": `"total":1`, "acl_only=True": `"total":0`, "bits=256": `"total":1`,
		"created=gt:2000-01-01,lt:2100-01-01T00:00:00Z": `"total":2`, "updated=gte:2100-01-01": `"total":0`,
		"expiration=2100-01-01T01:00:00%2B01:00": `"total":1`, "expiration=lt:2100-01-01": `"total":0`,
		"sort=status,bit_length:desc&limit=1": `"key"`, "sort=name,created:desc&limit=1": `"cert"`,
		"sort=name&limit=1&marker=" + last: `{"secrets":[]`,
	} {
		a.expect(200, want, "demo", "GET", barbican+"/secrets?"+query, "")
	}
	for name, value := range map[string]string{"created": "lt:noon", "sort": "name:up", "acl_only": "maybe", "color": "red"} {
		a.expect(400, name, "demo", "GET", barbican+"/secrets?"+name+"="+value, "")
	}
}

func TestSecrets_HaveMetadataAndTheDefaultACL(t *testing.T) {
	a := newAPI(t)
	secret := barbican + "/secrets/" + path.Base(a.secret("demo", "text"))
	m := secret + "/metadata"
	a.expect(201, "metadata_ref", "demo", "PUT", m, `{"metadata":{"Team":"web","old":"1"}}`)
	a.expect(201, `"new"`, "demo", "POST", m, `{"key":"new","value":""}`)
	a.expect(409, "already", "demo", "POST", m, `{"key":"new","value":"2"}`)
	a.expect(200, "shop", "demo", "PUT", m+"/Team", `{"key":"Team","value":"shop"}`)
	a.expect(204, "", "demo", "DELETE", m+"/old", "")
	a.expect(404, "", "demo", "GET", m+"/old", "")
	a.expect(403, "", "viewer", "DELETE", m+"/team", "")
	for _, bad := range []string{`null`, `{"a/b":""}`, `{"a":"","A":""}`, `{"a":1}`, `{"a":"` + strings.Repeat("x", 256) + `"}`} {
		a.expect(400, "", "demo", "PUT", m, `{"metadata":`+bad+`}`)
	}
	a.expect(200, `{"new":"","team":"shop"}`, "viewer", "GET", m, "")
	a.expect(201, "", "demo", "PUT", m, `{"metadata":{}}`)
	a.expect(200, `{"metadata":{}}`, "demo", "GET", m, "")
	for _, owner := range []string{secret, barbican + "/containers/" + path.Base(a.store("demo", "container", `{"type":"generic"}`))} {
		a.expect(200, "acl_ref", "demo", "PUT", owner+"/acl", `{"read":{"project-access":true,"users":[]}}`)
		a.expect(400, "by its project", "demo", "PATCH", owner+"/acl", `{"read":{"project-access":false}}`)
		a.expect(400, "by its project", "demo", "PUT", owner+"/acl", `{"read":{"users":["someone"]}}`)
		a.expect(200, "", "demo", "DELETE", owner+"/acl", "")
	}
}

// One request has options that Octavia only stores. The answer has them, and every part in full.
func TestCreate_ReturnsAllThatWasSent(t *testing.T) {
	a := newAPI(t)
	certificate, key := testenv.SelfSigned(t, "web.example")
	code, answer := a.send("demo", "POST", lbaas+"/loadbalancers", fmt.Sprintf(`{"loadbalancer":{"vip_subnet_id":%q,"listeners":[
		{"protocol":"TERMINATED_HTTPS","protocol_port":443,"sni_container_refs":[%q]},
		{"protocol":"HTTP","protocol_port":80,"tls_versions":["TLSv1.1"],"timeout_tcp_inspect":50,
		"l7policies":[{"action":"REJECT","rules":[{"type":"PATH","compare_type":"EQUAL_TO","value":"/admin"}]}],
		"default_pool":{"protocol":"HTTP","lb_algorithm":"ROUND_ROBIN","alpn_protocols":["h2"],"members":[{"address":"10.1.0.9","protocol_port":80}],
		"healthmonitor":{"type":"PING","delay":1,"timeout":1,"max_retries":1,"http_version":1.1,"domain_name":"a.example"}}}]}}`,
		a.subnet, a.secret("demo", certificate+key)))
	for _, want := range []string{`["TLSv1.1"]`, `"timeout_tcp_inspect":50`, `"REJECT"`, `"/admin"`, `["h2"]`, `"http_version":1.1`, "a.example"} {
		if code != 201 || !strings.Contains(answer, want) {
			t.Fatalf("got %d %s, want %s", code, answer, want)
		}
	}
	for b := range a.Local().LoadBalancers() {
		if served := b.Listeners[0].TLS.Certificates(); len(served) != 1 || string(served[0].PEM) != certificate+key {
			t.Error("the SNI certificate is not the default one")
		}
		for list, want := range map[string]string{
			fmt.Sprintf("/l7policies/%s/rules?l7policy_id=%[1]s", b.Policies[0].ID): "/admin",
			fmt.Sprintf("/pools/%s/members?pool_id=%[1]s", b.Pools[0].ID):           "10.1.0.9",
			"/pools?health_monitor_id=" + b.Monitors[0].ID:                          b.Pools[0].ID,
			"/listeners?tls_versions=TLSv1.1":                                       b.Listeners[1].ID,
		} {
			a.expect(200, want, "demo", "GET", lbaas+list, "")
			a.expect(200, `s":[],"`+path.Base(strings.Split(list, "?")[0])+"_links", "demo", "GET", lbaas+list+"0", "")
		}
	}
}

// The attribute is that of the port. A member cannot remove a policy that an administrator imposed.
func TestVirtualIP_HasAQoSPolicy(t *testing.T) {
	a := newAPI(t)
	shared, imposed := a.createAs("admin", neutron+"/qos/policies", `{"policy":{"shared":true}}`), a.createAs("admin", neutron+"/qos/policies", `{"policy":{}}`)
	b := lbaas + "/loadbalancers/" + a.create("/loadbalancers", `{"loadbalancer":{"vip_subnet_id":%q,"vip_qos_policy_id":%q}}`, a.subnet, shared)
	a.expect(200, shared, "demo", "GET", neutron+"/ports", "")
	impose, remove := `{"loadbalancer":{"vip_qos_policy_id":"`+imposed+`"}}`, `{"loadbalancer":{"vip_qos_policy_id":null}}`
	a.expect(200, `"vip_qos_policy_id":null`, "demo", "PUT", b, remove)
	a.expect(400, "not found", "demo", "PUT", b, impose)
	a.expect(200, imposed, "admin", "PUT", b, impose)
	a.expect(403, "administrator", "demo", "PUT", b, remove)
}
