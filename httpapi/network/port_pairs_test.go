package network_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

func pairsOf(t *testing.T, port any) string {
	t.Helper()
	b, err := json.Marshal(port.(map[string]any)["allowed_address_pairs"])
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// TestPort_AddressPairsComeBackAsTheyWent gives a port a virtual address when it is made, then others, then none. It keeps its own address all the time.
func TestPort_AddressPairsComeBackAsTheyWent(t *testing.T) {
	a := newAPI(t)
	n := a.network("demo", `"name":"lan"`)
	a.subnet("demo", n, `"cidr":"10.0.0.0/24"`)
	p := a.port("demo", n, `"mac_address":"02:00:00:00:00:01","allowed_address_pairs":[{"ip_address":"10.0.0.200"}]`)
	path := "/v2.0/ports/" + p["id"].(string)
	want := `[{"ip_address":"10.0.0.200","mac_address":"02:00:00:00:00:01"}]`
	if got := pairsOf(t, p); got != want {
		t.Errorf("made with %s", got)
	}
	if got := pairsOf(t, a.want(200, "GET", "/v2.0/ports", "demo", "")["ports"].([]any)[0]); got != want {
		t.Errorf("listed with %s", got)
	}
	a.want(200, "PUT", path, "admin", `{"port":{"mac_address":"02:00:00:00:00:02"}}`)
	if got := pairsOf(t, a.want(200, "GET", path, "demo", "")["port"]); got != strings.ReplaceAll(want, ":01", ":02") {
		t.Errorf("with another MAC it has %s", got)
	}
	some := `[{"ip_address":"2001:DB8::/64","mac_address":"00:00:5e:00:01:07"},{"ip_address":"0.0.0.0/0","mac_address":"02:00:00:00:00:02"}]`
	if got := pairsOf(t, a.want(200, "PUT", path, "demo", `{"port":{"allowed_address_pairs":`+some+`}}`)["port"]); got != some {
		t.Errorf("changed to %s", got)
	}
	if got := pairsOf(t, a.want(200, "PUT", path, "demo", `{"port":{"name":"x"}}`)["port"]); got != some {
		t.Errorf("renamed it has %s", got)
	}
	last := a.want(200, "PUT", path, "demo", `{"port":{"allowed_address_pairs":[]}}`)["port"]
	if got := pairsOf(t, last); got != `[]` {
		t.Errorf("without any it has %s", got)
	}
	if got := fmt.Sprint(last.(map[string]any)["fixed_ips"]); !strings.Contains(got, "10.0.0.2 ") {
		t.Errorf("its own address is %s", got)
	}
}

// TestPort_BadAddressPairs sends pairs that cannot be, in all ways that Neutron tells apart.
func TestPort_BadAddressPairs(t *testing.T) {
	a := newAPI(t)
	n := a.network("demo", `"name":"lan"`)
	path := "/v2.0/ports/" + a.port("demo", n, `"mac_address":"02:00:00:00:00:01"`)["id"].(string)
	one := `{"ip_address":"10.0.0.1"}`
	for _, x := range []struct{ kind, pairs string }{
		{"HTTPBadRequest", `"x"`}, {"HTTPBadRequest", `["10.0.0.1"]`}, {"HTTPBadRequest", `[{"ip_address":7}]`}, {"HTTPBadRequest", `[{"ip_address":"ten"}]`},
		{"HTTPBadRequest", `[{"ip_address":"10.0.0.1/33"}]`}, {"HTTPBadRequest", `[{"ip_address":"224.0.0.18"}]`},
		{"HTTPBadRequest", `[{"ip_address":"10.0.0.1","mac_address":"x"}]`}, {"HTTPBadRequest", `[{"ip_address":"10.0.0.1","mac_address":"01:00:5e:00:00:12"}]`},
		{"HTTPBadRequest", `[{"ip_address":"10.0.0.1","port":"7"}]`}, {"AllowedAddressPairsMissingIP", `[{"mac_address":"02:00:00:00:00:01"}]`},
		{"DuplicateAddressPairInRequest", `[` + one + `,` + one + `]`},
		{"DuplicateAddressPairInRequest", `[` + one + `,{"ip_address":"10.0.0.1","mac_address":"02:00:00:00:00:01"}]`},
		{"AllowedAddressPairExhausted", `[` + strings.Repeat(one+",", 10) + one + `]`},
	} {
		a.refused(400, x.kind, "PUT", path, "demo", `{"port":{"allowed_address_pairs":`+x.pairs+`}}`)
		a.refused(400, x.kind, "POST", "/v2.0/ports", "demo", fmt.Sprintf(`{"port":{"network_id":%q,"mac_address":"02:00:00:00:00:01","allowed_address_pairs":%s}}`, n, x.pairs))
	}
	const need = "AddressPairAndPortSecurityRequired"
	a.want(200, "PUT", path, "demo", `{"port":{"security_groups":[],"allowed_address_pairs":[`+one+`]}}`)
	a.refused(409, need, "PUT", path, "demo", `{"port":{"port_security_enabled":false}}`)
	a.refused(409, need, "POST", "/v2.0/ports", "demo", fmt.Sprintf(`{"port":{"network_id":%q,"port_security_enabled":false,"allowed_address_pairs":[%s]}}`, n, one))
	a.want(200, "PUT", path, "demo", `{"port":{"port_security_enabled":false,"allowed_address_pairs":[]}}`)
	a.refused(409, need, "PUT", path, "demo", `{"port":{"allowed_address_pairs":[`+one+`]}}`)
}
