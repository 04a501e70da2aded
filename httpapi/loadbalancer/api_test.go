package loadbalancer_test

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi"
	"github.com/kilonova/kilonova/httpapi/keymanager"
	"github.com/kilonova/kilonova/httpapi/loadbalancer"
	"github.com/kilonova/kilonova/httpapi/network"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/httpapi/rest/resttest"
)

const (
	lbaas   = "/load-balancer/v2/lbaas"
	neutron = "/network/v2.0"
)

// api is a cloud in which the project demo has a private network with the subnet 10.1.0.0/24.
type api struct {
	*resttest.Cloud
	t               testing.TB
	handler         http.Handler
	network, subnet string
}

func newAPI(t testing.TB) *api {
	c := resttest.NewCloud(t)
	a := &api{Cloud: c, t: t, handler: httpapi.New(httpapi.Config{
		LoadBalancer: loadbalancer.Router(c, c, nil), Network: network.Router(network.Config{Backend: c, Verifier: c}),
		KeyManager: keymanager.Router(c, c), Log: slog.New(slog.DiscardHandler),
	})}
	a.network, a.subnet = a.privateNetwork("demo", "10.1.0.0/24")
	return a
}

func (a *api) privateNetwork(project, cidr string) (network, subnet string) {
	network = rest.NewUUID()
	a.Must(&cluster.PutNetwork{Network: cluster.Network{
		ID: cluster.NetworkID(network), Project: a.Projs[project], Type: cluster.NetworkVXLAN, MTU: 1450, PortSecurity: true,
	}})
	return network, a.createAs(project, neutron+"/subnets", `{"subnet":{"network_id":%q,"ip_version":4,"cidr":%q}}`, network, cidr)
}

func (a *api) send(token, method, path, body string, header ...string) (int, string) {
	r := httptest.NewRequest(method, path, strings.NewReader(body))
	r.Header.Set(rest.TokenHeader, token)
	if len(header) > 0 {
		r.Header.Set(header[0], header[1])
	}
	w := httptest.NewRecorder()
	a.handler.ServeHTTP(w, r)
	return w.Code, w.Body.String()
}

// expect sends a request, and checks the status and a part of the body.
func (a *api) expect(status int, words, token, method, path, body string) {
	a.t.Helper()
	if code, answer := a.send(token, method, path, body); code != status || !strings.Contains(answer, words) {
		a.t.Errorf("%s %s %s: got %d %s, want %d with %q", method, path, body, code, answer, status, words)
	}
}

func (a *api) createAs(token, path, format string, args ...any) string {
	a.t.Helper()
	code, answer := a.send(token, "POST", path, fmt.Sprintf(format, args...))
	var created map[string]struct{ ID string }
	if err := json.Unmarshal([]byte(answer), &created); err != nil || code != http.StatusCreated {
		a.t.Fatalf("POST %s: %d %s", path, code, answer)
	}
	for _, resource := range created {
		return resource.ID
	}
	return ""
}

// create creates a resource of the service as demo, and returns its ID.
func (a *api) create(path, format string, args ...any) string {
	a.t.Helper()
	return a.createAs("demo", lbaas+path, format, args...)
}

// chain creates a load balancer, a TCP listener and its pool.
func (a *api) chain() (balancer, listener, pool string) {
	balancer = a.create("/loadbalancers", `{"loadbalancer":{"vip_network_id":%q}}`, a.network)
	listener = a.create("/listeners", `{"listener":{"loadbalancer_id":%q,"protocol":"TCP","protocol_port":"80"}}`, balancer)
	return balancer, listener, a.create("/pools", `{"pool":{"listener_id":%q,"protocol":"TCP","lb_algorithm":"ROUND_ROBIN"}}`, listener)
}

// Each request is wrong in one way. The answer names it, and the state stays as it was.
func TestRequests_AreRefusedByName(t *testing.T) {
	a := newAPI(t)
	b, l, p := a.chain()
	theirNetwork, theirSubnet := a.privateNetwork("other", "10.2.0.0/24")
	theirPort := a.createAs("other", neutron+"/ports", `{"port":{"network_id":%q}}`, theirNetwork)
	_, unrouted := a.privateNetwork("demo", "10.3.0.0/24")
	ids := strings.NewReplacer("$B", b, "$L", l, "$P", p, "$S", a.subnet)
	before, _ := a.Local().LoadBalancer(cluster.LoadBalancerID(b))
	const monitor = `{"healthmonitor":{"pool_id":"$P","delay":1,"timeout":1,"max_retries":1,`
	for _, c := range []struct {
		status               int
		words, request, body string
	}{
		{400, "VIP must contain", "POST /loadbalancers", `{"loadbalancer":{}}`},
		{400, "not found", "POST /loadbalancers", `{"loadbalancer":{"vip_subnet_id":"` + theirSubnet + `"}}`},
		{400, "not found", "POST /loadbalancers", `{"loadbalancer":{"vip_network_id":"` + theirNetwork + `"}}`},
		{400, "not found", "POST /loadbalancers", `{"loadbalancer":{"vip_port_id":"` + theirPort + `"}}`},
		{403, "Policy", "POST /loadbalancers", `{"loadbalancer":{"vip_subnet_id":"$S","project_id":"` + string(a.Projs["other"]) + `"}}`},
		{400, "'f5' is not enabled", "POST /loadbalancers", `{"loadbalancer":{"vip_subnet_id":"$S","provider":"f5"}}`},
		{400, "flavor_id", "POST /loadbalancers", `{"loadbalancer":{"vip_subnet_id":"$S","flavor_id":"x"}}`},
		{400, "vip_address", "PUT /loadbalancers/$B", `{"loadbalancer":{"vip_address":"10.1.0.9"}}`},
		{400, "with children", "DELETE /loadbalancers/$B", ``},
		{501, "statistics", "GET /loadbalancers/$B/stats", ``},
		{404, "Listener", "GET /listeners/$P", ``},
		{400, "colour", "GET /listeners?colour=red", ``},
		{400, "loadbalancer_id", "POST /listeners", `{"listener":{"protocol":"TCP","protocol_port":81}}`},
		{400, "default_tls_container_ref", "POST /listeners", `{"listener":{"loadbalancer_id":"$B","protocol":"TERMINATED_HTTPS","protocol_port":443}}`},
		{409, "Another Listener", "POST /listeners", `{"listener":{"loadbalancer_id":"$B","protocol":"TCP","protocol_port":80}}`},
		{400, "protocol_port", "POST /listeners", `{"listener":{"loadbalancer_id":"$B","protocol":"TCP","protocol_port":65536}}`},
		{400, "insert_headers", "PUT /listeners/$L", `{"listener":{"insert_headers":{"X-Forwarded-For":"true"}}}`},
		{400, "allowed_cidrs", "PUT /listeners/$L", `{"listener":{"allowed_cidrs":["10.0.0.0/8 } accept"]}}`},
		{409, "already has a default pool", "POST /pools", `{"pool":{"listener_id":"$L","protocol":"TCP","lb_algorithm":"SOURCE_IP"}}`},
		{501, "SCTP", "POST /pools", `{"pool":{"loadbalancer_id":"$B","protocol":"SCTP","lb_algorithm":"SOURCE_IP"}}`},
		{501, "tls_enabled", "PUT /pools/$P", `{"pool":{"tls_enabled":true}}`},
		{400, "HTTP_COOKIE", "PUT /pools/$P", `{"pool":{"session_persistence":{"type":"HTTP_COOKIE"}}}`},
		{400, "address", "POST /pools/$P/members", `{"member":{"address":"example.org","protocol_port":80}}`},
		{400, "not found", "POST /pools/$P/members", `{"member":{"address":"10.2.0.5","protocol_port":80,"subnet_id":"` + theirSubnet + `"}}`},
		{409, "No router", "POST /pools/$P/members", `{"member":{"address":"10.3.0.5","protocol_port":80,"subnet_id":"` + unrouted + `"}}`},
		{400, "weight", "PUT /pools/$P/members", `{"members":[{"address":"10.1.0.5","protocol_port":80},{"address":"10.1.0.6","protocol_port":80,"weight":257}]}`},
		{400, "members", "PUT /pools/$P/members", `{}`},
		{400, "url_path", "POST /healthmonitors", monitor + `"type":"TCP","url_path":"/"}}`},
		{400, "domain_name", "POST /healthmonitors", monitor + `"type":"HTTP","domain_name":"a\r\nb: c"}}`},
		{400, "expected_codes", "POST /healthmonitors", monitor + `"type":"HTTP","expected_codes":"204-200"}}`},
		{400, "UDP", "POST /healthmonitors", monitor + `"type":"UDP-CONNECT"}}`},
		{400, "type HTTP", "POST /l7policies", `{"l7policy":{"listener_id":"$L","action":"REJECT"}}`},
	} {
		method, path, _ := strings.Cut(ids.Replace(c.request), " ")
		a.expect(c.status, c.words, "demo", method, lbaas+path, ids.Replace(c.body))
	}
	a.expect(403, `"faultcode":"Client"`, "viewer", "DELETE", lbaas+"/pools/"+p, "")
	a.expect(200, `"loadbalancers":[]`, "other", "GET", lbaas+"/loadbalancers", "")
	a.expect(404, "not found", "other", "POST", lbaas+"/pools", ids.Replace(`{"pool":{"loadbalancer_id":"$B","protocol":"TCP","lb_algorithm":"SOURCE_IP"}}`))
	if after, _ := a.Local().LoadBalancer(before.ID); after != before {
		t.Errorf("the load balancer changed to %+v", after)
	}
}

// Terraform creates members side by side. None of the requests is refused.
func TestMembers_AreCreatedConcurrently(t *testing.T) {
	a := newAPI(t)
	b, _, p := a.chain()
	var wg sync.WaitGroup
	for i := range 30 {
		wg.Go(func() {
			a.expect(201, "", "demo", "POST", lbaas+"/pools/"+p+"/members", fmt.Sprintf(`{"member":{"address":"10.1.0.9","protocol_port":%d}}`, i+1))
		})
	}
	wg.Wait()
	if got, _ := a.Local().LoadBalancer(cluster.LoadBalancerID(b)); len(got.Members) != 30 {
		t.Errorf("there are %d members", len(got.Members))
	}
}

// A client repeats requests whose answers it did not get, and gets the same answers.
func TestRequests_CanBeRepeatedWithAnIdempotencyKey(t *testing.T) {
	a := newAPI(t)
	_, l, p := a.chain()
	for _, r := range [][3]string{
		{"DELETE", "/pools/" + p, ""},
		{"POST", "/pools", `{"pool":{"listener_id":"` + l + `","protocol":"TCP","lb_algorithm":"SOURCE_IP"}}`},
	} {
		code, answer := a.send("demo", r[0], lbaas+r[1], r[2], rest.IdempotencyKeyHeader, "k")
		again, same := a.send("demo", r[0], lbaas+r[1], r[2], rest.IdempotencyKeyHeader, "k")
		if code/100 != 2 || again != code || same != answer {
			t.Errorf("%s %s: %d %s, and then %d %s", r[0], r[1], code, answer, again, same)
		}
	}
}

// An administrator limits a project. The limit holds, and resetting it leaves other services' alone.
func TestQuotas_LimitAProject(t *testing.T) {
	a := newAPI(t)
	path := "/quotas/" + string(a.Projs["demo"])
	a.expect(200, "", "admin", "PUT", neutron+path, `{"quota":{"port":7}}`)
	a.expect(403, "Policy", "demo", "PUT", lbaas+path, `{"quota":{"loadbalancer":9}}`)
	a.expect(202, `"load_balancer":1`, "admin", "PUT", lbaas+path, `{"quota":{"loadbalancer":1}}`)
	a.expect(200, `"loadbalancer":1`, "demo", "GET", lbaas+"/quotas", "")
	a.chain()
	second := fmt.Sprintf(`{"loadbalancer":{"vip_subnet_id":%q}}`, a.subnet)
	a.expect(403, "Quota has been met", "demo", "POST", lbaas+"/loadbalancers", second)
	a.expect(202, "", "admin", "DELETE", "/load-balancer/v2.0"+path, "")
	a.expect(201, "", "demo", "POST", lbaas+"/loadbalancers", second)
	a.expect(200, `"port":7`, "demo", "GET", neutron+path, "")
}

func TestLists_AreFilteredSortedAndPaged(t *testing.T) {
	a := newAPI(t)
	b, _, _ := a.chain()
	nine := a.create("/listeners", `{"listener":{"loadbalancer_id":%q,"protocol":"UDP","protocol_port":9,"tags":["a","b"]}}`, b)
	a.create("/listeners", `{"listener":{"loadbalancer_id":%q,"protocol":"UDP","protocol_port":100,"tags":["a"],"admin_state_up":false}}`, b)
	for query, ports := range map[string]string{
		"":                                      "80 9 100",
		"sort=protocol_port:desc":               "100 80 9",
		"protocol=UDP&admin_state_up=True":      "9",
		"load_balancer_id=" + b + "&tags=a,b":   "9",
		"tags-any=a,b":                          "9 100",
		"not-tags=a,b":                          "80 100",
		"not-tags-any=a,b":                      "80",
		"loadbalancer_id=another":               "",
		"limit=1&marker=" + nine:                "100",
		"page_reverse=True&marker=" + nine:      "80",
		"project_id=" + string(a.Projs["demo"]): "80 9 100",
	} {
		var want []string
		for port := range strings.FieldsSeq(ports) {
			want = append(want, `{"protocol_port":`+port+`}`)
		}
		a.expect(200, `"listeners":[`+strings.Join(want, ",")+`]`, "viewer", "GET", lbaas+"/listeners?fields=protocol_port&"+query, "")
	}
	a.expect(200, `marker=`+nine, "admin", "GET", lbaas+"/listeners?limit=2", "")
}

// No body makes the service fail, or leaves the state inconsistent.
func FuzzCreateLoadBalancer(f *testing.F) {
	f.Add(`"name":"x"`)
	f.Add(`"listeners":[null],"pools":[{}]`)
	f.Add(`"pools":[{"name":"p","protocol":"UDP","lb_algorithm":"SOURCE_IP","members":[{"address":"10.1.0.9","protocol_port":53}],` +
		`"healthmonitor":{"type":"HTTP","delay":1,"timeout":1,"max_retries":1,"http_version":1.1}}],` +
		`"listeners":[{"protocol":"UDP","protocol_port":53,"allowed_cidrs":["10.0.0.1/8"],"default_pool":{"name":"p"}}]`)
	f.Fuzz(func(t *testing.T, attributes string) {
		a := newAPI(t)
		code, answer := a.send("demo", "POST", lbaas+"/loadbalancers", `{"loadbalancer":{"vip_subnet_id":"`+a.subnet+`",`+attributes+`}}`)
		if err := a.Local().Verify(); code == http.StatusInternalServerError || err != nil {
			t.Errorf("%d %s, %v", code, answer, err)
		}
	})
}

// Unlike in Octavia, an update can change the ports and the type of a health monitor.
func TestUpdate_ChangesPortsAndTheTypeOfAMonitor(t *testing.T) {
	a := newAPI(t)
	b, l, p := a.chain()
	a.create("/listeners", `{"listener":{"loadbalancer_id":%q,"protocol":"TCP","protocol_port":81}}`, b)
	a.expect(409, "Another Listener", "demo", "PUT", lbaas+"/listeners/"+l, `{"listener":{"protocol_port":81}}`)
	a.expect(400, "protocol_port", "demo", "PUT", lbaas+"/listeners/"+l, `{"listener":{"protocol_port":null}}`)
	a.expect(200, `"protocol_port":82`, "demo", "PUT", lbaas+"/listeners/"+l, `{"listener":{"protocol_port":82}}`)

	member := lbaas + "/pools/" + p + "/members/" + a.create("/pools/"+p+"/members", `{"member":{"address":"10.1.0.9","protocol_port":80}}`)
	a.expect(200, `"protocol_port":8080`, "demo", "PUT", member, `{"member":{"protocol_port":8080}}`)

	monitor := lbaas + "/healthmonitors/" + a.create("/healthmonitors",
		`{"healthmonitor":{"pool_id":%q,"type":"HTTP","url_path":"/up","delay":1,"timeout":1,"max_retries":1}}`, p)
	a.expect(200, `"url_path":"/up"`, "demo", "PUT", monitor, `{"healthmonitor":{"type":"HTTPS"}}`)
	a.expect(400, "url_path", "demo", "PUT", monitor, `{"healthmonitor":{"type":"TCP","url_path":"/up"}}`)
	a.expect(200, `"url_path":null`, "demo", "PUT", monitor, `{"healthmonitor":{"type":"TCP"}}`)
}
