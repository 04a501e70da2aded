package network_test

import (
	"fmt"
	"testing"
)

// Nothing filters a virtual function, so a member gets one only on a VLAN of their own.
func TestPort_WhoMayHaveADirectOne(t *testing.T) {
	a := newAPI(t)
	vlan := func(id int) string {
		return fmt.Sprintf(`"provider:network_type":"vlan","provider:segmentation_id":%d,`, id)
	}
	own := fmt.Sprintf(`"project_id":%q`, a.Projs["demo"])
	for _, c := range []struct {
		network, user string
		status        int
	}{{vlan(10) + own, "demo", 201}, {vlan(11) + `"shared":true`, "demo", 403}, {own, "demo", 403}, {own, "admin", 201}} {
		body := fmt.Sprintf(`{"port":{"network_id":%q,"binding:vnic_type":"direct"}}`, a.network("admin", c.network))
		got := a.want(c.status, "POST", "/v2.0/ports", c.user, body)
		if port, made := got["port"].(map[string]any); made && (port["binding:vnic_type"] != "direct" || port["port_security_enabled"] != false) {
			t.Errorf("the port is %v", port)
		}
	}
}
