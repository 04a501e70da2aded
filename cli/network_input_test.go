package cli

import (
	"encoding/json"
	"fmt"
	"testing"
)

func TestPortsText_TellsRulesApart(t *testing.T) {
	for rule, want := range map[string]string{
		`"icmp"`: "", `"icmp","port_range_min":0`: "type 0", `"icmp","port_range_min":0,"port_range_max":0`: "type 0, code 0",
		`"1","port_range_min":3,"port_range_max":4`: "type 3, code 4", `"58","port_range_min":128`: "type 128",
		`"tcp","port_range_min":22,"port_range_max":22`: "22", `"17","port_range_min":3,"port_range_max":4`: "3-4",
	} {
		var r securityRule
		if err := json.Unmarshal([]byte(`{"protocol":`+rule+`}`), &r); err != nil || portsText(r) != want {
			t.Errorf("%s is shown as %q, want %q: %v", rule, portsText(r), want, err)
		}
	}
}

func TestListener_ChecksInTheMembersProtocol(t *testing.T) {
	for want, all := range map[string][]listenerFlags{
		"HTTPS": {{protocol: "https", port: 8443}, {protocol: "tcp", port: 443}, {protocol: "tcp", port: 1, members: []string{"10.0.0.9:443"}}},
		"HTTP":  {{protocol: "http", port: 80}, {protocol: "tcp", port: 443, memberPort: 80}, {protocol: "https", port: 443, monitor: "http"}},
	} {
		for _, q := range all {
			q.urlPath = "/healthz"
			listener, err := q.listener(t.Context(), nil, loadBalancer{})
			if err != nil {
				t.Fatal(err)
			}
			if got := listener["default_pool"].(attributes)["healthmonitor"].(attributes)["type"]; got != want {
				t.Errorf("%+v has the check %v, want %s", q, got, want)
			}
		}
	}
}

func TestCLI_AcceptsWhatItsListsPrint(t *testing.T) {
	c := startNode(t)
	c.useToken()
	c.must("network create private --private")
	subnet := c.one("subnet create private --network private --range 10.7.0.0/24 --dns 10.7.0.2,10.7.0.3 --pool 10.7.0.20-10.7.0.29,10.7.0.40-10.7.0.49")
	c.has(subnet, "dns", "[10.7.0.2 10.7.0.3]")
	c.has(subnet, "pools", "[10.7.0.20-10.7.0.29 10.7.0.40-10.7.0.49]")
	c.has(c.one("subnet set private --dns 10.7.0.4,10.7.0.5"), "dns", "[10.7.0.4 10.7.0.5]")
	c.contains(c.must("port create two --network private --ip 10.7.0.6,10.7.0.7"), "10.7.0.6", "10.7.0.7")

	group := fmt.Sprint(c.one("security-group create web")["id"])
	c.has(c.one("security-group rule add web --protocol any --port any --remote any"), "remote", "any")
	c.has(c.one("security-group rule add web --port 22 --remote "+group), "remote", group)
	c.fails("--port cannot be used", "security-group rule add web --protocol 1 --port 8")

	c.contains(c.notes("load-balancer create shop --subnet private --port 80 --member 10.7.0.9:8080,10.7.0.9:8081"), "--port 8080 ", "--port 8081 ")
	c.contains(c.notes("load-balancer add-member shop 10.7.0.10:8082 --weight 5"), "port 8082")
	c.must("load-balancer remove-member shop 10.7.0.9:8080")
	c.fails("is not a member", "load-balancer remove-member shop 10.7.0.9:8080")
	c.contains(c.must("load-balancer show shop"), "8081", "8082")

	// The web UI resumes a drained member at the weight in its tag.
	pool := c.one("load-balancer show shop")["listeners"].([]any)[0].(map[string]any)["default_pool_id"]
	for _, step := range [][2]string{{"0", `["resume-weight=5"]`}, {"0", `["resume-weight=5"]`}, {"2", `[]`}} {
		c.must("load-balancer set-member shop 10.7.0.10:8082 --weight %s", step[0])
		_, _, body := c.request("GET", fmt.Sprintf("/load-balancer/v2/lbaas/pools/%s/members?protocol_port=8082", pool), "", "X-Auth-Token", c.adminToken())
		c.contains(body, `"weight":`+step[0], `"tags":`+step[1])
	}
}
