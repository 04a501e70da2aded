package network_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/network"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// Each extension is shown by a request that needs it, and each route belongs to the core API or
// to an extension that is announced.
func TestExtensions_AgreeWithWhatIsServed(t *testing.T) {
	a := newAPI(t)
	n := a.network("admin", `"name":"lan"`)
	a.subnet("admin", n, `"cidr":"10.0.0.0/24"`)
	a.network("admin", `"name":"second"`)
	port, net, quota := "/ports/"+a.port("admin", n, "")["id"].(string), "/networks/"+n, "/quotas/"+demoProject(a)
	group := a.group("admin", `"name":"web"`)
	type proof struct{ request, body, answer string }
	proofs := map[string]proof{
		"agent":                            {"GET /agents", "", "node-1"},
		"allowed-address-pairs":            {"PUT " + port, `{"port":{"allowed_address_pairs":[{"ip_address":"203.0.113.20/24"}]}}`, "203.0.113.20/24"},
		"availability_zone":                {"GET /availability_zones", "", "nova"},
		"availability_zone_filter":         {"GET /availability_zones?resource=router", "", "availability_zones:[]"},
		"binding":                          {"PUT " + port, `{"port":{"binding:host_id":"node-1"}}`, "binding:host_id:node-1"},
		"empty-string-filtering":           {"GET /security-groups?name=", "", "security_groups:[]"},
		"external-net":                     {"PUT " + net, `{"network":{"router:external":"yes"}}`, "router:external:true"},
		"ip-substring-filtering":           {"GET /ports?fixed_ips=ip_address_substr=.0.", "", "10.0.0.2"},
		"net-mtu":                          {"GET " + net, "", "mtu:1"},
		"net-mtu-writable":                 {"PUT " + net, `{"network":{"mtu":"1400"}}`, "mtu:1400"},
		"pagination":                       {"GET /networks?limit=1", "", "rel:next"},
		"port-mac-address-regenerate":      {"PUT " + port, `{"port":{"mac_address":null}}`, "mac_address:fa:"},
		"port-security":                    {"GET " + port, "", "port_security_enabled:true"},
		"port-security-groups-filtering":   {"GET /ports?security_groups=" + group, "", "ports:[]"},
		"project-id":                       {"GET " + net, "", "project_id:"},
		"provider":                         {"GET " + net, "", "provider:physical_network:lan"},
		"quota-check-limit":                {"PUT " + quota, `{"quota":{"port":"7","check_limit":true}}`, "port:7"},
		"quota_details":                    {"GET " + quota + "/details", "", "reserved:0"},
		"quotas":                           {"GET /quotas/tenant", "", "tenant_id:"},
		"revision-if-match":                {"PUT " + net, `{"network":{}}`, "revision_number:"}, // and revision_test.go
		"security-group":                   {"GET /security-groups", "", "name:web"},
		"security-groups-normalized-cidr":  {"GET /security-group-rules", "", "normalized_cidr:"},
		"security-groups-shared-filtering": {"GET /security-groups?shared=true", "", "security_groups:[]"},
		"sorting":                          {"GET /networks?sort_key=name&sort_dir=desc&fields=name&name=lan&name=second", "", "[map[name:second] map[name:lan]]"},
		"standard-attr-description":        {"PUT " + net, `{"network":{"description":"d"}}`, "description:d"},
		"standard-attr-revisions":          {"GET /networks?revision_number=1", "", "networks:[]"},
		"standard-attr-tag":                {"PUT " + net + "/tags", `{"tags":["` + strings.Repeat("t", 255) + `"]}`, "ttt"},
		"standard-attr-timestamp":          {"GET /networks?changed_since=2200-01-01T00:00:00Z", "", "networks:[]"},
		"stateful-security-group":          {"PUT /security-groups/" + group, `{"security_group":{"stateful":false}}`, "stateful:false"},
	}
	for alias, p := range l3Proofs(a) {
		proofs[alias] = proof{p[0], p[1], p[2]}
	}
	for alias, p := range l2Proofs(a) {
		proofs[alias] = proof{p[0], p[1], p[2]}
	}
	for alias, p := range trafficProofs(a) {
		proofs[alias] = proof{p[0], p[1], p[2]}
	}
	announced := a.want(200, "GET", "/v2.0/extensions", "demo", "")["extensions"].([]any)
	if len(announced) != len(proofs) {
		t.Errorf("%d extensions are announced, and %d are served", len(announced), len(proofs))
	}
	covered := []string{"", "extensions", "networks", "subnets", "ports"}
	covered = append(covered, "servers")  // the packet trace is Kilonova's own, and no extension of Neutron
	covered = append(covered, "policies") // the second path to the tags of QoS policies
	for _, e := range announced {
		alias := e.(map[string]any)["alias"].(string)
		p, ok := proofs[alias]
		if !ok {
			t.Fatalf("%s is announced, and no request shows that it is served", alias)
		}
		method, path, _ := strings.Cut(p.request, " ")
		if got := fmt.Sprint(a.want(200, method, "/v2.0"+path, "admin", p.body)); !strings.Contains(got, p.answer) {
			t.Errorf("%s: %s gives %s, want %q in it", alias, p.request, got, p.answer)
		}
		covered = append(covered, collectionOf(path))
	}
	routes := network.Router(network.Config{}).(chi.Routes)
	err := chi.Walk(routes, func(method, route string, _ http.Handler, _ ...func(http.Handler) http.Handler) error {
		if !slices.Contains(covered, collectionOf(strings.TrimPrefix(route, "/v2.0"))) {
			t.Errorf("%s %s is served, and no extension announces it", method, route)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

func collectionOf(path string) string {
	path, _, _ = strings.Cut(path, "?")
	name, _, _ := strings.Cut(strings.TrimPrefix(path, "/"), "/")
	return name
}

// An administrator binds a port. Once a server has the port, the binding follows the server.
func TestPort_BindingIsSetUntilAServerHasThePort(t *testing.T) {
	a := newAPI(t)
	n := a.network("demo", `"name":"lan"`)
	a.subnet("demo", n, `"cidr":"10.0.0.0/24"`)
	id := a.port("demo", n, "")["id"].(string)
	path := "/v2.0/ports/" + id
	set := func(attributes string) string {
		p := a.want(200, "PUT", path, "admin", `{"port":{`+attributes+`}}`)["port"].(map[string]any)
		return fmt.Sprint(p["binding:host_id"], " ", p["binding:vif_type"], " ", p["binding:profile"])
	}
	for _, step := range [][2]string{
		{`"binding:host_id":"node-1","binding:profile":{"a":1}`, "node-1 bridge map[a:1]"},
		{`"binding:host_id":""`, " unbound map[a:1]"},
		{`"binding:host_id":"elsewhere","binding:profile":null`, "elsewhere binding_failed map[]"},
	} {
		if got := set(step[0]); got != step[1] {
			t.Errorf("%s gives %q, want %q", step[0], got, step[1])
		}
	}
	a.Must(&cluster.CreateInstances{Project: a.Projs["demo"], User: a.Users["demo"],
		Spec: cluster.Spec{Name: "vm", Flavor: cluster.Flavor{ID: "1", Name: "f", VCPUs: 1, MemoryMiB: 64, RxTxFactor: 1}},
		Items: []cluster.NewInstance{{ID: cluster.InstanceID(rest.NewUUID()), Name: "vm", Hostname: "vm", Node: a.Node.ID,
			Explanation: &cluster.Explanation{Node: a.Node.ID}, Ports: []cluster.NewPort{{Existing: cluster.PortID(id)}}}}})
	if got := set(`"binding:host_id":"node-1"`); got != "node-1 bridge map[]" {
		t.Errorf("the port of a server has the binding %q", got)
	}
	for _, attribute := range []string{`"binding:host_id":"elsewhere"`, `"device_id":""`, `"device_owner":"other"`} {
		a.refused(409, "PortInUse", "PUT", path, "admin", `{"port":{`+attribute+`}}`)
	}
}

// A script passes a variable that is empty. The request is refused instead of getting a default.
func TestEmptyValues_AreNotTakenForAbsentOnes(t *testing.T) {
	a := newAPI(t)
	n := a.network("admin", `"name":"lan"`)
	subnet := a.subnet("admin", n, `"cidr":"10.0.0.0/24"`)
	on := `"network_id":"` + n + `",`
	rule := `"direction":"ingress","security_group_id":"` + a.group("admin", `"name":"web"`) + `",`
	for name, cases := range map[string][]string{
		"network": {`"shared":""`, `"mtu":""`, `"provider:physical_network":""`, `"provider:network_type":""`},
		"subnet":  {on + `"cidr":"10.1.0.0/24","gateway_ip":""`, on + `"cidr":"10.1.0.0/24","enable_dhcp":""`},
		"port": {on + `"port_security_enabled":""`, on + `"mac_address":""`, on + `"binding:vnic_type":""`,
			on + `"fixed_ips":[{"subnet_id":"` + subnet + `","ip_address":""}]`, on + `"fixed_ips":[{"subnet_id":"` + subnet + `","ip":"10.0.0.9"}]`},
		"security_group_rule": {rule + `"protocol":""`, rule + `"ethertype":""`, rule + `"protocol":"tcp","port_range_min":"","port_range_max":""`},
	} {
		for _, attributes := range cases {
			a.want(400, "POST", "/v2.0/"+strings.ReplaceAll(name, "_", "-")+"s", "admin", `{"`+name+`":{`+attributes+`}}`)
		}
	}
	port := "/v2.0/ports/" + a.port("admin", n, "")["id"].(string)
	a.want(400, "PUT", port, "admin", `{"port":{"fixed_ips":null}}`)
	a.want(400, "PUT", port+"/tags", "admin", `{}`)
	if got := a.want(200, "PUT", port, "admin", `{"port":{"security_groups":null}}`); !strings.Contains(fmt.Sprint(got), "security_groups:[]") {
		t.Errorf("null left the security groups: %v", got)
	}
}

func TestList_SortsNumbersAndPagesBackwards(t *testing.T) {
	a := newAPI(t)
	id := map[int]string{}
	for _, mtu := range []int{9000, 576, 1500, 1400} {
		id[mtu] = a.network("demo", fmt.Sprintf(`"mtu":%d`, mtu))
	}
	const sorted = "/v2.0/networks?fields=mtu&sort_key=mtu&sort_dir=asc"
	for query, want := range map[string]string{
		"":                           "[map[mtu:576] map[mtu:1400] map[mtu:1500] map[mtu:9000]]",
		"&limit=2&marker=" + id[576]: "[map[mtu:1400] map[mtu:1500]]",
		"&limit=2&page_reverse=True&marker=" + id[9000]: "[map[mtu:1400] map[mtu:1500]]",
	} {
		if got := fmt.Sprint(a.want(200, "GET", sorted+query, "demo", "")["networks"]); got != want {
			t.Errorf("%q gives %s, want %s", query, got, want)
		}
	}
	a.want(400, "GET", "/v2.0/networks?sort_key=colour&sort_dir=asc", "demo", "")
	a.want(400, "GET", "/v2.0/networks?sort_key=name&sort_dir=up", "demo", "")
}
