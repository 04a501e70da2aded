package network_test

import (
	"fmt"
	"testing"
)

// A member can neither open a port to the hosts nor make a subnet routable, but can send back and
// revoke what an administrator has given.
func TestGrants_AreGivenOnlyByAdministrators(t *testing.T) {
	a := newAPI(t)
	network := a.network("admin", fmt.Sprintf(`"provider:network_type":"vxlan","project_id":%q`, a.Projs["demo"]))
	subnet := a.subnet("demo", network, `"cidr":"2001:db8:1::/64","ip_version":6`)
	port := str(t, a.port("demo", network, `"name":"bastion"`), "id")
	for _, c := range []struct{ kind, id, attribute string }{{"port", port, "kilonova:reach_hosts"}, {"subnet", subnet, "kilonova:routable"}} {
		path := "/v2.0/" + c.kind + "s/" + c.id
		set := func(status int, user string, value bool) {
			t.Helper()
			a.want(status, "PUT", path, user, fmt.Sprintf(`{%q:{%q:%t}}`, c.kind, c.attribute, value))
			shown := a.want(200, "GET", path, "demo", "")[c.kind].(map[string]any)[c.attribute] == true
			if shown != (value && status == 200) {
				t.Errorf("after %s has set %s to %t with the status %d, it is %t", user, c.attribute, value, status, shown)
			}
		}
		set(403, "demo", true)
		set(200, "admin", true)
		set(200, "demo", true)
		set(200, "demo", false)
	}
	a.want(403, "POST", "/v2.0/ports", "demo", fmt.Sprintf(`{"port":{"network_id":%q,"kilonova:reach_hosts":true}}`, network))
	a.want(400, "PUT", "/v2.0/ports/"+port, "admin", `{"port":{"kilonova:open_ingress":true}}`)
	own := a.subnet("admin", network, `"cidr":"2001:db8:2::/64","ip_version":6`)
	if got := a.want(200, "GET", "/v2.0/subnets/"+own, "admin", "")["subnet"].(map[string]any); got["kilonova:routable"] != true {
		t.Errorf("an administrator's subnet is %v", got)
	}
}
