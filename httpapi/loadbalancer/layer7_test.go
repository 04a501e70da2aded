package loadbalancer_test

import (
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"path"
	"strings"
	"testing"
	"time"

	"software.sslmate.com/src/go-pkcs12"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/testenv"
)

const barbican = "/key-manager/v1"

// store creates a secret or a container, and returns its URL.
func (a *api) store(token, kind, body string) string {
	a.t.Helper()
	code, answer := a.send(token, "POST", barbican+"/"+kind+"s/", body)
	var created map[string]string
	if json.Unmarshal([]byte(answer), &created) != nil || code != 201 {
		a.t.Fatalf("store a %s: %d %s", kind, code, answer)
	}
	return created[kind+"_ref"]
}

func (a *api) secret(token, payload string) string {
	return a.store(token, "secret", fmt.Sprintf(`{"payload":%q,"payload_content_type":"application/octet-stream","payload_content_encoding":"base64"}`,
		base64.StdEncoding.EncodeToString([]byte(payload))))
}

// A listener takes a certificate in each form, and keeps it when the secret is deleted. Unusable ones
// are refused with the cause, and no answer has the key.
func TestListener_TerminatesTLSWithASecretOfItsProject(t *testing.T) {
	a := newAPI(t)
	b, _, _ := a.chain()
	certificate, key := testenv.SelfSigned(t, "web.example")
	_, otherKey := testenv.SelfSigned(t, "web.example")
	expired, expiredKey := testenv.SelfSignedUntil(t, "web.example", time.Now().Add(-time.Minute))
	pair := must(tls.X509KeyPair([]byte(certificate), []byte(key)))
	bundle := func(password string) string {
		return string(must(pkcs12.Modern.Encode(pair.PrivateKey, pair.Leaf, nil, password)))
	}
	file := a.secret("demo", bundle(""))
	container := a.store("demo", "container", fmt.Sprintf(`{"type":"certificate","secret_refs":[{"name":"private_key","secret_ref":%q},`+
		`{"name":"certificate","secret_ref":%q}]}`, a.secret("demo", key), a.secret("demo", certificate)))
	l := lbaas + "/listeners/" + a.create("/listeners", `{"listener":{"loadbalancer_id":%q,"protocol":"TERMINATED_HTTPS","protocol_port":443,`+
		`"default_tls_container_ref":%q,"sni_container_refs":[%q,%q]}}`, b, file, container, a.secret("demo", key+certificate))
	for ref, cause := range map[string]string{
		a.secret("demo", certificate+otherKey): "does not match", a.secret("demo", bundle("pass")): "has a password",
		a.secret("demo", key): "both a valid certificate", a.secret("demo", "text"): "neither PEM",
		a.secret("other", certificate+key): "no such secret", key: "not a URL", a.secret("demo", expired+expiredKey): "expired at",
	} {
		a.expect(400, cause, "demo", "PUT", l, fmt.Sprintf(`{"listener":{"default_tls_container_ref":%q}}`, ref))
	}
	a.expect(400, "tls_ciphers", "demo", "PUT", l, `{"listener":{"tls_ciphers":"AES\n\tuser root"}}`)
	a.expect(400, "not OpenSSL's name", "demo", "PUT", l, `{"listener":{"tls_ciphers":"TLS_AES_256_GCM_SHA384:TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384"}}`)
	a.expect(400, "no cipher for TLSv1.2", "demo", "PUT", l, `{"listener":{"tls_ciphers":"TLS_AES_256_GCM_SHA384","tls_versions":["TLSv1.2"]}}`)
	secret := barbican + "/secrets/" + path.Base(file)
	for token, status := range map[string]int{"demo": 200, "viewer": 403, "other": 404, "admin": 404} {
		a.expect(status, "", token, "GET", secret+"/payload", "")
	}
	a.expect(200, `"total":1`, "other", "GET", barbican+"/secrets", "")
	a.expect(204, "", "demo", "DELETE", secret, "")
	if code, answer := a.send("demo", "PUT", l, `{"listener":{"name":"web"}}`); code != 200 || !strings.Contains(answer, file) || strings.Contains(answer, "PRIVATE") {
		t.Errorf("after the secret's deletion: %d %s", code, answer)
	}
	for _, c := range must2(a.Local().LoadBalancer(cluster.LoadBalancerID(b))).Listeners[1].TLS.Certificates() {
		if string(c.PEM) != certificate+key {
			t.Errorf("the copy of %s differs", c.Ref)
		}
	}
}

func must2[T any](value T, _ bool) T { return value }

// Policies change their action and position. Text that is not a valid part of HTTP is refused.
func TestPolicies_AreCheckedAndOrdered(t *testing.T) {
	a := newAPI(t)
	b, _, tcpPool := a.chain()
	l := a.create("/listeners", `{"listener":{"loadbalancer_id":%q,"protocol":"HTTP","protocol_port":81,"l7policies":[{"action":"REDIRECT_TO_POOL",`+
		`"redirect_pool":{"protocol":"HTTP","lb_algorithm":"LEAST_CONNECTIONS"},"rules":[{"type":"PATH","compare_type":"REGEX","value":"^/a"}]}]}}`, b)
	p := lbaas + "/l7policies/" + a.create("/l7policies", `{"l7policy":{"listener_id":%q,"action":"REJECT"}}`, l)
	a.expect(200, `"position":2`, "demo", "GET", p, "")
	a.expect(200, `"position":1`, "demo", "PUT", p, `{"l7policy":{"position":1}}`)
	a.expect(200, `"redirect_http_code":302`, "demo", "PUT", p, `{"l7policy":{"redirect_url":"https://example.org/"}}`)
	a.expect(200, `"redirect_url":null`, "demo", "PUT", p, `{"l7policy":{"action":"REJECT"}}`)
	a.expect(400, "URL", "demo", "PUT", p, `{"l7policy":{"redirect_url":"https://example.org/\r\nSet-Cookie: a"}}`)
	a.expect(400, "pool protocol", "demo", "PUT", p, `{"l7policy":{"redirect_pool_id":"`+tcpPool+`"}}`)
	for rule, cause := range map[string]string{
		`"PATH","compare_type":"REGEX","value":"(a"`:                   "missing closing )",
		`"PATH","compare_type":"REGEX","value":"^/[\\w-.]+/x"`:         "part of a range",
		`"PATH","compare_type":"STARTS_WITH","value":"api"`:            "slash",
		`"PATH","compare_type":"EQUAL_TO","value":"/\n\tuser\troot"`:   "printable",
		`"HEADER","compare_type":"EQUAL_TO","value":"a","key":"a) or"`: "key",
		`"COOKIE","compare_type":"EQUAL_TO","value":"a","key":"$a"`:    "begin with $",
		`"COOKIE","compare_type":"EQUAL_TO","value":"a"`:               "key",
	} {
		a.expect(400, cause, "demo", "POST", p+"/rules", `{"rule":{"type":`+rule+`}}`)
	}
	a.expect(400, "begin with $", "demo", "PUT", lbaas+"/pools/"+tcpPool, `{"pool":{"session_persistence":{"type":"APP_COOKIE","cookie_name":"$a"}}}`)
	a.expect(400, "insert_headers", "demo", "PUT", lbaas+"/listeners/"+l, `{"listener":{"insert_headers":{"X-Mine":"true"}}}`)
	a.expect(200, `"rules":[]`, "demo", "GET", p+"/rules", "")
	a.expect(200, `"action":"REDIRECT_TO_POOL"`, "demo", "GET", lbaas+"/loadbalancers/"+b+"/status", "")
	revision := must2(a.Local().LoadBalancer(cluster.LoadBalancerID(b))).Revision
	a.Must(&cluster.ReportBalancerFault{ID: cluster.LoadBalancerID(b), Node: a.Node.ID, Revision: revision, Fault: "refused"})
	a.expect(200, `"provisioning_status":"ERROR"`, "demo", "GET", lbaas+"/loadbalancers/"+b, "")
}

// An earlier release stored a rule that is now refused. It can be turned off and corrected.
func TestRule_StaysEditable(t *testing.T) {
	a := newAPI(t)
	b, _, _ := a.chain()
	l := a.create("/listeners", `{"listener":{"loadbalancer_id":%q,"protocol":"HTTP","protocol_port":81}}`, b)
	policy := a.create("/l7policies", `{"l7policy":{"listener_id":%q,"action":"REJECT"}}`, l)
	a.Must(&cluster.ChangeLoadBalancer{ID: cluster.LoadBalancerID(b), Put: cluster.BalancerParts{Rules: []cluster.BalancerRule{
		{BalancerPart: cluster.BalancerPart{ID: "old"}, Policy: policy, Type: "PATH", Compare: "REGEX", Value: `[\w-.]`},
	}}})
	rule := lbaas + "/l7policies/" + policy + "/rules/old"
	a.expect(200, `"admin_state_up":false`, "demo", "PUT", rule, `{"rule":{"admin_state_up":false,"value":"[\\w-.]"}}`)
	a.expect(400, "range", "demo", "PUT", rule, `{"rule":{"value":"[\\w-.]+"}}`)
	a.expect(200, "", "demo", "PUT", rule, `{"rule":{"value":"[\\w.-]"}}`)
}

// An IPv6 member needs an IPv6 subnet on the network, where the load balancer then keeps an address.
func TestMember_MayBeOfTheOtherVersion(t *testing.T) {
	a := newAPI(t)
	b, _, p := a.chain()
	const member = `{"member":{"address":"fd00::99","protocol_port":80}}`
	a.expect(400, "no subnet of the member's version", "demo", "POST", lbaas+"/pools/"+p+"/members", member)
	a.createAs("demo", neutron+"/subnets", `{"subnet":{"network_id":%q,"ip_version":6,"cidr":"fd00::/64"}}`, a.network)
	a.create("/pools/"+p+"/members", member)
	port := neutron + "/ports/" + string(must2(a.Local().LoadBalancer(cluster.LoadBalancerID(b))).Port)
	a.expect(200, `"fd00::`, "demo", "GET", port, "")
	a.expect(409, "reaches members from", "demo", "PUT", port, `{"port":{"fixed_ips":[{"ip_address":"10.1.0.2"}]}}`)
}

// An administrator offers a flavor. Neither it nor its profile can change under a load balancer.
func TestFlavors_StayWhileTheyAreUsed(t *testing.T) {
	a := newAPI(t)
	const profile = `{"flavorprofile":{"name":"big","provider_name":"amphora","flavor_data":%q}}`
	a.expect(400, "compute_flavor", "admin", "POST", lbaas+"/flavorprofiles", fmt.Sprintf(profile, `{"compute_flavor":"1"}`))
	a.expect(403, "Policy", "demo", "POST", lbaas+"/flavorprofiles", fmt.Sprintf(profile, `{}`))
	p := a.createAs("admin", lbaas+"/flavorprofiles", profile, `{"threads":2}`)
	f := a.createAs("admin", lbaas+"/flavors", `{"flavor":{"name":"big","flavor_profile_id":%q}}`, p)
	b := a.create("/loadbalancers", `{"loadbalancer":{"vip_subnet_id":%q,"flavor_id":%q}}`, a.subnet, f)
	a.expect(409, "in use", "admin", "PUT", lbaas+"/flavorprofiles/"+p, fmt.Sprintf(profile, `{}`))
	a.expect(409, "in use", "admin", "DELETE", lbaas+"/flavors/"+f, "")
	a.expect(409, "No other node", "admin", "PUT", lbaas+"/loadbalancers/"+b+"/failover", "")
	a.expect(204, "", "demo", "DELETE", lbaas+"/loadbalancers/"+b, "")
	a.expect(204, "", "admin", "DELETE", lbaas+"/flavors/"+f, "")
	a.expect(204, "", "admin", "DELETE", lbaas+"/flavorprofiles/"+p, "")
}

// No secret makes either service fail.
func FuzzSecret(f *testing.F) {
	f.Add("-----BEGIN CERTIFICATE-----\nAA==\n-----END CERTIFICATE-----", "text/plain", "", "2100-01-01T00:00:00")
	f.Add("MIIBAA==", "application/octet-stream", "base64", "")
	f.Add("", "text/html", "gzip", "yesterday")
	f.Fuzz(func(t *testing.T, payload, contentType, encoding, expiration string) {
		a := newAPI(t)
		b, _, _ := a.chain()
		code, answer := a.send("demo", "POST", barbican+"/secrets", string(must(json.Marshal(map[string]string{
			"payload": payload, "payload_content_type": contentType, "payload_content_encoding": encoding, "expiration": expiration,
		}))))
		var created map[string]any
		if json.Unmarshal([]byte(answer), &created) == nil && code == 201 {
			code, answer = a.send("demo", "POST", lbaas+"/listeners", fmt.Sprintf(`{"listener":{"loadbalancer_id":%q,"protocol":"TERMINATED_HTTPS",`+
				`"protocol_port":443,"default_tls_container_ref":%q}}`, b, created["secret_ref"]))
		}
		if code >= 500 {
			t.Errorf("%d %s", code, answer)
		}
	})
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
