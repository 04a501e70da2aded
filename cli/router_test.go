package cli

import (
	"fmt"
	"strings"
	"testing"
)

// A user builds a private network behind a router, reaches a server on it through a floating IP,
// and removes everything again.
func TestCLI_AServerBehindARouter(t *testing.T) {
	c := startNode(t)
	c.useToken()
	c.furnish()
	has := func(output any, texts ...string) {
		t.Helper()
		for _, text := range texts {
			if !strings.Contains(fmt.Sprint(output), text) {
				t.Errorf("%q is not in %v", text, output)
			}
		}
	}
	has(c.one("network create public --external --default"), "type:flat", "external:true")
	has(c.one("network create private --private"), "type:vxlan")
	has(c.one("network create tagged --vlan 7"), "type:vlan", "segment:7")
	c.must("subnet create public --network public --range 203.0.113.0/24")
	c.must("subnet create private --network private --range 10.1.0.0/24")
	has(c.one("subnet create six --network private --range fd00::/64 --ipv6-mode slaac"), "ipv6_address_mode:slaac", "ipv6_ra_mode:slaac")
	has(c.one("router create edge --external-gateway public"), "203.0.113.2", "snat:true")
	c.must("router add-subnet edge private")
	c.must("router add-route edge 10.9.0.0/16 10.1.0.9")
	has(c.one("router show edge"), "interfaces:[10.1.0.1]", "10.9.0.0/16 via 10.1.0.9")

	c.must("security-group create web")
	rule := c.one("security-group rule add web --port 80-81 --remote-group default")
	has(c.must("security-group show web"), "tcp", "80-81")
	spelled := c.one("security-group rule add web --port 8000:8100 --remote 192.0.2.7")
	if spelled["ports"] != "8000-8100" || spelled["remote"] != "192.0.2.7/32" {
		t.Errorf("the rule is %v", spelled)
	}
	c.fails("neither a port", "security-group rule add web --port http")
	c.must("server create web --image debian --flavor small --network private --security-group web --wait")
	c.fails("in use", "security-group delete web")

	has(c.one("floating-ip create public --server web"), "address:203.0.113.3", "fixed_address:10.1.0.2")
	has(c.must("server show web"), "203.0.113.3")
	c.fails("floating IPs", "router unset-gateway edge")
	has(c.one("floating-ip disassociate 203.0.113.3"), "status:DOWN")
	has(c.one("floating-ip associate 203.0.113.3 web"), "status:ACTIVE")
	c.must("floating-ip delete 203.0.113.3")

	c.must("security-group rule delete %s", rule["id"])
	has(c.one("router set-gateway edge public --no-snat --external-address 203.0.113.9"), "snat:false", "203.0.113.9")
	c.must("router unset-gateway edge")
	c.must("router remove-route edge 10.9.0.0/16 10.1.0.9")
	c.must("router remove-subnet edge private")
	c.must("router delete edge")
	c.fails("there is no router", "router show edge")
}

// A project without a network of its own gets a server that is reached from outside, in one step.
func TestServerCreate_WithAFloatingIPAndAVolume(t *testing.T) {
	c := startNode(t)
	c.useToken()
	c.furnish()
	const create = "server create --image debian --flavor small --floating-ip "
	c.fails("automatically allocate a network", create+"web")
	c.must("network create public --external --vlan 7")
	c.must("subnet create public --network public --range 203.0.113.0/24")
	c.fails("needs a network that a router", create+"web --network lan")
	c.fails("is not a size", create+"web --add-volume 100M")
	if got := c.names("server list") + c.names("router list"); got != "" {
		t.Fatalf("the refused commands left %s", got)
	}
	c.must("security-group create closed")
	out, notes, err := c.run(strings.Fields(create + "web --add-volume 2G --add-volume 1 --security-group closed")...)
	if err != nil || !strings.Contains(out, "203.0.113.3") || !strings.Contains(notes, "ssh debian@203.0.113.3") || !strings.Contains(notes, "do not admit SSH") {
		t.Fatalf("%v\n%s%s", err, notes, out)
	}
	if volumes := c.must("volume list"); strings.Count(volumes, "in-use") != 2 {
		t.Errorf("the volumes are:\n%s", volumes)
	}
	c.must("security-group rule add closed --port 22")
	_, notes, err = c.run(strings.Fields(create + "db --count 2 --security-group closed")...)
	if err != nil || strings.Count(notes, "ssh debian@") != 2 || strings.Contains(notes, "do not admit") {
		t.Errorf("%v\n%s", err, notes)
	}
}
