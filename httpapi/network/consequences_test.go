package network_test

import (
	"strings"
	"testing"
)

// A network and a group cannot be deleted while servers use them. The refusal names the caller's
// servers, and not those of another project.
func TestDelete_NamesTheServersThatPreventIt(t *testing.T) {
	x := newRouted(newAPI(t))
	lan, group := x.network("demo", `"name":"lan"`), x.group("demo", `"name":"web"`)
	x.subnet("demo", lan, `"cidr":"10.9.0.0/24"`)
	x.runningServer("b", lan, `"security_groups":["`+group+`"]`)
	x.runningServer("a", lan, "")
	x.runningServer("elsewhere", x.net, "")
	theirs, _ := x.private("other", "10.8.0.0/24")
	x.share("other", `"object_type":"network","object_id":"`+theirs+`","action":"access_as_shared","target_tenant":"`+string(x.Projs["demo"])+`"`)
	x.runningServer("secret", theirs, "")
	for got, want := range map[string]string{
		x.refused(409, "NetworkInUse", "DELETE", "/v2.0/networks/"+lan, "demo", ""):                `Network "lan" is in use by the servers "a", "b".`,
		x.refused(409, "SecurityGroupInUse", "DELETE", "/v2.0/security-groups/"+group, "demo", ""): `Security group "web" is in use by the server "b".`,
		x.refused(409, "NetworkInUse", "DELETE", "/v2.0/networks/"+theirs, "other", ""):            "one or more ports",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
