package network_test

import (
	"net/http"
	"strings"
	"testing"
)

// FuzzPoolAndPolicyRequests sends any body to the resources that take prefixes and references. None
// may cause a server error or leave the state inconsistent. "N" and "P" stand for the IDs of a
// network and of a subnet pool.
func FuzzPoolAndPolicyRequests(f *testing.F) {
	for i, body := range []string{
		`{"subnetpool":{"name":"p","prefixes":["::/0","fd00::1"],"min_prefixlen":"1","default_quota":1}}`,
		`{"subnet":{"network_id":"N","subnetpool_id":"P","prefixlen":32}}`,
		`{"address_group":{"addresses":["0.0.0.0/0","::ffff:1.2.3.4"]}}`,
		`{"rbac_policy":{"object_type":"network","object_id":"N","action":"access_as_external","target_project":"*"}}`,
		`{"port":{"network_id":"N","dns_name":"a","extra_dhcp_opts":[null]}}`,
		`{"prefixes":["::/0"]}`,
		`{"prefixes":["10.255.255.255"]}`,
	} {
		f.Add(byte(i), body)
	}
	f.Fuzz(func(t *testing.T, which byte, body string) {
		a := newAPI(t)
		n, pool := a.network("admin", ""), a.add("admin", "subnetpools", "subnetpool", `"name":"p","prefixes":["10.0.0.0/8"]`)
		requests := []string{"POST subnetpools", "POST subnets", "POST address-groups", "POST rbac-policies", "POST ports",
			"PUT subnetpools/" + pool + "/add_prefixes", "PUT subnetpools/" + pool + "/remove_prefixes"}
		method, path, _ := strings.Cut(requests[int(which)%len(requests)], " ")
		res := a.call(method, "/v2.0/"+path, "admin", strings.NewReplacer(`"N"`, `"`+n+`"`, `"P"`, `"`+pool+`"`).Replace(body))
		if err := a.Local().Verify(); err != nil || res.StatusCode >= http.StatusInternalServerError {
			t.Fatalf("%s %s %s: status %d, %v", method, path, body, res.StatusCode, err)
		}
	})
}
